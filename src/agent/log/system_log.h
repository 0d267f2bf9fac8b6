/* Forwards the log to syslog (agent specification, 3.4). Each line is one datagram, such as
 * "<133>Nov 22 13:44:42 serf[4711]: agent: Serf agent starting" followed by a newline. */
#ifndef AGENT_SYSTEM_LOG_H
#define AGENT_SYSTEM_LOG_H

#include "log.h"

struct system_log;

/* The usual paths of the syslog socket, in the order to try them. NULL-terminated. */
extern const char *const system_log_paths[];

/* Facility names, indexed by facility code and NULL-terminated. Unnamed codes have " ". */
extern const char *const system_log_facilities[];

/* Checks that syslog is listening, without sending anything. Fails like system_log_new. */
bool system_log_check(const char *const *paths, struct buffer *error);

/* Connects to syslog and subscribes to `log` (borrowed) at the log's own level, starting with the
 * lines in its ring buffer. Sending never blocks: lines that cannot be sent are counted, and the
 * count is reported once syslog accepts lines again. Returns NULL, with the reason in `error`, if
 * nothing listens on any of the paths. */
struct system_log *system_log_new(struct agent_log *log, int facility, const char *const *paths,
                                  struct buffer *error);
/* Unsubscribes and disconnects. Accepts NULL. */
void system_log_free(struct system_log *system_log);

#endif
