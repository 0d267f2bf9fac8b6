/* How long a runner may take to stop (job_verdict.h). The world fails any test in which runners overlap. */
#include "job_world.h"

#include "job_verdict.h"

#include "unit_test.h"

static struct client *start(enum pod_kind kind, const char *query, uint64_t stop_time)
{
    world_start((struct world_options){.seed = 1,
                                       .pods = 3,
                                       .jobs = 1,
                                       .query = query,
                                       .kind = kind,
                                       .has_service = true,
                                       .stop_time = stop_time,
                                       .allows_overlap = stop_time == FOREVER});
    return world_runner(0);
}

static void drain(struct pod *pod)
{
    pod_set_maintenance(pod, true);
}

static void drain_service(struct pod *pod)
{
    pod_set_tag(pod, "svc:web", "80:maint");
}

static void change_role(struct pod *pod)
{
    pod_set_tag(pod, "role", "db");
}

static void fail_check(struct pod *pod)
{
    pod_set_health(pod, false);
}

static void stall(struct pod *pod)
{
    pod_hang_agent(pod, MILLISECONDS(3100));
}

static void report_failure(struct pod *pod)
{
    assert_true(
        local_jobs_report_failure(pod->jobs, world_runner(0)->run, SPAN_EMPTY, world.network->now));
}

TEST(a_planned_move_waits_for_the_work_and_the_successor_starts_right_after_it)
{
    void (*const moves[])(struct pod *) = {drain, drain_service, change_role,
                                           pod_restart_agent_gracefully};
    static const char *const queries[] = {"service=web&tag=role=(web)?",
                                          "service=web&tag=role=(web)?&alive=2"};
    for (size_t i = 0; i < 4 * (sizeof moves / sizeof *moves); i++) {
        const struct client *runner =
            start(i % 2 ? POD_STICKY : POD_PLAIN, queries[i / 2 % 2], SECONDS(50));
        bool is_shutdown = moves[i / 4] == pod_restart_agent_gracefully;
        moves[i / 4](runner->pod);
        world_run(SECONDS(45));
        assert_int_equal(runner->stop_seconds, is_shutdown ? 60 : 3600);
        assert_non_null(
            strstr(text_map_find(&runner->pod->tags, span_text("job:shard-0")), ":stopping"));
        world_run(SECONDS(15));
        assert_true(world_runner(0) && world_runner(0)->pod != runner->pod);
        assert_in_range(world.longest_vacancy, 1, is_shutdown ? SECONDS(3) : SECONDS(1));
        assert_int_equal(runner->pod->warnings, 0);
        world_end();
    }
}

TEST(a_shard_finishes_its_work_before_a_newcomer_gets_it)
{
    world_start((struct world_options){
        .seed = 1, .pods = 1, .jobs = 8, .query = "", .stop_time = SECONDS(50)});
    const struct pod *newcomer = pod_add();
    world_run(SECONDS(60));
    world_assert_all_jobs_run();
    assert_true(newcomer->starts > 0);
    world_end();
}

static void assert_disconnected_between(const struct client *runner, uint64_t earliest,
                                        uint64_t latest)
{
    world_run(earliest);
    assert_non_null(runner->candidate);
    world_run(latest - earliest);
    assert_null(runner->candidate);
    world_end();
}

TEST(the_wait_has_a_bound)
{
    struct client *runner = start(POD_PLAIN, "", FOREVER);
    drain(runner->pod);
    assert_disconnected_between(runner, PLANNED_STOP_MAX_NS - SECONDS(1),
                                PLANNED_STOP_MAX_NS + SECONDS(1));
    runner = start(POD_PLAIN, "", FOREVER);
    drain(runner->pod);
    world_run(SECONDS(100));
    pod_restart_agent_gracefully(runner->pod);
    assert_disconnected_between(runner, SHUTDOWN_STOP_MAX_NS - SECONDS(1),
                                SHUTDOWN_STOP_MAX_NS + SECONDS(1));
}

TEST(a_stop_timeout_that_is_given_also_limits_a_planned_move)
{
    struct client *runner = start(POD_PLAIN, "stop_timeout=7s", FOREVER);
    drain(runner->pod);
    assert_disconnected_between(runner, SECONDS(6), SECONDS(8));
    assert_int_equal(runner->stop_seconds, 7);
}

TEST(trouble_allows_five_seconds_even_during_a_planned_move)
{
    static const struct {
        void (*begin)(struct pod *);
        uint64_t noticed_within;
    } troubles[] = {
        {fail_check, 0}, {report_failure, 0}, {stall, SECONDS(3)}, {pod_isolate, SECONDS(5)}};
    for (size_t i = 0; i < 2 * (sizeof troubles / sizeof *troubles); i++) {
        const struct client *runner = start(POD_STICKY, "service=web&alive=2", FOREVER);
        if (i % 2) {
            drain(runner->pod);
            world_run(SECONDS(30));
        }
        troubles[i / 2].begin(runner->pod);
        assert_disconnected_between(runner, SECONDS(4),
                                    SECONDS(6) + troubles[i / 2].noticed_within);
        assert_int_equal(runner->stop_seconds, 5);
    }
}

/* The other side's runner is working already, so a long wait would only prolong the overlap. */
TEST(the_runner_that_loses_when_a_partition_heals_has_five_seconds)
{
    for (enum pod_kind kind = POD_PLAIN; kind <= POD_STICKY; kind++) {
        struct pod *first = start(kind, "", FOREVER)->pod;
        pod_isolate(first);
        world_run(SECONDS(40));
        assert_int_equal(world.runners[0], 2);
        world_heal();
        const struct client *loser = NULL;
        for (int tenths = 0; !loser && tenths < 1000; tenths++) {
            world_run(MILLISECONDS(100));
            for (size_t pod = 0; pod < world.pod_count; pod++)
                for (size_t worker = 0; worker < WORKERS; worker++)
                    if (world.pods[pod].workers[worker].clients[0].stops_at != 0)
                        loser = &world.pods[pod].workers[worker].clients[0];
        }
        assert_non_null(loser);
        assert_disconnected_between(loser, SECONDS(4), SECONDS(7));
    }
}

TEST(every_job_but_a_shard_is_sticky_by_default)
{
    static const char *const shards[] = {"orders-7",      "orders_31", "orders.0",
                                         "eu:orders:007", "orders/7",  "orders 7"};
    static const char *const others[] = {"scheduler", "s3",    "sync-s3",  "7", "orders-",
                                         "orders-7b", "größ7", "7-orders", NULL};
    for (size_t i = 0; i < sizeof shards / sizeof *shards; i++)
        assert_false(job_is_sticky_by_default(shards[i]));
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        assert_true(job_is_sticky_by_default(others[i]));
}

/* --- a service that is down, under both drivers --- */

static struct client *start_with_service(enum job_driver driver, uint64_t stop_time)
{
    world_start((struct world_options){.seed = 1,
                                       .pods = 3,
                                       .jobs = 1,
                                       .query = "service=web",
                                       .kind = POD_STICKY,
                                       .driver = driver,
                                       .has_service = true,
                                       .stop_time = stop_time,
                                       .allows_overlap = stop_time == FOREVER});
    return world_runner(0);
}

TEST(a_task_finishes_if_its_service_returns_within_the_stop_timeout)
{
    for (enum job_driver driver = DRIVER_AGENT; driver <= DRIVER_SERF_RUN; driver++)
        for (uint64_t outage = MILLISECONDS(800); outage < SECONDS(5); outage += SECONDS(3)) {
            const struct client *runner = start_with_service(driver, SECONDS(30));
            for (int restart = 0; restart < 2; restart++) {
                fail_check(runner->pod);
                world_run(outage);
                pod_set_health(runner->pod, true);
                world_run(SECONDS(3));
            }
            assert_int_not_equal(runner->stops_at, 0);
            assert_true(driver == DRIVER_SERF_RUN || runner->stop_seconds > 3500);
            world_run(SECONDS(35));
            assert_false(runner->was_cut_short);
            world_assert_all_jobs_run();
            world_end();
        }
}

static void assert_cut_short_after_five_seconds(const struct client *runner)
{
    world_run(MILLISECONDS(4900));
    assert_false(runner->was_cut_short);
    world_run(SECONDS(1));
    assert_true(runner->was_cut_short);
    world_end();
}

TEST(a_service_that_stays_down_allows_five_seconds)
{
    for (enum job_driver driver = DRIVER_AGENT; driver <= DRIVER_SERF_RUN; driver++) {
        const struct client *runner = start_with_service(driver, FOREVER);
        fail_check(runner->pod);
        assert_cut_short_after_five_seconds(runner);
    }
}

TEST(a_failure_that_a_drain_of_the_service_hides_allows_five_seconds_too)
{
    for (enum job_driver driver = DRIVER_AGENT; driver <= DRIVER_SERF_RUN; driver++) {
        const struct client *runner = start_with_service(driver, FOREVER);
        drain_service(runner->pod);
        world_run(SECONDS(20));
        runner->pod->hides_failure = true;
        assert_cut_short_after_five_seconds(runner);
    }
}
