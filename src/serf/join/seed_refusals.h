/* Tracks the seed nodes that refuse a member which has never met them.
 *
 * Members that start with an outdated key or a wrong label still find each other, and form a
 * cluster that looks healthy. The only sign of the split is that some seed node accepts their
 * connections but not their joins.
 *
 * An address that has passed to another cluster refuses them too, which is harmless. So an address
 * at which a member is known does not count, and any other is reported only once it has refused for
 * longer than DNS usually lists a deleted pod. */
#ifndef SERF_SEED_REFUSALS_H
#define SERF_SEED_REFUSALS_H

#include "endpoint.h"

struct join;
struct serf;

enum { REFUSING_SEEDS_MAX = 16 }; /* further ones are tracked once there is capacity */

struct seed_refusal {
    struct endpoint address;
    uint64_t first, last; /* the times of an unbroken series of refusals */
    bool has_other_key;   /* it accepts our label; key_conflict.h needs even a known address then */
    bool may_be_balanced; /* it may lead to an agent that has another address too */
};

/* Zero-initialize before use. */
struct seed_refusals {
    struct seed_refusal entries[REFUSING_SEEDS_MAX];
    uint32_t count;
};

/* Takes the result of a JOIN_ATTEMPT or JOIN_CHECK. An address is dropped when the seed nodes no
 * longer resolve to it, or when contacting it has any other result than a refusal. */
void seed_refusals_join_ended(struct serf *serf, const struct join *join);

/* Returns whether a member is, or has been, at this address. */
bool seed_refusals_has_met(const struct serf *serf, const struct endpoint *address);

/* Returns whether some address has not yet refused for long enough to be reported. */
bool seed_refusals_any_unconfirmed(const struct seed_refusals *refusals);

#endif
