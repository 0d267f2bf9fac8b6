/* Detects missing user events, fetches them, and reports those that are lost for good.
 *
 * Every event takes the next Lamport time, so a time without an event is a gap. If the event does
 * not arrive late, the member starts an early push/pull, and a second one if that does not help.
 *
 * A gap is reported as EFFECT_EVENTS_MISSED when it falls out of the window. It is also reported
 * while it is in the window, once it has lasted for two minutes and several push/pulls. If some
 * members are unreachable, one of them may have the event, and the report waits for five.
 *
 * Concurrent events share a time, so an event can be missing without leaving a gap. The summaries
 * in push/pull reveal those (event_exchange.h), also after they have left the window
 * (evicted_events.h). */
#ifndef SERF_EVENT_GAPS_H
#define SERF_EVENT_GAPS_H

#include "snapshot.h"
#include "timer_heap.h"

struct serf;

struct event_gaps {
    /* Each earlier time has had its event, is not owed to this member, or is counted as missed. */
    uint64_t cursor;
    /* The clock that a member without any event has brought from elsewhere. The times that the
     * cluster skipped for it are no gap. Summaries and join intents spread this to the other members. */
    uint64_t skipped_to;

    /* Fetching the latest gap. */
    struct timer fetch_timer;
    uint64_t fetch_from, fetch_to; /* `fetch_to` is excluded */
    uint32_t fetches;              /* push/pulls requested for it */
    uint64_t fetched_at;           /* when the last one was requested; 0 if never */

    /* Deciding whether the gaps before `audit_to` are permanent. */
    struct timer audit_timer;
    uint64_t audit_to, audit_began;
    uint32_t states; /* merged since `audit_began`, with all that the peer had */

    /* Missed events that have not been reported yet. */
    uint64_t missed, first_missed, last_missed;
    bool some_lost; /* event_gaps_add_lost has counted some of them */
};

/* Continues from the snapshot's cursor. */
void event_gaps_restore(struct serf *serf, const struct snapshot *restored);

/* Starts watching if there is a gap at `from` or later, or an event is interrupted (event_progress.h).
 * Call it with the previous value of the event clock after a message has been handled. */
void event_gaps_notice(struct serf *serf, uint64_t from);

/* Returns the first time from `from` on that is owed and has no event, or `to` if there is none
 * before it. */
uint64_t event_gaps_find(const struct serf *serf, uint64_t from, uint64_t to);

/* Declares that no event with a time before `ltime` is owed to this member. */
void event_gaps_excuse(struct serf *serf, uint64_t ltime);

/* Counts the gaps before `to` as missed. Call it before the window evicts those times. */
void event_gaps_give_up(struct serf *serf, uint64_t to);

/* Counts the interrupted events with a time before `to` as missed, once each. */
void event_gaps_give_up_interrupted(struct serf *serf, uint64_t to);

/* Adds `count` consecutive times, starting at `ltime`, to the next report. */
void event_gaps_add_missed(struct serf *serf, uint64_t ltime, uint64_t count);

/* Likewise, for events that are known to have been owed, so that nothing excuses them later. */
void event_gaps_add_lost(struct serf *serf, uint64_t ltime, uint64_t count);

/* Returns whether some member is unreachable, and may have events that this one lacks. */
bool event_gaps_member_is_absent(const struct serf *serf);

/* Reports the events that have been counted as missed, without waiting for the next audit. Call it
 * before a shutdown, because the snapshot does not keep that count. */
void event_gaps_report_now(struct serf *serf);

/* The handlers of the two timers. */
void event_gaps_fetch_timer(struct serf *serf);
void event_gaps_audit_timer(struct serf *serf);

#endif
