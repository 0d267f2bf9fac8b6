/* A member's identity: its name, address, protocol versions and metadata.
 *
 * Identities are immutable and interned, so equal identities are the same atom and can be compared
 * by pointer. A simulator with thousands of members, each of which lists all the others, stores
 * each identity once.
 *
 * Most membership traffic is alive messages, so an identity stores the tail of that message already
 * encoded, from the key "Meta" on. Sending it is then a memcpy. The name and the metadata are read
 * from the encoded bytes, so this costs almost no extra memory. */
#ifndef SWIM_IDENTITY_H
#define SWIM_IDENTITY_H

#include "effect.h"
#include "intern.h"

/* The contents of an identity atom. Unused bytes are zero, so equal identities are equal bytes. */
struct identity {
    uint32_t name_hash;
    uint16_t port;
    uint8_t address_size; /* 4 or 16, as on the wire: an IPv4 address may be in its mapped form */
    uint8_t name_size;
    uint16_t meta_size;
    uint16_t name_at; /* the offset of the name in `encoded` */
    uint16_t encoded_size;
    uint8_t meta_at; /* the offset of the metadata in `encoded` */
    uint8_t versions[VERSIONS_SIZE];
    uint8_t address[16];
    uint8_t encoded[];
};

/* Returns the keyed hash of a name, as stored in identity.name_hash. */
uint32_t identity_hash_name(const struct intern_pool *pool, struct span name);

/* Returns a new reference to the identity with these parts, or NULL if memory runs out. The name
 * has 1 to MEMBER_NAME_SIZE_MAX bytes, the address 4 or 16, and the metadata at most
 * LARGE_META_SIZE_MAX. */
struct atom *identity_intern(struct intern_pool *pool, struct span name, struct span address,
                             uint16_t port, struct span meta,
                             const uint8_t versions[VERSIONS_SIZE]);

/* Returns whether the identity has these parts. The name is not compared. */
bool identity_is(const struct identity *identity, struct span address, uint16_t port,
                 struct span meta, const uint8_t versions[VERSIONS_SIZE]);

/* Accessors. Their results are valid for as long as a reference to the atom is held. */

static inline const struct identity *identity_of(const struct atom *atom)
{
    return (const struct identity *)(const void *)atom->bytes;
}

static inline struct span identity_name(const struct identity *identity)
{
    return span_make(identity->encoded + identity->name_at, identity->name_size);
}

static inline struct span identity_meta(const struct identity *identity)
{
    return span_make(identity->encoded + identity->meta_at, identity->meta_size);
}

static inline struct span identity_address(const struct identity *identity)
{
    return span_make(identity->address, identity->address_size);
}

static inline struct span identity_versions(const struct identity *identity)
{
    return span_make(identity->versions, VERSIONS_SIZE);
}

struct endpoint identity_endpoint(const struct identity *identity);

/* Returns the alive message for this identity. */
struct alive_message identity_alive(const struct identity *identity, uint32_t incarnation);

/* Fills in the parts of `view` that an identity has, and zeroes the rest. */
void identity_view(const struct atom *atom, struct member_view *view);

/* Append the encoded alive message, type byte first, or the member's entry in a push/pull. A
 * failure is recorded in out->failed. */
void identity_write_alive(const struct identity *identity, uint32_t incarnation,
                          struct buffer *out);
void identity_write_state(const struct identity *identity, uint32_t incarnation,
                          enum node_state state, struct buffer *out);

#endif
