/* Describes the difference between two sets of tags, for the history. */
#ifndef DIAGNOSIS_TAG_CHANGES_H
#define DIAGNOSIS_TAG_CHANGES_H

#include "check_status.h"
#include "effect.h"

/* A longer text loses its end, which the history would not keep anyway. */
enum { TAG_CHANGES_SIZE_MAX = 8192 };

/* Fills an empty buffer with text such as "version 2.13.9 -> 2.14.0, canary (none) -> true", or with nothing if the encoded
 * tags mean the same. A health check's result reads "service db passing -> failing". Keys and values
 * are not escaped. */
void tag_changes_append(struct buffer *out, struct span before, struct span after);

/* The same for people, with the verb of the member event: "took over backup", or "joined: version
 * 2.13.9 -> 2.14.0". Check results and maintenance are left out, because the findings report them,
 * so the text may be empty. `local` has the member's checks if it is this agent, and otherwise none.
 * Returns false, and writes nothing, if no tag has changed that the agent maintains. */
bool tag_changes_describe(struct buffer *out, enum member_event_type type, struct span before,
                          struct span after, const struct local_services *local);

/* Returns whether the member has taken over a job. */
bool tag_changes_start_a_job(struct span before, struct span after);

#endif
