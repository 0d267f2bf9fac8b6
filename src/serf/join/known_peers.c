/* The peers from the snapshot that have not been seen yet (see known_peers.h). */
#include "known_peers.h"

#include "serf_internal.h"

#include <assert.h>
#include <stdlib.h>

static uint64_t peer_hash(const void *context, uint32_t position)
{
    const struct known_peers *known = context;
    return known->peers[position].name->hash;
}

static bool peer_has_name(const void *context, uint32_t position, const void *name)
{
    const struct known_peers *known = context;
    return known->peers[position].name == name;
}

static void swap(struct known_peers *known, uint32_t a, uint32_t b)
{
    assert(a < known->count && b < known->count);
    struct snapshot_peer peer = known->peers[a];
    known->peers[a] = known->peers[b];
    known->peers[b] = peer;
}

/* Swaps two peers and updates the index. */
static void swap_indexed(struct known_peers *known, uint32_t a, uint32_t b)
{
    if (a == b)
        return;
    hash_index_remove(&known->index, known->peers[a].name->hash, a);
    hash_index_remove(&known->index, known->peers[b].name->hash, b);
    swap(known, a, b);
    hash_index_insert(&known->index, known->peers[a].name->hash, a);
    hash_index_insert(&known->index, known->peers[b].name->hash, b);
}

/* Shuffles a range of the peers, which invalidates the index. */
static void shuffle(struct serf *serf, uint32_t begin, uint32_t end)
{
    assert(begin <= end && end <= serf->known_peers.count);
    for (uint32_t i = begin; i + 1 < end; i++)
        swap(&serf->known_peers, i, i + (uint32_t)random_below(&serf->core.random, end - i));
}

static bool rebuild_index(struct known_peers *known)
{
    hash_index_fini(&known->index);
    hash_index_init(&known->index, known, peer_hash, peer_has_name);
    for (uint32_t i = 0; i < known->count; i++) {
        if (!hash_index_reserve(&known->index))
            return false;
        hash_index_insert(&known->index, known->peers[i].name->hash, i);
    }
    return true;
}

bool known_peers_timed_out(const struct serf *serf, uint64_t since)
{
    uint64_t now = wall_clock_seconds(serf);
    uint64_t timeout = serf->config.reconnect_timeout / NANOSECONDS_PER_S;
    return serf->config.time_of_day && since > 0 && since < now && now - since > timeout;
}

/* Returns whether an inherited peer ran on the machine that this one is a copy of, and cannot be
 * reached at its address from here. */
static bool is_predecessor(const struct serf *serf, const struct snapshot_peer *peer)
{
    const struct endpoint *own = &serf->config.swim.advertise;
    return serf->known_peers.inherited &&
           (endpoint_equal(&peer->endpoint, own) ||
            (endpoint_is_loopback(&peer->endpoint) && !endpoint_is_loopback(own)));
}

/* Appends either the snapshot's failed peers or its live ones, shuffled. */
static void copy_peers(struct serf *serf, const struct snapshot *snapshot, bool failed)
{
    struct known_peers *known = &serf->known_peers;
    struct span own = member_name(&serf->core.table, serf->core.self);
    uint32_t begin = known->count;
    for (uint32_t i = 0; i < snapshot->peer_count; i++) {
        const struct snapshot_peer *peer = &snapshot->peers[i];
        if ((peer->failed_at > 0) != failed || known_peers_timed_out(serf, peer->failed_at) ||
            span_equal(atom_span(peer->name), own))
            continue;
        if (is_predecessor(serf, peer)) {
            record_not_alive(serf, atom_span(peer->name));
            continue;
        }
        struct snapshot_peer *copy = &known->peers[known->count++];
        *copy = *peer;
        if (copy->endpoint.port == 0)
            copy->endpoint.port = serf->config.swim.bind_port;
        intern_retain(peer->name);
    }
    shuffle(serf, begin, known->count);
}

bool known_peers_load(struct serf *serf, const struct snapshot *snapshot)
{
    struct known_peers *known = &serf->known_peers;
    assert(!known->peers && snapshot->peer_count > 0);
    known->peers = malloc(snapshot->peer_count * sizeof *known->peers);
    if (!known->peers)
        return false;
    known->outdated = known_peers_timed_out(serf, snapshot->ended_by);
    known->inherited = !serf->cutoff.joined;
    copy_peers(serf, snapshot, false);
    if (serf_uses(serf, SERF_MECHANISM_SNAPSHOT_RECONNECT))
        copy_peers(serf, snapshot, true);
    /* Otherwise the next instance would find its own name beside theirs, and take them for peers. */
    if (known->inherited && known->count > 0)
        record_newcomer(serf);
    return rebuild_index(known);
}

void known_peers_restart_sweep(struct serf *serf)
{
    struct known_peers *known = &serf->known_peers;
    shuffle(serf, 0, known->count);
    known->next = 0;
    if (!rebuild_index(known))
        known_peers_fini(serf);
}

void known_peers_requeue(struct serf *serf, struct span name)
{
    struct known_peers *known = &serf->known_peers;
    for (uint32_t position = 0; position < known->next; position++)
        if (span_equal(atom_span(known->peers[position].name), name)) {
            swap_indexed(known, position, --known->next);
            return;
        }
}

/* Removes a peer in constant time, keeping the contacted peers before the others. */
static void remove_peer(struct serf *serf, uint32_t position)
{
    assert(position < serf->known_peers.count);
    struct known_peers *known = &serf->known_peers;
    struct atom *name = known->peers[position].name;
    if (position < known->next) {
        swap_indexed(known, position, --known->next);
        position = known->next;
    }
    swap_indexed(known, position, known->count - 1);
    known->count--;
    hash_index_remove(&known->index, name->hash, known->count);
    intern_release(serf->core.pool, name);
}

bool known_peers_remove(struct serf *serf, struct span name)
{
    struct known_peers *known = &serf->known_peers;
    struct atom *atom = known->count > 0 ? intern(serf->core.pool, name) : NULL;
    if (!atom)
        return false;
    uint32_t position = hash_index_find(&known->index, atom->hash, atom);
    if (position != HASH_INDEX_NONE)
        remove_peer(serf, position);
    intern_release(serf->core.pool, atom);
    return position != HASH_INDEX_NONE;
}

void known_peers_expire(struct serf *serf)
{
    struct known_peers *known = &serf->known_peers;
    bool obsolete = known->inherited && serf->cutoff.joined && !serf->reconnect.rejoining;
    for (uint32_t position = known->count; position-- > 0;) {
        struct snapshot_peer *peer = &known->peers[position];
        if (peer->failed_at == 0 && !obsolete) {
            peer->failed_at = wall_clock_seconds(serf);
            record_known_peer(serf, peer);
        } else if (obsolete || known_peers_timed_out(serf, peer->failed_at)) {
            record_not_alive(serf, atom_span(peer->name));
            remove_peer(serf, position);
        }
    }
}

void known_peers_fini(struct serf *serf)
{
    struct known_peers *known = &serf->known_peers;
    for (uint32_t i = 0; i < known->count; i++)
        intern_release(serf->core.pool, known->peers[i].name);
    free(known->peers);
    hash_index_fini(&known->index);
    known->peers = NULL;
    known->count = known->next = 0;
}
