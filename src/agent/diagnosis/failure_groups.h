/* Groups failed members by what they have in common: a tag, a prefix or suffix of their names, or a
 * location in the network. An operator then reads "rack=iad-10: all 40 members failed" instead of
 * forty names. */
#ifndef DIAGNOSIS_FAILURE_GROUPS_H
#define DIAGNOSIS_FAILURE_GROUPS_H

#include "buffer.h"
#include "coordinate.h"

/* A live or failed member. Live ones are needed to tell whether a trait explains the failures. */
struct grouped_member {
    struct span name, meta; /* borrowed; `meta` is the encoded tags */
    uint32_t since;         /* Unix time of the failure, or 0 if unknown */
    bool failed;
    bool grouped; /* initially false; set by failure_groups_find */
};

struct grouped_members {
    struct grouped_member *members;
    size_t count;
    /* Looks up a member's network coordinate. Returns false if it has none. */
    bool (*position)(const void *context, struct span name, struct coordinate *position);
    const void *context;
};

enum {
    FAILURE_GROUPS_MAX = 5,
    GROUP_NAMES_MAX = 8,      /* members that one group lists by name */
    SHARED_TRAITS_MAX = 4096, /* distinct traits that are considered */
};

struct failure_group {
    char what[192]; /* "rack=iad-10", "db-*", "near web-3", or "" for nothing in common */
    /* If `what` is empty, but the failures are concentrated on a few values of one tag:
     * "by rack: 4 in r2, 4 in r4". */
    char spread[192];
    uint32_t failed;      /* failed members in the group */
    uint32_t members;     /* all members that have the trait */
    uint32_t first, last; /* Unix times of the earliest and latest failure, or 0 */
    struct span names[GROUP_NAMES_MAX];
    uint32_t name_count;
};

/* Puts every failed member into exactly one group and returns the number of groups. The last group
 * may collect the members that fit no other. If memory runs out, more of them end up there. */
size_t failure_groups_find(struct grouped_members *members,
                           struct failure_group groups[FAILURE_GROUPS_MAX]);

#endif
