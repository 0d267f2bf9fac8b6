/* Sends queries, and collects their acks and responses until the deadline (Serf specification, 5.1
 * and 5.4).
 *
 * Queries come from the application, from name conflict resolution and from key commands. Each
 * responder counts once, however many copies relays deliver. Unlike in HashiCorp Serf, members that
 * stay silent are asked again directly (pending_responders.h), and a query for a few named members
 * is not broadcast (direct_query.h). */
#ifndef SERF_QUERY_COLLECTOR_H
#define SERF_QUERY_COLLECTOR_H

#include "direct_query.h"
#include "name_set.h"
#include "number_map.h"
#include "serf.h"
#include "serf_message.h"
#include "timer_heap.h"

enum {
    COLLECTORS_MAX = 1024, /* local queries in progress */
    QUERY_RETRIES_MAX = 3,
};

enum query_purpose { QUERY_APPLICATION, QUERY_NAME_CONFLICT, QUERY_KEYS };

struct collector;

/* The module that started a query, and how it receives the results. */
struct query_owner {
    enum query_purpose purpose;
    /* Called for the first response of each member. It must not free the collector. */
    void (*response)(struct serf *serf, const struct collector *collector,
                     const struct query_response_message *response);
    /* Called when the query ends, just before the collector is freed. */
    void (*ended)(struct serf *serf, const struct collector *collector);
};

/* A local query in progress. */
struct collector {
    struct timer timer; /* fires at the next retry or the deadline; must be first */
    uint32_t id;        /* the local handle, which effects carry */
    const struct query_owner *owner;
    uint32_t query_id; /* the random id on the wire */
    uint64_t ltime;
    bool acks_wanted, statuses_wanted;
    uint32_t senders_max;                       /* bounds each of the sets */
    struct name_set acked, responded, reported; /* `reported` have sent an exit status */
    uint64_t started, deadline;
    uint64_t retry_interval;
    uint32_t retries;             /* sent so far */
    struct atom *retry_message;   /* reference held; NULL if the query is not retried */
    struct name_set late_joiners; /* for QUERY_KEYS: members that joined after the start */
    struct direct_query direct;
    bool canceled; /* it is kept only until the direct copies are confirmed or broadcast */
};

struct collectors {
    struct number_map by_id; /* id -> struct collector, owned */
    uint32_t last_id;
    /* The most recent queries that have ended, a circular buffer (owned, allocated on first use).
     * Late responses to them are expected, and cause no warning. */
    struct ended_query *ended;
    uint32_t ended_count; /* since the start */
};

/* Sends a query. Returns its collector, or NULL with the reason in `error`. `owner` is borrowed
 * until the query ends, and is never called from within this function. */
struct collector *query_start(struct serf *serf, const struct query_owner *owner,
                              const struct serf_query_parameters *parameters, struct buffer *error);

/* Implements serf_query. */
uint32_t query_start_for_application(struct serf *serf,
                                     const struct serf_query_parameters *parameters,
                                     struct buffer *error);

/* Handles an ack, response or status from a peer. */
void handle_query_response(struct serf *serf, const struct query_response_message *response);

/* Retries a query, or ends it at its deadline. */
void collector_timer(struct serf *serf, struct timer *timer);

/* Ends the key queries that every live member has answered. They end from their timers, so this is
 * safe to call from a `response` callback. */
void collectors_end_complete(struct serf *serf);

/* Makes room for a new member's responses, and sends it the key queries in progress. The broadcast
 * may have missed it, and a key that it lacks would lock it out later. */
void collectors_member_joined(struct serf *serf, uint32_t member);

void collectors_fini(struct serf *serf);

#endif
