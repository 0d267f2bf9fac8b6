/* The messages of a rollout (see rollout_text.h). */
#include "rollout_text.h"

#include "duration.h"
#include "readable_text.h"
#include "release_version.h"
#include "rollout_batch.h"

#define CONCURRENCY_ADVICE "to run several at once, raise handler_concurrency there"

/* These are also the keys in the JSON. */
static const char *const outcome_names[OUTCOME_NONE] = {"Done", "Failed", "Unverified", "Skipped",
                                                        "Untouched"};

const char *rollout_phrase(const struct rollout_instance *instance)
{
    static const char *const absences[] = {[PRESENCE_GONE] = "no longer has the service",
                                           [PRESENCE_LEFT] = "has left the cluster",
                                           [PRESENCE_DOWN] = "is down"};
    static const char *const states[] = {[HEALTH_PASSING] = "is healthy",
                                         [HEALTH_STANDBY] = "is on standby",
                                         [HEALTH_FAILING] = "is failing",
                                         [HEALTH_MAINTENANCE] = "is in maintenance"};
    if (instance->view.presence != PRESENCE_ALIVE)
        return absences[instance->view.presence];
    if (instance->report.only_outdated)
        return "is outdated";
    return states[instance->report.state > instance->view.state ? instance->report.state
                                                                : instance->view.state];
}

static bool is_out_of_discovery(const struct rollout_instance *instance)
{
    return instance->view.presence != PRESENCE_ALIVE ||
           instance->view.state > (instance->may_stand_by ? HEALTH_STANDBY : HEALTH_PASSING);
}

static bool append_verification(struct buffer *out, const struct rollout *rollout, const char *name)
{
    if (rollout->subject->phase == TURN_VERIFIED)
        return buffer_printf(out, "Waiting for %s to repeat a check that has just failed", name);
    if (is_out_of_discovery(rollout->subject))
        return buffer_printf(out, "Waiting to verify %s, which %s", name,
                             rollout_phrase(rollout->subject));
    if (rollout->options.has_settle)
        return buffer_printf(out, "Waiting for %s to stay healthy for %s", name,
                             DURATION_TEXT((int64_t)rollout->options.settle));
    if (rollout->subject->report.agent != 0)
        return buffer_printf(out, "Waiting for %s to keep passing its checks", name);
    return buffer_printf(out,
                         "Waiting for %s to stay healthy for %s, because its agent or this one is "
                         "too old to report on checks",
                         name, DURATION_TEXT(ROLLOUT_SERF_AGENT_TRIAL_NS));
}

static bool append_shortage(struct buffer *out, const struct rollout *rollout, const char *name,
                            const char *service)
{
    size_t others = batch_count_healthy(rollout, rollout->subject);
    size_t unreachable = 0, outdated = 0;
    for (size_t i = 0; i < rollout->count; i++) {
        unreachable += rollout->instances[i]->view.unreachable;
        outdated +=
            instance_is_alive(rollout->instances[i]) && rollout->instances[i]->is_only_outdated;
    }
    if (outdated > 0 && !rollout->subject->report.only_outdated)
        buffer_printf(out, "with %zu outdated (run \"" CATCH_UP_COMMAND " %s\"), ", outdated,
                      service);
    if (unreachable > 0)
        buffer_printf(out, "with %zu unreachable, ", unreachable);
    if (others == 0)
        return buffer_printf(out,
                             "%s is the last healthy instance of %s; try again when another one is "
                             "healthy, or accept the downtime with -min-healthy=0",
                             name, service);
    return buffer_printf(out,
                         "without %s, only %zu of the instances of %s would be healthy; try again "
                         "when more are, or lower -min-healthy",
                         name, others, service);
}

static bool append_handler_wait(struct buffer *out, const struct rollout *rollout, const char *name)
{
    const struct rollout_instance *subject = rollout->subject;
    buffer_printf(out, "Waiting for the handler on %s", name);
    if (rollout->options.is_deploy)
        return subject->report.running || buffer_append_text(out, ", if it has one");
    if (subject->report.agent == 0)
        return buffer_append_text(out, ", which responds only if it has a handler for the query");
    /* An application that watches all queries keeps the agent from reporting `unhandled`. */
    return subject->report.owner != rollout->options.id || subject->report.running ||
           buffer_append_text(out, "; no script is handling the query there, so unless an "
                                   "application responds to it, check the spelling of its name");
}

static bool append_sentence(struct buffer *out, const struct rollout *rollout,
                            enum rollout_status status, const struct rollout_instance *subject,
                            const char *name, const char *service)
{
    const char *phrase = rollout_phrase(subject);
    const char *timeout = DURATION_TEXT((int64_t)rollout->options.timeout);
    switch (status) {
    case ROLLOUT_AWAITS_REPORT:
        return buffer_printf(out, "Waiting for a report from the agent on %s", name);
    case ROLLOUT_AWAITS_OTHER_TURN:
        return buffer_printf(out, "Waiting for the turn of an earlier rollout to end on %s", name);
    case ROLLOUT_AWAITS_QUEUE:
        return buffer_printf(out,
                             "Waiting for other handlers to finish on %s, such as another "
                             "service's deploy; " CONCURRENCY_ADVICE,
                             name);
    case ROLLOUT_STILL_QUEUED:
        return buffer_printf(out,
                             "the turn of %s did not start within %s (-timeout), because other "
                             "handlers were running; " CONCURRENCY_ADVICE,
                             name, timeout);
    case ROLLOUT_AWAITS_HANDLERS:
        return append_handler_wait(out, rollout, name);
    case ROLLOUT_AWAITS_HEALTH:
        return buffer_printf(out, "Waiting for %s, which %s", name, phrase);
    case ROLLOUT_AWAITS_STEADINESS:
        return buffer_printf(out, "Waiting for %s to confirm that it is healthy", name);
    case ROLLOUT_AWAITS_CHECKS:
        return append_verification(out, rollout, name);
    case ROLLOUT_AWAITS_DOUBTED:
        return buffer_printf(
            out, "Waiting for %s to pass or fail its checks, because -min-healthy depends on it",
            name);
    case ROLLOUT_STILL_DOUBTED:
        return buffer_printf(out,
                             "-min-healthy depends on %s, which has not passed its checks again; "
                             "try again when it has",
                             name);
    case ROLLOUT_AWAITS_RIVAL:
        return buffer_printf(
            out,
            "Waiting for another rollout to finish with %s, because -min-healthy depends on it",
            name);
    case ROLLOUT_STILL_HELD:
        return buffer_printf(out,
                             "-min-healthy depends on %s, where another rollout is still at work "
                             "after %s (-timeout); try again when that has ended",
                             name, timeout);
    case ROLLOUT_WOULD_SKIP:
        return buffer_printf(
            out, "%s %s, and would be skipped (-no-skip)%s", name, phrase,
            subject->view.presence == PRESENCE_ALIVE
                ? ""
                : "; if it is gone for good, remove it with \"serf force-leave -prune\"");
    case ROLLOUT_TOO_FEW_HEALTHY:
        return append_shortage(out, rollout, name, service);
    case ROLLOUT_SUPERSEDED:
        return buffer_printf(out, "a newer rollout of %s has taken over %s", service, name);
    case ROLLOUT_SERVES_AGAIN:
        return buffer_printf(out, "%s is back in discovery", name);
    case ROLLOUT_OTHER_TURN_HANGS:
        return buffer_printf(out,
                             "the turn of an earlier rollout is still running on %s after %s "
                             "(-timeout); stop its handler there, or if that has already exited, "
                             "end its drain with \"serf maint -disable\"",
                             name, timeout);
    case ROLLOUT_SILENT:
        return buffer_printf(out,
                             "%s is listed as alive, but does not confirm its state; \"serf "
                             "reachability\" tests the network",
                             name);
    case ROLLOUT_NO_RESPONSE:
        return buffer_printf(out, "no response from %s within %s (-timeout); %s", name, timeout,
                             subject->report.running ? "its handler is still running"
                             : subject->has_acked    ? "its handler is missing or still running"
                             : rollout->options.is_deploy
                                 ? "the request may not have reached it"
                                 : "it has not acknowledged the query either");
    case ROLLOUT_NO_HANDLER:
        if (rollout->options.is_deploy)
            return buffer_printf(
                out,
                "%s has no deploy handler for %s; run \"serf setup service\" there with "
                "-deploy=SCRIPT, or add an event handler for query:" DEPLOY_QUERY_PREFIX "%s",
                name, service, service);
        return buffer_printf(out, "no response from %s, which has no handler for the query", name);
    case ROLLOUT_HANDLER_FAILED:
        return buffer_printf(out, "the handler on %s exited with status %u", name,
                             subject->exit_status);
    case ROLLOUT_LOST_IN_TURN:
        return buffer_printf(out, "%s %s, and has not responded", name, phrase);
    case ROLLOUT_AGENT_RESTARTED:
        return buffer_printf(out, "the agent on %s restarted before its handler reported a result",
                             name);
    case ROLLOUT_NOT_RECOVERED:
        return buffer_printf(out, "%s %s after %s (-timeout)", name, phrase, timeout);
    case ROLLOUT_NOT_VERIFIED:
        if (is_out_of_discovery(subject))
            return buffer_printf(out, "%s could not be verified, because it %s", name, phrase);
        return buffer_printf(out, "%s has not shown that it keeps passing its checks", name);
    case ROLLOUT_FAILED_LATER:
        return buffer_printf(out, "%s has started failing since its turn%s", name,
                             *subject->reason ? "" : "; \"serf status -all\" or its log says why");
    case ROLLOUT_DOWN_LATER:
        return buffer_printf(out, "%s has gone down since its turn", name);
    case ROLLOUT_REBOOTED_LATER:
        return buffer_printf(out, "%s has rebooted since its turn", name);
    case ROLLOUT_RESTARTED_LATER:
        return buffer_printf(
            out, "the agent on %s has restarted without a graceful leave since its turn", name);
    case ROLLOUT_DEPARTED:
        return buffer_printf(out, "%s %s, %s", name, phrase,
                             rollout->turns > 1 ? "and is the second instance to go after its turn"
                                                : "so no instance could be verified");
    case ROLLOUT_SUCCEEDED:
    case ROLLOUT_NO_INSTANCE:
        break;
    }
    return false;
}

/* Returns whether a failed check can be the cause of this status. */
static bool depends_on_checks(enum rollout_status status)
{
    return status == ROLLOUT_AWAITS_HEALTH || status == ROLLOUT_AWAITS_DOUBTED ||
           status == ROLLOUT_STILL_DOUBTED || status == ROLLOUT_NO_RESPONSE ||
           status == ROLLOUT_HANDLER_FAILED || status == ROLLOUT_NOT_RECOVERED ||
           status == ROLLOUT_NOT_VERIFIED || status == ROLLOUT_FAILED_LATER;
}

static bool passing_peers_have_versions(const struct rollout *rollout,
                                        const struct rollout_instance *instance)
{
    for (size_t i = 0; i < rollout->count; i++) {
        const struct instance_view *view = &rollout->instances[i]->view;
        if (rollout->instances[i] != instance && view->selected &&
            view->presence == PRESENCE_ALIVE && view->state == HEALTH_PASSING && !*view->version)
            return false;
    }
    return true;
}

/* An outdated instance passes again once the filtered deploy has erased the last mark, and would
 * then be selected. Its failed script has left it without a version, so a second filter excludes
 * it, unless that would also leave out a healthy instance. */
static void append_deploy_filters(struct buffer *out, const struct rollout *rollout,
                                  const struct rollout_instance *instance, const char *service)
{
    buffer_printf(out, "'" SERVICE_TAG_PREFIX "%s=.*passing.*'", service);
    if (instance->was_outdated && instance->exit_status != 0 &&
        passing_peers_have_versions(rollout, instance))
        buffer_printf(out, " -tag '" VERSION_TAG_PREFIX "%s=.+'", service);
}

/* A failing instance goes first, so one that no release can repair would stop every rollout. */
static void append_way_around(struct buffer *out, const struct rollout *rollout,
                              const struct rollout_instance *instance, const char *name,
                              const char *service)
{
    buffer_printf(out, "; %s was already %s before its turn, so if no release is to blame, ", name,
                  instance->was_outdated ? "outdated" : "failing");
    if (rollout->options.is_deploy)
        buffer_printf(
            out,
            "run \"serf maint -enable -service=%s\" there to put it into maintenance, and deploy "
            "again%s. As a last resort, after which new machines cannot catch up, ",
            service, rollout->options.no_skip ? " without -no-skip" : "");
    else
        buffer_append_text(out, "put it into maintenance or ");
    buffer_append_text(out, "go around it with -tag ");
    if (instance->before.machine_is_failing)
        buffer_append_text(out, "'" HEALTH_TAG "=^(passing)?$'");
    else if (rollout->options.is_deploy)
        append_deploy_filters(out, rollout, instance, service);
    else
        buffer_printf(out, SERVICE_TAG_PREFIX "%s=passing", service);
}

static void append_line(struct buffer *out, const struct rollout *rollout,
                        enum rollout_status status, const struct rollout_instance *subject,
                        const char *service)
{
    BUFFER(name, out->maximum);
    buffer_append_readable(&name, subject->name);
    append_sentence(out, rollout, status, subject, buffer_text(&name), service);
    if (*subject->reason && depends_on_checks(status)) {
        buffer_append_text(out, " (");
        buffer_append_readable(out, span_text(subject->reason));
        buffer_append_text(out, ")");
    }
    /* A catch-up is meant for the outdated instances, so going around one would defeat it. */
    bool is_being_caught_up = subject->was_outdated && rollout->options.inherited_stamp;
    if (subject->failure && status != ROLLOUT_NO_HANDLER && !is_being_caught_up &&
        subject->before.state == HEALTH_FAILING && subject->phase != TURN_VERIFIED &&
        batch_count_healthy(rollout, subject) > 0)
        append_way_around(out, rollout, subject, buffer_text(&name), service);
}

void rollout_append_status(struct buffer *out, const struct rollout *rollout, const char *service)
{
    append_line(out, rollout, rollout->status, rollout->subject, service);
}

void rollout_append_failure(struct buffer *out, const struct rollout *rollout,
                            const struct rollout_instance *instance, const char *service)
{
    append_line(out, rollout, instance->failure, instance, service);
}

void rollout_append_outcomes(struct buffer *out, const struct rollout *rollout)
{
    for (enum instance_outcome outcome = 0; outcome < OUTCOME_NONE; outcome++) {
        size_t listed = 0;
        for (size_t i = 0; i < rollout->count; i++) {
            if (rollout_outcome(rollout, rollout->instances[i]) != outcome)
                continue;
            if (listed++ == 0)
                buffer_printf(out, "%s: ", outcome_names[outcome]);
            else
                buffer_append_text(out, ", ");
            buffer_append_readable(out, rollout->instances[i]->name);
        }
        buffer_append_text(out, listed > 0 ? "\n" : "");
    }
}

void rollout_write_outcomes(struct json_writer *json, const struct rollout *rollout)
{
    for (enum instance_outcome outcome = 0; outcome < OUTCOME_NONE; outcome++) {
        json_key(json, outcome_names[outcome]);
        json_begin_array(json);
        for (size_t i = 0; i < rollout->count; i++)
            if (rollout_outcome(rollout, rollout->instances[i]) == outcome)
                json_write_string(json, rollout->instances[i]->name);
        json_end_array(json);
    }
}
