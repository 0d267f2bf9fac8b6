/* Tests that a process that crashes and is restarted quickly, as under Kubernetes or systemd, is
 * not declared failed. */
#include "unit_test.h"

#include "simulation.h"

enum { MEMBERS = 50, CRASHES = 40 };

static void count_failure(void *context, uint32_t viewer, uint32_t subject, unsigned kind)
{
    uint32_t *failures = context;
    (void)viewer;
    (void)subject;
    *failures += kind == MEMBER_EVENT_FAILED;
}

static void run_for(struct simulation *simulation, uint64_t duration)
{
    uint64_t end = simulation->now + duration;
    while (simulation_step(simulation, end))
        ;
}

static struct simulation *cluster(void)
{
    struct simulation_config config = {
        .member_count = MEMBERS, .seed = 1, .link = {.delay_min = 100000, .delay_max = 500000}};
    serf_config_init(&config.profiles[0], swim_config_lan);
    config.profiles[0].coalesce_period = config.profiles[0].quiescent_period = 0;
    config.profiles[0].swim.compress = false;
    config.bounds = bounds_for(&config.profiles[0], MEMBERS, config.link.delay_max);
    struct simulation *simulation = simulation_new(&config);
    struct span service = span_text("serf");
    for (uint32_t member = 0; member < MEMBERS; member++) {
        simulation_start(simulation, member, false);
        simulation_join(simulation, member, &service, 1, JOIN_MODE_WATCH);
    }
    run_for(simulation, 60 * NANOSECONDS_PER_S);
    return simulation;
}

TEST(process_restarted_within_a_second_is_not_declared_failed)
{
    struct simulation *simulation = cluster();
    uint32_t failures = 0;
    simulation->reported = count_failure;
    simulation->context = &failures;
    for (uint32_t i = 0; i < CRASHES; i++) {
        uint32_t member = simulation_any_up(simulation);
        simulation_save_snapshot(simulation, member);
        simulation_crash(simulation, member, false);
        run_for(simulation, NANOSECONDS_PER_S);
        simulation_start(simulation, member, false);
        run_for(simulation, 20 * NANOSECONDS_PER_S);
    }
    assert_int_equal(failures, 0);
    simulation_free(simulation);
}
