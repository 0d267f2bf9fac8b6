/* Anti-entropy: decides when to do a push/pull with a random member (memberlist specification, 7.2).
 *
 * Gossip reaches every member only with high probability, and the periodic push/pull repairs the
 * rest. That is enough for ordinary churn. When a large part of the cluster joins at once, there is
 * more to gossip than fits in the datagrams, so members do extra push/pulls early. */
#ifndef SWIM_ANTI_ENTROPY_H
#define SWIM_ANTI_ENTROPY_H

#include "swim.h"

struct anti_entropy {
    struct timer periodic_timer;
    struct timer early_timer;
    uint64_t last_arrival;
    uint64_t last_early;  /* when the last early push/pull was due, or 0 */
    uint32_t due;         /* early push/pulls that remain to be done */
    uint32_t consecutive; /* early push/pulls in a row, for the backoff */
    uint32_t recent;      /* a decaying count of arrivals */
    bool unsolicited;     /* some of them did not come in a reply to our own push/pull */
};

/* Starts the periodic push/pull. */
void anti_entropy_start(struct swim *swim);

/* Notes that `count` (at least 1) members have joined, returned or moved. `unsolicited` is false if
 * we learned of them from the reply to our own push/pull. */
void anti_entropy_note_arrivals(struct swim *swim, uint32_t count, bool unsolicited);

/* Notes that all members have become unconfirmed after a pause of the local process. */
void anti_entropy_note_pause(struct swim *swim);

void anti_entropy_on_periodic_timer(struct swim *swim);
void anti_entropy_on_early_timer(struct swim *swim);

#endif
