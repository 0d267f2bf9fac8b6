/* Stalled processes, whose network calls block for a while. This is the anomaly that the Lifeguard
 * paper evaluates. Unlike a paused process, a stalled one keeps running until it sends or receives,
 * and what it was sending leaves late.
 *
 * A cserf agent has one thread, which stops at the first such call. A Serf agent has several: its
 * probe and gossip threads each block on their own send, while suspicion timers keep expiring. The
 * multithreaded model postpones all other timers until the stall ends. */
#include "simulation_internal.h"

#include "swim_internal.h"

#include <stdlib.h>

void simulation_stall(struct simulation *simulation, uint32_t member, uint64_t duration,
                      bool threads)
{
    struct machine *machine = &simulation->machines[member];
    if (!machine->serf)
        return;
    uint64_t until = simulation->now + duration;
    if (!machine->stalled)
        simulation->stalled_count++;
    machine->stalled = true;
    machine->threads = threads;
    machine->stall_until = until > machine->stall_until ? until : machine->stall_until;
    sim_trace_line(simulation, member, "is stalled");
    simulation_push_number(simulation, until, SIM_EVENT_UNBLOCKED, member, machine->instance);
    simulation_update_health(simulation);
}

void stall_hold(struct machine *machine, uint32_t address, struct span bytes)
{
    datagrams_add(&machine->held, datagram_new(machine->address, address, bytes));
    machine->blocked = true;
}

/* Returns whether the thread that owns this timer is still running, so that the timer fires. */
static bool thread_runs(struct machine *machine, const struct timer *timer)
{
    if (timer->kind == TIMER_SUSPICION) /* The final ping would block. */
        return ((const struct suspicion *)(const void *)timer)->pinged;
    if (timer->kind != TIMER_PROBE_TICK && timer->kind != TIMER_GOSSIP)
        return false;
    unsigned loop = 1U << timer->kind;
    bool runs = !(machine->loops & loop);
    machine->loops |= loop;
    return runs;
}

/* Fires only the timers of running threads. They are moved one nanosecond ahead, and all others to
 * the end of the stall. */
static void advance_threads(struct simulation *simulation, struct machine *machine)
{
    struct timer_heap *timers = &serf_core(machine->serf)->timers;
    uint64_t now = machine_now(simulation, machine);
    uint64_t until = machine->stall_until + machine->clock_offset;
    struct timer *timer;
    while ((timer = timer_heap_expire(timers, now)))
        timer_set(timers, timer, thread_runs(machine, timer) ? now + 1 : until + 1);
    machine_advance(simulation, machine, now + 1);
}

void stall_wake(struct simulation *simulation, struct machine *machine)
{
    if (machine->threads)
        advance_threads(simulation, machine);
    else if (!machine->blocked)
        machine_advance(simulation, machine, machine_now(simulation, machine));
}

void stall_reset(struct simulation *simulation, struct machine *machine)
{
    simulation->stalled_count -= machine->stalled;
    machine->stalled = machine->blocked = false;
    machine->loops = 0;
    machine->stall_until = 0;
}

void stall_expire(struct simulation *simulation, struct machine *machine)
{
    if (!machine->stalled || simulation->now < machine->stall_until)
        return;
    if (machine->paused) { /* The process is also paused, so the stall lasts until it resumes. */
        simulation_stall(simulation, machine->number, machine->pause_until - simulation->now,
                         machine->threads);
        return;
    }
    stall_reset(simulation, machine);
    sim_trace_line(simulation, machine->number, "is no longer stalled");
    simulation_update_health(simulation);
    for (struct datagram *datagram; (datagram = datagrams_take(&machine->held));) {
        machine_send(simulation, machine, datagram->to_address,
                     span_make(datagram->bytes, datagram->size));
        free(datagram);
    }
    if (machine->slow > 0)
        machine_want_turn(simulation, machine);
    else
        machine_take_turn(simulation, machine);
}
