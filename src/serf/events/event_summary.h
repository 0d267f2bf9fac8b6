/* Summaries of the window of user events (Serf specification, section 9.1).
 *
 * A full window can take megabytes, so a push/pull state describes it with a checksum for each
 * bucket of Lamport times. A bucket that differs does not show which side lacks something. */
#ifndef SERF_EVENT_SUMMARY_H
#define SERF_EVENT_SUMMARY_H

#include "event_message.h"

struct serf;

enum { SUMMARY_BUCKET_TIMES = 128 };

/* Gets the summary of a state. Returns false if it is malformed. A missing one reads as zero. */
bool event_summary_read(const struct serf_push_pull *state, struct event_summary *summary);

/* Decodes a state, which starts with its type byte. Returns false unless it has a valid summary. */
bool event_summary_read_state(struct span bytes, struct serf_push_pull *state,
                              struct event_summary *summary);

/* Appends the local summary, with the evicted ids of `id_times`. The caller sets the fields of
 * `summary` that are about a transfer, except for the name. */
void event_summary_write(struct serf *serf, struct event_summary summary,
                         struct ltime_range id_times, struct buffer *out);

/* Returns the times from `from` on that cover all buckets in which the peer may lack an event of
 * ours, or {0, 0}. */
struct ltime_range event_summary_differences(const struct serf *serf,
                                             const struct event_summary *summary, uint64_t from);

#endif
