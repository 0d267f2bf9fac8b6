/* The sending side of a fetch (event_fetch.h), and the rate limit on all replies that carry many
 * events.
 *
 * The requester holds the cursor, so a source remembers only who is fetching. Near the limit, it
 * prefers the requests that are closest to the end of the window. Some newcomers then finish early
 * and can serve the others, instead of all finishing late. */
#ifndef SERF_EVENT_SERVER_H
#define SERF_EVENT_SERVER_H

#include "event_slice.h"

enum {
    EVENT_SLICE_BYTES_MAX = 262144,
    /* In bursts of up to one second's worth. Beyond it, members join and fetch the events later. */
    EVENT_TRANSFER_BYTES_PER_S = 4194304,
    FETCHING_PEERS_MAX = 32, /* a further one replaces the peer that has been silent the longest */
};

struct fetching_peer {
    uint32_t name_checksum;
    uint64_t expected_until; /* its next request */
};

struct event_server {
    uint64_t paid_until;  /* when the bytes sent so far will have used up their time at that rate */
    uint64_t quiet_until; /* the limit is logged once for each busy period */
    struct fetching_peer peers[FETCHING_PEERS_MAX];
    bool stopping; /* asks them not to pause, as a leave intent would */
};

/* Charges a slice to the rate limit. Returns false if it must not be sent now. */
bool event_server_admit(struct serf *serf, const struct event_slice *slice);

/* Notes that the member with this name is about to fetch from here. */
void event_server_expect(struct serf *serf, struct span name);

/* Notes that it has finished, has chosen another source or is gone. */
void event_server_release(struct serf *serf, struct span name);

/* Returns whether a peer is still fetching, so that a shutdown should wait. */
bool event_server_is_needed(const struct serf *serf);

/* Appends the keys of event_slice_write, as the reply to a partial push/pull. */
void event_server_write_reply(struct serf *serf, struct span request, struct buffer *out);

#endif
