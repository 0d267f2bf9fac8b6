/* Per-source accounting, which keeps one peer from using up a resource that all peers share.
 *
 * Source addresses are hashed into a fixed number of buckets, so the accounting itself needs no
 * memory that a peer could grow. The hash is keyed: two sources may share a bucket, but neither can
 * choose to. */
#ifndef SWIM_RATE_LIMIT_H
#define SWIM_RATE_LIMIT_H

#include "swim.h"

enum {
    SOURCE_BUCKETS = 64,
    /* Many well-behaved sources can make two buckets differ by this much through chance. */
    SOURCE_USAGE_TOLERANCE = 16,
    THIRD_PARTY_REPLIES_MAX = 128,      /* per second */
    THIRD_PARTY_REPLIES_PER_SOURCE = 4, /* per second, still granted when the above is used up */
};

/* How much of one resource each bucket holds. */
struct source_usage {
    uint32_t held[SOURCE_BUCKETS];
};

/* The third-party replies of the current one-second window. */
struct reply_limiter {
    uint64_t window_start;
    uint32_t count;
    uint8_t per_source[SOURCE_BUCKETS]; /* saturates at THIRD_PARTY_REPLIES_PER_SOURCE */
};

/* Returns the bucket of an address. The port is ignored, and an IPv6 address counts by its /64,
 * because a single machine usually controls the whole prefix. */
uint32_t source_bucket(const struct siphash_key *key, const struct endpoint *from);

/* Returns the bucket that holds the most. */
uint32_t source_usage_heaviest(const struct source_usage *usage);

/* Returns whether the heaviest bucket holds so much more than `bucket` that one of its entries
 * should be evicted in favor of `bucket`. */
bool source_usage_should_evict_for(const struct source_usage *usage, uint32_t bucket);

/* Counts a reply to an address that may not have asked for it, triggered by a message from
 * `bucket`. Returns false if the reply must be dropped. Without this limit, forged messages could
 * use the member to reflect traffic at any address. */
bool rate_limit_third_party_reply(struct swim *swim, uint32_t bucket);

#endif
