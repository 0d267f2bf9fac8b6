/* A proxy reports addresses. They are compared with the member list here, at the time of the question,
 * so an instance that has been drained or has died since then is never reported as blocked. */
#include "proxy_findings.h"

#include "name_list.h"
#include "proxy_report.h"
#include "rpc_message.h"
#include "view_health.h"

enum { INSTANCES_NAMED_MAX = 3, TEXT_SIZE_MAX = 2048 };

static const struct service_count *count_of(const struct service_census *census, struct span name)
{
    for (size_t i = 0; i < census->service_count; i++)
        if (service_name_equal(census->services[i].name, name))
            return &census->services[i];
    return NULL;
}

static enum instance_state own_state(const struct diagnose_input *input, const char *service)
{
    const struct service_count *count = count_of(input->census, span_text(service));
    for (size_t i = 0; count && i < count->instance_count; i++)
        if (span_equal(count->instances[i].member, input->node_name))
            return count->instances[i].state;
    return INSTANCE_MISSING;
}

/* The output of a check normally stays on its member. This one is our own, and has no secrets. */
static void find_failing_proxy(const struct diagnose_input *input, const struct check_status *check,
                               struct findings *findings)
{
    struct span reason = span_text(*check->output ? check->output : check->reason);
    span_cut_start(reason, "Error: ", &reason);
    struct finding *finding =
        findings_add(findings, FINDING_PROXY_FAILING, false, unix_time_of(check->since),
                     (struct finding_members){&input->node_name, 1, 1}, "%s on %.*s: %.*s",
                     check->service, SPAN_PRINT(input->node_name), SPAN_PRINT(reason));
    finding_set_subject(finding, span_text(check->service));
}

static bool find_healthy_instance(const struct serf *serf, const struct endpoint *address,
                                  struct member_view *member, struct service *service)
{
    for (uint32_t position = 0; serf_next_member(serf, &position, member);) {
        if (!endpoint_address_equal(&member->endpoint, address) || member->is_suspect)
            continue;
        struct member_health health = member_health_of_view(member);
        while (member_health_next_service(&health, service))
            if (service->port == address->port && fit_for_traffic(service->fitness))
                return true;
    }
    return false;
}

/* It is urgent if the proxy has no healthy instance left. */
static void find_blocked_instances(const struct diagnose_input *input,
                                   const struct check_status *check, struct findings *findings)
{
    struct name_list blocked = {};
    uint64_t since = UINT64_MAX;
    uint32_t healthy = PROXY_SERVERS_MAX;
    BUFFER(text, TEXT_SIZE_MAX);
    for (size_t i = 0; i < check->proxy->server_count; i++) {
        const struct proxy_server *server = &check->proxy->servers[i];
        struct member_view member;
        struct service service;
        if (!server->is_confirmed ||
            !find_healthy_instance(input->serf, &server->address, &member, &service) ||
            !add_name(&blocked, member.name))
            continue;
        const struct service_count *count = count_of(input->census, service.name);
        if (count && count->counts[INSTANCE_HEALTHY] < healthy)
            healthy = count->counts[INSTANCE_HEALTHY];
        if (server->down_since < since)
            since = server->down_since;
        if (blocked.total <= INSTANCES_NAMED_MAX)
            buffer_printf(&text, "%s%.*s at %s", text.size > 0 ? ", " : "", SPAN_PRINT(member.name),
                          ENDPOINT_TEXT(&server->address));
    }
    if (blocked.total == 0)
        return;
    if (blocked.total > INSTANCES_NAMED_MAX)
        buffer_printf(&text, " and %u more", blocked.total - INSTANCES_NAMED_MAX);
    struct finding *finding = findings_add(
        findings, FINDING_PROXY_BLOCKED, blocked.total >= healthy, unix_time_of(since),
        (struct finding_members){&input->node_name, 1, 1}, "%s on %.*s cannot connect to %s",
        check->service, SPAN_PRINT(input->node_name), buffer_text(&text));
    finding_set_subject(finding, span_text(check->service));
}

/* Every machine drains at shutdown, so that says nothing about the operator's intent. */
static bool is_planned_absence(const struct member_health *health, const struct service *service)
{
    return service->state == HEALTH_MAINTENANCE &&
           !span_equal_text(health->maintenance_reason, RPC_MAINTENANCE_TERMINATING);
}

/* An instance that is unhealthy has a finding of its own, and one in maintenance is meant to be away. */
static void find_empty_proxy(const struct diagnose_input *input, const struct check_status *check,
                             struct findings *findings)
{
    struct span name = span_text(check->service);
    struct member_view member;
    bool lacks_port = false;
    if (!check->proxy->is_confirmed_empty || !span_ends_with(name, "-proxy"))
        return;
    name.size -= strlen("-proxy");
    for (uint32_t position = 0; serf_next_member(input->serf, &position, &member);) {
        struct member_health health = member_health_of_view(&member);
        struct service service;
        if (!member_health_find_service(&health, name, &service))
            continue;
        bool is_alive = member.status == STATUS_ALIVE;
        if (service.port != 0 && (is_alive || is_planned_absence(&health, &service)))
            return;
        lacks_port |= is_alive;
    }
    struct finding *finding = findings_add(
        findings, FINDING_PROXY_EMPTY, true, unix_time_of(check->proxy->empty_since),
        (struct finding_members){&input->node_name, 1, 1},
        "%s on %.*s has no servers: no live member declares %.*s%s", check->service,
        SPAN_PRINT(input->node_name), SPAN_PRINT(name), lacks_port ? " with a port" : "");
    finding_set_subject(finding, span_text(check->service));
}

static void find_expired_certificates(const struct diagnose_input *input,
                                      const struct check_status *check, struct findings *findings)
{
    for (size_t i = 0; i < check->proxy->certificate_count; i++) {
        const struct proxy_certificate *certificate = &check->proxy->certificates[i];
        if (!certificate_has_expired(certificate, input->now))
            continue;
        struct finding *finding =
            findings_add(findings, FINDING_CERTIFICATE_EXPIRED, true, certificate->ends,
                         (struct finding_members){&input->node_name, 1, 1},
                         "%s on %.*s serves the expired certificate %s", check->service,
                         SPAN_PRINT(input->node_name), certificate->file);
        finding_set_subject(finding, span_text(check->service));
    }
}

static void find_faulty_disk(const struct diagnose_input *input, const struct check_status *check,
                             struct findings *findings)
{
    const struct finding_members self = {&input->node_name, 1, 1};
    const char *reason = check->proxy->unsaved_reason;
    if (check->proxy->is_stale) {
        struct finding *finding =
            findings_add(findings, FINDING_PROXY_STALE, true, 0, self,
                         "%s on %.*s has a stale list of servers, because its disk does not answer",
                         check->service, SPAN_PRINT(input->node_name));
        finding_set_subject(finding, span_text(check->service));
    } else if (*reason) {
        struct finding *finding =
            findings_add(findings, FINDING_PROXY_UNSAVED, true, 0, self,
                         "%s on %.*s cannot save its list of servers to disk: %s", check->service,
                         SPAN_PRINT(input->node_name), reason);
        finding_set_subject(finding, span_text(check->service));
    }
}

void find_proxy_problems(const struct diagnose_input *input, struct findings *findings)
{
    for (size_t i = 0; i < input->local.services.check_count; i++) {
        const struct check_status *check = &input->local.services.checks[i];
        enum instance_state state =
            check->proxy ? own_state(input, check->service) : INSTANCE_MISSING;
        if (state != INSTANCE_HEALTHY && state != INSTANCE_UNHEALTHY)
            continue;
        if (check_is_a_problem(check)) {
            find_failing_proxy(input, check, findings);
        } else {
            find_blocked_instances(input, check, findings);
            find_faulty_disk(input, check, findings);
            find_empty_proxy(input, check, findings);
            find_expired_certificates(input, check, findings);
        }
    }
}
