/* Entries are looked up by the JSON text of their fields, so grouping takes linear time. */
#include "status_groups.h"

#include "buffer.h"

#include <stdlib.h>

/* Returns the array in `index` for entries like this one, or NULL if memory runs out. */
static json_t *find_similar(json_t *index, const json_t *entry, const char *const *fields)
{
    SCOPED(json_decrefp) json_t *values = json_object();
    for (; *fields; fields++)
        json_object_set(values, *fields, json_object_get(entry, *fields));
    char *key = json_dumps(values, JSON_COMPACT);
    if (!json_object_get(index, key))
        json_object_set_new(index, key, json_array());
    json_t *similar = json_object_get(index, key);
    free(key);
    return similar;
}

json_t *status_groups_new(const json_t *entries, const char *subject, const char *const *fields)
{
    SCOPED(json_decrefp) json_t *index = json_object();
    json_t *groups = json_array(), *entry;
    size_t i;
    if (json_array_size(entries) <= STATUS_UNGROUPED_MAX)
        fields = NULL;
    json_array_foreach (entries, i, entry)
        if (fields && json_object_get(entry, subject))
            json_array_append(find_similar(index, entry, fields), entry);
    json_array_foreach (entries, i, entry) {
        json_t *similar =
            fields && json_object_get(entry, subject) ? find_similar(index, entry, fields) : NULL;
        if (json_array_size(similar) < STATUS_GROUP_SIZE_MIN)
            json_array_append_new(groups, json_pack("[O]", entry));
        else if (json_array_get(similar, 0) == entry)
            json_array_append(groups, similar);
    }
    return groups;
}
