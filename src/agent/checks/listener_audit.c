/* A server opens its listeners one at a time, so a result counts only once two runs in a row agree. */
#include "listener_audit.h"

#include "array.h"
#include "listener_place.h"
#include "socket_address.h"

#include <stdio.h>
#include <stdlib.h>

#define AUDIT_INTERVAL_NS (30 * NANOSECONDS_PER_S)
#define AUDIT_DELAY_NS    NANOSECONDS_PER_S /* after a change, and before a confirmation */

static void append(struct misplaced_listeners *list, const struct misplaced_listener *item)
{
    array_append(&list->items, &list->count, item, sizeof *item);
}

static bool contains(const struct misplaced_listeners *list, const struct misplaced_listener *item)
{
    for (size_t i = 0; i < list->count; i++)
        if (strcmp(list->items[i].service, item->service) == 0 &&
            endpoint_equal(&list->items[i].actual, &item->actual) &&
            endpoint_equal(&list->items[i].published, &item->published))
            return true;
    return false;
}

static void warn(struct agent_log *log, const struct misplaced_listener *item)
{
    agent_log_printf(log, LOG_LEVEL_WARN,
                     "agent: Service %s listens on %s, but is published at %s, where nothing "
                     "listens. Unless NAT forwards that port, make the service listen there",
                     item->service, ENDPOINT_TEXT(&item->actual), ENDPOINT_TEXT(&item->published));
}

/* Takes ownership of `seen`. */
static void adopt(struct listener_audit *audit, struct misplaced_listeners seen)
{
    struct misplaced_listeners confirmed = {};
    for (size_t i = 0; i < seen.count; i++) {
        if (!contains(&audit->seen, &seen.items[i]))
            continue;
        append(&confirmed, &seen.items[i]);
        if (!contains(&audit->confirmed, &seen.items[i]))
            warn(audit->config.log, &seen.items[i]);
    }
    free(audit->seen.items);
    free(audit->confirmed.items);
    audit->seen = seen;
    audit->confirmed = confirmed;
}

static bool has_ports(const struct service_catalog *catalog)
{
    for (size_t i = 0; i < catalog->service_count; i++)
        if (catalog->services[i].port != 0)
            return true;
    return false;
}

struct misplaced_listeners listener_audit_look(struct listener_audit *audit)
{
    const struct checks *checks = *audit->config.checks;
    const struct service_catalog *catalog = checks_catalog(checks);
    struct misplaced_listener item = {
        .published = audit->config.addresses(audit->config.context).advertised};
    struct misplaced_listeners seen = {};
    for (size_t i = 0; i < catalog->service_count; i++) {
        const struct declared_service *service = &catalog->services[i];
        if (service->port == 0 || service->strict ||
            checks_service_state(checks, service->name) != HEALTH_PASSING)
            continue;
        item.published.port = service->port;
        enum listener_place place =
            listener_place_find(catalog, service->name, item.published, &item.actual);
        snprintf(item.service, sizeof item.service, "%s", service->name);
        if (place == LISTENER_DOUBTFUL || (place == LISTENER_MISPLACED && service->is_lax))
            append(&seen, &item);
    }
    return seen;
}

static void run(void *context)
{
    struct listener_audit *audit = context;
    bool is_needed = has_ports(checks_catalog(*audit->config.checks));
    const struct misplaced_listeners seen = listener_audit_look(audit);
    adopt(audit, seen);
    uint64_t delay = seen.count > audit->confirmed.count ? AUDIT_DELAY_NS : AUDIT_INTERVAL_NS;
    if (is_needed)
        loop_timer_set(&audit->timer, loop_now() + delay);
}

void listener_audit_schedule(struct listener_audit *audit)
{
    uint64_t due = loop_now() + AUDIT_DELAY_NS;
    const struct timer *timer = &audit->timer.timer;
    if (!timer_armed(timer) || due < timer->deadline)
        loop_timer_set(&audit->timer, due);
}

bool listener_audit_init(struct listener_audit *audit, const struct listener_audit_config *config)
{
    *audit = (struct listener_audit){.config = *config};
    return loop_timer_init(&audit->timer, config->loop, run, audit);
}

void listener_audit_fini(struct listener_audit *audit)
{
    loop_timer_fini(&audit->timer);
    free(audit->seen.items);
    free(audit->confirmed.items);
}
