/* Fetches a large difference in user events and evicted ids from one member, a slice at a time.
 *
 * A newcomer runs none of the cluster's past, but must hold it for members that are absent. One
 * reply with the whole window would delay its join, be repeated by overlapping attempts, and be
 * lost to the timeout on a slow link. So each slice is a partial push/pull of its own, whose size
 * adapts to the link, and there is only one fetch at a time.
 *
 * A member that is fetching names its source in every summary. Its peers then send it no events, and
 * turn to that source for what they lack themselves. */
#ifndef SERF_EVENT_FETCH_H
#define SERF_EVENT_FETCH_H

#include "endpoint.h"
#include "event_message.h"
#include "timer_heap.h"

struct serf;

enum { FETCH_FAILURES_MAX = 5 }; /* in a row; the next push/pull then starts a new fetch */

struct event_fetch {
    struct atom *source; /* its name (reference held), or NULL if there is no fetch */
    struct endpoint address, other_address; /* they take turns after a failure */
    struct timer timer;                     /* requests the next slice */
    uint32_t stream;                        /* of the pending request, or 0 */
    uint64_t requested_at;
    uint32_t limit;              /* bytes per slice */
    uint32_t failures, refusals; /* in a row */

    /* The sweep covers the times before `end`, and the ids. Gaps from `urgent` on go first, so that
     * the events that this member has to run do not wait for those that it only keeps. */
    struct slice_cursor sweep, urgent;
    uint64_t end;
    bool is_urgent; /* the pending request is for such a gap */

    bool confirmed;    /* the source is known to be reachable */
    bool has_slice;    /* at least one has arrived */
    bool has_referred; /* the successors have been told of the source */
    bool is_first;     /* it continues this instance's first state */
    bool from_reply;   /* this member started the push/pull that led to it */
    bool some_missed;  /* see evicted_events_merge */
};

/* Starts fetching from the sender of a summary, or from its source if it has one. `dialed` is the
 * address at which it replied, or NULL if it sent a request. A fetch in progress changes its source
 * only if it is stalled. */
void event_fetch_start(struct serf *serf, const struct event_summary *summary,
                       const struct endpoint *dialed);

/* Returns the name of the source, or an empty span unless a fetch is known to be working. */
struct span event_fetch_source(const struct serf *serf);

/* Returns whether the clock has jumped by a whole window, whose oldest event has yet to arrive. */
bool event_fetch_lacks_window(const struct serf *serf);

/* Returns whether a later slice may bring an event that supersedes one with this time. */
bool event_fetch_may_supersede(const struct serf *serf, uint64_t ltime);

/* Appends the keys of event_slice_write, as the request of a partial push/pull. */
void event_fetch_write_request(struct serf *serf, struct buffer *out);

/* Takes an EFFECT_SWIM_PARTIAL_STATE. Returns true if the fetch is complete, with the source's
 * summary in `summary`. The other fields of the fetch stay valid until the next one starts. */
bool event_fetch_take_reply(struct serf *serf, uint32_t stream, struct span bytes,
                            struct event_summary *summary);

void event_fetch_timer(struct serf *serf);

/* Abandons the fetch, if there is one. */
void event_fetch_stop(struct serf *serf);

#endif
