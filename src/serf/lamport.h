/* Lamport clocks, which order intents, user events and queries (Serf specification, section 2), and
 * the rings that deduplicate events and queries by their Lamport time.
 *
 * A ring has one slot for each of the most recent Lamport times. A message whose time has dropped
 * out of the ring can no longer be recognized as a duplicate, and is rejected as too old. */
#ifndef SERF_LAMPORT_H
#define SERF_LAMPORT_H

#include "intern.h"

struct serf;

enum {
    /* User events, or queries, that may share one Lamport time. Further ones are dropped, and events
     * are reported as a gap. */
    RING_IDS_MAX = 1024,
    LTIME_BITS_MAX = 62,
};

/* A peer could exhaust the clocks by sending a huge time. So a time is accepted only if it is below
 * LTIME_FREE_MAX, or at most LTIME_JUMP_MAX above the highest local clock. No time from a peer
 * moves a clock beyond LTIME_MAX. */
#define LTIME_MAX      (UINT64_C(1) << LTIME_BITS_MAX)
#define LTIME_FREE_MAX (UINT64_C(1) << (LTIME_BITS_MAX - 1))
#define LTIME_JUMP_MAX (UINT64_C(1) << 20)

/* Each clock holds the next unused time. It starts at 1 and never goes back. */
struct lamport_clocks {
    uint64_t member; /* orders join and leave intents */
    uint64_t event;
    uint64_t query;
};

/* The user events, or the query ids, that were seen with one Lamport time. */
struct ring_slot {
    uint64_t ltime;
    uint32_t count; /* 0 if the slot is empty */
    union {
        struct atom *event;   /* if count is 1: the encoded {Name, Payload}; reference held */
        struct atom **events; /* if count is greater; owned */
        uint32_t *ids;        /* in the query ring; owned */
    };
};

/* Advances the clock past a time that was seen in a message. */
void lamport_witness(uint64_t *clock, uint64_t time);

/* Returns whether a peer's time is within the limits above. If not, logs a warning that names the
 * message as `what` ("a query"). */
bool lamport_time_is_plausible(struct serf *serf, const char *what, uint64_t ltime);

/* Returns the slot for `ltime` in a ring of `size` slots, which is allocated on first use, or NULL
 * when out of memory. Sets `*fresh` if the slot is empty or still holds another time, in which case
 * the caller must clear it before use. */
struct ring_slot *lamport_ring_slot(struct ring_slot **ring, uint32_t size, uint64_t ltime,
                                    bool *fresh);

/* Returns whether `ltime` is too old for a ring of `size` slots, given the current clock. */
bool lamport_ring_is_past(uint64_t clock, uint32_t size, uint64_t ltime);

#endif
