/* Only the agent that runs a check knows why it fails. Every other member sees the state in the
 * tags, and reports it per service, so that an outage of fifty instances is one finding. */
#include "service_findings.h"

#include "name_list.h"
#include "plural.h"
#include "readable_text.h"
#include "utf8.h"
#include "view_health.h"

#include <stdio.h>

enum {
    SERVICES_MAX = 256, /* services that get findings; tags come from peers and can name any */
    TEXT_SIZE_MAX = 2048,
    REMOTE_TEXT_SIZE_MAX = 200,
};

/* --- this agent's checks --- */

static void find_failing_check(const struct diagnose_input *input, const struct check_status *check,
                               struct findings *findings)
{
    struct finding *finding =
        findings_add(findings, FINDING_CHECK_FAILING, false, unix_time_of(check->since),
                     (struct finding_members){&input->node_name, 1, 1}, "%s is failing: %s%s%s",
                     check->title, check->reason, *check->output ? ": " : "", check->output);
    if (!finding)
        return;
    size_t size = strlen(finding->what);
    size_t shared = strlen(check->title) + strlen(" is failing: ") + strlen(check->reason);
    finding->private_size = size > shared ? size - shared : 0; /* the check's output */
    finding_set_subject(finding, span_text(check->service ? check->service : ""));
    finding_set_reason(finding, span_text(check->reason));
    snprintf(finding->check, sizeof finding->check, "%s", check->title);
}

/* A service is expected to be stopped during maintenance, so its checks are expected to fail. */
static bool is_in_maintenance(const struct diagnose_input *input, const struct check_status *check)
{
    struct member_view self;
    struct service service;
    if (!serf_find_member(input->serf, input->node_name, &self))
        return false;
    struct member_health health = member_health_of_view(&self);
    return health.state == HEALTH_MAINTENANCE ||
           (member_health_find_service(&health, span_text(check->service), &service) &&
            service.state == HEALTH_MAINTENANCE);
}

/* A service that is down refuses connections too, which is not a second problem. */
static bool is_a_consequence(const struct local_services *local, const struct check_status *check)
{
    return check->service && strcmp(check->name, PUBLISHED_ADDRESS_CHECK) == 0 &&
           failed_check_of(local, span_text(check->service)) != check;
}

void check_append_reason(struct buffer *text, const struct check_status *check)
{
    if (!check->service)
        buffer_printf(text, "machine check \"%s\": ", check->name);
    else if (strchr(check->title, '"')) /* a service's only check has no name */
        buffer_printf(text, "check \"%s\": ", check->name);
    buffer_append_text(text, check->reason);
}

static void write_if_it_fits(struct json_writer *json, const struct buffer *text, size_t size_max)
{
    const struct json_writer before = *json;
    size_t size = json->out->size;
    bool failed = json->out->failed;
    json_write_string(json, utf8_prefix(buffer_span(text), REMOTE_TEXT_SIZE_MAX));
    if (json->out->size <= size_max && !json->out->failed)
        return;
    *json = before;
    buffer_truncate(json->out, size);
    json->out->failed = failed;
}

void write_maintenance_reasons(const struct local_services *local, size_t size_max,
                               struct json_writer *json)
{
    BUFFER(text, 2 * TEXT_SIZE_MAX);
    json_begin_array(json);
    for (size_t i = 0; i < local->maintenance_count; i++) {
        const struct maintenance_entry *entry = &local->maintenance[i];
        if (!*entry->reason)
            continue;
        buffer_reset(&text);
        buffer_printf(&text, "%s%s is in maintenance: %s", entry->service ? "Service " : "Machine",
                      entry->service ? entry->service : "", entry->reason);
        write_if_it_fits(json, &text, size_max);
    }
    json_end_array(json);
}

/* --- the tags of all members --- */

static struct name_list members_in(const struct service_count *service, enum instance_state state)
{
    struct name_list list = {};
    for (size_t i = 0; service->counts[state] > 0 && i < service->instance_count; i++)
        if (service->instances[i].state == state)
            add_name(&list, service->instances[i].member);
    return list;
}

/* Appends "web-1" or "3 members". */
static void append_members(struct buffer *text, const struct name_list *list)
{
    if (list->total == 1)
        buffer_append_span(text, list->names[0]);
    else
        buffer_printf(text, "%u members", list->total);
}

static void append_expectation(struct buffer *text, const struct service_count *service)
{
    if (service->expected > 0)
        buffer_printf(text, "; expected %u", service->expected);
}

static void find_failing_service(const struct diagnose_input *input,
                                 const struct service_count *service, struct findings *findings)
{
    const struct name_list failing = members_in(service, INSTANCE_UNHEALTHY);
    const struct check_status *check = failed_check_of(&input->local.services, service->name);
    uint32_t healthy = service->counts[INSTANCE_HEALTHY];
    BUFFER(text, TEXT_SIZE_MAX);
    append_members(&text, &failing);
    buffer_printf(&text, "; %u of %u %s healthy", healthy, service->total,
                  plural(service->total, "instance is", "instances are"));
    append_expectation(&text, service);
    bool is_urgent = service_level(input->census, service) == LEVEL_URGENT;
    struct finding *finding = findings_add(findings, FINDING_SERVICE_FAILING, is_urgent, 0,
                                           members_of(&failing), "Service %.*s is failing on %s",
                                           SPAN_PRINT(service->name), buffer_text(&text));
    finding_set_subject(finding, service->name);
    if (!check || !finding || !finding_names_member(finding, input->node_name))
        return;
    buffer_reset(&text);
    if (failing.total > 1) /* the others may have other reasons */
        buffer_printf(&text, "%.*s: ", SPAN_PRINT(input->node_name));
    check_append_reason(&text, check);
    finding_set_reason(finding, buffer_span(&text));
}

/* No instance is healthy, although no check is known to fail. */
static void find_missing_service(const struct service_count *service, struct findings *findings)
{
    static const char *const verbs[INSTANCE_STATES][2] = {
        [INSTANCE_DOWN] = {"failed", "failed"},
        [INSTANCE_UNREACHABLE] = {"is unreachable", "are unreachable"},
        [INSTANCE_LEFT] = {"left the cluster", "left the cluster"},
        [INSTANCE_STARTING] = {"is still starting", "are still starting"},
        [INSTANCE_STANDBY] = {"is on standby", "are on standby"},
        [INSTANCE_MAINTENANCE] = {"is in maintenance", "are in maintenance"},
    };
    struct name_list all = {};
    uint32_t total = 0;
    BUFFER(text, TEXT_SIZE_MAX);
    for (enum instance_state state = 0; state < INSTANCE_STATES; state++) {
        if (!verbs[state][0] || service->counts[state] == 0 ||
            (state == INSTANCE_MAINTENANCE && service->expected == 0))
            continue;
        const struct name_list list = members_in(service, state);
        buffer_append_text(&text, text.size > 0 ? ", " : "");
        append_members(&text, &list);
        buffer_printf(&text, " %s", verbs[state][list.total > 1]);
        for (size_t i = 0; i < list.count; i++)
            add_name(&all, list.names[i]);
        total += list.total;
    }
    all.total = total;
    buffer_append_text(&text, total == 0 ? "no live member declares it" : "");
    append_expectation(&text, service);
    struct finding *finding = findings_add(
        findings, FINDING_SERVICE_DOWN, true, unix_time_of(service->down_since), members_of(&all),
        "Service %.*s has no healthy instance: %s", SPAN_PRINT(service->name), buffer_text(&text));
    finding_set_subject(finding, service->name);
    if (finding && service->counts[INSTANCE_UNREACHABLE] > 0)
        finding->fix = "Check the network between this agent and those members for packet loss.";
    else if (finding && service->counts[INSTANCE_STANDBY] + service->counts[INSTANCE_STARTING] > 0)
        finding->fix = "No instance passes its checks. The log of each member has the results.";
    else if (finding && service->expected > 0)
        finding->fix = "Start an instance, or end its maintenance. If the name is wrong or the "
                       "service is meant to be gone, correct `expect_services` and reload.";
}

/* Some instances are healthy and no check fails, but there are fewer than expected. */
static void find_shortage(const struct service_count *service, struct findings *findings)
{
    const struct name_list failed = members_in(service, INSTANCE_DOWN);
    uint32_t healthy = service->counts[INSTANCE_HEALTHY];
    struct finding *finding =
        findings_add(findings, FINDING_SERVICE_FAILING, false, unix_time_of(service->short_since),
                     members_of(&failed), "Service %.*s has %u healthy %s; expected %u",
                     SPAN_PRINT(service->name), healthy, plural(healthy, "instance", "instances"),
                     service->expected);
    finding_set_subject(finding, service->name);
    if (finding)
        finding->fix = "Start more instances, or lower the number in `expect_services` and reload.";
}

static bool has_lasted(const struct service_census *census, uint64_t since)
{
    return since > 0 && census->taken - since >= SERVICE_DOWN_NS;
}

/* Only this agent knows the reason for one of its services. A machine's is also in its tags. */
static struct span maintenance_reason(const struct diagnose_input *input, struct span member,
                                      struct span service)
{
    const struct local_services *local = &input->local.services;
    struct member_view view;
    for (size_t i = 0; span_equal(member, input->node_name) && i < local->maintenance_count; i++)
        if (service_name_equal(span_text(local->maintenance[i].service), service))
            return span_text(local->maintenance[i].reason);
    if (service.size > 0 || !serf_find_member(input->serf, member, &view))
        return SPAN_EMPTY;
    struct span reason = member_health_of_view(&view).maintenance_reason;
    return span_equal_text(reason, MAINTENANCE_NO_REASON) ? SPAN_EMPTY : reason;
}

/* `service` may be the machines. A machine in maintenance is not reported again for each service. */
static void find_maintenance(const struct diagnose_input *input,
                             const struct service_count *service, struct findings *findings)
{
    struct name_list paused = {};
    BUFFER(text, TEXT_SIZE_MAX);
    for (size_t i = 0; i < service->instance_count; i++)
        if (service->instances[i].state == INSTANCE_MAINTENANCE &&
            (service->name.size == 0 || !service->instances[i].machine_in_maintenance))
            add_name(&paused, service->instances[i].member);
    if (paused.total == 0)
        return;
    struct span reason =
        paused.total == 1 ? maintenance_reason(input, paused.names[0], service->name) : SPAN_EMPTY;
    if (service->name.size > 0)
        buffer_printf(&text, "Service %.*s is in maintenance on ", SPAN_PRINT(service->name));
    append_members(&text, &paused);
    if (service->name.size == 0)
        buffer_printf(&text, " %s in maintenance", plural(paused.total, "is", "are"));
    buffer_append_text(&text, reason.size > 0 ? ": " : "");
    buffer_append_readable(&text, reason);
    struct finding *finding = findings_add(findings, FINDING_MAINTENANCE, false, 0,
                                           members_of(&paused), "%s", buffer_text(&text));
    finding_set_subject(finding, service->name);
    finding_set_reason(finding, reason);
}

/* This agent's own `health` check has a finding of its own, with the reason. */
static void find_failing_machines(const struct diagnose_input *input, struct findings *findings)
{
    const struct service_count *machines = &input->census->machines;
    bool has_own = failed_check_of(&input->local.services, SPAN_EMPTY) != NULL;
    struct name_list failing = {};
    BUFFER(text, TEXT_SIZE_MAX);
    for (size_t i = 0; i < machines->instance_count; i++)
        if (machines->instances[i].state == INSTANCE_UNHEALTHY &&
            !(has_own && span_equal(machines->instances[i].member, input->node_name)))
            add_name(&failing, machines->instances[i].member);
    if (failing.total == 0)
        return;
    append_members(&text, &failing);
    struct finding *finding =
        findings_add(findings, FINDING_CHECK_FAILING, false, 0, members_of(&failing),
                     "The health check is failing on %s", buffer_text(&text));
    if (finding)
        finding->fix = "Run `serf status` there to see the reason and the check's output.";
}

enum status_level service_level(const struct service_census *census,
                                const struct service_count *service)
{
    if (service->condition != SERVICE_DOWN)
        return service->condition == SERVICE_HEALTHY ? LEVEL_HEALTHY : LEVEL_WARNING;
    if (service->counts[INSTANCE_UNHEALTHY] > 0 || has_lasted(census, service->down_since))
        return LEVEL_URGENT;
    return service->counts[INSTANCE_STARTING] > 0 ? LEVEL_UNKNOWN : LEVEL_WARNING;
}

void find_service_problems(const struct diagnose_input *input, struct findings *findings)
{
    const struct service_census *census = input->census;
    for (size_t i = 0; i < input->local.services.check_count; i++) {
        const struct check_status *check = &input->local.services.checks[i];
        if (check_is_a_problem(check) && !is_in_maintenance(input, check) &&
            !is_a_consequence(&input->local.services, check))
            find_failing_check(input, check, findings);
    }
    for (size_t i = 0, reported = 0; i < census->service_count && reported < SERVICES_MAX; i++) {
        const struct service_count *service = &census->services[i];
        size_t before = findings->count;
        if (service->counts[INSTANCE_UNHEALTHY] > 0)
            find_failing_service(input, service, findings);
        else if (has_lasted(census, service->down_since))
            find_missing_service(service, findings);
        else if (has_lasted(census, service->short_since))
            find_shortage(service, findings);
        find_maintenance(input, service, findings);
        reported += findings->count > before;
    }
    find_failing_machines(input, findings);
    find_maintenance(input, &census->machines, findings);
}
