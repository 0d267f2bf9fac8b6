/* Maps the agent's lifecycle to the states and the status line of sd_notify(3). */
#include "systemd.h"

#include "service_manager.h"
#include "time_units.h"

#include <stdlib.h>

#define STATUS_INTERVAL_NS NANOSECONDS_PER_S

static void append_member_counts(const struct systemd_notifier *notifier, struct buffer *status)
{
    struct serf_stats stats;
    serf_stats(node_serf(notifier->lifecycle->config.node), &stats);
    buffer_printf(status, "%s: %u alive", notifier->node_name,
                  stats.members - stats.failed - stats.left);
    if (stats.failed > 0)
        buffer_printf(status, ", %u failed", stats.failed);
    if (stats.left > 0)
        buffer_printf(status, ", %u left", stats.left);
}

/* systemd cannot return from STOPPING. A leave that an RPC client requested may fail and leave the
 * agent running, so it shows only in the status line until it has succeeded. */
static enum service_state service_state(const struct lifecycle *lifecycle)
{
    const struct node *node = lifecycle->config.node;
    if (lifecycle->phase == AGENT_STARTING && !(node && node_has_others(node)))
        return SERVICE_STARTING;
    if (lifecycle->phase == AGENT_STOPPING ||
        (lifecycle->phase == AGENT_LEAVING && !lifecycle->client_leave.done))
        return SERVICE_STOPPING;
    return SERVICE_READY;
}

void systemd_notify(struct systemd_notifier *notifier)
{
    const struct lifecycle *lifecycle = notifier->lifecycle;
    if (!notifier->manager)
        return;
    loop_timer_cancel(&notifier->timer);
    BUFFER(status, SERVICE_STATUS_SIZE_MAX);
    if (lifecycle->phase == AGENT_STARTING)
        buffer_append_text(&status, lifecycle->config.node ? "Joining the cluster" : "Starting");
    else if (lifecycle->phase == AGENT_RUNNING)
        append_member_counts(notifier, &status);
    else if (lifecycle->phase == AGENT_LEAVING)
        buffer_append_text(&status, lifecycle->draining_handlers ? "Waiting for event handlers"
                                                                 : "Leaving the cluster");
    else
        buffer_append_text(&status, "Shutting down");
    service_manager_notify(notifier->manager, service_state(lifecycle), buffer_text(&status));
    /* Extend systemd's timeout well before it expires. Jobs and leave_timeout limit a shutdown. */
    if (lifecycle->phase == AGENT_STARTING || lifecycle->phase == AGENT_LEAVING)
        loop_timer_set(&notifier->timer, loop_now() + SERVICE_EXTENSION_S / 4 * NANOSECONDS_PER_S);
}

void systemd_notify_reloading(struct systemd_notifier *notifier)
{
    service_manager_notify(notifier->manager, SERVICE_RELOADING, "Reloading the configuration");
}

void systemd_on_members_changed(struct systemd_notifier *notifier)
{
    uint64_t due = loop_now() + STATUS_INTERVAL_NS;
    const struct timer *timer = &notifier->timer.timer;
    if (notifier->manager && notifier->lifecycle->phase <= AGENT_RUNNING &&
        (!timer_armed(timer) || timer->deadline > due))
        loop_timer_set(&notifier->timer, due);
}

static void on_timer(void *context)
{
    systemd_notify(context);
}

void systemd_open(struct systemd_notifier *notifier, struct loop *loop,
                  const struct lifecycle *lifecycle, const char *node_name)
{
    *notifier =
        (struct systemd_notifier){.manager = service_manager_new(loop, getenv("NOTIFY_SOCKET")),
                                  .lifecycle = lifecycle,
                                  .node_name = node_name};
    unsetenv("NOTIFY_SOCKET");
    if (notifier->manager && !loop_timer_init(&notifier->timer, loop, on_timer, notifier)) {
        service_manager_free(notifier->manager);
        notifier->manager = NULL;
    }
    systemd_notify(notifier);
}

void systemd_close(struct systemd_notifier *notifier)
{
    if (!notifier->manager)
        return;
    loop_timer_fini(&notifier->timer);
    service_manager_free(notifier->manager);
    notifier->manager = NULL;
}
