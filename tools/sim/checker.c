/* The checker (checker.h). Violations that are visible at once are caught as events are reported.
 * Properties with a time bound are checked once, when the bound has passed. */
#include "checker.h"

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
    static const char *const names[INVARIANTS] = {
        [INVARIANT_HEALING] = "healing",
        [INVARIANT_FALSE_FAILURE] = "false failure",
        [INVARIANT_CRASH_KNOWN] = "crash known",
        [INVARIANT_WORST_CASE] = "worst case",
        [INVARIANT_EARLIER_CRASH] = "earlier crash",
        [INVARIANT_LEAVE_KNOWN] = "leave known",
        [INVARIANT_LAST_TAGS] = "last tags",
        [INVARIANT_RESURRECTION] = "resurrection",
        [INVARIANT_OLD_LEAVE] = "old leave",
        [INVARIANT_STALE_LEAVING] = "stale leaving",
        [INVARIANT_RETURN] = "return",
        [INVARIANT_MONOTONIC_CLOCKS] = "going back",
        [INVARIANT_DELIVERED_TWICE] = "delivered twice",
        [INVARIANT_QUEUE_LIMIT] = "queue limit",
        [INVARIANT_AGREEMENT] = "agreement",
        [INVARIANT_CROSS_CHECK] = "cross-check",
        [INVARIANT_ISOLATION] = "isolation",
        [INVARIANT_GUARANTEE] = "guarantee",
        [INVARIANT_GAP_REPORT] = "gap report",
        [INVARIANT_RESETS] = "resets",
        [INVARIANT_EXCLUSIONS] = "exclusions",
        [INVARIANT_EXPECTATION] = "expectation",
    };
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
    for (uint32_t i = 0; i < checker->member_count; i++)
        free(checker->instances[i].joined_at);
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
    uint64_t extension = check == CHECK_AGREEMENT ? checker->leave_extension : 0;
    return later(changes[check], checker->healthy_since) + bounds[check] + extension;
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
    checker->totals.crash_sum += took;
    checker_note_active(checker, INVARIANT_CRASH_KNOWN);
    checker->totals.worst_crash = later(checker->totals.worst_crash, took);
    uint64_t since = later(instance->ended, later(checker->last_start, checker->healthy_since));
    if (checker->healthy && now > since + checker->bounds.crash)
        checker_violate(checker, INVARIANT_CRASH_KNOWN, now, CHECKER_NO_MEMBER, member,
                        "its crash was detected everywhere only after %.1f s; the bound is %.1f s",
                        seconds(took), seconds(checker->bounds.crash));
}

static bool was_running_at(const struct checker *checker, uint32_t member, uint64_t time)
{
    return truth_of(checker, member) == TRUTH_RUNNING && checker->instances[member].started < time;
}

/* Discards a member's views. It may have been the last one to list a crashed member as alive, or to
 * know of a leave. */
static void end_views(struct checker *checker, uint64_t now, uint32_t member)
{
    view_table_end_row(&checker->views, member);
    for (uint32_t i = 0; i < checker->member_count; i++) {
        uint32_t witnesses = checker->views.subjects[i].witnesses;
        note_detection(checker, now, i);
        if (witnesses > 0 && was_running_at(checker, member, checker->instances[i].leave_began))
            view_table_set_witnesses(&checker->views, i, witnesses - 1);
    }
}

/* Records how long the repair of the last fault took, once no running member is listed as gone. */
static void note_healing(struct checker *checker, uint64_t now)
{
    if (!checker->healing || checker->views.false_sum > 0)
        return;
    uint64_t took = now - later(checker->healthy_since, checker->last_start);
    checker->healing = false;
    checker->totals.healings++;
    checker->totals.slow_healings += took > USUAL_HEALING_S * NANOSECONDS_PER_S;
    checker->totals.worst_healing = later(checker->totals.worst_healing, took);
    checker_note_active(checker, INVARIANT_HEALING);
}

/* Call it whenever the views may have come to agree on a healthy network. */
static void note_convergence(struct checker *checker, uint64_t now)
{
    if (!checker->agrees || !checker->healthy)
        return;
    if (checker->in_contact_since == UINT64_MAX)
        checker->in_contact_since = now;
    for (uint32_t i = 0; i < checker->member_count; i++)
        if (checker->instances[i].agreed_at == 0)
            checker->instances[i].agreed_at = now;
}

static void change(struct checker *checker, uint64_t now)
{
    checker->last_change = now;
    checker->leave_extension = 0;
    checker->checked[CHECK_AGREEMENT] = false;
    checker->agrees = view_table_agrees(&checker->views);
    note_healing(checker, now);
    note_convergence(checker, now);
}

void checker_started(struct checker *checker, uint64_t now, uint32_t member, uint32_t tag_version,
                     bool moved)
{
    view_table_begin_row(&checker->views, member);
    view_table_set_truth(&checker->views, member, TRUTH_RUNNING);
    deliveries_reset(&checker->deliveries, member);
    memset(checker->instances[member].clocks, 0, sizeof checker->instances[member].clocks);
    checker->instances[member].started = now;
    checker->instances[member].agreed_at = 0;
    checker->instances[member].has_met_peer = false;
    checker->moved = checker->moved || moved;
    checker->last_start = now;
    checker->checked[CHECK_FAILURES] = false;
    checker_tags_changed(checker, now, member, tag_version);
}

static uint32_t count_witnesses(const struct checker *checker, uint32_t leaver)
{
    uint64_t began = checker->instances[leaver].leave_began;
    uint32_t count = 0;
    if (!checker->healthy || checker->healthy_since > began)
        return 0;
    for (uint32_t i = 0; i < checker->member_count; i++)
        count += was_running_at(checker, i, began);
    return count;
}

static void end_instance(struct checker *checker, uint64_t now, uint32_t member, enum truth truth)
{
    const uint32_t *views = checker->views.subjects[member].views;
    if (truth_of(checker, member) == TRUTH_RUNNING)
        end_views(checker, now, member);
    view_table_set_truth(&checker->views, member, truth);
    if (truth == TRUTH_LEFT)
        view_table_set_witnesses(&checker->views, member, count_witnesses(checker, member));
    checker->instances[member].stays_failed = views[STATUS_FAILED] + views[STATUS_LEFT] == 0;
    checker->instances[member].ended = now;
    checker->instances[member].detected = false;
    checker->instances[member].has_left_by_itself = truth == TRUTH_LEFT;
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
    checker->instances[member].leave_began = checker->healthy && checker->agrees ? now : 0;
    end_views(checker, now, member);
    view_table_set_truth(&checker->views, member, TRUTH_LEAVING);
    change(checker, now);
}

void checker_left(struct checker *checker, uint64_t now, uint32_t member)
{
    struct checker_instance *instance = &checker->instances[member];
    if (!instance->joined_at)
        instance->joined_at = sim_allocate(checker->member_count, sizeof *instance->joined_at);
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
    checker->healthy = checker->healing = false;
    for (uint32_t i = 0; i < checker->member_count; i++)
        checker->instances[i].agreed_at = 0;
}

void checker_faults_ended(struct checker *checker, uint64_t now)
{
    checker->healthy = true;
    checker->healthy_since = now;
    checker->leave_extension = 0;
    memset(checker->checked, false, sizeof checker->checked);
    checker->agrees = view_table_agrees(&checker->views);
    if (checker->agrees)
        checker->agrees_since = now;
    checker->healing = checker->views.false_sum > 0;
    note_convergence(checker, now);
}

void checker_contact_lost(struct checker *checker)
{
    checker->in_contact_since = UINT64_MAX;
}

void checker_provisional_verdict(struct checker *checker, uint32_t member)
{
    checker->instances[member].stays_failed = false;
}

void checker_catches_up(struct checker *checker, uint64_t now, uint32_t member)
{
    checker->instances[member].caught_up = now;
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
    bool converges = agrees && !checker->agrees;
    if (!agrees && checker->agrees && checker->healthy && checker->checked[CHECK_AGREEMENT] &&
        now > due(checker, CHECK_AGREEMENT))
        checker_violate(checker, INVARIANT_AGREEMENT, now, viewer, subject,
                        "the views had agreed and nothing has happened since, but one has changed");
    checker->agrees = agrees;
    if (converges) {
        checker->agrees_since = now;
        note_convergence(checker, now);
    }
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

/* Returns the time after which nothing explains a failure of a running member on a healthy network.
 * Once all members list it as alive, only a suspicion that is already running can. */
static uint64_t false_failure_deadline(const struct checker *checker, uint32_t member)
{
    const struct checker_instance *instance = &checker->instances[member];
    if (instance->agreed_at > 0)
        return instance->agreed_at + checker->bounds.suspicion;
    return later(checker->healthy_since, instance->started) + checker_healing_bound(checker);
}

/* Checks a report that `member` has failed or left. */
static void check_false_failure(struct checker *checker, uint64_t now, uint32_t viewer,
                                uint32_t member)
{
    if (truth_of(checker, member) != TRUTH_RUNNING || truth_of(checker, viewer) != TRUTH_RUNNING)
        return;
    checker->totals.false_failures++;
    if (checker->healthy && now > false_failure_deadline(checker, member))
        checker_violate(
            checker, INVARIANT_FALSE_FAILURE, now, viewer, member,
            "a running member was declared failed or left on a network healthy for %.1f s",
            seconds(now - checker->healthy_since));
}

/* Returns whether the manual promises that a viewer keeps a dead member's status, `before`. */
static bool must_stay_gone(const struct checker *checker, uint64_t now, uint32_t viewer,
                           uint32_t member, enum member_status before)
{
    const struct checker_instance *instance = &checker->instances[member];
    /* A message from the time when the member ran may still be on its way. */
    if (now <=
        later(instance->ended, checker->instances[viewer].caught_up) + checker->bounds.spread)
        return false;
    if (before == STATUS_LEFT)
        return true;
    return before == STATUS_FAILED && instance->stays_failed &&
           checker->in_contact_since != UINT64_MAX &&
           (checker->in_contact_since <= instance->ended ||
            now > checker->in_contact_since + checker->bounds.repair);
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
    if (must_stay_gone(checker, now, viewer, member, before))
        checker_violate(checker, INVARIANT_RESURRECTION, now, viewer, member,
                        "a member that was listed as %s was declared alive %.1f s after it exited",
                        member_status_name(before), seconds(now - ended));
    if (checker->healthy && now > later(ended, checker->healthy_since) + checker->bounds.crash)
        checker_violate(checker, INVARIANT_CRASH_KNOWN, now, viewer, member,
                        "a dead member was declared alive %.1f s after its death; the crash "
                        "bound is %.1f s",
                        seconds(now - ended), seconds(checker->bounds.crash));
}

static void check_old_leave(struct checker *checker, uint64_t now, uint32_t viewer,
                            enum member_event_type type, uint32_t member)
{
    const struct checker_instance *instance = &checker->instances[member];
    if (!instance->joined_at || !checker->healthy || viewer == member ||
        truth_of(checker, member) != TRUTH_RUNNING || truth_of(checker, viewer) != TRUTH_RUNNING)
        return;
    if (type == MEMBER_EVENT_JOIN) {
        instance->joined_at[viewer] = now;
        checker_note_active(checker, INVARIANT_OLD_LEAVE);
    }
    uint64_t joined_at = instance->joined_at[viewer];
    if (type == MEMBER_EVENT_LEAVE && now > instance->ended + checker->bounds.spread &&
        joined_at > later(instance->started, checker->healthy_since))
        checker_violate(checker, INVARIANT_OLD_LEAVE, now, viewer, member,
                        "a running member was declared left %.1f s after it was seen to return",
                        seconds(now - joined_at));
}

/* Notes the checks that apply because a viewer has just learned that a member is gone. */
static void note_departure(struct checker *checker, enum member_event_type type, uint32_t member)
{
    enum truth truth = truth_of(checker, member);
    if (truth == TRUTH_RUNNING)
        return;
    if (type == MEMBER_EVENT_LEAVE ||
        (checker->instances[member].stays_failed && checker->in_contact_since != UINT64_MAX))
        checker_note_active(checker, INVARIANT_RESURRECTION);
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
    check_old_leave(checker, now, viewer, type, subject);
    if (type == MEMBER_EVENT_FAILED)
        check_expectation(checker, now, viewer, subject);
    if (type == MEMBER_EVENT_FAILED || type == MEMBER_EVENT_LEAVE) {
        check_false_failure(checker, now, viewer, subject);
        note_departure(checker, type, subject);
    } else if (type == MEMBER_EVENT_JOIN) {
        check_resurrection(checker, now, viewer, subject, before);
        if (viewer != subject)
            checker->instances[viewer].has_met_peer = checker->instances[subject].has_met_peer =
                true;
    } else if (type == MEMBER_EVENT_UPDATE) {
        check_update(checker, now, viewer, subject);
    }
    note_detection(checker, now, subject);
    note_healing(checker, now);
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
    /* The status "leaving" has no event, so it counts as alive here. listings.c judges it. */
    if (status == STATUS_LEAVING)
        status = STATUS_ALIVE;
    /* Neither is there an event for a member that failed before this process joined. */
    bool had_failed = status == STATUS_FAILED && reported == STATUS_NONE;
    if (status != reported && !had_failed)
        checker_violate(checker, INVARIANT_CROSS_CHECK, now, viewer, subject,
                        "its member list says %s, but its events said %s",
                        member_status_name(status), member_status_name(reported));
}

void checker_last_tags(struct checker *checker, uint64_t now, uint32_t viewer, uint32_t subject,
                       uint32_t tag_version, bool missed_tags)
{
    const struct view_subject *truth = &checker->views.subjects[subject];
    uint64_t leave_began = checker->instances[subject].leave_began;
    if (truth->truth != TRUTH_LEFT || !checker->instances[subject].has_left_by_itself)
        return;
    /* Nothing can tell a viewer of an instance that started and left without any contact. */
    bool is_stale = tag_version % TAG_VERSIONS != truth->tag_version &&
                    checker->instances[subject].has_met_peer;
    bool is_witness =
        truth->witnesses > 0 && checker->instances[viewer].started + join_allowance < leave_began;
    checker->instances[subject].has_witness |= is_witness;
    checker->instances[subject].tags_are_used |= !missed_tags;
    if (is_stale)
        checker_note_active(checker, INVARIANT_LAST_TAGS);
    if (is_stale && !missed_tags)
        checker_violate(
            checker, INVARIANT_LAST_TAGS, now, viewer, subject,
            "it has missed the last tags of a member that left, and relies on older ones");
}

void checker_last_tags_finish(struct checker *checker, uint64_t now)
{
    for (uint32_t i = 0; i < checker->member_count; i++)
        if (checker->instances[i].has_witness && !checker->instances[i].tags_are_used)
            checker_violate(checker, INVARIANT_LAST_TAGS, now, CHECKER_NO_MEMBER, i,
                            "members have seen it leave, but none relies on its tags");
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
                checker_violate(checker, INVARIANT_HEALING, now,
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
            bool is_unknown_leave = truth == TRUTH_LEFT && status == STATUS_FAILED;
            if (!view_table_is_right(&checker->views, viewer, i))
                checker_violate(
                    checker, is_unknown_leave ? INVARIANT_LEAVE_KNOWN : INVARIANT_AGREEMENT, now,
                    viewer, i, "%s it is listed as %s%s, although it %s", when,
                    member_status_name(status),
                    status == STATUS_ALIVE && truth == TRUTH_RUNNING ? " with stale tags" : "",
                    truths[truth]);
        }
    }
}

static void check_settled(struct checker *checker, uint64_t now)
{
    if (checker->settle_bound == 0 && checker->leave_extension < checker->bounds.missed_leave &&
        view_table_lacks_only_missed_leaves(&checker->views)) {
        checker->leave_extension = checker->bounds.missed_leave;
        checker->checked[CHECK_AGREEMENT] = false;
        return;
    }
    char when[80];
    snprintf(when, sizeof when, "%.1f s (the bound) after the last change",
             seconds(checker_settle_bound(checker) + checker->leave_extension));
    check_agreement(checker, now, when);
}

void checker_due(struct checker *checker, uint64_t now)
{
    static void (*const checks[])(struct checker *checker,
                                  uint64_t now) = {check_crashes, check_failures, check_settled};
    for (enum check i = 0; i < CHECKS && checker->healthy; i++)
        if (!checker->checked[i] && now >= due(checker, i)) {
            checker->checked[i] = true;
            checks[i](checker, now);
        }
}

/* Notes the checks that apply to the state in which the run ends. */
static void note_final_checks(struct checker *checker, uint64_t now)
{
    bool is_quiet = checker->healthy;
    for (uint32_t i = 0; i < checker->member_count; i++) {
        if (truth_of(checker, i) == TRUTH_RUNNING && now <= false_failure_deadline(checker, i))
            is_quiet = false;
        if (truth_of(checker, i) == TRUTH_LEFT && view_table_leave_is_known(&checker->views, i))
            checker_note_active(checker, INVARIANT_LEAVE_KNOWN);
    }
    if (is_quiet)
        checker_note_active(checker, INVARIANT_FALSE_FAILURE);
    checker_note_active(checker, INVARIANT_AGREEMENT);
}

void checker_finish(struct checker *checker, uint64_t now)
{
    note_final_checks(checker, now);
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
