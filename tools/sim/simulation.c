/* The virtual host. Only one wake-up of each process in the queue counts: an earlier deadline adds
 * a new one; for a later one, the old wake-up sets the next.
 *
 * For a process that is stopped, or slow, datagrams wait in the socket's buffer, and streams in the
 * system. At its next turn it reads everything before it looks at its timers, as the agent does. */
#include "simulation_internal.h"

#include "snapshot.h"
#include "swim_internal.h"

#include <assert.h>
#include <stdlib.h>

static const uint64_t clock_origin = 1000 * NANOSECONDS_PER_S; /* of every machine's clock */

enum { SNAPSHOT_BYTES_MAX = 64 * 1024 * 1024 };

/* --- construction --- */

static struct checker_limits limits_for(const struct serf_config *config, uint32_t members)
{
    return (struct checker_limits){
        .serf_queue = config->max_queue_depth + QUEUE_SLACK,
        .membership = members,
        .relays = RELAYS_MAX,
        .streams = config->swim.streams_max,
    };
}

uint32_t simulation_new_address(struct simulation *simulation, uint32_t machine)
{
    simulation->owner_of =
        sim_extend(simulation->owner_of, simulation->address_count, sizeof *simulation->owner_of);
    assert(simulation->address_count < ADDRESS_SERVICE);
    simulation->owner_of[simulation->address_count] = machine;
    return simulation->address_count++;
}

struct simulation *simulation_new(const struct simulation_config *config)
{
    assert(config->member_count >= 1 && config->member_count <= MEMBERS_MAX);
    struct simulation *simulation = sim_allocate(1, sizeof *simulation);
    uint8_t seed[RANDOM_SEED_SIZE] = "serf-sim";
    for (int i = 0; i < 8; i++)
        seed[8 + i] = (uint8_t)(config->seed >> (8 * i));
    random_init(&simulation->random, seed);
    struct siphash_key key = {1, 2};
    intern_init(&simulation->pool, &key);
    simulation->trace.digest = FNV_OFFSET;
    simulation->member_count = config->member_count;
    links_init(&simulation->links, config->member_count, &config->link);
    if (config->plane > 0)
        links_place(&simulation->links, &simulation->random, config->plane);
    simulation->names_lag = config->names_lag;
    memcpy(simulation->profiles, config->profiles, sizeof simulation->profiles);
    struct checker_limits limits = limits_for(&config->profiles[0], config->member_count);
    simulation->checker = checker_new(config->member_count, &config->bounds, &limits);
    simulation->machines = sim_allocate(config->member_count, sizeof *simulation->machines);
    simulation->up = sim_allocate(config->member_count, sizeof *simulation->up);
    simulation->up_position = sim_allocate(config->member_count, sizeof *simulation->up_position);
    simulation_new_address(simulation, UINT32_MAX - 1); /* 10.0.0.0 is nobody's */
    for (uint32_t i = 0; i < config->member_count; i++) {
        struct machine *machine = &simulation->machines[i];
        machine->number = i;
        machine->address = simulation_new_address(simulation, i);
        machine->profile = config->profile_of ? config->profile_of[i] : 0;
        machine->clock_offset = clock_origin;
        machine->wake_at = TIME_NEVER;
        machine->ready_end = &machine->ready;
        buffer_init(&machine->snapshot, SNAPSHOT_BYTES_MAX);
    }
    return simulation;
}

/* --- what will happen --- */

struct event {
    struct timer timer; /* its kind: enum happening */
    void *pointer;
    uint32_t number, detail;
};

static struct event *add_event(struct simulation *simulation, uint64_t time, uint32_t kind)
{
    struct event *event = sim_allocate(1, sizeof *event);
    event->timer.kind = kind;
    if (!timer_set(&simulation->queue, &event->timer, time))
        abort(); /* memory is out: a simulation that forgot something would prove nothing */
    return event;
}

void simulation_push(struct simulation *simulation, uint64_t time, uint32_t kind, void *pointer)
{
    add_event(simulation, time, kind)->pointer = pointer;
}

void simulation_push_number(struct simulation *simulation, uint64_t time, uint32_t kind,
                            uint32_t number, uint32_t detail)
{
    struct event *event = add_event(simulation, time, kind);
    event->number = number;
    event->detail = detail;
}

/* Takes the earliest event out; the caller frees it. */
static struct event *next_event(struct simulation *simulation)
{
    return (struct event *)(void *)timer_heap_expire(&simulation->queue, TIME_NEVER);
}

static void drop_event(struct event *event)
{
    switch (event->timer.kind) {
    case HAPPENS_DATAGRAM:
    case HAPPENS_RESOLVED:
        free(event->pointer);
        break;
    case HAPPENS_STREAM:
        stream_abandon(event->pointer);
        break;
    default:
        break;
    }
    free(event);
}

void simulation_free(struct simulation *simulation)
{
    if (!simulation)
        return;
    for (uint32_t i = 0; i < simulation->member_count; i++) {
        if (simulation->machines[i].serf)
            simulation_crash(simulation, i, true);
        buffer_fini(&simulation->machines[i].snapshot);
    }
    while (simulation->queue.count > 0)
        drop_event(next_event(simulation));
    checker_free(simulation->checker);
    links_fini(&simulation->links);
    timer_heap_fini(&simulation->queue);
    intern_fini(&simulation->pool);
    free(simulation->machines);
    free(simulation->owner_of);
    free(simulation->up);
    free(simulation->up_position);
    free(simulation->listed);
    free(simulation);
}

/* --- who is up --- */

uint32_t simulation_any_up(struct simulation *simulation)
{
    if (simulation->up_count == 0)
        return UINT32_MAX;
    return simulation->up[random_below(&simulation->random, simulation->up_count)];
}

/* The name service hears of it, late. */
static void list_later(struct simulation *simulation, uint32_t member, bool runs)
{
    if (simulation->names_lag > 0)
        simulation_push_number(simulation, simulation->now + simulation->names_lag, HAPPENS_LISTED,
                               simulation->machines[member].address, runs);
}

static void list(struct simulation *simulation, uint32_t address, bool runs)
{
    if (runs) {
        simulation->listed =
            sim_extend(simulation->listed, simulation->listed_count, sizeof *simulation->listed);
        simulation->listed[simulation->listed_count++] = address;
        return;
    }
    for (uint32_t i = 0; i < simulation->listed_count; i++)
        if (simulation->listed[i] == address) {
            simulation->listed[i] = simulation->listed[--simulation->listed_count];
            return;
        }
}

void simulation_came_up(struct simulation *simulation, uint32_t member)
{
    list_later(simulation, member, true);
    simulation->up_position[member] = simulation->up_count;
    simulation->up[simulation->up_count++] = member;
}

void simulation_went_down(struct simulation *simulation, uint32_t member)
{
    list_later(simulation, member, false);
    uint32_t position = simulation->up_position[member];
    uint32_t last = simulation->up[--simulation->up_count];
    simulation->up[position] = last;
    simulation->up_position[last] = position;
}

struct endpoint simulation_endpoint(const struct simulation *simulation, uint32_t member)
{
    struct endpoint endpoint;
    address_endpoint(simulation->machines[member].address, &endpoint);
    return endpoint;
}

/* --- datagrams --- */

struct datagram *datagram_new(uint32_t from_address, uint32_t to_address, struct span bytes)
{
    struct datagram *datagram = sim_allocate(1, sizeof *datagram + bytes.size);
    *datagram = (struct datagram){
        .from_address = from_address, .to_address = to_address, .size = (uint32_t)bytes.size};
    if (bytes.size > 0)
        memcpy(datagram->bytes, bytes.data, bytes.size);
    return datagram;
}

void datagrams_add(struct datagram_list *list, struct datagram *datagram)
{
    datagram->next = NULL;
    if (list->first)
        list->last->next = datagram;
    else
        list->first = datagram;
    list->last = datagram;
}

struct datagram *datagrams_take(struct datagram_list *list)
{
    struct datagram *first = list->first;
    if (first)
        list->first = first->next;
    return first;
}

/* --- turns of a process --- */

void machine_want_turn(struct simulation *simulation, struct machine *machine)
{
    if (machine->paused || machine->stalled || machine->slow == 0 || machine->turn_queued)
        return;
    machine->turn_queued = true;
    uint64_t turn = (simulation->now / machine->slow + 1) * machine->slow;
    simulation_push_number(simulation, turn, HAPPENS_TURN, machine->number, machine->life);
}

static void read_datagram(struct simulation *simulation, struct machine *machine,
                          struct datagram *datagram)
{
    struct endpoint from;
    address_endpoint(datagram->from_address, &from);
    simulation->counts.steps++;
    sim_trace_mix(&simulation->trace, simulation->now,
                  (uint64_t)machine->number << 32 | datagram->size);
    serf_packet(machine->serf, machine_now(simulation, machine), &from,
                span_make(datagram->bytes, datagram->size));
    free(datagram);
    machine_settle(simulation, machine);
}

void machine_advance(struct simulation *simulation, struct machine *machine, uint64_t now)
{
    simulation->counts.steps++;
    sim_trace_mix(&simulation->trace, simulation->now, machine->number);
    serf_advance(machine->serf, now);
    machine_settle(simulation, machine);
}

/* Sockets first, then timers. */
void machine_take_turn(struct simulation *simulation, struct machine *machine)
{
    machine->waiting_bytes = 0;
    for (struct datagram *datagram; (datagram = datagrams_take(&machine->waiting));)
        read_datagram(simulation, machine, datagram);
    streams_read(simulation, machine);
    machine_advance(simulation, machine, machine_now(simulation, machine));
}

/* --- what is due --- */

static void keep_datagram(struct simulation *simulation, struct machine *machine,
                          struct datagram *datagram)
{
    size_t charged = datagram->size + SOCKET_BUFFER_OVERHEAD;
    if (machine->waiting_bytes + charged > SOCKET_BUFFER_BYTES) {
        simulation->counts.datagrams_lost++;
        free(datagram);
        return;
    }
    machine->waiting_bytes += charged;
    datagrams_add(&machine->waiting, datagram);
    machine_want_turn(simulation, machine);
}

static void datagram_arrives(struct simulation *simulation, struct datagram *datagram)
{
    uint32_t address = datagram->to_address;
    struct machine *machine = &simulation->machines[simulation->owner_of[address]];
    if (!machine->serf || machine->address != address) {
        simulation->counts.datagrams_lost++;
        free(datagram);
    } else if (machine_waits(machine)) {
        stall_receives(machine);
        keep_datagram(simulation, machine, datagram);
    } else {
        read_datagram(simulation, machine, datagram);
    }
}

static void wake(struct simulation *simulation, struct machine *machine)
{
    if (machine->wake_at != simulation->now || !machine->serf)
        return;
    machine->wake_at = TIME_NEVER;
    if (machine->stalled && !machine->paused)
        stall_wake(simulation, machine);
    else if (machine_waits(machine))
        machine_want_turn(simulation, machine);
    else if (serf_next_deadline(machine->serf) > machine_now(simulation, machine))
        machine_set_wake(simulation, machine);
    else
        machine_advance(simulation, machine, machine_now(simulation, machine));
}

static uint32_t named_addresses(struct simulation *simulation, struct endpoint *endpoints)
{
    uint32_t count = 0;
    if (simulation->names_lag > 0) {
        for (; count < simulation->listed_count && count < RESOLVED_ADDRESSES_MAX; count++)
            address_endpoint(simulation->listed[count], &endpoints[count]);
        return count;
    }
    for (uint32_t i = 0; i < simulation->up_count && count < RESOLVED_ADDRESSES_MAX; i++)
        endpoints[count++] = simulation_endpoint(simulation, simulation->up[i]);
    return count;
}

static void answer_name(struct simulation *simulation, struct resolution *resolution)
{
    struct machine *machine = &simulation->machines[resolution->machine];
    struct endpoint endpoints[RESOLVED_ADDRESSES_MAX];
    uint32_t count = 0;
    char error[128];
    if (machine->serf && machine->life == resolution->life) {
        if (machine->paused || machine->stalled) { /* it asks again when it runs */
            simulation_push(simulation, simulation->now + 10 * NAME_DELAY, HAPPENS_RESOLVED,
                            resolution);
            return;
        }
        if (strcmp(resolution->host, "serf") == 0)
            address_endpoint(ADDRESS_SERVICE, &endpoints[count++]);
        else if (strcmp(resolution->host, "headless") == 0)
            count = named_addresses(simulation, endpoints);
        snprintf(error, sizeof error, "lookup %s: no such host", resolution->host);
        serf_resolved(machine->serf, machine_now(simulation, machine), resolution->request,
                      endpoints, count, error);
        machine_settle(simulation, machine);
    }
    free(resolution);
}

void simulation_update_peace(struct simulation *simulation)
{
    bool peace = links_are_healthy(&simulation->links) && simulation->paused_count == 0 &&
                 simulation->slowed_count == 0 && simulation->stalled_count == 0;
    if (!peace && simulation->checker->peace)
        checker_disturbed(simulation->checker);
    else if (peace && !simulation->checker->peace)
        checker_peace(simulation->checker, simulation->now);
}

static void happen_to(struct simulation *simulation, struct machine *machine, enum happening kind)
{
    switch (kind) {
    case HAPPENS_WAKE:
        wake(simulation, machine);
        break;
    case HAPPENS_TURN:
        machine->turn_queued = false;
        if (machine->serf && !machine->paused && !machine->stalled)
            machine_take_turn(simulation, machine);
        break;
    case HAPPENS_RESUME:
        machine_resume(simulation, machine);
        break;
    case HAPPENS_UNBLOCKED:
        stall_ends(simulation, machine);
        break;
    case HAPPENS_FAST:
        if (machine->slow_until > 0 && simulation->now >= machine->slow_until)
            machine_become_fast(simulation, machine);
        break;
    default:
        break;
    }
}

static void happen(struct simulation *simulation, const struct event *event)
{
    enum happening kind = (enum happening)event->timer.kind;
    switch (kind) {
    case HAPPENS_DATAGRAM:
        datagram_arrives(simulation, event->pointer);
        break;
    case HAPPENS_STREAM:
        stream_arrives(simulation, event->pointer);
        break;
    case HAPPENS_RESOLVED:
        answer_name(simulation, event->pointer);
        break;
    case HAPPENS_SCHEDULED:
        simulation->happens(simulation->context, event->number, event->detail);
        break;
    case HAPPENS_LISTED:
        list(simulation, event->number, event->detail);
        break;
    default:
        happen_to(simulation, &simulation->machines[event->number], kind);
    }
}

bool simulation_step(struct simulation *simulation, uint64_t end)
{
    uint64_t next = timer_heap_next(&simulation->queue);
    uint64_t due = checker_next(simulation->checker);
    if (due < next && due <= end) {
        simulation->now = due > simulation->now ? due : simulation->now;
        checker_due(simulation->checker, simulation->now);
        return true;
    }
    if (next > end) {
        simulation->now = end;
        return false;
    }
    struct event *event = next_event(simulation);
    simulation->now = event->timer.deadline;
    happen(simulation, event);
    free(event);
    return true;
}
