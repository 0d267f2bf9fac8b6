/* Plans a catch-up from the reports of the instances (see catch_up_plan.h). */
#include "catch_up_plan.h"

#include "service_instance.h"
#include "words.h"

#include <stdlib.h>

void catch_up_plan_fini(struct catch_up_plan *plan)
{
    responders_fini(&plan->members);
    survey_fini(&plan->survey);
    free(plan->instances);
    free(plan->verdicts);
    *plan = (struct catch_up_plan){};
}

size_t catch_up_plan_count(const struct catch_up_plan *plan, enum verdict verdict)
{
    size_t count = 0;
    for (size_t i = 0; i < plan->survey.count; i++)
        count += plan->verdicts[i] == verdict;
    return count;
}

static bool is_alive(const struct catch_up_plan *plan, size_t i)
{
    return member_is_alive(&plan->members.list.members[i]);
}

static bool is_selected(const struct catch_up_plan *plan, size_t i)
{
    return plan->members.states[i] == RESPONDER_PENDING;
}

static void note_obstacle(struct catch_up_plan *plan, enum obstacle obstacle, size_t i)
{
    plan->lacks_reports |= obstacle == OBSTACLE_SILENCE;
    if (obstacle > plan->obstacle) {
        plan->obstacle = obstacle;
        plan->obstacle_member = plan->survey.instances[i].name;
    }
}

/* --- the survey --- */

static void read_report(struct catch_up_plan *plan, size_t i)
{
    const struct surveyed_instance *surveyed = &plan->survey.instances[i];
    const struct turn_report *report = &surveyed->report;
    plan->instances[i] = installed_release_to_instance(&surveyed->release);
    plan->instances[i].alive = true;
    plan->instances[i].healthy = report->state == HEALTH_PASSING;
    plan->instances[i].saves_stamps = report->saves_stamps;
}

/* An instance without a report gets no turn, but may still show the last complete deploy. */
static void read_tags(struct catch_up_plan *plan, size_t i, const struct service *service)
{
    const struct member_health health = member_health_of(&plan->members.list.members[i]);
    const struct published_release release = published_release_of(&health, service->name);
    struct surveyed_instance *surveyed = &plan->survey.instances[i];
    surveyed->release = installed_release_of_tags(&release);
    plan->instances[i] = installed_release_to_instance(&surveyed->release);
    plan->instances[i].alive = is_alive(plan, i);
    plan->instances[i].healthy = fit_for_traffic(service->fitness);
    if (is_selected(plan, i) && is_alive(plan, i) && service->state != HEALTH_MAINTENANCE &&
        (surveyed->is_due || release.tag.outdated))
        note_obstacle(plan, OBSTACLE_SILENCE, i);
}

static bool survey_instances(struct catch_up_plan *plan, const struct rolling_query *rolling,
                             struct rpc_client *client, struct buffer *error)
{
    const struct member_list *list = &plan->members.list;
    struct service service;
    for (size_t i = 0; i < list->count; i++) {
        if (!survey_add(&plan->survey, list->members[i].name))
            return buffer_refuse(error, "out of memory");
        plan->survey.instances[i].is_due =
            is_alive(plan, i) && instance_find(&list->members[i], rolling->service, &service);
        plan->polled += plan->survey.instances[i].is_due;
    }
    if (!survey_run(&plan->survey, rolling, (struct turn_request){}, client, error))
        return false;
    for (size_t i = 0; i < plan->survey.count; i++) {
        if (plan->survey.instances[i].report.agent != 0)
            read_report(plan, i);
        else if (instance_find(&list->members[i], rolling->service, &service))
            read_tags(plan, i, &service);
    }
    return true;
}

/* --- the verdicts --- */

static enum verdict verdict_on(const struct catch_up_plan *plan, size_t i, bool is_named,
                               bool no_skip)
{
    const struct stamped_instance *instance = &plan->instances[i];
    if (!is_selected(plan, i) || !instance_lacks_deploy(instance, plan->stamp, no_skip))
        return VERDICT_NOTHING_TO_DO;
    if (!is_alive(plan, i) && is_named)
        return VERDICT_ABSENT;
    if (!plan->survey.instances[i].has_answered)
        return VERDICT_NOTHING_TO_DO;
    if (!instance->saves_stamps)
        return VERDICT_SAVES_NO_STAMPS;
    return instance_may_catch_up(instance, plan->instances, plan->survey.count, no_skip)
               ? VERDICT_TARGET
               : VERDICT_NO_HEALTHY_PEER;
}

/* A target that has missed no deploy has only lost its version, and may have a later release that
 * works. After a boot, it cannot be told from a broken one until its application is up. Once a catch-up
 * has given it a turn, there is nothing left to wait for. */
static bool may_be_starting(const struct catch_up_plan *plan, size_t i)
{
    const struct turn_report *report = &plan->survey.instances[i].report;
    return plan->instances[i].stamp >= plan->stamp && !turn_is_of_catch_up(report->owner) &&
           (report->state == HEALTH_FAILING || report->state == HEALTH_STANDBY);
}

/* -min-healthy protects only instances that are healthy already. */
static void hold_back_starting_targets(struct catch_up_plan *plan, uint64_t min_healthy)
{
    size_t healthy = 0;
    for (size_t i = 0; i < plan->survey.count; i++)
        healthy += plan->instances[i].healthy;
    if (healthy >= min_healthy)
        return;
    for (size_t i = 0; i < plan->survey.count; i++)
        if (plan->verdicts[i] == VERDICT_TARGET && may_be_starting(plan, i))
            plan->verdicts[i] = VERDICT_STARTING;
}

static void judge_instances(struct catch_up_plan *plan, bool are_named, bool no_skip,
                            uint64_t min_healthy)
{
    plan->stamp = last_complete_stamp(plan->instances, plan->survey.count);
    for (size_t i = 0; i < plan->survey.count; i++)
        plan->verdicts[i] = verdict_on(plan, i, are_named, no_skip);
    hold_back_starting_targets(plan, min_healthy);
    const struct stamped_instance *source = catch_up_source(plan->instances, plan->survey.count);
    if (!source)
        return;
    if (catch_up_plan_count(plan, VERDICT_TARGET) > 0)
        plan->stamp = source->mark;
    if (source->mark == plan->stamp && source->mark_has_version)
        plan->version = plan->survey.instances[source - plan->instances].release.mark.version;
}

/* --- a release that deploys with -node or -tag have left behind --- */

static bool needs_release(const struct catch_up_plan *plan, size_t i, uint64_t obsolete)
{
    return plan->verdicts[i] != VERDICT_NOTHING_TO_DO ||
           (is_selected(plan, i) && plan->instances[i].saves_stamps &&
            plan->instances[i].stamp <= obsolete);
}

/* Only the operator knows whether the regions are meant to end on one version, and on which. A release
 * that a later deploy has brought back, as in the rollback of a canary, is not obsolete. */
static bool check_not_obsolete(const struct catch_up_plan *plan, const char *service,
                               struct buffer *error)
{
    const struct installed_release *latest = NULL;
    uint64_t obsolete = 0;
    bool is_needed = false;
    for (size_t i = 0; i < plan->survey.count; i++)
        if (plan->survey.instances[i].release.obsolete > obsolete)
            obsolete = plan->survey.instances[i].release.obsolete;
    if (obsolete == 0 || obsolete < plan->stamp)
        return true;
    for (size_t i = 0; i < plan->survey.count; i++) {
        const struct installed_release *release = &plan->survey.instances[i].release;
        is_needed |= needs_release(plan, i, obsolete);
        if (!plan->instances[i].healthy || release->stamp <= obsolete || !*release->version)
            continue;
        if (plan->version && strcmp(release->version, plan->version) == 0)
            return true;
        if (!latest || release->stamp > latest->stamp)
            latest = release;
    }
    return !is_needed ||
           buffer_refuse(
               error,
               "deploys with -node or -tag have replaced the last complete version%s%s, so "
               "there is none to catch up to; to give every instance the same one, run: "
               "serf deploy %s %s",
               plan->version ? ", " : "", text_or_empty(plan->version), service,
               latest ? latest->version : "VERSION");
}

/* --- obstacles --- */

/* Catch-ups have such tags too. The key ends with the last digit of the rollout's ID. */
static bool runs_a_deploy(const struct rpc_member *member, const char *service)
{
    struct tag_reader tags = member_health_of(member).tags;
    struct span key, value, deployed;
    while (member_is_alive(member) && tag_reader_next(&tags, &key, &value))
        if (deploy_tag_parse(key, &deployed) && service_name_equal(deployed, span_text(service)) &&
            (digit_value(key.data[key.size - 1]) & TURN_TAKES_OVER))
            return true;
    return false;
}

/* Returns whether a healthy instance has the last mark, and no deploy has selected it. A deploy
 * that is running is then a canary, which will mark no other version. */
static bool is_mark_stable(const struct catch_up_plan *plan)
{
    for (size_t i = 0; i < plan->survey.count; i++) {
        const struct stamped_instance *instance = &plan->instances[i];
        const struct turn_report *report = &plan->survey.instances[i].report;
        if (instance->healthy && instance->mark == plan->stamp && report->agent != 0 &&
            (!report->busy || turn_is_of_catch_up(report->rank)))
            return true;
    }
    return false;
}

static bool has_serving_target(const struct catch_up_plan *plan)
{
    for (size_t i = 0; i < plan->survey.count; i++)
        if (plan->verdicts[i] == VERDICT_TARGET &&
            plan->survey.instances[i].report.state < HEALTH_FAILING)
            return true;
    return false;
}

/* Work on other instances matters if this catch-up would drain a serving instance as well, or if it
 * may change the last complete version. Even with nothing to do, it waits for a deploy, which could
 * finish without having noticed a machine that has only just returned. */
static void note_rollouts(struct catch_up_plan *plan, const char *service)
{
    bool drains = has_serving_target(plan);
    bool is_idle = catch_up_plan_count(plan, VERDICT_TARGET) == 0;
    bool awaits_deploys = drains || is_idle || !is_mark_stable(plan);
    for (size_t i = 0; i < plan->survey.count; i++) {
        const struct turn_report *report = &plan->survey.instances[i].report;
        bool is_ours = is_idle ? is_selected(plan, i) : plan->verdicts[i] == VERDICT_TARGET;
        if (awaits_deploys && runs_a_deploy(&plan->members.list.members[i], service))
            note_obstacle(plan, OBSTACLE_ROLLOUT, i);
        bool matters = is_ours || drains || (awaits_deploys && !turn_is_of_catch_up(report->rank));
        if (matters && (report->busy || report->running))
            note_obstacle(plan, report->busy ? OBSTACLE_ROLLOUT : OBSTACLE_TURN, i);
    }
}

/* With -no-skip, having no target is not enough: every selected instance must be known to be
 * current. A silent peer without a stamp in its tags may only lack the space for it. */
static void note_doubts(struct catch_up_plan *plan)
{
    for (size_t i = 0; i < plan->survey.count; i++) {
        const struct stamped_instance *instance = &plan->instances[i];
        if (plan->verdicts[i] == VERDICT_NO_HEALTHY_PEER)
            note_obstacle(plan, OBSTACLE_NO_HEALTHY_PEER, i);
        if (plan->verdicts[i] == VERDICT_STARTING)
            note_obstacle(plan, OBSTACLE_STARTING, i);
        if (plan->survey.instances[i].is_due &&
            (instance->stamp == 0 ||
             (is_selected(plan, i) && instance_lacks_deploy(instance, plan->stamp, true))))
            note_obstacle(plan, OBSTACLE_SILENCE, i);
    }
}

bool catch_up_plan_make(struct catch_up_plan *plan, const struct rolling_query *rolling,
                        bool no_skip, uint64_t min_healthy, struct rpc_client *client,
                        struct buffer *error)
{
    if (!client_read_members(client, &plan->members.list, error) ||
        !responders_select(&plan->members, rolling->query, error) ||
        !rolling_query_check_nodes(rolling, &plan->members, error))
        return false;
    plan->instances = calloc(plan->members.list.count + 1, sizeof *plan->instances);
    plan->verdicts = calloc(plan->members.list.count + 1, sizeof *plan->verdicts);
    if (!plan->instances || !plan->verdicts)
        return buffer_refuse(error, "out of memory");
    if (!survey_instances(plan, rolling, client, error))
        return false;
    judge_instances(plan, rolling->query->filter_nodes.size > 0, no_skip, min_healthy);
    note_rollouts(plan, rolling->service);
    if (plan->obstacle < OBSTACLE_TURN && !check_not_obsolete(plan, rolling->service, error))
        return false;
    if (no_skip && catch_up_plan_count(plan, VERDICT_TARGET) == 0)
        note_doubts(plan);
    return true;
}
