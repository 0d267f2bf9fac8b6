/* Reports the agent's state to systemd, or to any service manager that sets NOTIFY_SOCKET.
 *
 * The agent is ready once its RPC listener is open and -join has reached a member, so a unit that
 * is ordered after it can rely on the cluster. Until then it keeps extending the start timeout,
 * because seed nodes that do not respond can take longer than systemd waits. */
#ifndef AGENT_SYSTEMD_H
#define AGENT_SYSTEMD_H

#include "lifecycle.h"

/* All functions do nothing on a zeroed notifier, or if there is no service manager. */
struct systemd_notifier {
    struct service_manager *manager;
    const struct lifecycle *lifecycle;
    const char *node_name;
    struct loop_timer timer; /* sends the next status */
};

/* Connects and sends the first status. Removes NOTIFY_SOCKET from the environment, so that event
 * handlers cannot speak for the agent. Borrows `lifecycle`, which may still be zeroed, and
 * `node_name`. */
void systemd_open(struct systemd_notifier *notifier, struct loop *loop,
                  const struct lifecycle *lifecycle, const char *node_name);
void systemd_close(struct systemd_notifier *notifier);

/* Sends the current state. Call it whenever the lifecycle changes, and after a reload. */
void systemd_notify(struct systemd_notifier *notifier);
void systemd_notify_reloading(struct systemd_notifier *notifier);

/* Updates the member counts in the status line within a second. A burst of changes causes a single
 * update. */
void systemd_on_members_changed(struct systemd_notifier *notifier);

#endif
