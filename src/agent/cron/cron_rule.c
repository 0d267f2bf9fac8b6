/* Answers a call by the rule in cron.h. The caller asks again and again until it has a final answer,
 * so each step here either decides, or says how long to wait. A step that passes returns CRON_DONE.
 *
 * Before a member acts on its record, it asks the owner and a few other peers for theirs. The arbiter
 * would refuse a claim that rests on an old record, but it may itself be new, or have been frozen. */
#include "cron_internal.h"

#include "peer_selection.h"
#include "readable_text.h"
#include "rendezvous.h"
#include "view_health.h"

#include <inttypes.h>

constexpr uint64_t MINUTE_MS = 60'000;
constexpr uint64_t IN_CHARGE_MS =
    20 * 60 * MINUTE_MS; /* less than a day, whatever the time zones */
constexpr uint64_t SKEW_MS =
    30'000; /* between two clocks, or else an old run passes for a new one */
constexpr uint64_t JOIN_MS = 10'000;   /* for which a call waits while its agent is joining */
constexpr uint64_t SILENT_MS = 25'000; /* to detect a failure, or that a caller has vanished */
constexpr uint64_t CLAIM_MS = 90'000;
constexpr uint64_t ASK_MS = 1'000;      /* for which a question waits for all its answers */
constexpr uint64_t ANSWERED_MS = 3'000; /* for which they are good */
constexpr uint64_t RETRY_MS = 250;
constexpr uint32_t ASKED = 2;
constexpr uint32_t ASKED_WITHOUT_RECORD = 12; /* a newcomer's peers may be new too */

/* What the steps of one request share. */
struct decision {
    struct cron *cron;
    const struct rpc_cron *request;
    struct cron_call *call;
    struct peer_selection selection;
    struct cron_record record;
    struct member_view self;
    uint64_t now, wait;
    /* Set by rank_members. `first` is the first eligible member by the hash, whatever it runs. */
    struct member_view first, arbiter;
};

/* Evaluates to `answer`, and gives the reason. */
#define ANSWER(decision, answer, ...)                                                              \
    (buffer_printf(&(decision)->cron->message, __VA_ARGS__), answer)

/* The pauses double from `since` on, so that a quick reply is noticed quickly. */
static enum cron_answer wait_since(struct decision *decision, uint64_t since, uint64_t until)
{
    uint64_t pause = decision->now - since + 1;
    pause = pause < RETRY_MS ? pause : RETRY_MS;
    decision->wait = pause < until - decision->now ? pause : until - decision->now;
    return CRON_WAIT;
}

/* --- members --- */

static bool is_drained(const struct member_view *member)
{
    return member_health_of_view(member).state == HEALTH_MAINTENANCE;
}

static bool find_owner(const struct decision *decision, struct member_view *owner)
{
    return decision->record.run.number > 0 &&
           serf_find_member(decision->cron->serf, span_text(decision->record.run.member), owner);
}

/* An owner on 0.17.0 does not keep a job because it has run it. */
static bool owner_is_fit(const struct decision *decision)
{
    struct member_view owner;
    return find_owner(decision, &owner) && owner.is_arbiter &&
           peer_is_selected(&decision->selection, &owner) && !is_drained(&owner);
}

/* Drained members rank last, as in 0.17.0, with which `first` must agree. */
static void rank_members(struct decision *decision)
{
    struct rendezvous all = {.key = decision->request->name}, arbiters = all;
    struct member_view member;
    for (int drained = false; drained <= true && !arbiters.found; drained++) {
        bool has_first = all.found;
        for (uint32_t position = 0; serf_next_member(decision->cron->serf, &position, &member);) {
            if (!peer_is_selected(&decision->selection, &member) || is_drained(&member) != drained)
                continue;
            if (!has_first && rendezvous_offer(&all, member.name))
                decision->first = member;
            if (member.is_arbiter && rendezvous_offer(&arbiters, member.name))
                decision->arbiter = member;
        }
    }
}

static bool is_arbiter(const struct decision *decision)
{
    return span_equal(decision->arbiter.name, decision->self.name);
}

/* A record without a selection is this job's, unless its member is of another site. */
static void adopt_record(struct decision *decision)
{
    struct cron *cron = decision->cron;
    const struct cron_job *job =
        cron_table_find_without_selection(&cron->table, &decision->call->key);
    struct peer_selection tags = decision->selection;
    struct member_view owner;
    if (!job)
        return;
    const struct cron_key key = job->record.key;
    decision->record = job->record;
    bool is_listed = find_owner(decision, &owner);
    tags.service = SPAN_EMPTY;
    owner.status = STATUS_ALIVE;
    if (is_listed && !peer_is_selected(&tags, &owner))
        return;
    decision->record.key = decision->call->key;
    cron_table_merge(&cron->table, &decision->record, cron->clock.wall);
    for (size_t i = 0; i < cron->call_count; i++)
        if (cron_key_compare(&cron->calls[i].key, &key) == 0)
            cron->calls[i].key = decision->record.key;
}

/* --- the steps --- */

static enum cron_answer check_cluster(struct decision *decision)
{
    struct cron *cron = decision->cron;
    const struct standing standing = cron->driver.standing(cron->driver.context);
    uint64_t began_at = decision->call->began_at;
    struct serf_stats stats;
    if (standing_trouble(standing))
        return ANSWER(decision, CRON_FAIL, "%s", standing_trouble(standing));
    if (standing_awaits_cluster(standing) && decision->now < began_at + JOIN_MS)
        return wait_since(decision, began_at, UINT64_MAX);
    if (standing.kind == STANDING_JOINING)
        return ANSWER(decision, CRON_FAIL, "the agent has not joined its cluster yet");
    serf_stats(cron->serf, &stats);
    size_t alive = stats.members - stats.failed - stats.left;
    if (alive < decision->request->alive)
        return ANSWER(decision, CRON_FAIL,
                      "-alive requires %" PRIu64 " members, but the agent sees %zu",
                      decision->request->alive, alive);
    return CRON_DONE;
}

static enum cron_answer check_eligible(struct decision *decision)
{
    struct member_view member;
    if (peer_is_selected(&decision->selection, &decision->self))
        return CRON_DONE;
    for (uint32_t position = 0; serf_next_member(decision->cron->serf, &position, &member);)
        if (peer_is_selected(&decision->selection, &member))
            return ANSWER(decision, CRON_SKIP, "this member does not match -service and -tag");
    return ANSWER(decision, CRON_FAIL, "no live member matches -service and -tag");
}

/* Returns when this call may take the job, if `is_first` among the callers. */
static uint64_t turn_of(const struct decision *decision, bool is_first)
{
    uint64_t delay = decision->request->delay;
    if (is_drained(&decision->self))
        delay = cron_later(delay, MINUTE_MS);
    return decision->call->began_at + (is_first ? 0 : delay);
}

/* The first two clauses. */
static enum cron_answer await_turn(struct decision *decision)
{
    const struct cron_call *call = decision->call;
    const struct cron_run *run = &decision->record.run;
    bool is_owner = cron_is_own(decision->cron, run), is_fit = owner_is_fit(decision);
    bool is_same_minute = run->time / MINUTE_MS == call->time / MINUTE_MS;
    bool began_meanwhile = run->number > call->known && run->number + SKEW_MS > call->time;
    if (!is_owner && run->number > 0 && (is_same_minute || began_meanwhile))
        return ANSWER(decision, CRON_SKIP, "%s has just started it",
                      READABLE_TEXT(span_text(run->member)));
    if (!is_fit)
        rank_members(decision);
    uint64_t turn = turn_of(decision, is_fit ? is_owner : is_arbiter(decision));
    if (decision->now < turn)
        return wait_since(decision, call->began_at, turn);
    if (!is_owner && is_fit && run->number > call->seen && call->time < run->time + IN_CHARGE_MS)
        return ANSWER(decision, CRON_SKIP,
                      "%s has run it since the previous call here; call again to run it anyway",
                      READABLE_TEXT(span_text(run->member)));
    if (is_fit)
        rank_members(decision);
    return CRON_DONE;
}

/* In these cases, no claim could keep a second member from running the job. */
static enum cron_answer check_recorded(struct decision *decision)
{
    const struct member_view *first = &decision->first;
    if (first->in_overlay && !first->is_arbiter && !first->is_embedded)
        return ANSWER(
            decision,
            span_equal_text(first->name, decision->record.run.member) ? CRON_SKIP
                                                                      : CRON_SKIP_UNRECORDED,
            "only %s runs it until that member has been upgraded", READABLE_TEXT(first->name));
    /* The only record of 0.17.0 is another site's, and may have replaced that of this site's run. */
    const struct cron_job *shared =
        cron_table_find_without_selection(&decision->cron->table, &decision->record.key);
    if (shared && decision->record.run.number == 0 && !is_arbiter(decision) &&
        shared->record.run.time / MINUTE_MS == decision->call->time / MINUTE_MS)
        return ANSWER(decision, CRON_SKIP, "only %s runs it in this minute",
                      READABLE_TEXT(decision->arbiter.name));
    if (cron_table_has_space(&decision->cron->table, &decision->record.key))
        return CRON_DONE;
    return ANSWER(decision, is_arbiter(decision) ? CRON_RUN_UNRECORDED : CRON_SKIP_UNRECORDED,
                  "the cluster already has %u cron jobs, so this one is not recorded, and only %s "
                  "runs it; retire others with `serf run -forget`",
                  CRON_JOBS_MAX, READABLE_TEXT(decision->arbiter.name));
}

static enum cron_answer ask_peers(struct decision *decision)
{
    struct cron_call *call = decision->call;
    uint64_t now = decision->now;
    if (call->first_asked_at == 0 || now >= call->first_asked_at + ANSWERED_MS) {
        call->first_asked_at = now;
        call->awaited = 1;
        call->asked_at = 0;
    }
    uint64_t end = call->first_asked_at + ASK_MS;
    if (call->awaited > 0 && now < end &&
        (call->asked_at == 0 || now >= call->asked_at + RETRY_MS)) {
        call->asked_at = now;
        call->awaited =
            cron_notes_ask(decision->cron, &decision->record,
                           decision->record.run.number > 0 ? ASKED : ASKED_WITHOUT_RECORD);
    }
    return call->awaited > 0 && now < end ? wait_since(decision, call->asked_at, end) : CRON_DONE;
}

void cron_rule_take_answer(struct cron *cron, struct span member, struct span name)
{
    for (size_t i = 0; i < cron->call_count; i++) {
        struct cron_call *call = &cron->calls[i];
        if (call->awaited == 0 || !span_equal_text(name, call->key.name))
            continue;
        call->awaited--;
        call->has_heard_owner |=
            span_equal_text(member, cron_record_of(cron, &call->key).run.member);
    }
}

/* The third clause. A run outlives a restart of its agent, so one whose member is down is waited
 * for, until that member is back or the run counts as interrupted. */
static enum cron_answer await_running(struct decision *decision)
{
    const struct cron_run *run = &decision->record.run;
    struct member_view owner;
    if (!cron_record_is_running(&decision->record) || cron_is_own(decision->cron, run) ||
        cron_run_is_abandoned(run, decision->cron->serf))
        return CRON_DONE;
    bool is_alive = find_owner(decision, &owner) && owner.status == STATUS_ALIVE;
    uint64_t end = turn_of(decision, false) + (is_alive ? SILENT_MS : CLAIM_MS);
    if ((!is_alive || !decision->call->has_heard_owner) && decision->now < end)
        return wait_since(decision, decision->call->began_at, end);
    return ANSWER(decision, CRON_FAIL, "an earlier run is still going on %s",
                  READABLE_TEXT(span_text(run->member)));
}

/* The member list is no proof of -alive, because an owner that has just been cut off still lists
 * everybody. */
static enum cron_answer claim(struct decision *decision)
{
    struct cron *cron = decision->cron;
    struct cron_call *call = decision->call;
    struct cron_record *record = &decision->record;
    uint64_t previous = record->run.number;
    if (call->claimed_at > 0 && decision->now < call->claimed_at + RETRY_MS)
        return wait_since(decision, call->claimed_at, call->claimed_at + RETRY_MS);
    if (call->claimed_at > 0 && decision->now >= turn_of(decision, false) + CLAIM_MS)
        return ANSWER(decision, CRON_FAIL, "%s, which grants the runs of this job, does not answer",
                      READABLE_TEXT(decision->arbiter.name));
    if (decision->request->alive > 1 && !decision->request->has_quorum)
        return CRON_ROLL_CALL;
    if (cron_record_is_running(record) && !cron_is_own(cron, &record->run))
        record->result = cron_run_interrupted(&record->run);
    cron_record_add_run(record, decision->self.name, call->time, cron->clock.wall);
    const struct cron_call *oldest = cron_runs_oldest(cron, &call->key);
    record->overlap_since = oldest ? oldest->time : 0;
    call->claimed_at = decision->now;
    cron_notes_claim(cron, decision->arbiter.name, previous, record);
    decision->wait = !is_arbiter(decision);
    return CRON_WAIT;
}

static enum cron_answer decide(struct decision *decision)
{
    static enum cron_answer (*const steps[])(struct decision *) = {
        check_cluster, check_eligible, await_turn, check_recorded, ask_peers, await_running, claim};
    enum cron_answer answer = CRON_DONE;
    for (size_t i = 0; answer == CRON_DONE; i++)
        answer = steps[i](decision);
    return answer;
}

/* --- a request --- */

static bool read_selection(struct decision *decision)
{
    struct rpc_walker walker;
    decision->selection.service = decision->request->service;
    decision->selection.is_ungrouped = true;
    rpc_map_open(&walker, decision->request->tags);
    for (struct span tag, pattern; rpc_map_next(&walker, &tag, &pattern);)
        if (!peer_selection_add_tag(&decision->selection, tag, pattern, &decision->cron->message))
            return false;
    return true;
}

static void set_seen(struct cron *cron, const struct cron_key *key)
{
    struct cron_job *job = cron_table_find(&cron->table, key);
    if (job)
        job->seen = job->record.run.number;
    cron->is_unsaved |= job != NULL;
}

/* Gives the caller the run that has been granted to its call, if there is one. */
static bool take_run(struct cron *cron, const struct cron_key *key, const struct rpc_cron *request)
{
    struct cron_call *call = cron_hear_caller(cron, request->caller);
    struct cron_call *run = cron_runs_find_unattended(cron, key->name, request->time);
    if (call && call->number > 0)
        return true;
    if (!run || cron_key_compare(&run->key, key) != 0)
        return false;
    run->caller = request->caller;
    if (call)
        cron_remove_call(cron, call);
    set_seen(cron, key);
    const struct cron_record record = cron_record_of(cron, key);
    cron_publish(cron, &record);
    return true;
}

/* What the agent has seen is fixed for the whole call, so that other calls do not change it. */
static struct cron_call *begin_call(struct cron *cron, const struct cron_key *key,
                                    const struct rpc_cron *request)
{
    const struct cron_job *job = cron_table_find(&cron->table, key);
    return cron_add_call(cron, (struct cron_call){.key = *key,
                                                  .caller = request->caller,
                                                  .time = request->time,
                                                  .seen = job ? job->seen : 0,
                                                  .known = job ? job->record.run.number : 0,
                                                  .began_at = cron->clock.now});
}

enum cron_answer cron_rule_apply(struct cron *cron, const struct cron_key *key,
                                 const struct rpc_cron *request, struct rpc_cron_response *response)
{
    if (take_run(cron, key, request)) {
        response->number = cron_hear_caller(cron, request->caller)->number;
        response->time = request->time;
        return CRON_DONE;
    }
    struct decision decision = {.cron = cron,
                                .request = request,
                                .call = cron_hear_caller(cron, request->caller),
                                .now = cron->clock.now};
    if (!decision.call)
        decision.call = begin_call(cron, key, request);
    if (!decision.call)
        return ANSWER(&decision, CRON_FAIL, "this member already has %zu calls", CRON_CALLS_MAX);
    enum cron_answer answer = CRON_FAIL;
    serf_local_member(cron->serf, &decision.self);
    if (read_selection(&decision)) {
        adopt_record(&decision);
        decision.record = cron_record_of(cron, key);
        answer = decide(&decision);
    }
    peer_selection_fini(&decision.selection);
    response->wait = decision.wait;
    if (answer != CRON_WAIT && answer != CRON_ROLL_CALL) {
        set_seen(cron, key);
        cron_remove_call(cron, decision.call);
    }
    return answer;
}
