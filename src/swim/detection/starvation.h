/* Estimates how long the local process has to wait for a CPU, from how late its timers fire.
 *
 * The peers of a starved member often share its CPU, so their acks are late too. If it blamed them,
 * each false suspicion would add indirect pings, TCP connections and gossip, which starve all of
 * them further. Lifeguard's health score does not prevent that, because it rises only after a probe
 * has failed. A starved member therefore waits longer for acks, and paces a backlog of joins.
 *
 * A single pause says nothing about the future, and must not delay the detection of a crash. So the
 * estimate is the longest recent delay that has occurred twice.
 *
 * With the lan profile, a member is starved once its timers have been over 50 ms late twice within
 * a few seconds. Each probe, and the last ping before a verdict, then gets 8 times that delay, up
 * to 8 s. A probe may be repeated once, so a crash is detected up to 24 s later, unless a faster
 * member reports it. A round of gossip that has only joins to send waits 10 times the delay, up to
 * 2 s. Job leases and the heartbeats of failover_time get no extra time. */
#ifndef SWIM_STARVATION_H
#define SWIM_STARVATION_H

#include "swim.h"

enum {
    STARVATION_ALLOWANCE_TIMEOUTS_MAX = 16, /* in probe timeouts: 8 s on a LAN */
    STARVATION_PAUSE_INTERVALS_MAX = 10,    /* in gossip intervals: 2 s on a LAN */
};

struct starvation {
    uint64_t ran_at; /* when the last timer was noted */
    /* The longest and the second longest recent delay. Both decay with each probe tick. */
    uint64_t longest, repeated;
};

/* Call it for each timer of the layer that has expired, before the timer is handled. */
void starvation_note_timer(struct swim *swim, const struct timer *timer);

/* Returns the nanoseconds that a probe, or the final ping of a suspicion, lasts longer than usual.
 * That is 0 unless the member is starved. */
uint64_t starvation_allowance(const struct swim *swim);

/* Returns the nanoseconds to add between two gossip rounds that carry only a backlog of joins. That
 * is 0 unless the member is starved. */
uint64_t starvation_gossip_pause(const struct swim *swim);

#endif
