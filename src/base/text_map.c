/* A string map as a sorted array, with binary search. */
#include "text_map.h"

#include "array.h"

#include <stdlib.h>

bool text_list_append(struct text_list *list, struct span value)
{
    char *copy = span_copy_text(value);
    bool good = copy && array_append(&list->values, &list->count, &copy, sizeof copy);
    if (!good)
        free(copy);
    return good;
}

void text_list_fini(struct text_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        free(list->values[i]);
    free(list->values);
    *list = (struct text_list){NULL, 0};
}

bool text_list_equal(const struct text_list *a, const struct text_list *b)
{
    if (a->count != b->count)
        return false;
    for (size_t i = 0; i < a->count; i++)
        if (strcmp(a->values[i], b->values[i]) != 0)
            return false;
    return true;
}

/* Returns true if the key is present. `position` is where it is, or where it would be inserted. */
static bool map_find(const struct text_map *map, struct span key, size_t *position)
{
    size_t low = 0, high = map->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (span_compare(span_text(map->pairs[middle].key), key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    *position = low;
    return low < map->count && span_equal_text(key, map->pairs[low].key);
}

bool text_map_set(struct text_map *map, struct span key, struct span value)
{
    size_t position;
    bool found = map_find(map, key, &position);
    char *value_copy = span_copy_text(value);
    if (!value_copy)
        return false;
    if (found) {
        free(map->pairs[position].value);
        map->pairs[position].value = value_copy;
        return true;
    }
    char *key_copy = span_copy_text(key);
    struct text_pair *pairs =
        key_copy ? array_extend(map->pairs, map->count, sizeof(*pairs)) : NULL;
    if (!pairs) {
        free(key_copy);
        free(value_copy);
        return false;
    }
    map->pairs = pairs;
    memmove(pairs + position + 1, pairs + position, (map->count - position) * sizeof(*pairs));
    pairs[position] = (struct text_pair){key_copy, value_copy};
    map->count++;
    return true;
}

const char *text_map_find(const struct text_map *map, struct span key)
{
    size_t position;
    return map_find(map, key, &position) ? map->pairs[position].value : NULL;
}

void text_map_remove(struct text_map *map, struct span key)
{
    size_t position;
    if (!map_find(map, key, &position))
        return;
    free(map->pairs[position].key);
    free(map->pairs[position].value);
    map->count--;
    memmove(map->pairs + position, map->pairs + position + 1,
            (map->count - position) * sizeof(*map->pairs));
}

void text_map_fini(struct text_map *map)
{
    for (size_t i = 0; i < map->count; i++) {
        free(map->pairs[i].key);
        free(map->pairs[i].value);
    }
    free(map->pairs);
    *map = (struct text_map){NULL, 0};
}

bool text_map_copy(struct text_map *to, const struct text_map *from)
{
    *to = (struct text_map){NULL, 0};
    for (size_t i = 0; i < from->count; i++) {
        if (!text_map_set(to, span_text(from->pairs[i].key), span_text(from->pairs[i].value))) {
            text_map_fini(to);
            return false;
        }
    }
    return true;
}

bool text_map_equal(const struct text_map *a, const struct text_map *b)
{
    if (a->count != b->count)
        return false;
    for (size_t i = 0; i < a->count; i++)
        if (strcmp(a->pairs[i].key, b->pairs[i].key) != 0 ||
            strcmp(a->pairs[i].value, b->pairs[i].value) != 0)
            return false;
    return true;
}
