/* The counters of the SWIM layer, which statsd receives under names that start with "memberlist.".
 *
 * Counters start at zero and are never reset, so any number of readers can sample them at any time
 * and compute differences. */
#ifndef SWIM_METRICS_H
#define SWIM_METRICS_H

#include "endpoint.h"
#include "measurements.h"
#include "path_problem.h"
#include "time_units.h"

/* --- peers whose traffic was recently rejected, for the agent's diagnosis --- */

enum rejection_reason {
    REJECTED_KEY,   /* one side lacks the other's encryption key, or does not encrypt */
    REJECTED_LABEL, /* the label is missing or belongs to another cluster */
    REJECTED_NAME,  /* the peer uses the name of a live member */
    REJECTION_REASONS
};

/* Only this many recent addresses are kept for each reason, so that peers cannot fill the
 * memory. */
enum { REJECTIONS_MAX = 16 };

struct rejection {
    struct endpoint from;
    struct endpoint member; /* for REJECTED_NAME: the address of the member that holds the name */
    uint64_t first, last;   /* on the core's clock; `last` is 0 in an unused entry */
    uint64_t longest_pause; /* between two rejections */
    uint32_t count;         /* rejections since `first`; saturates */
    /* For a name: two agents were seen to use it, so this is not an address change. Otherwise: the
     * peer has opened or answered a stream in our protocol, so this is not a stray packet. */
    bool confirmed;
};

/* After this long without a rejection, an entry is obsolete and starts over. */
#define REJECTION_KEPT_NS (2 * NANOSECONDS_PER_MINUTE)

/* Records a rejection in an array of REJECTIONS_MAX entries, replacing the least recent one if the
 * array is full, and returns its entry. `member` may be NULL. */
struct rejection *rejection_note(struct rejection *entries, const struct endpoint *from,
                                 const struct endpoint *member, uint64_t now);

/* Returns the entry for `from`, or NULL. */
struct rejection *rejection_find(struct rejection *entries, const struct endpoint *from);

/* --- counters --- */

enum { ROUND_TRIP_BOUNDS = 11 };

/* The upper bounds of the round-trip histogram's buckets, in nanoseconds. */
extern const uint64_t round_trip_bounds[ROUND_TRIP_BOUNDS];

/* A member that is alive again within this time of its death has flapped, as in Serf. */
#define FLAP_TIMEOUT_NS (60 * NANOSECONDS_PER_S)

struct swim_metrics {
    uint64_t alive, suspect, dead; /* messages that changed a member */
    uint64_t refutations;          /* of messages about the local member */
    /* How often peers may have taken over the local member's work (death_notice.h). */
    uint64_t own_deaths;
    uint64_t flapped; /* members that came back within FLAP_TIMEOUT_NS */
    uint64_t packets_sent, packet_bytes_sent;
    uint64_t packets_received, packet_bytes_received;
    uint64_t streams_accepted;
    uint64_t push_pulls_begun; /* by the local member */
    uint64_t stream_bytes_sent, stream_bytes_received;
    uint64_t local_state_bytes; /* a gauge: the size of the last state sent, uncompressed */
    uint64_t degraded_probes;   /* probes started with a nonzero health score */
    uint64_t degraded_timeouts; /* suspicions that expired without all wanted confirmations */
    uint32_t probes_unanswered; /* a gauge: consecutive probes that failed */
    uint32_t unreachable;       /* a gauge: members whose machines do not answer (reachability.h) */
    uint64_t unreachable_verdicts;
    uint64_t starvation_allowance; /* a gauge, in nanoseconds (starvation.h) */
    uint64_t gossip_ticks;
    uint64_t broadcasts_sent;     /* transmissions of alive, suspect and dead messages */
    uint64_t plaintext_accepted;  /* unencrypted packets and streams, although there is a key */
    uint64_t unlabelled_accepted; /* packets and streams without a label, although one is set */
    uint64_t labels_refused;      /* packets and streams with a wrong or missing label */
    uint64_t answers_withheld;    /* acks and nacks to third parties that the rate limit dropped */
    struct measurements probes;   /* nanoseconds from the first ping to the result */
    struct measurements push_pulls;    /* nanoseconds that our push/pulls took, with the connect */
    struct measurements remote_states; /* bytes of each state received, uncompressed */
    struct measurements broadcasts;    /* the queue depth at each swim_sample_queue_depth */

    /* A histogram of the round-trip times of direct pings. The last bucket is +Inf. */
    uint64_t round_trips[ROUND_TRIP_BOUNDS + 1];
    uint64_t round_trip_sum; /* nanoseconds */

    struct rejection rejections[REJECTION_REASONS][REJECTIONS_MAX];
    struct path_problems paths;
};

/* Adds a round-trip time, in nanoseconds, to the histogram. */
void swim_count_round_trip(struct swim_metrics *metrics, uint64_t round_trip);

/* The value of probes_unanswered, reached in about ten seconds, that suggests isolation. */
enum { PROBES_UNANSWERED_ISOLATED = 4 };

#endif
