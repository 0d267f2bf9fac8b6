/* A map from strings to strings, for settings and tags. It is a sorted array, so iteration and
 * output have a stable order. A zeroed struct is an empty map. */
#ifndef BASE_TEXT_MAP_H
#define BASE_TEXT_MAP_H

#include "span.h"

struct text_list {
    char **values; /* owned, as are the strings */
    size_t count;
};

/* Appends a copy of `value`. Returns false if memory runs out. */
bool text_list_append(struct text_list *list, struct span value);
bool text_list_equal(const struct text_list *a, const struct text_list *b);
void text_list_fini(struct text_list *list);

struct text_pair {
    char *key;
    char *value;
};

struct text_map {
    struct text_pair *pairs; /* owned, sorted by key */
    size_t count;
};

/* Adds or replaces an entry, copying the key and the value. Returns false if memory runs out. */
bool text_map_set(struct text_map *map, struct span key, struct span value);
/* Returns the value, or NULL if there is no such key. */
const char *text_map_find(const struct text_map *map, struct span key);
void text_map_remove(struct text_map *map, struct span key);
/* Initializes `to` as a copy of `from`. Returns false, leaving it empty, if memory runs out. */
bool text_map_copy(struct text_map *to, const struct text_map *from);
bool text_map_equal(const struct text_map *a, const struct text_map *b);
void text_map_fini(struct text_map *map);

static inline const char *text_or_empty(const char *text)
{
    return text ? text : "";
}

#endif
