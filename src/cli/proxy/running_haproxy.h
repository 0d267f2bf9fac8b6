/* Asks the HAProxy of the proxy `name` on its stats socket, which root and the agent's user can use.
 * The newest worker answers. */
#ifndef CLI_RUNNING_HAPROXY_H
#define CLI_RUNNING_HAPROXY_H

#include "buffer.h"

enum { HAPROXY_ANSWER_SIZE_MAX = 16 * 1024 * 1024 };

/* Sends one command, and replaces `answer` with the result. Returns false with the reason in `error`
 * if that has not arrived within three seconds. */
bool haproxy_ask(const char *name, const char *command, struct buffer *answer,
                 struct buffer *error);

/* Returns whether the configuration file has the socket. One that cserf 0.9.0 has written does not,
 * until the renderer has restarted. */
bool haproxy_can_be_asked(const char *name);

struct haproxy_worker {
    long process;
    long uptime_s;
    bool is_current; /* it has loaded what the configuration file now contains */
};

/* Fails like haproxy_ask, and then zeroes `worker`. */
bool haproxy_find_worker(const char *name, struct haproxy_worker *worker, struct buffer *error);

#endif
