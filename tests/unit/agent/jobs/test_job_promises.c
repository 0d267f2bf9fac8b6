/* The promises about jobs in docs/guarantees.md, under random faults. The world checks after every
 * start that no other client is working, and each scenario ends with one runner for every job.
 *
 * JOB_SEEDS sets the number of scenarios, and JOB_SEED the first one. */
#include "job_world.h"

#include <stdlib.h>

#include "unit_test.h"

enum { FAULTS = 25, JOBS = 4, PODS_MAX = 6 };

static uint64_t below(uint64_t bound)
{
    return random_below(&world.network->random, bound);
}

/* Mostly near the protocol's timers, and sometimes long enough for a member to be declared failed. */
static uint64_t random_duration(void)
{
    static const uint64_t bounds[] = {SECONDS(1), SECONDS(4), SECONDS(8), SECONDS(25)};
    return below(bounds[below(4)]);
}

static bool is_serving(const struct pod *pod)
{
    bool hangs = pod->resumes_at > world.network->now + world.options.cpu_wait;
    return pod->jobs && !hangs && !pod->is_deleted && !pod->is_shutting_down &&
           serf_member_list_state(pod->host->serf) != MEMBER_LIST_NOT_JOINED;
}

static size_t count_serving(void)
{
    size_t count = 0;
    for (size_t i = 0; i < world.pod_count; i++)
        count += is_serving(&world.pods[i]);
    return count;
}

/* Prefers a runner's pod. */
static struct pod *pick_victim(void)
{
    while (count_serving() == 0)
        world_run(SECONDS(1));
    const struct client *runner = world_runner(below(JOBS));
    struct pod *pod = runner && below(3) > 0 ? runner->pod : NULL;
    while (!pod || !is_serving(pod))
        pod = &world.pods[below(world.pod_count)];
    return pod;
}

static void disturb_process(struct pod *pod)
{
    switch (below(8)) {
    case 0:
        pod_kill_worker(pod, below(WORKERS), random_duration());
        break;
    case 1:
        pod_stop_workers(pod, random_duration());
        break;
    case 2:
        pod_restart_agent_gracefully(pod);
        break;
    case 3:
        pod_set_maintenance(pod, below(2) == 0);
        break;
    case 4:
    case 5:
        pod_hang_agent(pod, random_duration());
        break;
    default:
        pod_kill_agent(pod, random_duration());
    }
}

static void scale_or_disturb(void)
{
    struct pod *pod = pick_victim();
    uint64_t choice = below(8);
    if (count_serving() < 3 || (choice < 2 && count_serving() < PODS_MAX))
        pod_stop_workers(pod_add(), random_duration()); /* they start after their sidecar */
    else if (choice < 3)
        pod_delete(pod);
    else
        disturb_process(pod);
}

static void cut_random_links(void)
{
    uint64_t side = below(1U << world.pod_count);
    bool is_split = below(2) == 0;
    for (size_t from = 0; from < world.pod_count; from++)
        for (size_t to = 0; to < world.pod_count; to++) {
            bool is_cut = is_split ? (side >> from & 1) != (side >> to & 1) : below(3) == 0;
            world.network->links[from][to] =
                (struct link_rule){.packets_lost = is_cut, .streams_lost = is_cut};
        }
}

static void partition_or_disturb(void)
{
    struct pod *pod = pick_victim();
    uint64_t choice = below(8);
    if (choice < 3)
        network_heal(world.network);
    if (choice == 2)
        pod_isolate(pod);
    else if (choice == 3)
        cut_random_links();
    else if (choice > 3)
        disturb_process(pod);
}

static uint64_t setting(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);
    return text ? strtoull(text, NULL, 10) : otherwise;
}

/* The queries have stop timeouts of 5 and 15 seconds, and most clients use all of theirs. In every
 * seventh scenario, all agents are starved of CPU. */
static void run_scenarios(size_t pods, const char *const queries[2], void (*fault)(void))
{
    uint64_t first = setting("JOB_SEED", 1), count = setting("JOB_SEEDS", 20);
    for (uint64_t seed = first; seed < first + count; seed++) {
        bool is_slow = seed % 3 == 0;
        uint64_t stop_timeout = is_slow ? SECONDS(15) : SECONDS(5);
        world_start((struct world_options){
            .seed = seed,
            .pods = pods,
            .jobs = JOBS,
            .query = queries[is_slow],
            .stop_time = seed % 5 == 0 ? MILLISECONDS(100) : stop_timeout - MILLISECONDS(100),
            .closes_on_silence = seed % 2 == 0});
        world.options.cpu_wait = seed % 7 == 0 ? MILLISECONDS(500) : 0;
        for (int i = 0; i < FAULTS; i++) {
            fault();
            world_run(random_duration());
        }
        network_heal(world.network);
        world.options.cpu_wait = 0;
        world_run(SECONDS(180));
        world_assert_all_jobs_run();
        world_end();
    }
}

TEST(runners_never_overlap_through_scaling_and_the_faults_of_workers_and_agents)
{
    run_scenarios(3, (const char *const[]){"", "stop_timeout=15s"}, scale_or_disturb);
}

TEST(with_alive_runners_never_overlap_in_a_partition_either)
{
    run_scenarios(5, (const char *const[]){"alive=3", "alive=3&stop_timeout=15s"},
                  partition_or_disturb);
}
