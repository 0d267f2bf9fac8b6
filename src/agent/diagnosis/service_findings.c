/* Only the agent that runs a check knows why it fails. Every other member sees the state in the
 * tags, and reports it per service, so that an outage of fifty instances is one finding. */
#include "service_findings.h"

#include "plural.h"
#include "readable_text.h"
#include "service_tags.h"
#include "utf8.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    NAMES_MAX = 64,    /* members that one finding lists by name */
    SERVICES_MAX = 64, /* services that get findings; tags come from peers and can name any */
    TEXT_SIZE_MAX = 2048,
    REMOTE_TEXT_SIZE_MAX = 200,
};

/* --- this agent's checks --- */

static bool has_failed(const struct check_status *check)
{
    return !check->passing && *check->reason;
}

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

struct group {
    struct span names[NAMES_MAX];
    uint32_t count;
};

struct service_tally {
    struct span name;
    struct group failing, in_maintenance;
    uint32_t instances, healthy;
};

struct tally {
    struct group failing_machines, machines_in_maintenance;
    struct span machine_reason; /* of the last machine in maintenance */
    struct service_tally services[SERVICES_MAX];
    size_t service_count;
};

static void add_member(struct group *group, struct span name)
{
    if (group->count < NAMES_MAX)
        group->names[group->count] = name;
    group->count++;
}

static struct finding_members members_of(const struct group *group)
{
    return (struct finding_members){
        group->names, group->count < NAMES_MAX ? group->count : NAMES_MAX, group->count};
}

static struct service_tally *find_service(struct tally *tally, struct span name, bool create)
{
    for (size_t i = 0; i < tally->service_count; i++)
        if (service_name_equal(tally->services[i].name, name))
            return &tally->services[i];
    if (!create || tally->service_count == SERVICES_MAX)
        return NULL;
    tally->services[tally->service_count].name = name;
    return &tally->services[tally->service_count++];
}

static bool has_local_failure(const struct diagnose_input *input, struct span member)
{
    const struct local_services *local = &input->local.services;
    for (size_t i = 0; span_equal(member, input->node_name) && i < local->check_count; i++)
        if (!local->checks[i].service && strcmp(local->checks[i].name, HEALTH_TAG) == 0)
            return has_failed(&local->checks[i]);
    return false;
}

/* The first pass over the members, which finds those that are out of rotation. */
static void count_unhealthy(struct tally *tally, const struct diagnose_input *input,
                            const struct member_view *member)
{
    struct member_health health = member_health_of_meta(true, member->meta);
    struct service service;
    if (health.state == HEALTH_MAINTENANCE) {
        add_member(&tally->machines_in_maintenance, member->name);
        tally->machine_reason = health.maintenance_reason;
        return;
    }
    if (health.state == HEALTH_FAILING && !has_local_failure(input, member->name))
        add_member(&tally->failing_machines, member->name);
    while (member_health_next_service(&health, &service)) {
        struct service_tally *counts =
            service.healthy ? NULL : find_service(tally, service.name, true);
        if (counts)
            add_member(service.state == HEALTH_FAILING ? &counts->failing : &counts->in_maintenance,
                       member->name);
    }
}

/* The second pass, which counts all instances of the services that the first one found. */
static void count_instances(struct tally *tally, const struct member_view *member)
{
    struct member_health health = member_health_of_meta(true, member->meta);
    struct service service;
    while (member_health_next_service(&health, &service)) {
        struct service_tally *counts = find_service(tally, service.name, false);
        if (counts) {
            counts->instances++;
            counts->healthy += service.healthy;
        }
    }
}

/* Appends "web-1" or "3 members". */
static void append_members(struct buffer *text, const struct group *group)
{
    if (group->count == 1)
        buffer_append_span(text, group->names[0]);
    else
        buffer_printf(text, "%u members", group->count);
}

static void append_reason(struct buffer *text, struct span reason)
{
    buffer_append_text(text, reason.size > 0 ? ": " : "");
    buffer_append_readable(text, reason);
}

/* Returns the reason if the group is just this agent, which is the only one that knows it. */
static struct span local_reason(const struct diagnose_input *input, const struct group *group,
                                struct span service)
{
    const struct local_services *local = &input->local.services;
    bool is_local = group->count == 1 && span_equal(group->names[0], input->node_name);
    for (size_t i = 0; is_local && i < local->maintenance_count; i++)
        if (service_name_equal(span_text(local->maintenance[i].service), service))
            return span_text(local->maintenance[i].reason);
    return SPAN_EMPTY;
}

static void find_service_state(const struct diagnose_input *input,
                               const struct service_tally *service, struct findings *findings)
{
    BUFFER(text, TEXT_SIZE_MAX);
    if (service->failing.count > 0) {
        append_members(&text, &service->failing);
        struct finding *finding = findings_add(
            findings, FINDING_SERVICE_FAILING, service->healthy == 0, 0,
            members_of(&service->failing), "Service %.*s is failing on %s; %u of %u %s healthy",
            SPAN_PRINT(service->name), buffer_text(&text), service->healthy, service->instances,
            plural(service->instances, "instance is", "instances are"));
        finding_set_subject(finding, service->name);
    }
    if (service->in_maintenance.count > 0) {
        buffer_reset(&text);
        append_members(&text, &service->in_maintenance);
        struct span reason = local_reason(input, &service->in_maintenance, service->name);
        append_reason(&text, reason);
        struct finding *finding = findings_add(
            findings, FINDING_MAINTENANCE, false, 0, members_of(&service->in_maintenance),
            "Service %.*s is in maintenance on %s", SPAN_PRINT(service->name), buffer_text(&text));
        finding_set_subject(finding, service->name);
        finding_set_reason(finding, reason);
    }
}

static void find_machine_state(const struct diagnose_input *input, const struct tally *tally,
                               struct findings *findings)
{
    const struct group *failing = &tally->failing_machines;
    const struct group *paused = &tally->machines_in_maintenance;
    BUFFER(text, TEXT_SIZE_MAX);
    if (failing->count > 0) {
        append_members(&text, failing);
        findings_add(findings, FINDING_CHECK_FAILING, false, 0, members_of(failing),
                     "The health check is failing on %s", buffer_text(&text));
    }
    if (paused->count == 0)
        return;
    struct span reason = local_reason(input, paused, SPAN_EMPTY);
    if (reason.size == 0 && paused->count == 1 &&
        !span_equal_text(tally->machine_reason, MAINTENANCE_NO_REASON))
        reason = tally->machine_reason;
    buffer_reset(&text);
    append_members(&text, paused);
    buffer_printf(&text, " %s in maintenance", plural(paused->count, "is", "are"));
    append_reason(&text, reason);
    struct finding *finding = findings_add(findings, FINDING_MAINTENANCE, false, 0,
                                           members_of(paused), "%s", buffer_text(&text));
    finding_set_reason(finding, reason);
}

void find_service_problems(const struct diagnose_input *input, struct findings *findings)
{
    struct member_view member;
    for (size_t i = 0; i < input->local.services.check_count; i++)
        if (has_failed(&input->local.services.checks[i]))
            find_failing_check(input, &input->local.services.checks[i], findings);
    struct tally *tally = calloc(1, sizeof *tally);
    if (!tally) {
        findings->incomplete = true;
        return;
    }
    for (uint32_t position = 0; serf_next_member(input->serf, &position, &member);)
        if (member.status == STATUS_ALIVE)
            count_unhealthy(tally, input, &member);
    for (uint32_t position = 0;
         tally->service_count > 0 && serf_next_member(input->serf, &position, &member);)
        if (member.status == STATUS_ALIVE)
            count_instances(tally, &member);
    for (size_t i = 0; i < tally->service_count; i++)
        find_service_state(input, &tally->services[i], findings);
    find_machine_state(input, tally, findings);
    free(tally);
}
