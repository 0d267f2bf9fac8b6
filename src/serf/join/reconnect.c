/* After a restart, the members that were alive in the last life are asked, in random order, until one answers (Serf
 * specification, 8.3); then those that had failed by then, for up to reconnect_timeout. No join intent is sent, since
 * nobody need know that we were away, and events that were missed are taken. Each is asked first whether it is still
 * the one that we remember (inquiry.c). That costs so little that the next one is asked a moment later, answer or not.
 *
 * Serf asks once, and never those that failed. But if all members lose their power, the last ones have seen the others
 * fail, and later nobody knows anybody. So here a member that is alone asks again and again. Once it has found another
 * one, it looks for the silent ones as for failed members (members.c): two halves of the cluster may have come back
 * side by side. */
#include "serf_internal.h"

#include <stdlib.h>

static const uint64_t dial_timeout = 2 * NANOSECONDS_PER_S;
static const uint64_t next_after = 100 * NANOSECONDS_PER_MS;

static uint64_t peer_hash(const void *context, uint32_t place)
{
    const struct rejoin *rejoin = context;
    return rejoin->peers[place].name->hash;
}

static bool peer_has_name(const void *context, uint32_t place, const void *name)
{
    const struct rejoin *rejoin = context;
    return rejoin->peers[place].name == name;
}

static void swap(struct rejoin *rejoin, uint32_t a, uint32_t b)
{
    struct snapshot_peer peer = rejoin->peers[a];
    rejoin->peers[a] = rejoin->peers[b];
    rejoin->peers[b] = peer;
}

/* The same for those that are in the index. */
static void exchange_places(struct rejoin *rejoin, uint32_t a, uint32_t b)
{
    if (a == b)
        return;
    hash_index_remove(&rejoin->index, rejoin->peers[a].name->hash, a);
    hash_index_remove(&rejoin->index, rejoin->peers[b].name->hash, b);
    swap(rejoin, a, b);
    hash_index_insert(&rejoin->index, rejoin->peers[a].name->hash, a);
    hash_index_insert(&rejoin->index, rejoin->peers[b].name->hash, b);
}

/* Draws the order of those from `begin` on. */
static void shuffle(struct serf *serf, uint32_t begin, uint32_t end)
{
    for (uint32_t i = begin; i + 1 < end; i++)
        swap(&serf->rejoin, i, i + (uint32_t)random_below(&serf->core.random, end - i));
}

static bool index_peers(struct rejoin *rejoin)
{
    hash_index_fini(&rejoin->index);
    hash_index_init(&rejoin->index, rejoin, peer_hash, peer_has_name);
    for (uint32_t i = 0; i < rejoin->count; i++) {
        if (!hash_index_reserve(&rejoin->index))
            return false;
        hash_index_insert(&rejoin->index, rejoin->peers[i].name->hash, i);
    }
    return true;
}

static bool is_overdue(const struct serf *serf, uint64_t gone_since)
{
    uint64_t now = record_time(serf);
    uint64_t timeout = serf->config.reconnect_timeout / NANOSECONDS_PER_S;
    return serf->config.time_of_day && gone_since > 0 && gone_since < now &&
           now - gone_since > timeout;
}

static void take_peers(struct serf *serf, const struct snapshot *snapshot, bool failed)
{
    struct rejoin *rejoin = &serf->rejoin;
    struct span own = member_name(&serf->core.table, serf->core.self);
    uint32_t begin = rejoin->count;
    for (uint32_t i = 0; i < snapshot->peer_count; i++) {
        const struct snapshot_peer *peer = &snapshot->peers[i];
        if ((peer->failed_at > 0) != failed || is_overdue(serf, peer->failed_at) ||
            span_equal(atom_span(peer->name), own))
            continue;
        struct snapshot_peer *taken = &rejoin->peers[rejoin->count++];
        *taken = *peer;
        if (taken->endpoint.port == 0)
            taken->endpoint.port = serf->config.swim.bind_port;
        intern_retain(peer->name);
    }
    shuffle(serf, begin, rejoin->count);
}

/* Somebody is found: the others are no longer asked one after the other. */
static void settle(struct serf *serf)
{
    serf->rejoin.settled = true;
    timer_cancel(&serf->core.timers, &serf->rejoin.timer);
}

bool rejoin_begin(struct serf *serf, const struct snapshot *snapshot)
{
    struct rejoin *rejoin = &serf->rejoin;
    if (snapshot->peer_count == 0)
        return true;
    rejoin->peers = malloc(snapshot->peer_count * sizeof *rejoin->peers);
    if (!rejoin->peers)
        return false;
    take_peers(serf, snapshot, false);
    take_peers(serf, snapshot, true);
    if (!index_peers(rejoin))
        return false;
    /* Whoever has left is not on the list; their events have left a time. The cluster forgets a member that
     * was away for longer than reconnect_timeout. So it is a newcomer, and runs no event from last week. */
    bool forgotten = is_overdue(serf, snapshot->ended_by);
    serf->recording.had_others = !forgotten && (rejoin->count > 0 || snapshot->event_clock > 0);
    if (forgotten)
        serf_log(serf, LOG_LEVEL_INFO,
                 "serf: Away for longer than reconnect_timeout: missed user events will not run");
    rejoin->comes_back = serf->recording.had_others;
    if (rejoin->count > 0)
        timer_set(&serf->core.timers, &rejoin->timer, serf->core.now);
    return true;
}

void rejoin_stop(struct serf *serf)
{
    intern_release(serf->core.pool, serf->rejoin.candidate);
    serf->rejoin.candidate = NULL;
    settle(serf);
}

void rejoin_fini(struct serf *serf)
{
    struct rejoin *rejoin = &serf->rejoin;
    timer_cancel(&serf->core.timers, &rejoin->timer);
    for (uint32_t i = 0; i < rejoin->count; i++)
        intern_release(serf->core.pool, rejoin->peers[i].name);
    intern_release(serf->core.pool, rejoin->candidate);
    free(rejoin->peers);
    hash_index_fini(&rejoin->index);
    rejoin->peers = NULL;
    rejoin->candidate = NULL;
    rejoin->count = rejoin->next = rejoin->asked = 0;
}

/* --- asking --- */

/* All were asked in vain, or have turned up before they were asked. */
static void give_up_for_now(struct serf *serf)
{
    struct rejoin *rejoin = &serf->rejoin;
    if (core_other_live_count(&serf->core) > 0 || rejoin->count == 0) {
        settle(serf); /* others have found us, or we them; only a state brings what was missed */
        if (!swim_has_remote_state(serf->swim))
            swim_request_push_pull(serf->swim, PUSH_PULL_AFTER_REJOIN);
        return;
    }
    serf_log(serf, LOG_LEVEL_WARN, "serf: Failed to re-join any previously known node");
    rejoin->comes_back = false;
    shuffle(serf, 0, rejoin->count);
    rejoin->next = 0;
    if (!index_peers(rejoin)) {
        rejoin_fini(serf);
        return;
    }
    uint64_t wait = serf->config.reconnect_interval ? serf->config.reconnect_interval
                                                    : serf->config.swim.tcp_timeout;
    timer_set(&serf->core.timers, &rejoin->timer,
              serf->core.now + wait / 2 + random_below(&serf->core.random, wait / 2 + 1));
}

void rejoin_timer(struct serf *serf)
{
    struct rejoin *rejoin = &serf->rejoin;
    if (rejoin->next == rejoin->count) {
        if (rejoin->asked == 0)
            give_up_for_now(serf);
        return; /* or when the last one has had its time */
    }
    const struct snapshot_peer *peer = &rejoin->peers[rejoin->next];
    timer_set(&serf->core.timers, &rejoin->timer, serf->core.now + next_after);
    if (!inquire(serf, INQUIRY_REJOIN, atom_span(peer->name), &peer->endpoint, 0))
        return; /* too many at once, or no memory: later */
    char address[ENDPOINT_TEXT_SIZE];
    serf_log(serf, LOG_LEVEL_INFO, "serf: Attempting re-join to previously known node: %.*s: %s",
             SPAN_PRINT(atom_span(peer->name)), endpoint_text(&peer->endpoint, address));
    rejoin->asked++;
    rejoin->next++;
}

static void go_on(struct serf *serf)
{
    struct rejoin *rejoin = &serf->rejoin;
    if (!rejoin->settled && !rejoin->candidate && !timer_armed(&rejoin->timer))
        timer_set(&serf->core.timers, &rejoin->timer, serf->core.now);
}

void rejoin_unanswered(struct serf *serf)
{
    serf->rejoin.asked--;
    go_on(serf);
}

/* It has answered while another one is being joined: it is the next one, if that fails. */
static void ask_again(struct rejoin *rejoin, const struct atom *identity)
{
    struct span name = identity_name(identity_of(identity));
    for (uint32_t place = 0; place < rejoin->next; place++)
        if (span_equal(atom_span(rejoin->peers[place].name), name)) {
            exchange_places(rejoin, place, --rejoin->next);
            return;
        }
}

void rejoin_answered(struct serf *serf, struct atom *identity)
{
    struct endpoint endpoint = identity_endpoint(identity_of(identity));
    struct rejoin *rejoin = &serf->rejoin;
    rejoin->asked--;
    if (rejoin->settled || serf->state != SERF_ALIVE)
        return;
    if (rejoin->candidate) {
        ask_again(rejoin, identity);
        return;
    }
    char address[ENDPOINT_TEXT_SIZE];
    struct span list = span_text(endpoint_text(&endpoint, address));
    uint64_t timeout = serf->config.swim.tcp_timeout;
    struct join *join = join_start(serf, JOIN_REJOIN, &list, 1, serf->recording.had_others,
                                   timeout < dial_timeout ? timeout : dial_timeout);
    if (!join) { /* too many at once, or no memory: another one */
        go_on(serf);
        return;
    }
    timer_cancel(&serf->core.timers, &rejoin->timer);
    rejoin->candidate = intern_retain(identity);
    join_end_if_done(serf, join);
}

void rejoin_ended(struct serf *serf, const struct join *join)
{
    struct rejoin *rejoin = &serf->rejoin;
    struct atom *identity = rejoin->candidate;
    rejoin->candidate = NULL;
    if (!identity)
        return; /* we are leaving */
    if (join->peers == 0) {
        go_on(serf); /* nobody there, or only we ourselves */
    } else {
        serf_log(serf, LOG_LEVEL_INFO, "serf: Re-joined to previously known node: %.*s: %s",
                 SPAN_PRINT(identity_name(identity_of(identity))), join->entries[0].text);
        settle(serf);
    }
    intern_release(serf->core.pool, identity);
}

/* --- those of whom nothing has been heard --- */

/* The order in which they are asked is kept as far as it matters: who was asked stays before who
 * was not. */
static void remove_peer(struct serf *serf, uint32_t place)
{
    struct rejoin *rejoin = &serf->rejoin;
    struct atom *name = rejoin->peers[place].name;
    if (place < rejoin->next) {
        exchange_places(rejoin, place, --rejoin->next);
        place = rejoin->next;
    }
    exchange_places(rejoin, place, --rejoin->count);
    hash_index_remove(&rejoin->index, name->hash, rejoin->count);
    intern_release(serf->core.pool, name);
}

bool rejoin_forget(struct serf *serf, struct span name)
{
    struct rejoin *rejoin = &serf->rejoin;
    struct atom *atom = rejoin->count > 0 ? intern(serf->core.pool, name) : NULL;
    if (!atom)
        return false;
    uint32_t place = hash_index_find(&rejoin->index, atom->hash, atom);
    if (place != HASH_INDEX_NONE)
        remove_peer(serf, place);
    intern_release(serf->core.pool, atom);
    return place != HASH_INDEX_NONE;
}

void rejoin_age(struct serf *serf)
{
    struct rejoin *rejoin = &serf->rejoin;
    for (uint32_t place = rejoin->count; place-- > 0;) {
        struct snapshot_peer *peer = &rejoin->peers[place];
        if (peer->failed_at == 0) {
            peer->failed_at = record_time(serf);
            record_absent(serf, peer);
        } else if (is_overdue(serf, peer->failed_at)) {
            record_gone(serf, atom_span(peer->name));
            remove_peer(serf, place);
        }
    }
}

const struct snapshot_peer *rejoin_pick(const struct serf *serf, uint32_t number)
{
    return &serf->rejoin.peers[number];
}

uint32_t rejoin_lost_count(const struct serf *serf)
{
    return serf->rejoin.settled ? serf->rejoin.count : 0;
}
