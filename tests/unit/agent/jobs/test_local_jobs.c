/* Single situations for the jobs of HTTP clients. The world fails any test in which runners overlap. */
#include "job_world.h"

#include "election.h"
#include "job_health.h"

#include <stdio.h>

#include "unit_test.h"

/* Starts pods with one job, whose clients need almost all of the default stop timeout. Returns the
 * runner's pod. */
static struct pod *start(size_t pods, const char *query)
{
    world_start((struct world_options){
        .seed = 1, .pods = pods, .jobs = 1, .query = query, .stop_time = MILLISECONDS(4900)});
    return world_runner(0)->pod;
}

static void start_shards(size_t pods, const char *query)
{
    world_start((struct world_options){
        .seed = 1, .pods = pods, .jobs = JOBS_MAX, .query = query, .stop_time = SECONDS(1)});
}

static struct pod *runner_after(uint64_t duration)
{
    world_run(duration);
    world_assert_all_jobs_run();
    return world_runner(0)->pod;
}

static void assert_spread_over(size_t pods)
{
    size_t counts[HOSTS_MAX] = {}, busy = 0;
    runner_after(SECONDS(15));
    for (size_t job = 0; job < JOBS_MAX; job++)
        busy += counts[world_runner(job)->pod->host->number]++ == 0;
    assert_int_equal(busy, pods);
}

TEST(shards_spread_over_replicas_that_scale_and_each_move_takes_little_more_than_the_delay)
{
    start_shards(3, "");
    assert_spread_over(3);
    pod_add();
    pod_add();
    assert_spread_over(5);
    for (size_t i = 0; i < 3; i++)
        pod_delete(&world.pods[i]);
    assert_spread_over(2);
    assert_in_range(world.longest_vacancy, SECONDS(1), SECONDS(3));
    world_end();
}

TEST(a_rollout_does_not_wait_for_the_stop_timeout_even_after_an_earlier_crash)
{
    start_shards(2, "stop_timeout=30s");
    pod_kill_agent(&world.pods[1], FOREVER);
    runner_after(SECONDS(60));
    world.longest_vacancy = 0;
    pod_add();
    world_run(SECONDS(1));
    pod_delete(&world.pods[0]);
    assert_spread_over(1);
    assert_in_range(world.longest_vacancy, SECONDS(1), SECONDS(3));
    world_end();
}

TEST(when_a_worker_is_killed_the_next_one_on_its_member_starts_at_once)
{
    struct pod *pod = start(3, "alive=2");
    pod_kill_worker(pod, 0, FOREVER);
    assert_ptr_equal(runner_after(MILLISECONDS(100)), pod);
    assert_int_equal(pod->starts, 2);
    world_end();
}

TEST(a_runner_gets_two_heartbeats_a_second)
{
    start(1, "");
    world_runner(0)->heartbeats = 0;
    world_run(SECONDS(10));
    assert_int_equal(world_runner(0)->heartbeats, 20);
    world_end();
}

TEST(a_lone_agent_that_restarts_waits_for_the_runner_of_its_previous_instance)
{
    struct pod *pod = start(1, "");
    pod_kill_agent(pod, 0);
    runner_after(SECONDS(20));
    assert_int_equal(pod->starts, 2);
    world_end();
}

TEST(a_members_first_client_waits_for_a_claim_that_vanished_just_before_it_came)
{
    struct pod *pod = start(1, ""), *other = pod_add();
    pod_stop_workers(other, SECONDS(21));
    world_run(SECONDS(20));
    pod_stop_workers(pod, FOREVER);
    pod_kill_agent(pod, 0);
    assert_ptr_equal(runner_after(SECONDS(10)), other);
    world_end();
}

TEST(a_claim_that_vanishes_delays_no_other_job)
{
    start_shards(1, "");
    struct pod *bystander = pod_add(), *newcomer = pod_add();
    pod_stop_workers(bystander, FOREVER);
    pod_stop_workers(newcomer, SECONDS(22));
    assert_true(text_map_set(&bystander->tags, span_text("job:other"), span_text("running:60")));
    pod_set_maintenance(bystander, false); /* which publishes its tags */
    world_run(SECONDS(20));
    pod_kill_agent(bystander, 0);
    assert_spread_over(2);
    assert_in_range(world.longest_vacancy, SECONDS(1), SECONDS(3));
    world_end();
}

TEST(a_standby_that_has_restarted_does_not_hold_up_a_runner_whose_workers_are_replaced)
{
    struct pod *pod = start(2, "stop_timeout=30s");
    pod_kill_agent(&world.pods[1 - pod->host->number], 0);
    world_run(SECONDS(2));
    pod_stop_workers(pod, SECONDS(6));
    assert_ptr_equal(runner_after(SECONDS(9)), pod);
    world_end();
}

TEST(a_newcomer_waits_for_a_runner_whose_claim_vanished_before_it_joined)
{
    start_shards(2, "stop_timeout=20s");
    world.options.stop_time = SECONDS(19);
    pod_kill_agent(&world.pods[0], 0);
    world_run(SECONDS(3));
    pod_add();
    world_run(SECONDS(40));
    assert_spread_over(3);
    world_end();
}

/* Joins `pod` to `peer` at once, whatever its own attempts are waiting for. */
static void join(struct pod *pod, const struct pod *peer)
{
    char address[32];
    snprintf(address, sizeof address, "10.0.0.%u", (unsigned)peer->host->number + 1);
    host_join(world.network, pod->host, address);
}

static void show_state(struct pod *pod, const char *value)
{
    assert_true(text_map_set(&pod->tags, span_text("job:shard-0"), span_text(value)));
    pod_set_maintenance(pod, false); /* which publishes its tags */
}

TEST(a_restarted_agent_does_not_pass_for_new_because_its_first_peer_is_a_newcomer)
{
    struct pod *pod = start(2, ""), *witness = &world.pods[1 - pod->host->number];
    pod_stop_workers(witness, FOREVER);
    world_run(SECONDS(5));
    pod_kill_agent(pod, 0);
    struct pod *newcomer = pod_add();
    pod_isolate(witness);
    pod_stop_workers(newcomer, FOREVER);
    show_state(newcomer, "running:5");
    world_run(MILLISECONDS(100));
    join(pod, newcomer);
    world_run(MILLISECONDS(500));
    network_heal(world.network);
    join(pod, witness);
    show_state(newcomer, "stopped");
    assert_ptr_equal(runner_after(SECONDS(20)), pod);
    assert_int_equal(pod->starts, 2);
    world_end();
}

TEST(a_new_member_need_not_see_the_claim_for_long_to_be_spared_the_stop_timeout)
{
    struct pod *pod = start(1, "stop_timeout=30s"), *newcomer = pod_add();
    world.options.stop_time = 0;
    world_run(MILLISECONDS(500));
    pod_delete(pod);
    assert_ptr_equal(runner_after(SECONDS(5)), newcomer);
    world_end();
}

TEST(a_brief_stall_of_the_agent_does_not_interrupt_the_job)
{
    struct pod *pod = start(3, "alive=2");
    pod_hang_agent(pod, MILLISECONDS(2300));
    assert_ptr_equal(runner_after(SECONDS(30)), pod);
    assert_int_equal(pod->starts, 1);
    world_end();
}

TEST(an_agent_that_shuts_down_hands_its_job_over_before_it_leaves)
{
    struct pod *pod = start(3, "alive=2");
    const struct client *runner = world_runner(0);
    pod_restart_agent_gracefully(pod);
    world_run(SECONDS(4));
    assert_int_equal(runner->reason, JOB_REASON_SHUTDOWN);
    assert_int_equal(serf_state(pod->host->serf), SERF_ALIVE);
    assert_ptr_not_equal(runner_after(SECONDS(4)), pod);
    world_end();
}

TEST(a_client_that_ignores_stop_is_disconnected_and_its_job_moves)
{
    struct pod *pod = start(2, "stop_timeout=5s");
    const struct client *runner = world_runner(0);
    world.options.stop_time = FOREVER;
    world.options.allows_overlap = true;
    pod_set_maintenance(pod, true);
    world_run(SECONDS(5));
    assert_int_equal(runner->reason, JOB_REASON_MAINTENANCE);
    assert_non_null(runner->candidate);
    world_run(SECONDS(3));
    assert_null(runner->candidate);
    assert_int_equal(pod->warnings, 1);
    assert_int_equal(world.runners[0], 2);
    world_end();
}

TEST(a_job_moves_after_three_failures_of_a_single_worker_and_gets_another_try_later)
{
    struct pod *pod = start(2, "");
    pod_kill_worker(pod, 1, FOREVER);
    pod_kill_worker(pod, 2, FOREVER);
    pod->is_broken = true;
    world_run(SECONDS(2));
    assert_int_equal(pod->starts, 2);
    assert_ptr_not_equal(runner_after(SECONDS(100)), pod);
    assert_int_equal(pod->starts, 3);
    assert_string_equal(pod->tags.pairs[0].value, "failing:5");
    pod->is_broken = false;
    assert_ptr_equal(runner_after(SECONDS(40)), pod);
    world_end();
}

TEST(a_job_that_fails_on_its_only_member_keeps_its_runner_and_backs_off)
{
    struct pod *pod = start(1, "");
    pod->is_broken = true;
    world_run(SECONDS(100)); /* 1 + 2 + 4 + 8 + 16 + 30 + 30 */
    assert_int_equal(pod->starts, 8);
    assert_string_equal(pod->tags.pairs[0].value, "running:5:failing");
    world_end();
}

TEST(without_alive_each_side_of_a_partition_runs_the_job_until_it_heals)
{
    struct pod *pod = start(2, "");
    world.options.allows_overlap = true;
    pod_isolate(pod);
    world_run(SECONDS(30));
    assert_int_equal(world.runners[0], 2);
    network_heal(world.network);
    assert_ptr_equal(runner_after(SECONDS(60)), pod);
    world_end();
}

TEST(a_lone_survivor_runs_the_job_unless_alive_forbids_it)
{
    for (unsigned runs = 0; runs < 2; runs++) {
        pod_kill_agent(start(2, runs ? "" : "alive=2"), FOREVER);
        world_run(SECONDS(30));
        assert_int_equal(world.runners[0], runs);
        world_end();
    }
}

TEST(the_lease_keeps_its_margin_if_the_agent_hangs_just_before_it_expires)
{
    for (uint64_t time = SECONDS(3); time < SECONDS(5); time += MILLISECONDS(50)) {
        struct pod *pod = start(3, "alive=2");
        world_run(time * 7); /* to vary the phase of the renewals, and the successor's retries */
        pod_isolate(pod);
        host_force_leave(world.network, world.pods[(pod->host->number + 1) % 3].host,
                         pod->host->name, true); /* so that only the lease holds the others back */
        world_run(time);
        pod_hang_agent(pod, FOREVER);
        assert_ptr_not_equal(runner_after(SECONDS(30)), pod);
        assert_true(world.longest_vacancy >= ELECTION_MARGIN_NS);
        world_end();
    }
}

TEST(workers_that_return_with_other_parameters_are_elected_by_those)
{
    struct pod *pod = start(1, "");
    world.options.query = "tag=role=db&stop_timeout=20s";
    pod_stop_workers(pod, 0);
    world_run(SECONDS(10));
    assert_int_equal(pod->starts, 1);
    assert_int_equal(pod->workers[0].clients[0].reason, JOB_REASON_UNSELECTED);
    assert_string_equal(pod->tags.pairs[0].value, "standby:20");
    world_end();
}

TEST(a_member_without_clients_has_no_tag_and_no_timer)
{
    struct pod *pod = start(2, "alive=2");
    pod_stop_workers(pod, FOREVER);
    world_run(SECONDS(10));
    assert_int_equal(pod->tags.count, 0);
    world_run(SECONDS(60));
    assert_true(local_jobs_next_step(pod->jobs) == UINT64_MAX);
    world_end();
}

static void kill_runners_worker(void)
{
    struct client *runner = world_runner(0);
    for (size_t worker = 0; worker < WORKERS; worker++)
        if (runner == &runner->pod->workers[worker].clients[0])
            pod_kill_worker(runner->pod, worker, 0);
}

TEST(a_job_that_keeps_losing_its_worker_gets_a_warning_but_is_neither_slowed_nor_moved)
{
    struct pod *pod = start(2, "");
    for (unsigned deaths = 1; deaths <= 20; deaths++) {
        kill_runners_worker();
        assert_ptr_equal(runner_after(MILLISECONDS(1100)), pod);
        assert_int_equal(local_jobs_warnings(pod->jobs).count, deaths >= 5);
    }
    assert_int_equal(pod->warnings, 1);
    world_run(JOB_STABLE_NS);
    assert_int_equal(local_jobs_warnings(pod->jobs).count, 0);
    world_end();
}

TEST(a_worker_that_is_replaced_now_and_then_causes_no_warning)
{
    struct pod *pod = start(1, "");
    for (int deaths = 0; deaths < 6; deaths++) {
        world_run(JOB_STABLE_NS);
        kill_runners_worker();
    }
    assert_int_equal(pod->warnings, 0);
    world_end();
}
