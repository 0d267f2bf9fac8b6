/* The member history is a dense array with a hash index. Removing an entry leaves no hole, so a
 * cluster whose members keep changing names does not grow it. */
#include "member_history.h"

#include "array.h"
#include "siphash.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/random.h>

static uint64_t hash_of(const void *table, uint32_t item)
{
    return ((const struct member_history *)table)->entries[item].name;
}

static bool has_key(const void *table, uint32_t item, const void *key)
{
    return hash_of(table, item) == *(const uint64_t *)key;
}

void member_history_fini(struct member_history *history)
{
    assert(history->entries || history->count == 0);
    if (history->entries)
        hash_index_fini(&history->index);
    for (uint32_t i = 0; i < history->count; i++)
        free(history->entries[i].meta);
    free(history->entries);
    *history = (struct member_history){};
}

static bool reserve_entry(struct member_history *history)
{
    if (history->count < history->capacity)
        return hash_index_reserve(&history->index);
    uint32_t capacity = array_grown(history->capacity);
    struct member_history_entry *entries = realloc(history->entries, capacity * sizeof *entries);
    if (!entries)
        return false;
    if (!history->entries)
        hash_index_init(&history->index, history, hash_of, has_key);
    history->entries = entries;
    history->capacity = capacity;
    return hash_index_reserve(&history->index);
}

static struct member_history_entry *find(const struct member_history *history, uint64_t name)
{
    uint32_t item =
        history->count > 0 ? hash_index_find(&history->index, name, &name) : HASH_INDEX_NONE;
    return item == HASH_INDEX_NONE ? NULL : &history->entries[item];
}

static struct member_history_entry *add(struct member_history *history, uint64_t name)
{
    if (history->count >= HASH_INDEX_ITEMS_MAX || !reserve_entry(history))
        return NULL;
    uint32_t item = history->count++;
    history->entries[item] = (struct member_history_entry){.name = name};
    hash_index_insert(&history->index, name, item);
    return &history->entries[item];
}

/* Removes an entry by moving the last one into its place. */
static void remove_entry(struct member_history *history, struct member_history_entry *entry)
{
    uint32_t item = (uint32_t)(entry - history->entries), last = history->count - 1;
    hash_index_remove(&history->index, entry->name, item);
    free(entry->meta);
    if (item != last) {
        uint64_t moved = history->entries[last].name;
        hash_index_remove(&history->index, moved, last);
        history->entries[item] = history->entries[last];
        hash_index_insert(&history->index, moved, item);
    }
    history->count--;
}

static void record_event(struct member_history *history, enum member_event_type type, uint64_t name,
                         uint32_t now)
{
    struct member_history_entry *entry = find(history, name);
    if (type == MEMBER_EVENT_REAP) {
        if (entry)
            remove_entry(history, entry);
        return;
    }
    if (!entry)
        entry = add(history, name);
    else if (type == MEMBER_EVENT_UPDATE)
        return;
    if (!entry)
        return;
    entry->since = now;
    if (entry->met == 0 && type == MEMBER_EVENT_JOIN)
        entry->met = now;
    entry->gone = type == MEMBER_EVENT_LEAVE || type == MEMBER_EVENT_FAILED;
    if (type != MEMBER_EVENT_FAILED)
        return;
    entry->failures += entry->failures < UINT32_MAX;
    if (now - entry->failed >= FLAP_PERIOD_S)
        entry->flaps = 0;
    if (entry->flaps < UINT16_MAX)
        entry->flaps++;
    entry->failed = now;
}

void member_history_event(struct member_history *history, enum member_event_type type,
                          const struct member_view *members, size_t count, uint32_t now)
{
    if (!history->entries &&
        getrandom(&history->key, sizeof history->key, 0) != sizeof history->key)
        return;
    for (size_t i = 0; i < count; i++)
        record_event(history, type, siphash(&history->key, members[i].name), now);
}

bool member_history_restart(struct member_history *history, struct span name, uint64_t id,
                            uint32_t now)
{
    struct member_history_entry *entry = find(history, siphash(&history->key, name));
    if (!entry || (entry->restarts > 0 && (int32_t)((uint32_t)id - entry->restart_id) <= 0))
        return false;
    if (entry->restarts == 0 || now - entry->last_restart > RESTART_PERIOD_S) {
        entry->restarts = 0;
        entry->first_restart = now;
    }
    entry->restarts++;
    entry->last_restart = now;
    entry->restart_id = (uint32_t)id;
    return true;
}

bool member_history_set_address(struct member_history *history, const struct member_view *member,
                                struct endpoint *previous)
{
    struct member_history_entry *entry = find(history, siphash(&history->key, member->name));
    if (!entry)
        return false;
    *previous = entry->address;
    entry->address = member->endpoint;
    if (previous->address_size == 0 || endpoint_equal(previous, &member->endpoint))
        return false;
    entry->flaps = 0;
    return true;
}

void member_history_set_meta(struct member_history *history, struct span name, struct span meta)
{
    struct member_history_entry *entry = find(history, siphash(&history->key, name));
    if (!entry)
        return;
    free(entry->meta);
    entry->meta = malloc(2 + meta.size);
    if (!entry->meta)
        return;
    entry->meta[0] = (uint8_t)(meta.size >> 8);
    entry->meta[1] = (uint8_t)meta.size;
    if (meta.size > 0)
        memcpy(entry->meta + 2, meta.data, meta.size);
}

bool member_history_meta(const struct member_history *history, struct span name, struct span *meta)
{
    const struct member_history_entry *entry = member_history_find(history, name);
    if (!entry || !entry->meta)
        return false;
    *meta = span_make(entry->meta + 2, read_u16(entry->meta));
    return true;
}

void member_history_adjust_clock(struct member_history *history, int64_t time_of_day,
                                 int64_t running)
{
    int64_t offset = time_of_day - running, moved = offset - history->offset;
    history->now = (uint32_t)time_of_day;
    if (moved >= -1 && moved <= 1)
        return; /* rounding only: the two clocks do not tick at the same instant */
    for (uint32_t i = 0; i < history->count; i++) {
        struct member_history_entry *entry = &history->entries[i];
        entry->since = (uint32_t)(entry->since + moved);
        entry->met = entry->met != 0 ? (uint32_t)(entry->met + moved) : 0;
        entry->failed = (uint32_t)(entry->failed + moved);
        entry->first_restart = (uint32_t)(entry->first_restart + moved);
        entry->last_restart = (uint32_t)(entry->last_restart + moved);
    }
    history->offset = offset;
}

const struct member_history_entry *member_history_find(const struct member_history *history,
                                                       struct span name)
{
    return history->count > 0 ? find(history, siphash(&history->key, name)) : NULL;
}

const struct member_history_entry *member_history_current(const struct member_history *history,
                                                          const struct member_view *member,
                                                          struct member_history_entry *copy)
{
    const struct member_history_entry *entry = member_history_find(history, member->name);
    if (!entry && member->status == STATUS_FAILED) {
        uint32_t failed = history->now - (uint32_t)(member->age / NANOSECONDS_PER_S);
        *copy = (struct member_history_entry){.since = failed, .failures = 1, .gone = true};
        return copy;
    }
    if (!entry)
        return NULL;
    *copy = *entry;
    if (entry->gone != (member->status == STATUS_LEFT || member->status == STATUS_FAILED))
        copy->since = history->now;
    return copy;
}
