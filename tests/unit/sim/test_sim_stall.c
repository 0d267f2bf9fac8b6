/* Tests stalled processes, whose network calls block, in the single-threaded and the multithreaded
 * model. */
#include "unit_test.h"

#include "simulation.h"

static const uint64_t second = NANOSECONDS_PER_S;
static uint64_t failed_at; /* when member 0 reported member 1 as failed */

static void on_reported(void *context, uint32_t viewer, uint32_t subject, unsigned kind)
{
    const struct simulation *simulation = *(struct simulation **)context;
    if (viewer == 0 && subject == 1 && kind == MEMBER_EVENT_FAILED)
        failed_at = simulation->now;
}

static void run_until(struct simulation *simulation, uint64_t end)
{
    while (simulation_step(simulation, end))
        ;
}

/* Returns a cluster of two members, of which the second vanished `suspicion` nanoseconds ago. */
static struct simulation *pair_with_vanished_peer(uint64_t suspicion, unsigned left_out)
{
    struct simulation_config config = {
        .member_count = 2, .seed = 1, .link = {.delay_min = 500000, .delay_max = 1000000}};
    serf_config_init(&config.profiles[0], swim_config_lan);
    config.profiles[0].coalesce_period = 0;
    config.profiles[0].swim.left_out = left_out;
    config.bounds = bounds_for(&config.profiles[0], 2, 1000000);
    struct simulation *simulation = simulation_new(&config);
    char text[ENDPOINT_TEXT_SIZE];
    struct endpoint first = simulation_endpoint(simulation, 0);
    struct span address = span_text(endpoint_text(&first, text));
    simulation_start(simulation, 0, false);
    simulation_start(simulation, 1, false);
    simulation_join(simulation, 1, &address, 1, JOIN_MODE_ONCE);
    run_until(simulation, 10 * second);
    assert_int_equal(view_table_status(&simulation->checker->views, 0, 1), STATUS_ALIVE);
    simulation_crash(simulation, 1, true);
    run_until(simulation, 10 * second + suspicion);
    failed_at = 0;
    return simulation;
}

TEST(datagrams_of_a_stalled_process_are_sent_when_the_stall_ends)
{
    struct simulation *simulation = pair_with_vanished_peer(0, 0);
    uint64_t sent = simulation->counts.datagrams;
    simulation_stall(simulation, 0, 8 * second, false);
    run_until(simulation, 18 * second - 1);
    assert_true(simulation->machines[0].blocked);
    assert_int_equal(simulation->counts.datagrams, sent);
    run_until(simulation, 18 * second);
    assert_false(simulation->machines[0].blocked);
    assert_true(simulation->counts.datagrams > sent);
    simulation_free(simulation);
}

TEST(single_threaded_process_declares_no_failure_while_stalled)
{
    /* The peer is suspect by then. */
    struct simulation *simulation = pair_with_vanished_peer(3 * second, 0);
    simulation->reported = on_reported;
    simulation->context = &simulation;
    simulation_stall(simulation, 0, 40 * second, false);
    run_until(simulation, 53 * second - 1);
    assert_int_equal(failed_at, 0);
    run_until(simulation, 60 * second);
    assert_true(failed_at >= 53 * second);
    simulation_free(simulation);
}

TEST(suspicions_of_a_multithreaded_process_expire_while_stalled)
{
    struct simulation *simulation = pair_with_vanished_peer(3 * second, SWIM_RULE_LAST_PING);
    simulation->reported = on_reported;
    simulation->context = &simulation;
    simulation_stall(simulation, 0, 40 * second, true);
    run_until(simulation, 60 * second);
    assert_true(failed_at > 13 * second && failed_at < 53 * second);
    simulation_free(simulation);
}

TEST(process_can_crash_while_stalled)
{
    struct simulation *simulation = pair_with_vanished_peer(0, 0);
    simulation_stall(simulation, 0, 8 * second, false);
    run_until(simulation, 15 * second);
    assert_non_null(simulation->machines[0].held.first);
    simulation_crash(simulation, 0, false);
    assert_int_equal(simulation->stalled_count, 0);
    simulation_start(simulation, 0, false);
    run_until(simulation, 20 * second);
    assert_int_equal(simulation->stalled_count, 0);
    simulation_free(simulation);
}
