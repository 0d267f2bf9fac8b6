/* Puts a cron job through single situations in the simulation of cron_world.h. Machine 0 is the first
 * by the hash, and so the arbiter. */
#include "cron_judge.h"
#include "cron_status.h"

#include <stdio.h>

#include "unit_test.h"

constexpr int64_t FIRST = ORIGIN + HOUR;
constexpr int64_t NEXT = FIRST + HOUR;
constexpr int64_t ALL = -1;

static void start(struct world_options options)
{
    options.machines = options.machines ? options.machines : 3;
    options.length = options.length ? options.length : 200;
    options.alive = options.alive ? options.alive : 1;
    world_start(options);
}

/* `machines` has a bit for each that calls, `delay` after the due time. */
static void plan_calls(int64_t due, int64_t delay, int64_t machines)
{
    for (size_t i = 0; i < world.machine_count; i++)
        if (machines >> i & 1)
            world_plan(due + delay, EVENT_CALL, i, due);
}

/* Returns the machines that have started a run, in order, as in "001". */
static const char *runners(void)
{
    static char text[CALLS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < world.call_count; i++)
        if (world.calls[i].started)
            text[count++] = (char)('0' + (world.calls[i].machine - world.machines));
    text[count] = '\0';
    return text;
}

static void expect_runners(const char *expected)
{
    const struct verdict verdict = judge_history(NEVER);
    assert_string_equal(runners(), expected);
    assert_int_equal(verdict.by_limit[LIMIT_NONE], 0);
    world_end();
}

static struct cron_status status_on(size_t number, const struct text_map *expected)
{
    const struct machine *machine = &world.machines[number];
    const struct cron_view view = {&machine->cron.table, machine->host->serf, expected,
                                   machine_clock(machine).wall,
                                   (uint64_t)(world_now() - machine->booted_at)};
    struct cron_status status = {};
    size_t position = 0;
    cron_status_next(&view, &position, &status);
    return status;
}

/* --- what the rule of 0.17.0 gets wrong --- */

/* Returns the verdict on that rule, after requiring a clean one on ours. */
static struct verdict compare_rules(void (*plan)(void), struct world_options options)
{
    struct verdict verdict;
    for (int is_old = false; is_old <= true; is_old++) {
        options.has_old_rule = is_old;
        start(options);
        plan_calls(FIRST, 0, ALL);
        plan();
        verdict = judge_history(NEVER);
        world_end();
        if (!is_old)
            assert_int_equal(verdict.doubled + verdict.lost + verdict.overlaps +
                                 verdict.false_alarms + verdict.by_limit[LIMIT_NONE],
                             0);
    }
    return verdict;
}

static void plan_death(void)
{
    world_plan(NEXT - SECOND, EVENT_CRASH, 0, 0);
    plan_calls(NEXT, 0, ALL);
}

TEST(another_member_takes_over_from_an_owner_that_has_just_died)
{
    assert_int_equal(compare_rules(plan_death, (struct world_options){}).lost, 1);
}

static void plan_missing_line(void)
{
    plan_calls(NEXT, 0, 0b110);
}

TEST(another_member_takes_over_from_an_owner_that_lacks_the_line)
{
    assert_int_equal(compare_rules(plan_missing_line, (struct world_options){}).lost, 1);
}

static void plan_drain_between_calls(void)
{
    plan_calls(NEXT, 0, 0b001);
    world_plan(NEXT + 5 * SECOND, EVENT_DRAIN, 0, 1);
    plan_calls(NEXT, 10 * SECOND, 0b110);
}

TEST(a_drain_between_two_calls_doubles_no_run)
{
    assert_int_equal(compare_rules(plan_drain_between_calls, (struct world_options){}).doubled, 1);
}

static void plan_late_calls(void)
{
    plan_calls(NEXT, 0, 0b001);
    plan_calls(NEXT, 20 * MINUTE, 0b110);
}

TEST(calls_that_are_minutes_apart_raise_no_alarm)
{
    assert_int_equal(compare_rules(plan_late_calls, (struct world_options){}).false_alarms, 1);
}

static void plan_drain_during_run(void)
{
    world_plan(FIRST + MINUTE, EVENT_DRAIN, 0, 1);
    plan_calls(NEXT, 0, 0b110);
}

TEST(a_long_run_keeps_the_job_from_starting_on_another_member)
{
    const struct world_options options = {.length = 2 * HOUR};
    assert_int_equal(compare_rules(plan_drain_during_run, options).overlaps, 1);
}

/* --- the rule --- */

TEST(the_job_stays_with_the_member_that_has_taken_it_over)
{
    start((struct world_options){});
    plan_calls(FIRST, 0, 0b100);
    plan_calls(FIRST, SECOND * 5, 0b011);
    plan_calls(NEXT, 0, ALL);
    expect_runners("22");
}

TEST(a_call_that_meets_a_run_on_another_member_fails_and_one_on_its_own_member_runs)
{
    start((struct world_options){.length = 2 * HOUR});
    plan_calls(FIRST, 0, ALL);
    plan_calls(NEXT, 0, 0b010);
    plan_calls(NEXT, MINUTE, 0b001);
    world_run_until(NEXT + 3 * SECOND);
    assert_int_equal(world.calls[3].status, 1);
    expect_runners("00");
}

TEST(a_run_of_yesterday_does_not_stand_for_the_first_call_of_a_machine)
{
    start((struct world_options){});
    plan_calls(FIRST, 0, 0b001);
    plan_calls(FIRST + DAY, 0, 0b010);
    expect_runners("01");
}

TEST(what_an_agent_has_seen_survives_its_restart)
{
    start((struct world_options){});
    plan_calls(FIRST, 0, ALL);
    world_plan(FIRST + MINUTE, EVENT_RESTART, 1, 0);
    world_plan(FIRST + MINUTE + 10 * SECOND, EVENT_RESTART, 1, 0);
    plan_calls(NEXT, 0, 0b010);
    expect_runners("01");
}

TEST(a_drained_member_runs_the_job_only_if_no_other_calls)
{
    start((struct world_options){});
    plan_calls(FIRST, 0, ALL);
    world_plan(FIRST + MINUTE, EVENT_DRAIN, 0, 1);
    plan_calls(NEXT, 0, 0b001);
    plan_calls(NEXT + HOUR, 0, 0b001);
    plan_calls(NEXT + HOUR, 50 * SECOND, 0b100);
    expect_runners("002");
}

TEST(a_call_gives_up_if_another_member_starts_a_run_while_it_waits)
{
    start((struct world_options){.machines = 2});
    plan_calls(FIRST, 0, ALL);
    world_plan(FIRST + MINUTE, EVENT_DRAIN, 0, 1);
    plan_calls(NEXT, 50 * SECOND, 0b01);
    plan_calls(NEXT, 70 * SECOND, 0b10);
    world_plan(NEXT + 80 * SECOND, EVENT_SHUTDOWN, 1, 0);
    expect_runners("01");
}

TEST(of_two_members_that_claim_at_once_the_arbiter_lets_one_run)
{
    for (uint64_t seed = 0; seed < 8; seed++) {
        start((struct world_options){.seed = seed});
        world.network->delay = 40 * NANOSECONDS_PER_MS;
        plan_calls(FIRST, 0, 0b010);
        plan_calls(FIRST, 10, 0b100);
        world_run_until(FIRST + MINUTE);
        assert_int_equal(strlen(runners()), 1);
        world_end();
    }
}

TEST(a_run_whose_agent_restarts_is_waited_for_and_one_whose_machine_is_gone_is_replaced)
{
    for (int is_gone = false; is_gone <= true; is_gone++) {
        start((struct world_options){.length = 2 * HOUR});
        plan_calls(FIRST, 0, ALL);
        world_plan(NEXT - SECOND, is_gone ? EVENT_CRASH : EVENT_RESTART, 0, 0);
        plan_calls(NEXT, 0, 0b010);
        world_run_until(NEXT + MINUTE);
        assert_int_equal(status_on(2, NULL).state, is_gone ? CRON_INTERRUPTED : CRON_RUNNING);
        assert_true(status_on(2, NULL).is_running);
        expect_runners(is_gone ? "01" : "0");
    }
}

TEST(a_majority_holds_in_a_partition_that_nobody_has_noticed_yet)
{
    start((struct world_options){.alive = 2});
    plan_calls(FIRST, 0, ALL);
    world_plan(NEXT - SECOND, EVENT_SPLIT, 0, 0b001);
    plan_calls(NEXT, 0, 0b011);
    world_plan(NEXT + MINUTE, EVENT_SPLIT, 0, 0);
    expect_runners("01");
}

/* --- old records --- */

TEST(an_arbiter_without_records_asks_its_peers_before_it_runs_the_job)
{
    start((struct world_options){});
    plan_calls(FIRST, 0, 0b010);
    world_plan(FIRST + 5 * SECOND, EVENT_RESTART, 0, 1);
    plan_calls(FIRST, 8 * SECOND + 1, 0b001);
    expect_runners("1");
}

TEST(an_owner_that_has_missed_the_takeover_asks_its_peers_before_it_runs_the_job)
{
    start((struct world_options){});
    plan_calls(FIRST, 0, ALL);
    world_plan(NEXT - 30 * SECOND, EVENT_FREEZE, 0, 1);
    world_plan(NEXT - 30 * SECOND, EVENT_SPLIT, 0, 0b001);
    plan_calls(NEXT, 0, 0b011);
    world_plan(NEXT + 20 * SECOND, EVENT_SPLIT, 0, 0);
    world_plan(NEXT + 20 * SECOND, EVENT_FREEZE, 0, 0);
    expect_runners("01");
}

TEST(a_claim_that_has_lain_in_the_socket_of_a_frozen_arbiter_starts_no_run)
{
    start((struct world_options){});
    plan_calls(FIRST, 0, ALL);
    world_plan(NEXT - MINUTE, EVENT_CLOCK, 1, 25 * SECOND);
    world_plan(NEXT - SECOND, EVENT_FREEZE, 0, 1);
    plan_calls(NEXT, 0, 0b010);
    world_plan(NEXT + 3500, EVENT_CRASH, 1, 0);
    plan_calls(NEXT, 4 * SECOND, 0b100);
    world_plan(NEXT + 3500, EVENT_SPLIT, 0, 0b001);
    world_plan(NEXT + 30 * SECOND, EVENT_SPLIT, 0, 0);
    world_plan(NEXT + 30 * SECOND, EVENT_FREEZE, 0, 0);
    expect_runners("02");
}

TEST(anti_entropy_keeps_repairing_lost_announcements)
{
    start((struct world_options){.machines = 2, .length = SECOND, .failing_percent = 100});
    for (int64_t due = FIRST; due <= FIRST + 2 * HOUR; due += HOUR) {
        plan_calls(due, 0, 0b01);
        world_plan(due + SECOND - 1, EVENT_LOSS, 0, 100);
        world_plan(due + SECOND + 50, EVENT_LOSS, 0, 0);
        world_run_until(due + SECOND + 100);
        assert_true(status_on(1, NULL).is_running);
        world_run_until(due + 35 * SECOND);
        assert_false(status_on(1, NULL).is_running);
        assert_int_equal(status_on(1, NULL).state, CRON_FAILED);
    }
    world_end();
}

/* --- results --- */

TEST(of_runs_that_overlap_on_one_member_the_last_to_end_decides)
{
    start((struct world_options){.length = 2 * HOUR, .failing_percent = 100});
    plan_calls(FIRST, 0, ALL);
    world_run_until(NEXT - MINUTE);
    struct rpc_cron request = {.name = span_text("report"), .caller = 99};
    const struct rpc_cron_response begun = machine_ask(&world.machines[0], &request);
    request.action = CRON_END;
    request.number = begun.number;
    request.time = begun.time;
    machine_ask(&world.machines[0], &request);
    world_run_until(world_now() + SECOND);
    assert_true(status_on(1, NULL).is_running);
    assert_int_equal(status_on(1, NULL).result.run.number, 0);
    world_run_until(NEVER);
    assert_int_equal(status_on(1, NULL).state, CRON_FAILED);
    assert_int_equal(status_on(1, NULL).result.run.time, FIRST);
    assert_false(status_on(1, NULL).is_running);
    world_end();
}

TEST(calls_that_flock_turns_away_do_not_hide_a_run_that_hangs)
{
    const struct text_map expected = {&(struct text_pair){(char *)"report", (char *)"3h"}, 1};
    start((struct world_options){.hung_due = NEXT});
    for (int64_t due = FIRST; due <= FIRST + 4 * HOUR; due += HOUR)
        plan_calls(due, 0, ALL);
    world_run_until(NEVER);
    assert_int_equal(status_on(1, &expected).state, CRON_OVERDUE);
    assert_int_equal(status_on(1, &expected).latest.time, NEXT);
    world_end();
}

TEST(a_frequent_job_stops_counting_as_running_after_a_reboot_has_ended_one_of_its_runs)
{
    start((struct world_options){.length = SECOND});
    for (int64_t due = FIRST; due < FIRST + 3 * MINUTE; due += 10 * SECOND)
        plan_calls(due, 0, 0b001);
    world_plan(FIRST + 500, EVENT_CRASH, 0, 0);
    world_plan(FIRST + 5 * SECOND, EVENT_BOOT, 0, 0);
    world_run_until(FIRST + 3 * MINUTE - 5 * SECOND);
    assert_int_equal(status_on(1, NULL).state, CRON_SUCCEEDED);
    world_end();
}

TEST(a_run_that_a_quick_reboot_has_ended_does_not_keep_the_next_one_from_starting)
{
    start((struct world_options){.length = 2 * HOUR});
    plan_calls(FIRST, 0, ALL);
    world_plan(NEXT - 3 * SECOND, EVENT_CRASH, 0, 0);
    world_plan(NEXT - SECOND, EVENT_BOOT, 0, 0);
    plan_calls(NEXT, 0, 0b010);
    expect_runners("01");
}

TEST(a_run_that_a_reboot_has_ended_is_interrupted_unless_a_later_one_has_succeeded)
{
    for (int is_repeated = false; is_repeated <= true; is_repeated++) {
        start((struct world_options){.machines = 1, .length = 5 * SECOND});
        plan_calls(FIRST, 0, ALL);
        world_plan(FIRST + SECOND, EVENT_CRASH, 0, 0);
        world_plan(FIRST + MINUTE, EVENT_BOOT, 0, 0);
        plan_calls(FIRST + MINUTE, 5 * SECOND, is_repeated);
        world_run_until(NEVER);
        assert_int_equal(status_on(0, NULL).state, is_repeated ? CRON_SUCCEEDED : CRON_INTERRUPTED);
        world_end();
    }
}

TEST(a_heartbeat_restores_a_run_that_the_agent_has_forgotten)
{
    start((struct world_options){.machines = 1, .length = HOUR});
    plan_calls(FIRST, 0, ALL);
    world_plan(FIRST + MINUTE, EVENT_RESTART, 0, 1);
    world_run_until(FIRST + 2 * MINUTE);
    assert_true(status_on(0, NULL).is_running);
    world_end();
}

TEST(an_agent_that_was_frozen_does_not_blame_its_callers)
{
    start((struct world_options){.machines = 1, .length = HOUR});
    plan_calls(FIRST, 0, ALL);
    world_run_until(FIRST + SECOND);
    struct cron_clock later = machine_clock(&world.machines[0]);
    later.now += 10 * MINUTE;
    cron_advance(&world.machines[0].cron, later);
    assert_int_equal(status_on(0, NULL).state, CRON_RUNNING);
    world_end();
}

TEST(a_job_is_overdue_from_the_end_of_its_last_run_or_else_from_the_start_of_the_agent)
{
    const struct text_map expected = {&(struct text_pair){(char *)"report", (char *)"3h"}, 1};
    start((struct world_options){.length = HOUR, .hung_due = FIRST + DAY});
    world_run_until(ORIGIN + 2 * HOUR - MINUTE);
    assert_int_equal(status_on(1, &expected).state, CRON_EXPECTED);
    world_run_until(ORIGIN + 2 * HOUR + MINUTE);
    assert_int_equal(status_on(1, &expected).state, CRON_OVERDUE);
    plan_calls(ORIGIN + 3 * HOUR, 0, ALL);
    world_run_until(ORIGIN + 7 * HOUR - MINUTE);
    assert_int_equal(status_on(1, &expected).state, CRON_SUCCEEDED);
    plan_calls(FIRST + DAY, 0, ALL);
    world_run_until(FIRST + DAY + MINUTE);
    assert_true(status_on(1, &expected).is_running);
    assert_int_equal(status_on(1, &expected).state, CRON_OVERDUE);
    assert_int_equal(status_on(1, NULL).state, CRON_RUNNING);
    world_end();
}

TEST(a_forgotten_job_stays_so_for_a_member_that_was_down_and_returns_without_its_failure)
{
    const struct rpc_cron forget = {
        .action = CRON_FORGET, .name = span_text("report"), .caller = 1};
    start((struct world_options){.has_service = true, .length = MINUTE, .failing_percent = 100});
    plan_calls(FIRST, 0, ALL);
    world_plan(FIRST + 5 * MINUTE, EVENT_CRASH, 0, 0);
    world_run_until(FIRST + 10 * MINUTE);
    assert_int_equal(machine_ask(&world.machines[1], &forget).answer, CRON_DONE);
    world_plan(FIRST + 20 * MINUTE, EVENT_BOOT, 0, 0);
    plan_calls(NEXT, 0, ALL);
    world_run_until(NEXT - 1);
    for (size_t i = 0; i < 3; i++)
        assert_string_equal(status_on(i, NULL).key.name, "");
    world_run_until(NEXT + SECOND);
    assert_int_equal(status_on(2, NULL).state, CRON_RUNNING);
    world_end();
}

/* --- upgrades --- */

TEST(an_upgrade_between_two_calls_doubles_no_run_of_a_job_with_a_service)
{
    start((struct world_options){.has_service = true, .has_old_rule = true});
    plan_calls(FIRST, 0, 0b001);
    for (size_t i = 0; i < 3; i++)
        world_plan(FIRST + (int64_t)(i + 1) * 10 * SECOND, EVENT_UPGRADE, i, 0);
    plan_calls(FIRST, 50 * SECOND, 0b110);
    plan_calls(NEXT, 0, ALL);
    expect_runners("00");
}

TEST(a_run_that_goes_on_through_an_upgrade_is_not_taken_for_interrupted)
{
    start((struct world_options){.has_service = true, .has_old_rule = true, .length = HOUR});
    world_plan(ORIGIN, EVENT_UPGRADE, 2, 0);
    plan_calls(FIRST, 0, 0b001);
    plan_calls(FIRST, SECOND, 0b100);
    world_plan(FIRST + 5 * SECOND, EVENT_UPGRADE, 0, 0);
    world_plan(FIRST + MINUTE, EVENT_UPGRADE, 1, 0);
    expect_runners("0");
}

TEST(while_the_first_by_the_hash_is_on_the_last_release_no_other_member_runs_the_job)
{
    start((struct world_options){.has_old_rule = true});
    world_plan(ORIGIN, EVENT_UPGRADE, 1, 0);
    plan_calls(FIRST, 0, 0b010);
    plan_calls(FIRST, 30 * SECOND, 0b001);
    expect_runners("0");
}

TEST(a_member_of_the_last_release_that_has_stood_in_does_not_keep_the_job)
{
    start((struct world_options){.has_old_rule = true});
    world_plan(FIRST - MINUTE, EVENT_SHUTDOWN, 0, 0);
    plan_calls(FIRST, 0, ALL);
    world_plan(FIRST + MINUTE, EVENT_UPGRADE, 0, 0);
    world_plan(FIRST + MINUTE, EVENT_BOOT, 0, 0);
    plan_calls(NEXT, 0, ALL);
    expect_runners("10");
}

/* --- traffic --- */

static uint64_t bytes_received;

static void count_bytes(void *idle, const struct host *, const struct effect *effect)
{
    constexpr size_t headers = 28 + 29; /* of IPv4 and UDP, and of the encryption */
    if (endpoint_equal(&effect->packet.to, &((const struct host *)idle)->endpoint))
        bytes_received += effect->packet.datagram.size + headers;
}

/* The worst case: every start and every end is at a moment of its own, and so takes a datagram. */
static void run_a_minute_of_jobs(unsigned jobs)
{
    struct rpc_cron running = {};
    char name[32];
    for (unsigned i = 0; i < 2 * jobs; i++) {
        struct machine *machine = &world.machines[1 + i / 2 % (world.machine_count - 1)];
        if (i % 2 == 0) {
            snprintf(name, sizeof name, "sync-orders-%u", i / 2);
            running = (struct rpc_cron){.name = span_text(name),
                                        .service = span_text("web"),
                                        .caller = (uint64_t)world_now()};
        }
        const struct rpc_cron_response response = machine_ask(machine, &running);
        running.action = CRON_END;
        running.number = response.number;
        running.time = response.time;
        world_run_until(world_now() + MINUTE / (2 * jobs));
    }
}

TEST(an_idle_member_receives_under_2_kb_a_second_for_200_jobs_that_run_every_minute)
{
    start((struct world_options){.machines = 8});
    world.network->look = count_bytes;
    world.network->look_context = world.machines[0].host;
    world_run_until(world_now() + MINUTE);
    bytes_received = 0;
    world.disturbed_at = NEVER; /* so that no time is skipped */
    world_run_until(world_now() + MINUTE);
    uint64_t without_jobs = bytes_received;
    run_a_minute_of_jobs(200);
    bytes_received = 0;
    run_a_minute_of_jobs(200);
    print_message("%llu bytes a second\n",
                  (unsigned long long)(bytes_received - without_jobs) / 60);
    assert_int_equal(world.machines[0].cron.table.count, 200);
    assert_in_range((bytes_received - without_jobs) / 60, 1, 1999);
    world_end();
}
