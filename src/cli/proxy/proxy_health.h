/* The health of the proxy for the service `name`, for its check and for `serf setup proxy`. The
 * functions return false with the reason in `error`. */
#ifndef CLI_PROXY_HEALTH_H
#define CLI_PROXY_HEALTH_H

#include "proxy_report.h"

/* Checks that the renderer's last update has succeeded. One that has only just started has until
 * `deadline` for its first. */
bool proxy_check_rendering(const char *name, uint64_t deadline, struct buffer *error);

/* Checks that HAProxy is running, and that the address has a listener. */
bool proxy_check_listening(const char *name, const struct endpoint *listen, struct buffer *error);

/* Checks that HAProxy answers and has loaded its configuration, and fills `report` with what it knows.
 * `probe_timeout` is in nanoseconds (server_probes.h). */
bool proxy_inspect(const char *name, uint64_t probe_timeout, struct proxy_report *report,
                   struct buffer *error);

#endif
