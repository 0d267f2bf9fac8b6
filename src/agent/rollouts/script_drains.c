/* Adopts the drains of running release scripts, and polls their markers (see script_drains.h). */
#include "script_drains.h"

#include "release_version.h"
#include "rpc_message.h"
#include "script_drain_rule.h"
#include "service_tags.h"
#include "words.h"

#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#define POLL_INTERVAL_NS (200 * NANOSECONDS_PER_MS)

/* A service's name as its unit has it. */
struct unit_name {
    char text[SERVICE_NAME_SIZE_MAX + 1];
};

static struct unit_name unit_name_of(struct span service)
{
    struct unit_name name = {};
    for (size_t i = 0; i < service.size && i < SERVICE_NAME_SIZE_MAX; i++)
        name.text[i] = (char)ascii_lower(service.data[i]);
    return name;
}

static bool script_is_running(struct span service)
{
    char path[PATH_MAX];
    const struct unit_name name = unit_name_of(service);
    snprintf(path, sizeof path, SCRIPT_MARKER_FORMAT, name.text);
    return service.size > 0 && access(path, F_OK) == 0;
}

static enum drain_entry entry_of(const struct script_drains *drains, struct span service)
{
    const struct maintenance_entry *entry = maintenance_find(drains->maintenance, service);
    if (!entry)
        return DRAIN_ENTRY_NONE;
    return strcmp(entry->reason, RPC_MAINTENANCE_TERMINATING) == 0 ? DRAIN_ENTRY_TEMPORARY
                                                                   : DRAIN_ENTRY_OF_OPERATOR;
}

static enum drain_step next_step(const struct script_drains *drains, enum drain_event event,
                                 struct span service)
{
    return script_drain_step(event, entry_of(drains, service), script_is_running(service));
}

static void adopt(struct script_drains *drains, struct span service)
{
    const struct unit_name name = unit_name_of(service);
    if (!text_map_set(&drains->adopted, span_text(name.text), SPAN_EMPTY))
        return;
    maintenance_restore_turn(drains->maintenance, service);
    loop_timer_set(&drains->timer, loop_now() + POLL_INTERVAL_NS);
}

void script_drains_end_maintenance(struct script_drains *drains, struct span service,
                                   node_done *done, void *context)
{
    const struct unit_name name = unit_name_of(service);
    enum drain_step step = next_step(drains, DRAIN_END_REQUESTED, service);
    if (step == DRAIN_ADOPT) {
        adopt(drains, service);
        done(context, false, 0,
             span_text("the release script is still running, and the service stays drained until "
                       "it has finished"));
        return;
    }
    text_map_remove(&drains->adopted, span_text(name.text));
    if (step == DRAIN_END) {
        maintenance_endings_begin(drains->endings, service, done, context);
        return;
    }
    maintenance_set(drains->maintenance, service, false, SPAN_EMPTY, done, context);
    if (step == DRAIN_REPLACE) {
        const struct maintenance_config *config = &drains->maintenance->config;
        adopt(drains, span_text(name.text));
        config->publish(config->context, NULL, NULL);
    }
}

static void ignore_result(void *context, bool succeeded, uint32_t count, struct span error)
{
    (void)context, (void)succeeded, (void)count, (void)error;
}

static void end_finished_drains(void *context)
{
    struct script_drains *drains = context;
    for (size_t i = drains->adopted.count; i-- > 0;) {
        const struct unit_name name = unit_name_of(span_text(drains->adopted.pairs[i].key));
        struct span service = span_text(name.text);
        enum drain_step step = next_step(drains, DRAIN_POLLED, service);
        if (step == DRAIN_WAIT)
            loop_timer_set(&drains->timer, loop_now() + POLL_INTERVAL_NS);
        else if (step == DRAIN_END)
            script_drains_end_maintenance(drains, service, ignore_result, NULL);
        else
            text_map_remove(&drains->adopted, service);
    }
}

bool script_drains_init(struct script_drains *drains, struct loop *loop,
                        struct maintenance_endings *endings)
{
    const struct service_catalog *catalog = checks_catalog(*endings->checks);
    *drains = (struct script_drains){.maintenance = endings->maintenance, .endings = endings};
    if (!loop_timer_init(&drains->timer, loop, end_finished_drains, drains))
        return false;
    for (size_t i = 0; i < catalog->service_count; i++)
        if (next_step(drains, DRAIN_AGENT_STARTS, span_text(catalog->services[i].name)) ==
            DRAIN_ADOPT)
            adopt(drains, span_text(catalog->services[i].name));
    return true;
}

void script_drains_fini(struct script_drains *drains)
{
    loop_timer_fini(&drains->timer);
    text_map_fini(&drains->adopted);
}
