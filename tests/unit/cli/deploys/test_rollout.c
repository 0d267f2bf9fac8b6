/* The options and the pace of a rollout, in simulated time. */
#include "rollout_world.h"
#include "unit_test.h"

#define WORLD(count)                                                                               \
    SCOPED(world_free) struct world *world = world_new(1, count);                                  \
    struct pipeline *pipeline = world->pipelines

static void run_until(struct world *world, const uint64_t *time)
{
    while (*time == 0 && !world->pipelines->ended_at)
        world_step(world);
}

static void assert_ends(struct world *world, enum rollout_status status, size_t turns)
{
    run_until(world, &world->pipelines->ended_at);
    assert_int_equal(world->pipelines->rollout.status, status);
    assert_int_equal(world->pipelines->rollout.turns, turns);
}

/* Returns the whole seconds from the end of one handler to the start of the next. */
static uint64_t pause_after(const struct pipeline *pipeline, size_t index)
{
    const struct visit *visit = &pipeline->visits[index];
    return (visit[1].succeeded_at - pipeline->handler_time - visit->succeeded_at) / SECONDS(1);
}

TEST(only_the_first_instance_holds_up_the_next_for_as_long_as_its_checks_need)
{
    static const unsigned cases[][3] = {
        {10000, 2, 20}, {100, 2, 2}, {3000, 3, 9}, {3600000, 100, 28}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        WORLD(3);
        world->check_interval = cases[i][0] * NANOSECONDS_PER_MS;
        world->threshold = (uint16_t)cases[i][1];
        assert_ends(world, ROLLOUT_SUCCEEDED, 3);
        assert_int_equal(pause_after(pipeline, 0), cases[i][2]);
        assert_int_equal(pause_after(pipeline, 1), 2);
    }
}

TEST(evidence_adds_at_most_45_seconds_to_a_large_rollout)
{
    WORLD(MACHINES_MAX);
    world->tick = 10 * NANOSECONDS_PER_MS;
    pipeline->handler_time = world->tick;
    assert_ends(world, ROLLOUT_SUCCEEDED, MACHINES_MAX);
    uint64_t turns = MACHINES_MAX * (pipeline->handler_time + ROLLOUT_STEADY_NS);
    assert_in_range(pipeline->ended_at - pipeline->start_at - turns, SECONDS(36), SECONDS(45));
}

TEST(a_short_timeout_does_not_cut_the_trial_short)
{
    WORLD(3);
    pipeline->rollout.options.timeout = pipeline->handler_time + SECONDS(1);
    assert_ends(world, ROLLOUT_SUCCEEDED, 3);
}

TEST(settle_replaces_the_trial_and_follows_every_turn)
{
    static const unsigned times[] = {0, 1, 7, 600};
    for (size_t i = 0; i < sizeof times / sizeof *times; i++) {
        WORLD(3);
        pipeline->rollout.options.has_settle = true;
        pipeline->rollout.options.settle = SECONDS(times[i]);
        assert_ends(world, ROLLOUT_SUCCEEDED, 3);
        assert_int_equal(pause_after(pipeline, 0), times[i]);
        assert_int_equal(pause_after(pipeline, 1), times[i]);
        assert_int_equal((pipeline->ended_at - pipeline->visits[2].succeeded_at) / SECONDS(1),
                         times[i]);
    }
}

TEST(min_healthy_counts_the_other_instances)
{
    for (size_t count = 1; count <= 3; count++)
        for (size_t minimum = 0; minimum <= 3; minimum++) {
            WORLD(count);
            pipeline->rollout.options.min_healthy = minimum;
            assert_ends(world, minimum < count ? ROLLOUT_SUCCEEDED : ROLLOUT_TOO_FEW_HEALTHY,
                        minimum < count ? count : 0);
        }
}

TEST(an_unreachable_instance_does_not_count_as_healthy)
{
    WORLD(2);
    pipeline->end = 1;
    world->machines[1].listed.unreachable = true;
    assert_ends(world, ROLLOUT_TOO_FEW_HEALTHY, 0);
}

TEST(a_failing_instance_gets_its_turn_however_few_are_healthy)
{
    WORLD(2);
    world->machines[0].is_broken = world->machines[1].is_broken = true;
    pipeline->rollout.options.min_healthy = 2;
    assert_ends(world, ROLLOUT_SUCCEEDED, 2);
}

TEST(no_skip_stops_before_the_first_turn)
{
    for (int absence = 0; absence < 3; absence++) {
        WORLD(3);
        pipeline->rollout.options.no_skip = true;
        world->machines[2].has_left = absence == 0;
        world->machines[2].in_maintenance = absence == 1;
        if (absence == 2)
            world_power_off(world, &world->machines[2], SECONDS(1000));
        assert_ends(world, ROLLOUT_WOULD_SKIP, 0);
    }
}

TEST(a_legacy_instance_is_watched_for_as_long_as_default_checks_need)
{
    for (int is_bad = 0; is_bad < 2; is_bad++) {
        WORLD(3);
        world->machines[0].is_legacy = world->machines[2].is_legacy = true;
        pipeline->release = is_bad ? RELEASE_BREAKS : RELEASE_GOOD;
        pipeline->delay = SECONDS(2);
        assert_ends(world, is_bad ? ROLLOUT_FAILED_LATER : ROLLOUT_SUCCEEDED, is_bad ? 1 : 3);
    }
}

TEST(an_agent_may_be_upgraded_after_its_turn)
{
    WORLD(2);
    world->machines[0].is_legacy = true;
    run_until(world, &pipeline->visits[0].finished_at);
    world->machines[0].is_legacy = false;
    world_restart_agent(world, world->machines);
    assert_ends(world, ROLLOUT_SUCCEEDED, 2);
}

TEST(an_operator_may_drain_and_stop_a_verified_instance)
{
    WORLD(3);
    run_until(world, &pipeline->visits[1].finished_at);
    world->machines[0].in_maintenance = world->machines[0].is_broken = true;
    assert_ends(world, ROLLOUT_SUCCEEDED, 3);
}

TEST(one_failed_run_on_the_first_instance_holds_up_the_next_turn)
{
    WORLD(5);
    pipeline->handler_time = SECONDS(10);
    run_until(world, &world->machines[1].handler_ends_at);
    world->machines[0].is_broken = true;
    assert_ends(world, ROLLOUT_FAILED_LATER, 2);
    assert_int_equal(rollout_count(&pipeline->rollout, OUTCOME_FAILED), 1);
    assert_int_equal(rollout_count(&pipeline->rollout, OUTCOME_UNVERIFIED), 1);
    assert_int_equal(rollout_count(&pipeline->rollout, OUTCOME_UNTOUCHED), 3);
}

TEST(a_rollout_stops_as_soon_as_a_later_one_has_polled)
{
    WORLD(3);
    run_until(world, &world->machines[0].handler_ends_at);
    pipeline[1].start_at = world->now;
    assert_ends(world, ROLLOUT_SUPERSEDED, 1);
    assert_int_equal(pipeline[1].rollout.turns, 0);
}

TEST(a_turn_of_another_rollout_is_noticed_whatever_its_rank)
{
    WORLD(3);
    run_until(world, &pipeline->visits[0].finished_at);
    world->machines[0].record.owner++;
    assert_ends(world, ROLLOUT_SUPERSEDED, 1);
}

TEST(one_failed_run_on_a_later_instance_holds_up_only_the_end)
{
    WORLD(4);
    pipeline->handler_time = SECONDS(22);
    world->check_interval = SECONDS(5);
    world->threshold = 4;
    run_until(world, &pipeline->visits[1].proven_at);
    for (int i = 0; i < 25; i++) /* until it is verified */
        world_step(world);
    world->machines[1].fails_once = true;
    world->machines[1].next_run = 0;
    run_until(world, &pipeline->visits[3].finished_at);
    assert_int_equal(pause_after(pipeline, 2), 2);
    while (world->now < pipeline->visits[3].finished_at + SECONDS(10))
        world_step(world);
    world->machines[1].is_broken = true;
    assert_ends(world, ROLLOUT_FAILED_LATER, 4);
}

TEST(time_in_maintenance_does_not_count_toward_settle)
{
    WORLD(2);
    pipeline->rollout.options.has_settle = true;
    pipeline->rollout.options.settle = SECONDS(12);
    run_until(world, &pipeline->visits[0].finished_at);
    world->machines[0].in_maintenance = true;
    assert_ends(world, ROLLOUT_NOT_VERIFIED, 1);
}

TEST(a_legacy_instance_costs_three_queries)
{
    WORLD(10);
    for (size_t i = 0; i < pipeline->end; i++)
        world->machines[i].is_legacy = true;
    assert_ends(world, ROLLOUT_SUCCEEDED, 10);
    assert_int_equal(world->queries, 1 + 3 * 10);
}

TEST(the_first_instance_is_verified_again_only_if_its_agent_restarts_gracefully)
{
    for (int leaves = 0; leaves < 2; leaves++) {
        WORLD(2);
        run_until(world, &pipeline->visits[0].finished_at);
        world->machines[0].has_left = leaves;
        while (world->now < pipeline->visits[0].finished_at + SECONDS(3))
            world_step(world);
        world->machines[0].has_left = false;
        world_restart_agent(world, world->machines);
        assert_ends(world, leaves ? ROLLOUT_SUCCEEDED : ROLLOUT_RESTARTED_LATER, leaves ? 2 : 1);
        if (leaves)
            assert_int_equal(pause_after(pipeline, 0), 2 + 3 + 20);
    }
}

TEST(a_graceful_reboot_after_the_turn_stops_the_rollout)
{
    WORLD(2);
    run_until(world, &pipeline->visits[0].finished_at);
    world->machines[0].has_left = true;
    world_step(world);
    world->machines[0].has_left = false;
    world_power_off(world, world->machines, SECONDS(3));
    assert_ends(world, ROLLOUT_REBOOTED_LATER, 1);
}

TEST(a_canary_that_leaves_is_no_success)
{
    WORLD(2);
    pipeline->end = 1;
    pipeline->release = RELEASE_LEAVES;
    pipeline->delay = SECONDS(5);
    assert_ends(world, ROLLOUT_DEPARTED, 1);
}

TEST(silence_is_no_success)
{
    WORLD(2);
    run_until(world, &pipeline->visits[1].finished_at);
    world->loss_percent = 100;
    assert_ends(world, ROLLOUT_NOT_VERIFIED, 2);
}
