/* Injects false and missing resets, to test the checker that looks for them. */
#include "unit_test.h"

#include "simulation_internal.h"
#include "swim_metrics.h"

enum { MEMBERS = 3, ISOLATED = 2 };

static void run_for(struct simulation *simulation, uint64_t seconds)
{
    uint64_t end = simulation->now + seconds * NANOSECONDS_PER_S;
    while (simulation_step(simulation, end))
        ;
}

/* Returns a cluster whose last member has been isolated for a minute. */
static struct simulation *partitioned_cluster(void)
{
    struct simulation_config config = {
        .member_count = MEMBERS, .seed = 1, .link = {.delay_min = 100000, .delay_max = 500000}};
    serf_config_init(&config.profiles[0], swim_config_lan);
    config.profiles[0].coalesce_period = config.profiles[0].quiescent_period = 0;
    config.bounds = bounds_for(&config.profiles[0], MEMBERS, config.link.delay_max);
    struct simulation *simulation = simulation_new(&config);
    simulation->resets = resets_new(MEMBERS);
    const struct span seed = span_text("10.0.0.1");
    for (uint32_t member = 0; member < MEMBERS; member++) {
        simulation_start(simulation, member, false);
        simulation_join(simulation, member, &seed, 1, JOIN_MODE_ONCE);
    }
    run_for(simulation, 10);
    links_set_group(&simulation->links, (const uint8_t[]){1, 1, 0}, 1);
    links_set_group(&simulation->links, (const uint8_t[]){0, 0, 1}, 2);
    simulation_update_health(simulation);
    run_for(simulation, 60);
    assert_false(simulation->checker->violation.found);
    return simulation;
}

static void inject_reset(struct simulation *simulation, uint32_t member)
{
    ((struct swim_metrics *)serf_swim_metrics(simulation->machines[member].serf))->own_deaths++;
    resets_check(simulation, member);
}

TEST(a_reset_is_a_violation_only_in_the_majority)
{
    for (uint32_t member = 0; member < MEMBERS; member++) {
        struct simulation *simulation = partitioned_cluster();
        inject_reset(simulation, member);
        assert_int_equal(simulation->checker->violation.found, member != ISOLATED);
        simulation_free(simulation);
    }
}

TEST(an_isolated_member_that_returns_without_a_reset_is_a_violation)
{
    for (int is_reset = 0; is_reset < 2; is_reset++) {
        struct simulation *simulation = partitioned_cluster();
        resets_member_event(simulation, 0, MEMBER_EVENT_JOIN, ISOLATED);
        if (is_reset)
            inject_reset(simulation, ISOLATED);
        resets_finish(simulation);
        assert_int_equal(simulation->checker->violation.found, !is_reset);
        simulation_free(simulation);
    }
}
