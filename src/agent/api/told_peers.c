/* What a watcher's client knows about its peers (see told_peers.h). */
#include "told_peers.h"

#include "array.h"
#include "buffer.h"

#include <assert.h>
#include <stdlib.h>

void told_peers_fini(struct told_peers *peers)
{
    for (uint32_t slot = 0; slot < peers->capacity; slot++)
        intern_release(peers->pool, peers->slots[slot]);
    free(peers->slots);
}

bool told_peers_find(const struct told_peers *peers, uint32_t slot, struct told_peer *peer)
{
    if (slot >= peers->capacity || !peers->slots[slot])
        return false;
    struct span stored = atom_span(peers->slots[slot]);
    memcpy(&peer->digest, stored.data, sizeof peer->digest);
    peer->name = span_from(stored, sizeof peer->digest);
    return true;
}

static bool reserve(struct told_peers *peers, uint32_t slot)
{
    if (slot < peers->capacity)
        return true;
    uint32_t capacity = array_grown_for(peers->capacity, slot + 1);
    struct atom **slots = realloc(peers->slots, capacity * sizeof(struct atom *));
    if (!slots)
        return false;
    peers->slots = slots;
    while (peers->capacity < capacity)
        slots[peers->capacity++] = NULL;
    return true;
}

bool told_peers_set(struct told_peers *peers, uint32_t slot, struct told_peer peer)
{
    BUFFER(stored, sizeof peer.digest + peer.name.size);
    buffer_append_span(&stored, span_make(&peer.digest, sizeof peer.digest));
    buffer_append_span(&stored, peer.name);
    if (stored.failed || !reserve(peers, slot))
        return false;
    struct atom *atom = intern_hashed(peers->pool, buffer_span(&stored), (uint32_t)peer.digest);
    if (!atom)
        return false;
    intern_release(peers->pool, peers->slots[slot]);
    peers->slots[slot] = atom;
    return true;
}

void told_peers_remove(struct told_peers *peers, uint32_t slot)
{
    assert(slot < peers->capacity);
    intern_release(peers->pool, peers->slots[slot]);
    peers->slots[slot] = NULL;
}
