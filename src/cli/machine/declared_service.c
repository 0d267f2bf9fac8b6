/* Declares and removes a service, and the drain at shutdown that goes with the first and last one. */
#include "declared_service.h"

#include "local_services.h"
#include "loop.h"
#include "release_version.h"
#include "root_owned.h"
#include "service_instance.h"
#include "words.h"

#include <glob.h>
#include <unistd.h>

#define DRAIN_UNIT       "serf-drain.service"
#define DRAIN_ORDER_FILE "/etc/systemd/system/service.d/serf-drain.conf"
#define SCOPE_ORDER_FILE "/etc/systemd/system/scope.d/serf-drain.conf"
/* This applies to every service of the machine, so it is not a link that could dangle. */
#define DRAIN_ORDER                                                                                \
    "# At shutdown, drain this machine before any service stops.\n[Unit]\nBefore=" DRAIN_UNIT "\n"
/* Containers run in scopes. If systemd stops one before podman-restart.service does, Podman 4.3 keeps
 * restarting it, and the shutdown hangs for 90 s. */
#define SCOPE_ORDER                                                                                \
    "# At shutdown, drain this machine before any container stops.\n[Unit]\nBefore=" DRAIN_UNIT    \
    " podman-restart.service\n"

#define MAINT(setup, name, options)                                                                \
    FORMATTED("%s/bin/serf maint -rpc-addr=" AGENT_ADDRESS " -service=%s %s", (setup)->prefix,     \
              name, options)

#define FIRST_RESULT_NS (30 * NANOSECONDS_PER_S)
#define DRAIN_NS        (5 * NANOSECONDS_PER_S)

bool unit_options_plan(struct setup *setup, const char *path, const char *options)
{
    BUFFER(text, CHANGE_FILE_SIZE_MAX);
    if (options &&
        !only_root_can_change(access(path, F_OK) == 0 ? path : CONFIG_DIRECTORY, setup->error))
        return buffer_introduce(setup->error, 0, "%s decides what root runs, but ", path);
    if (options &&
        !buffer_printf(&text, "# See \"serf help setup\" for these options.\nOPTIONS=%s\n",
                       options))
        return buffer_refuse(setup->error, "the options are too long for %s", path);
    return change_plan(&setup->change, path, options ? buffer_text(&text) : NULL, S_IFREG | 0600,
                       0);
}

/* A second declaration would replace one of the two, and a second handler would deploy twice. */
static bool refuse_duplicates(struct setup *setup, const char *name, const char *query)
{
    struct span origin;
    const char *key;
    json_t *value;
    size_t i;
    SCOPED(json_decrefp) json_t *services = installed_agent_setting(setup, "services", &origin);
    json_object_foreach (services, key, value)
        if (service_name_equal(span_text(key), span_text(name)))
            return buffer_refuse(setup->error,
                                 "another file declares the service %s; remove it from there first "
                                 "(services come from %.*s)",
                                 name, SPAN_PRINT(origin));
    SCOPED(json_decrefp)
    json_t *handlers = installed_agent_setting(setup, "event_handlers", &origin);
    json_array_foreach (handlers, i, value) {
        struct span spec = span_text(json_string_value(value));
        for (struct span events = take_field(&spec, "="); query && events.size > 0;)
            if (span_equal_text(take_field(&events, ", "), query))
                return buffer_refuse(setup->error,
                                     "another file has a handler for %s; remove it from there "
                                     "first (handlers come from %.*s)",
                                     query, SPAN_PRINT(origin));
    }
    return true;
}

static bool plan_drain(struct machine_change *change, bool wanted)
{
    if (!change_plan(change, DRAIN_ORDER_FILE, wanted ? DRAIN_ORDER : NULL, S_IFREG | 0644, 0))
        return false;
    return change_plan(change, SCOPE_ORDER_FILE, wanted ? SCOPE_ORDER : NULL, S_IFREG | 0644, 0);
}

bool declared_service_plan(struct setup *setup, const char *path, const char *name,
                           json_t *definition, const char *handler)
{
    const char *query = FORMATTED("query:" DEPLOY_QUERY_PREFIX "%s", name);
    SCOPED(json_decrefp) json_t *settings = json_pack("{s:{s:o}}", "services", name, definition);
    if (handler)
        json_object_set_new(settings, "event_handlers", json_pack("[s++]", query, "=", handler));
    if (!installed_agent_require(setup) || !installed_agent_check(setup, path) ||
        !refuse_duplicates(setup, name, handler ? query : NULL))
        return false;
    if (!installed_agent_plan(setup, path, settings))
        return false;
    if (!installed_agent_check(setup, NULL))
        return false;
    return plan_drain(&setup->change, true);
}

/* Returns false only if the agent does not answer. */
static bool await_result(struct setup *setup, const char *name, bool is_known_to_work,
                         struct buffer *problem)
{
    for (uint64_t deadline = loop_now() + FIRST_RESULT_NS;;) {
        SCOPED(json_decrefp) json_t *report = local_services_fetch(setup->client, setup->error);
        if (!report)
            return false;
        bool is_pending = local_services_is_pending(report, name);
        bool may_be_stale = is_known_to_work && local_services_is_failing(report, name);
        if ((is_pending || may_be_stale) && change_pause(deadline))
            continue;
        if (is_pending) {
            buffer_append_text(problem, "its check has not finished");
            return true;
        }
        if (may_be_stale)
            buffer_append_text(problem, "its last result, which may predate this command, is: ");
        local_services_is_healthy(report, name, problem);
        return true;
    }
}

bool declared_service_load(struct setup *setup, const char *path, const char *name,
                           bool is_known_to_work, struct buffer *problem)
{
    bool changed = change_is_planned(&setup->change, path);
    bool was_healthy = eligible_for_work(instance_fitness(setup->self, name));
    if (!change_start_unit(&setup->change, DRAIN_UNIT, false))
        return false;
    if ((changed || !installed_agent_has_service(setup, name)) &&
        !installed_agent_reload(setup, name, true))
        return false;
    if (!await_result(setup, name, is_known_to_work, problem))
        return false;
    return problem->size == 0 || !changed || !was_healthy ||
           buffer_refuse(setup->error, "%s was healthy, but is not with the new settings: %s", name,
                         buffer_text(problem));
}

static bool has_other_services(const char *path)
{
    glob_t files = {};
    glob(CONFIG_DIRECTORY "/service-*.json", 0, NULL, &files);
    glob(CONFIG_DIRECTORY "/proxy-*.json", GLOB_APPEND, NULL, &files);
    bool found = files.gl_pathc > (access(path, F_OK) == 0 ? 1u : 0u);
    globfree(&files);
    return found;
}

/* A deploy's handler may have ended the drain already, and the agent then refuses the command. */
static bool end_drain(struct setup *setup, const char *name, const char *command)
{
    if (change_run(&setup->change, command, NULL))
        return true;
    SCOPED(json_decrefp) json_t *report = local_services_fetch(setup->client, IGNORED_ERROR);
    if (!report || local_services_maintenance(report, name))
        return false;
    buffer_reset(setup->error);
    return true;
}

static bool is_drain(const json_t *maintenance)
{
    return strcmp(local_services_text(maintenance, "reason"), RPC_MAINTENANCE_TERMINATING) == 0;
}

/* A removal that was killed may have left its drain, which would apply to the next such service. */
static bool remove_unpublished(struct setup *setup, const char *name)
{
    if (!change_apply(&setup->change))
        return false;
    if (!setup->self)
        return true;
    SCOPED(json_decrefp) json_t *report = local_services_fetch(setup->client, IGNORED_ERROR);
    const json_t *entry = local_services_maintenance(report, name);
    if (!entry || !is_drain(entry))
        return true;
    return end_drain(setup, name, MAINT(setup, name, "-disable"));
}

static bool remove_drained(struct setup *setup, const char *name)
{
    struct machine_change *change = &setup->change;
    SCOPED(json_decrefp) json_t *report = local_services_fetch(setup->client, setup->error);
    const json_t *entry = local_services_maintenance(report, name);
    /* An operator's maintenance stays, as it does when any other service is removed. */
    const char *end = entry && !is_drain(entry) ? NULL : MAINT(setup, name, "-disable");
    printf("Draining %s\n", name);
    if (!report ||
        !change_run(change, MAINT(setup, name, "-enable -reason=" RPC_MAINTENANCE_TERMINATING),
                    end))
        return false;
    for (uint64_t deadline = loop_now() + DRAIN_NS; change_pause(deadline);)
        continue;
    if (!change_apply(change))
        return false;
    if (!installed_agent_reload(setup, name, false))
        return false;
    return end_drain(setup, name, end);
}

bool declared_service_plan_removal(struct setup *setup, const char *path, const char *name)
{
    struct machine_change *change = &setup->change;
    bool is_last = !has_other_services(path);
    struct span typed = span_text(setup->options->name);
    if (access(path, F_OK) != 0 && span_ends_with(typed, "-proxy")) { /* as serf status shows it */
        typed.size -= strlen("-proxy");
        if (access(FORMATTED(CONFIG_DIRECTORY "/proxy-%.*s.json", SPAN_PRINT(typed)), F_OK) == 0)
            return buffer_refuse(setup->error,
                                 "to remove that proxy, run \"sudo serf setup proxy -remove %.*s\"",
                                 SPAN_PRINT(typed));
    }
    if (!change_plan(change, path, NULL, 0, 0) || !installed_agent_check(setup, path) ||
        !refuse_duplicates(setup, name, NULL))
        return false;
    if (change->file_count == 0)
        return buffer_printf(&setup->report,
                             "%s is not set up on this machine, so there is nothing to remove.\n",
                             name);
    bool is_running = system_succeeds("systemctl is-active serf.service");
    if ((is_running && !installed_agent_require(setup)) || (is_last && !plan_drain(change, false)))
        return false;
    return buffer_printf(&setup->report, "%s has been removed from this machine.\n", name);
}

bool declared_service_apply_removal(struct setup *setup, const char *path, const char *name)
{
    struct machine_change *change = &setup->change;
    if (change->file_count == 0)
        return true;
    bool is_last = !has_other_services(path);
    bool is_published = setup->self && installed_agent_has_service(setup, name);
    if (is_published && !remove_drained(setup, name))
        return false;
    if (!is_published && !remove_unpublished(setup, name))
        return false;
    return !is_last || change_disable_unit(change, DRAIN_UNIT);
}

bool declared_service_remove(struct setup *setup, const char *path, const char *name)
{
    if (!declared_service_plan_removal(setup, path, name))
        return false;
    return declared_service_apply_removal(setup, path, name);
}
