/* Schedules the checks and applies their thresholds. Each check waits one interval after its
 * previous result, so its runs never overlap.
 *
 * A threshold asks for a second opinion before the state changes. With watch_ports, a listener that
 * appears or disappears is that second opinion: the check runs at once, and one result that agrees
 * is enough. The listener alone never changes the state.
 *
 * A rollout's trial runs checks early. The machine's check decides for its other services too, so a
 * failure of such a run only holds up the rollout, and the check keeps the tolerance that it was
 * configured with. */
#include "service_checks.h"

#include "address_proof.h"
#include "check_trial.h"
#include "command_check.h"
#include "deploy_stamp.h"
#include "listener_place.h"
#include "network_check.h"
#include "proxy_report.h"
#include "service_tags.h"
#include "socket_address.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { TEXT_SIZE_MAX = 2048 };

#define COMMAND_RETRY_NS (50 * NANOSECONDS_PER_MS)  /* for a command that has to wait for another */
#define BACKOFF_MIN_NS   (50 * NANOSECONDS_PER_MS)  /* for a service that is not ready yet */
#define DOUBLING_MAX_NS  (800 * NANOSECONDS_PER_MS) /* beyond this, that backoff grows slowly */
#define UNKNOWN_RETRY_NS (200 * NANOSECONDS_PER_MS) /* for a release whose state is unknown */
#define AWAITED_NS       NANOSECONDS_PER_S /* between the runs that a rollout is waiting for */
#define WATCH_NS         (3 * NANOSECONDS_PER_S) /* longer than a rollout's poll interval */

/* Allocated on its own, because timers and runs point to it and it can outlive a reload. */
struct check {
    struct checks *checks;
    const struct check_spec *spec; /* in the catalog */
    struct check_status *status;   /* in checks->statuses */
    struct loop_timer timer;       /* starts the next run */
    struct network_check *network_run;
    struct command_check *command_run;
    bool has_passed;           /* the success threshold applies only after the first pass */
    bool untagged;             /* a check of the machine that a reload added has no result yet */
    unsigned opposite_results; /* consecutive results that differ from the state */
    bool expects_failure;      /* a listener has disappeared; lasts for one result */
    bool expects_pass;         /* after a new listener or a restart, until the check is passing */
    uint64_t backoff;          /* the next delay between runs while it expects a pass */
    uint64_t run_due;          /* when the next run would begin without a rollout */
    uint64_t run_began;
    uint64_t failed_at; /* see struct check_evidence */
    struct check_trial trial;
    uint64_t watched_until; /* by a rollout */
    bool failed_early_run;  /* the last run failed, and did not count toward the threshold */
    bool owes_warning; /* it began to fail during a deploy's turn, and has not been warned about */
    struct buffer title, reason, output;
    struct proxy_report proxy;
    struct address_proof address_proof;
    struct endpoint last_address; /* see struct http_call_config */
};

struct checks {
    struct checks_config config;
    struct service_catalog catalog;
    struct check **items; /* these two arrays parallel catalog.checks */
    struct check_status *statuses;
    struct command_runner *commands;
    struct port_watch *ports; /* NULL without watch_ports */
    struct loop_timer change_timer;
    uint64_t change_due;    /* of that timer, or TIMER_NEVER */
    uint64_t limiter_clock; /* advances by one interval per change, and never lags behind now */
    bool awaits_release;    /* a release check has found the state unknown */
};

static bool belongs_to(const struct check_status *status, const char *service)
{
    return status->service && service
               ? service_name_equal(span_text(status->service), span_text(service))
               : !status->service && !service;
}

/* --- reporting changes --- */

static void schedule_change(struct checks *checks, bool rate_limited)
{
    const uint64_t allowance = (CHECK_CHANGE_BURST - 1) * CHECK_CHANGE_INTERVAL_NS;
    uint64_t due = loop_now();
    if (rate_limited && checks->change_due != TIMER_NEVER)
        return;
    if (rate_limited) {
        if (checks->limiter_clock < due)
            checks->limiter_clock = due;
        if (checks->limiter_clock > due + allowance)
            due = checks->limiter_clock - allowance;
        checks->limiter_clock += CHECK_CHANGE_INTERVAL_NS;
    }
    checks->change_due = due;
    loop_timer_set(&checks->change_timer, due);
}

static void on_change_due(void *context)
{
    struct checks *checks = context;
    checks->change_due = TIMER_NEVER;
    checks->config.changed(checks->config.context);
}

/* --- results --- */

static void remember_failure(struct check *check, const struct check_result *result)
{
    buffer_reset(&check->reason);
    buffer_reset(&check->output);
    buffer_append_text(&check->reason, result->reason);
    check_append_excerpt(&check->output, check->spec, result->output);
    check->status->reason = buffer_text(&check->reason);
    check->status->output = buffer_text(&check->output);
    check->status->failures++;
}

static void remember_proxy_report(struct check *check, const struct check_result *result)
{
    bool is_proxy = check->status->service &&
                    span_starts_with(span_text(check->spec->command), PROXY_CHECK_PREFIX);
    check->status->proxy = is_proxy ? &check->proxy : NULL;
    if (is_proxy && result->passed)
        proxy_report_update(&check->proxy, result->output, loop_now());
}

static void log_failure(const struct check *check, enum log_level level, const char *verb)
{
    const struct check_status *status = check->status;
    agent_log_printf(check->checks->config.log, level, "agent: %s %s: %s%s%s", status->title, verb,
                     status->reason, *status->output ? ": " : "", status->output);
}

static bool is_failure_normal(const struct check *check)
{
    const struct checks_config *config = &check->checks->config;
    return check->status->discovery_only ||
           (config->is_excused && config->is_excused(config->context, check->status->service));
}

/* A deploy restarts the application, so a failure is worth a warning only if it outlasts the turn. */
static bool is_being_installed(const struct check *check)
{
    const struct checks_config *config = &check->checks->config;
    const char *service = check->status->service;
    return service && config->is_installing && config->is_installing(config->context, service);
}

static void log_failing(struct check *check)
{
    bool is_problem = !check->status->discovery_only;
    check->owes_warning = is_problem && is_being_installed(check);
    log_failure(check, is_problem && !check->owes_warning ? LOG_LEVEL_WARN : LOG_LEVEL_INFO,
                "is failing");
}

/* The agent's own checks are not worth a line at each start, unless they find something. */
static void log_passing(const struct check *check, bool was_failing)
{
    struct agent_log *log = check->checks->config.log;
    if (was_failing || check->spec->role == CHECK_CONFIGURED)
        agent_log_printf(log, LOG_LEVEL_INFO, "agent: %s is passing", check->status->title);
    else
        agent_log_printf(log, LOG_LEVEL_DEBUG, "agent: %s passed", check->status->title);
}

static void run_now(struct check *check)
{
    check->run_due = loop_now();
    loop_timer_set(&check->timer, check->run_due);
}

/* A server that has just begun to answer may listen in the wrong place. This run comes before the
 * change of the tags, so that such an instance is never published. */
static void check_place_now(struct checks *checks, const char *service)
{
    for (size_t i = 0; i < checks->catalog.check_count; i++) {
        struct check *check = checks->items[i];
        if (check->spec->role == CHECK_LISTENER_PLACE && belongs_to(check->status, service) &&
            !check->network_run)
            run_now(check);
    }
}

static void change_state(struct check *check, bool passing, bool first)
{
    struct checks *checks = check->checks;
    struct check_status *status = check->status;
    enum health_state before = checks_service_state(checks, status->service);
    bool was_failing = !status->passing && *status->reason && status->has_result;
    if (status->passing != passing)
        status->since = loop_now();
    if (status->passing && !passing && !is_failure_normal(check))
        status->outages++;
    status->passing = passing;
    status->has_result = true;
    check->has_passed |= passing;
    check->untagged = false;
    check->owes_warning = false;
    check->opposite_results = 0;
    if (passing)
        log_passing(check, was_failing);
    else
        log_failing(check);
    if (passing && check->spec->role == CHECK_CONFIGURED)
        check_place_now(checks, status->service);
    /* One restart of a service with several checks must not use up the rate limit. */
    bool changes_tag = !status->service || checks_service_state(checks, status->service) != before;
    if (first || changes_tag || checks->change_due == TIMER_NEVER)
        schedule_change(checks, !first && changes_tag);
}

static unsigned threshold(const struct check *check, bool passed)
{
    if (passed)
        return check->expects_pass ? 1 : check->spec->success_threshold;
    return check->expects_failure ? 1 : check->spec->failure_threshold;
}

static void expect_pass(struct check *check)
{
    check->expects_pass = true;
    check->backoff = BACKOFF_MIN_NS;
}

static void schedule_run(struct check *check, uint64_t usual)
{
    uint64_t now = loop_now();
    bool is_watched = now < check->watched_until;
    loop_timer_set(&check->timer,
                   is_watched ? check_trial_next_run(&check->trial, now, usual) : usual);
}

static void schedule_next_run(struct check *check)
{
    uint64_t delay = check->spec->interval;
    check->expects_failure = false;
    /* A passing check gets no backoff, which would rush it to its failure threshold. */
    check->expects_pass &= !check->status->passing;
    if (check->expects_pass && check->backoff < delay) {
        delay = check->backoff;
        /* Doubling throughout would take as long to notice a slow start as the start itself. */
        check->backoff += delay < DOUBLING_MAX_NS ? delay : delay / 16;
    }
    check->run_due = loop_now() + delay;
    schedule_run(check, check->run_due);
}

static void apply_thresholds(struct check *check, const struct check_result *result)
{
    const struct check_status *status = check->status;
    const struct port_watch *ports = check->checks->ports;
    bool first = !status->has_result || (result->passed && !check->has_passed);
    /* The listener may have appeared just before the agent started, or maintenance ended. */
    if (!status->has_result && ports && status->service &&
        port_watch_is_listening(ports, status->service))
        expect_pass(check);
    check->opposite_results = result->passed == status->passing ? 0 : check->opposite_results + 1;
    if (first || check->opposite_results >= threshold(check, result->passed))
        change_state(check, result->passed, first);
    else if (!result->passed && check->owes_warning && !is_being_installed(check))
        log_failing(check);
    else if (!result->passed)
        log_failure(check, LOG_LEVEL_DEBUG, "failed");
    if (!result->passed && !status->passing)
        check->failed_at = loop_now();
}

static void on_result(void *context, const struct check_result *result)
{
    struct check *check = context;
    const struct check_status *status = check->status;
    check->network_run = NULL;
    check->command_run = NULL;
    check->status->redirect = result->redirect;
    if (!result->passed)
        remember_failure(check, result);
    remember_proxy_report(check, result);
    check_trial_count(&check->trial, loop_now(), check->run_began, result->passed);
    check->failed_early_run =
        !result->passed && !status->service && status->passing && check->run_began < check->run_due;
    if (check->failed_early_run) {
        log_failure(check, LOG_LEVEL_DEBUG, "failed");
        schedule_run(check, check->run_due);
        return;
    }
    apply_thresholds(check, result);
    schedule_next_run(check);
}

/* --- the checks that the agent adds --- */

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
            belongs_to(&checks->statuses[i], check->status->service))
            return true;
    }
    return false;
}

/* A web server does not mind unused connections, and only they reveal a new firewall rule. */
static bool is_address_proven(struct check *check)
{
    const struct checks_config *config = &check->checks->config;
    if (has_http_check_on_port(check))
        return false;
    return address_proof_renew(&check->address_proof, published_address(check),
                               config->addresses(config->context).bound);
}

/* Returns whether there is nothing for a connection to confirm. Once the check has failed, the server's
 * exit is no reason to publish it again. */
static bool is_in_place(struct check *check)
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
    BUFFER(reason, TEXT_SIZE_MAX);
    buffer_printf(&reason,
                  "%s; make the service listen on %s or on all addresses, not only on loopback; "
                  "if it has no clients, declare it without a port",
                  result->reason, ENDPOINT_TEXT(&address));
    on_result(check,
              &(struct check_result){.passed = result->passed, .reason = buffer_text(&reason)});
}

static struct network_check *start_address_run(struct check *check, struct buffer *error)
{
    const struct endpoint address = published_address(check);
    char host[ADDRESS_TEXT_SIZE];
    struct check_spec spec = *check->spec;
    endpoint_address_text(&address, host);
    spec.host = host;
    return network_check_start(check->checks->config.loop, &spec, NULL, on_address_result, check,
                               error);
}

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

static void run_release_check(struct check *check)
{
    const struct checks_config *config = &check->checks->config;
    const char *service = check->status->service;
    enum release_state state = config->release_state(config->context, service);
    BUFFER(reason, TEXT_SIZE_MAX);
    if (state == RELEASE_UNKNOWN) {
        check->checks->awaits_release = true;
        loop_timer_set(&check->timer, loop_now() + UNKNOWN_RETRY_NS);
        return;
    }
    if (state != RELEASE_CURRENT)
        explain_outdated(service, &reason);
    check->run_began = loop_now();
    on_result(check, &(struct check_result){.passed = state == RELEASE_CURRENT,
                                            .reason = buffer_text(&reason)});
}

void checks_notice_release(struct checks *checks, struct span service, enum release_state state)
{
    for (size_t i = 0; i < checks->catalog.check_count; i++) {
        const struct check_status *status = &checks->statuses[i];
        if (checks->items[i]->spec->role == CHECK_CURRENT_RELEASE &&
            service_name_equal(span_text(status->service), service) &&
            (!status->has_result || status->passing != (state == RELEASE_CURRENT)))
            run_now(checks->items[i]);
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
            run_release_check(checks->items[i]);
    if (checks->change_due <= loop_now()) {
        loop_timer_cancel(&checks->change_timer);
        on_change_due(checks);
    }
}

/* --- running --- */

static void cancel_run(struct check *check)
{
    network_check_cancel(check->network_run);
    command_check_cancel(check->command_run);
    check->network_run = NULL;
    check->command_run = NULL;
}

static void start_run(void *context)
{
    struct check *check = context;
    struct checks *checks = check->checks;
    BUFFER(error, TEXT_SIZE_MAX);
    if (check->spec->role == CHECK_CURRENT_RELEASE) {
        run_release_check(check);
        return;
    }
    if (check->spec->kind == CHECK_COMMAND &&
        command_check_must_wait(checks->commands, check->spec)) {
        loop_timer_set(&check->timer, loop_now() + COMMAND_RETRY_NS);
        return;
    }
    check->run_began = loop_now();
    if ((check->spec->role == CHECK_PUBLISHED_ADDRESS && is_address_proven(check)) ||
        (check->spec->role == CHECK_LISTENER_PLACE && is_in_place(check))) {
        on_result(check, &(struct check_result){.passed = true, .reason = ""});
        return;
    }
    if (check->spec->kind == CHECK_COMMAND)
        check->command_run =
            command_check_start(checks->commands, check->spec, on_result, check, &error);
    else if (check->spec->role != CHECK_CONFIGURED)
        check->network_run = start_address_run(check, &error);
    else
        check->network_run = network_check_start(checks->config.loop, check->spec,
                                                 &check->last_address, on_result, check, &error);
    if (!check->command_run && !check->network_run)
        on_result(check, &(struct check_result){.reason = buffer_text(&error)});
}

/* --- watching ports --- */

static void recheck(struct check *check, bool listening)
{
    if (listening)
        expect_pass(check);
    else
        check->expects_pass = false;
    /* A run that began before the change is out of date, and may hang until its timeout. But one
     * that confirms a crash has to finish, or a crash loop could keep a slow check passing. */
    if (check->expects_failure && check->status->passing)
        return;
    check->expects_failure = !listening;
    cancel_run(check);
    run_now(check);
}

static void on_listener_changed(void *context, const char *service, bool listening)
{
    struct checks *checks = context;
    for (size_t i = 0; i < checks->catalog.check_count; i++)
        if (belongs_to(&checks->statuses[i], service))
            recheck(checks->items[i], listening);
}

static struct member_addresses current_addresses(void *context)
{
    const struct checks *checks = context;
    return checks->config.addresses(checks->config.context);
}

static bool watch_ports(struct checks *checks)
{
    const struct port_watch_config config = {.loop = checks->config.loop,
                                             .log = checks->config.log,
                                             .is_fast = checks->config.has_fast_failover,
                                             .context = checks,
                                             .addresses = current_addresses,
                                             .changed = on_listener_changed};
    checks->ports = port_watch_new(&config, &checks->catalog);
    return checks->ports != NULL;
}

/* --- creating and freeing --- */

static void append_title(struct buffer *title, const struct declared_check *declared)
{
    buffer_append_text(title, "Check");
    if (!declared->service || strcmp(declared->name, DEFAULT_CHECK_NAME) != 0) {
        buffer_append_u8(title, ' ');
        buffer_append_quoted(title, span_text(declared->name));
    }
    if (declared->service)
        buffer_printf(title, " of service %s", declared->service);
}

/* Makes `check` the one at this index of the catalog. Its status must be in place. */
static void attach(struct checks *checks, size_t index, struct check *check)
{
    const struct declared_check *declared = &checks->catalog.checks[index];
    checks->items[index] = check;
    check->checks = checks;
    check->spec = &declared->spec;
    check->status = &checks->statuses[index];
    check->status->service = declared->service;
    check->status->name = declared->name;
    check->status->discovery_only = declared->spec.discovery_only;
    check->status->title = buffer_text(&check->title);
}

static bool add_check(struct checks *checks, size_t index)
{
    struct check *check = calloc(1, sizeof *check);
    if (!check)
        return false;
    buffer_init(&check->title, TEXT_SIZE_MAX);
    buffer_init(&check->reason, TEXT_SIZE_MAX);
    buffer_init(&check->output, TEXT_SIZE_MAX);
    append_title(&check->title, &checks->catalog.checks[index]);
    checks->statuses[index] =
        (struct check_status){.since = loop_now(), .reason = "", .output = ""};
    attach(checks, index, check);
    check->status->passing =
        check->spec->role == CHECK_LISTENER_PLACE; /* until there is evidence */
    if (!loop_timer_init(&check->timer, checks->config.loop, start_run, check))
        return false;
    run_now(check);
    return true;
}

static void free_check(struct check *check)
{
    if (!check)
        return;
    cancel_run(check);
    loop_timer_fini(&check->timer);
    buffer_fini(&check->title);
    buffer_fini(&check->reason);
    buffer_fini(&check->output);
    free(check);
}

struct checks *checks_new(const struct checks_config *config, struct service_catalog *catalog)
{
    struct checks *checks = calloc(1, sizeof *checks);
    if (!checks)
        return NULL;
    size_t count = catalog->check_count;
    *checks = (struct checks){.config = *config,
                              .catalog = *catalog,
                              .items = calloc(count + 1, sizeof(struct check *)),
                              .statuses = calloc(count + 1, sizeof *checks->statuses),
                              .commands = calloc(1, sizeof *checks->commands),
                              .change_due = TIMER_NEVER};
    *catalog = (struct service_catalog){};
    bool good = checks->items && checks->statuses && checks->commands &&
                loop_timer_init(&checks->change_timer, config->loop, on_change_due, checks) &&
                (!config->watch_ports || watch_ports(checks));
    for (size_t i = 0; good && i < count; i++)
        good = add_check(checks, i);
    if (!good) {
        checks_free(checks);
        return NULL;
    }
    *checks->commands = (struct command_runner){.loop = config->loop, .reaper = config->reaper};
    return checks;
}

void checks_free(struct checks *checks)
{
    if (!checks)
        return;
    for (size_t i = 0; checks->items && i < checks->catalog.check_count; i++)
        free_check(checks->items[i]);
    if (checks->commands)
        command_runner_fini(checks->commands);
    port_watch_free(checks->ports);
    loop_timer_fini(&checks->change_timer);
    service_catalog_fini(&checks->catalog);
    free(checks->commands);
    free(checks->statuses);
    free(checks->items);
    free(checks);
}

/* --- reloading --- */

/* Returns the index of the same check in `old`, or the number of its checks. */
static size_t find_previous(const struct checks *old, const struct check_status *status)
{
    size_t i = 0;
    while (i < old->catalog.check_count && !(belongs_to(&old->statuses[i], status->service) &&
                                             strcmp(old->statuses[i].name, status->name) == 0))
        i++;
    return i;
}

static void take_over_check(struct checks *fresh, size_t index, struct checks *old)
{
    struct check_status *status = &fresh->statuses[index];
    size_t previous = find_previous(old, status);
    if (previous == old->catalog.check_count) {
        fresh->items[index]->untagged = !status->service;
        status->passing = status->service &&
                          service_catalog_find(&old->catalog, span_text(status->service)) &&
                          checks_service_state(old, status->service) == HEALTH_PASSING;
        return;
    }
    struct check *check = old->items[previous];
    assert(check); /* Names are unique, so no check is taken over twice. */
    const struct check_spec *spec = &fresh->catalog.checks[index].spec;
    bool changed = !check_spec_equal(check->spec, spec);
    if (check->spec->port != spec->port ||
        !span_equal(span_text(check->spec->host), span_text(spec->host)))
        check->last_address = (struct endpoint){};
    old->items[previous] = NULL;
    free_check(fresh->items[index]);
    *status = old->statuses[previous];
    attach(fresh, index, check);
    if (!fresh->ports) {
        check->expects_failure = false;
        check->expects_pass &= !check->has_passed; /* A restart keeps its backoff. */
    }
    if (changed) {
        cancel_run(check);
        status->has_result = false;
        run_now(check);
    }
}

void checks_take_over(struct checks *fresh, struct checks *old)
{
    if (fresh->ports && old->ports)
        port_watch_take_over(fresh->ports, old->ports);
    for (size_t i = 0; i < fresh->catalog.check_count; i++)
        take_over_check(fresh, i, old);
    /* The old runner has the running commands, and will reap those that are killed below. */
    struct command_runner *unused = fresh->commands;
    fresh->commands = old->commands;
    old->commands = unused;
    fresh->limiter_clock = old->limiter_clock;
    checks_free(old);
}

/* --- restarting --- */

static void restart_check(struct check *check)
{
    struct check_status *status = check->status;
    cancel_run(check);
    check->has_passed = check->untagged = false;
    status->passing &= check->spec->role == CHECK_LISTENER_PLACE; /* That fails only on evidence. */
    status->has_result = false;
    status->since = loop_now();
    status->reason = status->output = "";
    expect_pass(check); /* The service may still be starting. */
    run_now(check);
}

void checks_restart(struct checks *checks, struct span service)
{
    for (size_t i = 0; i < checks->catalog.check_count; i++)
        if (service.size == 0 ||
            service_name_equal(span_text(checks->statuses[i].service), service))
            restart_check(checks->items[i]);
}

/* --- evidence for rollouts --- */

static bool gives_evidence(const struct check_status *status, const char *service)
{
    return status->service ? belongs_to(status, service) : strcmp(status->name, HEALTH_TAG) == 0;
}

static void start_trial(struct check *check)
{
    bool is_standby = checks_service_state(check->checks, check->status->service) == HEALTH_STANDBY;
    check_trial_start(&check->trial, loop_now(), check->spec->interval,
                      is_standby && check->spec->discovery_only ? 0
                                                                : check->spec->failure_threshold);
}

static void continue_trial(struct check *check)
{
    if (check->trial.length == 0) /* A reload has added it. */
        start_trial(check);
    check->watched_until = loop_now() + WATCH_NS;
    if (timer_armed(&check->timer.timer))
        schedule_run(check, check->timer.timer.deadline);
}

/* A turn does not always end with checks_restart: its handler may skip the drain, or reboot the
 * machine. Once the machine's check has passed, its success threshold protects the other services,
 * and is left alone. */
static void await_pass(struct check *check)
{
    const struct check_status *status = check->status;
    const struct timer *timer = &check->timer.timer;
    uint64_t due = loop_now() + AWAITED_NS;
    if (status->passing || is_failure_normal(check) || (!status->service && check->has_passed))
        return;
    if (timer_armed(timer) && timer->deadline > due)
        loop_timer_set(&check->timer, due);
}

void checks_start_trial(struct checks *checks, const char *service)
{
    for (size_t i = 0; i < checks->catalog.check_count; i++)
        if (gives_evidence(&checks->statuses[i], service))
            start_trial(checks->items[i]);
}

/* The machine's check counts only for a service that has none of its own. A replica that is dead
 * would pass it, and would look like one on standby. */
static bool is_unchecked(const struct checks *checks, const char *service)
{
    bool has_own = false, has_machine_check = false;
    for (size_t i = 0; i < checks->catalog.check_count; i++) {
        const struct check_status *status = &checks->statuses[i];
        if (!check_tests_the_service(checks->items[i]->spec))
            continue;
        if (belongs_to(status, service) && !status->discovery_only)
            return false;
        has_own |= belongs_to(status, service);
        has_machine_check |= gives_evidence(status, service) && !status->discovery_only;
    }
    return has_own || !has_machine_check;
}

static void add_evidence(const struct check *check, bool in_trial, struct check_evidence *evidence)
{
    const struct check_status *status = check->status;
    evidence->passed &= check->trial.remaining == 0 || !check_tests_the_service(check->spec);
    if (status->discovery_only) {
        evidence->standby |= !status->passing;
        return;
    }
    if (!status->passing)
        evidence->state = HEALTH_FAILING;
    if (check->failed_at > evidence->failed_at)
        evidence->failed_at = check->failed_at;
    if (status->service && status->redirect != 0 && !check->spec->rejects_redirects)
        evidence->redirected = true;
    evidence->is_pending |= !status->has_result;
    evidence->doubtful |=
        !status->passing || check->opposite_results > 0 || (in_trial && check->failed_early_run);
}

struct check_evidence checks_watch(struct checks *checks, const char *service, bool in_trial)
{
    struct check_evidence evidence = {.is_pending = checks->change_due != TIMER_NEVER,
                                      .passed = true,
                                      .unchecked = is_unchecked(checks, service)};
    const struct check_status *release = NULL;
    for (size_t i = 0; i < checks->catalog.check_count; i++) {
        struct check *check = checks->items[i];
        if (!gives_evidence(check->status, service))
            continue;
        if (in_trial)
            continue_trial(check);
        await_pass(check);
        if (check->spec->role == CHECK_CURRENT_RELEASE)
            release = check->status;
        else
            add_evidence(check, in_trial, &evidence);
    }
    if (release && !release->passing) {
        evidence.only_outdated = release->has_result && evidence.state == HEALTH_PASSING;
        evidence.is_pending |= !release->has_result;
        evidence.state = HEALTH_FAILING;
    }
    return evidence;
}

/* Returns how well a check explains a failure, in the order of checks_explain, or 0. */
static unsigned relevance(const struct check *check, uint64_t since)
{
    const struct check_status *status = check->status;
    bool is_failing = !status->passing && status->has_result && *status->reason;
    if (status->discovery_only)
        return is_failing;
    /* A failed script leaves an instance outdated, but that is not why it has failed. */
    if (check->spec->role == CHECK_CURRENT_RELEASE)
        return is_failing ? 2 : 0;
    if (is_failing)
        return 4;
    if (check->failed_at > since)
        return 3;
    return status->passing && (check->opposite_results > 0 || check->failed_early_run) ? 2 : 0;
}

void checks_explain(const struct checks *checks, const char *service, uint64_t since,
                    struct buffer *out)
{
    const struct check *best = NULL;
    for (size_t i = 0; i < checks->catalog.check_count; i++)
        if (gives_evidence(&checks->statuses[i], service) &&
            relevance(checks->items[i], since) > (best ? relevance(best, since) : 0))
            best = checks->items[i];
    if (best)
        buffer_printf(out, "%s failed: %.*s", best->status->title,
                      SPAN_PRINT(buffer_span(&best->reason)));
}

/* --- state --- */

const struct service_catalog *checks_catalog(const struct checks *checks)
{
    return &checks->catalog;
}

const struct check_status *checks_status(const struct checks *checks, size_t *count)
{
    *count = checks->catalog.check_count;
    return checks->statuses;
}

enum health_state checks_service_state(const struct checks *checks, const char *service)
{
    enum health_state state = HEALTH_PASSING;
    for (size_t i = 0; i < checks->catalog.check_count; i++) {
        const struct check_status *status = &checks->statuses[i];
        if (!belongs_to(status, service) || status->passing)
            continue;
        if (!status->discovery_only)
            return HEALTH_FAILING;
        state = HEALTH_STANDBY;
    }
    return state;
}

static bool add_service_tag(const struct checks *checks, const struct declared_service *declared,
                            struct text_map *tags)
{
    const struct service service = {.port = declared->port,
                                    .weight = declared->weight,
                                    .state = checks_service_state(checks, declared->name)};
    char value[SERVICE_TAG_VALUE_SIZE];
    BUFFER(key, TEXT_SIZE_MAX);
    return buffer_printf(&key, SERVICE_TAG_PREFIX "%s", declared->name) &&
           text_map_set(tags, buffer_span(&key), span_text(service_tag_value(&service, value)));
}

bool checks_add_tags(const struct checks *checks, bool all, struct text_map *tags)
{
    bool good = true;
    for (size_t i = 0; good && i < checks->catalog.service_count; i++)
        good = add_service_tag(checks, &checks->catalog.services[i], tags);
    for (size_t i = 0; good && i < checks->catalog.check_count; i++) {
        const struct check_status *status = &checks->statuses[i];
        const char *state = health_state_name(status->passing ? HEALTH_PASSING : HEALTH_FAILING);
        if (!status->service && (all || !checks->items[i]->untagged))
            good = text_map_set(tags, span_text(status->name), span_text(state));
    }
    return good;
}
