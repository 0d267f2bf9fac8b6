/* The interfaces between the source files that implement simulation.h. */
#ifndef SIM_SIMULATION_INTERNAL_H
#define SIM_SIMULATION_INTERNAL_H

#include "exclusions.h"
#include "guarantee.h"
#include "listings.h"
#include "resets.h"
#include "simulation.h"

/* The kinds of events in the queue, with the meaning of their arguments. */
enum sim_event_kind {
    SIM_EVENT_DATAGRAM,  /* pointer: struct datagram */
    SIM_EVENT_STREAM,    /* pointer: struct stream_end with a segment due */
    SIM_EVENT_WAKE,      /* number: machine */
    SIM_EVENT_TURN,      /* number: slow machine */
    SIM_EVENT_RESUME,    /* number: machine; detail: instance */
    SIM_EVENT_FAST,      /* number: machine; detail: instance */
    SIM_EVENT_UNBLOCKED, /* number: machine; detail: instance */
    SIM_EVENT_RESOLVED,  /* pointer: struct resolution */
    SIM_EVENT_SCHEDULED, /* passed to `on_scheduled` */
    SIM_EVENT_LISTED,    /* number: address; detail: 1 adds it to DNS, 0 removes it */
    SIM_EVENT_CPU_FREE,  /* the shared CPU can run the next machine */
};

#define NAME_DELAY (1 * NANOSECONDS_PER_MS) /* latency of a DNS lookup */

#define FNV_OFFSET UINT64_C(0xcbf29ce484222325) /* the digest of an empty run */

struct resolution {
    uint32_t machine, instance, request;
    uint16_t port;
    char host[64];
};

/* --- addresses: 10.x.y.z stands for the 24-bit number x.y.z --- */

enum { ADDRESS_SERVICE = 0xfffffe, ADDRESS_NONE = 0xffffff, MEMBER_PORT = 7946 };

void address_endpoint(uint32_t address, struct endpoint *endpoint);
/* Returns the number of an address, or ADDRESS_NONE if it is outside the simulated network. */
uint32_t address_number(const struct endpoint *endpoint);

/* --- simulation.c --- */

struct datagram *datagram_new(uint32_t from_address, uint32_t to_address, struct span bytes);
void datagrams_add(struct datagram_list *list, struct datagram *datagram);
/* Removes and returns the first datagram, or NULL if the list is empty. */
struct datagram *datagrams_take(struct datagram_list *list);

/* Returns the time on the machine's monotonic clock. */
static inline uint64_t machine_now(const struct simulation *simulation,
                                   const struct machine *machine)
{
    return simulation->now + machine->clock_offset;
}

/* Returns whether its wall clock differs from its monotonic clock. */
static inline bool machine_has_wrong_time(const struct machine *machine)
{
    return machine->skew != 0 || machine->frozen_at != 0;
}

/* Returns whether the process cannot run now, so that its input must be buffered. */
static inline bool machine_waits(const struct machine *machine)
{
    return machine->paused || machine->slow > 0 || machine->stalled;
}

/* Runs a process that was waiting: it reads its buffered input, and then fires its timers. */
void machine_take_turn(struct simulation *simulation, struct machine *machine);
/* Fires the process's expired timers. */
void machine_advance(struct simulation *simulation, struct machine *machine, uint64_t now);
/* Schedules the next turn of a slow machine that has work to do. */
void machine_want_turn(struct simulation *simulation, struct machine *machine);

uint32_t simulation_new_address(struct simulation *simulation, uint32_t machine);
/* Update the list of running members and the DNS records. */
void simulation_came_up(struct simulation *simulation, uint32_t member);
void simulation_went_down(struct simulation *simulation, uint32_t member);

/* --- effects.c --- */

/* Mixes two numbers into the digest (FNV-1a over whole words). */
void sim_trace_mix(struct sim_trace *trace, uint64_t a, uint64_t b);
/* Writes a trace line with the time and the member's name. Does nothing without a trace file. */
void sim_trace_line(const struct simulation *simulation, uint32_t member, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Performs the core's effects, checks its invariants, and schedules its next wake-up. */
void machine_drain(struct simulation *simulation, struct machine *machine);
/* Returns the number in a member's tag "v", or 0 without that tag. */
uint32_t tag_version_of(struct span meta);
/* Returns a running member's record of another, or NULL. */
const struct member_record *simulation_find_record(const struct simulation *simulation,
                                                   uint32_t viewer, uint32_t subject);
void machine_set_wake(struct simulation *simulation, struct machine *machine);
void machine_send(struct simulation *simulation, const struct machine *machine, uint32_t address,
                  struct span bytes);

/* --- machine.c --- */

/* End a pause, and a period of slowness. */
void machine_resume(struct simulation *simulation, struct machine *machine);
void machine_become_fast(struct simulation *simulation, struct machine *machine);
/* Passes the time on the machine's wall clock to its process. */
void machine_read_wall_clock(const struct simulation *simulation, struct machine *machine);
/* Appends the metadata for the machine's tag_version. */
void machine_write_meta(const struct simulation *simulation, const struct machine *machine,
                        struct buffer *meta);

/* --- shared_cpu.c --- */

/* Adds a starved machine that has work to do to those that wait for the CPU. */
void shared_cpu_request(struct simulation *simulation, struct machine *machine);
/* Handles SIM_EVENT_CPU_FREE. */
void shared_cpu_run_next(struct simulation *simulation);

/* --- stall.c --- */

/* Delays a datagram of a stalled process until the stall ends. */
void stall_hold(struct machine *machine, uint32_t address, struct span bytes);
/* Notes that input has arrived. A stalled process blocks when it reads it. */
static inline void stall_receives(struct machine *machine)
{
    machine->blocked = machine->blocked || machine->stalled;
}
/* Handles an expired timer of a stalled process. */
void stall_wake(struct simulation *simulation, struct machine *machine);
void stall_expire(struct simulation *simulation, struct machine *machine);
/* Resets the stall state, because the stall is over or the process has exited. */
void stall_reset(struct simulation *simulation, struct machine *machine);

/* --- streams.c --- */

void stream_open(struct simulation *simulation, struct machine *machine,
                 const struct effect *effect);
void stream_write(struct simulation *simulation, struct machine *machine,
                  const struct effect *effect);
void stream_close(struct simulation *simulation, struct machine *machine,
                  const struct effect *effect);
/* Handles the arrival of the first pending segment at a stream end. */
void stream_arrives(struct simulation *simulation, struct stream_end *end);
/* Lets the process read the segments that arrived while it was waiting. */
void streams_read(struct simulation *simulation, struct machine *machine);
/* Call it after a change of links. What a kernel has received before a partition stays readable. */
void streams_network_changed(struct simulation *simulation);
/* Releases a stream end whose event is still queued when the simulation is freed. */
void stream_abandon(struct stream_end *end);
/* Resets all connections of a process that has exited. A machine that is off sends no resets. */
void streams_reset_all(struct simulation *simulation, struct machine *machine);

#endif
