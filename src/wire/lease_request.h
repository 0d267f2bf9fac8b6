/* A request for a lease on a job, as it travels from `serf watch` through RPC to the core
 * (leases.h has the protocol). */
#ifndef WIRE_LEASE_REQUEST_H
#define WIRE_LEASE_REQUEST_H

#include "time_units.h"

#include <stdint.h>

/* The longest that a request takes. */
#define LEASE_ROUND_NS (800 * NANOSECONDS_PER_MS)

/* Members refuse to vote for longer than this. It covers the longest -stop-timeout. */
#define LEASE_DURATION_MAX_NS (120 * NANOSECONDS_PER_MINUTE)

/* The time that a holder has to reclaim the vote of its own member after that has restarted. */
#define LEASE_RECLAIM_NS (3 * NANOSECONDS_PER_S)

/* The numbers are used on the wire and in RPC. */
enum lease_action {
    LEASE_ROLL_CALL = 0, /* only checks that a quorum answers */
    LEASE_ACQUIRE = 1,
    LEASE_RENEW = 2,   /* only while the holder's lease is valid, or its job is still stopping */
    LEASE_RELEASE = 3, /* shortens the votes to `duration`, which is usually 0 */
};

enum lease_result {
    LEASE_GRANTED = 0,
    LEASE_DENIED = 1,    /* a quorum has answered, but another holder may still have the lease */
    LEASE_NO_QUORUM = 2, /* too few members have answered */
};

struct lease_request {
    enum lease_action action;
    uint64_t name;     /* identifies the job */
    uint64_t token;    /* identifies the holder; random, and never used again after a release */
    uint32_t quorum;   /* votes needed, including that of the local member; at least 1 */
    uint64_t duration; /* nanoseconds for which each vote is binding */
    /* Nanoseconds within which the holder stops once the local member leaves. The lease is then
     * shortened to that. */
    uint64_t stop_time;
};

#endif
