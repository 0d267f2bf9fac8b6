/* Groups the entries of a report that say the same about different services. On a machine with twenty
 * sites, one cause would otherwise fill several screens. */
#ifndef CLI_STATUS_GROUPS_H
#define CLI_STATUS_GROUPS_H

#include <jansson.h>

/* A short list, or a few similar entries, are easier to read one by one. */
enum { STATUS_UNGROUPED_MAX = 10, STATUS_GROUP_SIZE_MIN = 4 };

/* Returns a new array of groups, which are arrays of the objects in `entries`. Those that have the
 * field `subject` and agree in all `fields`, a list that ends with NULL, form a group at the place of
 * the first, if there are at least STATUS_GROUP_SIZE_MIN. Every other entry is a group of its own, as
 * are all if `fields` is NULL or there are at most STATUS_UNGROUPED_MAX. */
json_t *status_groups_new(const json_t *entries, const char *subject, const char *const *fields);

#endif
