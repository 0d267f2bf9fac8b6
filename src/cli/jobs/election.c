/* The leader rule and the handover of a job (see election.h). */
#include "election.h"

#include <ctype.h>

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

static struct span job_value(const struct election *election, const struct rpc_member *member)
{
    struct span value;
    member_find_tag(member, span_text(election->tag), &value);
    return value;
}

/* --- claims --- */

static bool is_claim(struct span value)
{
    return job_state_parse(value).role == JOB_ROLE_RUNNER;
}

static void wait_for_stop(struct election *election, struct span claim, uint64_t now)
{
    uint64_t seconds = job_state_parse(claim).stop_seconds;
    uint64_t clear_at = now + seconds * NANOSECONDS_PER_S + ELECTION_MARGIN_NS;
    if (clear_at > election->clear_at)
        election->clear_at = clear_at;
}

/* Returns true if the member still shows its claim, or shows that it has given it up. */
static bool is_accounted_for(const struct election *election, const struct member_list *list,
                             const char *name)
{
    size_t position = member_list_find(list, span_text(name));
    if (position == list->count)
        return false;
    struct span state = job_value(election, &list->members[position]);
    return is_claim(state) ? member_is_alive(&list->members[position]) : state.size > 0;
}

static void track_claims(struct election *election, const struct agent_view *view, uint64_t now)
{
    for (size_t i = 0; i < election->claims.count; i++) {
        const struct text_pair *claim = &election->claims.pairs[i];
        if (!is_accounted_for(election, &view->list, claim->key))
            wait_for_stop(election, span_text(claim->value), now);
    }
    text_map_fini(&election->claims);
    for (size_t i = 0; i < view->list.count; i++) {
        const struct rpc_member *member = &view->list.members[i];
        struct span state = job_value(election, member);
        if (!is_claim(state) || span_equal_text(member->name, view->name))
            continue;
        /* Without history, a runner that is gone may have gone only a moment ago. */
        if (member_is_alive(member) ? !text_map_set(&election->claims, member->name, state)
                                    : !election->has_history)
            wait_for_stop(election, state, now);
    }
    election->has_history = true;
}

/* --- the leader --- */

/* Without a job, every member counts as a candidate that is ready. */
static struct job_state candidacy_of(const struct election *election,
                                     const struct rpc_member *member)
{
    if (!member_is_alive(member) || !member_selection_matches(election->selection, member))
        return (struct job_state){.role = JOB_ROLE_NONE};
    return election->tag ? job_state_parse(job_value(election, member))
                         : (struct job_state){.role = JOB_ROLE_CANDIDATE};
}

static bool is_leader(struct election *election, const struct agent_view *view)
{
    struct leader_choice choice = {.key = election->key};
    enum job_condition best = JOB_FAILING;
    election->rivals = 0;
    for (size_t i = 0; i < view->list.count; i++) {
        const struct rpc_member *member = &view->list.members[i];
        struct job_state state = candidacy_of(election, member);
        if (state.role < JOB_ROLE_CANDIDATE)
            continue;
        election->rivals += !span_equal_text(member->name, view->name);
        if (state.condition < best) {
            best = state.condition;
            choice = (struct leader_choice){.key = election->key};
        }
        if (state.condition == best)
            leader_choice_offer(&choice, member);
    }
    election->leader = choice.leader;
    return choice.leader && span_equal_text(choice.leader->name, view->name);
}

/* A lease outlasts a short stall or a restart of a voter, so it alone decides whether a job goes on.
 * Otherwise an isolated agent counts only itself, because it still lists the members that it has yet
 * to declare failed. Without -alive, it may lead: it cannot be told from the last survivor. */
static bool has_quorum(const struct election *election, const struct agent_view *view)
{
    if (election->has_lease)
        return election->tag || view->alive >= election->quorum;
    return (view->state == MEMBER_LIST_ISOLATED ? 1 : view->alive) >= election->quorum;
}

enum election_result election_update(struct election *election, const struct agent_view *view,
                                     bool eligible, uint64_t now)
{
    if (view->state == MEMBER_LIST_NOT_JOINED) {
        election_interrupt(election);
        return ELECTION_LOST;
    }
    if (election->tag)
        track_claims(election, view, now);
    if (!election->chosen)
        election->chosen_at = now;
    bool leads = is_leader(election, view);
    if (election->claims.count > 0 || election->rivals == 0 || now >= election->quarantine_until)
        election->quarantine_until = 0;
    election->chosen =
        leads && eligible && election->quarantine_until == 0 && has_quorum(election, view);
    if (!election->chosen)
        return ELECTION_LOST;
    /* A job waits even on a lone agent, in case others are just about to join it. */
    bool settled =
        now - election->chosen_at >= election->delay || (!election->tag && view->list.count == 1);
    return settled && election->claims.count == 0 && now >= election->clear_at ? ELECTION_WON
                                                                               : ELECTION_PENDING;
}

void election_interrupt(struct election *election)
{
    election->leader = NULL;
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
