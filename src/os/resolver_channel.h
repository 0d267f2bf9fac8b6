/* Runs c-ares on the event loop. Only resolver.c uses this. The channel is opened for the first
 * query, which is when resolv.conf is read, and closed when no lookup needs it.
 *
 * Queries run in *contexts*, which are independent instances of c-ares. From version 1.32 on, an
 * instance that has had three answers derives its timeout from their latency, down to 250 ms, and
 * no option prevents that. A server that denies the search domains from its cache would then get
 * too little time for the real name. With those versions, each query has a context of its own.
 *
 * Older versions keep to the timeout, so all queries share one context. It lasts from one query to
 * the next, because c-ares 1.18 loses an answer whenever it has to learn that a server lacks EDNS. */
#ifndef OS_RESOLVER_CHANNEL_H
#define OS_RESOLVER_CHANNEL_H

#include <ares.h>

#include "resolver.h"
#include "resolver_settings.h"

enum { RESOLVER_CONTEXTS_MAX = 128 }; /* each has its own sockets; further queries share one */

/* Only `ares` is public. */
struct resolver_context {
    struct resolver_context *next, **link;
    struct resolver_channel *channel;
    ares_channel ares;
    size_t query_count;
    size_t last_server;   /* the index of the server that has answered most recently */
    bool has_slow_server; /* another server has answered after a timeout */
    struct ares_watch *watches;
    struct loop_timer timer; /* drives c-ares's timeouts */
};

struct resolver_channel {
    struct loop *loop;
    struct resolver_config config;
    size_t lookup_count; /* lookups in progress; maintained by the owner */
    bool is_open;
    struct resolver_settings settings; /* valid while it is open */
    size_t first_server;               /* the index of the server that a new context tries first */
    struct resolver_context *contexts; /* owned; only a sole one can be idle */
    size_t context_count;
};

/* `config` may be NULL. */
void resolver_channel_init(struct resolver_channel *channel, struct loop *loop,
                           const struct resolver_config *config);

/* Ends all queries in flight with ARES_EDESTRUCTION. */
void resolver_channel_fini(struct resolver_channel *channel);

/* Opens the channel unless it is open already. Returns a c-ares status. */
int resolver_channel_open(struct resolver_channel *channel);

/* Closes the channel if it is idle. Call this after ending a lookup. */
void resolver_channel_update(struct resolver_channel *channel);

/* Provides the context for one query on an open channel. Returns a c-ares status. On success, send
 * the query, and then call resolver_context_update. */
int resolver_channel_begin_query(struct resolver_channel *channel,
                                 struct resolver_context **context);

/* Call this from the query's callback. If one server has timed out and another has answered, new
 * contexts start with the latter, even under "options rotate". Otherwise a search would wait for the
 * slow one again for every candidate name. */
void resolver_context_end_query(struct resolver_context *context, bool has_slow_server);

/* Arms the timer for c-ares's next timeout, and may free the context if its queries have ended.
 * Never call this from inside c-ares. */
void resolver_context_update(struct resolver_context *context);

/* Returns the time limit for a whole lookup, in nanoseconds. */
uint64_t resolver_channel_lookup_timeout(const struct resolver_channel *channel);

#endif
