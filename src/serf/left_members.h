/* The LeftMembers of a peer's push/pull state, as a temporary set. With it, one pass over the
 * state's StatusLTimes takes linear time however many members have left. */
#ifndef SERF_LEFT_MEMBERS_H
#define SERF_LEFT_MEMBERS_H

#include "hash_index.h"
#include "siphash.h"
#include "span.h"

struct left_member {
    struct span name; /* borrowed from the state */
    uint64_t ltime;   /* 0 until the caller stores the time from StatusLTimes */
};

struct left_members {
    struct siphash_key key;
    struct left_member *names; /* owned; in the order of the state, without duplicates */
    uint32_t count;
    struct hash_index index;
};

/* Reads a msgpack array of names, or an empty span, which must outlive the set. Returns false if it
 * is malformed or memory runs out. Call left_members_fini in either case. */
bool left_members_init(struct left_members *left, const struct siphash_key *key,
                       struct span encoded);
void left_members_fini(struct left_members *left);

/* Returns the entry with this name, or NULL. */
struct left_member *left_members_find(const struct left_members *left, struct span name);

#endif
