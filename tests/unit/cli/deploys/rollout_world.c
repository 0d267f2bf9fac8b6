/* The simulation behind the tests of rollouts (see rollout_world.h). */
#include "rollout_world.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#define DETECTION_NS SECONDS(6)
#define FOREVER_NS   SECONDS(100000)

struct world *world_new(uint64_t seed, size_t count)
{
    struct world *world = calloc(1, sizeof *world);
    uint8_t bytes[RANDOM_SEED_SIZE] = {0};
    assert(world && count <= MACHINES_MAX);
    memcpy(bytes, &seed, sizeof seed);
    random_init(&world->random, bytes);
    world->now = SECONDS(100);
    world->tick = 50 * NANOSECONDS_PER_MS;
    world->check_interval = SECONDS(10);
    world->threshold = 2;
    world->count = count;
    for (size_t i = 0; i < count; i++) {
        struct machine *machine = &world->machines[i];
        *machine =
            (struct machine){.boots = 1, .listed.presence = PRESENCE_ALIVE, .record.agent = 1};
        snprintf(machine->name, sizeof machine->name, "m%03u", (unsigned)(i % MACHINES_MAX));
    }
    for (struct pipeline *each = world->pipelines; each < world->pipelines + PIPELINES; each++) {
        each->rollout.options = (struct rollout_options){
            .id = random_u64(&world->random) | 1, .timeout = SECONDS(300), .min_healthy = 1};
        each->handler_time = SECONDS(5);
        each->end = count;
    }
    world->pipelines[0].start_at = world->now + SECONDS(3);
    return world;
}

void world_free(struct world **world)
{
    for (size_t i = 0; i < PIPELINES; i++)
        rollout_fini(&(*world)->pipelines[i].rollout);
    free(*world);
}

static struct visit *last_visit(struct world *world, const struct machine *machine)
{
    static struct visit none;
    none = (struct visit){0};
    return machine->deployed ? &machine->deployed->visits[machine - world->machines] : &none;
}

static void note_failure(struct world *world, const struct machine *machine)
{
    struct visit *visit = last_visit(world, machine);
    if (visit->finished_at && !visit->failed_at)
        visit->failed_at = world->now;
}

static bool is_up(const struct machine *machine)
{
    return !machine->down_since && !machine->has_left;
}

static enum health_state state_of(const struct machine *machine)
{
    if (machine->in_maintenance || machine->is_drained)
        return HEALTH_MAINTENANCE;
    return machine->passing ? HEALTH_PASSING : HEALTH_FAILING;
}

static bool is_unlucky(struct world *world)
{
    return world->loss_percent > 0 && random_below(&world->random, 100) < world->loss_percent;
}

static void send_packet(struct world *world, struct packet packet)
{
    for (int copies = is_unlucky(world) ? 0 : 1 + is_unlucky(world); copies > 0; copies--) {
        packet.arrives_at =
            world->now + (is_unlucky(world) ? random_below(&world->random, LATENCY_MAX_NS) : 0);
        assert(world->packet_count < PACKETS_MAX);
        world->packets[world->packet_count++] = packet;
    }
}

/* --- machines --- */

static void run_check(struct world *world, struct machine *machine)
{
    struct visit *visit = last_visit(world, machine);
    bool is_flaky = machine->fails_once && machine->has_result && machine->opposite_results == 0;
    bool passed = !machine->is_broken && !is_flaky;
    machine->fails_once = false;
    machine->opposite_results = passed == machine->passing ? 0 : machine->opposite_results + 1;
    if (!machine->has_result || machine->opposite_results >= (passed ? 1 : world->threshold)) {
        machine->passing = passed;
        machine->opposite_results = 0;
    }
    machine->has_result = true;
    if (!machine->passing) {
        machine->failed_at = world->now;
        note_failure(world, machine);
        if (machine->deployed && machine->deployed->release == RELEASE_CRASHES)
            machine->is_broken = false;
    }
    check_trial_count(&machine->trial, world->now, world->now, passed);
    machine->next_run =
        check_trial_next_run(&machine->trial, world->now, world->now + world->check_interval);

    uint64_t age = world->now - visit->succeeded_at;
    visit->passes = passed && visit->succeeded_at && age > 0 ? visit->passes + 1 : 0;
    if (!visit->proven_at && visit->passes >= world->threshold && age >= SECONDS(2) &&
        (age >= world->threshold * world->check_interval || age >= SECONDS(28)))
        visit->proven_at = world->now;
}

static void restart_check(struct machine *machine)
{
    machine->has_result = machine->passing = false;
    machine->next_run = 0;
}

void world_restart_agent(struct world *world, struct machine *machine)
{
    if (machine->handler_ends_at)
        last_visit(world, machine)->interrupted_at = world->now;
    else
        machine->is_drained = false;
    machine->record = (struct turn_record){.agent = machine->record.agent + 1};
    machine->has_query = machine->has_answer = false;
    machine->trial = (struct check_trial){0};
    machine->failed_at = machine->busy_until = 0;
    restart_check(machine);
}

void world_power_off(struct world *world, struct machine *machine, uint64_t duration)
{
    note_failure(world, machine);
    machine->down_since = world->now;
    machine->up_at = world->now + duration;
    machine->handler_ends_at = machine->strikes_at = 0;
}

static void send_answer(struct world *world, struct machine *machine)
{
    if (machine->has_answer)
        send_packet(world, (struct packet){.kind = PACKET_ANSWER,
                                           .pipeline = machine->deployed,
                                           .machine = machine});
}

static void start_handler(struct world *world, struct machine *machine, struct pipeline *pipeline)
{
    if (world->before_handler)
        world->before_handler(world, pipeline, (size_t)(machine - world->machines));
    last_visit(world, machine)->overwritten_at = world->now;
    machine->deployed = pipeline;
    last_visit(world, machine)->runs++;
    machine->is_drained = machine->has_query = true;
    machine->has_answer = false;
    machine->strikes_at = 0;
    machine->handler_ends_at =
        world->now + (pipeline->release == RELEASE_HANGS ? FOREVER_NS : pipeline->handler_time);
    if (machine->rejects_release) /* so that several of a batch fail together */
        machine->handler_ends_at = (world->now / SECONDS(1) + 1) * SECONDS(1);
}

static enum release release_on(const struct machine *machine, const struct pipeline *pipeline)
{
    return machine->rejects_release ? RELEASE_FAILS : pipeline->release;
}

static void end_handler(struct world *world, struct machine *machine)
{
    enum release release = release_on(machine, machine->deployed);
    machine->handler_ends_at = 0;
    machine->is_broken = release == RELEASE_FAILS;
    machine->is_drained = release == RELEASE_REBOOTS;
    machine->has_answer = machine->has_query;
    machine->strikes_at =
        world->now + (release == RELEASE_REBOOTS ? SECONDS(1) : machine->deployed->delay);
    if (release != RELEASE_FAILS) {
        last_visit(world, machine)->succeeded_at = world->now;
        machine->stamp = machine->deployed->rollout.stamp;
    }
    if (!world->keeps_schedule || !machine->passing)
        restart_check(machine);
    send_answer(world, machine);
}

static void strike(struct world *world, struct machine *machine)
{
    enum release release = machine->deployed->release;
    machine->strikes_at = 0;
    machine->is_broken |= release == RELEASE_BREAKS || release == RELEASE_CRASHES;
    machine->has_left = release == RELEASE_LEAVES;
    if (release == RELEASE_REBOOTS)
        world_power_off(world, machine, SECONDS(1 + random_below(&world->random, 12)));
    if (release == RELEASE_KILLS_MACHINE || release == RELEASE_RESETS_MACHINE)
        world_power_off(world, machine, release == RELEASE_KILLS_MACHINE ? FOREVER_NS : SECONDS(3));
}

/* On a lossy network, gossip is late, and so can skip a state. */
static void gossip(struct world *world, struct machine *machine)
{
    struct instance_view view = machine->listed;
    if (machine->has_left) {
        view.presence = PRESENCE_LEFT;
    } else if (is_up(machine)) {
        view.presence = PRESENCE_ALIVE;
        view.state = state_of(machine);
    } else if (world->now >= machine->down_since + DETECTION_NS) {
        view.presence = PRESENCE_DOWN;
    }
    if ((view.presence != machine->listed.presence || view.state != machine->listed.state) &&
        (world->loss_percent == 0 || random_below(&world->random, 6) == 0))
        machine->listed = view;
}

static void step_machine(struct world *world, struct machine *machine)
{
    if (machine->down_since && world->now >= machine->up_at) {
        machine->down_since = 0;
        machine->boots++;
        world_restart_agent(world, machine);
    }
    if (is_up(machine) && machine->handler_ends_at && world->now >= machine->handler_ends_at)
        end_handler(world, machine);
    if (is_up(machine) && machine->strikes_at && world->now >= machine->strikes_at)
        strike(world, machine);
    if (is_up(machine) && world->now >= machine->next_run)
        run_check(world, machine);
    if (is_up(machine) && state_of(machine) == HEALTH_PASSING && machine->opposite_results == 0)
        machine->unwell_since = 0;
    else if (machine->unwell_since == 0)
        machine->unwell_since = world->now;
    gossip(world, machine);
}

/* --- the protocol --- */

static bool is_busy(const struct world *world, const struct machine *machine,
                    const struct turn_request *request)
{
    return request->rollout != machine->busy_rollout && world->now < machine->busy_until;
}

static struct turn_report answer_poll(struct world *world, struct machine *machine,
                                      struct turn_request *request)
{
    if (request->yields && is_busy(world, machine, request))
        request->rank = request->trial = 0;
    if (request->rank > machine->record.rank)
        machine->busy_rollout = request->rollout;
    if (request->rollout == machine->busy_rollout)
        machine->busy_until = world->now + TURN_BUSY_NS;
    if (turn_record_poll(&machine->record, request))
        check_trial_start(&machine->trial, world->now, world->check_interval, world->threshold);
    machine->next_run = check_trial_next_run(&machine->trial, world->now, machine->next_run);
    if (request->repeat && request->rollout == machine->record.owner)
        send_answer(world, machine);
    return (struct turn_report){.agent = machine->record.agent,
                                .machine = machine->boots,
                                .rank = machine->record.rank,
                                .owner = machine->record.owner,
                                .trial = machine->record.trial,
                                .failure = machine->failed_at,
                                .state = (uint8_t)state_of(machine),
                                .running = machine->is_drained,
                                .busy = is_busy(world, machine, request),
                                .stamp = machine->stamp,
                                .machine_drained = machine->in_maintenance,
                                .passed = machine->trial.remaining == 0,
                                .doubtful = !machine->passing || machine->opposite_results > 0};
}

static void deliver(struct world *world, struct packet packet)
{
    struct machine *machine = packet.machine;
    struct rollout *rollout = &packet.pipeline->rollout;
    if (packet.kind == PACKET_REPORT) {
        rollout_reported(rollout, span_text(machine->name), packet.polled_at, &packet.report);
    } else if (packet.kind == PACKET_ANSWER) {
        struct rollout_instance *instance = rollout_awaited(rollout, span_text(machine->name));
        bool has_failed = release_on(machine, packet.pipeline) == RELEASE_FAILS;
        packet.pipeline->visits[machine - world->machines].has_sent_failure = has_failed;
        if (instance)
            rollout_answered(rollout, instance, has_failed);
    } else if (is_up(machine) && packet.kind == PACKET_POLL) {
        packet.kind = PACKET_REPORT;
        if (!machine->is_legacy)
            packet.report = answer_poll(world, machine, &packet.request);
        if (!machine->is_mute)
            send_packet(world, packet);
    } else if (is_up(machine) &&
               (packet.request.rollout == 0 ||
                turn_record_start(&machine->record, &packet.request, machine->is_drained))) {
        start_handler(world, machine, packet.pipeline);
    }
}

size_t pipeline_count_running(const struct pipeline *pipeline)
{
    size_t count = 0;
    for (size_t i = pipeline->first; i < pipeline->end; i++)
        count += pipeline->visits[i].began_at && !pipeline->visits[i].finished_at;
    return count;
}

static void note_start(struct world *world, struct pipeline *pipeline, size_t index)
{
    struct visit *visit = &pipeline->visits[index];
    if (visit->began_at)
        return;
    pipeline->batches += pipeline_count_running(pipeline) == 0;
    visit->batch = pipeline->batches;
    if (world->before_turn)
        world->before_turn(world, pipeline, index);
    visit->began_at = world->now;
}

static void step_pipeline(struct world *world, struct pipeline *pipeline)
{
    struct rollout *rollout = &pipeline->rollout;
    struct rollout_query query;
    for (size_t i = 0; i < world->count && !world->machines[i].is_absent; i++) {
        struct instance_view view = world->machines[i].listed;
        view.selected = i >= pipeline->first && i < pipeline->end;
        if (i < rollout->count)
            rollout->instances[i]->view = view;
        else if (!rollout_list(rollout, span_text(world->machines[i].name), view))
            abort();
    }
    bool has_query = rollout_advance(rollout, world->now, &query);
    world->queries += has_query;
    for (size_t i = 0; i < rollout->count; i++)
        if (rollout->instances[i]->phase >= TURN_VERIFYING && !pipeline->visits[i].finished_at)
            pipeline->visits[i].finished_at = world->now;
    for (size_t i = 0, sent = 0; has_query && sent < query.target_count; i++) {
        if (query.targets[sent] != rollout->instances[i])
            continue;
        if (query.starts_turn)
            note_start(world, pipeline, i);
        send_packet(world, (struct packet){.kind = query.starts_turn ? PACKET_START : PACKET_POLL,
                                           .pipeline = pipeline,
                                           .machine = &world->machines[i],
                                           .polled_at = world->now,
                                           .request = query.request});
        sent++;
    }
    if (rollout_has_ended(rollout))
        pipeline->ended_at = world->now;
}

void world_step(struct world *world)
{
    world->now += world->tick;
    for (size_t i = 0; i < world->count; i++)
        step_machine(world, &world->machines[i]);
    for (size_t i = 0; i < world->packet_count;) {
        struct packet packet = world->packets[i];
        if (packet.arrives_at > world->now) {
            i++;
            continue;
        }
        world->packets[i] = world->packets[--world->packet_count];
        deliver(world, packet);
    }
    for (struct pipeline *each = world->pipelines; each < world->pipelines + PIPELINES; each++)
        if (each->start_at && world->now >= each->start_at && !each->ended_at && !each->is_stalled)
            step_pipeline(world, each);
}
