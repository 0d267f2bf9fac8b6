/* Protocol version compatibility (memberlist specification, 6.2): the version that each live member
 * speaks must lie within the range that all alive members understand.
 *
 * Every push/pull verifies this over the whole cluster, so a single member with odd versions would
 * make all joins fail. An alive message is therefore accepted only if the rule still holds with
 * that member included. A forged entry, or a member that really is incompatible, stays out. */
#ifndef SWIM_VERSION_CHECK_H
#define SWIM_VERSION_CHECK_H

#include "swim.h"

/* Inclusive ranges for the memberlist protocol and for its delegate, the Serf protocol. */
struct version_range {
    uint8_t protocol_min, protocol_max, delegate_min, delegate_max;
};

/* A summary of the versions of a set of members. */
struct version_survey {
    struct version_range understood; /* the intersection over the alive members */
    struct version_range spoken;     /* covers the current versions of alive and suspect members */
};

/* A survey of the live members. Members are only ever added, so it may include some that are gone,
 * and it is rebuilt when it would reject a member. */
struct version_cache {
    struct version_survey survey;
    uint64_t rebuilt_at;
};

/* In the functions below, `versions` is a version vector as received, so it may be short. */

struct version_survey version_survey_empty(void);

/* Adds a member in the given enum node_state. Dead and left members do not count. */
void version_survey_add(struct version_survey *survey, int64_t state, struct span versions);

/* Adds all members that the SWIM layer knows. */
void version_survey_add_table(struct version_survey *survey, const struct member_table *table);

/* Return whether the surveyed members are all compatible, as they are or with one more. */
bool version_survey_holds(const struct version_survey *survey);
bool version_survey_holds_with(struct version_survey survey, struct span versions);

/* Returns false, and appends memberlist's error text to `error`, if the named member speaks a
 * version outside the range. */
bool version_range_admits(const struct version_range *range, struct span name, struct span versions,
                          struct buffer *error);

/* Rebuilds the cache from the table. */
void version_check_rebuild(struct swim *swim);

/* Adds a member that has just been accepted as alive to the cache. */
void version_check_add(struct swim *swim, struct span versions);

/* Return whether a member with these versions is compatible with the local member, or with all live
 * members. */
bool version_check_fits_local(const struct swim *swim, struct span versions);
bool version_check_fits_cluster(struct swim *swim, struct span versions);

#endif
