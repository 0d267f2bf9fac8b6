/* Network coordinates: Vivaldi with height, adjustment and gravity (Serf specification, section 7).
 *
 * Each member has a position such that the distance between two members estimates their round-trip
 * time. A member refines its own position from the acks to its probes. The results match HashiCorp
 * Serf to the last bit, because both use only the four basic operations and the square root, in the
 * same order. */
#ifndef SERF_COORDINATE_H
#define SERF_COORDINATE_H

#include "buffer.h"
#include "number_map.h"
#include "random.h"

enum {
    COORDINATE_DIMENSIONS = 8,
    COORDINATE_ADJUSTMENT_WINDOW = 20, /* samples */
    COORDINATE_LATENCY_WINDOW = 3,     /* samples per peer, of which the median is used */
    COORDINATE_VERSION = 1,            /* the first byte of an ack's payload */
};

struct coordinate {
    double vector[COORDINATE_DIMENSIONS]; /* seconds */
    double error;                         /* 0 to 1.5; lower means more confidence */
    double adjustment;                    /* seconds; corrects for non-Euclidean latencies */
    double height;                        /* seconds; the latency of the access link */
};

/* The last coordinate of a peer, and its recent round-trip times. */
struct coordinate_peer {
    struct coordinate coordinate;
    double latencies[COORDINATE_LATENCY_WINDOW]; /* seconds, oldest first */
    uint32_t latency_count;
};

/* The local member's coordinate, and the samples that its adjustment is computed from. */
struct coordinate_model {
    struct coordinate own;
    double adjustments[COORDINATE_ADJUSTMENT_WINDOW]; /* seconds */
    uint32_t next_adjustment;
    uint64_t resets; /* how often the coordinate became NaN or infinite and was reset */
};

void coordinate_model_init(struct coordinate_model *model);

enum coordinate_verdict {
    COORDINATE_TAKEN,
    COORDINATE_INVALID,  /* a component is NaN or infinite */
    COORDINATE_BAD_TIME, /* the round-trip time is above 10 s */
};

/* Updates the model from one sample, and stores `other`, the peer's coordinate, in `peer`.
 * `round_trip` is in nanoseconds. A rejected sample changes nothing. */
enum coordinate_verdict coordinate_update(struct coordinate_model *model,
                                          struct coordinate_peer *peer,
                                          const struct coordinate *other, uint64_t round_trip,
                                          struct random *random);

/* Returns the estimated round-trip time in nanoseconds. */
int64_t coordinate_distance(const struct coordinate *a, const struct coordinate *b);

/* Returns whether all components are finite. */
bool coordinate_is_valid(const struct coordinate *coordinate);

/* Encode and decode the payload of an ack. Writing rounds the numbers to 32 bits. Reading fails if
 * the payload is malformed, or has another version or number of dimensions. */
void coordinate_write(struct buffer *out, const struct coordinate *coordinate);
bool coordinate_read(struct span payload, struct coordinate *coordinate);

/* --- the coordinates of a running member --- */

struct serf;

struct coordinates {
    struct coordinate_model model;
    struct number_map peers; /* member -> struct coordinate_peer, owned */
};

/* The `ack_payload` and `ping_completed` hooks of the SWIM layer. `context` is the struct serf. An
 * invalid payload is logged and ignored. */
void coordinates_write_ack(void *context, struct buffer *out);
void coordinates_handle_ack(void *context, uint32_t member, uint64_t round_trip,
                            struct span payload);

/* Drops the coordinate of a member that is being removed. */
void coordinates_forget(struct serf *serf, uint32_t member);

#endif
