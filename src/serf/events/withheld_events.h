/* Local user events that wait for this instance's first push/pull, such as one sent at boot.
 *
 * Until then the member does not know the cluster's event clock. An event with a time from the past
 * could fall out of the others' windows, count as superseded, or be dropped by HashiCorp Serf
 * agents. So it is delivered locally, but not broadcast. After the first push/pull it gets a current
 * time, and is broadcast with its age. */
#ifndef SERF_WITHHELD_EVENTS_H
#define SERF_WITHHELD_EVENTS_H

#include "event_window.h"

struct serf;

/* The events are in the window, one at each of `count` times from `first` on. */
struct withheld_events {
    uint64_t first, count;
    bool keep_times; /* they must not get new times, for instance because a peer has seen them */
};

/* Withholds a local event if there is nobody to send it to yet. Returns whether it did. */
bool withheld_events_add(struct serf *serf, uint64_t ltime);

/* Makes the events keep their times if `event`, from the first state, should supersede one. */
void withheld_events_compare(struct serf *serf, const struct user_event *event);

/* Broadcasts the events, after moving them to the times from `clock` on if they have earlier ones. */
void withheld_events_release(struct serf *serf, uint64_t clock);

#endif
