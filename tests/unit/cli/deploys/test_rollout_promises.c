/* Checks the promises of rollout.h in thousands of random scenarios, and that a good release is not
 * stopped needlessly. To search further, set ROLLOUT_SEEDS to the number of scenarios, and
 * ROLLOUT_SEED to the first seed. ROLLOUT_SEED alone runs a single scenario. */
#include "rollout_world.h"
#include "unit_test.h"

#include <inttypes.h>
#include <stdlib.h>

enum { SEEDS = 5000 };

enum rival { NO_RIVAL, RETRY, OVERLAPPING, DISJOINT, RIVALS };
enum incident {
    AGENT_RESTARTS,
    FINISHED_ONE_LEAVES,
    LAST_ONE_CRASHES,
    CHECK_FAILS_ONCE,
    SPARE_ONE_BREAKS, /* the machine that is not selected */
    SOME_REJECT_RELEASE,
    NO_INCIDENT
};

struct scenario {
    enum rival rival;
    enum incident incident;
    uint64_t incident_at;
    size_t drained; /* machines in maintenance */
    bool may_stop;  /* something has happened that leaves the outcome of a turn unknown */
};

static const char *violation;            /* the first one in the current scenario */
static size_t batch_limits[PIPELINES];   /* of the current batch */
static size_t full_batches, tight_turns; /* in all scenarios */

static void require(bool condition, const char *promise)
{
    if (!condition && !violation)
        violation = promise;
}

/* --- the promises --- */

/* News takes time, so only failures from before the previous step can be required to count. */
static void check_no_failure_before(const struct pipeline *pipeline, uint64_t time)
{
    for (size_t i = pipeline->first; i < pipeline->end; i++)
        require(!pipeline->visits[i].failed_at || pipeline->visits[i].failed_at >= time,
                "a failure after a turn stops the rollout");
}

/* Returns when the last handler of the batches before this one succeeded, or 0. */
static uint64_t previous_step(const struct pipeline *pipeline, unsigned batch)
{
    uint64_t previous = 0;
    for (size_t i = pipeline->first; i < pipeline->end; i++)
        if (pipeline->visits[i].batch < batch && pipeline->visits[i].succeeded_at > previous)
            previous = pipeline->visits[i].succeeded_at;
    return previous;
}

static void check_batch_size(const struct world *world, const struct pipeline *pipeline)
{
    const struct rollout_options *options = &pipeline->rollout.options;
    size_t running = pipeline_count_running(pipeline), selected = 0;
    size_t *limit = &batch_limits[pipeline - world->pipelines];
    for (size_t i = pipeline->first; i < pipeline->end; i++)
        selected += world->machines[i].listed.presence == PRESENCE_ALIVE;
    if (running == 0)
        *limit = options->batch_is_percent ? selected * options->batch / 100 : options->batch;
    require(running == 0 || running < *limit, "no more than a batch is in its turn");
    full_batches += running > 0 && running + 1 == *limit;
}

static void check_min_healthy(const struct world *world, const struct pipeline *pipeline,
                              size_t index)
{
    uint64_t previous = previous_step(pipeline, pipeline->batches), healthy = 0;
    uint64_t known_until = previous ? previous : pipeline->start_at;
    if (world->machines[index].listed.state != HEALTH_PASSING)
        return;
    for (size_t i = 0; i < world->count; i++) {
        const struct visit *visit = &pipeline->visits[i];
        uint64_t unwell_since = world->machines[i].unwell_since;
        healthy += i != index && (!visit->began_at || visit->finished_at) &&
                   (!unwell_since || unwell_since >= known_until);
    }
    require(healthy >= pipeline->rollout.options.min_healthy, "-min-healthy others are healthy");
    tight_turns += healthy > 1 && healthy == pipeline->rollout.options.min_healthy;
}

/* Called when the rollout decides to begin a turn. */
static void check_turn(struct world *world, struct pipeline *pipeline, size_t index)
{
    for (size_t i = pipeline->first; i < pipeline->end; i++)
        require(!pipeline->visits[i].has_sent_failure, "no turn begins after a failure");
    check_batch_size(world, pipeline);
    check_min_healthy(world, pipeline, index);
}

static void check_handler(struct world *world, struct pipeline *pipeline, size_t index)
{
    size_t earlier = 0, proven = 0;
    unsigned batch = pipeline->visits[index].batch;
    require(pipeline->visits[index].runs == 0, "no handler runs twice");
    for (size_t i = pipeline->first; i < pipeline->end; i++) {
        const struct machine *machine = &world->machines[i];
        const struct visit *visit = &pipeline->visits[i];
        require(!machine->handler_ends_at || machine->has_left ||
                    (visit->batch == batch && machine->deployed == pipeline),
                "no turn starts while one of another batch is running");
        require(!visit->runs || visit->succeeded_at || visit->batch == batch,
                "a turn needs a successful handler");
        earlier += visit->runs && !machine->has_left;
        proven += visit->proven_at != 0;
    }
    require(earlier == 0 || proven > 0, "the second turn waits for the first instance's checks");
    check_no_failure_before(pipeline, previous_step(pipeline, batch));
}

static void check_summary(const struct pipeline *pipeline)
{
    const struct rollout *rollout = &pipeline->rollout;
    for (size_t i = pipeline->first; i < pipeline->end; i++) {
        const struct visit *visit = &pipeline->visits[i];
        enum instance_outcome outcome = rollout_outcome(rollout, rollout->instances[i]);
        require((outcome >= OUTCOME_SKIPPED) == !visit->began_at,
                "exactly the instances that were not queried are untouched or skipped");
        require(outcome != OUTCOME_DONE || visit->proven_at, "an instance that is done is proven");
        require(!visit->has_sent_failure || outcome == OUTCOME_FAILED ||
                    rollout->status == ROLLOUT_SUPERSEDED,
                "every failed handler is listed");
    }
}

static void check_success(const struct world *world, const struct pipeline *pipeline)
{
    size_t departures = 0;
    uint64_t last_proof = 0;
    for (size_t i = pipeline->first; i < pipeline->end; i++) {
        const struct machine *machine = &world->machines[i];
        const struct visit *visit = &pipeline->visits[i];
        require(visit->runs || machine->in_maintenance ||
                    machine->listed.presence != PRESENCE_ALIVE,
                "only an unavailable instance is skipped");
        require(!visit->runs || visit->proven_at || machine->has_left,
                "success needs evidence from every instance");
        require(!visit->overwritten_at || visit->overwritten_at + LATENCY_MAX_NS >= world->now,
                "an overwritten rollout does not succeed");
        departures += visit->runs && machine->listed.presence == PRESENCE_LEFT;
        if (!machine->has_left && visit->proven_at > last_proof)
            last_proof = visit->proven_at;
    }
    require(departures <= 1, "a second departure stops the rollout");
    check_no_failure_before(pipeline, last_proof);
}

static bool must_succeed(const struct world *world, const struct pipeline *pipeline,
                         const struct scenario *scenario)
{
    const struct pipeline *first = world->pipelines;
    /* A machine can reboot before any copy of its handler's result has arrived. */
    bool is_good = pipeline->release == RELEASE_GOOD ||
                   (pipeline->release == RELEASE_REBOOTS && world->loss_percent == 0);
    if (!is_good || scenario->may_stop)
        return false;
    /* Only the last machine is healthy whatever happens. */
    if (pipeline->rollout.options.min_healthy > 1 &&
        (scenario->rival != NO_RIVAL || scenario->incident != NO_INCIDENT ||
         pipeline->rollout.options.min_healthy + scenario->drained >= world->count))
        return false;
    if (scenario->rival == OVERLAPPING && pipeline == first)
        return world->now < first[1].start_at;
    if (scenario->rival == OVERLAPPING && first[1].start_at < first->start_at + SECONDS(5))
        return false; /* Either may count as the later one. */
    return pipeline == first || scenario->rival == DISJOINT || first->release == RELEASE_GOOD ||
           first->release == RELEASE_FAILS || first->release == RELEASE_BREAKS;
}

static void check_end(const struct world *world, const struct pipeline *pipeline,
                      const struct scenario *scenario)
{
    bool has_succeeded = pipeline->rollout.status == ROLLOUT_SUCCEEDED;
    check_summary(pipeline);
    if (has_succeeded)
        check_success(world, pipeline);
    for (size_t i = pipeline->first; i < pipeline->end; i++) {
        /* If the machine dies before its new agent has answered, the failure must be detected first. */
        uint64_t limit = SECONDS(5) + (world->machines[i].down_since ? DETECTION_NS : 0);
        require(!pipeline->visits[i].interrupted_at ||
                    world->now < pipeline->visits[i].interrupted_at + limit,
                "a restart in mid-turn is reported promptly");
    }
    if (!must_succeed(world, pipeline, scenario))
        return;
    require(has_succeeded, "a good rollout succeeds");
    uint64_t turn = pipeline->handler_time + SECONDS(pipeline->release == RELEASE_GOOD ? 6 : 16);
    uint64_t trials = SECONDS(scenario->incident == NO_INCIDENT ? 60 : 90);
    require(world->now - pipeline->start_at <=
                (pipeline->batches + 1) * turn + trials + SECONDS(10),
            "lost packets cost seconds");
}

/* --- scenarios --- */

static void draw_pipeline(struct world *world, struct pipeline *pipeline)
{
    pipeline->release =
        world_draw(world, 3) == 0 ? RELEASE_GOOD : (enum release)world_draw(world, RELEASES);
    pipeline->handler_time = 1 + world_draw(world, SECONDS(8));
    pipeline->delay = world_draw(world, SECONDS(world_draw(world, 2) ? 5 : 40));
    struct rollout_options *options = &pipeline->rollout.options;
    options->timeout = SECONDS(30);
    options->batch_is_percent = world_draw(world, 3) == 0;
    options->batch = 1 + world_draw(world, options->batch_is_percent ? 100 : 4);
    if (world_draw(world, 2))
        options->min_healthy = world_draw(world, world->count);
}

/* The last machine is not selected, so that -min-healthy=1 is always met. */
static struct scenario draw_scenario(struct world *world)
{
    static const unsigned intervals_ms[] = {200, 2000, 10000, 10000, 300000};
    static const unsigned losses[] = {0, 1, 10, 20};
    struct pipeline *first = world->pipelines, *second = first + 1;
    struct scenario scenario = {.rival = (enum rival)world_draw(world, RIVALS)};
    scenario.incident =
        world_draw(world, 2) ? NO_INCIDENT : (enum incident)world_draw(world, NO_INCIDENT);
    scenario.incident_at = world->now + world_draw(world, SECONDS(60));
    world->check_interval = intervals_ms[world_draw(world, 5)] * NANOSECONDS_PER_MS;
    world->threshold = (uint16_t)(1 + world_draw(world, 3));
    world->loss_percent = losses[world_draw(world, 4)];
    world->keeps_schedule = world_draw(world, 3) == 0;
    draw_pipeline(world, first);
    draw_pipeline(world, second);
    first->end = second->end = world->count - 1;
    if (scenario.rival == DISJOINT)
        first->end = second->first = first->end / 2;
    else if (first->end > 2 && world_draw(world, 4) == 0)
        scenario.drained = 1;
    if (scenario.drained)
        world->machines[world_draw(world, first->end)].in_maintenance = true;
    if (scenario.rival >= OVERLAPPING)
        second->start_at =
            first->start_at + world_draw(world, SECONDS(world_draw(world, 4) ? 60 : 1));
    return scenario;
}

/* An instance may fail just after the last report before its batch. */
static bool is_due_soon(const struct world *world, size_t index)
{
    const struct rollout *rollout = &world->pipelines[0].rollout;
    size_t size = rollout->options.batch;
    if (rollout->options.batch_is_percent)
        size = size * world->count / 100 + 1;
    return rollout->turns + rollout->batch.vacancies + 1 + size > index;
}

static void cause_incident(struct world *world, struct scenario *scenario)
{
    size_t index = scenario->incident == LAST_ONE_CRASHES
                       ? world->count - 2
                       : (size_t)world_draw(world, world->count - 1);
    struct machine *machine = &world->machines[index];
    const struct visit *visit = &world->pipelines[0].visits[index];
    switch (scenario->incident) {
    case AGENT_RESTARTS:
        if (!machine->down_since && (!machine->is_drained || machine->handler_ends_at))
            world_restart_agent(world, machine);
        scenario->may_stop =
            scenario->rival != NO_RIVAL || visit->runs > 0 || is_due_soon(world, index);
        break;
    case FINISHED_ONE_LEAVES:
        machine->has_left |= visit->finished_at && !visit->failed_at && scenario->rival == NO_RIVAL;
        break;
    case LAST_ONE_CRASHES:
        world_power_off(world, machine, SECONDS(10000));
        scenario->may_stop = scenario->rival != NO_RIVAL || is_due_soon(world, index);
        break;
    case CHECK_FAILS_ONCE:
        machine->fails_once = world->threshold > 1;
        break;
    case SPARE_ONE_BREAKS:
        world->machines[world->count - 1].is_broken = scenario->may_stop = true;
        break;
    case SOME_REJECT_RELEASE:
        for (size_t i = 1; i < world->count; i++)
            world->machines[i].rejects_release =
                !world->machines[i].deployed && world_draw(world, 2);
        scenario->may_stop = true;
        break;
    case NO_INCIDENT:
        break;
    }
}

static void run_scenario(uint64_t seed, size_t *endings)
{
    SCOPED(world_free) struct world *world = world_new(seed, (size_t)(3 + seed % 5));
    struct scenario scenario = draw_scenario(world);
    struct pipeline *first = world->pipelines, *second = first + 1;
    world->before_turn = check_turn;
    world->before_handler = check_handler;
    while (!violation && (!first->ended_at || (second->start_at && !second->ended_at))) {
        if (world->now >= scenario.incident_at && world->now < scenario.incident_at + world->tick)
            cause_incident(world, &scenario);
        world_step(world);
        for (const struct pipeline *pipeline = first; pipeline <= second; pipeline++)
            if (pipeline->ended_at == world->now) {
                check_end(world, pipeline, &scenario);
                endings[pipeline->rollout.status]++;
            }
        if (scenario.rival == RETRY && first->ended_at == world->now)
            second->start_at = world->now + world_draw(world, SECONDS(3));
        require(world->now < SECONDS(2000), "a rollout ends");
    }
    if (violation)
        print_error("ROLLOUT_SEED=%" PRIu64
                    " breaks \"%s\" (releases %d and %d, statuses %d and %d, rival "
                    "%d, incident %d, loss %u%%)\n",
                    seed, violation, first->release, second->release, first->rollout.status,
                    second->rollout.status, scenario.rival, scenario.incident, world->loss_percent);
}

TEST(promises_hold_under_random_faults)
{
    static const enum rollout_status expected[] = {
        ROLLOUT_SUCCEEDED,       ROLLOUT_SUPERSEDED,     ROLLOUT_OTHER_TURN_HANGS,
        ROLLOUT_NO_RESPONSE,     ROLLOUT_HANDLER_FAILED, ROLLOUT_LOST_IN_TURN,
        ROLLOUT_AGENT_RESTARTED, ROLLOUT_NOT_RECOVERED,  ROLLOUT_FAILED_LATER,
        ROLLOUT_DOWN_LATER,      ROLLOUT_REBOOTED_LATER, ROLLOUT_RESTARTED_LATER,
        ROLLOUT_DEPARTED,        ROLLOUT_TOO_FEW_HEALTHY};
    const char *wanted = getenv("ROLLOUT_SEEDS"), *start = getenv("ROLLOUT_SEED");
    uint64_t first = start ? strtoull(start, NULL, 10) : 1;
    uint64_t seeds = wanted ? strtoull(wanted, NULL, 10) : start ? 1 : SEEDS;
    size_t endings[ROLLOUT_DEPARTED + 1] = {}, violations = 0;
    for (uint64_t i = 0; i < seeds; i++) {
        violation = NULL;
        run_scenario(first + i, endings);
        violations += violation != NULL;
    }
    assert_int_equal(violations, 0);
    if (start)
        return;
    assert_true(full_batches > 0 && tight_turns > 0);
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++)
        assert_true(endings[expected[i]] > 0); /* or the scenarios have lost their faults */
}
