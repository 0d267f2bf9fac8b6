/* Rendezvous hashing, which gives each key an owner among the members without any coordination.
 *
 *     score(key, member) = SHA-256(key + "\n" + member name)
 *
 * The member with the highest score owns the key. Scores are compared as byte strings, or
 * equivalently in hexadecimal. Keys spread evenly, and when a member comes or goes, only its own
 * keys move. The formula is published (docs/jobs.md) so that other programs can compute the same
 * owner, and must never change. */
#ifndef WIRE_RENDEZVOUS_H
#define WIRE_RENDEZVOUS_H

#include "span.h"

enum { RENDEZVOUS_SCORE_SIZE = 32 };

struct rendezvous_score {
    uint8_t bytes[RENDEZVOUS_SCORE_SIZE];
};

/* Does not allocate and cannot fail. */
struct rendezvous_score rendezvous_score(struct span key, struct span name);

/* Returns a positive number if `a` is higher and so wins, a negative one if `b` is, or 0. */
int rendezvous_compare(const struct rendezvous_score *a, const struct rendezvous_score *b);

/* Finds the owner in one pass over the members. Set `key` and zero the rest. */
struct rendezvous {
    struct span key;
    bool found; /* at least one member has been offered */
    struct rendezvous_score best;
};

/* Returns true if this member beats all that were offered before it. The last member for which
 * that holds is the owner. */
bool rendezvous_offer(struct rendezvous *rendezvous, struct span name);

#endif
