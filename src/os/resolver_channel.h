/* c-ares on a loop: for the resolver alone, which puts the questions. The channel is opened for the
 * first question, reads the settings then, and goes when nobody needs it. */
#ifndef OS_RESOLVER_CHANNEL_H
#define OS_RESOLVER_CHANNEL_H

#include <ares.h>

#include "resolver.h"
#include "resolver_settings.h"

struct resolver_channel {
    struct loop *loop;
    struct resolver_config config;
    size_t lookup_count;               /* the owner's, that may still have questions */
    size_t question_count;             /* the owner's, that c-ares has not answered */
    ares_channel ares;                 /* NULL while it is closed */
    struct resolver_settings settings; /* while it is open */
    size_t first_server;               /* of the settings, by which c-ares begins */
    bool first_is_late;                /* another one has answered in its place */
    struct ares_watch *watches;
    struct loop_timer timer; /* c-ares's own timeouts */
};

/* False when memory is out. */
bool resolver_channel_init(struct resolver_channel *channel, struct loop *loop,
                           const struct resolver_config *config);

/* Ends all questions with ARES_EDESTRUCTION. */
void resolver_channel_fini(struct resolver_channel *channel);

/* Does nothing when it is open. Returns a status of c-ares. */
int resolver_channel_open(struct resolver_channel *channel);

/* Before a question: begins with the next server if the first one is late. A search would else wait for
 * it at each of its names. */
void resolver_channel_skip_slow_server(struct resolver_channel *channel);

/* Needed whenever a question was put or a lookup has ended, but never from inside c-ares: sets the
 * next timeout, or closes the channel when nobody needs it. */
void resolver_channel_update(struct resolver_channel *channel);

/* How long a lookup may take in all. */
uint64_t resolver_channel_lookup_timeout(const struct resolver_channel *channel);

#endif
