/* Thresholds, tags and reloads, with real commands. The checks run one result at a time, and read
 * their exit status from the environment. */
#include "spec_fixture.h"

#include "later_clock.h"
#include "service_checks.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK(options)                                                                             \
    "{'command': 'exit $STATUS', 'interval': '100ms', 'timeout': '1m'" options "}"

static struct checks_config config;
static struct checks *checks;
static unsigned changes;
static int null_output;

static void on_changed(void *context)
{
    (void)context;
    changes++;
}

static struct member_addresses no_addresses(void *context)
{
    (void)context;
    return (struct member_addresses){};
}

static int set_up(void **state)
{
    (void)state;
    null_output = open("/dev/null", O_WRONLY | O_CLOEXEC);
    config = (struct checks_config){.loop = loop_new(),
                                    .log = agent_log_new(null_output, LOG_LEVEL_ERR),
                                    .changed = on_changed,
                                    .addresses = no_addresses};
    config.reaper = reaper_new(config.loop, false);
    checks = NULL;
    changes = 0;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    clock_go_on();
    checks_free(checks);
    reaper_free(config.reaper);
    while (wait(NULL) > 0) { /* the commands that were just killed */
    }
    agent_log_free(config.log);
    loop_free(config.loop);
    return close(null_output);
}

/* Starts or reloads with the service "web", and with a check "health" unless that is NULL. */
static void configure(const char *web, const char *health)
{
    BUFFER(service, 1024);
    BUFFER(check, 1024);
    SCOPED(text_map_fini) struct text_map services = {}, machine = {};
    text_map_set(&services, span_text("web"), span_text(with_double_quotes(&service, web)));
    if (health)
        text_map_set(&machine, span_text("health"), span_text(with_double_quotes(&check, health)));
    const struct agent_config settings = {
        .services = services, .checks = machine, .protocol = 5, .check_interval = INT32_MAX};
    struct service_catalog catalog = {};
    assert_true(service_catalog_load(&catalog, &settings, IGNORED_ERROR));
    struct checks *fresh = checks_new(&config, &catalog);
    if (checks)
        checks_take_over(fresh, checks);
    checks = fresh;
}

static void assert_tags(const char *expected)
{
    SCOPED(text_map_fini) struct text_map tags = {};
    BUFFER(text, 1024);
    assert_true(checks_add_tags(checks, false, &tags));
    for (size_t i = 0; i < tags.count; i++)
        buffer_printf(&text, "%s%s=%s", i > 0 ? " " : "", tags.pairs[i].key, tags.pairs[i].value);
    assert_string_equal(buffer_text(&text), expected);
}

static const struct check_status *status(void)
{
    size_t count;
    return checks_status(checks, &count);
}

static void fail_once(void)
{
    setenv("STATUS", "3", 1);
    for (uint64_t before = status()->failures; status()->failures == before;)
        loop_turn(config.loop, true);
}

static void pass(void)
{
    setenv("STATUS", "0", 1);
    while (!status()->passing || !status()->has_result)
        loop_turn(config.loop, true);
}

TEST_F(a_check_is_failing_until_its_first_pass, set_up, tear_down)
{
    configure("{'port': 80, 'weight': 5, 'check': 'true'}", "'true'");
    assert_tags("health=failing svc:web=80:failing:5");
}

TEST_F(a_service_without_checks_is_passing, set_up, tear_down)
{
    configure("8080", NULL);
    assert_tags("svc:web=8080:passing");
}

TEST_F(the_failure_threshold_delays_the_change, set_up, tear_down)
{
    configure("{'check': " CHECK(", 'failure_threshold': 3") "}", NULL);
    pass();
    fail_once();
    fail_once();
    assert_tags("svc:web=0:passing");
    fail_once();
    assert_tags("svc:web=0:failing");
    assert_string_equal(status()->reason, "exit status 3");
}

TEST_F(the_success_threshold_applies_after_the_first_pass, set_up, tear_down)
{
    /* Passes on runs 2, 4, 5, 7 and 8. */
    char path[] = "/tmp/cserf-check-runs-XXXXXX";
    int runs = mkstemp(path);
    setenv("RUNS", path, 1);
    configure(
        "{'check': {'command': 'echo >>$RUNS; case $(wc -l <$RUNS) in 1|3|6|9) exit 1; esac', "
        "'interval': '100ms', 'timeout': '1m', 'failure_threshold': 1, "
        "'success_threshold': 3}}",
        NULL);
    pass();
    assert_int_equal(lseek(runs, 0, SEEK_END), 2);
    fail_once();
    pass();
    assert_int_equal(lseek(runs, 0, SEEK_END), 12);
    close(runs);
    unlink(path);
}

TEST_F(a_reload_keeps_the_state_of_an_unchanged_check, set_up, tear_down)
{
    configure("{'port': 80, 'check': " CHECK("") "}", NULL);
    pass();
    fail_once();
    configure("{'port': 81, 'check': " CHECK("") "}", NULL);
    assert_tags("svc:web=81:passing");
    fail_once();
    assert_tags("svc:web=81:failing");
}

TEST_F(a_changed_check_keeps_its_state_until_its_first_result, set_up, tear_down)
{
    configure("{'check': " CHECK("") "}", NULL);
    pass();
    configure("{'check': " CHECK(", 'failure_threshold': 9") "}", NULL);
    assert_tags("svc:web=0:passing");
    fail_once();
    assert_tags("svc:web=0:failing");
}

TEST_F(checks_that_a_reload_adds_take_nothing_out_of_rotation, set_up, tear_down)
{
    configure("80", NULL);
    configure("{'port': 80, 'checks': {'new': 'sleep 60'}}", CHECK(""));
    assert_tags("svc:web=80:passing");
    fail_once();
    assert_tags("health=failing svc:web=80:passing");
}

TEST_F(changes_are_reported_at_once_until_a_check_flaps, set_up, tear_down)
{
    const unsigned immediate = 1 + CHECK_CHANGE_BURST; /* the first result is exempt */
    uint64_t start = loop_now();
    configure("{'check': " CHECK(", 'failure_threshold': 1, 'success_threshold': 1") "}", NULL);
    for (unsigned i = 1; i <= immediate + 3; i++) {
        (i % 2 == 1 ? pass : fail_once)();
        setenv("STATUS", i % 2 == 1 ? "3" : "0", 1);
        loop_turn(config.loop, false);
        assert_in_range(changes, i < immediate ? i : immediate,
                        immediate + (loop_now() - start) / CHECK_CHANGE_INTERVAL_NS);
    }
}

TEST_F(results_that_change_no_tag_do_not_use_up_the_rate_limit, set_up, tear_down)
{
    configure("{'checks': {'a': " CHECK(
                  ", 'failure_threshold': 1, 'success_threshold': 1") ", "
                                                                      "'b': {'command': 'sleep "
                                                                      "600', 'timeout': '1h'}}}",
              NULL);
    for (unsigned i = 1; i <= CHECK_CHANGE_BURST + 3; i++) {
        (i % 2 == 1 ? pass : fail_once)();
        setenv("STATUS", i % 2 == 1 ? "3" : "0", 1);
        loop_turn(config.loop, false);
        assert_int_equal(changes, i);
        assert_tags("svc:web=0:failing");
    }
}

TEST_F(a_check_that_a_reload_adds_leaves_a_failing_service_failing, set_up, tear_down)
{
    configure("{'checks': {'old': " CHECK("") "}}", NULL);
    fail_once();
    configure("{'checks': {'new': 'sleep 60'}}", NULL);
    assert_tags("svc:web=0:failing");
}

TEST_F(a_restarted_check_is_failing_until_it_passes_once, set_up, tear_down)
{
    configure("{'check': {'command': 'exit $STATUS', 'interval': '1h', 'success_threshold': 9}}",
              NULL);
    pass();
    checks_restart(checks, span_text("other"));
    assert_tags("svc:web=0:passing");
    checks_restart(checks, span_text("WEB"));
    assert_tags("svc:web=0:failing");
    fail_once();
    checks_restart(checks, SPAN_EMPTY);
    assert_string_equal(status()->reason, "");
    pass();
    assert_tags("svc:web=0:passing");
}

TEST_F(only_a_restart_of_all_checks_includes_those_of_the_machine, set_up, tear_down)
{
    configure("80", CHECK(""));
    pass();
    checks_restart(checks, span_text("web"));
    assert_tags("health=passing svc:web=80:passing");
    checks_restart(checks, SPAN_EMPTY);
    assert_tags("health=failing svc:web=80:passing");
}

/* --- schedules, on a clock that the test advances --- */

#define SLOW_CHECK(options) "{'command': 'exit $STATUS', 'interval': '1m'" options "}"

enum rollout { NO_ROLLOUT, POLLING, IN_TRIAL };

static bool has_children(void)
{
    siginfo_t child;
    return waitid(P_ALL, 0, &child, WEXITED | WNOHANG | WNOWAIT) == 0;
}

/* Lets time pass, in which every run of a check ends at once with the same result. */
static void run_for(unsigned seconds, bool passing, enum rollout rollout)
{
    setenv("STATUS", passing ? "0" : "3", 1);
    for (unsigned step = 0; step < seconds * 10; step++) {
        if (rollout != NO_ROLLOUT && step % 2 == 0)
            checks_watch(checks, "web", rollout == IN_TRIAL);
        clock_stands_at += NANOSECONDS_PER_S / 10;
        loop_turn(config.loop, false);
        while (has_children())
            loop_turn(config.loop, true);
    }
}

static void start_passing(const char *web, const char *health)
{
    clock_stop();
    configure(web, health);
    run_for(1, true, NO_ROLLOUT);
    assert_true(status()->passing);
}

/* The next run of the first check hangs until its timeout. */
static void time_out_once(unsigned timeout_s)
{
    setenv("DELAY", "600", 1);
    while (!has_children()) {
        clock_stands_at += NANOSECONDS_PER_S;
        loop_turn(config.loop, false);
    }
    clock_stands_at += timeout_s * NANOSECONDS_PER_S;
    for (uint64_t before = status()->failures; status()->failures == before;)
        loop_turn(config.loop, true);
    unsetenv("DELAY");
}

#define HANGING_CHECK(options) "{'command': 'exec sleep ${DELAY:-0}', 'interval': '10s'" options "}"

TEST_F(a_service_that_is_silent_for_ten_seconds_fails_at_once, set_up, tear_down)
{
    start_passing("{'check': " HANGING_CHECK("") "}", NULL);
    time_out_once(10);
    assert_tags("svc:web=0:failing");
}

/* The default thresholds and interval. It hangs while DELAY is set, and then exits with STATUS. */
#define STALLING_CHECK(options)                                                                    \
    "{'check': {'command': 'test -z $DELAY || exec sleep $DELAY; exit $STATUS', 'interval': "      \
    "'10s'" options "}}"

/* Lets the next run end with `exit_status`. Returns the milliseconds that had to pass for it. */
static uint64_t answer_once(const char *exit_status)
{
    uint64_t began = clock_stands_at;
    setenv("STATUS", exit_status, 1);
    while (!has_children()) {
        clock_stands_at += 50 * NANOSECONDS_PER_MS;
        loop_turn(config.loop, false);
    }
    while (has_children())
        loop_turn(config.loop, true);
    return (clock_stands_at - began) / NANOSECONDS_PER_MS;
}

TEST_F(a_stalled_service_returns_with_its_first_answer_however_long_it_was_silent, set_up,
       tear_down)
{
    start_passing(STALLING_CHECK(""), NULL);
    for (int silences = 1; silences <= 3; silences++) {
        for (int i = 0; i < silences; i++)
            time_out_once(10);
        assert_tags("svc:web=0:failing");
        assert_in_range(answer_once("0"), 0, 100);
        assert_tags("svc:web=0:passing");
    }
    assert_in_range(answer_once("0"), 10000, 10100);
}

TEST_F(a_reload_during_a_stall_does_not_delay_the_return, set_up, tear_down)
{
    start_passing(STALLING_CHECK(""), NULL);
    time_out_once(10);
    configure(STALLING_CHECK(""), NULL);
    answer_once("0");
    assert_tags("svc:web=0:passing");
}

TEST_F(an_error_at_the_end_of_a_stall_does_not_delay_the_return, set_up, tear_down)
{
    start_passing(STALLING_CHECK(""), NULL);
    time_out_once(10);
    answer_once("3");
    assert_in_range(answer_once("0"), 0, 200);
    assert_tags("svc:web=0:passing");
}

static void assert_needs_two_passes(void)
{
    assert_in_range(answer_once("0"), 10000, 10100);
    assert_tags("svc:web=0:failing");
    answer_once("0");
    assert_tags("svc:web=0:passing");
}

TEST_F(a_service_that_goes_on_returning_errors_after_a_stall_needs_two_passes, set_up, tear_down)
{
    start_passing(STALLING_CHECK(""), NULL);
    time_out_once(10);
    for (uint64_t milliseconds = 0; milliseconds < 10000;)
        milliseconds += answer_once("3");
    assert_needs_two_passes();
}

TEST_F(a_service_that_has_failed_with_errors_needs_two_passes_even_after_a_silence, set_up,
       tear_down)
{
    start_passing(STALLING_CHECK(""), NULL);
    time_out_once(10);
    answer_once("0");
    for (int has_silence = 0; has_silence < 2; has_silence++) {
        answer_once("3");
        answer_once("3");
        if (has_silence)
            time_out_once(10);
        assert_needs_two_passes();
    }
}

TEST_F(a_success_threshold_of_the_user_also_applies_after_a_stall, set_up, tear_down)
{
    start_passing(STALLING_CHECK(", 'success_threshold': 2"), NULL);
    time_out_once(10);
    assert_needs_two_passes();
}

TEST_F(a_success_threshold_of_one_does_not_delay_the_return_after_a_stall, set_up, tear_down)
{
    start_passing(STALLING_CHECK(", 'success_threshold': 1"), NULL);
    time_out_once(10);
    assert_in_range(answer_once("0"), 0, 100);
    assert_tags("svc:web=0:passing");
}

TEST_F(a_failure_threshold_of_the_user_does_not_delay_the_return_after_a_stall, set_up, tear_down)
{
    start_passing(STALLING_CHECK(", 'failure_threshold': 3"), NULL);
    for (int i = 0; i < 3; i++) {
        assert_tags("svc:web=0:passing");
        time_out_once(10);
    }
    assert_tags("svc:web=0:failing");
    assert_in_range(answer_once("0"), 0, 100);
    assert_tags("svc:web=0:passing");
}

TEST_F(errors_after_a_tolerated_silence_come_at_the_usual_pace_and_need_two_passes, set_up,
       tear_down)
{
    start_passing(STALLING_CHECK(", 'failure_threshold': 2"), NULL);
    time_out_once(10);
    assert_in_range(answer_once("3"), 10000, 10100);
    assert_needs_two_passes();
}

TEST_F(a_shorter_silence_needs_two_results, set_up, tear_down)
{
    start_passing("{'check': " HANGING_CHECK(", 'timeout': '9s'") "}", NULL);
    time_out_once(9);
    assert_tags("svc:web=0:passing");
    time_out_once(9);
    assert_tags("svc:web=0:failing");
}

TEST_F(a_failure_threshold_of_the_user_also_applies_to_silence, set_up, tear_down)
{
    start_passing("{'check': " HANGING_CHECK("") "}", NULL);
    configure("{'check': " HANGING_CHECK(", 'failure_threshold': 2") "}", NULL);
    run_for(1, true, NO_ROLLOUT);
    time_out_once(10);
    assert_tags("svc:web=0:passing");
}

TEST_F(a_silent_check_of_the_machine_needs_two_results, set_up, tear_down)
{
    start_passing("80", HANGING_CHECK(""));
    time_out_once(10);
    assert_tags("health=passing svc:web=80:passing");
}

TEST_F(a_trial_outlasts_a_failure_that_the_machines_check_tolerates, set_up, tear_down)
{
    start_passing("80", "{'command': 'exit $STATUS', 'interval': '1h', 'failure_threshold': 1}");
    checks_start_trial(checks, "web");
    run_for(100, false, IN_TRIAL);
    assert_tags("health=passing svc:web=80:passing");
    struct check_evidence evidence = checks_watch(checks, "web", true);
    assert_true(evidence.doubtful && !evidence.passed && evidence.failed_at == 0);
    assert_false(checks_watch(checks, "web", false).doubtful);
    run_for(30, true, IN_TRIAL);
    evidence = checks_watch(checks, "web", true);
    assert_true(evidence.passed && !evidence.doubtful);
}

TEST_F(the_machines_check_fails_in_a_trial_when_it_would_without_one, set_up, tear_down)
{
    start_passing("80", SLOW_CHECK(", 'failure_threshold': 3"));
    checks_start_trial(checks, "web");
    run_for(178, false, IN_TRIAL);
    assert_tags("health=passing svc:web=80:passing");
    run_for(2, false, IN_TRIAL);
    assert_tags("health=failing svc:web=80:passing");
}

TEST_F(a_trial_brings_the_services_own_check_to_its_threshold_early, set_up, tear_down)
{
    start_passing("{'check': " SLOW_CHECK(", 'failure_threshold': 3") "}", NULL);
    checks_start_trial(checks, "web");
    run_for(30, false, IN_TRIAL);
    assert_tags("svc:web=0:failing");
}

static void assert_explains(uint64_t since, const char *expected)
{
    BUFFER(text, 1024);
    checks_explain(checks, "web", since, &text);
    assert_string_equal(buffer_text(&text), expected);
}

TEST_F(a_failure_is_explained_after_a_recovery_and_before_a_standby_state, set_up, tear_down)
{
    static const char standby[] = "Check \"role\" of service web failed: exit status 9";
    static const char failure[] = "Check \"up\" of service web failed: exit status 3";
    clock_stop();
    configure("{'checks': {'role': {'command': 'exit 9', 'discovery_only': true}, "
              "'up': " SLOW_CHECK(", 'failure_threshold': 2") "}}",
              NULL);
    run_for(1, true, NO_ROLLOUT);
    uint64_t start = loop_now();
    assert_explains(start, standby);
    run_for(70, false, NO_ROLLOUT); /* one failed run */
    assert_explains(start, failure);
    run_for(60, false, NO_ROLLOUT);
    assert_explains(loop_now(), failure);
    checks_restart(checks, span_text("web"));
    run_for(1, true, NO_ROLLOUT);
    assert_explains(start, failure);
    assert_explains(loop_now(), standby);
}

TEST_F(a_restarted_check_passes_soon_after_the_service_is_ready, set_up, tear_down)
{
    start_passing("{'check': " SLOW_CHECK("") "}", NULL);
    for (unsigned start_time = 1; start_time <= 64; start_time *= 4) {
        checks_restart(checks, span_text("web"));
        configure("{'check': " SLOW_CHECK("") "}", NULL); /* A deploy may reload the agent. */
        run_for(start_time, false, NO_ROLLOUT);
        run_for(1 + start_time / 16, true, NO_ROLLOUT);
        assert_tags("svc:web=0:passing");
    }
}

TEST_F(a_restarted_check_that_keeps_failing_returns_to_its_interval, set_up, tear_down)
{
    start_passing("{'check': {'command': 'exit $STATUS', 'interval': '10s'}}", NULL);
    checks_restart(checks, span_text("web"));
    run_for(180, false, NO_ROLLOUT);
    uint64_t runs = status()->failures;
    assert_in_range(runs, 1, 50);
    run_for(100, false, NO_ROLLOUT);
    assert_int_equal(status()->failures - runs, 10);
}

TEST_F(a_restarted_check_that_has_passed_keeps_its_tolerance, set_up, tear_down)
{
    start_passing("{'check': " SLOW_CHECK("") "}", NULL);
    checks_restart(checks, span_text("web"));
    run_for(1, true, POLLING);
    run_for(118, false, POLLING);
    assert_tags("svc:web=0:passing");
}

TEST_F(a_rollout_does_not_wait_an_interval_for_checks_after_a_reboot, set_up, tear_down)
{
    clock_stop();
    configure("{'check': " SLOW_CHECK("") "}", SLOW_CHECK(""));
    run_for(20, false, POLLING);
    run_for(2, true, POLLING);
    assert_tags("health=passing svc:web=0:passing");
}

TEST_F(a_rollout_repeats_the_failing_check_of_its_service_but_not_the_machines, set_up, tear_down)
{
    start_passing("{'check': " SLOW_CHECK("") "}", SLOW_CHECK(""));
    run_for(121, false, NO_ROLLOUT);
    assert_tags("health=failing svc:web=0:failing");
    run_for(3, true, POLLING);
    assert_tags("health=failing svc:web=0:passing");
}

TEST_F(a_rollout_does_not_repeat_the_check_of_an_instance_on_standby, set_up, tear_down)
{
    clock_stop();
    configure("{'check': " SLOW_CHECK(", 'discovery_only': true") "}", NULL);
    run_for(20, false, POLLING);
    assert_int_equal(status()->failures, 1);
}

TEST(the_address_check_of_a_strict_service_has_the_schedule_of_its_first_check)
{
    const char *web = "{'port': 80, 'strict': true, 'check': {'url': 'tcp://127.0.0.1:80', "
                      "'interval': '7s', 'timeout': '3s', 'failure_threshold': 5, "
                      "'success_threshold': 4}}";
    BUFFER(text, 1024);
    SCOPED(text_map_fini) struct text_map services = {};
    SCOPED(service_catalog_fini) struct service_catalog catalog = {};
    text_map_set(&services, span_text("api"), span_text("\"tcp://127.0.0.1:81\""));
    text_map_set(&services, span_text("web"), span_text(with_double_quotes(&text, web)));
    const struct agent_config settings = {
        .services = services, .protocol = 5, .check_interval = INT32_MAX};
    assert_true(service_catalog_load(&catalog, &settings, IGNORED_ERROR));
    assert_int_equal(catalog.check_count, 5);
    const struct check_spec *added = &catalog.checks[3].spec;
    assert_int_equal(added->role, CHECK_PUBLISHED_ADDRESS);
    assert_int_equal(added->interval, 7 * NANOSECONDS_PER_S);
    assert_int_equal(added->timeout, 3 * NANOSECONDS_PER_S);
    assert_int_equal(added->failure_threshold, 5);
    assert_int_equal(added->success_threshold, 4);
}

TEST(the_checks_that_the_agent_adds_do_not_count_toward_the_limit)
{
    SCOPED(text_map_fini) struct text_map services = {};
    char path[] = "snapshot";
    for (unsigned i = 0; i <= CHECKS_MAX; i++) {
        SCOPED(service_catalog_fini) struct service_catalog catalog = {};
        char name[16];
        snprintf(name, sizeof name, "s%u", i);
        text_map_set(&services, span_text(name), span_text("\"tcp://127.0.0.1:80\""));
        const struct agent_config settings = {.services = services,
                                              .protocol = 5,
                                              .check_interval = INT32_MAX,
                                              .snapshot_path = path};
        if (i >= CHECKS_MAX - 1)
            assert_int_equal(service_catalog_load(&catalog, &settings, IGNORED_ERROR),
                             i < CHECKS_MAX);
    }
}

static enum release_state release;
static unsigned release_lookups;

static enum release_state look_up_release(void *context, const char *service)
{
    (void)context;
    (void)service;
    release_lookups++;
    return release;
}

/* The clock stands still, so the check's own retry cannot produce the result. */
static void settle_unknown_release(enum release_state verdict)
{
    clock_stop();
    release = RELEASE_UNKNOWN;
    release_lookups = 0;
    config.release_state = look_up_release;
    configure("{'strict': true}", NULL);
    loop_turn(config.loop, false);
    assert_int_equal(release_lookups, 1);
    assert_false(status()->has_result);
    release = verdict;
    checks_notice_release(checks, span_text("web"), release);
    loop_turn(config.loop, false);
}

TEST_F(a_release_that_turns_out_to_be_outdated_is_a_problem_at_once, set_up, tear_down)
{
    settle_unknown_release(RELEASE_OUTDATED);
    assert_true(check_is_a_problem(status()));
}

TEST_F(a_release_that_turns_out_to_be_current_passes_at_once, set_up, tear_down)
{
    settle_unknown_release(RELEASE_CURRENT);
    assert_true(status()->passing);
}
