/* The peers that a watcher's client has been told about, by their slot in the member table.
 *
 * Each is a name and a digest of its JSON. Watchers that are up to date know the same, so these are
 * interned, and a watcher costs one pointer per slot. */
#ifndef API_TOLD_PEERS_H
#define API_TOLD_PEERS_H

#include "intern.h"

/* To start without peers, set `pool` and zero the rest. */
struct told_peers {
    struct intern_pool *pool; /* borrowed */
    struct atom **slots;      /* owned; each is NULL, or holds the digest followed by the name */
    uint32_t capacity;
};

struct told_peer {
    struct span name;
    uint64_t digest; /* must be a keyed hash that covers the name */
};

void told_peers_fini(struct told_peers *peers);

/* Returns false if the slot is empty. The name is valid until the slot changes. */
bool told_peers_find(const struct told_peers *peers, uint32_t slot, struct told_peer *peer);

/* Replaces what the slot has. Returns false if memory runs out. */
bool told_peers_set(struct told_peers *peers, uint32_t slot, struct told_peer peer);

/* Empties a slot that has been set. */
void told_peers_remove(struct told_peers *peers, uint32_t slot);

#endif
