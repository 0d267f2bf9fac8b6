/* The member index is one sorted array with an entry for each attribute of each member. All
 * members with the same value are adjacent and in list order, so the next member that meets a
 * condition is one binary search away. Several conditions are intersected by a leapfrog join: each
 * condition in turn skips ahead to its next member, until all of them stop at the same one. */
#include "member_index.h"

#include "array.h"
#include "member_selection.h"
#include "members_output.h"
#include "rpc_client.h"

#include <assert.h>
#include <stdlib.h>
#include <strings.h>

/* A tag with an empty value has no entry, because conditions treat it as missing. Every other tag
 * has two: one with its value, and one with an empty value that only says that the tag is set. */
struct index_entry {
    enum member_field field;
    struct span key, value;
    size_t member; /* position in the list */
};

void member_append_field(struct buffer *out, const struct rpc_member *member,
                         enum member_field field)
{
    assert(field < FIELD_TAG);
    if (field == FIELD_IP)
        member_append_ip(out, member);
    else if (field == FIELD_HOST)
        member_append_host(out, member);
    else if (field == FIELD_PORT)
        buffer_printf(out, "%u", member->port);
    else if (field == FIELD_ADDRESS)
        member_append_address(out, member);
    else
        buffer_append_span(out, field == FIELD_NAME ? member->name : member->status);
}

static int compare_service_names(struct span a, struct span b)
{
    if (a.size != b.size)
        return a.size < b.size ? -1 : 1;
    return strncasecmp((const char *)a.data, (const char *)b.data, a.size);
}

static int compare_entries(const void *a, const void *b)
{
    const struct index_entry *x = a, *y = b;
    int order = (int)x->field - (int)y->field;
    if (order == 0)
        order = span_compare(x->key, y->key);
    if (order == 0)
        order = member_field_is_service(x->field) ? compare_service_names(x->value, y->value)
                                                  : span_compare(x->value, y->value);
    return order != 0 ? order : (x->member > y->member) - (x->member < y->member);
}

/* --- building --- */

static bool add_entry(struct member_index *index, struct index_entry entry)
{
    return array_append(&index->entries, &index->entry_count, &entry, sizeof entry);
}

/* The buffer moves as it grows, so the entries record only sizes until all fields are in it. */
static bool add_fields(struct member_index *index, const struct member_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        for (enum member_field field = FIELD_NAME; field < FIELD_TAG; field++) {
            if (!index->has_field[field])
                continue;
            size_t start = index->values.size;
            member_append_field(&index->values, &list->members[i], field);
            struct span value = {.size = index->values.size - start};
            if (!add_entry(index, (struct index_entry){field, SPAN_EMPTY, value, i}))
                return false;
        }
    if (index->values.failed)
        return false;
    struct span rest = buffer_span(&index->values);
    for (size_t i = 0; i < index->entry_count; i++) {
        index->entries[i].value.data = rest.data;
        rest = span_from(rest, index->entries[i].value.size);
    }
    return true;
}

static bool add_tags(struct member_index *index, const struct rpc_member *member, size_t position)
{
    struct index_entry entry = {.field = FIELD_TAG, .member = position};
    struct rpc_walker walker;
    if (!index->has_field[FIELD_TAG] || !rpc_map_open(&walker, member->tags))
        return true;
    while (rpc_map_next(&walker, &entry.key, &entry.value)) {
        const struct index_entry is_set = {FIELD_TAG, entry.key, SPAN_EMPTY, position};
        if (entry.value.size > 0 && !(add_entry(index, entry) && add_entry(index, is_set)))
            return false;
    }
    return true;
}

static bool add_services(struct member_index *index, const struct rpc_member *member,
                         size_t position)
{
    if (!index->has_field[FIELD_SERVICE] && !index->has_field[FIELD_DECLARES])
        return true;
    const struct member_health health = member_health_of(member);
    struct member_health iterator = health;
    struct service service;
    while (member_health_next_service(&iterator, &service)) {
        const struct index_entry declares = {FIELD_DECLARES, SPAN_EMPTY, service.name, position};
        const struct index_entry serves = {FIELD_SERVICE, SPAN_EMPTY, service.name, position};
        if (!add_entry(index, declares) ||
            (eligible_for_work(member_service_fitness(&health, service.name)) &&
             !add_entry(index, serves)))
            return false;
    }
    return true;
}

static bool has_left(const struct rpc_member *member)
{
    return span_equal_text(member->status, "leaving") || span_equal_text(member->status, "left");
}

/* Returns whether an instance fails its check or has lost its agent to a graceful leave, and
 * nothing else speaks against it. `own_state` is that of its tag, because a failing machine would
 * hide that it is on standby. */
static bool is_fallback(const struct rpc_member *member, enum health_state machine_state,
                        enum health_state own_state)
{
    if (machine_state == HEALTH_MAINTENANCE || own_state == HEALTH_MAINTENANCE ||
        own_state == HEALTH_STANDBY || member->unreachable)
        return false;
    if (member_is_alive(member))
        return machine_state == HEALTH_FAILING || own_state == HEALTH_FAILING;
    return has_left(member);
}

static bool add_fallbacks(struct member_index *index, const struct rpc_member *member,
                          size_t position)
{
    if (!index->has_field[FIELD_FALLBACK])
        return true;
    struct member_health health = member_health_of(member);
    struct span key, value;
    struct service service;
    while (tag_reader_next(&health.tags, &key, &value)) {
        if (!service_tag_parse(key, value, &service))
            continue;
        const struct index_entry entry = {FIELD_FALLBACK, SPAN_EMPTY, service.name, position};
        if (is_fallback(member, health.state, service.state) && !add_entry(index, entry))
            return false;
    }
    return true;
}

/* A malformed tag map can repeat a key, but next_unlisted relies on distinct entries. */
static void sort_and_deduplicate(struct member_index *index)
{
    size_t kept = 1;
    if (index->entry_count == 0)
        return;
    qsort(index->entries, index->entry_count, sizeof *index->entries, compare_entries);
    for (size_t i = 1; i < index->entry_count; i++)
        if (compare_entries(&index->entries[kept - 1], &index->entries[i]) != 0)
            index->entries[kept++] = index->entries[i];
    index->entry_count = kept;
}

bool member_index_init(struct member_index *index, const struct member_list *list,
                       const struct member_condition *conditions, size_t count)
{
    *index = (struct member_index){.member_count = list->count};
    for (size_t i = 0; i < count; i++)
        index->has_field[conditions[i].field] = true;
    buffer_init(&index->values, RPC_ANSWER_SIZE_MAX);
    if (!add_fields(index, list))
        return false;
    for (size_t i = 0; i < list->count; i++)
        if (!add_tags(index, &list->members[i], i) || !add_services(index, &list->members[i], i) ||
            !add_fallbacks(index, &list->members[i], i))
            return false;
    sort_and_deduplicate(index);
    return true;
}

void member_index_fini(struct member_index *index)
{
    free(index->entries);
    buffer_fini(&index->values);
}

/* --- retained instances --- */

static bool find_instance(const struct rpc_member *member, struct span name,
                          struct service *instance)
{
    struct member_health health = member_health_of(member);
    return member_health_find_service(&health, name, instance);
}

size_t sole_instance_find(const struct member_list *list, struct span service)
{
    size_t found = list->count;
    for (size_t i = 0; i < list->count; i++) {
        if (!find_instance(&list->members[i], service, &(struct service){}))
            continue;
        if (found < list->count)
            return list->count;
        found = i;
    }
    return found;
}

bool instance_may_be_starting(const struct rpc_member *member, struct span service)
{
    struct service instance;
    return member_is_alive(member) && find_instance(member, service, &instance) &&
           (instance.state == HEALTH_FAILING || instance.state == HEALTH_STANDBY);
}

bool member_index_retain(struct member_index *index, const struct member_list *list,
                         struct span service, bool presume_starting)
{
    size_t sole = sole_instance_find(list, service);
    for (size_t i = 0; i < list->count; i++) {
        const struct rpc_member *member = &list->members[i];
        struct service instance;
        if (!find_instance(member, service, &instance))
            continue;
        bool only_lacks_agent = (has_left(member) && instance.state == HEALTH_PASSING) ||
                                (presume_starting && instance_may_be_starting(member, service));
        if (!eligible_for_work(instance.fitness) && !(i == sole && only_lacks_agent))
            continue;
        if (!add_entry(index, (struct index_entry){FIELD_RETAINED, SPAN_EMPTY, service, i}))
            return false;
    }
    sort_and_deduplicate(index);
    return true;
}

/* --- searching --- */

/* Returns the position of the first entry that does not sort before `wanted`. */
static size_t lower_bound(const struct member_index *index, const struct index_entry *wanted)
{
    size_t low = 0, high = index->entry_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare_entries(&index->entries[middle], wanted) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Returns the first member at or after `from` that is missing from the `count` entries. Their
 * members ascend and are at least `from`, so the first gap can be found by binary search. */
static size_t next_unlisted(const struct index_entry *entries, size_t count, size_t from)
{
    size_t low = 0, high = count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (entries[middle].member == from + middle)
            low = middle + 1;
        else
            high = middle;
    }
    return from + low;
}

static size_t next_matching(const struct member_index *index,
                            const struct member_condition *condition, size_t from)
{
    assert(index->has_field[condition->field]);
    struct index_entry wanted = {condition->field, condition->key, condition->value, from};
    size_t first = lower_bound(index, &wanted);
    wanted.member = index->member_count;
    size_t end = lower_bound(index, &wanted);
    /* "tag.KEY=" selects the members without the tag, but the entries list those that have it. */
    bool asks_for_missing_tag = condition->field == FIELD_TAG && condition->value.size == 0;
    if (condition->negated != asks_for_missing_tag)
        return first < end ? next_unlisted(&index->entries[first], end - first, from) : from;
    return first < end ? index->entries[first].member : index->member_count;
}

size_t member_index_next(const struct member_index *index,
                         const struct member_condition *conditions, size_t count, size_t from)
{
    size_t agreeing = 0; /* consecutive conditions that the member at `from` meets */
    for (size_t i = 0; agreeing < count && from < index->member_count; i = (i + 1) % count) {
        size_t next = next_matching(index, &conditions[i], from);
        agreeing = next == from ? agreeing + 1 : 1;
        from = next;
    }
    return from;
}
