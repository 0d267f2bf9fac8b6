/* Performs the core's effects. Datagrams, streams and DNS lookups go to the virtual network, and
 * events go to the checker. */
#include "simulation_internal.h"

#include "past.h"
#include "serf_internal.h"
#include "serf_message.h"
#include "swim.h"

#include <inttypes.h>

enum { ALWAYS_CHECKED_MEMBERS_MAX = 64 }; /* see check_core */

static const uint64_t fnv_prime = 0x100000001b3;

void sim_trace_mix(struct sim_trace *trace, uint64_t a, uint64_t b)
{
    trace->digest = (trace->digest ^ a) * fnv_prime;
    trace->digest = (trace->digest ^ b) * fnv_prime;
    trace->digest ^= trace->digest >> 32;
}

void sim_trace_line(const struct simulation *simulation, uint32_t member, const char *format, ...)
{
    FILE *file = simulation->trace.file;
    if (!file)
        return;
    char name[MEMBER_NAME_SIZE];
    machine_name(member, name);
    fprintf(file, "%" PRIu64 ".%09" PRIu64 " %s ", simulation->now / NANOSECONDS_PER_S,
            simulation->now % NANOSECONDS_PER_S, name);
    va_list arguments;
    va_start(arguments, format);
    vfprintf(file, format, arguments);
    va_end(arguments);
    fputc('\n', file);
}

enum { UNFRAGMENTED_SIZE_MAX = 1472 }; /* of a UDP payload over IPv4 and Ethernet */

void machine_send(struct simulation *simulation, const struct machine *machine, uint32_t address,
                  struct span bytes)
{
    uint64_t delays[2];
    uint32_t copies = 0;
    if (address < simulation->address_count && simulation->owner_of[address] < MEMBERS_MAX) {
        uint32_t to = simulation->owner_of[address];
        if (!simulation->drops_fragments || bytes.size <= UNFRAGMENTED_SIZE_MAX)
            copies =
                links_send(&simulation->links, &simulation->random, machine->number, to, delays);
        exclusions_packet(simulation, machine->number, to, copies > 0 ? delays[0] : TIME_NEVER);
        simulation->counts.distant_datagrams +=
            links_cross_regions(&simulation->links, machine->number, to);
    }
    for (uint32_t i = 0; i < copies; i++)
        simulation_push(simulation, simulation->now + delays[i], SIM_EVENT_DATAGRAM,
                        datagram_new(machine->address, address, bytes));
    simulation->counts.datagrams++;
    simulation->counts.datagram_bytes += bytes.size;
    simulation->counts.datagrams_lost += copies == 0;
    sim_trace_mix(&simulation->trace, (uint64_t)machine->number << 32 | address, bytes.size);
    if (simulation->trace.file) {
        struct endpoint to;
        address_endpoint(address, &to);
        sim_trace_line(simulation, machine->number, "datagram %s %zu bytes%s", ENDPOINT_TEXT(&to),
                       bytes.size,
                       copies == 0   ? " lost"
                       : copies == 2 ? " twice"
                                     : "");
    }
}

static void send_datagram(struct simulation *simulation, struct machine *machine,
                          const struct effect *effect)
{
    uint32_t address = address_number(&effect->packet.to);
    if (machine->stalled)
        stall_hold(machine, address, effect->packet.datagram);
    else
        machine_send(simulation, machine, address, effect->packet.datagram);
}

static void resolve(struct simulation *simulation, struct machine *machine,
                    const struct effect *effect)
{
    struct resolution *resolution = sim_allocate(1, sizeof *resolution);
    *resolution = (struct resolution){.machine = machine->number,
                                      .instance = machine->instance,
                                      .request = effect->resolve.request,
                                      .port = effect->resolve.port};
    snprintf(resolution->host, sizeof resolution->host, "%.*s", SPAN_PRINT(effect->resolve.name));
    simulation_push(simulation, simulation->now + NAME_DELAY, SIM_EVENT_RESOLVED, resolution);
}

uint32_t tag_version_of(struct span meta)
{
    struct tag_reader reader;
    struct span key, value;
    uint32_t version = 0;
    if (meta.size <= 2 || !tag_reader_open(&reader, meta))
        return 0;
    while (tag_reader_next(&reader, &key, &value))
        if (span_equal_text(key, "v"))
            for (size_t i = 0; i < value.size; i++)
                version = version * 10 + (uint32_t)(value.data[i] - '0');
    return version;
}

const struct member_record *simulation_find_record(const struct simulation *simulation,
                                                   uint32_t viewer, uint32_t subject)
{
    const struct member_table *table = &simulation->machines[viewer].serf->core.table;
    char name[MEMBER_NAME_SIZE];
    machine_name(subject, name);
    uint32_t member = member_table_find(table, span_text(name));
    return member == MEMBER_NONE ? NULL : member_at(table, member);
}

/* Returns whether the viewer has missed both a leave's intent and a join that a peer knows of. */
static bool is_undated_leave(const struct simulation *simulation, uint32_t viewer, uint32_t subject)
{
    const struct member_record *own = simulation_find_record(simulation, viewer, subject);
    for (uint32_t i = 0; own && own->no_intent && i < simulation->up_count; i++) {
        const struct member_record *other =
            simulation_find_record(simulation, simulation->up[i], subject);
        if (other && other->status_ltime > own->status_ltime &&
            (other->status == STATUS_ALIVE || other->status == STATUS_FAILED))
            return true;
    }
    return false;
}

/* Returns whether a recent fault has kept the subject's last refutation from the viewer. Member
 * events do not show incarnations, so such an outdated list seems to agree with the others. */
static bool has_missed_refutation(const struct simulation *simulation, uint32_t viewer,
                                  uint32_t subject)
{
    const struct checker *checker = simulation->checker;
    const struct member_record *record = simulation_find_record(simulation, viewer, subject);
    return record && record->incarnation < checker->instances[subject].clocks[0] &&
           checker->healthy_since > 0 &&
           simulation->now <= checker->healthy_since + checker->bounds.repair;
}

/* Tells the checker about a departure for which the manual promises less. */
static void note_weak_evidence(struct simulation *simulation, const struct machine *machine,
                               enum member_event_type type, const struct member_view *member)
{
    uint32_t subject = machine_number(member->name);
    if (type == MEMBER_EVENT_FAILED &&
        (serf_member_list_state(machine->serf) == MEMBER_LIST_ISOLATED ||
         has_missed_refutation(simulation, machine->number, subject) ||
         address_number(&member->endpoint) != simulation->machines[subject].address))
        checker_provisional_verdict(simulation->checker, subject);
    if (type == MEMBER_EVENT_LEAVE && is_undated_leave(simulation, machine->number, subject))
        view_table_note_undated_leave(&simulation->checker->views, subject);
}

static void note_members(struct simulation *simulation, struct machine *machine,
                         const struct effect *effect)
{
    for (size_t i = 0; i < effect->members.count; i++) {
        const struct member_view *member = &effect->members.members[i];
        uint32_t subject = machine_number(member->name);
        sim_trace_mix(&simulation->trace, (uint64_t)machine->number << 32 | subject,
                      effect->members.type);
        sim_trace_line(simulation, machine->number, "%s %.*s",
                       member_event_name(effect->members.type), SPAN_PRINT(member->name));
        if (subject < simulation->member_count)
            note_weak_evidence(simulation, machine, effect->members.type, member);
        if (subject == machine->number && effect->members.type == MEMBER_EVENT_UPDATE &&
            machine->has_large_tags) /* the core chooses their form */
            checker_tags_changed(simulation->checker, simulation->now, subject,
                                 tag_version_of(member->meta));
        checker_member_event(simulation->checker, simulation->now, machine->number,
                             effect->members.type, subject, tag_version_of(member->meta));
        resets_member_event(simulation, machine->number, effect->members.type, subject);
        if (simulation->reported)
            simulation->reported(simulation->context, machine->number, subject,
                                 effect->members.type);
    }
}

static void note_user_event(struct simulation *simulation, struct machine *machine,
                            const struct effect *effect)
{
    struct span payload = effect->user.payload;
    uint32_t event = payload.size == 4 ? read_u32(payload.data) : UINT32_MAX;
    if (simulation->guarantee)
        event = guarantee_event_number(simulation, machine->number, effect);
    sim_trace_mix(&simulation->trace, machine->number, event);
    sim_trace_line(simulation, machine->number, "user-event %u", event);
    checker_user_event(simulation->checker, simulation->now, machine->number, event);
    if (simulation->reported)
        simulation->reported(simulation->context, machine->number, event, REPORT_USER_EVENT);
}

/* Every member responds to a query by echoing its payload, which is the query's number. */
static void note_query(struct simulation *simulation, struct machine *machine,
                       const struct effect *effect)
{
    uint8_t number[4];
    if (effect->query.payload.size != sizeof number)
        return;
    memcpy(number, effect->query.payload.data, sizeof number);
    sim_trace_mix(&simulation->trace, machine->number, read_u32(number));
    sim_trace_line(simulation, machine->number, "query %u", read_u32(number));
    checker_query(simulation->checker, simulation->now, machine->number, read_u32(number));
    serf_respond(machine->serf, machine_now(simulation, machine), effect->query.query,
                 span_make(number, sizeof number), IGNORED_ERROR);
}

static void note_answer(struct simulation *simulation, struct machine *machine,
                        const struct effect *effect)
{
    uint32_t from = machine_number(effect->answer.from);
    sim_trace_mix(&simulation->trace, machine->number, from);
    if (effect->answer.payload.size == 4)
        deliveries_record_answer(&simulation->checker->deliveries,
                                 read_u32(effect->answer.payload.data), from);
}

static void note_command(struct simulation *simulation, struct machine *machine,
                         const struct effect *effect)
{
    sim_trace_line(simulation, machine->number, "command %u %s%.*s", effect->done.command,
                   effect->done.ok ? "ok" : "failed: ", SPAN_PRINT(effect->done.error));
    if (machine->leaving && effect->done.command == machine->leave_command && simulation->left)
        simulation->left(simulation->context, machine->number);
}

static void note_log(struct simulation *simulation, struct machine *machine,
                     const struct effect *effect)
{
    sim_trace_line(simulation, machine->number, "log %.*s", SPAN_PRINT(effect->log.text));
}

/* The other effects, such as snapshot records, do not matter to a scenario and are ignored. */
static void (*const performers[EFFECT_STOP + 1])(struct simulation *simulation,
                                                 struct machine *machine,
                                                 const struct effect *effect) = {
    [EFFECT_PACKET] = send_datagram,      [EFFECT_STREAM_OPEN] = stream_open,
    [EFFECT_STREAM_WRITE] = stream_write, [EFFECT_STREAM_CLOSE] = stream_close,
    [EFFECT_RESOLVE] = resolve,           [EFFECT_LOG] = note_log,
    [EFFECT_MEMBER_EVENT] = note_members, [EFFECT_USER_EVENT] = note_user_event,
    [EFFECT_QUERY] = note_query,          [EFFECT_QUERY_RESPONSE] = note_answer,
    [EFFECT_COMMAND_DONE] = note_command,
};

/* The checker follows only the cluster's members, so a foreign node's events must not reach it. */
static bool is_for_checker(enum effect_kind kind)
{
    return kind == EFFECT_MEMBER_EVENT || kind == EFFECT_USER_EVENT || kind == EFFECT_QUERY;
}

void machine_set_wake(struct simulation *simulation, struct machine *machine)
{
    uint64_t deadline = serf_next_deadline(machine->serf);
    if (deadline == TIMER_NEVER || machine->paused || (machine->blocked && !machine->threads))
        return;
    uint64_t time = deadline > machine_now(simulation, machine) ? deadline - machine->clock_offset
                                                                : simulation->now;
    if (time >= machine->wake_at)
        return;
    machine->wake_at = time;
    simulation_push_number(simulation, time, SIM_EVENT_WAKE, machine->number, 0);
}

/* serf_check_invariants is linear in the cluster size, so large clusters only sample it. */
static void check_core(struct simulation *simulation, const struct machine *machine)
{
    if (simulation->member_count > ALWAYS_CHECKED_MEMBERS_MAX &&
        ++simulation->unchecked_steps < simulation->member_count)
        return;
    simulation->unchecked_steps = 0;
    serf_check_invariants(machine->serf);
}

void machine_drain(struct simulation *simulation, struct machine *machine)
{
    struct effect effect;
    struct serf_stats stats;
    bool is_agent = simulation->guarantee && !machine->foreign;
    if (is_agent)
        guarantee_run_handlers(simulation, machine);
    while (serf_next_effect(machine->serf, &effect)) {
        if (performers[effect.kind] && !(machine->foreign && is_for_checker(effect.kind)))
            performers[effect.kind](simulation, machine, &effect);
        past_check_effect(simulation, machine->number, &effect);
        if (is_agent)
            guarantee_effect(simulation, machine, &effect);
    }
    check_core(simulation, machine);
    resets_check(simulation, machine->number);
    exclusions_check(simulation, machine);
    listings_check(simulation, machine);
    serf_stats(machine->serf, &stats);
    if (!machine->foreign)
        checker_stats(simulation->checker, simulation->now, machine->number, &stats);
    worst_case_check(simulation, &stats);
    machine_set_wake(simulation, machine);
}
