/* Tells the program that its member was dropped, and which peers are unreachable. The core has no
 * effect for either, so this reads its counters and its journal of changes, as the HTTP API does. */
#include "lib_member.h"

#include <stdlib.h>

/* A peer that was last reported as unreachable. Its name reveals when its slot has been reused. */
struct unreachable_peer {
    size_t name_size;
    uint8_t name[];
};

static bool is_running(const struct cserf_member *member)
{
    return member->node && !member->freed;
}

void member_report_drop(struct cserf_member *member)
{
    if (!member->on_dropped || !is_running(member))
        return;
    if (continuity_update(&member->continuity, member->node).dropped)
        member->on_dropped(member->dropped_context);
}

static bool remember_peer(struct number_map *peers, uint32_t slot, struct span name)
{
    struct unreachable_peer *peer = malloc(sizeof *peer + name.size);
    if (!peer || !number_map_insert(peers, slot, peer)) {
        free(peer);
        return false;
    }
    peer->name_size = name.size;
    if (name.size > 0)
        memcpy(peer->name, name.data, name.size);
    return true;
}

/* The core ends the verdict when a peer fails, but the program must not take that for a recovery.
 * The peer is therefore remembered until it is alive again. Returns false if memory runs out. */
static bool report_change(struct cserf_member *member, uint32_t slot,
                          const struct member_view *view)
{
    struct number_map *peers = &member->unreachable_peers;
    const struct unreachable_peer *peer = number_map_find(peers, slot);
    bool was_unreachable = peer && span_equal(span_make(peer->name, peer->name_size), view->name);
    if (peer && !was_unreachable)
        free(number_map_remove(peers, slot));
    if (view->status != STATUS_ALIVE || view->unreachable == was_unreachable)
        return true;
    const struct cserf_node *node = node_view_from_member(&member->event_node, view);
    if (!node)
        return false;
    if (was_unreachable)
        free(number_map_remove(peers, slot));
    else if (!remember_peer(peers, slot, view->name))
        return false;
    member->on_reachability(member->reachability_context, node);
    return true;
}

void member_report_reachability(struct cserf_member *member)
{
    while (member->on_reachability && is_running(member)) {
        struct change_cursor next = member->changes;
        struct member_view view;
        uint32_t slot;
        if (!serf_next_change(node_serf(member->node), &next, &slot, &view))
            return;
        if (!report_change(member, slot, &view))
            return; /* the next dispatch tries again */
        member->changes = next;
    }
}
