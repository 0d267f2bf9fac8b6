/* Buffers join and leave intents about members that are not known yet (Serf specification, 3.3).
 *
 * Intents and alive messages are gossiped independently, so an intent can arrive first. The newest
 * one for each name is kept for recent_intent_timeout, and applied when the member appears. */
#ifndef SERF_INTENT_BUFFER_H
#define SERF_INTENT_BUFFER_H

#include "hash_index.h"
#include "span.h"

struct serf;

enum { BUFFERED_INTENTS_MAX = 65536 }; /* distinct names */

struct intent_buffer {
    struct buffered_intent *slots; /* owned */
    uint32_t count;                /* slots that hold an intent */
    uint32_t used;                 /* slots that hold an intent or are on the free list */
    uint32_t free;                 /* the head of the free list, or HASH_INDEX_NONE */
    struct hash_index index;       /* by name */
};

void intent_buffer_init(struct serf *serf);
void intent_buffer_fini(struct serf *serf);

/* Buffers an intent, and returns true if it should be rebroadcast. Returns false if the buffer has
 * one that is as new, the name is invalid, the buffer is full or memory ran out. */
bool intent_buffer_add(struct serf *serf, struct span name, uint64_t ltime, bool leave);

/* Returns whether the buffered intent about a name is a leave. */
bool intent_buffer_has_leave(const struct serf *serf, struct span name);

/* Notes that a peer's state lists the buffered leave about a name, if there is one. It is then kept
 * for tombstone_timeout, because peers do not repeat an old leave (old_leaves.h). */
void intent_buffer_renew_leave(struct serf *serf, struct span name);

/* Applies the buffered intent, if any, to a member that has just become known. */
void intent_buffer_apply(struct serf *serf, uint32_t member);

/* Drops the intents that have expired. */
void intent_buffer_expire(struct serf *serf);

#endif
