/* Joins the seed nodes of the configuration: start_join (-join) and retry_join (-retry-join). The
 * join and retry logic itself is in the core, where it can be simulated. */
#ifndef AGENT_SEED_JOIN_H
#define AGENT_SEED_JOIN_H

#include "lifecycle.h"

/* Joins start_join, running the event loop until the join has finished or the agent has stopped.
 * Returns true if startup can continue: a seed has answered, or none is configured. Otherwise the
 * agent must exit, and `error` has the reason if the join failed. */
bool seed_join_at_start(struct lifecycle *lifecycle, struct buffer *error);

/* Starts joining the retry_join addresses of `settings` in the background, replacing any earlier
 * list. An empty list stops the retries. `replay` asks for the user events from before the join. */
void seed_join_in_background(struct node *node, struct agent_log *log,
                             const struct agent_config *settings, bool replay);

#endif
