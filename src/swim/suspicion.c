/* Suspicions that are running: from the first accusation until the suspect has refuted, or has failed. */
#include "swim_internal.h"

#include "logarithm.h"

#include <stdlib.h>

uint32_t suspicion_wanted(uint32_t confirmations, uint32_t members)
{
    if (members < confirmations + 2)
        return 0;
    return confirmations < SUSPICION_CONFIRMATIONS_MAX ? confirmations
                                                       : SUSPICION_CONFIRMATIONS_MAX;
}

uint64_t suspicion_timeout(uint32_t confirmations, uint32_t wanted, uint64_t minimum,
                           uint64_t maximum)
{
    if (wanted == 0)
        return minimum;
    double share = natural_logarithm(confirmations + 1.0) / natural_logarithm(wanted + 1.0);
    double timeout = (double)maximum - (double)(maximum - minimum) * share;
    uint64_t whole = timeout <= 0 ? 0 : (uint64_t)timeout;
    whole -= whole % NANOSECONDS_PER_MS;
    return whole > minimum ? whole : minimum;
}

bool suspicion_confirm(struct suspicion *suspicion, struct atom *from)
{
    if (suspicion->confirmations >= suspicion->wanted)
        return false;
    for (uint32_t i = 0; i <= suspicion->confirmations; i++)
        if (suspicion->accusers[i] == from)
            return false;
    suspicion->confirmations++;
    suspicion->accusers[suspicion->confirmations] = intern_retain(from);
    return true;
}

void suspicion_free(struct suspicion *suspicion, struct intern_pool *pool)
{
    for (uint32_t i = 0; i <= suspicion->confirmations; i++)
        intern_release(pool, suspicion->accusers[i]);
    free(suspicion);
}

/* --- suspicions of members --- */

void swim_cancel_suspicion(struct swim *swim, uint32_t member)
{
    struct suspicion *suspicion = number_map_remove(&swim->suspicions, member);
    if (!suspicion)
        return;
    timer_cancel(&swim->core->timers, &suspicion->timer);
    suspicion_free(suspicion, swim->core->pool);
}

void swim_free_suspicions(struct swim *swim)
{
    EACH_NUMBERED (struct suspicion, suspicion, &swim->suspicions)
        suspicion_free(suspicion, swim->core->pool);
    number_map_fini(&swim->suspicions);
}

/* A moment before the end, we ping the suspect ourselves: it may have refuted long ago, and gossip have
 * missed us. A late accuser, or a process that stood still, takes no time to answer from it. No timer is set
 * to a time before now, which the host would take for a standstill of the process. */
static void set_end(struct swim *swim, struct suspicion *suspicion, uint64_t ends)
{
    uint64_t ahead = suspicion->asked ? 0 : swim->config.probe_timeout;
    if (ends < suspicion->may_answer)
        ends = suspicion->may_answer;
    suspicion->ends = ends;
    ends = ends > swim->core->now + ahead ? ends - ahead : swim->core->now;
    timer_set(&swim->core->timers, &suspicion->timer, ends);
}

bool swim_start_suspicion(struct swim *swim, uint32_t member, struct span from)
{
    struct suspicion *suspicion = calloc(1, sizeof *suspicion);
    struct atom *accuser = intern(swim->core->pool, from);
    if (!suspicion || !accuser || !timer_heap_reserve(&swim->core->timers, 1) ||
        !number_map_insert(&swim->suspicions, member, suspicion)) {
        intern_release(swim->core->pool, accuser);
        free(suspicion);
        return false;
    }
    const struct swim_config *config = &swim->config;
    suspicion->timer.kind = TIMER_SUSPICION;
    suspicion->member = member;
    suspicion->accusers[0] = accuser;
    suspicion->started = swim->core->now;
    if (swim_follows(swim, SWIM_RULE_CONFIRMATIONS))
        suspicion->wanted =
            suspicion_wanted(config->suspicion_confirmations, swim->core->table.swim_count);
    suspicion->asked = !swim_follows(swim, SWIM_RULE_LAST_PING);
    suspicion->minimum = config->suspicion_time;
    suspicion->maximum = suspicion->minimum * config->suspicion_max_timeout_mult;
    set_end(swim, suspicion,
            swim->core->now + (suspicion->wanted ? suspicion->maximum : suspicion->minimum));
    return true;
}

void swim_confirm_suspicion(struct swim *swim, uint32_t member,
                            const struct suspect_message *suspect)
{
    struct suspicion *suspicion = number_map_find(&swim->suspicions, member);
    struct atom *from = intern(swim->core->pool, suspect->from);
    if (!from)
        return;
    if (suspicion_confirm(suspicion, from)) {
        uint64_t timeout = suspicion_timeout(suspicion->confirmations, suspicion->wanted,
                                             suspicion->minimum, suspicion->maximum);
        set_end(swim, suspicion, suspicion->started + timeout);
        /* It is passed on as it came; who knows a later life would ignore an earlier one. */
        member_at(&swim->core->table, suspicion->member)->incarnation = suspect->incarnation;
        swim_queue_broadcast(swim, suspicion->member, BROADCAST_SUSPECT, suspect->from, false);
    }
    intern_release(swim->core->pool, from);
}

static void ask_suspect(struct swim *swim, struct suspicion *suspicion)
{
    suspicion->asked = true;
    suspicion->sequence = ++swim->sequence;
    suspicion->may_answer = swim->core->now + swim->config.probe_timeout;
    swim_ping_suspect(swim, suspicion->member, suspicion->sequence);
    set_end(swim, suspicion, suspicion->ends);
}

/* It lives, and has heard that it is a suspect. So it has as much time again until its refutation comes. */
static void begin_anew(struct swim *swim, struct suspicion *suspicion)
{
    suspicion->asked = false;
    suspicion->may_answer = 0;
    suspicion->started = swim->core->now;
    set_end(swim, suspicion, swim->core->now + suspicion->minimum);
}

void swim_suspect_answered(struct swim *swim, uint32_t sequence)
{
    EACH_NUMBERED (struct suspicion, suspicion, &swim->suspicions)
        if (suspicion->asked && suspicion->sequence == sequence)
            begin_anew(swim, suspicion);
}

void swim_suspicion_expired(struct swim *swim, struct suspicion *suspicion)
{
    uint32_t member = suspicion->member;
    struct span name = member_name(&swim->core->table, member);
    if (!swim_may_report(swim)) {
        timer_set(&swim->core->timers, &suspicion->timer, swim->core->now + NANOSECONDS_PER_S);
        return;
    }
    if (!suspicion->asked) {
        ask_suspect(swim, suspicion);
        return;
    }
    swim->metrics.degraded_timeouts += suspicion->confirmations < suspicion->wanted;
    core_log(swim->core, LOG_LEVEL_INFO,
             "memberlist: Marking %.*s as failed, suspect timeout reached (%u peer confirmations)",
             SPAN_PRINT(name), suspicion->confirmations);
    struct suspect_message dead = swim_own_accusation(swim, member);
    swim_apply_dead(swim, &dead);
}
