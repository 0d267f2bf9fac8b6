/* A simulated machine apart from its agent: its power, its application and that one's check, and what
 * a release does to them (see rollout_world.h). */
#include "rollout_world.h"

#include <stdio.h>

static struct visit *last_visit(struct world *world, const struct machine *machine)
{
    static struct visit none;
    none = (struct visit){};
    return machine->deployed ? &machine->deployed->visits[machine - world->machines] : &none;
}

static void note_failure(struct world *world, const struct machine *machine)
{
    struct visit *visit = last_visit(world, machine);
    if (visit->finished_at && !visit->failed_at)
        visit->failed_at = world->now;
}

enum health_state machine_state(const struct machine *machine)
{
    if (machine->in_maintenance || machine->service_in_maintenance || machine->is_drained)
        return HEALTH_MAINTENANCE;
    return machine->passing && machine->agent.release_state == RELEASE_CURRENT ? HEALTH_PASSING
                                                                               : HEALTH_FAILING;
}

static void run_check(struct world *world, struct machine *machine)
{
    struct visit *visit = last_visit(world, machine);
    bool is_flaky = machine->fails_once && machine->has_result && machine->opposite_results == 0;
    bool passed = !machine->is_broken && !machine->is_overloaded && !is_flaky;
    machine->fails_once = false;
    machine->opposite_results = passed == machine->passing ? 0 : machine->opposite_results + 1;
    if (!machine->has_result || machine->opposite_results >= (passed ? 1 : world->threshold)) {
        machine->passing = passed;
        machine->opposite_results = 0;
    }
    machine->has_result = true;
    if (!machine->passing) {
        machine->failed_at = world->now;
        if (!machine->in_maintenance && !machine->service_in_maintenance)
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

void machine_restart_check(struct machine *machine)
{
    machine->has_result = machine->passing = false;
    machine->next_run = 0;
}

void world_restart_agent(struct world *world, struct machine *machine)
{
    if (machine->handler_ends_at)
        last_visit(world, machine)->interrupted_at = world->now;
    if (machine->handler == HANDLER_APPLICATION)
        machine_abort_handler(machine);
    machine->is_drained = false;
    machine->trial = (struct check_trial){};
    machine->failed_at = 0;
    machine_restart_check(machine);
    world_agent_stop(machine);
    world_agent_start(machine);
}

void world_power_off(struct world *world, struct machine *machine, uint64_t duration)
{
    if (!machine->has_left)
        note_failure(world, machine);
    machine->down_since = world->now;
    machine->up_at = world->now + duration;
    machine->handler_ends_at = machine->strikes_at = 0;
}

void world_shut_down(struct world *world, struct machine *machine)
{
    struct visit *visit = last_visit(world, machine);
    visit->has_shut_down_in_turn = !visit->finished_at;
    machine->has_left = true;
    world_power_off(world, machine, FOREVER_NS);
}

void world_power_on(struct world *world, struct machine *machine)
{
    machine->has_left = machine->in_maintenance = false;
    machine->up_at = world->now;
}

void machine_abort_handler(struct machine *machine)
{
    if (machine->handler_ends_at)
        machine->is_drained = false;
    machine->handler_ends_at = 0;
}

void machine_start_handler(struct machine *machine, const struct packet *start)
{
    struct world *world = machine->world;
    struct pipeline *pipeline = start->pipeline;
    snprintf(machine->installing, sizeof machine->installing, "%.*s", SPAN_PRINT(start->payload));
    if (world->before_handler)
        world->before_handler(world, pipeline, (size_t)(machine - world->machines));
    last_visit(world, machine)->overwritten_at = world->now;
    machine->deployed = pipeline;
    struct visit *visit = last_visit(world, machine);
    if (visit->runs++ > 0) /* The earlier run proves nothing about this one. */
        *visit =
            (struct visit){.runs = visit->runs, .began_at = visit->began_at, .batch = visit->batch};
    machine->is_drained = !machine->service_in_maintenance;
    *machine->installed = '\0';
    machine->serving_since = 0;
    machine->strikes_at = 0;
    machine->handler_ends_at =
        world->now + (pipeline->release == RELEASE_HANGS ? FOREVER_NS : pipeline->handler_time);
    if (machine->rejects_release) /* so that several of a batch fail together */
        machine->handler_ends_at = (world->now / SECONDS(1) + 1) * SECONDS(1);
}

static void end_handler(struct world *world, struct machine *machine)
{
    enum release release = machine->rejects_release ? RELEASE_FAILS : machine->deployed->release;
    machine->handler_ends_at = 0;
    machine->is_broken = release == RELEASE_FAILS;
    machine->strikes_at =
        world->now + (release == RELEASE_REBOOTS ? SECONDS(1) : machine->deployed->delay);
    if (release != RELEASE_FAILS) {
        last_visit(world, machine)->succeeded_at = world->now;
        memcpy(machine->installed, machine->installing, sizeof machine->installed);
    }
    if (!world->keeps_schedule || !machine->passing)
        machine_restart_check(machine);
    world_agent_finish_handler(machine, release == RELEASE_FAILS, release == RELEASE_REBOOTS);
}

static void strike(struct world *world, struct machine *machine)
{
    enum release release = machine->deployed->release;
    machine->strikes_at = 0;
    machine->is_broken |= release == RELEASE_BREAKS || release == RELEASE_CRASHES;
    machine->has_left = release == RELEASE_LEAVES;
    if (release == RELEASE_REBOOTS)
        world_power_off(world, machine, SECONDS(1 + world_draw(world, 12)));
    if (release == RELEASE_KILLS_MACHINE || release == RELEASE_RESETS_MACHINE)
        world_power_off(world, machine, release == RELEASE_KILLS_MACHINE ? FOREVER_NS : SECONDS(3));
}

static void note_health(struct world *world, struct machine *machine)
{
    bool is_serving = machine_has_joined(machine) && machine_state(machine) == HEALTH_PASSING;
    if (is_serving && machine->opposite_results == 0)
        machine->unwell_since = 0;
    else if (machine->unwell_since == 0)
        machine->unwell_since = world->now;
    if (!is_serving)
        machine->serving_since = 0;
    else if (machine->serving_since == 0)
        machine->serving_since = world->now;
    if (!is_serving || !machine->deployed)
        return;
    struct visit *visit = last_visit(world, machine);
    if (visit->succeeded_at && visit->healthy_for < world->now - machine->serving_since)
        visit->healthy_for = world->now - machine->serving_since;
}

void machine_step(struct machine *machine)
{
    struct world *world = machine->world;
    if (machine->down_since && world->now >= machine->up_at) {
        machine->down_since = 0;
        machine->boots++;
        world_restart_agent(world, machine);
    }
    if (machine_is_up(machine) && machine->handler_ends_at &&
        world->now >= machine->handler_ends_at)
        end_handler(world, machine);
    if (machine_is_up(machine) && machine->strikes_at && world->now >= machine->strikes_at)
        strike(world, machine);
    if (machine_is_up(machine) && world->now >= machine->next_run)
        run_check(world, machine);
    if (machine_is_up(machine))
        world_agent_step(machine);
    note_health(world, machine);
}
