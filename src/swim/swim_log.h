/* Formatting for log lines, in the style of memberlist's own, because users search and alert on
 * that text. */
#ifndef SWIM_LOG_H
#define SWIM_LOG_H

#include "swim.h"

enum { FROM_TEXT_SIZE = ENDPOINT_TEXT_SIZE + 8 };

/* Writes "from=10.0.0.1:7946" to `text`, which has FROM_TEXT_SIZE bytes, and returns it. */
const char *swim_from_text(const struct endpoint *from, char *text);

/* Writes bytes the way Go prints a slice, "[1 5 2]", truncated to fit `size`. Returns `text`. */
const char *swim_bytes_text(struct span bytes, char *text, size_t size);

/* Returns at most the first `limit` bytes of text that came from a peer. */
struct span swim_excerpt(struct span text, size_t limit);

/* Logs, with a rate limit, that a message could not be decoded. `what` names its type. */
void swim_log_malformed(struct swim *swim, const struct endpoint *from, const char *what);

#endif
