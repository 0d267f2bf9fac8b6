/* What members that failed have in common: a tag, a part of their names, or a place in the network.
 * So an operator reads "rack=iad-10: all 40 members failed" and not forty names. */
#ifndef AGENT_FAILURE_GROUPS_H
#define AGENT_FAILURE_GROUPS_H

#include "buffer.h"
#include "coordinate.h"

/* A member that is alive or has failed. */
struct grouped_member {
    struct span name, meta; /* borrowed; `meta` holds the tags */
    uint32_t since;         /* of a failed one: when it failed, in seconds since 1970, or 0 */
    bool failed;
    bool grouped; /* set by failure_groups_find */
};

struct grouped_members {
    struct grouped_member *members;
    size_t count;
    /* Where a member is in the network; false: not known. */
    bool (*position)(const void *context, struct span name, struct coordinate *position);
    const void *context;
};

enum {
    FAILURE_GROUPS_MAX = 5,
    GROUP_NAMES_MAX = 8, /* of members that a group names */
    SHARED_TRAITS_MAX = 4096,
};

struct failure_group {
    char what[192];  /* "rack=iad-10", "db-*", "near web-3"; "": nothing in common */
    uint32_t failed; /* of the `members` that have this in common */
    uint32_t members;
    uint32_t first, last; /* times of their failures; 0: unknown */
    struct span names[GROUP_NAMES_MAX];
    uint32_t name_count;
};

/* Sorts the failed members into groups, and returns how many there are. The last one may hold what
 * fits into no other. Where memory is out, fewer members have something in common. */
size_t failure_groups_find(struct grouped_members *members,
                           struct failure_group groups[FAILURE_GROUPS_MAX]);

#endif
