#include "serf_internal.h"

#include "duration.h"

#include <stdlib.h>

static const uint64_t first_wait = 400 * NANOSECONDS_PER_MS;
static const uint64_t first_dial_timeout = 1 * NANOSECONDS_PER_S;
/* While it is young a member that is alone looks often: a name service may have remembered that
 * there was nobody yet. */
static const uint64_t young_time = 120 * NANOSECONDS_PER_S;
static const uint64_t young_wait_max = 5 * NANOSECONDS_PER_S;
/* So often a member that stays the only one says so. */
static const uint64_t told_again = 3600 * NANOSECONDS_PER_S;
/* CHECKS_MIN checks, at most this far apart, fit into five seconds. */
static const uint64_t check_wait = 1200 * NANOSECONDS_PER_MS;
/* All members together look about once in look_interval, and none more often than look_wait_min. */
static const uint64_t look_interval = 10 * NANOSECONDS_PER_S;
static const uint64_t look_wait_min = 60 * NANOSECONDS_PER_S;

/* All members together look about this often where an address may have no member. */
static const uint64_t vacant_interval = 4 * NANOSECONDS_PER_S;
static const uint64_t vacant_wait_min = 1 * NANOSECONDS_PER_S;

/* How often a member that only watches finds out that its turn to check has come. */
static const uint64_t joined_interval = 30 * NANOSECONDS_PER_S;

static void free_addresses(struct address_list *list)
{
    for (uint32_t i = 0; i < list->count; i++)
        free(list->texts[i]);
    free(list->texts);
    *list = (struct address_list){0};
}

/* Takes as many as there is memory for. */
static void copy_addresses(struct serf *serf, struct address_list *list,
                           const struct span *addresses, size_t count)
{
    free_addresses(list);
    list->texts = calloc(count, sizeof *list->texts);
    for (size_t i = 0; list->texts && i < count; i++) {
        char *copy = span_copy_text(addresses[i]);
        if (!copy)
            break;
        list->texts[list->count++] = copy;
    }
    if (list->count < count)
        serf_log(serf, LOG_LEVEL_ERR,
                 "agent: out of memory: only %u of %zu join addresses are asked", list->count,
                 count);
}

static void stop(struct serf *serf)
{
    timer_cancel(&serf->core.timers, &serf->policy.timer);
    free_addresses(&serf->policy.asked);
    serf->policy.phase = POLICY_OFF;
}

void policy_fini(struct serf *serf)
{
    stop(serf);
    free_addresses(&serf->policy.joined);
}

/* Between half of `wait` and all of it. */
static uint64_t half_jittered(struct serf *serf, uint64_t wait)
{
    return wait / 2 + random_below(&serf->core.random, wait / 2 + 1);
}

static bool is_alone(const struct serf *serf)
{
    return core_other_live_count(&serf->core) == 0;
}

/* The wait before the next try: a quarter longer than the last, up to the interval. A service address often leads
 * nowhere in the first second or two of a cluster, and to oneself. */
static uint64_t try_wait(struct serf *serf)
{
    struct join_policy *policy = &serf->policy;
    uint64_t limit = policy->interval;
    if (serf->core.now < policy->young_until && limit > young_wait_max)
        limit = young_wait_max;
    uint64_t wait = first_wait;
    for (uint32_t i = 0; i < policy->waits && wait < limit; i++)
        wait += wait / 4;
    policy->waits++;
    return half_jittered(serf, wait < limit ? wait : limit);
}

/* A member may be the only one for years. Its tries are told of when that begins, and then rarely. */
static enum log_level try_level(const struct serf *serf)
{
    return serf->core.now < serf->policy.told_until ? LOG_LEVEL_DEBUG : LOG_LEVEL_INFO;
}

static void log_addresses(struct serf *serf)
{
    const struct join_policy *policy = &serf->policy;
    BUFFER(list, 4096);
    for (uint32_t i = 0; i < policy->asked.count; i++)
        buffer_printf(&list, "%s%s", i ? " " : "", policy->asked.texts[i]);
    serf_log(serf, try_level(serf), "agent: joining: [%s] replay: %s", buffer_text(&list),
             policy->replay ? "true" : "false");
}

/* A name server that is slow gets no crowd of questions. */
static bool may_try(const struct serf *serf)
{
    const struct join_policy *policy = &serf->policy;
    uint32_t names = policy->asked.count + policy->joined.count;
    return policy->in_flight < TRIES_AT_ONCE_MAX &&
           serf->joins.resolutions.count < LOOKUPS_AT_ONCE_MAX * names;
}

static void start_try(struct serf *serf, enum join_purpose purpose)
{
    struct join_policy *policy = &serf->policy;
    uint32_t asked = policy->asked.count;
    uint32_t count = purpose == JOIN_CHECK ? asked + policy->joined.count : asked;
    struct span *addresses = malloc(count * sizeof *addresses);
    if (!addresses)
        return;
    for (uint32_t i = 0; i < count; i++)
        addresses[i] =
            span_text(i < asked ? policy->asked.texts[i] : policy->joined.texts[i - asked]);
    if (purpose == JOIN_CHECK)
        policy->departed = false;
    /* A service address that does not lead back to its own caller lets such a try hang: early
     * ones get little time. */
    bool patient = serf->core.now >= policy->young_until;
    uint64_t dial_timeout = serf->config.swim.tcp_timeout;
    if (!patient && dial_timeout > first_dial_timeout)
        dial_timeout = first_dial_timeout;
    /* A member that resumes its life has missed something; what it has seen it knows. */
    bool replay = policy->replay || serf->recording.had_others;
    struct join *join = join_start(serf, purpose, addresses, count, replay, dial_timeout);
    free(addresses);
    if (!join)
        return;
    policy->in_flight++;
    join_end_if_done(serf, join); /* every address may have been refused at once */
}

static void wait_for(struct serf *serf, uint64_t wait)
{
    timer_set(&serf->core.timers, &serf->policy.timer, serf->core.now + wait);
}

static void begin_trying(struct serf *serf)
{
    serf->policy.phase = POLICY_TRYING;
    serf->policy.waits = 0;
    serf->policy.young_until = serf->core.now + young_time;
    wait_for(serf, 0);
}

static void begin_checking(struct serf *serf)
{
    struct join_policy *policy = &serf->policy;
    policy->phase = POLICY_CHECKING;
    policy->checks = policy->quiet_checks = policy->waits = 0;
    /* Members that start together first form several clusters: the sooner these meet, the better. */
    wait_for(serf, half_jittered(serf, first_wait));
}

/* How long a member that has others waits before it checks the addresses again. */
static uint64_t look_wait(struct serf *serf)
{
    uint64_t members = core_other_live_count(&serf->core) + 1;
    /* From the first moment on somebody's turn comes, however many they are. */
    if (serf->policy.vacant)
        return vacant_wait_min + random_below(&serf->core.random, 2 * vacant_interval * members);
    uint64_t wait = look_interval * members;
    if (wait < look_wait_min)
        wait = look_wait_min;
    return wait / 2 + random_below(&serf->core.random, wait + 1);
}

static void plan_look(struct serf *serf)
{
    struct join_policy *policy = &serf->policy;
    bool looks = policy->watch && (policy->vacant || policy->asked.count > 0);
    policy->next_look = looks ? serf->core.now + (look_wait(serf) << policy->refusals) : UINT64_MAX;
}

static void wait_for_look(struct serf *serf)
{
    uint64_t now = serf->core.now, wait = half_jittered(serf, serf->policy.interval);
    if (serf->policy.next_look < now + wait)
        wait = serf->policy.next_look > now ? serf->policy.next_look - now : 0;
    wait_for(serf, wait);
}

static void begin_watching(struct serf *serf)
{
    serf->policy.phase = POLICY_WATCHING;
    plan_look(serf);
    wait_for_look(serf);
}

/* Another cluster may be behind the addresses: members that started while the network was broken
 * found only those on their side, and were content; or a seed was replaced. */
static void watch(struct serf *serf)
{
    struct join_policy *policy = &serf->policy;
    if (is_alone(serf) && policy->asked.count > 0) {
        serf_log(serf, LOG_LEVEL_INFO,
                 "agent: alone in the cluster: asking the join addresses again");
        begin_trying(serf);
        return;
    }
    if (serf->core.now >= policy->next_look) {
        plan_look(serf);
        if (may_try(serf))
            start_try(serf, JOIN_CHECK);
    }
    if (policy->phase == POLICY_WATCHING) /* a check may have ended at once */
        wait_for_look(serf);
}

void policy_member_departed(struct serf *serf)
{
    struct join_policy *policy = &serf->policy;
    serf->recording.had_others |= is_alone(serf) && serf->core.now >= serf->settled_at;
    policy->departed = true;
    policy->answered_checks = policy->refusals = 0;
    if (policy->vacant)
        return;
    policy->vacant = true;
    if (policy->phase != POLICY_WATCHING)
        return;
    plan_look(serf);
    wait_for_look(serf);
}

void policy_timer(struct serf *serf)
{
    struct join_policy *policy = &serf->policy;
    switch (policy->phase) {
    case POLICY_OFF:
        break;
    case POLICY_TRYING:
        /* The next try does not wait for this one. */
        wait_for(serf, try_wait(serf));
        if (may_try(serf)) {
            serf_log(serf, try_level(serf), "agent: Joining cluster...(replay: %s)",
                     policy->replay ? "true" : "false");
            log_addresses(serf);
            start_try(serf, JOIN_TRY);
        }
        break;
    case POLICY_CHECKING:
        if (policy->waits >= CHECKS_MIN) {
            wait_for(serf, try_wait(serf));
        } else {
            policy->waits++;
            wait_for(serf, half_jittered(serf, check_wait));
        }
        if (may_try(serf))
            start_try(serf, JOIN_CHECK);
        break;
    case POLICY_WATCHING:
        watch(serf);
        break;
    }
}

/* "1.25s": the time until the next try. */
static const char *wait_text(const struct serf *serf, char *text)
{
    uint64_t wait =
        timer_armed(&serf->policy.timer) ? serf->policy.timer.deadline - serf->core.now : 0;
    return duration_text((int64_t)(wait - wait % NANOSECONDS_PER_MS), text);
}

/* As many attempts as max_attempts have failed, and the time that they take at the retry interval
 * has passed: tries are closer together than that while the member is young, which must not shorten
 * the patience that was asked for. */
static bool attempts_exhausted(const struct serf *serf)
{
    const struct join_policy *policy = &serf->policy;
    uint64_t passed = serf->core.now - policy->started;
    return policy->max_attempts > 0 && !policy->satisfied && is_alone(serf) &&
           policy->failures > policy->max_attempts &&
           passed / policy->interval >= policy->max_attempts;
}

static void log_failure(struct serf *serf, const struct join *join)
{
    char wait[DURATION_TEXT_SIZE];
    BUFFER(text, 65536);
    join_error_text(join, true, &text);
    serf_log(serf, LOG_LEVEL_WARN, "agent: error joining: %s", buffer_text(&text));
    serf_log(serf, LOG_LEVEL_WARN, "agent: Join failed: %s, retrying in %s", buffer_text(&text),
             wait_text(serf, wait));
}

static void try_ended(struct serf *serf, const struct join *join)
{
    char wait[DURATION_TEXT_SIZE];
    struct join_policy *policy = &serf->policy;
    bool only_self = join->peers == 0 && join->reached > 0 &&
                     join->reached == join->contact_count && !join_has_unresolved(join);
    policy->lonely = only_self ? policy->lonely + 1 : 0;
    if (join->peers > 0 || join->reached == 0)
        policy->told_until = 0;
    if (join->reached > 0) {
        policy->satisfied = true;
        serf_log(serf, try_level(serf), "agent: joined: %u nodes", join->reached);
    }
    if (join->peers > 0) {
        serf_log(serf, LOG_LEVEL_INFO, "agent: Join completed. Synced with %u initial agents",
                 join->peers);
        begin_checking(serf);
    } else if (join->reached > 0) {
        serf_log(serf, try_level(serf),
                 "agent: all join addresses lead to this node; retrying in %s",
                 wait_text(serf, wait));
        if (serf->core.now >= policy->told_until)
            policy->told_until = serf->core.now + told_again;
    } else {
        policy->failures++;
        if (attempts_exhausted(serf)) {
            serf_log(serf, LOG_LEVEL_ERR, "agent: maximum retry join attempts made, exiting");
            policy_fini(serf);
            outbox_add(
                &serf->core.outbox,
                (struct effect){.kind = EFFECT_STOP, .stop.reason = STOP_RETRY_JOIN_EXHAUSTED});
            return;
        }
        log_failure(serf, join);
    }
}

static void log_vacancy(struct serf *serf, const struct join *join)
{
    if (serf->policy.vacancy_logged || !join_has_failures(join))
        return;
    serf->policy.vacancy_logged = true;
    BUFFER(text, 65536);
    join_error_text(join, true, &text);
    serf_log(serf, LOG_LEVEL_INFO,
             "agent: a join address has no member: %s. Checking it until one answers",
             buffer_text(&text));
}

/* Whether an address may be without a member. A check ends with the first peer that answers: the
 * other addresses have their turn in later ones. */
static void judge_vacancy(struct serf *serf, const struct join *join)
{
    struct join_policy *policy = &serf->policy;
    bool failed = join_has_failures(join);
    policy->answered_checks = failed ? 0 : policy->answered_checks + 1;
    bool unasked = join->contacts_started < join->contact_count &&
                   policy->answered_checks < 2 * join->contact_count;
    policy->vacant = failed || policy->departed || (policy->vacant && unasked);
    policy->vacancy_logged &= policy->vacant;
    policy->refusals = join->refused ? policy->refusals + (policy->refusals < REFUSALS_MAX) : 0;
}

static void check_ended(struct serf *serf, const struct join *join)
{
    struct join_policy *policy = &serf->policy;
    judge_vacancy(serf, join);
    policy->checks++;
    if (join->reached > 0 || join->known > 0)
        policy->waits = 0; /* else it looked at nothing: the next ones come ever less often */
    if (join->peers > 0 || join->known > 0)
        policy->quiet_checks = join->new_members == 0 ? policy->quiet_checks + 1 : 0;
    if (join->new_members > 0)
        serf_log(serf, LOG_LEVEL_INFO,
                 "agent: asked the join addresses again and found %u more members",
                 join->new_members);
    bool content = policy->checks >= CHECKS_MIN && policy->quiet_checks >= QUIET_CHECKS;
    if (content || policy->checks >= CHECKS_MAX)
        begin_watching(serf);
}

static void look_ended(struct serf *serf, const struct join *join)
{
    bool was_vacant = serf->policy.vacant;
    judge_vacancy(serf, join);
    log_vacancy(serf, join);
    if (join->new_members > 0) {
        serf_log(serf, LOG_LEVEL_INFO,
                 "agent: looked at the join addresses again and found %u more members",
                 join->new_members);
        begin_checking(serf);
    } else if (serf->policy.vacant != was_vacant || join->refused) {
        plan_look(serf);
        wait_for_look(serf);
    }
}

void policy_try_ended(struct serf *serf, const struct join *join)
{
    struct join_policy *policy = &serf->policy;
    if (policy->in_flight > 0)
        policy->in_flight--;
    /* One that hung may end in a later phase than its own, and has nothing to say to that. */
    if (policy->phase == POLICY_TRYING && join->purpose == JOIN_TRY)
        try_ended(serf, join);
    else if (policy->phase == POLICY_CHECKING && join->purpose == JOIN_CHECK)
        check_ended(serf, join);
    else if (policy->phase == POLICY_WATCHING && join->purpose == JOIN_CHECK)
        look_ended(serf, join);
}

/* Whether members of other clusters are kept out, or the operator vouches for the addresses. */
static bool may_watch(const struct serf *serf, const struct retry_join *options)
{
    return options->watch || serf->config.swim.label.size > 0 ||
           keyring_count(serf->config.swim.keyring) > 0;
}

/* What was joined by command needs no try. */
static void watch_joined(struct serf *serf, const struct span *addresses, size_t count,
                         const struct retry_join *options)
{
    struct join_policy *policy = &serf->policy;
    copy_addresses(serf, &policy->joined, addresses, count);
    if (policy->phase != POLICY_OFF || count == 0)
        return;
    policy->interval = joined_interval;
    policy->replay = false;
    policy->watch = may_watch(serf, options);
    begin_watching(serf);
}

void serf_retry_join(struct serf *serf, uint64_t now, const struct span *addresses, size_t count,
                     const struct retry_join *options)
{
    serf_enter(serf, now);
    struct join_policy *policy = &serf->policy;
    if (count > JOIN_ADDRESSES_MAX || serf->state != SERF_ALIVE)
        return;
    if (options->joined) {
        watch_joined(serf, addresses, count, options);
        serf_pump(serf);
        return;
    }
    /* Tries of an earlier policy that still run end as this one's. */
    stop(serf);
    policy->failures = 0;
    policy->satisfied = false;
    policy->lonely = 0;
    policy->started = now;
    policy->interval =
        options->interval > NANOSECONDS_PER_S ? options->interval : NANOSECONDS_PER_S;
    policy->max_attempts = options->max_attempts;
    policy->replay = options->replay;
    policy->watch = may_watch(serf, options);
    if (count > 0)
        copy_addresses(serf, &policy->asked, addresses, count);
    if (policy->asked.count > 0)
        begin_trying(serf);
    else if (policy->joined.count > 0)
        begin_watching(serf);
    serf_pump(serf);
}

bool serf_found_only_self(const struct serf *serf)
{
    return serf->policy.lonely >= LONELY_TRIES;
}
