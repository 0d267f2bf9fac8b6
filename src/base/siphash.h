/* SipHash-1-3 (Aumasson and Bernstein, 2012, with the reduced rounds that hash tables use).
 *
 * The hash has a secret key, so a peer that chooses member names cannot make them collide. */
#ifndef BASE_SIPHASH_H
#define BASE_SIPHASH_H

#include "span.h"

struct siphash_key {
    uint64_t k0, k1;
};

uint64_t siphash(const struct siphash_key *key, struct span bytes);

#endif
