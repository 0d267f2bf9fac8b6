/* Sends the outcome in a poll, and repeats that until each report shows it (see completion.h). */
#include "completion.h"

#include "joint_deploy.h"
#include "loop.h"
#include "stop_signals.h"

#include <poll.h>

#define CONSEQUENCE "so instances that missed it will not count as outdated"
#define UNCONFIRMED_WARNING                                                                        \
    "warning: this deploy may not be marked as complete on every instance: %s"

enum { RETRY_MS = 200 };

static struct deploy_reach reach_of(const struct rollout *rollout)
{
    struct deploy_reach reach = {.restricted = rollout_is_restricted(rollout)};
    for (size_t i = 0; i < rollout->count; i++) {
        const struct rollout_instance *instance = rollout->instances[i];
        bool is_done = rollout_outcome(rollout, instance) == OUTCOME_DONE;
        reach.done += is_done;
        reach.stamped += is_done && instance->report.stamp == rollout->stamp;
        reach.down += instance->view.presence == PRESENCE_DOWN;
    }
    return reach;
}

static void warn_about_reach(const struct deploy_reach *reach)
{
    if (reach->stamped < reach->done)
        advise("warning: this deploy is not complete, " CONSEQUENCE
               ": %zu of %zu did not take its stamp, which needs a cserf agent, and after "
               "a restart a snapshot_path",
               reach->done - reach->stamped, reach->done);
    else
        advise("warning: this deploy is not complete, " CONSEQUENCE
               ": it reached %zu, and %zu are on failed machines; repeat it when those are back, "
               "or have been removed with \"serf force-leave -prune\"",
               reach->done, reach->down);
}

/* Makes each instance due that has not saved the change, and returns one of them, or NULL. One that
 * has neither the stamp nor its mark has had the turn of a later deploy. */
static const struct surveyed_instance *select_unconfirmed(struct survey *survey, uint64_t stamp)
{
    const struct surveyed_instance *example = NULL;
    for (size_t i = 0; i < survey->count; i++) {
        struct surveyed_instance *instance = &survey->instances[i];
        bool is_changed = instance->report.stamp == stamp || instance->release.mark.stamp == stamp;
        instance->is_due |= is_changed && instance->report.saving;
        if (instance->is_due)
            example = instance;
    }
    return example;
}

static bool has_installed(const struct rollout_instance *instance)
{
    return instance->phase >= TURN_RECOVERING && instance->exit_status == 0;
}

/* Sends the request to the deploy's instances, and to those that are due in `survey`. */
static bool announce_with(struct survey *survey, const struct rolling_query *rolling,
                          const struct rollout *rollout, struct turn_request request,
                          struct rpc_client *client, struct buffer *error)
{
    request.version = rolling->query->payload;
    for (size_t i = 0; i < rollout->count; i++) {
        const struct rollout_instance *instance = rollout->instances[i];
        if (has_installed(instance) && instance->view.presence == PRESENCE_ALIVE &&
            !survey_add(survey, instance->name))
            return buffer_refuse(error, "out of memory");
    }
    for (uint64_t deadline = loop_now() + ROLLOUT_SILENCE_NS;; poll(NULL, 0, RETRY_MS)) {
        if (!survey_run(survey, rolling, request, client, error))
            return false;
        const struct surveyed_instance *unconfirmed = select_unconfirmed(survey, request.stamp);
        if (!unconfirmed)
            return true;
        if (stop_signal || loop_now() >= deadline)
            return buffer_refuse(error, "%.*s has not confirmed it", SPAN_PRINT(unconfirmed->name));
    }
}

static bool announce(const struct rolling_query *rolling, const struct rollout *rollout,
                     struct turn_request request, struct rpc_client *client, struct buffer *error)
{
    SCOPED(survey_fini) struct survey survey = {};
    request.stamp = rollout->stamp;
    return announce_with(&survey, rolling, rollout, request, client, error);
}

static bool has_skipped(const struct rollout *rollout)
{
    for (size_t i = 0; i < rollout->count; i++)
        if (rollout_outcome(rollout, rollout->instances[i]) == OUTCOME_SKIPPED)
            return true;
    return false;
}

static bool has_kept_a_mark(const struct rollout *rollout)
{
    for (size_t i = 0; i < rollout->count; i++)
        if (rollout->instances[i]->kept_mark.stamp != 0)
            return true;
    return false;
}

/* The new release is meant to stay. If no deploy of the service is ever complete, a kept mark would
 * make its new machines catch up to an ever older one. */
static void drop_kept_marks(const struct rolling_query *rolling, const struct rollout *rollout,
                            struct rpc_client *client)
{
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    if (has_kept_a_mark(rollout) &&
        !announce(rolling, rollout, (struct turn_request){.incomplete = true}, client, &error))
        advise("warning: a catch-up may still install the last complete version: %s",
               buffer_text(&error));
}

/* Returns the last mark that the turns have erased, or NULL if a working instance still has it. */
static const struct deploy_mark *find_lost_mark(const struct rollout *rollout)
{
    const struct deploy_mark *erased = NULL;
    uint64_t remaining = 0;
    for (size_t i = 0; i < rollout->count; i++) {
        const struct rollout_instance *instance = rollout->instances[i];
        const struct instance_view *view = &instance->view;
        const struct deploy_mark *earlier = &instance->earlier.mark;
        if (has_installed(instance)) {
            if (!erased || earlier->stamp > erased->stamp)
                erased = earlier;
        } else if (view->presence == PRESENCE_ALIVE && view->state < HEALTH_FAILING &&
                   view->mark > remaining) {
            remaining = view->mark;
        }
    }
    return erased && erased->stamp > remaining ? erased : NULL;
}

bool deploy_retire_lost_mark(const struct rolling_query *rolling, const struct rollout *rollout,
                             struct rpc_client *client)
{
    const struct deploy_mark *lost =
        rollout_is_restricted(rollout) ? find_lost_mark(rollout) : NULL;
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    if (!lost)
        return false;
    advise("warning: no healthy instance of %s is marked with the last complete version (%s) any "
           "more, so new and returning machines cannot catch up; to restore that, deploy without "
           "-node and -tag",
           rolling->service, lost->version);
    if (!announce(rolling, rollout, (struct turn_request){.obsolete = lost->stamp}, client, &error))
        advise("warning: a catch-up may still install %s: %s", lost->version, buffer_text(&error));
    return true;
}

/* Returns whether this restricted deploy is the last part of a complete one. */
static bool conclude_jointly(const struct rolling_query *rolling, const struct rollout *rollout,
                             struct deploy_reach reach, struct rpc_client *client)
{
    SCOPED(survey_fini) struct survey others = {};
    struct joint_deploy joint;
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    if (!joint_deploy_find(&joint, &others, rolling, rollout, client))
        return false;
    reach.restricted = false;
    reach.done += joint.others_done;
    reach.stamped += joint.others_done;
    if (!deploy_is_complete(&reach)) {
        warn_about_reach(&reach);
        return false;
    }
    const struct turn_request mark = {.stamp = joint.stamp, .complete = true};
    if (announce_with(&others, rolling, rollout, mark, client, &error))
        advise("the other available instances have %.*s already, so it is now the last complete "
               "version of %s",
               SPAN_PRINT(rolling->query->payload), rolling->service);
    else
        advise(UNCONFIRMED_WARNING, buffer_text(&error));
    return true;
}

bool deploy_conclude(const struct rolling_query *rolling, const struct rollout *rollout,
                     struct rpc_client *client)
{
    const struct deploy_reach reach = reach_of(rollout);
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    if (reach.restricted)
        return conclude_jointly(rolling, rollout, reach, client);
    if (!deploy_is_complete(&reach)) {
        warn_about_reach(&reach);
        drop_kept_marks(rolling, rollout, client);
        return false;
    }
    if (!announce(rolling, rollout, (struct turn_request){.complete = true}, client, &error))
        advise(UNCONFIRMED_WARNING, buffer_text(&error));
    else if (has_skipped(rollout))
        advise("once the skipped instances are back, run: serf deploy -catch-up %s",
               rolling->service);
    return true;
}
