/* The schedule of probes, which all members share without exchanging a message.
 *
 * In SWIM (section 4.3), each member probes the others in a random order of its own. A dead member
 * then goes unprobed for k intervals with probability e^-k, so detection has no useful worst case.
 * Here the n live members form a ring, ordered by a hash of their names. In interval t of the wall
 * clock, each probes the member that is 1 + t mod (n - 1) places after it. Where clocks and lists
 * agree, every member is thus probed once in every interval, by a different prober each time, and
 * probes every other member in n - 1 intervals. Each member keeps the phase of its own ticks, so
 * two probes of one target are less than two intervals apart, plus the slack at both edges.
 *
 * A member whose clock or list is wrong merely probes out of turn, which to the others looks like
 * SWIM's random order. But the formula alone could starve a target: a clock that stands still
 * always names the same one, ticks that are k intervals apart miss most of them if k divides n - 1,
 * and each change of n moves the schedule to an arbitrary point. A member therefore also keeps
 * *rounds*, in which it owes one probe to each member that was live at the start. If the scheduled
 * target has had its probe in this round, a random member that is still owed one takes its place in
 * two cases:
 *
 * - The interval is not the one after that of the last probe. The clock has stepped or stands
 *   still, the process was paused, or the last probe has overrun its tick.
 * - The ring has changed since the last probe, and the round has already taken n - 1 probes.
 *
 * In both, some target has lost its guarantee for that interval anyway. While the clock runs and
 * the ring is unchanged, the schedule is always followed.
 *
 * That has a price during a rolling update, because each change makes up for only one owed probe.
 * One member can then go several rounds without probing a particular other one, or more than ten if
 * the changes recur about every n intervals. This delays the diagnosis of the path between the two,
 * but not the detection of a failure, because some member still probes the target. Making up for
 * more probes would suspend the worst case for up to a round after the last change. */
#ifndef SWIM_PROBE_SCHEDULE_H
#define SWIM_PROBE_SCHEDULE_H

#include "swim.h"

/* An interval is extended by this fraction of its length at each edge, for a tick that is due in
 * it. A tick near an edge would otherwise repeat or skip a target whenever the clocks are
 * adjusted. */
constexpr uint64_t PROBE_SLACKS_PER_INTERVAL = 10;

/* The values of member_record.probe_turn. */
enum probe_turn {
    PROBE_TURN_NONE, /* it has arrived during this round */
    PROBE_TURN_OWED,
    PROBE_TURN_TAKEN,
};

struct probe_schedule {
    uint32_t *ring; /* owned; the slots of the other live members, from the local member on */
    uint32_t count, capacity;
    uint64_t revision;   /* the table's live_revision when the ring was sorted */
    uint64_t wall_clock; /* when the last probe was due */
    uint64_t interval;   /* the number of its interval */
    uint32_t owed;       /* members of the ring with PROBE_TURN_OWED */
    uint32_t probes;     /* in this round */
};

/* Returns the target of the probe that was due at `due` on the core's clock, and counts it as
 * probed. Returns MEMBER_NONE if no other member is live, or if memory runs out. Takes amortized
 * constant time, unless a member has arrived or departed since the last call. */
uint32_t probe_schedule_next(struct swim *swim, uint64_t due);

void probe_schedule_fini(struct swim *swim);
void probe_schedule_check_invariants(const struct swim *swim);

#endif
