/* The results of the latest pings on one path, from which packet loss is estimated.
 *
 * A ping counts as lost only once a later one has been answered, and a late ack is as good as any.
 * A stalled process on either side therefore causes no loss. An outage is a single gap however long
 * it lasts, which tells it apart from a path that keeps dropping packets. */
#ifndef SWIM_PING_WINDOW_H
#define SWIM_PING_WINDOW_H

#include <stdint.h>

enum { PING_WINDOW_SIZE = 128 };

/* Zero-initialize before use. */
struct ping_window {
    uint32_t unanswered[PING_WINDOW_SIZE]; /* a ring of sequence numbers; 0 once it is answered */
    uint64_t sent;
};

struct ping_summary {
    uint32_t silent;   /* the latest pings, none of which has been answered */
    uint32_t settled;  /* the pings before those */
    uint32_t lost;     /* among the settled ones */
    uint32_t gaps;     /* runs of consecutive lost pings */
    uint32_t answered; /* settled pings since the last lost one */
};

/* Records a ping, whose sequence number is not 0, replacing the oldest one. */
void ping_window_add(struct ping_window *window, uint32_t sequence);

/* Records an ack. Returns false if no unanswered ping in the window has that sequence number. */
bool ping_window_ack(struct ping_window *window, uint32_t sequence);

struct ping_summary ping_window_summary(const struct ping_window *window);

#endif
