/* A pool of interned, reference-counted byte strings, called atoms.
 *
 * Names, addresses, metadata and queued messages are stored here once, and member tables point to
 * them. An agent has its own pool. The simulator shares one among all its members, which is what
 * lets thousands of them fit in one process. A pool is not thread-safe. */
#ifndef BASE_INTERN_H
#define BASE_INTERN_H

#include "hash_index.h"
#include "siphash.h"

struct atom {
    uint32_t references;
    uint32_t slot; /* index in the pool's `atoms` */
    uint32_t size;
    uint32_t hash;
    uint8_t bytes[]; /* 8-byte aligned */
};

struct intern_pool {
    struct siphash_key key;
    struct hash_index index;
    struct atom **atoms; /* owned */
    uint32_t atom_count; /* slots in use, including holes */
    uint32_t atom_capacity;
    uint32_t free_slot; /* head of the free list of holes, or HASH_INDEX_NONE */
    size_t bytes;       /* sum of the sizes of all atoms */
};

/* Initializes an empty pool, which must not be moved afterwards. `key` must be secret from
 * peers. */
void intern_init(struct intern_pool *pool, const struct siphash_key *key);

/* Frees the pool. Every atom must have been released. */
void intern_fini(struct intern_pool *pool);

/* Returns a new reference to the atom with these bytes, creating it if necessary. Returns NULL if
 * memory runs out. */
struct atom *intern(struct intern_pool *pool, struct span bytes);

/* Grows the index for `count` more atoms. This is only an optimization, so failure is ignored. */
void intern_presize(struct intern_pool *pool, uint32_t count);

/* Like intern, with a hash that the caller has computed using the pool's key. It may cover just a
 * part of the bytes that few atoms share, but equal bytes must always come with the same hash. */
struct atom *intern_hashed(struct intern_pool *pool, struct span bytes, uint32_t hash);

/* Adds a reference, and returns the atom. */
struct atom *intern_retain(struct atom *atom);

/* Drops a reference, and frees the atom if it was the last. NULL is ignored. */
void intern_release(struct intern_pool *pool, struct atom *atom);

static inline struct span atom_span(const struct atom *atom)
{
    return span_make(atom->bytes, atom->size);
}

#endif
