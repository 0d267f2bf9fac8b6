/* Identity probes: does a member with this name answer at this address?
 *
 * Every member, including a Serf agent, answers only pings that carry its own name. So an ack
 * proves that the member is there, and silence means that it is not, or is unreachable. To survive
 * packet loss and broken paths, a probe sends several pings, and from the second one on also tries
 * TCP and optionally helpers.
 *
 * address_conflict.c uses these probes to find out who holds a name. The Serf layer uses them,
 * through swim_identity_probe_start, to verify that a remembered address still belongs to the same
 * member, so that a reused address cannot merge two clusters. */
#ifndef SWIM_IDENTITY_PROBE_H
#define SWIM_IDENTITY_PROBE_H

#include "swim.h"

enum identity_probe_event {
    IDENTITY_PROBE_PINGED,   /* a ping has been sent */
    IDENTITY_PROBE_ANSWERED, /* an ack has arrived; the probe continues until its owner ends it */
    IDENTITY_PROBE_SILENT,   /* the wait after the last ping is over, and the probe has ended */
};

/* The owner fills in the first group of fields, and keeps the struct in place until the probe has
 * ended. */
struct identity_probe {
    const struct identity_probe_schedule *schedule;
    /* May end the probe and free it. */
    void (*report)(struct swim *swim, struct identity_probe *probe,
                   enum identity_probe_event event);
    void *owner;           /* for use by `report` */
    struct atom *identity; /* the name and address to probe; the owner holds the reference */
    uint64_t tcp_deadline; /* a pending TCP ping may outlast the schedule until then; 0 for none */

    /* Read-only for the owner. */
    struct timer timer;
    struct identity_probe *next;
    uint32_t sequence; /* used by all pings of the probe */
    uint32_t pings;    /* sent so far */
    uint32_t stream;   /* of the pending TCP ping, or 0 */
};

struct identity_probes {
    struct identity_probe *first; /* a list of the active probes */
    uint32_t sequence_offset;     /* of their pings; 0 before the first probe */
};

/* Starts a probe that is not active. The first ping is sent from a timer, after `delay`. The caller
 * has reserved space for that timer. */
void identity_probe_begin(struct swim *swim, struct identity_probe *probe, uint64_t delay);

/* Ends a probe without a report. Does nothing if it is not active. */
void identity_probe_end(struct swim *swim, struct identity_probe *probe);

static inline bool identity_probe_is_active(const struct identity_probe *probe)
{
    return timer_armed(&probe->timer);
}

/* Handles a UDP ack. Returns false if it belongs to no identity probe. */
bool identity_probe_on_ack(struct swim *swim, uint32_t sequence);

void identity_probe_on_timer(struct swim *swim, struct timer *timer);

/* Frees the probes that the Serf layer started. The other probes must still be valid. */
void identity_probe_fini(struct swim *swim);

void identity_probe_check_invariants(const struct swim *swim);

#endif
