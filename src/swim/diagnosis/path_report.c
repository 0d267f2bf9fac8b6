/* Turns the state of the path checks into path problems. */
#include "path_report.h"

#include "swim_internal.h"

enum {
    LOCAL_PATHS = 3, /* faulty paths that indicate a local fault, if the cluster has that many */
    HEARD_MIN = 2,

    /* In probe intervals. */
    CONTROL_TIMEOUT = 120, /* the wait for the controls, after which the other end is named */
    UNPINGED_MIN = 12,     /* a member is normally pinged about once per interval */
    HEARD_TIMEOUT = 15,    /* plus two for each member, since the sender probes them in turn */
    HEARD_TIMEOUT_MAX = 120,
};

/* --- which end --- */

struct path_census {
    uint32_t failing;   /* paths on which the test has only failed since it last passed anywhere */
    uint32_t confirmed; /* those of them on which that is confirmed */
    uint32_t controls;  /* control paths without a failure so far */
    bool undecided;     /* a control path has neither passed nor been confirmed */
};

static struct path_census take_census(const struct swim *swim, enum path_test test)
{
    const struct path_checks *checks = path_check_all(swim);
    struct path_census census = {};
    for (uint32_t i = 0; i < checks->count; i++) {
        const struct path_test_state *state = &checks->items[i]->tests[test];
        bool failing = state->failures > 0 && state->since > checks->passed_at[test];
        census.failing += failing;
        census.confirmed += failing && state->confirmed;
        census.controls += state->is_control && state->failures == 0;
        census.undecided |= state->is_control && !state->confirmed;
    }
    return census;
}

static uint32_t paths_for_local(const struct swim *swim)
{
    uint32_t others = core_other_live_count(swim->core);
    return others < LOCAL_PATHS ? others : LOCAL_PATHS;
}

uint32_t path_report_controls_missing(const struct swim *swim, enum path_test test)
{
    struct path_census census = take_census(swim, test);
    uint32_t paths = census.failing + census.controls, needed = paths_for_local(swim);
    return census.failing > 0 && paths < needed ? needed - paths : 0;
}

bool path_report_is_local(const struct swim *swim, enum path_test test)
{
    struct path_census census = take_census(swim, test);
    uint32_t needed = paths_for_local(swim);
    return needed > 1 && census.confirmed >= needed && !census.undecided;
}

/* Returns whether the other end is to be named: the test passes elsewhere, or cannot be tried. */
static bool is_remote(const struct swim *swim, const struct path_check *check, enum path_test test)
{
    uint64_t since = check->tests[test].since;
    return path_check_all(swim)->passed_at[test] >= since || paths_for_local(swim) <= 1 ||
           swim->core->now - since > CONTROL_TIMEOUT * swim->config.probe_interval;
}

/* --- which fault --- */

bool path_report_is_heard(const struct swim *swim, const struct path_check *check)
{
    uint64_t intervals = HEARD_TIMEOUT + 2 * (uint64_t)core_other_live_count(swim->core);
    if (intervals > HEARD_TIMEOUT_MAX)
        intervals = HEARD_TIMEOUT_MAX;
    return check->heard_at > 0 &&
           swim->core->now - check->heard_at <= intervals * swim->config.probe_interval;
}

/* Describes a path on which direct pings go unanswered. Returns false if the member may simply be
 * down, which is for the failure detector to say. */
static bool describe_silence(const struct swim *swim, const struct path_check *check,
                             struct path_problem *problem)
{
    problem->tcp_works = check->by_tcp.answers >= DETOUR_ANSWERS_MIN;
    problem->is_heard = check->heard_before_cycle >= HEARD_MIN && path_report_is_heard(swim, check);
    problem->source = check->source;
    if (check->by_helpers.answers >= DETOUR_ANSWERS_MIN) {
        problem->fault = PATH_ONLY_INDIRECT;
        return true;
    }
    if (!problem->tcp_works) {
        problem->fault = PATH_UNREACHABLE;
        problem->is_local = false;
        return problem->is_heard && !endpoint_equal(&check->source, &problem->address) &&
               check->by_helpers.answers + check->by_tcp.answers == 0;
    }
    /* Acks go to our advertised address, so a wrong one looks like blocked UDP. But then the other
     * members' TCP pings do not arrive either. */
    bool is_unpinged = swim->core->now - path_check_all(swim)->pinged_at >
                       UNPINGED_MIN * swim->config.probe_interval;
    bool is_unreachable = is_unpinged && (problem->is_local || paths_for_local(swim) == 1);
    problem->fault = is_unreachable ? PATH_UNREACHABLE : PATH_ONLY_TCP;
    problem->is_local |= is_unreachable;
    return true;
}

static bool describe(const struct swim *swim, const struct path_check *check, enum path_test test,
                     struct path_problem *problem)
{
    const struct identity *identity = identity_of(check->identity);
    *problem = (struct path_problem){
        .name = identity_name(identity),
        .address = identity_endpoint(identity),
        .is_local = path_report_is_local(swim, test),
        .since = check->tests[test].since,
        .large_size = check->large_size,
        .tcp_connects = check->tcp_connects,
        .tcp_error = check->tcp_error,
    };
    if (!problem->is_local && !is_remote(swim, check, test))
        return false;
    if (test == PATH_TEST_UDP)
        return describe_silence(swim, check, problem);
    struct ping_summary pings = ping_window_summary(&check->pings);
    problem->loss_percent = pings.settled > 0 ? 100 * pings.lost / pings.settled : 0;
    problem->fault = test == PATH_TEST_LOSS        ? PATH_LOSSY
                     : test == PATH_TEST_TCP       ? PATH_NO_TCP
                     : test == PATH_TEST_LARGE_UDP ? PATH_NO_LARGE_UDP
                                                   : PATH_NO_LARGE_TCP;
    return true;
}

/* Each path is reported with its most basic fault, which usually explains the others. */
void path_report_publish(struct swim *swim)
{
    struct path_problems *problems = &swim->metrics.paths;
    problems->count = 0;
    for (uint32_t i = 0; i < path_check_all(swim)->count; i++) {
        const struct path_check *check = path_check_all(swim)->items[i];
        int test = 0;
        while (test < PATH_TESTS && !check->tests[test].confirmed)
            test++;
        if (test < PATH_TESTS &&
            describe(swim, check, (enum path_test)test, &problems->items[problems->count]))
            problems->count++;
    }
}
