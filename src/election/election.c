/* The leader rule and the handover of a job (see election.h). */
#include "election.h"

#include "rendezvous.h"
#include "service_tags.h"

#include <ctype.h>
#include <stdio.h>

#define OVERDUE_NS (15 * NANOSECONDS_PER_S) /* beyond the delay */

/* --- the job's tag --- */

void election_job_tag(const char *key, const char *service, struct span filters,
                      char tag[JOB_TAG_SIZE])
{
    char lower[SERVICE_NAME_SIZE_MAX + 1] = "", name[JOB_NAME_SIZE];
    for (size_t i = 0; service && service[i] && i < SERVICE_NAME_SIZE_MAX; i++)
        lower[i] = (char)tolower((unsigned char)service[i]);
    snprintf(tag, JOB_TAG_SIZE, JOB_TAG_PREFIX "%s",
             key ? job_name_of_key(key, name) : job_name_of_hash(span_text(lower), filters, name));
}

/* --- claims --- */

static bool is_claim(struct span value)
{
    return job_state_parse(value).role == JOB_ROLE_RUNNER;
}

uint64_t election_stop_time(struct span claim)
{
    return job_state_parse(claim).stop_seconds * NANOSECONDS_PER_S + ELECTION_MARGIN_NS;
}

static void wait_for_stop(struct election *election, struct span claim, uint64_t now)
{
    uint64_t clear_at = now + election_stop_time(claim);
    if (clear_at > election->clear_at)
        election->clear_at = clear_at;
}

/* Returns true if the member still shows its claim, or shows that it has given it up. */
static bool is_accounted_for(const struct election_view *view, struct span name)
{
    for (size_t i = 0; i < view->count; i++) {
        const struct election_member *member = &view->members[i];
        if (span_equal(member->name, name))
            return is_claim(member->value) ? member->is_alive : member->value.size > 0;
    }
    return false;
}

static void track_claims(struct election *election, const struct election_view *view, uint64_t now)
{
    for (size_t i = 0; i < election->claims.count; i++) {
        const struct text_pair *claim = &election->claims.pairs[i];
        if (!is_accounted_for(view, span_text(claim->key)))
            wait_for_stop(election, span_text(claim->value), now);
    }
    text_map_fini(&election->claims);
    for (size_t i = 0; i < view->count; i++) {
        const struct election_member *member = &view->members[i];
        struct span state = member->value;
        if (!is_claim(state) || span_equal(member->name, view->self))
            continue;
        /* Without history, a runner that is gone may have gone only a moment ago. */
        if (member->is_alive ? !text_map_set(&election->claims, member->name, state)
                             : !election->has_history)
            wait_for_stop(election, state, now);
    }
    election->has_history = true;
}

/* --- the leader --- */

/* Without a job, every member counts as a candidate that is ready. */
static struct job_state candidacy_of(const struct election *election,
                                     const struct election_member *member)
{
    if (!member->is_alive || !member->is_selected)
        return (struct job_state){.role = JOB_ROLE_NONE};
    return election->tag ? job_state_parse(member->value)
                         : (struct job_state){.role = JOB_ROLE_CANDIDATE};
}

/* Without a key, the first name wins. */
static bool outranks_leader(const struct election *election, struct rendezvous *ranking,
                            struct span name)
{
    if (election->key)
        return rendezvous_offer(ranking, name);
    bool is_first = !ranking->found || span_compare(name, election->leader) < 0;
    ranking->found = true;
    return is_first;
}

static void find_leader(struct election *election, const struct election_view *view)
{
    struct rendezvous ranking = {.key = span_text(election->key)};
    enum job_condition best = JOB_FAILING;
    election->leader = SPAN_EMPTY;
    election->rivals = 0;
    for (size_t i = 0; i < view->count; i++) {
        const struct election_member *member = &view->members[i];
        struct job_state state = candidacy_of(election, member);
        if (state.role < JOB_ROLE_CANDIDATE)
            continue;
        election->rivals += !span_equal(member->name, view->self);
        if (state.condition < best) {
            best = state.condition;
            ranking.found = false;
        }
        if (state.condition == best && outranks_leader(election, &ranking, member->name))
            election->leader = member->name;
    }
    election->leads = ranking.found && span_equal(election->leader, view->self);
}

void election_observe(struct election *election, const struct election_view *view, uint64_t now)
{
    if (election->tag)
        track_claims(election, view, now);
    find_leader(election, view);
    election->is_alone = view->count == 1;
}

/* A lease outlasts a short stall or a restart of a voter, so it alone decides whether a job goes on.
 * Otherwise an isolated agent counts only itself, because it still lists the members that it has yet
 * to declare failed. Without -alive, it may lead: it cannot be told from the last survivor. */
static bool has_quorum(const struct election *election, const struct election_input *input)
{
    if (input->has_lease)
        return election->tag || input->alive >= election->quorum;
    return (input->state == MEMBER_LIST_ISOLATED ? 1 : input->alive) >= election->quorum;
}

enum election_result election_decide(struct election *election, const struct election_input *input,
                                     uint64_t now)
{
    if (input->state == MEMBER_LIST_NOT_JOINED) {
        election_interrupt(election);
        return ELECTION_LOST;
    }
    if (!election->chosen)
        election->chosen_at = now;
    if (election->claims.count > 0 || election->rivals == 0 || now >= election->quarantine_until)
        election->quarantine_until = 0;
    election->chosen = election->leads && input->eligible && election->quarantine_until == 0 &&
                       has_quorum(election, input);
    if (!election->chosen)
        return ELECTION_LOST;
    /* A job waits even on a lone agent, in case others are just about to join it. */
    bool settled =
        now - election->chosen_at >= election->delay || (!election->tag && election->is_alone);
    return settled && election->claims.count == 0 && now >= election->clear_at ? ELECTION_WON
                                                                               : ELECTION_PENDING;
}

bool election_is_overdue(const struct election *election, uint64_t now)
{
    return now - election->chosen_at >= election->delay + OVERDUE_NS;
}

struct job_state election_own_state(const struct election *election, const struct candidacy *self,
                                    uint64_t now)
{
    struct job_state state = {.role = JOB_ROLE_CANDIDATE, .stop_seconds = self->stop_seconds};
    if (self->is_chosen || self->is_running)
        state.role = JOB_ROLE_RUNNER;
    else if (election->quarantine_until != 0 || self->is_cut_off)
        state.role = JOB_ROLE_STOPPED;
    if (state.role == JOB_ROLE_RUNNER && self->short_claims)
        return state;
    state.is_waiting = self->is_chosen && !self->is_running && election_is_overdue(election, now);
    if (self->is_failing)
        state.condition = JOB_FAILING;
    else if (self->is_drained)
        state.condition = JOB_DRAINED;
    return state;
}

bool election_awaits_successor(const struct election *election)
{
    return election->claims.count == 0 && election->rivals > 0;
}

size_t election_missed_majority(const struct election *election, size_t alive)
{
    size_t majority = alive / 2 + 1;
    return election->quorum > 1 && election->quorum < majority ? majority : 0;
}

void election_interrupt(struct election *election)
{
    election->leader = SPAN_EMPTY;
    election->leads = false;
    election->chosen = false;
    election->has_history = false;
    election->rivals = 0;
}

void election_quarantine(struct election *election, uint64_t now)
{
    if (election->tag)
        election->quarantine_until = now + ELECTION_QUARANTINE_NS;
}

void election_fini(struct election *election)
{
    text_map_fini(&election->claims);
}
