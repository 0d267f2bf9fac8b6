/* The schedule of probes, which all members share without exchanging a message.
 *
 * In SWIM (section 4.3), each member probes the others in a random order of its own. A dead member
 * then goes unprobed for k intervals with probability e^-k, so detection has no useful worst case.
 * Here the n live members form a ring, ordered by a hash of their names. In interval t of the wall
 * clock, each probes the member that is 1 + offset(t) places after it. Where clocks and lists
 * agree, every member is thus probed once in every interval, by a different prober each time. Each
 * member keeps the phase of its own ticks, so two probes of one target are less than two intervals
 * apart, plus the slack at both edges.
 *
 * The offset is t mod c, where the cycle c is n - 1 rounded up to a power of two. An offset beyond
 * the ring is reduced by c / 2, as in linear hashing. A member thus probes every other within fewer
 * than 2 (n - 1) intervals, as in SWIM. The simpler t mod (n - 1) would jump to an arbitrary offset
 * with each change of n. In a rolling update, a member could then skip the same peers for ten
 * rounds, which delays the diagnosis of those paths. Here, one member more or less changes only one
 * offset of a cycle.
 *
 * A member whose clock or list is wrong merely probes out of turn, which to the others looks like
 * SWIM's random order. But the formula alone could starve a target: a clock that stands still
 * always names the same one, ticks that are two intervals apart miss half of them, and a change of
 * the ring can move one past the offset. A member therefore also keeps *rounds*, in which it owes
 * one probe to each member that was live at the start. If the scheduled target has had its probe in
 * this round, a random member that is still owed one takes its place in two cases:
 *
 * - The interval is not the one after that of the last probe. The clock has stepped or stands
 *   still, the process was paused, or the last probe has overrun its tick.
 * - The ring has changed since the last probe, and the round has already taken n - 1 probes.
 *
 * In both, some target has lost its guarantee for that interval anyway. While the clock runs and
 * the ring is unchanged, the schedule is always followed. */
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
    uint64_t revision;   /* the table's live_revision when the ring was updated */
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
