/* Per-member history: when each member's status last changed, and how often it has failed.
 *
 * There is one small entry for each member that the agent knows, removed when the member is reaped.
 * To keep entries a fixed size, a name is stored as a 64-bit keyed hash. */
#ifndef AGENT_MEMBER_HISTORY_H
#define AGENT_MEMBER_HISTORY_H

#include "hash_index.h"
#include "node.h"

enum { FLAP_PERIOD_S = 3600 };

struct member_history_entry {
    uint64_t name;     /* hash of the member's name */
    uint32_t since;    /* Unix time of its last join, leave or failure */
    uint32_t failures; /* saturates at UINT32_MAX */
    uint32_t failed;   /* Unix time of the last failure, or 0 */
    uint32_t flaps;    /* consecutive failures, each within FLAP_PERIOD_S of the previous one */
};

/* Zero-initialize before use. The struct must not move afterwards, because its index points to
 * it. */
struct member_history {
    struct siphash_key key;
    struct hash_index index;
    struct member_history_entry *entries; /* owned */
    uint32_t count, capacity;
    int64_t offset; /* Unix time minus uptime, in seconds */
};

void member_history_fini(struct member_history *history);

/* Records a member event at the Unix time `now`. If memory runs out, new members get no entry. */
void member_history_event(struct member_history *history, enum member_event_type type,
                          const struct member_view *members, size_t count, uint32_t now);

/* Shifts all stored times if the system clock was stepped, as it is on machines that learn the time
 * only after the agent has started. Call it before each use, with the Unix time and the uptime in
 * seconds. */
void member_history_adjust_clock(struct member_history *history, int64_t time_of_day,
                                 int64_t running);

/* Returns the member's entry, or NULL if there is none. The pointer is valid until the next
 * event. */
const struct member_history_entry *member_history_find(const struct member_history *history,
                                                       struct span name);

#endif
