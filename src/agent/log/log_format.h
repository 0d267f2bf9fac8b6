/* Formatting for the log: escaping, the JSON format, and the messages about joins. */
#ifndef LOG_LOG_FORMAT_H
#define LOG_LOG_FORMAT_H

#include "log.h"

/* Appends the text with control characters escaped as in readable_text.h, except those listed in
 * `kept`. The result has at most LOG_LINE_SIZE_MAX bytes; longer text is truncated with "...". */
void log_append_printable(struct buffer *out, struct span text, const char *kept);

/* Appends one JSON object and a newline, for collectors:
 *
 *   {"time":"2026-11-22T13:44:42.123456Z","level":"INFO","component":"serf",
 *    "message":"EventMemberJoin: n1 10.0.0.1","fields":{"member":"n1","address":"10.0.0.1"}}
 *
 * `text` is "component: message"; without a component it is the agent's. Of a message, and of each
 * field, at most LOG_LINE_SIZE_MAX bytes are written. */
void log_json_append(struct buffer *out, enum log_level level, struct span text,
                     const struct log_field *fields, size_t field_count);

/* --- joins requested by a user (agent specification, 6) --- */

/* Logs "agent: joining: [a b] replay: false". */
void join_log_begin(struct agent_log *log, const struct span *addresses, size_t count, bool replay);

/* Logs "agent: joined: 2 nodes", or "agent: error joining: ..." if `count` is 0. */
void join_log_end(struct agent_log *log, uint32_t count, struct span error);

/* Appends a multi-line error list in Go's style ("2 errors occurred:", then "\t* ..." per error) as
 * a single line, with the items joined by "; ". Other text is appended unchanged. */
void join_error_line(struct buffer *out, struct span error);

#endif
