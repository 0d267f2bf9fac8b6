/* Rendezvous hashing on top of OpenSSL's SHA-256.
 *
 * This uses the low-level digest functions. Unlike the EVP interface, they do not allocate, cannot
 * fail, and do not load OpenSSL's providers into an agent that has no encryption key. */
#define OPENSSL_SUPPRESS_DEPRECATED 1

#include "rendezvous.h"

#include <openssl/sha.h>

struct rendezvous_score rendezvous_score(struct span key, struct span name)
{
    struct rendezvous_score score;
    SHA256_CTX digest;
    SHA256_Init(&digest);
    SHA256_Update(&digest, key.data, key.size);
    SHA256_Update(&digest, "\n", 1);
    SHA256_Update(&digest, name.data, name.size);
    SHA256_Final(score.bytes, &digest);
    return score;
}

int rendezvous_compare(const struct rendezvous_score *a, const struct rendezvous_score *b)
{
    return memcmp(a->bytes, b->bytes, sizeof a->bytes);
}

bool rendezvous_offer(struct rendezvous *rendezvous, struct span name)
{
    struct rendezvous_score score = rendezvous_score(rendezvous->key, name);
    if (rendezvous->found && rendezvous_compare(&score, &rendezvous->best) <= 0)
        return false;
    rendezvous->found = true;
    rendezvous->best = score;
    return true;
}
