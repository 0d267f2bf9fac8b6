/* A CPU that starved machines share, as processes on an overloaded host do.
 *
 * A slow machine gets its turns at fixed times, whatever it does. Here, each turn takes time in
 * proportion to its work, so that every message delays all machines. That feedback is what makes a
 * real cluster collapse. The waiting process that has used the least CPU time runs next, so a busy
 * one waits the longest. Sleeping earns no credit, much as in Linux's EEVDF scheduler: a process
 * wakes up with at least the average use of those that wait. A turn is never preempted. */
#include "simulation_internal.h"

/* Nanoseconds on a whole core. These are round figures, not a calibration. */
enum {
    TURN_COST = 20000,       /* waking up */
    MESSAGE_COST = 10000,    /* each input to the core, and each datagram that is sent */
    CONNECTION_COST = 50000, /* each stream that is opened */
    BYTE_COST = 25,          /* sent or read */
};

static uint64_t total_cost(const struct simulation_counts *counts)
{
    return (counts->steps + counts->datagrams) * MESSAGE_COST + counts->streams * CONNECTION_COST +
           (counts->datagram_bytes + counts->stream_bytes + counts->bytes_read) * BYTE_COST;
}

void simulation_starve(struct simulation *simulation, uint32_t member, uint64_t share,
                       uint64_t duration)
{
    simulation_slow(simulation, member, 1, duration);
    simulation->machines[member].shares_cpu = true;
    simulation->cpu.share = share;
}

static void update_average(struct simulation *simulation)
{
    uint64_t sum = 0, count = 0;
    for (uint32_t i = 0; i < simulation->member_count; i++) {
        if (simulation->machines[i].wants_cpu) {
            sum += simulation->machines[i].cpu_used;
            count++;
        }
    }
    if (count > 0)
        simulation->cpu.average_used = sum / count;
}

void shared_cpu_request(struct simulation *simulation, struct machine *machine)
{
    struct shared_cpu *cpu = &simulation->cpu;
    if (machine->wants_cpu)
        return;
    update_average(simulation);
    if (machine->cpu_used < cpu->average_used)
        machine->cpu_used = cpu->average_used;
    machine->wants_cpu = true;
    if (!cpu->is_busy)
        simulation_push_number(simulation, simulation->now, SIM_EVENT_CPU_FREE, 0, 0);
    cpu->is_busy = true;
}

static struct machine *next_to_run(const struct simulation *simulation)
{
    struct machine *next = NULL;
    for (uint32_t i = 0; i < simulation->member_count; i++) {
        struct machine *machine = &simulation->machines[i];
        if (machine->wants_cpu && (!next || machine->cpu_used < next->cpu_used))
            next = machine;
    }
    return next;
}

void shared_cpu_run_next(struct simulation *simulation)
{
    struct shared_cpu *cpu = &simulation->cpu;
    struct machine *machine = next_to_run(simulation);
    cpu->is_busy = machine != NULL;
    if (!machine)
        return;
    machine->wants_cpu = false;
    uint64_t before = total_cost(&simulation->counts);
    if (machine->serf && !machine->paused && !machine->stalled)
        machine_take_turn(simulation, machine);
    uint64_t cost = TURN_COST + total_cost(&simulation->counts) - before;
    machine->cpu_used += cost;
    simulation_push_number(simulation, simulation->now + cost * WHOLE_CORE / cpu->share,
                           SIM_EVENT_CPU_FREE, 0, 0);
}
