/* Describes a rollout to people: what it is waiting for, why it has stopped, and what has become of
 * each instance. Names are escaped. */
#ifndef CLI_ROLLOUT_TEXT_H
#define CLI_ROLLOUT_TEXT_H

#include "json_writer.h"
#include "rollout.h"

/* Returns the end of a sentence about the instance, such as "is in maintenance". */
const char *rollout_phrase(const struct rollout_instance *instance);

/* Appends the status as one line, without a newline. It must be one that has a subject. */
void rollout_append_status(struct buffer *out, const struct rollout *rollout, const char *service);

/* Likewise, appends how an instance with OUTCOME_FAILED has failed. */
void rollout_append_failure(struct buffer *out, const struct rollout *rollout,
                            const struct rollout_instance *instance, const char *service);

/* Appends a line such as "Done: web-1, web-2" for each outcome that an instance has had. */
void rollout_append_outcomes(struct buffer *out, const struct rollout *rollout);

/* Writes a list of names for every outcome into an open object. */
void rollout_write_outcomes(struct json_writer *json, const struct rollout *rollout);

#endif
