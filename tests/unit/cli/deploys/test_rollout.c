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

TEST(a_serf_agents_instance_is_watched_for_as_long_as_default_checks_need)
{
    for (int is_bad = 0; is_bad < 2; is_bad++) {
        WORLD(3);
        world->machines[0].is_serf_agent = world->machines[2].is_serf_agent = true;
        pipeline->release = is_bad ? RELEASE_BREAKS : RELEASE_GOOD;
        pipeline->delay = SECONDS(2);
        assert_ends(world, is_bad ? ROLLOUT_FAILED_LATER : ROLLOUT_SUCCEEDED, is_bad ? 1 : 3);
    }
}

TEST(an_agent_may_be_upgraded_after_its_turn)
{
    WORLD(2);
    world->machines[0].is_serf_agent = true;
    run_until(world, &pipeline->visits[0].finished_at);
    world->machines[0].is_serf_agent = false;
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
    world_agent_record(&world->machines[0])->owner++;
    assert_ends(world, ROLLOUT_SUPERSEDED, 1);
}

/* Both releases reboot the machine, after which its agent knows neither the rank nor the owner. */
TEST(a_stalled_deploy_notices_by_the_stamp_that_a_later_one_has_overwritten_an_instance)
{
    for (int is_overwritten = 0; is_overwritten < 2; is_overwritten++) {
        WORLD(3);
        struct pipeline *later = pipeline + 1;
        world->saves_stamps = true;
        pipeline->rollout.options.is_deploy = later->rollout.options.is_deploy = true;
        pipeline->rollout.options.unix_ms = 2;
        later->rollout.options.unix_ms = 3;
        while (pipeline->rollout.count == 0 ||
               pipeline->rollout.instances[0]->phase != TURN_RECOVERING)
            world_step(world);
        pipeline->is_stalled = true;
        later->start_at = is_overwritten ? world->now : 0;
        later->end = 1;
        while (is_overwritten && !later->ended_at)
            world_step(world);
        world_restart_agent(world, world->machines);
        pipeline->is_stalled = false;
        assert_ends(world, is_overwritten ? ROLLOUT_SUPERSEDED : ROLLOUT_SUCCEEDED,
                    is_overwritten ? 1 : 3);
    }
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

TEST(a_serf_agents_instance_costs_three_queries)
{
    WORLD(10);
    for (size_t i = 0; i < pipeline->end; i++)
        world->machines[i].is_serf_agent = true;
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

/* --- batches --- */

/* Compares the sizes of the batches so far with a text such as "1 3 2". */
static void assert_batches(const struct pipeline *pipeline, const char *expected)
{
    BUFFER(sizes, 1024);
    for (unsigned batch = 1; batch <= pipeline->batches; batch++) {
        size_t size = 0;
        for (size_t i = 0; i < pipeline->end; i++)
            size += pipeline->visits[i].batch == batch;
        buffer_printf(&sizes, "%s%zu", batch > 1 ? " " : "", size);
    }
    assert_string_equal(buffer_text(&sizes), expected);
}

static void run_for(struct world *world, uint64_t duration)
{
    for (uint64_t end = world->now + duration; world->now < end;)
        world_step(world);
}

TEST(a_batch_is_a_number_or_a_percentage_that_is_rounded_down)
{
    static const struct {
        size_t count, batch;
        bool is_percent;
        const char *sizes;
    } cases[] = {
        {6, 3, false, "1 3 2"},       {4, 1000, false, "1 3"}, {7, 50, true, "1 3 3"},
        {3, 1, true, "1 1 1"},        {5, 100, true, "1 4"},   {11, 25, true, "1 2 2 2 2 2"},
        {200, 100, true, "1 100 99"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        WORLD(cases[i].count);
        world->tick = 10 * NANOSECONDS_PER_MS;
        pipeline->rollout.options.batch = cases[i].batch;
        pipeline->rollout.options.batch_is_percent = cases[i].is_percent;
        assert_ends(world, ROLLOUT_SUCCEEDED, cases[i].count);
        assert_batches(pipeline, cases[i].sizes);
    }
}

TEST(a_percentage_ignores_instances_that_are_gone_or_not_selected)
{
    WORLD(12);
    pipeline->end = 8;
    pipeline->rollout.options.batch = 50;
    pipeline->rollout.options.batch_is_percent = true;
    for (size_t i = 0; i < 3; i++)
        world->machines[i].has_left = true;
    assert_ends(world, ROLLOUT_SUCCEEDED, 5);
    assert_batches(pipeline, "1 2 2");
}

TEST(a_release_that_is_broken_everywhere_reaches_one_instance_of_a_batch)
{
    WORLD(6);
    pipeline->rollout.options.batch = 5;
    pipeline->release = RELEASE_BREAKS;
    pipeline->delay = SECONDS(3);
    assert_ends(world, ROLLOUT_FAILED_LATER, 1);
}

TEST(broken_instances_share_no_batch_with_healthy_ones)
{
    WORLD(7);
    pipeline->rollout.options.batch = 4;
    pipeline->start_at = world->now + SECONDS(60);
    for (size_t i = 0; i < 3; i++)
        world->machines[i].is_broken = true;
    assert_ends(world, ROLLOUT_SUCCEEDED, 7);
    assert_batches(pipeline, "1 2 4");
}

TEST(a_batch_waits_while_a_finished_instance_has_just_failed_a_run)
{
    for (int is_lasting = 0; is_lasting < 2; is_lasting++) {
        WORLD(7);
        pipeline->rollout.options.batch = 2;
        run_until(world, &pipeline->visits[3].succeeded_at);
        world->machines[1].is_broken = is_lasting;
        world->machines[1].fails_once = true;
        world->machines[1].next_run = 0;
        assert_ends(world, is_lasting ? ROLLOUT_FAILED_LATER : ROLLOUT_SUCCEEDED,
                    is_lasting ? 5 : 7);
    }
}

TEST(min_healthy_shrinks_a_batch)
{
    WORLD(7);
    pipeline->rollout.options.batch = 6;
    pipeline->rollout.options.min_healthy = 5;
    assert_ends(world, ROLLOUT_SUCCEEDED, 7);
    assert_batches(pipeline, "1 2 2 2");
}

TEST(unselected_instances_let_a_batch_keep_its_size)
{
    WORLD(8);
    pipeline->end = 4;
    pipeline->rollout.options.batch = 3;
    pipeline->rollout.options.min_healthy = 3;
    assert_ends(world, ROLLOUT_SUCCEEDED, 4);
    assert_batches(pipeline, "1 3");
}

TEST(settle_follows_every_batch)
{
    WORLD(5);
    pipeline->rollout.options.batch = 2;
    pipeline->rollout.options.has_settle = true;
    pipeline->rollout.options.settle = SECONDS(60);
    assert_ends(world, ROLLOUT_SUCCEEDED, 5);
    assert_batches(pipeline, "1 2 2");
    assert_int_equal(pause_after(pipeline, 2), 60);
}

TEST(a_failure_leaves_the_unsent_part_of_a_batch_untouched)
{
    WORLD(30);
    pipeline->rollout.options.batch = 29;
    world->machines[1].rejects_release = true;
    run_until(world, &pipeline->ended_at);
    size_t turns = pipeline->rollout.turns;
    assert_int_equal(pipeline->rollout.status, ROLLOUT_HANDLER_FAILED);
    assert_in_range(turns, 3, 29);
    assert_int_equal(rollout_count(&pipeline->rollout, OUTCOME_DONE), 1);
    assert_int_equal(rollout_count(&pipeline->rollout, OUTCOME_FAILED), 1);
    assert_int_equal(rollout_count(&pipeline->rollout, OUTCOME_UNVERIFIED), turns - 2);
    assert_int_equal(rollout_count(&pipeline->rollout, OUTCOME_UNTOUCHED), 30 - turns);
}

TEST(instances_of_a_batch_that_fail_together_are_all_listed)
{
    WORLD(5);
    pipeline->rollout.options.batch = 3;
    run_until(world, &world->machines[3].handler_ends_at);
    world_power_off(world, &world->machines[1], SECONDS(1000));
    world_power_off(world, &world->machines[3], SECONDS(1000));
    assert_ends(world, ROLLOUT_LOST_IN_TURN, 4);
    assert_int_equal(rollout_count(&pipeline->rollout, OUTCOME_FAILED), 2);
}

TEST(a_turn_that_hangs_times_out_although_the_rest_of_its_batch_has_finished)
{
    WORLD(4);
    pipeline->rollout.options.batch = 3;
    pipeline->rollout.options.timeout = SECONDS(60);
    run_until(world, &world->machines[1].handler_ends_at);
    world->machines[1].handler_ends_at = UINT64_MAX;
    assert_ends(world, ROLLOUT_NO_RESPONSE, 4);
    assert_int_equal(pipeline->ended_at - pipeline->visits[1].began_at, SECONDS(60));
    assert_int_equal(rollout_count(&pipeline->rollout, OUTCOME_DONE), 3);
}

TEST(every_running_turn_of_a_batch_is_polled_as_often_as_a_single_one)
{
    WORLD(4);
    pipeline->rollout.options.batch = 3;
    run_until(world, &world->machines[3].handler_ends_at);
    for (int i = 0; i < 10; i++) {
        run_for(world, 300 * NANOSECONDS_PER_MS);
        for (size_t index = 1; index <= 3; index++)
            assert_in_range(world->now - pipeline->rollout.instances[index]->polled_at, 0,
                            300 * NANOSECONDS_PER_MS);
    }
}

TEST(a_large_batch_does_not_starve_the_polls_of_finished_instances)
{
    WORLD(MACHINES_MAX);
    world->tick = 10 * NANOSECONDS_PER_MS;
    pipeline->rollout.options.batch = ROLLOUT_BATCH_MAX;
    pipeline->release = RELEASE_REBOOTS;
    run_until(world, &pipeline->visits[MACHINES_MAX - 1].succeeded_at);
    for (int i = 0; i < 10; i++) {
        run_for(world, SECONDS(1));
        for (size_t done = 0; done <= ROLLOUT_BATCH_MAX; done++)
            assert_in_range(world->now - pipeline->rollout.instances[done]->heard_at, 0,
                            SECONDS(2));
    }
}

/* --- an instance whose check has just failed --- */

/* The last of three fails a run of its check just before the rollout begins. */
static void doubt_the_last_one(struct world *world, bool is_selected)
{
    world->pipelines->end = is_selected ? 3 : 2;
    run_for(world, SECONDS(1));
    world->machines[2].fails_once = true;
    world->machines[2].next_run = 0;
}

TEST(min_healthy_waits_until_a_doubted_instance_has_passed)
{
    for (int is_selected = 0; is_selected < 2; is_selected++)
        for (uint64_t minimum = 1; minimum <= 2; minimum++) {
            WORLD(3);
            pipeline->rollout.options.min_healthy = minimum;
            doubt_the_last_one(world, is_selected);
            assert_ends(world, ROLLOUT_SUCCEEDED, pipeline->end);
            assert_int_equal(pipeline->visits[0].began_at > pipeline->start_at + SECONDS(8),
                             minimum == 2);
        }
}

TEST(min_healthy_spares_the_others_if_a_doubted_instance_fails)
{
    for (int is_selected = 0; is_selected < 2; is_selected++) {
        WORLD(3);
        pipeline->rollout.options.min_healthy = 2;
        doubt_the_last_one(world, is_selected);
        world->machines[2].is_broken = world->machines[2].rejects_release = true;
        assert_ends(world, is_selected ? ROLLOUT_HANDLER_FAILED : ROLLOUT_TOO_FEW_HEALTHY,
                    is_selected ? 1 : 0);
        assert_int_equal(pipeline->visits[0].runs + pipeline->visits[1].runs, 0);
    }
}

TEST(the_wait_for_a_doubted_instance_is_limited)
{
    WORLD(3);
    world->check_interval = SECONDS(3600);
    pipeline->rollout.options.min_healthy = 2;
    doubt_the_last_one(world, true);
    assert_ends(world, ROLLOUT_STILL_DOUBTED, 0);
}

TEST(an_unselected_instance_is_polled_without_a_rank_and_may_stay_silent)
{
    for (int is_mute = 0; is_mute < 2; is_mute++) {
        WORLD(2);
        pipeline->end = 1;
        world->machines[1].is_mute = is_mute;
        assert_ends(world, ROLLOUT_SUCCEEDED, 1);
        assert_int_equal(world_agent_record(&world->machines[1])->rank, 0);
        assert_int_equal((pipeline->visits[0].began_at - pipeline->start_at) / SECONDS(1),
                         is_mute ? 15 : 0);
    }
}

/* --- rollouts over disjoint selections --- */

/* Gives the first `count` machines to one rollout, and as many to another that starts `delay` later. */
static void split(struct world *world, size_t count, uint64_t min_healthy, uint64_t delay)
{
    struct pipeline *first = world->pipelines, *second = first + 1;
    first->end = second->first = count;
    second->end = 2 * count;
    first->rollout.options.min_healthy = second->rollout.options.min_healthy = min_healthy;
    second->start_at = first->start_at + delay;
}

/* Runs both rollouts to their end, and returns the most machines that were drained at once. */
static size_t run_both(struct world *world)
{
    size_t most = 0;
    while (!world->pipelines[0].ended_at || !world->pipelines[1].ended_at) {
        size_t drained = 0;
        world_step(world);
        for (size_t i = 0; i < world->count; i++)
            drained += world->machines[i].is_drained;
        most = drained > most ? drained : most;
    }
    return most;
}

TEST(parallel_rollouts_keep_min_healthy_between_them_and_both_succeed)
{
    for (uint64_t seed = 0; seed < 600; seed++) {
        size_t count = 1 + seed % 3;
        SCOPED(world_free) struct world *world = world_new(seed, 2 * count);
        uint64_t min_healthy = 1 + world_draw(world, 2 * count - 1);
        split(world, count, min_healthy, world_draw(world, SECONDS(seed % 4 ? 1 : 40)));
        world->loss_percent = seed % 5 < 2 ? 10 : 0;
        world->check_interval = SECONDS(1);
        for (size_t i = 0; i < PIPELINES; i++)
            world->pipelines[i].rollout.options.batch = 1 + world_draw(world, 2);
        assert_in_range(run_both(world), 1, 2 * count - min_healthy);
        for (size_t i = 0; i < PIPELINES; i++)
            assert_int_equal(world->pipelines[i].rollout.status, ROLLOUT_SUCCEEDED);
    }
}

TEST(parallel_rollouts_that_need_none_of_each_others_instances_do_not_wait)
{
    for (size_t count = 1; count <= 2; count++) {
        WORLD(4);
        split(world, count, 1, 0);
        assert_int_equal(run_both(world), 2);
        assert_in_range(pipeline[0].visits[0].began_at - pipeline->start_at, 0, SECONDS(1));
        assert_in_range(pipeline[1].visits[count].began_at - pipeline->start_at, 0, SECONDS(1));
    }
}

TEST(a_release_that_parallel_rollouts_share_breaks_only_one_of_two_instances)
{
    WORLD(2);
    split(world, 1, 1, 0);
    pipeline[0].release = pipeline[1].release = RELEASE_BREAKS;
    pipeline[0].delay = pipeline[1].delay = SECONDS(5);
    run_both(world);
    assert_int_equal(pipeline[0].rollout.turns + pipeline[1].rollout.turns, 1);
}

TEST(a_canary_that_is_settling_counts_for_another_rollout)
{
    WORLD(2);
    split(world, 1, 1, SECONDS(60));
    pipeline->rollout.options.has_settle = true;
    pipeline->rollout.options.settle = SECONDS(600);
    run_both(world);
    assert_in_range(pipeline[1].visits[1].began_at - pipeline[1].start_at, 0, SECONDS(1));
}

TEST(the_wait_for_another_rollout_is_limited)
{
    WORLD(2);
    split(world, 1, 1, SECONDS(2));
    pipeline->release = RELEASE_HANGS;
    run_both(world);
    assert_int_equal(pipeline[1].rollout.status, ROLLOUT_STILL_HELD);
    assert_int_equal(pipeline[1].rollout.turns, 0);
}

/* --- silence --- */

TEST(a_silent_instance_is_skipped_only_if_it_is_in_maintenance)
{
    for (int is_drained = 0; is_drained < 2; is_drained++) {
        WORLD(3);
        world->machines[1].is_mute = true;
        world->machines[1].in_maintenance = is_drained;
        assert_ends(world, is_drained ? ROLLOUT_SUCCEEDED : ROLLOUT_SILENT, is_drained ? 2 : 0);
        assert_int_equal(rollout_count(&pipeline->rollout, OUTCOME_SKIPPED), is_drained);
    }
}

TEST(an_instance_may_be_drained_and_fall_silent_during_the_rollout)
{
    for (size_t index = 0; index <= 3; index += 3) { /* a verified one, and an untouched one */
        WORLD(4);
        run_until(world, &pipeline->visits[1].began_at);
        world->machines[index].is_mute = world->machines[index].in_maintenance = true;
        assert_ends(world, ROLLOUT_SUCCEEDED, index == 0 ? 4 : 3);
    }
}

TEST(a_turn_of_an_earlier_rollout_is_waited_for_even_if_its_agent_falls_silent)
{
    WORLD(3);
    world->machines[1].is_drained = true;
    run_for(world, SECONDS(5));
    world->machines[1].is_mute = true;
    assert_ends(world, ROLLOUT_OTHER_TURN_HANGS, 0);
    assert_ptr_equal(pipeline->rollout.subject, pipeline->rollout.instances[1]);
}

/* --- newcomers --- */

TEST(a_machine_that_joins_or_returns_during_the_rollout_goes_last_and_in_a_batch_of_its_own)
{
    for (int joins = 0; joins < 2; joins++) {
        WORLD(5);
        struct machine *newcomer = &world->machines[4];
        pipeline->rollout.options.batch = 2;
        newcomer->is_absent = joins;
        newcomer->has_left = !joins;
        run_until(world, &pipeline->visits[0].finished_at);
        newcomer->is_absent = newcomer->has_left = false;
        newcomer->is_broken = true;
        world_restart_agent(world, newcomer);
        assert_ends(world, ROLLOUT_SUCCEEDED, 5);
        assert_batches(pipeline, "1 2 1 1");
        assert_int_equal(pipeline->visits[4].batch, 4);
    }
}

TEST(an_instance_that_starts_failing_before_its_turn_still_goes_next)
{
    WORLD(4);
    run_until(world, &pipeline->visits[0].began_at);
    world->machines[3].is_broken = true;
    assert_ends(world, ROLLOUT_SUCCEEDED, 4);
    assert_int_equal(pipeline->visits[3].batch, 2);
}

/* --- shutdowns --- */

enum departure { DRAINS_AND_LEAVES, ONLY_LEAVES, DRAINS_AND_CRASHES, DEPARTURES };

static void depart(struct world *world, size_t index, enum departure departure)
{
    struct machine *machine = &world->machines[index];
    machine->in_maintenance = departure != ONLY_LEAVES;
    run_for(world, SECONDS(2));
    if (departure == DRAINS_AND_CRASHES)
        world_power_off(world, machine, SECONDS(1000));
    else
        machine->has_left = true;
}

TEST(any_number_may_drain_and_leave_after_their_turns_but_none_may_crash)
{
    static const enum rollout_status endings[] = {ROLLOUT_SUCCEEDED, ROLLOUT_DEPARTED,
                                                  ROLLOUT_DOWN_LATER};
    for (enum departure departure = 0; departure < DEPARTURES; departure++) {
        WORLD(5);
        pipeline->rollout.options.is_deploy = true;
        run_until(world, &pipeline->visits[4].began_at);
        for (size_t i = 0; i < 4; i++)
            depart(world, i, departure);
        assert_ends(world, endings[departure], 5);
    }
}

TEST(a_second_machine_that_leaves_for_a_reboot_after_its_turn_stops_a_deploy)
{
    WORLD(5);
    pipeline->rollout.options.is_deploy = true;
    run_until(world, &pipeline->visits[4].began_at);
    for (size_t i = 0; i < 2; i++) {
        world->machines[i].is_drained = true;
        depart(world, i, DRAINS_AND_LEAVES);
    }
    assert_ends(world, ROLLOUT_DEPARTED, 5);
}

TEST(a_release_that_shuts_every_machine_down_in_good_order_stops_at_the_second)
{
    WORLD(5);
    pipeline->rollout.options.is_deploy = true;
    for (size_t i = 0; i < 2; i++) {
        run_until(world, &pipeline->visits[i].finished_at);
        depart(world, i, DRAINS_AND_LEAVES);
    }
    assert_ends(world, ROLLOUT_DEPARTED, 2);
}

TEST(a_machine_that_shuts_down_in_its_turn_is_skipped_unless_it_is_the_first)
{
    for (enum departure departure = 0; departure < DEPARTURES; departure++)
        for (size_t index = 0; index < 2; index++) {
            WORLD(4);
            pipeline->rollout.options.is_deploy = true;
            run_until(world, &world->machines[index].handler_ends_at);
            depart(world, index, departure);
            bool is_skipped = departure == DRAINS_AND_LEAVES && index > 0;
            assert_ends(world, is_skipped ? ROLLOUT_SUCCEEDED : ROLLOUT_LOST_IN_TURN,
                        is_skipped ? 3 : index + 1);
            assert_int_equal(rollout_count(&pipeline->rollout, OUTCOME_SKIPPED), is_skipped);
        }
}

TEST(a_machine_that_returns_after_a_shutdown_in_its_turn_is_untouched_only_if_that_was_queued)
{
    static const struct {
        bool is_queued, returns;
        enum instance_outcome outcome;
    } cases[] = {{false, true, OUTCOME_UNVERIFIED},
                 {true, true, OUTCOME_UNTOUCHED},
                 {false, false, OUTCOME_SKIPPED}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        WORLD(4);
        struct rollout *rollout = &pipeline->rollout;
        struct machine *machine = &world->machines[1];
        rollout->options.is_deploy = true;
        machine->queue_blocked_until = cases[i].is_queued ? FOREVER_NS : 0;
        run_until(world, &pipeline->visits[1].began_at);
        machine->in_maintenance = true;
        run_for(world, SECONDS(2));
        while (world->packet_count > 0)
            world_step(world);
        world_shut_down(world, machine);
        run_until(world, &world->machines[2].handler_ends_at);
        if (cases[i].returns)
            world_power_on(world, machine);
        world->machines[2].rejects_release = true;
        assert_ends(world, ROLLOUT_HANDLER_FAILED, 2);
        rollout_recall_lost_turns(rollout);
        assert_int_equal(pipeline->visits[1].runs, !cases[i].is_queued);
        assert_int_equal(rollout_outcome(rollout, rollout->instances[1]), cases[i].outcome);
        assert_int_equal(rollout_outcome(rollout, rollout->instances[3]), OUTCOME_UNTOUCHED);
    }
}

TEST(a_script_that_fails_on_a_drained_machine_is_excused_only_by_a_leave)
{
    for (int leaves = 0; leaves < 2; leaves++) {
        WORLD(4);
        struct machine *machine = &world->machines[1];
        pipeline->rollout.options.is_deploy = true;
        run_until(world, &machine->handler_ends_at);
        machine->in_maintenance = machine->rejects_release = true;
        run_for(world, 2 * pipeline->handler_time);
        machine->has_left = leaves;
        assert_ends(world, leaves ? ROLLOUT_SUCCEEDED : ROLLOUT_HANDLER_FAILED, leaves ? 3 : 2);
    }
}

TEST(a_release_that_reboots_its_machines_is_not_taken_for_a_scale_in)
{
    WORLD(4);
    pipeline->rollout.options.is_deploy = true;
    pipeline->release = RELEASE_REBOOTS;
    run_until(world, &world->machines[1].handler_ends_at);
    depart(world, 1, DRAINS_AND_LEAVES);
    assert_ends(world, ROLLOUT_LOST_IN_TURN, 2);
}

/* --- catch-ups --- */

enum { CATCH_UP_ID = 4 };

static void make_catch_up(struct pipeline *pipeline, size_t machine, uint64_t start_at)
{
    struct rollout_options *options = &pipeline->rollout.options;
    options->is_deploy = true;
    options->inherited_stamp = 1;
    options->id = rollout_make_id(&pipeline->rollout, options->id);
    pipeline->first = machine;
    pipeline->end = machine + 1;
    pipeline->start_at = start_at;
}

TEST(simultaneous_catch_ups_overlap_only_on_instances_that_are_out_of_discovery)
{
    for (uint64_t seed = 0; seed < 400; seed++) {
        SCOPED(world_free) struct world *world = world_new(seed, 4);
        struct pipeline *both = world->pipelines;
        bool are_serving = seed % 4 != 0, have_overlapped = false;
        world->loss_percent = seed % 2 ? 10 : 0;
        for (size_t i = 0; i < 2; i++) {
            world->machines[i].is_broken = !are_serving;
            make_catch_up(&both[i], i,
                          world->now + SECONDS(3) + random_below(&world->random, LATENCY_MAX_NS));
        }
        while (!both[0].ended_at || !both[1].ended_at) {
            world_step(world);
            have_overlapped |= world->machines[0].is_drained && world->machines[1].is_drained;
        }
        assert_int_equal(have_overlapped, !are_serving);
        assert_true(both[0].rollout.status == ROLLOUT_SUCCEEDED ||
                    both[1].rollout.status == ROLLOUT_SUCCEEDED);
    }
}

/* Its agent withdraws the queued turn, and another catch-up finds no claim any more. */
TEST(a_stalled_catch_up_overlaps_another_only_if_its_instance_is_out_of_discovery)
{
    for (int is_serving = 0; is_serving < 2; is_serving++) {
        WORLD(3);
        struct pipeline *other = pipeline + 1;
        world->machines[0].is_broken = !is_serving;
        world->machines[0].queue_blocked_until = FOREVER_NS;
        make_catch_up(pipeline, 0, pipeline->start_at);
        run_until(world, &pipeline->visits[0].began_at);
        pipeline->is_stalled = true;
        make_catch_up(other, 1, world->now + 2 * TURN_BUSY_NS);
        run_until(world, &world->machines[1].handler_ends_at);
        pipeline->is_stalled = false;
        world->machines[0].queue_blocked_until = 0;
        bool have_overlapped = false;
        while (!pipeline->ended_at) {
            world_step(world);
            have_overlapped |= world->machines[0].is_drained && world->machines[1].is_drained;
        }
        assert_int_equal(have_overlapped, !is_serving);
    }
}

TEST(a_catch_up_whose_claim_has_lapsed_still_verifies_its_earlier_turns)
{
    for (int is_broken = 0; is_broken < 2; is_broken++) {
        WORLD(4);
        make_catch_up(pipeline, 0, pipeline->start_at);
        pipeline->end = 3;
        world->machines[2].queue_blocked_until = FOREVER_NS;
        run_until(world, &pipeline->visits[2].began_at);
        pipeline->is_stalled = true;
        run_for(world, 2 * TURN_BUSY_NS);
        pipeline->is_stalled = false;
        world->machines[2].queue_blocked_until = 0;
        run_for(world, SECONDS(1));
        world->machines[1].is_broken = is_broken;
        assert_ends(world, is_broken ? ROLLOUT_FAILED_LATER : ROLLOUT_SUCCEEDED, 3);
        assert_int_equal(pipeline->visits[2].runs, 1);
    }
}

TEST(a_stall_does_not_stop_a_catch_up_whose_script_has_started)
{
    WORLD(3);
    make_catch_up(pipeline, 0, pipeline->start_at);
    pipeline->end = 2;
    run_until(world, &world->machines[0].handler_ends_at);
    pipeline->is_stalled = true;
    run_for(world, TURN_BUSY_NS + SECONDS(1));
    pipeline->is_stalled = false;
    assert_ends(world, ROLLOUT_SUCCEEDED, 2);
}

/* The deploy stalls for long enough to look dead, and the catch-up takes longer than its timeout. */
TEST(a_catch_up_at_any_moment_neither_stops_a_deploy_nor_undoes_it)
{
    size_t overtakes = 0;
    for (uint64_t seed = 0; seed < 1000; seed++) {
        SCOPED(world_free) struct world *world = world_new(seed, 3);
        struct pipeline *deploy = world->pipelines, *catch_up = deploy + 1;
        struct machine *machine = &world->machines[seed % 3];
        uint64_t stall_at = world->now + random_below(&world->random, SECONDS(50));
        world->loss_percent = seed % 2 ? 10 : 0;
        deploy->start_at = world->now + SECONDS(10);
        deploy->rollout.options.is_deploy = true;
        deploy->rollout.options.unix_ms = 2;
        deploy->rollout.options.timeout = SECONDS(60);
        make_catch_up(catch_up, seed % 3, stall_at + random_below(&world->random, SECONDS(8)));
        catch_up->handler_time = SECONDS(seed % 2 ? 5 : 200);
        while (!deploy->ended_at || !catch_up->ended_at) {
            deploy->is_stalled = world->now >= stall_at && world->now < stall_at + SECONDS(6);
            world_step(world);
        }
        assert_int_equal(deploy->rollout.status, ROLLOUT_SUCCEEDED);
        assert_ptr_equal(machine->deployed, deploy);
        assert_int_equal(deploy->visits[seed % 3].runs, 1);
        overtakes += catch_up->visits[seed % 3].began_at > deploy->start_at;
    }
    assert_true(overtakes > 0);
}

TEST(a_newcomer_may_be_catching_up_late_in_a_long_settle)
{
    WORLD(3);
    struct machine *newcomer = &world->machines[0];
    pipeline->rollout.options.has_settle = newcomer->has_left = true;
    pipeline->rollout.options.settle = SECONDS(900);
    run_for(world, SECONDS(800));
    newcomer->has_left = false;
    newcomer->is_drained = true;
    world_agent_record(newcomer)->owner = CATCH_UP_ID;
    run_for(world, SECONDS(10));
    newcomer->is_drained = false;
    assert_ends(world, ROLLOUT_SUCCEEDED, 3);
}

TEST(a_machine_that_dies_late_in_its_catch_up_is_skipped)
{
    WORLD(3);
    struct machine *newcomer = &world->machines[2];
    newcomer->is_drained = true;
    world_agent_record(newcomer)->owner = CATCH_UP_ID;
    run_for(world, pipeline->rollout.options.timeout + 2 * ROLLOUT_EVIDENCE_NS);
    world_power_off(world, newcomer, SECONDS(1000));
    assert_ends(world, ROLLOUT_SUCCEEDED, 2);
}

/* Returns whether a rollout gives way on this report, which arrives before the instance's turn. */
static bool yields_to(struct turn_report report, uint64_t inherited_stamp)
{
    SCOPED(rollout_fini)
    struct rollout rollout = {
        .options = {.id = 1, .is_deploy = true, .inherited_stamp = inherited_stamp}};
    const struct instance_view view = {
        .presence = PRESENCE_ALIVE, .state = HEALTH_PASSING, .selected = true};
    report.agent = 1;
    assert_true(rollout_list(&rollout, span_text("a"), view));
    rollout_reported(&rollout, span_text("a"), SECONDS(1), &report);
    return rollout.status == ROLLOUT_SUPERSEDED;
}

TEST(only_a_catch_up_yields_an_instance_that_another_rollout_has_claimed_or_updated)
{
    assert_true(yields_to((struct turn_report){.stamp = 4, .busy = true}, 5));
    assert_true(yields_to((struct turn_report){.stamp = 5}, 5));
    assert_true(yields_to((struct turn_report){.stamp = 6}, 5));
    assert_false(yields_to((struct turn_report){.stamp = 4}, 5));
    assert_false(yields_to((struct turn_report){.stamp = 6, .busy = true}, 0));
}

/* Returns the seconds after which a turn with a timeout of a minute gives up in a queue that never
 * moves. A catch-up runs for the first `catch_up_s` of them. The first extended start is lost. */
static uint64_t seconds_in_queue(uint64_t catch_up_s)
{
    SCOPED(rollout_fini) struct rollout rollout = {.options = {.id = 1, .timeout = SECONDS(60)}};
    const struct instance_view view = {
        .presence = PRESENCE_ALIVE, .state = HEALTH_PASSING, .selected = true};
    struct turn_report report = {.agent = 1, .state = HEALTH_PASSING};
    struct rollout_query query;
    uint64_t now = 0, starts = 0, deadline = 0;
    assert_true(rollout_list(&rollout, span_text("a"), view));
    const struct rollout_instance *instance = rollout.instances[0];
    while (!rollout_has_ended(&rollout) && now < SECONDS(1000)) {
        now += SECONDS(1) / 10;
        if (!rollout_advance(&rollout, now, &query))
            continue;
        if (!query.starts_turn) {
            report.rank = query.request.rank;
            report.behind_catch_up =
                report.queued && now - instance->began_at <= SECONDS(catch_up_s);
            rollout_reported(&rollout, instance->name, now, &report);
        } else if (++starts != 2) {
            report.owner = query.request.rollout;
            report.queued = report.running = true;
            report.extended = query.request.extended;
            deadline = now + query.timeout;
        }
    }
    assert_int_equal(rollout.status, ROLLOUT_STILL_QUEUED);
    assert_int_equal(starts, catch_up_s > 0 ? 3 : 1);
    assert_true(deadline >= now);
    return (now - instance->began_at + SECONDS(1) / 2) / SECONDS(1);
}

TEST(up_to_five_minutes_behind_a_catch_up_do_not_count_toward_the_timeout)
{
    assert_int_equal(seconds_in_queue(0), 60);
    assert_int_equal(seconds_in_queue(100), 160);
    assert_int_equal(seconds_in_queue(900), 360);
}

/* --- starts that have to wait --- */

/* A rollout over one instance, whose reports the test writes. */
struct scripted {
    struct rollout rollout;
    struct turn_report report;
    struct rollout_query query; /* the last one */
    uint64_t now;
    bool is_mute;
};

static void scripted_fini(struct scripted *run)
{
    rollout_fini(&run->rollout);
}

static void set_state(struct scripted *run, enum health_state state)
{
    const struct instance_view view = {
        .presence = PRESENCE_ALIVE, .state = state, .selected = true};
    assert_true(rollout_list(&run->rollout, span_text("a"), view));
    run->report.state = (uint8_t)state;
}

/* Returns true as soon as the rollout has sent a start. */
static bool starts_within(struct scripted *run, uint64_t duration)
{
    for (uint64_t end = run->now + duration; run->now < end;) {
        run->now += SECONDS(1) / 10;
        if (!rollout_advance(&run->rollout, run->now, &run->query))
            continue;
        if (run->query.starts_turn)
            return true;
        run->report.rank = run->query.request.rank;
        if (!run->is_mute)
            rollout_reported(&run->rollout, span_text("a"), run->now, &run->report);
    }
    return false;
}

/* Runs until the first start has been sent. The agent then has a queued turn of `owner`. */
static struct scripted queue_turn(uint64_t id, uint64_t owner, enum health_state state)
{
    struct scripted run = {
        .rollout.options = {.id = id, .timeout = SECONDS(60), .inherited_stamp = id == CATCH_UP_ID},
        .report.agent = 1};
    set_state(&run, state);
    assert_true(starts_within(&run, SECONDS(1)));
    run.report.owner = owner;
    run.report.queued = run.report.running = true;
    return run;
}

/* A catch-up relies on this to stop, instead of running the same script again and again. */
TEST(a_marked_release_without_a_version_is_erased_even_if_its_agent_is_too_old_to_say_so)
{
    for (int has_version = 0; has_version < 2; has_version++) {
        SCOPED(scripted_fini) struct scripted run = {.rollout.options.id = 1};
        const struct turn_report report = {.agent = 1,
                                           .stamp = 3,
                                           .version = span_text(has_version ? "v1" : ""),
                                           .complete_version = span_text("v1")};
        set_state(&run, HEALTH_PASSING);
        rollout_reported(&run.rollout, span_text("a"), 1, &report);
        assert_int_equal(run.rollout.instances[0]->report.erased, !has_version);
    }
}

TEST(only_an_unrestricted_deploy_sends_the_last_mark_that_any_instance_has_reported)
{
    for (int is_restricted = 0; is_restricted < 2; is_restricted++) {
        SCOPED(scripted_fini)
        struct scripted run = {
            .rollout.options = {.id = 1,
                                .timeout = SECONDS(60),
                                .is_deploy = true,
                                .has_filters = true},
            .report = {.agent = 1, .stamp = 3, .complete_version = span_text("obsolete")}};
        const struct turn_report gone = {
            .agent = 2, .stamp = 7, .kept_stamp = 5, .kept_version = span_text("last")};
        assert_true(
            rollout_list(&run.rollout, span_text("b"),
                         (struct instance_view){.presence = PRESENCE_LEFT, .selected = true}));
        rollout_reported(&run.rollout, span_text("b"), 1, &gone);
        assert_true(rollout_list(
            &run.rollout, span_text("c"),
            (struct instance_view){.presence = PRESENCE_DOWN, .selected = !is_restricted}));
        set_state(&run, HEALTH_PASSING);
        assert_true(starts_within(&run, SECONDS(1)));
        assert_int_equal(run.query.request.kept_stamp, is_restricted ? 0 : 5);
        assert_true(span_equal_text(run.query.request.kept_version, is_restricted ? "" : "last"));
    }
}

TEST(a_queued_turn_is_untouched_only_if_its_last_poll_was_answered)
{
    for (int is_mute = 0; is_mute < 2; is_mute++) {
        SCOPED(scripted_fini) struct scripted run = queue_turn(1, 1, HEALTH_PASSING);
        assert_false(starts_within(&run, SECONDS(1)));
        run.is_mute = is_mute;
        assert_false(starts_within(&run, SECONDS(1)));
        assert_int_equal(rollout_abandon_queued(&run.rollout), !is_mute);
        assert_int_equal(rollout_count(&run.rollout, OUTCOME_UNTOUCHED), !is_mute);
    }
}

TEST(a_queued_turn_is_not_untouched_just_after_its_start_was_sent_again)
{
    SCOPED(scripted_fini) struct scripted run = queue_turn(1, 1, HEALTH_PASSING);
    run.report.behind_catch_up = true;
    assert_true(starts_within(&run, SECONDS(1)));
    assert_false(rollout_abandon_queued(&run.rollout));
    assert_int_equal(rollout_count(&run.rollout, OUTCOME_UNVERIFIED), 1);
}

TEST(a_start_that_a_catch_up_has_overtaken_waits_for_it_up_to_five_minutes_longer)
{
    for (int hangs = 0; hangs < 2; hangs++) {
        SCOPED(scripted_fini) struct scripted run = queue_turn(1, CATCH_UP_ID, HEALTH_PASSING);
        run.report.queued = false;
        assert_false(starts_within(&run, SECONDS(290)));
        run.report.running = hangs;
        assert_int_equal(starts_within(&run, SECONDS(71)), !hangs);
        assert_int_equal(rollout_has_ended(&run.rollout), hangs);
        if (hangs)
            continue;
        assert_int_equal(run.query.request.owner, CATCH_UP_ID);
        assert_true(run.query.timeout >= SECONDS(60));
    }
}

TEST(an_overtaken_start_names_the_previous_owner_once_the_catch_up_is_withdrawn)
{
    SCOPED(scripted_fini) struct scripted run = queue_turn(1, CATCH_UP_ID, HEALTH_PASSING);
    assert_false(starts_within(&run, SECONDS(1) / 2));
    run.report.owner = 0;
    run.report.queued = run.report.running = false;
    assert_true(starts_within(&run, SECONDS(2)));
    assert_int_equal(run.query.request.owner, 0);
}

TEST(only_a_catch_up_drops_a_queued_turn_when_its_instance_returns_to_discovery)
{
    for (int is_catch_up = 0; is_catch_up < 2; is_catch_up++)
        for (int was_failing = 0; was_failing < 2; was_failing++) {
            uint64_t id = is_catch_up ? CATCH_UP_ID : 1;
            SCOPED(scripted_fini)
            struct scripted run = queue_turn(id, id, was_failing ? HEALTH_FAILING : HEALTH_PASSING);
            assert_false(starts_within(&run, SECONDS(1)));
            assert_int_equal(run.rollout.status, ROLLOUT_AWAITS_QUEUE);
            set_state(&run, HEALTH_PASSING);
            assert_false(starts_within(&run, SECONDS(1)));
            assert_int_equal(rollout_has_ended(&run.rollout), is_catch_up && was_failing);
        }
}
