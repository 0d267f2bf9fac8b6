/* The status of members as Serf sees it: alive, leaving, left or failed (Serf specification, 3.2),
 * and the reaping of departed members (3.5).
 *
 * The SWIM layer only reports that a member is up or down. Whether a member that is down has left
 * or failed depends on its last intent (intents.h). Both layers keep their part of the state in one
 * member table; a `member` argument is a slot in that table. */
#ifndef SERF_MEMBERS_H
#define SERF_MEMBERS_H

#include "intern.h"
#include "number_map.h"
#include "timer_heap.h"

struct serf;

enum { PRUNES_MAX = 1024 }; /* leaving members that wait to be pruned */

struct members {
    struct timer reap_timer;
    struct number_map prunes; /* member -> struct prune, owned */
    struct atom *timeout_tag; /* a copy of config.reconnect_timeout_tag, or NULL */
};

/* Apply a report from the SWIM layer: set the status, log the change, record it in the snapshot and
 * queue the member event. `identity` is borrowed from the report. */
void members_handle_join(struct serf *serf, uint32_t member, struct atom *identity);
void members_handle_leave(struct serf *serf, uint32_t member, struct atom *identity);
void members_handle_update(struct serf *serf, uint32_t member, struct atom *identity);

/* Turns a failed member into one that has left. Its age still counts from the failure. */
void members_force_left(struct serf *serf, uint32_t member);

/* Removes a member without waiting for its timeout, which may free its slot.
 *
 * A member that is still leaving first gets time to go down or to refute the intent. HashiCorp Serf
 * blocks all membership changes during that time, and then removes the member even if it is
 * alive. */
void members_prune(struct serf *serf, uint32_t member);
void members_prune_timer(struct serf *serf, struct timer *timer);

/* Removes the members that have been failed for reconnect_timeout or left for tombstone_timeout. */
void members_reap(struct serf *serf);

#endif
