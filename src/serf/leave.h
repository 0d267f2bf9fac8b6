/* The leave and force-leave commands (Serf specification, 3.4), and the shutdown without a leave.
 *
 * A graceful leave has three stages (enum leave_stage). The member gossips a leave intent, so that
 * others will list it as left and not as failed. Then the SWIM layer announces the departure.
 * Finally the member waits briefly for those messages to arrive, and for peers that are fetching
 * its user events, because in a rollout it may be their last holder. A stop has only that last wait.
 * Both first wait for local events that a newcomer is still holding (clock_wait.h).
 * A force-leave only gossips an intent on behalf of another member. */
#ifndef SERF_LEAVE_H
#define SERF_LEAVE_H

#include "span.h"

struct command;
struct serf;

/* These implement serf_leave, serf_flush_events and serf_force_leave, and return the command's id. */
uint32_t leave_start(struct serf *serf);
uint32_t stop_start(struct serf *serf);
uint32_t force_leave_start(struct serf *serf, struct span name, bool prune);

/* Continue a command whose broadcast has finished or whose stage has timed out. They may free
 * it. */
void leave_timer(struct serf *serf, struct command *command);
void stop_timer(struct serf *serf, struct command *command);
void force_leave_timer(struct serf *serf, struct command *command);

/* Called when the SWIM layer has finished announcing the departure, or has timed out. */
void leave_broadcast_done(struct serf *serf, bool timed_out);

/* Called when a member has departed or a join may have ended. If no peer remains to receive its
 * messages, a leave in progress stops waiting. */
void leave_peer_gone(struct serf *serf);

#endif
