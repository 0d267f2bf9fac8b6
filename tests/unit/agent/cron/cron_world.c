/* Drives the machines of cron_world.h from one event to the next. */
#include "cron_world.h"

#include "peer_selection.h"
#include "rendezvous.h"
#include "view_health.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "unit_test.h"

static const char job_name[] = "report";

constexpr int64_t RESTART = 3 * SECOND;
constexpr int64_t OLD_WAIT = 65 * SECOND; /* for the owner's call, in 0.17.0 */
constexpr int64_t SETTLED = 125 * SECOND; /* after a fault: a few rounds of anti-entropy */
constexpr int64_t AWAY_MAX = 30 * SECOND;
constexpr int64_t RECONNECT = 100;

struct world world;
static char names[HOSTS_MAX][16];
static size_t next_event, first_open_call;
static int64_t busy_at; /* the last step of a call, on the monotonic clock */

static int64_t monotonic(void)
{
    return (int64_t)(world.network->now / NANOSECONDS_PER_MS);
}

int64_t world_now(void)
{
    return monotonic() + (int64_t)world.network->clock_ahead * SECOND;
}

struct cron_clock machine_clock(const struct machine *machine)
{
    return (struct cron_clock){(uint64_t)monotonic(), (uint64_t)(world_now() + machine->clock)};
}

static size_t number_of(const struct machine *machine)
{
    return (size_t)(machine - world.machines);
}

[[gnu::format(printf, 2, 3)]] static void trace(const struct machine *machine, const char *format,
                                                ...)
{
    va_list arguments;
    if (!getenv("CRON_TRACE"))
        return;
    printf("%12.3f m%zu ", (double)(world_now() - ORIGIN) / SECOND, number_of(machine));
    va_start(arguments, format);
    vprintf(format, arguments);
    va_end(arguments);
    putchar('\n');
}

/* --- the agent --- */

static struct standing get_standing(void *context)
{
    const struct machine *machine = context;
    const struct standing_facts facts = serf_standing_facts(machine->host->serf);
    return standing_of(&facts);
}

static void send_note(void *context, struct span member, struct span note)
{
    const struct machine *machine = context;
    serf_send_note(machine->host->serf, world.network->now, member, note);
}

static void save(void *context)
{
    struct machine *machine = context;
    buffer_reset(&machine->file);
    cron_write(&machine->cron, &machine->file);
}

static void on_changed(void *)
{
}

static void on_effect(const struct host *host, const struct effect *effect)
{
    struct machine *machine = &world.machines[host->number];
    if (machine->has_agent)
        cron_handle_effect(&machine->cron, machine_clock(machine), effect);
}

static void publish_tags(struct machine *machine)
{
    const struct tag tags[] = {{span_text("svc:web"), span_text("80:passing")},
                               {span_text(MAINTENANCE_TAG), span_text(MAINTENANCE_NO_REASON)}};
    if (!machine->has_agent || machine->leave_command != 0)
        return;
    serf_set_tags(machine->host->serf, world.network->now, tags, machine->drains > 0 ? 2 : 1);
    host_drain(world.network, machine->host);
}

static void start_agent(struct machine *machine)
{
    const struct cron_driver driver = {.context = machine,
                                       .standing = get_standing,
                                       .send = send_note,
                                       .save = save,
                                       .changed = on_changed};
    struct serf_config config;
    uint8_t seed[RANDOM_SEED_SIZE];
    serf_config_init_agent(&config, swim_config_lan);
    config.takes_notes = config.reports_restarts = config.record = true;
    config.driver_flags = machine->has_old_rule ? 0 : VSN_FLAG_ARBITER;
    machine->host = network_start(world.network, (uint32_t)number_of(machine),
                                  names[number_of(machine)], &config);
    random_bytes(&world.network->random, seed, sizeof seed);
    cron_init(&machine->cron, &driver, machine->host->serf, seed);
    machine->has_agent = true;
    BUFFER(saved, 1 << 20);
    buffer_append_span(&saved, buffer_span(&machine->file));
    assert_true(cron_restore(&machine->cron, machine_clock(machine), buffer_span(&saved)));
    machine->starts_at = NEVER;
    publish_tags(machine);
    host_retry_join(world.network, machine->host, "headless", 0);
}

static void stop_agent(struct machine *machine, bool is_graceful)
{
    if (!machine->has_agent)
        return;
    if (is_graceful && machine->cron.is_unsaved)
        save(machine);
    cron_fini(&machine->cron);
    network_kill(world.network, machine->host);
    machine->has_agent = false;
    machine->leave_command = 0;
}

static bool is_answering(const struct machine *machine)
{
    return machine->has_agent && !machine->is_frozen;
}

struct rpc_cron_response machine_ask(struct machine *machine, const struct rpc_cron *request)
{
    struct rpc_cron_response response;
    assert_null(cron_handle_request(&machine->cron, machine_clock(machine), request, &response));
    host_drain(world.network, machine->host);
    return response;
}

/* --- callers --- */

static bool is_eligible(const struct machine *machine)
{
    return !world.options.has_service || machine->drains == 0;
}

static void end_call(struct call *call, int status, struct span reason)
{
    trace(call->machine, "exits with %d %.*s", status, SPAN_PRINT(reason));
    call->status = status;
    call->ended = world_now();
    call->was_joining =
        call->machine->has_agent && get_standing(call->machine).kind == STANDING_JOINING;
    busy_at = monotonic();
    if (call->was_eligible && !call->started && status == 0)
        call->machine->last_asked_at = call->ended;
}

static void start_command(struct call *call, struct rpc_cron_response response)
{
    static bool has_hung;
    has_hung &= call->due >= world.options.hung_due;
    call->is_hung = call->due == world.options.hung_due && !has_hung;
    has_hung |= call->is_hung;
    call->started = call->machine->last_asked_at = world_now();
    call->was_alone =
        world.machine_count > 1 && get_standing(call->machine).reason == STANDING_FIRST;
    call->status = random_below(&world.network->random, 100) < world.options.failing_percent;
    call->request.number = response.number;
    call->request.time = response.time;
    call->next_step = monotonic() + (int64_t)CRON_HEARTBEAT_MS;
    busy_at = monotonic();
    trace(call->machine, "RUNS for %.0f", (double)(call->due - ORIGIN) / SECOND);
}

static bool is_first_by_hash(const struct machine *machine)
{
    const struct peer_selection selection = {.service =
                                                 span_text(world.options.has_service ? "web" : "")};
    struct rendezvous in_service = {.key = span_text(job_name)}, drained = in_service;
    struct member_view member;
    bool is_self[2] = {};
    for (uint32_t position = 0; serf_next_member(machine->host->serf, &position, &member);) {
        bool is_drained = member_health_of_view(&member).state == HEALTH_MAINTENANCE;
        if (peer_is_selected(&selection, &member) &&
            rendezvous_offer(is_drained ? &drained : &in_service, member.name))
            is_self[is_drained] = span_equal_text(member.name, machine->host->name);
    }
    return is_self[!in_service.found];
}

/* The others wait for the owner's call, and fail if there has been none within a minute. */
static void follow_old_rule(struct call *call)
{
    call->request.caller = 0;
    call->request.action = CRON_BEGIN;
    if (world_now() == call->began && get_standing(call->machine).kind == STANDING_JOINING) {
        end_call(call, 1, span_text("not joined"));
        return;
    }
    if (world_now() == call->began && is_first_by_hash(call->machine)) {
        start_command(call, machine_ask(call->machine, &call->request));
        return;
    }
    bool has_run = false;
    for (size_t i = 0; i < world.call_count; i++)
        has_run |= world.calls[i].started >
                   call->began - (world_now() > call->began + 2 * SECOND ? OLD_WAIT : SECOND);
    call->next_step = monotonic() + SECOND;
    if (has_run || world_now() >= call->began + OLD_WAIT)
        end_call(call, !has_run, span_text("as 0.17.0"));
}

static void ask(struct call *call)
{
    struct machine *machine = call->machine;
    call->request.action = CRON_CALL;
    const struct rpc_cron_response response = machine_ask(machine, &call->request);
    call->request.has_quorum = false;
    call->next_step = monotonic() + (int64_t)response.wait;
    if (response.answer == CRON_DONE) {
        start_command(call, response);
    } else if (response.answer == CRON_ROLL_CALL) {
        const struct lease_request roll_call = {.action = LEASE_ROLL_CALL,
                                                .quorum = (uint32_t)world.options.alive};
        call->next_step = NEVER;
        call->roll_call = serf_lease(machine->host->serf, world.network->now, &roll_call);
        host_drain(world.network, machine->host);
    } else if (response.answer != CRON_WAIT) {
        assert_int_not_equal(response.answer, CRON_RUN_UNRECORDED);
        end_call(call, response.answer == CRON_FAIL, response.message);
    }
}

static void on_command_done(const struct host *host)
{
    struct machine *machine = &world.machines[host->number];
    if (host->done_command == machine->leave_command)
        machine->starts_at = 0;
    for (size_t i = first_open_call; i < world.call_count; i++) {
        struct call *call = &world.calls[i];
        if (call->machine != machine || call->ended || call->roll_call != host->done_command)
            continue;
        call->roll_call = 0;
        call->next_step = monotonic();
        call->request.has_quorum = host->done_ok && host->done_count == LEASE_GRANTED;
        if (!call->request.has_quorum)
            end_call(call, 1, span_text("no quorum"));
    }
}

static int64_t end_of_command(const struct call *call)
{
    bool is_running = call->started && !call->finished && !call->is_hung;
    return is_running ? call->started + world.options.length : NEVER;
}

static void step_call(struct call *call)
{
    if (world_now() >= end_of_command(call)) {
        call->finished = world_now();
        call->request.duration = (uint64_t)world.options.length;
        call->request.status = (uint8_t)call->status;
    } else if (monotonic() < call->next_step) {
        return;
    }
    if (!call->machine->has_agent) {
        call->away_since = call->away_since ? call->away_since : monotonic();
        call->next_step = monotonic() + (call->started && !call->finished ? 5 * SECOND : RECONNECT);
        if (call->began == world_now() ||
            (!call->started && monotonic() > call->away_since + AWAY_MAX))
            end_call(call, 1, span_text("no agent"));
    } else if (call->started) {
        call->request.action = call->finished ? CRON_END : CRON_HEARTBEAT;
        call->next_step = monotonic() + (int64_t)CRON_HEARTBEAT_MS;
        machine_ask(call->machine, &call->request);
        if (call->finished)
            end_call(call, call->status, span_text("after its run"));
    } else if (call->machine->has_old_rule || call->request.caller == 0) {
        follow_old_rule(call);
    } else {
        ask(call);
    }
}

static bool has_open_call(const struct machine *machine)
{
    for (size_t i = first_open_call; i < world.call_count; i++)
        if (world.calls[i].machine == machine && !world.calls[i].ended &&
            world.calls[i].due != BY_HAND)
            return true;
    return false;
}

/* Cron catches up on a machine that was frozen, and systemd once the unit has ended. */
static void begin_call(struct machine *machine, int64_t due)
{
    bool must_wait = machine->is_frozen || (world.options.has_units && has_open_call(machine));
    if (due != BY_HAND)
        machine->deferred_due = must_wait && machine->is_up ? due : 0;
    if (!machine->is_up || (must_wait && due != BY_HAND) || machine->is_frozen)
        return;
    assert_true(world.call_count < CALLS_MAX);
    struct call *call = &world.calls[world.call_count++];
    *call = (struct call){.machine = machine,
                          .due = due,
                          .began = world_now(),
                          .previous_call = machine->last_asked_at,
                          .was_eligible = is_eligible(machine),
                          .request = {.caller = world.call_count,
                                      .time = machine_clock(machine).wall,
                                      .name = span_text(job_name),
                                      .service = span_text(world.options.has_service ? "web" : ""),
                                      .alive = world.options.alive,
                                      .delay = 2 * SECOND}};
    trace(machine, "calls for %.0f", due == BY_HAND ? -1 : (double)(due - ORIGIN) / SECOND);
    step_call(call);
}

/* --- events --- */

static void for_each_open_call(const struct machine *machine, void (*visit)(struct call *call))
{
    for (size_t i = first_open_call; i < world.call_count; i++)
        if (world.calls[i].machine == machine && !world.calls[i].ended)
            visit(&world.calls[i]);
}

static void kill_call(struct call *call)
{
    call->was_killed = true;
    call->finished = call->started && !call->finished ? world_now() : call->finished;
    end_call(call, -1, span_text("killed"));
}

static void fail_roll_call(struct call *call)
{
    if (call->roll_call != 0)
        end_call(call, 1, span_text("no agent"));
}

static void freeze_call(struct call *call)
{
    call->was_frozen = true;
}

static void go_down(struct machine *machine, bool leaves)
{
    if (machine->outages++ > 0)
        return;
    for_each_open_call(machine, kill_call);
    machine->is_up = false;
    machine->deferred_due = 0;
    machine->starts_at = NEVER;
    if (leaves && is_answering(machine))
        machine->leave_command = host_leave(world.network, machine->host);
    else
        stop_agent(machine, false);
    machine->is_frozen = false;
}

static void boot(struct machine *machine)
{
    if (machine->outages > 0 && --machine->outages > 0)
        return;
    stop_agent(machine, true);
    machine->is_up = true;
    machine->booted_at = world_now();
    start_agent(machine);
}

static void restart_agent(struct machine *machine, bool loses_file)
{
    if (!machine->is_up || machine->is_frozen)
        return;
    for_each_open_call(machine, fail_roll_call);
    stop_agent(machine, true);
    if (loses_file) {
        buffer_reset(&machine->file);
        machine->booted_at = machine->forgot_at = world_now();
    }
    machine->starts_at = monotonic() + RESTART;
}

static void split(int64_t side)
{
    for (size_t a = 0; a < world.machine_count; a++)
        for (size_t b = 0; b < world.machine_count; b++) {
            bool is_cut = (side >> a & 1) != (side >> b & 1);
            world.network->links[a][b] =
                (struct link_rule){.packets_lost = is_cut, .streams_lost = is_cut};
        }
    world.is_split = side != 0;
}

static void freeze(struct machine *machine, bool is_frozen)
{
    if (!machine->has_agent || !machine->is_up)
        return;
    for_each_open_call(machine, freeze_call);
    machine->host->paused = is_frozen;
    if (!is_frozen) /* the agent reads its socket first */
        network_run(world.network, 2 * NANOSECONDS_PER_MS);
    machine->is_frozen = is_frozen;
}

static void happen(const struct event *event)
{
    static const char *const words[] = {"",         "crashes",  "shuts down", "boots",
                                        "restarts", "upgrades", "drain",      "freeze",
                                        "split",    "loss",     "clock"};
    struct machine *machine = &world.machines[event->machine];
    if (event->kind != EVENT_CALL) {
        trace(machine, "%s %lld", words[event->kind], (long long)event->value);
        machine->changed_at = world_now();
        world.disturbed_at = monotonic();
    }
    switch (event->kind) {
    case EVENT_CALL:
        begin_call(machine, event->value);
        break;
    case EVENT_CRASH:
    case EVENT_SHUTDOWN:
        go_down(machine, event->kind == EVENT_SHUTDOWN);
        break;
    case EVENT_BOOT:
        boot(machine);
        break;
    case EVENT_UPGRADE:
        machine->has_old_rule = event->value != 0;
        restart_agent(machine, false);
        break;
    case EVENT_RESTART:
        restart_agent(machine, event->value != 0);
        break;
    case EVENT_DRAIN:
        machine->drains += event->value != 0 ? 1U : -1U;
        publish_tags(machine);
        break;
    case EVENT_FREEZE:
        freeze(machine, event->value != 0);
        break;
    case EVENT_SPLIT:
        split(event->value);
        break;
    case EVENT_LOSS:
        world.network->packet_loss = (double)event->value / 100;
        world.has_loss = event->value != 0;
        break;
    case EVENT_CLOCK:
        machine->clock = event->value;
        break;
    }
}

void world_plan(int64_t time, enum event_kind kind, size_t machine, int64_t value)
{
    size_t at = world.event_count++;
    assert_true(at < EVENTS_MAX && machine < HOSTS_MAX);
    for (; at > next_event && world.events[at - 1].time > time; at--)
        world.events[at] = world.events[at - 1];
    world.events[at] = (struct event){time, kind, machine, value};
    for (; world.machine_count <= machine; world.machine_count++) {
        struct machine *added = &world.machines[world.machine_count];
        *added = (struct machine){.starts_at = NEVER, .has_old_rule = world.options.has_old_rule};
        buffer_init(&added->file, 1 << 20);
        /* The network wants its hosts in order. */
        added->host = network_start(world.network, (uint32_t)world.machine_count, "unborn", NULL);
        network_kill(world.network, added->host);
    }
}

/* --- running --- */

static int64_t sooner(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static void step_machine(struct machine *machine)
{
    if (monotonic() >= machine->starts_at && machine->is_up)
        start_agent(machine);
    else if (monotonic() >= machine->starts_at)
        stop_agent(machine, true);
    if (!machine->is_up && !machine->has_agent)
        machine->starts_at = NEVER;
    if (is_answering(machine) && cron_next_deadline(&machine->cron) <= (uint64_t)monotonic()) {
        cron_advance(&machine->cron, machine_clock(machine));
        host_drain(world.network, machine->host);
    }
    if (machine->deferred_due != 0)
        begin_call(machine, machine->deferred_due);
}

/* Returns the wall time of the next event, or of the end of a command. */
static int64_t next_planned(void)
{
    int64_t next = next_event < world.event_count ? world.events[next_event].time : NEVER;
    for (size_t i = first_open_call; i < world.call_count; i++)
        if (!world.calls[i].ended && !world.calls[i].machine->is_frozen)
            next = sooner(next, end_of_command(&world.calls[i]));
    return next;
}

/* Returns the monotonic time of the next step of a caller or an agent. */
static int64_t next_step(void)
{
    int64_t next = monotonic() + SECOND;
    for (size_t i = first_open_call; i < world.call_count; i++) {
        const struct call *call = &world.calls[i];
        if (!call->ended && !call->machine->is_frozen)
            next = sooner(next, call->roll_call != 0 ? monotonic() + 1 : call->next_step);
    }
    for (size_t i = 0; i < world.machine_count; i++) {
        const struct machine *machine = &world.machines[i];
        next = sooner(next, machine->starts_at);
        if (is_answering(machine) && cron_next_deadline(&machine->cron) < (uint64_t)next)
            next = (int64_t)cron_next_deadline(&machine->cron);
    }
    return next;
}

static bool is_settled(void)
{
    for (size_t i = first_open_call; i < world.call_count; i++)
        if (!world.calls[i].ended && (!world.calls[i].started || world.calls[i].finished))
            return false;
    for (size_t i = 0; i < world.machine_count; i++)
        if (world.machines[i].is_frozen)
            return false;
    return !world.is_split && !world.has_loss && monotonic() >= busy_at + SECOND &&
           monotonic() >= world.disturbed_at + SETTLED;
}

static void step(void)
{
    while (next_event < world.event_count && world.events[next_event].time <= world_now())
        happen(&world.events[next_event++]);
    for (size_t i = first_open_call; i < world.call_count; i++)
        if (!world.calls[i].ended && !world.calls[i].machine->is_frozen)
            step_call(&world.calls[i]);
    for (size_t i = 0; i < world.machine_count; i++)
        step_machine(&world.machines[i]);
    while (first_open_call < world.call_count && world.calls[first_open_call].ended)
        first_open_call++;
}

void world_run_until(int64_t time)
{
    for (step(); world_now() < time; step()) {
        int64_t gap = sooner(next_planned(), time) - world_now();
        if (gap > 2 * SECOND && is_settled()) {
            if (world.look_at_status)
                world.look_at_status();
            if (gap > NEVER / 2)
                return;
            world.network->clock_ahead += (uint64_t)(gap / SECOND - 1);
            continue;
        }
        gap = sooner(gap, next_step() - monotonic());
        network_run(world.network, (uint64_t)(gap > 0 ? gap : 0) * NANOSECONDS_PER_MS);
    }
}

static int by_rank(const void *a, const void *b)
{
    const struct rendezvous_score first = rendezvous_score(span_text(job_name), span_text(a));
    const struct rendezvous_score second = rendezvous_score(span_text(job_name), span_text(b));
    return rendezvous_compare(&second, &first);
}

void world_start(struct world_options options)
{
    memset(&world, 0, sizeof world);
    next_event = first_open_call = 0;
    busy_at = 0;
    world.options = options;
    world.network = network_new(options.seed);
    world.network->look_at_command = on_command_done;
    world.network->look_at_effect = on_effect;
    world.network->watch = world.network->rejoin_after_leave = true;
    world.network->clock_ahead = (uint64_t)((ORIGIN - HOUR - monotonic()) / SECOND);
    for (size_t i = 0; i < HOSTS_MAX; i++)
        snprintf(names[i], sizeof names[i], "db-%u-%zu", (unsigned)(options.seed % 1000), i);
    qsort(names, options.machines, sizeof *names, by_rank);
    for (size_t i = 0; i < options.machines; i++)
        world_plan(world_now(), EVENT_BOOT, i, 0);
    world_run_until(world_now() + 15 * SECOND);
    world.disturbed_at = -SETTLED;
}

void world_end(void)
{
    for (size_t i = 0; i < world.machine_count; i++) {
        stop_agent(&world.machines[i], false);
        buffer_fini(&world.machines[i].file);
    }
    network_free(world.network);
}
