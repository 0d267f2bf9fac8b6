/* The checker (checker.h). Violations that are visible at once are caught as events are reported.
 * Properties with a time bound are checked once, when the bound has passed. */
#include "checker.h"

#include "logarithm.h"
#include "plural.h"
#include "sim_memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* The time that a member is given to join. It is not expected to receive earlier events. */
static const uint64_t join_allowance = 10 * NANOSECONDS_PER_S;

static const char *const clock_names[] = {"incarnation", "member clock", "event clock",
                                          "query clock"};

const char *invariant_name(enum invariant invariant)
{
    static const char *const names[] = {"false failure",   "crash known", "going back",
                                        "delivered twice", "queue limit", "agreement",
                                        "cross-check",     "isolation",   "guarantee",
                                        "resets",          "exclusions",  "expectation"};
    return names[invariant];
}

struct checker *checker_new(uint32_t member_count, const struct bounds *bounds,
                            const struct checker_limits *limits)
{
    struct checker *checker = sim_allocate(1, sizeof *checker);
    checker->member_count = member_count;
    checker->bounds = *bounds;
    checker->limits = *limits;
    checker->instances = sim_allocate(member_count, sizeof *checker->instances);
    view_table_init(&checker->views, member_count);
    deliveries_init(&checker->deliveries, member_count);
    checker->healthy = checker->agrees = true;
    memset(checker->checked, true, sizeof checker->checked);
    return checker;
}

void checker_free(struct checker *checker)
{
    if (!checker)
        return;
    view_table_fini(&checker->views);
    deliveries_fini(&checker->deliveries);
    free(checker->instances);
    free(checker);
}

void checker_violate(struct checker *checker, enum invariant invariant, uint64_t now,
                     int64_t viewer, int64_t subject, const char *format, ...)
{
    struct violation *violation = &checker->violation;
    if (violation->found)
        return;
    violation->found = true;
    violation->invariant = invariant;
    violation->time = now;
    violation->viewer = viewer;
    violation->subject = subject;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(violation->text, sizeof violation->text, format, arguments);
    va_end(arguments);
}

void checker_note_active(struct checker *checker, enum invariant invariant)
{
    checker->active[invariant] = true;
}

static double seconds(uint64_t nanoseconds)
{
    return (double)nanoseconds / (double)NANOSECONDS_PER_S;
}

static uint64_t later(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* --- deadlines --- */

uint64_t checker_healing_bound(const struct checker *checker)
{
    return checker->bounds.healing + checker->bounds.reconnect * (checker->views.dead + 1) +
           (checker->moved ? checker->bounds.move : 0);
}

uint64_t checker_settle_bound(const struct checker *checker)
{
    return checker->settle_bound ? checker->settle_bound
                                 : later(checker->bounds.crash, checker_healing_bound(checker));
}

static uint64_t due(const struct checker *checker, enum check check)
{
    const uint64_t changes[] = {later(checker->last_crash, checker->last_start),
                                checker->last_start, checker->last_change};
    const uint64_t bounds[] = {checker->bounds.crash, checker_healing_bound(checker),
                               checker_settle_bound(checker)};
    return later(changes[check], checker->healthy_since) + bounds[check];
}

uint64_t checker_next(const struct checker *checker)
{
    uint64_t next = UINT64_MAX;
    for (enum check i = 0; i < CHECKS && checker->healthy; i++)
        if (!checker->checked[i] && due(checker, i) < next)
            next = due(checker, i);
    return next;
}

bool checker_is_settled(const struct checker *checker)
{
    return checker->healthy && checker_next(checker) == UINT64_MAX;
}

/* --- ground truth --- */

static enum truth truth_of(const struct checker *checker, uint32_t member)
{
    return checker->views.subjects[member].truth;
}

/* Records the detection time of a crash once no member lists the crashed one as alive. */
static void note_detection(struct checker *checker, uint64_t now, uint32_t member)
{
    struct checker_instance *instance = &checker->instances[member];
    const struct view_subject *subject = &checker->views.subjects[member];
    if (subject->truth != TRUTH_CRASHED || instance->detected || subject->views[STATUS_ALIVE] > 0)
        return;
    uint64_t took = now - instance->ended;
    instance->detected = true;
    checker->totals.crashes_known++;
    checker->totals.worst_crash = later(checker->totals.worst_crash, took);
    uint64_t since = later(instance->ended, later(checker->last_start, checker->healthy_since));
    if (checker->healthy && now > since + checker->bounds.crash)
        checker_violate(checker, INVARIANT_CRASH_KNOWN, now, CHECKER_NO_MEMBER, member,
                        "its crash was detected everywhere only after %.1f s; the bound is %.1f s",
                        seconds(took), seconds(checker->bounds.crash));
}

/* Discards a member's views. It may have been the last one to list a crashed member as alive. */
static void end_views(struct checker *checker, uint64_t now, uint32_t member)
{
    view_table_end_row(&checker->views, member);
    for (uint32_t i = 0; i < checker->member_count; i++)
        note_detection(checker, now, i);
}

static void change(struct checker *checker, uint64_t now)
{
    checker->last_change = now;
    checker->checked[CHECK_AGREEMENT] = false;
    checker->agrees = view_table_agrees(&checker->views);
}

void checker_started(struct checker *checker, uint64_t now, uint32_t member, uint32_t tag_version,
                     bool moved)
{
    view_table_begin_row(&checker->views, member);
    view_table_set_truth(&checker->views, member, TRUTH_RUNNING);
    deliveries_reset(&checker->deliveries, member);
    memset(checker->instances[member].clocks, 0, sizeof checker->instances[member].clocks);
    checker->instances[member].started = now;
    checker->moved = checker->moved || moved;
    checker->last_start = now;
    checker->checked[CHECK_FAILURES] = false;
    checker_tags_changed(checker, now, member, tag_version);
}

static void end_instance(struct checker *checker, uint64_t now, uint32_t member, enum truth truth)
{
    if (truth_of(checker, member) == TRUTH_RUNNING)
        end_views(checker, now, member);
    view_table_set_truth(&checker->views, member, truth);
    checker->instances[member].ended = now;
    checker->instances[member].detected = false;
    checker->last_crash = now;
    checker->checked[CHECK_CRASHES] = false;
    change(checker, now);
}

void checker_crashed(struct checker *checker, uint64_t now, uint32_t member)
{
    end_instance(checker, now, member, TRUTH_CRASHED);
    checker->totals.crashes++;
    note_detection(checker, now, member);
}

void checker_leaving(struct checker *checker, uint64_t now, uint32_t member)
{
    end_views(checker, now, member);
    view_table_set_truth(&checker->views, member, TRUTH_LEAVING);
    change(checker, now);
}

void checker_left(struct checker *checker, uint64_t now, uint32_t member)
{
    end_instance(checker, now, member, TRUTH_LEFT);
}

void checker_tags_changed(struct checker *checker, uint64_t now, uint32_t member,
                          uint32_t tag_version)
{
    view_table_set_tags(&checker->views, member, tag_version);
    checker->instances[member].tags_changed = now;
    change(checker, now);
}

void checker_fault_began(struct checker *checker)
{
    checker->healthy = false;
}

void checker_faults_ended(struct checker *checker, uint64_t now)
{
    checker->healthy = true;
    checker->healthy_since = now;
    memset(checker->checked, false, sizeof checker->checked);
    checker->agrees = view_table_agrees(&checker->views);
    if (checker->agrees)
        checker->agrees_since = now;
}

void checker_forced_left(struct checker *checker, uint64_t now, uint32_t member)
{
    if (truth_of(checker, member) == TRUTH_CRASHED && checker->instances[member].detected)
        view_table_set_truth(&checker->views, member, TRUTH_LEFT);
    change(checker, now);
}

/* --- members' views --- */

static void note_agreement(struct checker *checker, uint64_t now, uint32_t viewer, uint32_t subject)
{
    bool agrees = view_table_agrees(&checker->views);
    if (agrees && !checker->agrees)
        checker->agrees_since = now;
    if (!agrees && checker->agrees && checker->healthy && checker->checked[CHECK_AGREEMENT] &&
        now > due(checker, CHECK_AGREEMENT))
        checker_violate(checker, INVARIANT_AGREEMENT, now, viewer, subject,
                        "the views had agreed and nothing has happened since, but one has changed");
    checker->agrees = agrees;
}

static void count_event(struct checker *checker, enum member_event_type type)
{
    checker->totals.joins += type == MEMBER_EVENT_JOIN;
    checker->totals.failures += type == MEMBER_EVENT_FAILED;
    checker->totals.leaves += type == MEMBER_EVENT_LEAVE;
    checker->totals.updates += type == MEMBER_EVENT_UPDATE;
}

/* Enforces `expect no failures`: only crashed members may be declared failed. */
static void check_expectation(struct checker *checker, uint64_t now, uint32_t viewer,
                              uint32_t member)
{
    if (!checker->expect.no_failures || truth_of(checker, member) == TRUTH_CRASHED ||
        truth_of(checker, viewer) != TRUTH_RUNNING)
        return;
    checker_violate(
        checker, INVARIANT_EXPECTATION, now, viewer, member,
        "a member that %s was declared failed, which the scenario expects never to happen",
        truth_of(checker, member) == TRUTH_RUNNING ? "is running" : "left gracefully");
}

/* Checks a report that `member` has failed or left. */
static void check_false_failure(struct checker *checker, uint64_t now, uint32_t viewer,
                                uint32_t member)
{
    if (truth_of(checker, member) != TRUTH_RUNNING || truth_of(checker, viewer) != TRUTH_RUNNING)
        return;
    checker->totals.false_failures++;
    uint64_t deadline = later(checker->healthy_since, checker->instances[member].started) +
                        checker_healing_bound(checker);
    if (checker->healthy && now > deadline)
        checker_violate(
            checker, INVARIANT_FALSE_FAILURE, now, viewer, member,
            "a running member was declared failed or left on a network healthy for %.1f s; "
            "the healing bound is %.1f s",
            seconds(now - checker->healthy_since), seconds(checker_healing_bound(checker)));
}

static void check_resurrection(struct checker *checker, uint64_t now, uint32_t viewer,
                               uint32_t member, enum member_status before)
{
    enum truth truth = truth_of(checker, member);
    uint64_t ended = checker->instances[member].ended;
    if (truth != TRUTH_CRASHED && truth != TRUTH_LEFT)
        return;
    if (checker->expect.no_resurrections && before != STATUS_NONE)
        checker_violate(
            checker, INVARIANT_EXPECTATION, now, viewer, member,
            "a dead member was declared alive again, which the scenario expects never to happen");
    if (checker->healthy && now > later(ended, checker->healthy_since) + checker->bounds.crash)
        checker_violate(checker, INVARIANT_CRASH_KNOWN, now, viewer, member,
                        "a dead member was declared alive %.1f s after its death; the crash "
                        "bound is %.1f s",
                        seconds(now - ended), seconds(checker->bounds.crash));
}

static void check_update(struct checker *checker, uint64_t now, uint32_t viewer, uint32_t subject)
{
    uint64_t delay = now - checker->instances[subject].tags_changed;
    if (checker->update_deadline > 0 && delay > checker->update_deadline)
        checker_violate(checker, INVARIANT_EXPECTATION, now, viewer, subject,
                        "new tags arrived after %.3f s; the scenario expects at most %.3f s",
                        seconds(delay), seconds(checker->update_deadline));
}

void checker_member_event(struct checker *checker, uint64_t now, uint32_t viewer,
                          enum member_event_type type, uint32_t subject, uint32_t tag_version)
{
    if (subject >= checker->member_count)
        checker_violate(checker, INVARIANT_ISOLATION, now, viewer, CHECKER_NO_MEMBER,
                        "it lists a foreign node, so two clusters have merged");
    if (checker->violation.found)
        return;
    enum member_status before = view_table_status(&checker->views, viewer, subject);
    count_event(checker, type);
    if (!view_table_report(&checker->views, viewer, type, subject, tag_version))
        checker_violate(checker, INVARIANT_DELIVERED_TWICE, now, viewer, subject,
                        "%s was delivered for a member that was listed as %s",
                        member_event_name(type), member_status_name(before));
    if (type == MEMBER_EVENT_FAILED)
        check_expectation(checker, now, viewer, subject);
    if (type == MEMBER_EVENT_FAILED || type == MEMBER_EVENT_LEAVE)
        check_false_failure(checker, now, viewer, subject);
    else if (type == MEMBER_EVENT_JOIN)
        check_resurrection(checker, now, viewer, subject, before);
    else if (type == MEMBER_EVENT_UPDATE)
        check_update(checker, now, viewer, subject);
    note_detection(checker, now, subject);
    note_agreement(checker, now, viewer, subject);
}

void checker_user_event(struct checker *checker, uint64_t now, uint32_t viewer, uint32_t event)
{
    if (!deliveries_record_event(&checker->deliveries, now, viewer, event))
        checker_violate(checker, INVARIANT_DELIVERED_TWICE, now, viewer, CHECKER_NO_MEMBER,
                        "user event %" PRIu32 " was delivered twice to the same instance", event);
}

void checker_query(struct checker *checker, uint64_t now, uint32_t viewer, uint32_t query)
{
    if (!deliveries_record_query(&checker->deliveries, viewer, query))
        checker_violate(checker, INVARIANT_DELIVERED_TWICE, now, viewer, CHECKER_NO_MEMBER,
                        "query %" PRIu32 " was delivered twice to the same instance", query);
}

static void check_limit(struct checker *checker, uint64_t now, uint32_t viewer, const char *what,
                        uint32_t depth, uint32_t limit)
{
    if (depth > limit)
        checker_violate(checker, INVARIANT_QUEUE_LIMIT, now, viewer, CHECKER_NO_MEMBER,
                        "its %s holds %" PRIu32 "; the limit is %" PRIu32, what, depth, limit);
}

void checker_stats(struct checker *checker, uint64_t now, uint32_t viewer,
                   const struct serf_stats *stats)
{
    const struct checker_limits *limits = &checker->limits;
    const uint64_t clocks[] = {stats->incarnation, stats->member_time, stats->event_time,
                               stats->query_time};
    uint64_t *seen = checker->instances[viewer].clocks;
    for (size_t i = 0; i < sizeof clocks / sizeof *clocks; i++) {
        if (clocks[i] < seen[i])
            checker_violate(checker, INVARIANT_MONOTONIC_CLOCKS, now, viewer, CHECKER_NO_MEMBER,
                            "its %s went back from %" PRIu64 " to %" PRIu64, clock_names[i],
                            seen[i], clocks[i]);
        seen[i] = clocks[i];
    }
    if (checker->expect.no_suspicions && stats->suspicions > 0)
        checker_violate(checker, INVARIANT_EXPECTATION, now, viewer, CHECKER_NO_MEMBER,
                        "it suspects a member, which the scenario expects never to happen");
    check_limit(checker, now, viewer, "intent queue", stats->intent_queue, limits->serf_queue);
    check_limit(checker, now, viewer, "event queue", stats->event_queue, limits->serf_queue);
    check_limit(checker, now, viewer, "query queue", stats->query_queue, limits->serf_queue);
    check_limit(checker, now, viewer, "membership queue", stats->membership_queue,
                limits->membership);
    check_limit(checker, now, viewer, "table of suspicions", stats->suspicions, limits->membership);
    check_limit(checker, now, viewer, "table of relayed probes", stats->relays, limits->relays);
    check_limit(checker, now, viewer, "table of streams", stats->streams, limits->streams);
}

void checker_compare(struct checker *checker, uint64_t now, uint32_t viewer, uint32_t subject,
                     enum member_status status)
{
    enum member_status reported = view_table_status(&checker->views, viewer, subject);
    if (checker->expect.no_leaving && status == STATUS_LEAVING &&
        truth_of(checker, subject) == TRUTH_RUNNING)
        checker_violate(checker, INVARIANT_EXPECTATION, now, viewer, subject,
                        "a running member is still listed as leaving at the end of the run");
    /* The status "leaving" has no event, so it counts as alive. */
    if (status == STATUS_LEAVING)
        status = STATUS_ALIVE;
    /* Neither is there an event for a member that failed before this process joined. */
    bool had_failed = status == STATUS_FAILED && reported == STATUS_NONE;
    if (status != reported && !had_failed)
        checker_violate(checker, INVARIANT_CROSS_CHECK, now, viewer, subject,
                        "its member list says %s, but its events said %s",
                        member_status_name(status), member_status_name(reported));
}

/* --- verdicts --- */

/* Returns a running member that lists `subject` with this status, or CHECKER_NO_MEMBER. */
static int64_t find_viewer(const struct checker *checker, uint32_t subject,
                           enum member_status status)
{
    for (uint32_t i = 0; i < checker->member_count; i++)
        if (truth_of(checker, i) == TRUTH_RUNNING &&
            view_table_status(&checker->views, i, subject) == status)
            return i;
    return CHECKER_NO_MEMBER;
}

static void check_crashes(struct checker *checker, uint64_t now)
{
    for (uint32_t i = 0; i < checker->member_count; i++) {
        const struct view_subject *subject = &checker->views.subjects[i];
        bool dead = subject->truth == TRUTH_CRASHED || subject->truth == TRUTH_LEFT;
        if (dead && subject->views[STATUS_ALIVE] > 0)
            checker_violate(
                checker, INVARIANT_CRASH_KNOWN, now, find_viewer(checker, i, STATUS_ALIVE), i,
                "%" PRIu32 " %s it as alive %.1f s after it exited; the bound is %.1f s",
                subject->views[STATUS_ALIVE],
                plural(subject->views[STATUS_ALIVE], "member lists", "members list"),
                seconds(now - checker->instances[i].ended), seconds(checker->bounds.crash));
    }
}

static void check_failures(struct checker *checker, uint64_t now)
{
    for (uint32_t i = 0; i < checker->member_count; i++) {
        const struct view_subject *subject = &checker->views.subjects[i];
        if (subject->truth != TRUTH_RUNNING)
            continue;
        for (unsigned status = STATUS_LEFT; status <= STATUS_FAILED; status++)
            if (subject->views[status] > 0)
                checker_violate(checker, INVARIANT_FALSE_FAILURE, now,
                                find_viewer(checker, i, (enum member_status)status), i,
                                "%" PRIu32
                                " %s it as %s although it is running; the healing bound of "
                                "%.1f s has passed",
                                subject->views[status],
                                plural(subject->views[status], "member lists", "members list"),
                                member_status_name((enum member_status)status),
                                seconds(checker_healing_bound(checker)));
    }
}

/* Reports the first wrong view, if there is one. */
static void check_agreement(struct checker *checker, uint64_t now, const char *when)
{
    static const char *const truths[] = {"was never started", "is running", "is leaving",
                                         "has left", "has crashed"};
    if (view_table_agrees(&checker->views))
        return;
    for (uint32_t viewer = 0; viewer < checker->member_count; viewer++) {
        if (truth_of(checker, viewer) != TRUTH_RUNNING)
            continue;
        for (uint32_t i = 0; i < checker->member_count; i++) {
            enum member_status status = view_table_status(&checker->views, viewer, i);
            enum truth truth = truth_of(checker, i);
            if (!view_table_is_right(&checker->views, viewer, i))
                checker_violate(
                    checker, INVARIANT_AGREEMENT, now, viewer, i,
                    "%s it is listed as %s%s, although it %s", when, member_status_name(status),
                    status == STATUS_ALIVE && truth == TRUTH_RUNNING ? " with stale tags" : "",
                    truths[truth]);
        }
    }
}

static void check_settled(struct checker *checker, uint64_t now)
{
    char when[80];
    snprintf(when, sizeof when, "%.1f s (the bound) after the last change",
             seconds(checker_settle_bound(checker)));
    check_agreement(checker, now, when);
}

void checker_due(struct checker *checker, uint64_t now)
{
    static void (*const checks[])(struct checker * checker,
                                  uint64_t now) = {check_crashes, check_failures, check_settled};
    for (enum check i = 0; i < CHECKS && checker->healthy; i++)
        if (!checker->checked[i] && now >= due(checker, i)) {
            checker->checked[i] = true;
            checks[i](checker, now);
        }
}

void checker_finish(struct checker *checker, uint64_t now)
{
    if (!checker->violation.found)
        check_agreement(checker, now, "at the end of the run");
}

void checker_coverage(const struct checker *checker, struct coverage *events,
                      struct coverage *answers)
{
    /* For each running member, the time from which it is expected to receive messages. */
    uint64_t *times = sim_allocate(checker->member_count, sizeof *times);
    for (uint32_t i = 0; i < checker->member_count; i++)
        times[i] = truth_of(checker, i) == TRUTH_RUNNING
                       ? checker->instances[i].started + join_allowance
                       : UINT64_MAX;
    *events = deliveries_of_events(&checker->deliveries, times);
    *answers = deliveries_of_answers(&checker->deliveries, times);
    free(times);
}

/* --- time bounds --- */

static uint64_t spread_bound(const struct swim_config *swim, uint32_t members, uint64_t delay)
{
    uint64_t transmits = (uint64_t)swim->retransmit_mult * log10_ceiling((uint64_t)members + 1);
    uint64_t hops = log2_ceiling(members) + transmits;
    uint64_t datagrams = (uint64_t)members * BOUND_MESSAGE_BYTES / swim->udp_buffer_size + 1;
    uint64_t drain = datagrams / swim->gossip_nodes + 1;
    return (hops + drain) * swim->gossip_interval + hops * delay;
}

static uint64_t repair_bound(const struct swim_config *swim, uint32_t members)
{
    uint64_t factor = members <= 32 ? 1 : log2_ceiling(members) - 5 + 1;
    return swim->push_pull_interval * factor + swim->tcp_timeout;
}

static uint64_t crash_bound(const struct swim_config *swim, uint32_t members, uint64_t spread)
{
    uint64_t certain = members > 1 ? 2 * (uint64_t)members - 1 : 1;
    uint64_t rounds = certain < PROBE_ROUNDS ? certain : PROBE_ROUNDS;
    uint64_t suspicion = swim->suspicion_time * swim->suspicion_max_timeout_mult;
    return (rounds + swim->awareness_max_multiplier) * swim->probe_interval + suspicion + spread;
}

struct bounds bounds_for(const struct serf_config *config, uint32_t members, uint64_t longest_delay)
{
    const struct swim_config *swim = &config->swim;
    struct bounds bounds = {
        .spread = spread_bound(swim, members, longest_delay),
        .repair = repair_bound(swim, members),
    };
    bounds.crash = crash_bound(swim, members, bounds.spread);
    bounds.healing = 2 * (bounds.repair + bounds.spread);
    bounds.reconnect = RECONNECT_ROUNDS * config->reconnect_interval;
    bounds.move = bounds.crash + swim->gossip_to_the_dead_time + members * swim->probe_interval;
    return bounds;
}
