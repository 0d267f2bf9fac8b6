/* The checks that the agent adds to a service (enum check_role): that clients can reach its published
 * address, and that it has not missed a deploy. Most of their runs need no connection. */
#include "checks_internal.h"

#include "deploy_stamp.h"
#include "listener_place.h"
#include "socket_address.h"

#include <stdio.h>
#include <unistd.h>

constexpr uint64_t UNKNOWN_RETRY_NS = 200 * NANOSECONDS_PER_MS; /* for a release's unknown state */

/* --- the published address --- */

static struct endpoint published_address(const struct check *check)
{
    const struct checks_config *config = &check->checks->config;
    struct endpoint address = config->addresses(config->context).advertised;
    address.port = check->spec->port;
    return address;
}

static bool has_http_check_on_port(const struct check *check)
{
    const struct checks *checks = check->checks;
    for (size_t i = 0; i < checks->catalog.check_count; i++) {
        const struct check_spec *spec = &checks->catalog.checks[i].spec;
        if ((spec->kind == CHECK_HTTP || spec->kind == CHECK_HTTPS) &&
            spec->port == check->spec->port &&
            check_belongs_to(&checks->statuses[i], check->status->service))
            return true;
    }
    return false;
}

/* A web server does not mind unused connections, and only they reveal a new firewall rule. */
bool check_address_is_proven(struct check *check)
{
    const struct checks_config *config = &check->checks->config;
    if (has_http_check_on_port(check))
        return false;
    return address_proof_renew(&check->address_proof, published_address(check),
                               config->addresses(config->context).bound);
}

/* Returns whether there is nothing for a connection to confirm. Once the check has failed, the server's
 * exit is no reason to publish it again. */
bool check_listener_is_in_place(struct check *check)
{
    struct check_status *status = check->status;
    const struct endpoint published = published_address(check);
    struct endpoint actual;
    enum listener_place place =
        listener_place_find(&check->checks->catalog, status->service, published, &actual);
    if (place != LISTENER_MISPLACED)
        return place != LISTENER_UNSEEN || !check_is_a_problem(status);
    if (address_proof_renew(&check->address_proof, published, actual))
        return true;
    if (status->passing) { /* It is not published unless the connection succeeds. */
        status->passing = status->has_result = false;
        status->reason = "";
        status->since = loop_now();
    }
    return false;
}

static void on_address_result(void *context, const struct check_result *result)
{
    struct check *check = context;
    const struct endpoint address = published_address(check);
    check->address_proof.has_connected = result->passed;
    BUFFER(reason, CHECK_TEXT_SIZE_MAX);
    buffer_printf(&reason,
                  "%s; make the service listen on %s or on all addresses, not only on loopback; "
                  "if it has no clients, declare it without a port",
                  result->reason, ENDPOINT_TEXT(&address));
    check_take_result(
        check, &(struct check_result){.passed = result->passed, .reason = buffer_text(&reason)});
}

struct network_check *check_start_address_run(struct check *check, struct buffer *error)
{
    const struct endpoint address = published_address(check);
    char host[ADDRESS_TEXT_SIZE];
    struct check_spec spec = *check->spec;
    endpoint_address_text(&address, host);
    spec.host = host;
    return network_check_start(check->checks->config.loop, &spec, NULL, on_address_result, check,
                               error);
}

/* --- the current release --- */

static void explain_outdated(const char *service, struct buffer *reason)
{
    char options[sizeof CATCH_UP_OPTIONS_FORMAT + SERVICE_NAME_SIZE_MAX];
    snprintf(options, sizeof options, CATCH_UP_OPTIONS_FORMAT, service);
    buffer_printf(reason,
                  "the instance is outdated, because it missed a deploy; run `" CATCH_UP_COMMAND
                  " %s`",
                  service);
    if (access(options, F_OK) == 0)
        buffer_printf(reason, ", or see `journalctl -u " CATCH_UP_UNIT_FORMAT "`", service);
}

void check_run_release(struct check *check)
{
    const struct checks_config *config = &check->checks->config;
    const char *service = check->status->service;
    enum release_state state = config->release_state(config->context, service);
    BUFFER(reason, CHECK_TEXT_SIZE_MAX);
    if (state == RELEASE_UNKNOWN) {
        check->checks->awaits_release = true;
        loop_timer_set(&check->timer, loop_now() + UNKNOWN_RETRY_NS);
        return;
    }
    if (state != RELEASE_CURRENT)
        explain_outdated(service, &reason);
    check->run_began = loop_now();
    check_take_result(check, &(struct check_result){.passed = state == RELEASE_CURRENT,
                                                    .reason = buffer_text(&reason)});
}

void checks_notice_release(struct checks *checks, struct span service, enum release_state state)
{
    for (size_t i = 0; i < checks->catalog.check_count; i++) {
        const struct check_status *status = &checks->statuses[i];
        if (checks->items[i]->spec->role == CHECK_CURRENT_RELEASE &&
            service_name_equal(span_text(status->service), service) &&
            (!status->has_result || status->passing != (state == RELEASE_CURRENT)))
            check_run_now(checks->items[i]);
    }
}

bool checks_await_release(const struct checks *checks)
{
    return checks->awaits_release;
}

void checks_notice_join(struct checks *checks)
{
    checks->awaits_release = false;
    for (size_t i = 0; i < checks->catalog.check_count; i++)
        if (checks->items[i]->spec->role == CHECK_CURRENT_RELEASE &&
            !checks->statuses[i].has_result)
            check_run_release(checks->items[i]);
    if (checks->change_due <= loop_now()) {
        loop_timer_cancel(&checks->change_timer);
        checks_report_change(checks);
    }
}
