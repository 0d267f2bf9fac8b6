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

#include "event_fetch_state.h"
#include "event_message.h"

struct serf;

enum { FETCH_FAILURES_MAX = 5 }; /* in a row; the next push/pull then starts a new fetch */

/* --- inputs --- */

/* Offers the sender of a summary as a source, or its own source if it has one. `dialed` is the
 * address at which it replied, or NULL if it sent a request. `follows_jump` says that the clock had
 * jumped by a whole window, before that state or with it. A fetch in progress changes its source
 * only if it is stalled. Without memory, the fetch is left to a later push/pull. */
void event_fetch_offer(struct serf *serf, const struct event_summary *summary,
                       const struct endpoint *dialed, bool follows_jump);

/* Takes an EFFECT_SWIM_PARTIAL_STATE. Returns true, with `result`, if it completes the fetch. */
bool event_fetch_take_reply(struct serf *serf, uint32_t stream, struct span bytes,
                            struct fetch_result *result);

/* Handles TIMER_EVENT_FETCH. */
void event_fetch_timer(struct serf *serf);

/* Abandons the fetch, if there is one. */
void event_fetch_stop(struct serf *serf);

/* --- questions, all of which may be asked without a fetch --- */

/* Returns the name of the source, or an empty span unless a fetch is known to be working. */
struct span event_fetch_source(const struct serf *serf);

/* Returns the stream of the pending request, or 0. */
uint32_t event_fetch_stream(const struct serf *serf);

/* Returns whether the clock has jumped by a whole window, whose oldest event has yet to arrive. */
bool event_fetch_lacks_window(const struct serf *serf);

/* Appends the keys of event_slice_write, as the request of a partial push/pull. On any stream but
 * that of the pending request, it tells the peer that nothing more is wanted. */
void event_fetch_write_request(struct serf *serf, uint32_t stream, struct buffer *out);

void event_fetch_check_invariants(const struct serf *serf);

#endif
