/* Per-member history: when each member's status last changed, how often it has failed or
 * restarted, and its last known address and tags.
 *
 * There is one small entry for each member that the agent knows, removed when the member is reaped.
 * To keep entries a fixed size, a name is stored as a 64-bit keyed hash. */
#ifndef AGENT_MEMBER_HISTORY_H
#define AGENT_MEMBER_HISTORY_H

#include "hash_index.h"
#include "node.h"

enum { FLAP_PERIOD_S = 3600, RESTART_PERIOD_S = 120 };

struct member_history_entry {
    uint64_t name;     /* hash of the member's name */
    uint32_t since;    /* Unix time of its last join, leave or failure */
    uint32_t met;      /* Unix time of its first join, or 0 if this agent has never seen it alive */
    uint32_t failures; /* saturates at UINT32_MAX */
    uint32_t failed;   /* Unix time of the last failure, or 0 */
    uint16_t flaps;    /* consecutive failures, each within FLAP_PERIOD_S of the previous one */
    bool gone;         /* its last status change was a leave or a failure */
    /* The latest run of restarts, each within RESTART_PERIOD_S of the previous one. */
    uint32_t restarts;
    uint32_t first_restart, last_restart; /* Unix times */
    uint32_t restart_id;                  /* the low bits of the last restart's id */
    struct endpoint address;              /* address_size is 0 until it is set */
    uint8_t *meta; /* owned: a 16-bit size and the encoded tags, or NULL if they are not known */
};

/* Zero-initialize before use. The struct must not move afterwards, because its index points to
 * it. */
struct member_history {
    struct siphash_key key;
    struct hash_index index;
    struct member_history_entry *entries; /* owned */
    uint32_t count, capacity;
    int64_t offset; /* Unix time minus uptime, in seconds */
    uint32_t now;   /* Unix time of the last member_history_adjust_clock */
};

void member_history_fini(struct member_history *history);

/* Records a member event at the Unix time `now`. If memory runs out, new members get no entry. */
void member_history_event(struct member_history *history, enum member_event_type type,
                          const struct member_view *members, size_t count, uint32_t now);

/* Records an EFFECT_MEMBER_RESTART. Returns false if it is a repetition, or the member has no
 * entry. */
bool member_history_restart(struct member_history *history, struct span name, uint64_t id,
                            uint32_t now);

/* Stores the member's address, if it has an entry. If it had another one, returns true and sets
 * `previous`. Its count of flaps then starts over, since the old address may have caused them. */
bool member_history_set_address(struct member_history *history, const struct member_view *member,
                                struct endpoint *previous);

/* Stores a copy of the member's encoded tags, if it has an entry. */
void member_history_set_meta(struct member_history *history, struct span name, struct span meta);
/* Gets them, valid until the next change. Returns false if they are not known. */
bool member_history_meta(const struct member_history *history, struct span name, struct span *meta);

/* Shifts all stored times if the system clock was stepped, as it is on machines that learn the time
 * only after the agent has started. Call it before each use, with the Unix time and the uptime in
 * seconds. */
void member_history_adjust_clock(struct member_history *history, int64_t time_of_day,
                                 int64_t running);

/* Returns the member's entry, or NULL if there is none. The pointer is valid until the next
 * event. */
const struct member_history_entry *member_history_find(const struct member_history *history,
                                                       struct span name);

/* Like member_history_find, but the entry is copied to `copy`, and its `since` matches the member's
 * current status. Member events are coalesced for a few seconds, so a change that has not been
 * recorded yet has only just happened. A failure that was learned from a peer has no event, and is
 * dated by the member's age. */
const struct member_history_entry *member_history_current(const struct member_history *history,
                                                          const struct member_view *member,
                                                          struct member_history_entry *copy);

#endif
