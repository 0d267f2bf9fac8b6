/* The set of a state's LeftMembers (see left_members.h). */
#include "left_members.h"

#include "array.h"
#include "msgpack.h"

#include <stdlib.h>

static uint64_t left_hash(const void *context, uint32_t item)
{
    const struct left_members *left = context;
    return siphash(&left->key, left->names[item].name);
}

static bool left_has_name(const void *context, uint32_t item, const void *name)
{
    const struct left_members *left = context;
    return span_equal(left->names[item].name, *(const struct span *)name);
}

struct left_member *left_members_find(const struct left_members *left, struct span name)
{
    if (left->count == 0)
        return NULL;
    uint32_t item = hash_index_find(&left->index, siphash(&left->key, name), &name);
    return item == HASH_INDEX_NONE ? NULL : &left->names[item];
}

static bool left_add(struct left_members *left, struct span name)
{
    if (left_members_find(left, name))
        return true;
    struct left_member *names = array_extend(left->names, left->count, sizeof *names);
    if (!names)
        return false;
    left->names = names;
    if (!hash_index_reserve(&left->index))
        return false;
    names[left->count] = (struct left_member){.name = name};
    hash_index_insert(&left->index, siphash(&left->key, name), left->count);
    left->count++;
    return true;
}

void left_members_fini(struct left_members *left)
{
    hash_index_fini(&left->index);
    free(left->names);
}

bool left_members_init(struct left_members *left, const struct siphash_key *key,
                       struct span encoded)
{
    *left = (struct left_members){.key = *key};
    hash_index_init(&left->index, left, left_hash, left_has_name);
    struct msgpack_reader reader = msgpack_reader_of(encoded);
    uint32_t count = 0;
    if (encoded.size == 0)
        return true;
    if (msgpack_read_array(&reader, &count) != MSGPACK_OK)
        return false;
    for (; count > 0; count--) {
        struct span name;
        if (msgpack_read_bytes(&reader, &name) != MSGPACK_OK || !left_add(left, name))
            return false;
    }
    return true;
}
