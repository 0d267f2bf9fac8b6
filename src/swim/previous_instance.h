/* Finds out from the cluster whether an earlier process with this member's name has ended without a
 * leave. Its clients may then still be doing work that they were given.
 *
 * Peers remember such a process under its last incarnation, and tell us with alive, suspect and dead
 * messages. Those about this instance look the same, except that none can exist before our first
 * push/pull, and none can have a higher incarnation than ours. */
#ifndef SWIM_PREVIOUS_INSTANCE_H
#define SWIM_PREVIOUS_INSTANCE_H

#include "swim.h"

struct previous_instance {
    bool is_introduced;        /* a push/pull with another member has ended */
    uint32_t seen_incarnation; /* the highest with which it was running, or 0 */
    uint32_t left_incarnation; /* the highest with which it has left, or 0 */
};

/* These take any message that names the local member, before it is refuted. */
void previous_instance_on_alive(struct swim *swim, const struct alive_message *alive,
                                const struct endpoint *address);
void previous_instance_on_suspect(struct swim *swim, const struct suspect_message *suspect);
void previous_instance_on_dead(struct swim *swim, const struct suspect_message *dead);

void previous_instance_on_push_pull(struct swim *swim);

#endif
