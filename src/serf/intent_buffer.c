/* Intents about unknown members (see intent_buffer.h), in an array with a free list and a hash
 * index by name. */
#include "intent_buffer.h"

#include "array.h"
#include "serf_internal.h"

#include <assert.h>
#include <stdlib.h>

struct buffered_intent {
    struct atom *name; /* reference held; NULL if the slot is free */
    uint64_t ltime;
    uint64_t received; /* on the core's clock */
    bool leave;
    bool is_listed; /* a peer has listed the leave, and the member has not appeared since */
    uint32_t next_free;
};

static uint64_t intent_hash(const void *context, uint32_t slot)
{
    const struct serf *serf = context;
    return serf->intent_buffer.slots[slot].name->hash;
}

static bool intent_has_name(const void *context, uint32_t slot, const void *name)
{
    const struct serf *serf = context;
    return span_equal(atom_span(serf->intent_buffer.slots[slot].name), *(const struct span *)name);
}

void intent_buffer_init(struct serf *serf)
{
    serf->intent_buffer.free = HASH_INDEX_NONE;
    hash_index_init(&serf->intent_buffer.index, serf, intent_hash, intent_has_name);
}

void intent_buffer_fini(struct serf *serf)
{
    for (uint32_t i = 0; i < serf->intent_buffer.used; i++)
        intern_release(serf->core.pool, serf->intent_buffer.slots[i].name);
    free(serf->intent_buffer.slots);
    hash_index_fini(&serf->intent_buffer.index);
}

/* Returns an unused slot, or HASH_INDEX_NONE when out of memory. */
static uint32_t allocate_slot(struct serf *serf)
{
    assert(serf->intent_buffer.count <= serf->intent_buffer.used);
    if (serf->intent_buffer.free != HASH_INDEX_NONE) {
        uint32_t slot = serf->intent_buffer.free;
        serf->intent_buffer.free = serf->intent_buffer.slots[slot].next_free;
        return slot;
    }
    struct buffered_intent *slots =
        array_extend(serf->intent_buffer.slots, serf->intent_buffer.used, sizeof *slots);
    if (!slots)
        return HASH_INDEX_NONE;
    serf->intent_buffer.slots = slots;
    return serf->intent_buffer.used++;
}

static bool insert(struct serf *serf, struct atom *name, uint64_t ltime, bool leave)
{
    assert(name->size >= 1 && name->size <= MEMBER_NAME_SIZE_MAX);
    if (serf->intent_buffer.count >= BUFFERED_INTENTS_MAX) {
        serf_log_limited(serf, LIMITED_LIMIT, LOG_LEVEL_WARN,
                         "serf: Dropping an intent about the unknown member '%.*s': %u such names "
                         "are remembered, the limit",
                         SPAN_PRINT(atom_span(name)), serf->intent_buffer.count);
        return false;
    }
    if (!hash_index_reserve(&serf->intent_buffer.index))
        return false;
    uint32_t slot = allocate_slot(serf);
    if (slot == HASH_INDEX_NONE)
        return false;
    serf->intent_buffer.slots[slot] = (struct buffered_intent){
        .name = intern_retain(name), .ltime = ltime, .received = serf->core.now, .leave = leave};
    hash_index_insert(&serf->intent_buffer.index, name->hash, slot);
    serf->intent_buffer.count++;
    return true;
}

bool intent_buffer_add(struct serf *serf, struct span name, uint64_t ltime, bool leave)
{
    if (name.size < 1 || name.size > MEMBER_NAME_SIZE_MAX)
        return false;
    struct atom *atom = intern(serf->core.pool, name);
    if (!atom)
        return false;
    bool is_new = false;
    uint32_t slot = hash_index_find(&serf->intent_buffer.index, atom->hash, &name);
    if (slot == HASH_INDEX_NONE) {
        is_new = insert(serf, atom, ltime, leave);
    } else if (ltime > serf->intent_buffer.slots[slot].ltime) {
        serf->intent_buffer.slots[slot].ltime = ltime;
        serf->intent_buffer.slots[slot].received = serf->core.now;
        serf->intent_buffer.slots[slot].leave = leave;
        serf->intent_buffer.slots[slot].is_listed &= leave;
        is_new = true;
    }
    intern_release(serf->core.pool, atom);
    return is_new;
}

static struct buffered_intent *find_leave(const struct serf *serf, struct span name)
{
    if (serf->intent_buffer.count == 0)
        return NULL;
    uint32_t hash = identity_hash_name(serf->core.pool, name);
    uint32_t slot = hash_index_find(&serf->intent_buffer.index, hash, &name);
    if (slot == HASH_INDEX_NONE || !serf->intent_buffer.slots[slot].leave)
        return NULL;
    return &serf->intent_buffer.slots[slot];
}

bool intent_buffer_has_leave(const struct serf *serf, struct span name)
{
    return find_leave(serf, name) != NULL;
}

void intent_buffer_renew_leave(struct serf *serf, struct span name)
{
    struct buffered_intent *leave = find_leave(serf, name);
    if (!leave)
        return;
    leave->received = serf->core.now;
    leave->is_listed = true;
}

void intent_buffer_apply(struct serf *serf, uint32_t member)
{
    assert(member_at(&serf->core.table, member)->status == STATUS_ALIVE);
    const struct identity *identity = member_identity(&serf->core.table, member);
    struct span name = identity_name(identity);
    uint32_t slot = hash_index_find(&serf->intent_buffer.index, identity->name_hash, &name);
    if (slot == HASH_INDEX_NONE)
        return;
    struct buffered_intent *intent = &serf->intent_buffer.slots[slot];
    intent->is_listed = false;
    member_at(&serf->core.table, member)->status_ltime = intent->ltime;
    if (intent->leave)
        member_set_status(&serf->core.table, member, STATUS_LEAVING);
}

/* Listed leaves may outstay other intents in only half of the buffer, so that they do not crowd out
 * those of the members that are joining now. */
static bool has_expired(const struct serf *serf, const struct buffered_intent *intent)
{
    uint64_t age = serf->core.now - intent->received;
    bool is_kept = intent->is_listed && age <= serf->config.tombstone_timeout &&
                   serf->intent_buffer.count <= BUFFERED_INTENTS_MAX / 2;
    return age > serf->config.recent_intent_timeout && !is_kept;
}

void intent_buffer_expire(struct serf *serf)
{
    for (uint32_t slot = 0; slot < serf->intent_buffer.used; slot++) {
        struct buffered_intent *intent = &serf->intent_buffer.slots[slot];
        if (!intent->name || !has_expired(serf, intent))
            continue;
        hash_index_remove(&serf->intent_buffer.index, intent->name->hash, slot);
        intern_release(serf->core.pool, intent->name);
        *intent = (struct buffered_intent){.next_free = serf->intent_buffer.free};
        serf->intent_buffer.free = slot;
        serf->intent_buffer.count--;
    }
}
