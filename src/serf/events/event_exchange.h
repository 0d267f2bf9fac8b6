/* Repairs the window of user events (event_window.h) through push/pull.
 *
 * A full window can take megabytes, so cserf members exchange summaries: a checksum for each bucket
 * of Lamport times. The request has only a summary. The reply adds the events of the buckets that
 * differ. If the initiator then still has events that the responder lacks, it follows up with a
 * second push/pull that carries them. Events that are new to a member are rebroadcast, because its
 * side of a partition lacks them too. The ids of evicted events (evicted_events.h) take the same path.
 *
 * HashiCorp Serf agents and earlier releases send no summary, and ignore ours. They get the events
 * that they can remember in every reply, and also in every request while such agents are around. */
#ifndef SERF_EVENT_EXCHANGE_H
#define SERF_EVENT_EXCHANGE_H

#include "endpoint.h"
#include "event_message.h"

struct serf;
struct swim_state_request;

enum { SUMMARY_BUCKET_TIMES = 128 };

struct event_exchange {
    bool has_met;          /* this instance has merged a state from another member */
    bool replaying;        /* the state being merged is wanted whole (event_membership_replays) */
    uint64_t legacy_until; /* requests carry events until then */

    /* The latest follow-up. There is only one at a time, and it causes no further one. */
    uint32_t follow_up_stream;
    uint64_t follow_up_deadline;
    struct ltime_range follow_up_times, follow_up_id_times;
};

/* Appends "EventLTime", "EventSummary" and "Events" to the local state, with their keys. */
void event_exchange_write(struct serf *serf, const struct swim_state_request *request,
                          struct buffer *out);

/* Returns whether the summary and the events of a state can be decoded. */
bool event_exchange_is_well_formed(const struct serf_push_pull *state);

/* The two halves of merging a well-formed state, before and after its members. `reply` is set if
 * this member started the push/pull, on `stream` and with the member at `from`. The first returns
 * whether the event clock skips ahead, which a join intent should then announce. */
bool event_exchange_meet(struct serf *serf, const struct serf_push_pull *state, bool reply);
void event_exchange_merge(struct serf *serf, const struct serf_push_pull *state, bool reply,
                          uint32_t stream, const struct endpoint *from);

/* Takes the `skipped_to` of a join intent (struct event_gaps). */
void event_exchange_follow_skip(struct serf *serf, uint64_t to);

#endif
