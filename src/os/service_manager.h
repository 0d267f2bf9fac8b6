/* Reports this process's state to its service manager with the sd_notify(3) protocol: datagrams of
 * "NAME=value" lines, sent to the socket in NOTIFY_SOCKET. It is implemented here, without
 * libsystemd, so that the static binary has it too. */
#ifndef OS_SERVICE_MANAGER_H
#define OS_SERVICE_MANAGER_H

#include "loop.h"

enum {
    SERVICE_STATUS_SIZE_MAX = 512, /* a longer status line is truncated */
    SERVICE_EXTENSION_S = 60,
};

enum service_state {
    /* Extends the start timeout by SERVICE_EXTENSION_S; repeat it before that runs out. */
    SERVICE_STARTING,
    SERVICE_READY,
    SERVICE_RELOADING, /* until SERVICE_READY is sent again */
    SERVICE_STOPPING,  /* extends the stop timeout in the same way */
};

struct service_manager;

/* `socket` is an absolute path, or "@" and a name in the abstract namespace. Returns NULL for
 * anything else, including NULL and "", and if memory or descriptors run out. That is not an error,
 * because the agent can run without notifications. */
struct service_manager *service_manager_new(struct loop *loop, const char *socket);
void service_manager_free(struct service_manager *manager);

/* Sends the state and a human-readable status line. It never blocks: if the manager's queue is
 * full, the message is retried, and a newer one replaces it. `manager` may be NULL. */
void service_manager_notify(struct service_manager *manager, enum service_state state,
                            const char *status);

#endif
