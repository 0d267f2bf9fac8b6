/* Decides which of two coalescible events with the same name was sent later.
 *
 * Lamport times cannot: each side of a partition counts on its own, and the busier side would win.
 * Ages alone cannot either, because every member estimates them differently, and all must end with
 * the same event. So the sender gives the event its *send time*, from a clock that the cluster shares.
 *
 * That clock counts microseconds, and runs on the monotonic clock. A member starts it at its Unix
 * time, but gives that up for the clock in the first push/pull state that has a shared one. From then
 * on it only skips ahead, to any later send time that it sees. Machines whose wall clocks are wrong or
 * get stepped therefore agree.
 *
 * While a member is cut off, its copy of that clock can go wrong: it stands still during a suspend,
 * and starts over after a restart. So an event also has its sender's *wall time*. If the two kinds of
 * time put two events in different orders, one of the clocks was wrong, and the ages say which. They
 * are too coarse to order close events, but good enough to tell an error of a second from none.
 * A holder that is suspended makes an event look too young, so a wrong clock can still win then.
 *
 * An event has neither time if it was sent, or passed on in a state, by a HashiCorp Serf agent.
 * Lamport times then decide, as they do on those agents. A wall time that is close to the send time
 * is not transmitted, and the send time stands in for it (event_wall_time). */
#ifndef SERF_SEND_TIMES_H
#define SERF_SEND_TIMES_H

#include "event_window.h"

struct serf;

enum send_time_source {
    SEND_TIMES_OWN,    /* no state has arrived yet */
    SEND_TIMES_NONE,   /* no state has had a clock, so this one may be behind the cluster's */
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

/* Returns whether an entry of the window was sent after `event`. Both must have a send time. */
bool send_times_is_later(const struct window_entry *entry, const struct window_entry *event);

#endif
