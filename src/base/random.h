/* A seeded random number generator.
 *
 * The driver supplies the seed, and all output is a function of it, so a simulation can be
 * repeated. The generator is ChaCha20 (RFC 8439) in counter mode, which is strong enough for nonces
 * if the seed comes from getrandom(2). */
#ifndef BASE_RANDOM_H
#define BASE_RANDOM_H

#include <stddef.h>
#include <stdint.h>

struct random {
    uint32_t state[16];
    uint8_t block[64];
    size_t used; /* bytes of `block` already consumed */
};

enum { RANDOM_SEED_SIZE = 32 };

void random_init(struct random *random, const uint8_t seed[RANDOM_SEED_SIZE]);
void random_bytes(struct random *random, void *out, size_t size);
uint32_t random_u32(struct random *random);
uint64_t random_u64(struct random *random);

/* Returns a uniform number in [0, bound). `bound` must be at least 1. */
uint64_t random_below(struct random *random, uint64_t bound);

/* Returns a uniform number in [0, 1), in steps of 2^-53. */
double random_unit(struct random *random);

#endif
