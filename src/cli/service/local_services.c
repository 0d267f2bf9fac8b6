/* Fetches and interprets the agent's "services" report. */
#include "local_services.h"

#include "duration.h"
#include "json_tree.h"
#include "loop.h"
#include "service_tags.h"

#include <poll.h>
#include <strings.h>

enum { POLL_INTERVAL_MS = 200 };

json_t *local_services_fetch(struct rpc_client *client, struct buffer *error)
{
    const struct rpc_report request = {.name = span_text("services")};
    struct rpc_report_response response;
    if (!client_call(client, RPC_REPORT, &request, RPC_ANSWER_TIMEOUT_NS,
                     &rpc_report_response_structure, &response, error)) {
        if (rpc_client_failure(client) != RPC_CLIENT_TIMED_OUT)
            buffer_append_text(error, "; maintenance mode requires a cserf agent");
        return NULL;
    }
    json_t *report = json_tree_parse(response.report);
    if (!report)
        buffer_append_text(error, "malformed response");
    return report;
}

const char *local_services_text(const json_t *entry, const char *key)
{
    const char *text = json_string_value(json_object_get(entry, key));
    return text ? text : "";
}

static bool belongs_to(const json_t *entry, const char *service)
{
    return service_name_equal(span_text(local_services_text(entry, "service")), span_text(service));
}

const json_t *local_services_maintenance(const json_t *report, const char *service)
{
    const json_t *entry;
    size_t i;
    json_array_foreach (json_object_get(report, "maintenance"), i, entry)
        if (belongs_to(entry, service))
            return entry;
    return NULL;
}

/* A check that has no result yet has no reason either. */
static bool means_standby(const json_t *check)
{
    return json_is_true(json_object_get(check, "discovery_only")) &&
           *local_services_text(check, "reason");
}

bool local_services_is_standby(const json_t *report, const char *service)
{
    const json_t *check;
    size_t i;
    json_array_foreach (json_object_get(report, "checks"), i, check)
        if (belongs_to(check, service) && means_standby(check))
            return true;
    return false;
}

bool local_services_is_pending(const json_t *report, const char *service)
{
    const json_t *check;
    size_t i;
    json_array_foreach (json_object_get(report, "checks"), i, check)
        if (belongs_to(check, service) && json_is_true(json_object_get(check, "pending")))
            return true;
    return false;
}

bool local_services_is_failing(const json_t *report, const char *service)
{
    const json_t *check;
    size_t i;
    json_array_foreach (json_object_get(report, "checks"), i, check)
        if (belongs_to(check, service) && *local_services_text(check, "reason"))
            return true;
    return false;
}

/* The check with the name `ignored` may be failing. */
static bool is_healthy(const json_t *report, const struct health_wait *wait, const char *ignored,
                       struct buffer *error)
{
    const char *service = wait->service;
    const json_t *check;
    size_t i;
    if (local_services_maintenance(report, NULL))
        return buffer_refuse(error, "the machine is in maintenance");
    if (local_services_maintenance(report, service))
        return buffer_refuse(error, "the service is in maintenance");
    json_array_foreach (json_object_get(report, "checks"), i, check) {
        const char *name = local_services_text(check, "name");
        const char *owner = local_services_text(check, "service");
        const char *reason = local_services_text(check, "reason");
        const char *output = wait->hides_output ? "" : local_services_text(check, "output");
        bool counts =
            *owner ? !service || belongs_to(check, service) : strcasecmp(name, HEALTH_TAG) == 0;
        if (!counts || strcmp(name, ignored) == 0 ||
            (wait->accepts_standby && means_standby(check)) ||
            local_services_maintenance(report, owner) ||
            strcmp(local_services_text(check, "state"), "passing") == 0)
            continue;
        return buffer_refuse(error, "check \"%s\"%s%s: %s%s%s", name, *owner ? " of service " : "",
                             owner, *reason ? reason : "no result yet", *output ? ": " : "",
                             output);
    }
    return true;
}

bool local_services_is_healthy(const json_t *report, const char *service, struct buffer *error)
{
    return is_healthy(report, &(struct health_wait){.service = service}, "", error);
}

bool local_services_wait(struct rpc_client *client, const struct health_wait *wait,
                         struct buffer *error)
{
    for (uint64_t deadline = loop_now() + (uint64_t)wait->timeout;;) {
        SCOPED(json_decrefp) json_t *report = local_services_fetch(client, error);
        if (!report)
            return false;
        if (is_healthy(report, wait, CURRENT_RELEASE_CHECK, error))
            return true;
        if (loop_now() >= deadline) {
            buffer_append_text(
                error,
                "; if it needs longer to start, raise -wait of serf maint or serf setup service");
            return buffer_introduce(error, 0,
                                    "not healthy after %s: ", DURATION_TEXT(wait->timeout));
        }
        buffer_reset(error);
        poll(NULL, 0, POLL_INTERVAL_MS);
    }
}
