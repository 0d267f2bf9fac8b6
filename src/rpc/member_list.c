/* Decodes and sorts a list of members. The response is copied, because the client reuses its buffer
 * for the next call. */
#include "member_list.h"

#include "array.h"
#include "time_units.h"

#include <math.h>
#include <stdlib.h>

static int compare_members(const void *a, const void *b)
{
    return span_compare(((const struct rpc_member *)a)->name, ((const struct rpc_member *)b)->name);
}

static int compare_pairs(const void *a, const void *b)
{
    return span_compare(((const struct pair *)a)->key, ((const struct pair *)b)->key);
}

bool member_list_read(struct member_list *list, struct span body, struct buffer *error)
{
    struct rpc_members_response response;
    struct rpc_walker walker;
    struct rpc_member member;
    *list = (struct member_list){.answer = {.maximum = body.size}};
    bool room = buffer_append_span(&list->answer, body);
    bool good = rpc_read(buffer_span(&list->answer), &rpc_members_response_structure, &response) &&
                rpc_list_open(&walker, response.members);
    while (good && room && rpc_member_next(&walker, &member))
        room = array_append(&list->members, &list->count, &member, sizeof member);
    good = good && room && !walker.failed;
    if (list->count > 0)
        qsort(list->members, list->count, sizeof member, compare_members);
    if (good)
        return true;
    buffer_append_text(error, room ? "malformed answer" : "out of memory");
    member_list_fini(list);
    return false;
}

void member_list_fini(struct member_list *list)
{
    free(list->members);
    buffer_fini(&list->answer);
    *list = (struct member_list){0};
}

static int compare_name(const void *name, const void *member)
{
    return span_compare(*(const struct span *)name, ((const struct rpc_member *)member)->name);
}

size_t member_list_find(const struct member_list *list, struct span name)
{
    const struct rpc_member *member = list->count > 0 ? bsearch(&name, list->members, list->count,
                                                                sizeof *list->members, compare_name)
                                                      : NULL;
    return member ? (size_t)(member - list->members) : list->count;
}

static int compare_alive_first(const void *a, const void *b)
{
    bool alive = span_equal_text(((const struct rpc_member *)a)->status, "alive");
    bool other = span_equal_text(((const struct rpc_member *)b)->status, "alive");
    return alive == other ? compare_members(a, b) : other - alive;
}

void member_list_order_alive_first(struct member_list *list)
{
    if (list->count > 0)
        qsort(list->members, list->count, sizeof *list->members, compare_alive_first);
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
    *list = (struct pair_list){0};
    bool good = rpc_map_open(&walker, value), room = true;
    while (good && room &&
           (nested ? next_nested(&walker, &pair) : rpc_map_next(&walker, &pair.key, &pair.value)))
        room = array_append(&list->pairs, &list->count, &pair, sizeof pair);
    good = good && room && !walker.failed;
    if (list->count > 0)
        qsort(list->pairs, list->count, sizeof pair, compare_pairs);
    if (good)
        return true;
    buffer_append_text(error, room ? "malformed answer" : "out of memory");
    pair_list_fini(list);
    return false;
}

void pair_list_fini(struct pair_list *list)
{
    free(list->pairs);
    *list = (struct pair_list){0};
}

/* --- coordinates --- */

bool network_coordinate_read(struct span value, struct network_coordinate *coordinate)
{
    struct rpc_coordinate message;
    if (!rpc_read(value, &rpc_coordinate_structure, &message))
        return false;
    *coordinate =
        (struct network_coordinate){.adjustment = message.adjustment, .height = message.height};
    struct msgpack_reader reader = msgpack_reader_of(message.vec);
    if (message.vec.size > 0 && msgpack_read_array(&reader, &coordinate->dimensions) != MSGPACK_OK)
        return false;
    if (coordinate->dimensions > NETWORK_DIMENSIONS_MAX)
        return false;
    for (uint32_t i = 0; i < coordinate->dimensions; i++)
        if (msgpack_read_double(&reader, &coordinate->vector[i]) != MSGPACK_OK)
            return false;
    return true;
}

/* The result is truncated to whole nanoseconds, so that it equals Serf's. */
double network_coordinate_distance(const struct network_coordinate *a,
                                   const struct network_coordinate *b)
{
    double squares = 0;
    for (uint32_t i = 0; i < a->dimensions && i < b->dimensions; i++) {
        double difference = a->vector[i] - b->vector[i];
        squares += difference * difference;
    }
    double distance = sqrt(squares) + a->height + b->height;
    double adjusted = distance + a->adjustment + b->adjustment;
    return trunc((adjusted > 0 ? adjusted : distance) * NANOSECONDS_PER_S) / NANOSECONDS_PER_S;
}
