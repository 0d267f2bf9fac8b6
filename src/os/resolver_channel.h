/* Runs a c-ares channel on the event loop. Only resolver.c uses this. The channel is opened for the
 * first query, which is when resolv.conf is read, and closed when no lookup needs it. */
#ifndef OS_RESOLVER_CHANNEL_H
#define OS_RESOLVER_CHANNEL_H

#include <ares.h>

#include "resolver.h"
#include "resolver_settings.h"

struct resolver_channel {
    struct loop *loop;
    struct resolver_config config;
    size_t lookup_count;               /* lookups in progress; maintained by the owner */
    size_t query_count;                /* queries in flight; maintained by the owner */
    ares_channel ares;                 /* NULL while it is closed */
    struct resolver_settings settings; /* valid while it is open */
    size_t first_server;               /* the index of the server that c-ares tries first */
    bool first_is_slow;                /* that server timed out, and another one answered */
    struct ares_watch *watches;
    struct loop_timer timer; /* drives c-ares's timeouts */
};

/* `config` may be NULL. Returns false if memory runs out. */
bool resolver_channel_init(struct resolver_channel *channel, struct loop *loop,
                           const struct resolver_config *config);

/* Ends all queries in flight with ARES_EDESTRUCTION. */
void resolver_channel_fini(struct resolver_channel *channel);

/* Opens the channel unless it is open already. Returns a c-ares status. */
int resolver_channel_open(struct resolver_channel *channel);

/* Call this before a query. If the first server has been timing out, it moves that server to the
 * end. Otherwise a search would wait for it again for every candidate name. */
void resolver_channel_skip_slow_server(struct resolver_channel *channel);

/* Arms the timer for c-ares's next timeout, or closes the channel if it is idle. Call this after
 * sending a query and after ending a lookup, but never from inside c-ares. */
void resolver_channel_update(struct resolver_channel *channel);

/* Returns the time limit for a whole lookup, in nanoseconds. */
uint64_t resolver_channel_lookup_timeout(const struct resolver_channel *channel);

#endif
