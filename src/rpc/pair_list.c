/* Decodes and sorts a map. Nothing is copied: the pairs point into the encoded value. */
#include "pair_list.h"

#include "array.h"
#include "rpc_message.h"

#include <stdlib.h>

static int compare_pairs(const void *a, const void *b)
{
    return span_compare(((const struct pair *)a)->key, ((const struct pair *)b)->key);
}

/* Reads the next pair, leaving its value encoded. */
static bool next_nested(struct rpc_walker *walker, struct pair *pair)
{
    if (walker->left == 0 || walker->failed)
        return false;
    walker->left--;
    walker->failed = msgpack_read_bytes(&walker->reader, &pair->key) != MSGPACK_OK;
    size_t start = walker->reader.offset;
    walker->failed = walker->failed || msgpack_skip(&walker->reader) != MSGPACK_OK;
    pair->value = span_make(walker->reader.input.data + start, walker->reader.offset - start);
    return !walker->failed;
}

bool pair_list_read(struct pair_list *list, struct span value, bool nested, struct buffer *error)
{
    struct rpc_walker walker;
    struct pair pair;
    *list = (struct pair_list){};
    bool good = rpc_map_open(&walker, value), allocated = true;
    while (good && allocated &&
           (nested ? next_nested(&walker, &pair) : rpc_map_next(&walker, &pair.key, &pair.value)))
        allocated = array_append(&list->pairs, &list->count, &pair, sizeof pair);
    good = good && allocated && !walker.failed;
    if (list->count > 0)
        qsort(list->pairs, list->count, sizeof pair, compare_pairs);
    if (good)
        return true;
    buffer_append_text(error, allocated ? "malformed response" : "out of memory");
    pair_list_fini(list);
    return false;
}

void pair_list_fini(struct pair_list *list)
{
    free(list->pairs);
    *list = (struct pair_list){};
}
