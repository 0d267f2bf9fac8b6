/* The command that replaces the local member's tags. Tags travel as the metadata of the SWIM layer
 * (Serf specification, 3.8), so a change is an ordinary alive broadcast. */
#ifndef SERF_TAGS_H
#define SERF_TAGS_H

#include "serf.h"

/* Implement serf_set_tags and serf_set_meta, and return the command's id. */
uint32_t tags_set(struct serf *serf, const struct tag *tags, size_t count);
uint32_t tags_set_meta(struct serf *serf, struct span meta);

/* Ends the command when the SWIM layer has finished the broadcast, or has timed out. */
void tags_broadcast_done(struct serf *serf, bool timed_out);

#endif
