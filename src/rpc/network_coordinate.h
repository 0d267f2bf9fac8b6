/* Network coordinates as an agent reports them over RPC (agent specification, 2 and 4.4), for
 * estimating round-trip times in a client. */
#ifndef RPC_NETWORK_COORDINATE_H
#define RPC_NETWORK_COORDINATE_H

#include "span.h"

enum { NETWORK_DIMENSIONS_MAX = 64 }; /* agents use 8 */

struct network_coordinate {
    double vector[NETWORK_DIMENSIONS_MAX]; /* in seconds, as are adjustment and height */
    uint32_t dimensions;
    double adjustment, height;
};

/* Decodes an encoded struct rpc_coordinate. Returns false if it is malformed. */
bool network_coordinate_read(struct span value, struct network_coordinate *coordinate);

/* Returns the estimated round-trip time between two members, in seconds. */
double network_coordinate_distance(const struct network_coordinate *a,
                                   const struct network_coordinate *b);

#endif
