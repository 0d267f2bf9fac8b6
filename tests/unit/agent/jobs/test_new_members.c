/* What a member may conclude when it has just started, or has missed part of the cluster's life. It
 * must neither start a second runner, nor wait for one that cannot exist. */
#include "job_world.h"

#include "election.h"

#include <stdio.h>

#include "unit_test.h"

static void start(uint64_t seed, size_t pods, const char *query, uint64_t stop_time)
{
    world_start((struct world_options){
        .seed = seed, .pods = pods, .jobs = 1, .query = query, .stop_time = stop_time});
}

static struct pod *runner_after(uint64_t duration)
{
    world_run(duration);
    world_assert_all_jobs_run();
    return world_runner(0)->pod;
}

static void remove_pod(struct pod *pod)
{
    pod_delete(pod);
    while (pod->jobs)
        world_run(MILLISECONDS(100));
}

static void join(struct pod *pod, const struct pod *peer)
{
    char address[ENDPOINT_TEXT_SIZE];
    host_join(world.network, pod->host, endpoint_text(&peer->host->endpoint, address));
}

/* --- no needless wait --- */

TEST(a_claim_counts_even_if_the_clients_connect_only_after_its_member_has_left)
{
    start(1, 1, "stop_timeout=30s", 0);
    struct pod *newcomer = pod_add();
    pod_stop_workers(newcomer, SECONDS(10));
    world_run(SECONDS(1));
    remove_pod(&world.pods[0]);
    assert_ptr_equal(runner_after(SECONDS(12)), newcomer);
    world_end();
}

TEST(a_member_that_has_been_suspected_since_its_start_does_not_pass_for_a_crashed_one)
{
    start(1, 1, "stop_timeout=30s", 0);
    struct pod *newcomer = pod_add();
    pod_stop_workers(newcomer, SECONDS(10));
    world_run(SECONDS(1));
    pod_hang_agent(newcomer, SECONDS(3));
    world_run(SECONDS(5));
    assert_true(host_logged(newcomer->host, "Refuting a suspect message"));
    remove_pod(&world.pods[0]);
    assert_ptr_equal(runner_after(SECONDS(8)), newcomer);
    world_end();
}

TEST(a_member_whose_service_turns_healthy_before_its_join_is_still_new)
{
    start(1, 1, "stop_timeout=30s", 0);
    world.options.has_service = true;
    struct pod *newcomer = pod_add();
    world_run(SECONDS(1));
    remove_pod(&world.pods[0]);
    assert_ptr_equal(runner_after(SECONDS(5)), newcomer);
    world_end();
}

TEST(a_name_that_returns_after_a_leave_does_not_wait_but_after_a_crash_it_does)
{
    for (int crashes = 0; crashes < 2; crashes++) {
        start(1, 2, "stop_timeout=30s", 0);
        struct pod *runner = world_runner(0)->pod, *standby = &world.pods[1 - runner->host->number];
        if (crashes)
            pod_kill_agent(standby, SECONDS(1));
        else
            pod_restart_agent_gracefully(standby);
        world_run(SECONDS(6));
        remove_pod(runner);
        world_run(SECONDS(5));
        assert_int_equal(world.runners[0], !crashes);
        assert_ptr_equal(runner_after(SECONDS(25)), standby);
        world_end();
    }
}

TEST(a_leave_soon_after_a_crash_does_not_cut_the_wait_short)
{
    start(1, 2, "stop_timeout=30s", 0);
    struct pod *runner = world_runner(0)->pod, *standby = &world.pods[1 - runner->host->number];
    pod_kill_agent(standby, SECONDS(1));
    world_run(SECONDS(4));
    pod_restart_agent_gracefully(standby);
    world_run(SECONDS(8));
    remove_pod(runner);
    world_run(SECONDS(15));
    assert_int_equal(world.runners[0], 0);
    assert_ptr_equal(runner_after(SECONDS(45)), standby);
    world_end();
}

TEST(a_member_that_has_to_wait_holds_up_none_whose_wait_ends_sooner)
{
    start(1, 3, "stop_timeout=30s", 0);
    struct pod *first = &world.pods[0], *last = &world.pods[1];
    for (size_t i = 0; i < 3; i++)
        pod_stop_workers(&world.pods[i], i < 2 ? SECONDS(10) : FOREVER);
    world_run(SECONDS(8));
    pod_kill_agent(first, 0);
    world_run(SECONDS(1));
    pod_stop_workers(last, SECONDS(21));
    world_run(SECONDS(19));
    pod_kill_agent(last, 0);
    assert_ptr_equal(runner_after(SECONDS(13)), first);
    world_end();
}

TEST(a_new_member_does_not_hold_up_one_that_waits_after_a_crash)
{
    start(1, 2, "stop_timeout=30s", 0);
    struct pod *crashed = &world.pods[0];
    pod_stop_workers(&world.pods[1], FOREVER);
    runner_after(SECONDS(10));
    pod_kill_agent(crashed, 0);
    world_run(SECONDS(20));
    pod_add();
    runner_after(SECONDS(15));
    world_end();
}

/* --- no second runner --- */

/* Only the first three pods are candidates. The others keep the gossip busy. */
static struct pod *other_candidate(const struct pod *first, const struct pod *second)
{
    struct pod *pod = world.pods;
    while (pod == first || pod == second)
        pod++;
    return pod;
}

TEST(a_standby_that_was_declared_failed_learns_where_the_job_has_moved)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        start(seed, 3, "", 0);
        while (world.pod_count < 8)
            pod_stop_workers(pod_add(), FOREVER);
        struct pod *first = world_runner(0)->pod;
        pod_set_maintenance(first, true);
        struct pod *second = runner_after(SECONDS(10)), *third = other_candidate(first, second);
        pod_set_maintenance(first, false);
        assert_ptr_equal(runner_after(SECONDS(10)), first);
        pod_hang_agent(second, FOREVER);
        while (host_sees(first->host, second->name) != STATUS_FAILED ||
               host_sees(third->host, second->name) != STATUS_FAILED)
            world_run(MILLISECONDS(100));
        pod_set_maintenance(first, true);
        assert_ptr_equal(runner_after(SECONDS(5)), third);
        world.options.stop_time = MILLISECONDS(4900);
        pod_hang_agent(second, 0);
        for (int step = 0; step < 12; step++) {
            pod_set_tag(first, "step", step % 2 ? "odd" : "even");
            world_run(MILLISECONDS(500));
        }
        assert_ptr_equal(runner_after(SECONDS(10)), second);
        world_end();
    }
}

/* The newcomers have met each other first, so neither is alone when it reaches the cluster. */
TEST(members_that_join_while_the_runner_is_suspect_list_it)
{
    start(1, 2, "", 0);
    struct pod *runner = world_runner(0)->pod, *peer = &world.pods[1 - runner->host->number];
    world.network->stale_names = &peer->host->endpoint; /* DNS lists no pod for now */
    world.network->stale_name_count = 0;
    struct pod *first = pod_add(), *second = pod_add();
    join(first, second);
    pod_hang_agent(runner, SECONDS(3));
    while (!host_logged(peer->host, "Suspect"))
        world_run(MILLISECONDS(20));
    assert_int_equal(host_sees(first->host, runner->name), STATUS_NONE);
    join(first, peer);
    world_run(MILLISECONDS(100));
    assert_int_equal(host_sees(first->host, runner->name), STATUS_ALIVE);
    runner_after(SECONDS(30));
    world_end();
}

/* --- a wait is explained --- */

TEST(a_job_that_has_no_runner_for_long_says_so_once_and_an_ordinary_failover_does_not)
{
    start(1, 2, "", 0);
    pod_kill_agent(world_runner(0)->pod, FOREVER);
    struct pod *pod = runner_after(SECONDS(30));
    assert_int_equal(pod->warnings, 0);
    world_end();

    start(1, 1, "stop_timeout=30s", 0);
    pod = &world.pods[0];
    assert_int_equal(pod->warnings, 1);
    assert_false(pod->workers[1].clients[0].has_no_runner);
    pod_kill_agent(pod, 0);
    world_run(SECONDS(20));
    assert_true(pod->workers[1].clients[0].has_no_runner);
    assert_non_null(strstr(local_jobs_warnings(pod->jobs).pairs[0].value, "has just started"));
    runner_after(SECONDS(15));
    assert_int_equal(pod->warnings, 2);
    assert_int_equal(local_jobs_warnings(pod->jobs).count, 0);
    world_end();
}

TEST(a_job_that_waits_in_a_new_cluster_shows_in_the_tags)
{
    world_start(
        (struct world_options){.seed = 1, .pods = 0, .jobs = 0, .query = "stop_timeout=30s"});
    world.options.jobs = 1;
    pod_stop_workers(pod_add(), SECONDS(3));
    pod_stop_workers(pod_add(), SECONDS(3));
    world_run(SECONDS(5));
    for (size_t i = 0; i < 2; i++)
        assert_string_equal(text_map_find(&world.pods[i].tags, span_text("job:shard-0")),
                            "stopped:waiting");
    runner_after(SECONDS(30));
    world_end();
}

TEST(a_member_that_waits_while_another_one_runs_the_job_gives_no_warning)
{
    start(1, 1, "stop_timeout=30s", 0);
    world.options.query = "stop_timeout=30s&tag=role=db";
    struct pod *pod = pod_add();
    world_run(SECONDS(40));
    assert_int_equal(pod->warnings, 0);
    assert_false(pod->workers[0].clients[0].has_no_runner);
    world_end();
}
