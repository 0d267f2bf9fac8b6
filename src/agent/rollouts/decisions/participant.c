/* A participant's services, effects and timers (see participant.h). The decisions are in these files:
 *
 *     turn_record.h       the rules that keep rollouts apart
 *     turn_polls.c        polls and reports
 *     turn_starts.c       which handlers get a turn, and when it has ended
 *     queued_turn.c       turns that wait behind other handlers
 *     release_verdicts.c  what is installed, and whether it is outdated
 *     missed_deploys.h    the evidence for that in the member list */
#include "service_turns.h"
#include "view_health.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

/* An input about one service changes its release at most four times, with five effects each. Few
 * others can come with those, even counting the calls that the effects ask for. */
enum { EFFECTS_PER_INPUT_MAX = 40 };

bool participant_init(struct participant *participant, const struct participant_config *config,
                      uint64_t now)
{
    *participant =
        (struct participant){.config = *config, .started_at = now, .judging_due = TIMER_NEVER};
    return participant_reserve(participant, 0);
}

void participant_fini(struct participant *participant, void (*forget)(void *scripts))
{
    while (participant->services) {
        struct service_turns *turns = participant->services;
        participant->services = turns->next;
        if (turns->scripts)
            forget(turns->scripts);
        buffer_fini(&turns->postponed_texts);
        free(turns);
    }
    free(participant->effects);
    participant->effects = NULL;
}

void *participant_context(const struct service_turns *turns)
{
    return turns->participant->config.context;
}

/* --- effects --- */

bool participant_reserve(struct participant *participant, size_t count)
{
    size_t capacity = participant->effect_count + count + EFFECTS_PER_INPUT_MAX;
    if (capacity <= participant->effect_capacity)
        return true;
    struct turn_effect *effects = realloc(participant->effects, capacity * sizeof *effects);
    if (!effects)
        return false;
    participant->effects = effects;
    participant->effect_capacity = capacity;
    return true;
}

struct turn_effect *participant_emit(struct participant *participant, enum turn_effect_kind kind,
                                     struct span service)
{
    assert(participant->effect_count < participant->effect_capacity);
    assert(service.size <= SERVICE_NAME_SIZE_MAX);
    struct turn_effect *effect = &participant->effects[participant->effect_count++];
    *effect = (struct turn_effect){.kind = kind};
    if (service.size > 0)
        memcpy(effect->service, service.data, service.size);
    return effect;
}

struct turn_effect *turn_emit(struct service_turns *turns, enum turn_effect_kind kind)
{
    struct turn_effect *effect =
        participant_emit(turns->participant, kind, span_text(turns->service));
    effect->turns = turns;
    return effect;
}

bool participant_next_effect(struct participant *participant, struct turn_effect *effect)
{
    if (participant->effect_count == 0)
        return false;
    *effect = participant->effects[participant->effects_taken++];
    if (participant->effects_taken == participant->effect_count)
        participant->effects_taken = participant->effect_count = 0;
    return true;
}

/* --- timers --- */

uint64_t participant_next_deadline(const struct participant *participant)
{
    uint64_t deadline = participant->judging_due;
    for (const struct service_turns *turns = participant->services; turns; turns = turns->next) {
        if (turns->is_queued && turns->withdrawal_due < deadline)
            deadline = turns->withdrawal_due;
        if (turns->client_due < deadline)
            deadline = turns->client_due;
    }
    return deadline;
}

void participant_advance(struct participant *participant, uint64_t now)
{
    participant->now = now;
    for (struct service_turns *turns = participant->services; turns; turns = turns->next) {
        if (turns->is_queued && turns->withdrawal_due <= now) {
            queued_turn_withdraw(turns);
            return;
        }
        if (turns->client_due <= now) {
            turn_follow_client(turns);
            return;
        }
    }
    if (participant->judging_due <= now)
        release_judge_all(participant);
}

/* --- services --- */

struct member_health participant_own_health(const struct participant *participant)
{
    struct member_view self;
    participant->config.facts->local_member(participant->config.context, &self);
    return member_health_of_view(&self);
}

static struct service_turns *find_existing(const struct participant *participant,
                                           struct span service)
{
    struct service_turns *turns = participant->services;
    while (turns && !service_name_equal(span_text(turns->service), service))
        turns = turns->next;
    return turns;
}

static struct service_turns *add_turns(struct participant *participant, struct span service)
{
    const struct member_health health = participant_own_health(participant);
    struct service instance;
    uint64_t agent, machine;
    if (!member_health_find_service(&health, service, &instance))
        return NULL;
    if (!participant->config.facts->identify(participant->config.context, &agent, &machine))
        return NULL;
    struct service_turns *turns = malloc(sizeof *turns);
    if (!turns)
        return NULL;
    *turns = (struct service_turns){.next = participant->services,
                                    .participant = participant,
                                    .record.agent = agent,
                                    .machine = machine,
                                    .client_due = TIMER_NEVER};
    snprintf(turns->service, sizeof turns->service, "%.*s", SPAN_PRINT(service));
    participant->services = turns;
    return turns;
}

struct service_turns *participant_find_turns(struct participant *participant, struct span service)
{
    struct service_turns *turns = find_existing(participant, service);
    return turns ? turns : add_turns(participant, service);
}

bool participant_is_installing(const struct participant *participant, struct span service)
{
    const struct service_turns *turns = find_existing(participant, service);
    return turns && turns->is_installing && turn_is_running(turns);
}

void participant_query(struct participant *participant, uint64_t now, const struct effect *query,
                       struct turn_request request)
{
    participant->now = now;
    struct service_turns *turns = participant_find_turns(participant, request.service);
    if (!turns)
        return;
    turn_follow_client(turns);
    if (span_equal_text(query->query.name, SERF_PING_QUERY))
        turn_handle_poll(turns, query, request);
    else
        turn_handle_start(turns, query, &request);
}
