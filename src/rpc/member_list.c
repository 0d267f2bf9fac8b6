/* Decodes and sorts a list of members. The response is copied, because the client reuses its buffer
 * for the next call. */
#include "member_list.h"

#include "array.h"
#include "time_units.h"

#include <stdlib.h>

static int compare_members(const void *a, const void *b)
{
    return span_compare(((const struct rpc_member *)a)->name, ((const struct rpc_member *)b)->name);
}

bool member_list_read(struct member_list *list, struct span body, struct buffer *error)
{
    struct rpc_members_response response;
    struct rpc_walker walker;
    struct rpc_member member;
    *list = (struct member_list){.answer = {.maximum = body.size}};
    bool allocated = buffer_append_span(&list->answer, body);
    bool good = rpc_read(buffer_span(&list->answer), &rpc_members_response_structure, &response) &&
                rpc_list_open(&walker, response.members);
    while (good && allocated && rpc_member_next(&walker, &member))
        allocated = array_append(&list->members, &list->count, &member, sizeof member);
    good = good && allocated && !walker.failed;
    if (list->count > 0)
        qsort(list->members, list->count, sizeof member, compare_members);
    if (good)
        return true;
    buffer_append_text(error, allocated ? "malformed response" : "out of memory");
    member_list_fini(list);
    return false;
}

void member_list_fini(struct member_list *list)
{
    free(list->members);
    buffer_fini(&list->answer);
    *list = (struct member_list){};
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
