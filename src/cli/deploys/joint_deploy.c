/* Surveys the instances that a restricted deploy has left out (see joint_deploy.h). */
#include "joint_deploy.h"

#include "loop.h"
#include "rollout_instance.h"
#include "stop_signals.h"

#include <poll.h>

/* A deploy that has ended at the same moment as this one keeps its instances `busy` for a while.
 * Without the wait, each would leave the completion to the other. */
#define BUSY_WAIT_NS (TURN_BUSY_NS + NANOSECONDS_PER_S)

enum { RETRY_MS = 200 };

static uint64_t later(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* Returns the stamp of the last complete deploy, even if restricted ones have erased its marks. */
static uint64_t last_complete(const struct rollout *rollout, const struct survey *others,
                              struct span version)
{
    uint64_t last = 0;
    for (size_t i = 0; i < rollout->count; i++) {
        const struct rollout_instance *instance = rollout->instances[i];
        last = later(last, instance->view.mark);
        last = later(last, later(instance->earlier.mark.stamp, instance->earlier.obsolete));
    }
    for (size_t i = 0; i < others->count; i++) {
        const struct installed_release *release = &others->instances[i].release;
        last = later(last, release->obsolete);
        if (!span_equal_text(version,
                             release->mark.version)) /* Another part may have been first. */
            last = later(last, release->mark.stamp);
    }
    return last;
}

/* Returns false if the tags show another version in service, which spares a canary the survey. */
static bool list_others(struct survey *others, const struct rollout *rollout, struct span version)
{
    for (size_t i = 0; i < rollout->count; i++) {
        const struct rollout_instance *instance = rollout->instances[i];
        const struct instance_view *view = &instance->view;
        if (!instance_is_alive(instance) || instance_is_selected(instance))
            continue;
        bool is_drained = view->state == HEALTH_MAINTENANCE;
        if (!is_drained && *view->version && !span_equal_text(version, view->version))
            return false;
        if (!survey_add(others, instance->name))
            return false;
        others->instances[others->count - 1].report.state = (uint8_t)view->state;
    }
    return others->count > 0;
}

static bool is_in_maintenance(const struct surveyed_instance *other)
{
    return other->report.state == HEALTH_MAINTENANCE && !other->report.running;
}

static bool works_with(const struct surveyed_instance *other, struct span version)
{
    const struct turn_report *report = &other->report;
    return span_equal_text(version, other->release.version) && report->state < HEALTH_FAILING &&
           !report->running && !report->failed_trial;
}

/* Returns whether each instance works with the version or is in maintenance, and no other rollout is
 * at work on it. A drained instance may stay silent, and is then judged by its tags. */
static bool survey_others(struct survey *others, const struct rolling_query *rolling,
                          struct rpc_client *client)
{
    for (uint64_t began_at = loop_now(); !stop_signal; poll(NULL, 0, RETRY_MS)) {
        if (!survey_run(others, rolling, (struct turn_request){}, client, IGNORED_ERROR))
            return false;
        uint64_t waited = loop_now() - began_at;
        bool is_settled = true;
        for (size_t i = 0; i < others->count; i++) {
            struct surveyed_instance *other = &others->instances[i];
            if (other->is_due && waited < ROLLOUT_SILENCE_NS) {
                is_settled = false;
                continue;
            }
            if (!is_in_maintenance(other) && !works_with(other, rolling->query->payload))
                return false;
            if (other->report.busy && waited >= BUSY_WAIT_NS)
                return false;
            other->is_due = other->report.busy;
            is_settled &= !other->is_due;
        }
        if (is_settled)
            return true;
    }
    return false;
}

/* The later parts of a joint deploy have stamps after its mark. Counting them again would let a canary
 * of the same version, such as "latest", outdate the earliest part. */
static bool is_spent(const struct installed_release *release, uint64_t since)
{
    return release->mark.stamp <= since && strcmp(release->mark.version, release->version) == 0;
}

/* Returns whether an instance with this release belongs to the joint deploy, and if so, adds it. */
static bool add_part(struct joint_deploy *joint, struct span version, uint64_t since,
                     const char *installed, uint64_t stamp)
{
    if (!span_equal_text(version, installed) || stamp <= since)
        return false;
    if (stamp < joint->stamp)
        joint->stamp = stamp;
    return true;
}

bool joint_deploy_find(struct joint_deploy *joint, struct survey *others,
                       const struct rolling_query *rolling, const struct rollout *rollout,
                       struct rpc_client *client)
{
    const struct span version = rolling->query->payload;
    if (!list_others(others, rollout, version) || !survey_others(others, rolling, client))
        return false;
    const uint64_t since = last_complete(rollout, others, version);
    *joint = (struct joint_deploy){.stamp = rollout->stamp};
    for (size_t i = 0; i < others->count; i++) {
        struct surveyed_instance *other = &others->instances[i];
        other->is_due =
            !is_spent(&other->release, since) &&
            add_part(joint, version, since, other->release.version, other->release.stamp);
        if (!other->is_due && !is_in_maintenance(other))
            return false;
        joint->others_done += !is_in_maintenance(other);
    }
    /* A machine that has had its turn, and is now rebooting, must not return as outdated. */
    for (size_t i = 0; i < rollout->count; i++) {
        const struct instance_view *view = &rollout->instances[i]->view;
        add_part(joint, version, since, view->version, view->stamp);
    }
    return joint->others_done > 0 && rollout->stamp > since;
}
