/* Whether the absence of a member from an agent's list means anything.
 *
 * The core decides this (list_trust.h), and the agent reports it to its clients, so that DNS,
 * templates, owners and jobs distrust the same lists. */
#ifndef WIRE_MEMBER_LIST_STATE_H
#define WIRE_MEMBER_LIST_STATE_H

#include <stddef.h>

enum member_list_state {
    MEMBER_LIST_USABLE,
    MEMBER_LIST_NOT_JOINED, /* it is still looking for its seed nodes or its former peers */
    MEMBER_LIST_ISOLATED,   /* it has lost all other members, or has stopped waiting for them */
};

/* The key in the "agent" section of the RPC statistics. It is absent while the list is usable. */
#define MEMBER_LIST_STATE_KEY "member_list"

/* Returns "usable", "not-joined" or "isolated". */
static inline const char *member_list_state_name(enum member_list_state state)
{
    static const char *const names[] = {[MEMBER_LIST_USABLE] = "usable",
                                        [MEMBER_LIST_NOT_JOINED] = "not-joined",
                                        [MEMBER_LIST_ISOLATED] = "isolated"};
    return names[state];
}

/* Returns how many members count toward a quorum if the list has `alive` live ones. An isolated
 * agent counts only itself, because it still lists the members that it has yet to declare failed. */
static inline size_t member_list_reachable(enum member_list_state state, size_t alive)
{
    return state == MEMBER_LIST_ISOLATED ? 1 : alive;
}

#endif
