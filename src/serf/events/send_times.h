/* Send times decide which of two coalescible events with the same name is newer.
 *
 * Lamport times cannot: each side of a partition counts on its own, and the busier side would win.
 * Ages cannot either, because every member estimates them differently, and all must end with the same
 * event. So the sender gives the event its send time, from a clock that the cluster shares.
 *
 * That clock counts microseconds, and runs on the monotonic clock. A member starts it at its Unix
 * time, but gives that up for the clock in the first push/pull state that has a shared one. From then
 * on it only skips ahead, to any later send time that it sees. Machines whose clocks are wrong or get
 * stepped therefore agree. Only groups that have never met go by their own clocks.
 *
 * An event has no send time if it was sent, or passed on in a state, by a HashiCorp Serf agent.
 * Lamport times then decide, as they do on those agents. */
#ifndef SERF_SEND_TIMES_H
#define SERF_SEND_TIMES_H

#include "event_window.h"

struct serf;

/* A send time that leads by more than the first of these loses if both the Lamport times and the ages
 * contradict it. Beyond the second, the ages are enough. An age omits the time that an event spends
 * in a paused process or a suspended machine, so the bounds must be longer than those last. */
#define SEND_TIME_LEAD_DOUBTFUL_US (10 * NANOSECONDS_PER_MINUTE / NANOSECONDS_PER_US)
#define SEND_TIME_LEAD_ABSURD_US                                                                   \
    (UINT64_C(180) * 24 * 60 * NANOSECONDS_PER_MINUTE / NANOSECONDS_PER_US)

enum send_time_source {
    SEND_TIMES_OWN, /* no state has arrived yet */
    SEND_TIMES_NONE, /* no state has had a send time, so this member's clock may be behind the cluster's */
    SEND_TIMES_SHARED, /* with at least one other member */
};

struct send_times {
    enum send_time_source source;
    uint64_t offset; /* from the core's clock, modulo 2^64 */
};

/* Returns the send time for an event that is sent now, or 0 if it must go without one. */
uint64_t send_times_next(struct serf *serf);

/* Advances the clock past a send time, unless that is above SEND_TIME_MAX. */
void send_times_witness(struct serf *serf, uint64_t send_time);

/* Put the clock into a summary, and take that of a peer's. Other members may know the events whose
 * Lamport times are below `sent_below`. */
void send_times_describe(struct serf *serf, struct event_summary *summary);
void send_times_meet(struct serf *serf, const struct event_summary *summary, uint64_t sent_below);

/* Returns whether `a` was sent after `b`. Both must have a send time. */
bool send_times_is_later(const struct window_entry *a, const struct window_entry *b);

#endif
