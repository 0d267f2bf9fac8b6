/* Neighbor selection for the ring overlay (see overlay_topology.h). The rings are never stored: one
 * pass over the member table finds the nearest members in both directions. */
#include "overlay_topology.h"

#include "serf_internal.h"

#include <assert.h>

/* With more Serf agents than this per overlay member, they are left to gossip. */
enum { SERF_AGENT_RATIO_MAX = 2 };

/* The time between refreshes, per live member: about a hundred times what a refresh costs. */
static const uint64_t refresh_delay_per_member = 20 * NANOSECONDS_PER_US;

struct neighbor {
    uint64_t distance; /* along the ring; UINT64_MAX if there is no such neighbor */
    uint32_t member;
};

/* The result of one pass over the member table. */
struct ring_view {
    uint64_t own[OVERLAY_RINGS]; /* the local member's position on each ring */
    /* For each ring, the nearest reliable overlay members in each direction, nearest first. */
    struct neighbor next[OVERLAY_RINGS][OVERLAY_RINGS], previous[OVERLAY_RINGS][OVERLAY_RINGS];
    bool is_small;
    uint32_t serf_agents;
};

static uint64_t ring_position(const struct serf *serf, uint64_t ring, uint32_t member)
{
    assert(ring < OVERLAY_RINGS);
    return member_ring_position(&serf->core.table, ring, member);
}

bool overlay_is_live_peer(const struct serf *serf, uint32_t member)
{
    return member != serf->core.self && member_is_live(member_at(&serf->core.table, member));
}

static bool is_overlay_member(const struct serf *serf, uint32_t member)
{
    const struct member_record *record = member_at(&serf->core.table, member);
    return (identity_of(record->identity)->versions[VSN_PROTOCOL_MAX] & VSN_FLAG_OVERLAY) != 0;
}

static bool is_unreliable(const struct serf *serf, uint32_t member)
{
    const struct member_record *record = member_at(&serf->core.table, member);
    return record->state == NODE_SUSPECT || record->by_tcp;
}

bool overlay_is_reliable_peer(const struct serf *serf, uint32_t member)
{
    return overlay_is_live_peer(serf, member) && is_overlay_member(serf, member) &&
           !is_unreliable(serf, member);
}

bool neighbors_include(const struct neighbors *neighbors, uint32_t member)
{
    for (uint32_t i = 0; i < neighbors->count; i++)
        if (neighbors->members[i] == member)
            return true;
    return false;
}

static void neighbors_add(struct neighbors *neighbors, uint32_t member)
{
    if (neighbors->count < NEIGHBORS_MAX && !neighbors_include(neighbors, member))
        neighbors->members[neighbors->count++] = member;
}

/* Inserts a member into `nearest`, which is sorted by distance, and drops the farthest. */
static void keep_nearest(struct neighbor *nearest, uint64_t distance, uint32_t member)
{
    struct neighbor candidate = {distance, member};
    for (int i = 0; i < OVERLAY_RINGS; i++)
        if (candidate.distance < nearest[i].distance) {
            struct neighbor farther = nearest[i];
            nearest[i] = candidate;
            candidate = farther;
        }
}

/* Finds the nearest reliable members on each ring, and counts overlay members and Serf agents. */
static void scan_rings(struct serf *serf, struct ring_view *view)
{
    serf->overlay.topology.member_count = 0;
    memset(view->next, 0xff, sizeof view->next);
    memset(view->previous, 0xff, sizeof view->previous);
    for (uint64_t n = 0; n < OVERLAY_RINGS; n++)
        view->own[n] = ring_position(serf, n, serf->core.self);
    for (uint32_t member = 0; member < serf->core.table.slot_count; member++) {
        if (!overlay_is_live_peer(serf, member))
            continue;
        if (!is_overlay_member(serf, member)) {
            view->serf_agents++;
            continue;
        }
        serf->overlay.topology.member_count++;
        if (is_unreliable(serf, member))
            continue;
        for (uint64_t n = 0; n < OVERLAY_RINGS; n++) {
            uint64_t distance = ring_position(serf, n, member) - view->own[n];
            keep_nearest(view->next[n], distance, member);
            keep_nearest(view->previous[n], 0 - distance, member);
        }
    }
    view->is_small = serf->overlay.topology.member_count < SMALL_OVERLAY;
}

static void add_serf_agent(struct serf *serf, const struct ring_view *view, uint32_t member)
{
    assert(!is_overlay_member(serf, member));
    uint64_t ahead = ring_position(serf, 0, member) - view->own[0];
    int nearer = 0; /* overlay members between this member and the Serf agent */
    while (nearer < SERF_AGENT_COPIES && view->next[0][nearer].distance < ahead)
        nearer++;
    if (nearer < SERF_AGENT_COPIES)
        neighbors_add(&serf->overlay.topology.serf_agents[nearer], member);
}

/* Adds an unreliable member to the successors if it lies before one of the reliable ones. */
static void add_unreliable(struct serf *serf, const struct ring_view *view, uint32_t member)
{
    assert(is_overlay_member(serf, member) && is_unreliable(serf, member));
    for (uint64_t n = 0; n < OVERLAY_RINGS; n++) {
        uint64_t ring = view->is_small ? 0 : n;
        if (ring_position(serf, ring, member) - view->own[ring] <
            view->next[ring][n - ring].distance)
            neighbors_add(&serf->overlay.topology.successors, member);
    }
}

/* Adds the members that do not forward but still need a copy. */
static void add_skipped_members(struct serf *serf, const struct ring_view *view)
{
    for (uint32_t member = 0; member < serf->core.table.slot_count; member++) {
        if (!overlay_is_live_peer(serf, member))
            continue;
        if (!is_overlay_member(serf, member) && serf->overlay.topology.serf_agent_count > 0)
            add_serf_agent(serf, view, member);
        else if (is_overlay_member(serf, member) && is_unreliable(serf, member))
            add_unreliable(serf, view, member);
    }
}

static bool is_regional_peer(const struct serf *serf, uint32_t member)
{
    return member_at(&serf->core.table, member)->near && overlay_is_reliable_peer(serf, member);
}

static void add_regional(struct overlay_topology *topology, uint32_t member)
{
    if (!neighbors_include(&topology->successors, member))
        neighbors_add(&topology->regional, member);
}

/* Adds the next member of this region on each ring, if the region is too large for a sender to
 * reach all of it. */
static void add_regional_successors(struct serf *serf, const struct ring_view *view)
{
    struct neighbor next[OVERLAY_RINGS];
    uint32_t peers = 0;
    memset(next, 0xff, sizeof next);
    for (uint32_t member = 0; member < serf->core.table.slot_count; member++) {
        if (!is_regional_peer(serf, member))
            continue;
        peers++;
        for (uint64_t n = 0; n < OVERLAY_RINGS; n++) {
            uint64_t distance = ring_position(serf, n, member) - view->own[n];
            if (distance <= next[n].distance)
                next[n] = (struct neighbor){distance, member};
        }
    }
    for (int n = 0; n < OVERLAY_RINGS && peers > NEIGHBORS_MAX; n++)
        add_regional(&serf->overlay.topology, next[n].member);
}

static void choose_regional(struct serf *serf, const struct ring_view *view)
{
    struct overlay_topology *topology = &serf->overlay.topology;
    topology->regional.count = topology->regional_successors = 0;
    if (!swim_spans_regions(serf->swim))
        return;
    add_regional_successors(serf, view);
    topology->regional_successors = topology->regional.count;
    for (uint32_t member = 0; member < serf->core.table.slot_count; member++)
        if (is_regional_peer(serf, member))
            add_regional(topology, member);
}

void overlay_refresh(struct serf *serf)
{
    assert(serf->config.overlay);
    const struct member_table *table = &serf->core.table;
    struct overlay_topology *topology = &serf->overlay.topology;
    if (topology->revision == table->revision || serf->core.now < topology->next_refresh)
        return;
    struct ring_view view = {.serf_agents = 0};
    scan_rings(serf, &view);
    topology->successors.count = topology->predecessors.count = 0;
    for (int i = 0; i < SERF_AGENT_COPIES; i++)
        topology->serf_agents[i].count = 0;
    for (int n = 0; n < OVERLAY_RINGS; n++) {
        int ring = view.is_small ? 0 : n;
        if (view.next[ring][n - ring].distance == UINT64_MAX)
            continue;
        neighbors_add(&topology->successors, view.next[ring][n - ring].member);
        neighbors_add(&topology->predecessors, view.previous[ring][n - ring].member);
    }
    bool served = topology->member_count > 0 &&
                  view.serf_agents <= SERF_AGENT_RATIO_MAX * (topology->member_count + 1);
    topology->serf_agent_count = served ? view.serf_agents : 0;
    add_skipped_members(serf, &view);
    choose_regional(serf, &view);
    topology->revision = table->revision;
    topology->next_refresh =
        serf->core.now + (topology->member_count + view.serf_agents) * refresh_delay_per_member;
}

uint32_t neighbors_collect_live(const struct serf *serf, const struct neighbors *neighbors,
                                uint32_t members[NEIGHBORS_MAX])
{
    assert(neighbors->count <= NEIGHBORS_MAX);
    uint32_t count = 0;
    for (uint32_t i = 0; i < neighbors->count; i++)
        if (overlay_is_live_peer(serf, neighbors->members[i]))
            members[count++] = neighbors->members[i];
    return count;
}
