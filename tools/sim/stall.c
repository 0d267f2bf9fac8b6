/* A process whose network calls block for a while: the anomaly of the evaluation of Lifeguard. It
 * runs on until it sends or receives something. What it sends then leaves late, which is how it
 * differs from a process that is paused.
 *
 * An agent has one thread, which stands still at the first such call. An agent of Serf has several:
 * the one that probes and the one that gossips each come to a send of their own, and suspicions end
 * meanwhile. That model puts off all other timers until the calls return. */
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
    simulation_push_number(simulation, until, HAPPENS_UNBLOCKED, member, machine->life);
    simulation_update_peace(simulation);
}

void stall_hold(struct machine *machine, uint32_t address, struct span bytes)
{
    datagrams_add(&machine->held, datagram_new(machine->address, address, bytes));
    machine->blocked = true;
}

/* Whether this timer's thread is not blocked yet, and does its work. */
static bool thread_runs(struct machine *machine, const struct timer *timer)
{
    if (timer->kind == TIMER_SUSPICION) /* the warning before its end would be a send */
        return ((const struct suspicion *)(const void *)timer)->asked;
    if (timer->kind != TIMER_PROBE_TICK && timer->kind != TIMER_GOSSIP)
        return false;
    unsigned loop = 1U << timer->kind;
    bool runs = !(machine->loops & loop);
    machine->loops |= loop;
    return runs;
}

/* The timers that run are set a nanosecond ahead, behind all that are put off. */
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

void stall_end(struct simulation *simulation, struct machine *machine)
{
    simulation->stalled_count -= machine->stalled;
    machine->stalled = machine->blocked = false;
    machine->loops = 0;
    machine->stall_until = 0;
}

void stall_ends(struct simulation *simulation, struct machine *machine)
{
    if (!machine->stalled || simulation->now < machine->stall_until)
        return;
    if (machine->paused) { /* the call returns, but nothing runs that would notice */
        simulation_stall(simulation, machine->number, machine->pause_until - simulation->now,
                         machine->threads);
        return;
    }
    stall_end(simulation, machine);
    sim_trace_line(simulation, machine->number, "goes on");
    simulation_update_peace(simulation);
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
