/* The releases of this member's instances: records what a deploy installs, and applies the rules of
 * deploy_stamp.h to the member list.
 *
 * A deploy removes the instance's version from the disk before the handlers start, and records the
 * new one when they have succeeded. Whatever interrupts them, the instance then claims neither, and
 * keeps its earlier stamp. */
#include "array.h"
#include "service_turns.h"
#include "view_health.h"

#include <stdlib.h>

/* A verdict reads the tags of all members, so a burst of changes shares one. */
#define JUDGING_INTERVAL_NS (100 * NANOSECONDS_PER_MS)

enum { EFFECTS_PER_VERDICT_MAX = 3 };

/* A change that the driver has yet to store counts already. */
static struct deployed_release get_release(const struct participant *participant,
                                           struct span service)
{
    for (size_t i = participant->effect_count; i-- > participant->effects_taken;) {
        const struct turn_effect *effect = &participant->effects[i];
        if (effect->kind == TURN_EFFECT_STORE &&
            service_name_equal(span_text(effect->service), service))
            return effect->release;
    }
    const struct member_health health = participant_own_health(participant);
    struct service instance;
    if (member_health_find_service(&health, service, &instance))
        service = instance.name;
    return participant->config.facts->release(participant->config.context, service);
}

/* Iterates over the instances of a service on all other members. `*position` starts at 0. */
static bool next_peer(const struct participant *participant, const char *service,
                      uint32_t *position, struct stamped_instance *peer)
{
    const struct participant_config *config = &participant->config;
    struct member_view self, member;
    struct service instance;
    config->facts->local_member(config->context, &self);
    while (config->facts->next_member(config->context, position, &member)) {
        const struct member_health health = member_health_of_view(&member);
        if (!member_health_find_service(&health, span_text(service), &instance) ||
            span_equal(member.name, self.name))
            continue;
        const struct stamp_tag tag = published_release_of(&health, instance.name).tag;
        *peer = (struct stamped_instance){.stamp = tag.stamp,
                                          .mark = stamp_tag_mark(&tag),
                                          .alive = member.status == STATUS_ALIVE,
                                          .healthy = fit_for_traffic(instance.fitness)};
        return true;
    }
    return false;
}

/* --- verdicts --- */

static bool is_outdated(const struct participant *participant,
                        const struct deployed_release *release, bool in_turn)
{
    const struct stamped_instance own = {.stamp = release->installed.stamp,
                                         .saves_stamps = participant->config.saves_stamps,
                                         .in_turn = in_turn};
    struct outdating_evidence evidence = {0};
    struct stamped_instance peer;
    for (uint32_t position = 0; next_peer(participant, release->service, &position, &peer);)
        if (instance_is_outdated_with(&own, &peer, &evidence))
            return true;
    return false;
}

static enum release_state state_unless_outdated(const struct participant *participant, uint64_t now)
{
    const struct participant_config *config = &participant->config;
    bool is_joining = now - participant->started_at < RELEASE_JOIN_WAIT_NS &&
                      !config->facts->has_usable_list(config->context);
    return is_joining && config->saves_stamps ? RELEASE_UNKNOWN : RELEASE_CURRENT;
}

enum release_state participant_release_state(const struct participant *participant, uint64_t now,
                                             struct span service)
{
    const struct deployed_release release = get_release(participant, service);
    return is_outdated(participant, &release, false) ? RELEASE_OUTDATED
                                                     : state_unless_outdated(participant, now);
}

/* Returns whether the verdict has changed. Unless `is_challenged`, no peer has a later deploy. */
static bool judge(struct participant *participant, struct span service, bool is_challenged)
{
    uint64_t now = participant->now;
    if (participant->config.facts->is_strict(participant->config.context, service)) {
        enum release_state state = is_challenged
                                       ? participant_release_state(participant, now, service)
                                       : state_unless_outdated(participant, now);
        participant_emit(participant, TURN_EFFECT_NOTICE_RELEASE, service)->state = state;
    }
    struct deployed_release release = get_release(participant, service);
    bool outdated = is_challenged && is_outdated(participant, &release,
                                                 participant_is_installing(participant, service));
    if (outdated == release.outdated)
        return false;
    release.outdated = outdated;
    participant_emit(participant, TURN_EFFECT_STORE, service)->release = release;
    if (outdated)
        participant_emit(participant, TURN_EFFECT_LOG_OUTDATED, span_text(release.service));
    return true;
}

struct own_instance {
    struct span service;
    uint64_t stamp;
    bool is_challenged; /* some member has a later stamp */
};

static void note_later_stamps(const struct member_view *member, struct own_instance *instances,
                              size_t count)
{
    struct tag_reader tags;
    struct span key, value, service;
    if (!tag_reader_open(&tags, member->meta))
        return;
    while (tag_reader_next(&tags, &key, &value)) {
        if (!span_cut_start(key, STAMP_TAG_PREFIX, &service))
            continue;
        uint64_t stamp = stamp_tag_parse(value).stamp;
        for (size_t i = 0; i < count; i++)
            if (stamp > instances[i].stamp && service_name_equal(service, instances[i].service))
                instances[i].is_challenged = true;
    }
}

/* One pass over the members finds the few services for which it is worth reading them all again. */
static void judge_instances(struct participant *participant, struct own_instance *instances,
                            size_t count)
{
    const struct participant_config *config = &participant->config;
    struct member_view member;
    bool changed = false;
    for (uint32_t position = 0;
         count > 0 && config->facts->next_member(config->context, &position, &member);)
        note_later_stamps(&member, instances, count);
    for (size_t i = 0; i < count; i++)
        changed |= judge(participant, instances[i].service, instances[i].is_challenged);
    if (changed)
        participant_emit(participant, TURN_EFFECT_REFRESH_TAGS, SPAN_EMPTY);
}

void release_judge_all(struct participant *participant)
{
    const struct participant_config *config = &participant->config;
    struct member_health health = participant_own_health(participant);
    struct own_instance *instances = NULL;
    size_t count = 0;
    bool has_memory = true;
    participant->judged_at = participant->now;
    participant->judging_due = TIMER_NEVER;
    for (struct service service; has_memory && member_health_next_service(&health, &service);) {
        const struct own_instance instance = {
            .service = service.name,
            .stamp = config->facts->release(config->context, service.name).installed.stamp};
        has_memory = array_append(&instances, &count, &instance, sizeof instance);
    }
    if (has_memory && participant_reserve(participant, count * EFFECTS_PER_VERDICT_MAX))
        judge_instances(participant, instances, count);
    else
        participant->judging_due = participant->now + JUDGING_INTERVAL_NS;
    free(instances);
}

void participant_members_changed(struct participant *participant, uint64_t now)
{
    uint64_t earliest = participant->judged_at + JUDGING_INTERVAL_NS;
    if (participant->config.saves_stamps)
        participant->judging_due = earliest > now ? earliest : now;
}

/* --- deploys --- */

/* `waiting` is the turn that continues once the change is saved, or NULL. */
static void change_release(struct participant *participant, const struct deployed_release *release,
                           struct service_turns *waiting)
{
    struct span service = span_text(release->service);
    struct turn_effect *store = participant_emit(participant, TURN_EFFECT_STORE, service);
    store->release = *release;
    store->turns = waiting;
    judge(participant, service, true);
    participant_emit(participant, TURN_EFFECT_REFRESH_TAGS, SPAN_EMPTY);
}

void release_begin(struct service_turns *turns)
{
    struct deployed_release release = get_release(turns->participant, span_text(turns->service));
    installed_release_erase(&release.installed);
    change_release(turns->participant, &release, turns);
}

/* `serf query -rolling` and the `serf deploy` of 0.9.0 send no stamp. What they install is treated
 * like a canary: it is not outdated, and is never spread. */
static uint64_t choose_stamp(const struct participant *participant,
                             const struct deployed_release *release)
{
    uint64_t highest = release->installed.stamp;
    struct stamped_instance peer;
    for (uint32_t position = 0; next_peer(participant, release->service, &position, &peer);)
        if (peer.stamp > highest)
            highest = peer.stamp;
    return deploy_stamp_next(participant->config.facts->unix_ms(participant->config.context),
                             highest);
}

void release_finish(struct service_turns *turns, const struct installed_release *installed)
{
    struct deployed_release release = get_release(turns->participant, span_text(turns->service));
    if (installed) {
        struct installed_release next = *installed;
        if (next.stamp == 0)
            next.stamp = choose_stamp(turns->participant, &release);
        installed_release_replace(&release.installed, &next);
    }
    change_release(turns->participant, &release, NULL);
}

void release_conclude(struct service_turns *turns, const struct turn_request *poll)
{
    if (poll->stamp == 0)
        return;
    struct deployed_release release = get_release(turns->participant, span_text(turns->service));
    if (installed_release_conclude(&release.installed, poll))
        change_release(turns->participant, &release, NULL);
}
