/* Runs real deploys and catch-ups against real participants in random scenarios, and prints in how
 * many each promise (deploy_promises.h) was put to the test.
 *
 * A *routine* scenario has only what a deploy must tolerate, so its deploys have to succeed. The others
 * add bad releases, overlapping deploys and faults. To search further, set ROLLOUT_SEEDS to the number
 * of scenarios, and ROLLOUT_SEED to the first seed. ROLLOUT_SEED alone runs a single scenario, and prints
 * what happens in it. With both set, a scenario that a known limit explains does not count as failed. */
#include "deploy_limits.h"
#include "unit_test.h"

#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>

enum { SEEDS = 400, TIMEOUT_S = 20, LONG_SCRIPT_S = 30 };

#define MILLISECONDS(count) (NANOSECONDS_PER_MS * (uint64_t)(count))
#define RETRY_NS            SECONDS(10) /* of the unit that catches up at boot */

/* What is going to happen to a machine. A time is 0 if nothing is. */
struct schedule {
    uint64_t leaves_at, returns_at, agent_returns_at, maintenance_ends_at, overload_ends_at;
    struct run *catch_ups[SERVICES]; /* the last attempts since its boot */
    uint64_t boots;
};

struct scenario {
    struct audit audit;
    struct world *world;
    bool is_routine, has_parts, catches_up_at_boot;
    bool has_stalls; /* commands often stall between announcing a step and taking it */
    struct schedule schedules[FLEET_MAX];
    struct run *deploy; /* the last one of "web" */
    struct run *catch_up_by_hand;
    size_t incident_milestone;
    struct case_history *history; /* gets the incidents, unless it is NULL */
    size_t incident_count;
    size_t omitted;  /* 1 + the number of an incident that does not happen, or 0 */
    size_t favorite; /* half of the incidents are of this kind, so that they can pile up */
};

static bool one_in(struct scenario *scenario, uint64_t count)
{
    return world_draw(scenario->world, count) == 0;
}

static uint64_t within(struct scenario *scenario, unsigned seconds)
{
    return scenario->world->now + 1 + world_draw(scenario->world, SECONDS(seconds));
}

static struct machine *any_machine(struct scenario *scenario)
{
    return &scenario->world->machines[world_draw(scenario->world, scenario->world->count)];
}

static struct schedule *schedule_of(struct scenario *scenario, const struct machine *machine)
{
    return &scenario->schedules[machine - scenario->world->machines];
}

static bool is_running(const struct run *run)
{
    return run && !run->command.pipeline.ended_at;
}

/* --- commands --- */

static struct run *new_run(struct scenario *scenario, enum world_service service)
{
    struct run *run = calloc(1, sizeof *run);
    if (!run || scenario->audit.run_count == RUNS_MAX)
        abort();
    scenario->audit.runs[scenario->audit.run_count++] = run;
    run->service = service;
    run->timeout = SECONDS(TIMEOUT_S);
    run->command.pipeline.handler_time = 1 + world_draw(scenario->world, SECONDS(4));
    run->command.pipeline.exit_delay = one_in(scenario, 2) ? MILLISECONDS(500) : 0;
    return run;
}

static struct run *new_deploy(struct scenario *scenario, enum world_service service)
{
    struct run *run = new_run(scenario, service);
    snprintf(run->version, sizeof run->version, "v%u", (unsigned)scenario->audit.run_count);
    return run;
}

static void start(struct scenario *scenario, struct run *run, const char *options)
{
    const char *web = one_in(scenario, 8) ? "Web" : "web";
    BUFFER(line, COMMAND_LINE_SIZE);
    buffer_printf(&line, "deploy%s -timeout=%" PRIu64 "s", options, run->timeout / SECONDS(1));
    if (run->node)
        buffer_printf(&line, " -node=%s", run->node->name);
    if (run->no_skip)
        buffer_append_text(&line, " -no-skip");
    if (run->has_settle)
        buffer_printf(&line, " -settle=%" PRIu64 "s", run->settle / SECONDS(1));
    buffer_printf(&line, " %s %s", run->service == WEB ? web : "api",
                  *run->version ? run->version : "-catch-up");
    audit_trace(&scenario->audit, "$ serf %s", buffer_text(&line));
    world_command_start(&run->command, &scenario->audit.shell, buffer_text(&line));
}

/* A catch-up may take longer than the -timeout of a deploy that has to wait for it. */
static struct run *start_catch_up(struct scenario *scenario, enum world_service service,
                                  struct machine *host)
{
    struct run *run = new_run(scenario, service);
    run->node = run->command.host = host;
    run->no_skip = host || one_in(scenario, 2);
    run->timeout = SECONDS(2 * LONG_SCRIPT_S);
    if (one_in(scenario, service == API ? 2 : 5))
        run->command.pipeline.handler_time =
            SECONDS(LONG_SCRIPT_S - world_draw(scenario->world, LONG_SCRIPT_S / 2));
    if (!scenario->is_routine && one_in(scenario, 8))
        run->command.pipeline.release = RELEASE_FAILS;
    start(scenario, run, "");
    return run;
}

static void draw_bad_release(struct scenario *scenario, struct pipeline *pipeline)
{
    static const enum release releases[] = {RELEASE_FAILS, RELEASE_BREAKS, RELEASE_CRASHES,
                                            RELEASE_RESETS_MACHINE};
    if (one_in(scenario, 5))
        pipeline->handler_time = SECONDS(LONG_SCRIPT_S);
    else
        pipeline->release = releases[world_draw(scenario->world, 4)];
    pipeline->delay = world_draw(scenario->world, SECONDS(15));
}

static void start_deploy(struct scenario *scenario)
{
    static const char *const options[] = {"", " -batch=2", " -batch=100%", " -min-healthy=0"};
    struct run *run = new_deploy(scenario, WEB);
    run->is_routine = scenario->is_routine;
    run->has_settle = one_in(scenario, 3);
    run->settle = run->has_settle ? SECONDS(world_draw(scenario->world, 6)) : 0;
    run->no_skip = !scenario->is_routine && one_in(scenario, 6);
    if (one_in(scenario, 5))
        run->node = scenario->is_routine ? scenario->world->machines : any_machine(scenario);
    if (!scenario->is_routine && one_in(scenario, 3))
        draw_bad_release(scenario, &run->command.pipeline);
    scenario->deploy = run;
    start(scenario, run, options[world_draw(scenario->world, 4)]);
}

/* --- incidents --- */

/* Each returns false if it cannot happen now. */
typedef bool incident(struct scenario *scenario, struct machine *machine);

/* Several machines often boot together, so that their catch-ups meet. */
static bool scale_out(struct scenario *scenario, struct machine *unused)
{
    struct world *world = scenario->world;
    size_t booted = 0, wanted = 1 + world_draw(world, 3);
    (void)unused;
    for (size_t i = 0; i < world->count && booted < wanted; i++) {
        struct machine *machine = &world->machines[i];
        /* A machine that returns during the deploy in which it had a turn has rebooted. */
        bool must_stay_off = scenario->is_routine && is_running(scenario->deploy) &&
                             scenario->deploy->command.pipeline.visits[i].began_at;
        if (!machine->down_since || must_stay_off)
            continue;
        world_power_on(world, machine);
        booted++;
    }
    return booted > 0;
}

/* The second turn shows a user that the first instance is verified. */
static bool has_verified_one(const struct run *deploy)
{
    size_t turns = 0;
    for (size_t i = 0; i < FLEET_MAX; i++)
        turns += deploy->command.pipeline.visits[i].runs;
    return turns > 1;
}

/* In a routine scenario, the first two machines stay, so that -min-healthy can be met. */
static bool is_dispensable(const struct scenario *scenario, const struct machine *machine)
{
    return !scenario->is_routine || machine >= scenario->world->machines + 2;
}

static bool scale_in(struct scenario *scenario, struct machine *machine)
{
    struct run *deploy = scenario->deploy;
    if (!is_dispensable(scenario, machine) ||
        (scenario->is_routine && !(is_running(deploy) && has_verified_one(deploy))))
        return false;
    if (is_running(deploy))
        deploy->has_met_scale_in = true;
    machine->in_maintenance = true;
    schedule_of(scenario, machine)->leaves_at = scenario->world->now + SECONDS(5);
    if (!scenario->is_routine && one_in(scenario, 2))
        schedule_of(scenario, machine)->returns_at = within(scenario, 3) + SECONDS(6);
    return true;
}

static bool restart_agent(struct scenario *scenario, struct machine *machine)
{
    struct run *deploy = scenario->deploy;
    bool has_had_turn =
        is_running(deploy) &&
        deploy->command.pipeline.visits[machine - scenario->world->machines].finished_at;
    if (!is_dispensable(scenario, machine) ||
        (scenario->is_routine && (!has_had_turn || deploy->has_met_restart)))
        return false;
    if (has_had_turn)
        deploy->has_met_restart = true;
    world_agent_leave(machine);
    schedule_of(scenario, machine)->agent_returns_at = within(scenario, 2) + SECONDS(3);
    return true;
}

static bool block_queues(struct scenario *scenario, struct machine *unused)
{
    struct world *world = scenario->world;
    (void)unused;
    for (struct machine *machine = world->machines; machine < world->machines + world->count;
         machine++)
        if (!machine->agent.has_work && one_in(scenario, 2))
            machine->queue_blocked_until =
                within(scenario, scenario->is_routine ? 8 : LONG_SCRIPT_S);
    return true;
}

static bool catch_up_by_hand(struct scenario *scenario, struct machine *unused)
{
    (void)unused;
    if (is_running(scenario->catch_up_by_hand))
        return false;
    scenario->catch_up_by_hand =
        start_catch_up(scenario, scenario->world->has_api && one_in(scenario, 2) ? API : WEB, NULL);
    return true;
}

static bool deploy_other_service(struct scenario *scenario, struct machine *machine)
{
    if (!scenario->world->has_api)
        return false;
    struct run *run = new_deploy(scenario, API);
    run->node = machine;
    start(scenario, run, "");
    return true;
}

static bool crash_agent(struct scenario *scenario, struct machine *machine)
{
    if (machine->handler_ends_at && one_in(scenario, 2)) /* so that it lasts into the next deploy */
        machine->handler_ends_at += SECONDS(LONG_SCRIPT_S / 2);
    world_restart_agent(scenario->world, machine);
    return true;
}

static bool cut_power(struct scenario *scenario, struct machine *machine)
{
    world_power_off(scenario->world, machine, SECONDS(1 + world_draw(scenario->world, 40)));
    return true;
}

static bool break_application(struct scenario *scenario, struct machine *machine)
{
    (void)scenario;
    machine->is_broken = true;
    return true;
}

static bool overload(struct scenario *scenario, struct machine *unused)
{
    uint64_t end = within(scenario, 30);
    (void)unused;
    for (size_t i = 0; i < scenario->world->count; i++)
        if (scenario->world->machines[i].serving_since) {
            scenario->world->machines[i].is_overloaded = true;
            scenario->schedules[i].overload_ends_at = end;
        }
    return true;
}

static bool begin_maintenance(struct scenario *scenario, struct machine *machine)
{
    if (machine->handler == HANDLER_APPLICATION)
        return false; /* Only a script has a marker, which restores its drain afterward. */
    world_agent_set_maintenance(machine, true);
    schedule_of(scenario, machine)->maintenance_ends_at =
        within(scenario, one_in(scenario, 2) ? 2 : 30);
    return true;
}

/* Prefers a command that has just announced its next step. */
static struct run *any_running(struct scenario *scenario)
{
    struct run *chosen = NULL;
    if (is_running(scenario->audit.speaker))
        return scenario->audit.speaker;
    for (size_t i = 0, count = 0; i < scenario->audit.run_count; i++)
        if (is_running(scenario->audit.runs[i]) && one_in(scenario, ++count))
            chosen = scenario->audit.runs[i];
    return chosen;
}

static bool interrupt_command(struct scenario *scenario, struct machine *unused)
{
    struct run *run = any_running(scenario);
    (void)unused;
    if (run)
        world_command_signal(&run->command, one_in(scenario, 2) ? SIGINT : SIGKILL);
    return run != NULL;
}

static bool stall_command(struct scenario *scenario, struct machine *unused)
{
    struct run *run = any_running(scenario);
    (void)unused;
    if (run)
        run->stalled_until = within(scenario, *run->version ? 25 : 60);
    return run != NULL;
}

static const struct {
    const char *name;
    incident *cause;
    bool is_routine;
    enum incident_effect effect;
} incidents[] = {
    {"scale-out", scale_out, true, INCIDENT_OTHER},
    {"scale-in", scale_in, true, INCIDENT_DRAIN},
    {"restart of an agent", restart_agent, true, INCIDENT_AGENT_RESTART},
    {"slow handlers", block_queues, true, INCIDENT_OTHER},
    {"catch-up by hand", catch_up_by_hand, true, INCIDENT_OTHER},
    {"deploy of another service", deploy_other_service, false, INCIDENT_OTHER},
    {"crash of an agent", crash_agent, false, INCIDENT_AGENT_CRASH},
    {"power cut", cut_power, false, INCIDENT_OUTAGE},
    {"broken application", break_application, false, INCIDENT_OUTAGE},
    {"overload", overload, false, INCIDENT_OUTAGE},
    {"maintenance", begin_maintenance, false, INCIDENT_DRAIN},
    {"interrupted command", interrupt_command, false, INCIDENT_OTHER},
    {"stalled command", stall_command, false, INCIDENT_OTHER},
};

enum { INCIDENTS = sizeof incidents / sizeof *incidents };

/* Returns whether the next incident is the one that this run goes without. */
static bool is_omitted(const struct scenario *scenario)
{
    return scenario->incident_count + 1 == scenario->omitted;
}

static void record_incident(struct scenario *scenario, enum incident_effect effect,
                            const struct machine *machine)
{
    struct case_history *history = scenario->history;
    scenario->incident_count++;
    if (history && history->count < INCIDENTS_MAX)
        history->incidents[history->count++] =
            (struct incident_record){.effect = effect,
                                     .machine = (size_t)(machine - scenario->world->machines),
                                     .at = scenario->world->now};
}

static void cause_incident(struct scenario *scenario, struct machine *machine)
{
    size_t i = one_in(scenario, 2) ? scenario->favorite : world_draw(scenario->world, INCIDENTS);
    if (!machine_has_joined(machine) || machine->in_maintenance ||
        (scenario->is_routine && !incidents[i].is_routine))
        return;
    bool happens = !is_omitted(scenario) && incidents[i].cause(scenario, machine);
    if (happens)
        audit_trace(&scenario->audit, "* %s (%s)", incidents[i].name, machine->name);
    record_incident(scenario, happens ? incidents[i].effect : INCIDENT_OTHER, machine);
}

/* --- the passing of time --- */

static bool take_if_due(const struct world *world, uint64_t *time)
{
    bool is_due = *time != 0 && world->now >= *time;
    if (is_due)
        *time = 0;
    return is_due;
}

static void follow_schedule(struct world *world, struct machine *machine, struct schedule *schedule)
{
    if (take_if_due(world, &schedule->overload_ends_at))
        machine->is_overloaded = false;
    if (take_if_due(world, &schedule->leaves_at))
        world_shut_down(world, machine);
    if (take_if_due(world, &schedule->returns_at) && machine->down_since)
        world_power_on(world, machine);
    if (take_if_due(world, &schedule->agent_returns_at)) {
        machine->has_left = false;
        world_restart_agent(world, machine);
    }
    if (machine_is_up(machine) && take_if_due(world, &schedule->maintenance_ends_at))
        world_agent_set_maintenance(machine, false);
}

/* Each unit repeats its command until that has succeeded once since the boot. */
static void run_catch_up_units(struct scenario *scenario, struct machine *machine)
{
    const struct world *world = scenario->world;
    struct schedule *schedule = schedule_of(scenario, machine);
    if (schedule->boots != machine->boots && one_in(scenario, 2)) /* by the handlers of joins */
        machine->queue_blocked_until = within(scenario, 10);
    for (enum world_service service = WEB; service <= (world->has_api ? API : WEB); service++) {
        const struct run *last = schedule->catch_ups[service];
        bool must_retry = last && !is_running(last) && !last->command.has_succeeded &&
                          world->now >= last->command.pipeline.ended_at + RETRY_NS;
        if (must_retry || schedule->boots != machine->boots)
            schedule->catch_ups[service] = start_catch_up(scenario, service, machine);
    }
    schedule->boots = machine->boots;
}

static void step(struct scenario *scenario)
{
    struct world *world = scenario->world;
    for (size_t i = 0; i < world->count; i++) {
        follow_schedule(world, &world->machines[i], &scenario->schedules[i]);
        if (scenario->catches_up_at_boot && machine_is_up(&world->machines[i]))
            run_catch_up_units(scenario, &world->machines[i]);
    }
    audit_step(&scenario->audit);
    if (world->now > SECONDS(2000))
        scenario->audit.violation = "every command ends";
}

/* Chance alone rarely puts a deploy's turn behind a catch-up that is still queued. */
static void contest_queues(struct scenario *scenario)
{
    for (size_t i = 0; i < scenario->world->count; i++) {
        struct machine *machine = &scenario->world->machines[i];
        const struct run *catch_up = scenario->schedules[i].catch_ups[WEB];
        if (catch_up && world_agent_has_queued(machine, &catch_up->command.pipeline) &&
            one_in(scenario, 30))
            deploy_other_service(scenario, machine);
    }
}

static void step_with_incidents(struct scenario *scenario)
{
    struct world *world = scenario->world;
    if (!scenario->is_routine)
        contest_queues(scenario);
    if (world->milestones > scenario->incident_milestone) {
        scenario->incident_milestone = world->milestones + world_draw(world, 16);
        cause_incident(scenario, world->milestone_machine);
    } else if (scenario->audit.speaker && scenario->has_stalls && one_in(scenario, 3)) {
        audit_trace(&scenario->audit, "* stalled command");
        stall_command(scenario, NULL);
    } else if (one_in(scenario, SECONDS(scenario->is_routine ? 3 : 8) / world->tick)) {
        cause_incident(scenario, any_machine(scenario));
    }
    step(scenario);
}

/* --- scenarios --- */

static void install_at_start(struct machine *machine, const char *version, uint64_t stamp)
{
    const struct turn_request deploy = {.deploy = stamp != 0, .stamp = stamp, .complete = true};
    snprintf(machine->installed, sizeof machine->installed, "%s", version);
    machine->disk[WEB] = machine->disk[API] =
        installed_release_of_start(&deploy, span_text(version));
}

/* A machine that is not current is switched off, and has either missed a deploy or never run. */
static void draw_machine(struct scenario *scenario, struct machine *machine, bool is_current)
{
    if (is_current)
        install_at_start(machine, INITIAL_VERSION, 2);
    else if (one_in(scenario, 2))
        install_at_start(machine, OBSOLETE_VERSION, 1);
    else
        install_at_start(machine, IMAGE_VERSION, 0);
    if (one_in(scenario, 8))
        machine->handler =
            !scenario->is_routine && one_in(scenario, 4) ? HANDLER_NONE : HANDLER_APPLICATION;
    if (machine->handler == HANDLER_APPLICATION) {
        if (is_omitted(scenario))
            machine->handler = HANDLER_SCRIPT;
        record_incident(scenario, INCIDENT_APPLICATION_HANDLER, machine);
    }
    machine->listed.presence = PRESENCE_GONE;
    schedule_of(scenario, machine)->boots = machine->boots;
    world_restart_agent(scenario->world, machine);
    if (!is_current)
        world_power_off(scenario->world, machine, one_in(scenario, 2) ? SECONDS(4) : FOREVER_NS);
}

static void draw_world(struct scenario *scenario)
{
    static const unsigned losses[] = {0, 0, 2, 10};
    struct world *world = scenario->world;
    scenario->is_routine = one_in(scenario, 3);
    do
        scenario->favorite = world_draw(world, INCIDENTS);
    while (scenario->is_routine && !incidents[scenario->favorite].is_routine);
    scenario->has_stalls = !scenario->is_routine && one_in(scenario, 3);
    scenario->catches_up_at_boot = !one_in(scenario, 4);
    world->pipelines[0].start_at = 0;
    world->tick = MILLISECONDS(100);
    world->check_interval = SECONDS(1 + world_draw(world, 2));
    world->loss_percent = losses[world_draw(world, 4)];
    world->join_time = MILLISECONDS(200 + world_draw(world, 2000));
    world->disk_time = one_in(scenario, 3) ? world_draw(world, SECONDS(1)) : 0;
    world->saves_stamps = true;
    world->is_strict = one_in(scenario, 2);
    world->has_api = one_in(scenario, 2);
    size_t current = 1 + scenario->is_routine + world_draw(world, 3);
    for (size_t i = 0; i < world->count; i++)
        draw_machine(scenario, &world->machines[i], i < current);
}

static void run_until(struct scenario *scenario, uint64_t time)
{
    while (scenario->world->now < time && !scenario->audit.violation)
        step_with_incidents(scenario);
}

/* Catch-ups wait for deploys, so they need time without any in order to meet each other. */
static void run_catch_ups(struct scenario *scenario)
{
    run_until(scenario, scenario->world->now + SECONDS(4));
    scale_out(scenario, NULL);
    run_until(scenario, within(scenario, 4));
    catch_up_by_hand(scenario, NULL);
    run_until(scenario, within(scenario, 40));
}

static void run_deploys(struct scenario *scenario, uint64_t count)
{
    const struct audit *audit = &scenario->audit;
    for (; count > 0 && !audit->violation; count--) {
        run_until(scenario, within(scenario, 8) + SECONDS(5));
        start_deploy(scenario);
        bool is_overlapped = !scenario->is_routine && one_in(scenario, 3);
        while (!is_overlapped && is_running(scenario->deploy) && !audit->violation)
            step_with_incidents(scenario);
    }
}

/* Deploys one version to one machine after another, in two rounds that may both miss one. */
static void run_parts(struct scenario *scenario)
{
    const struct audit *audit = &scenario->audit;
    struct run *first = NULL;
    for (size_t i = 0; i < 2 * scenario->world->count && !audit->violation; i++) {
        const struct machine *machine = &scenario->world->machines[i % scenario->world->count];
        if (one_in(scenario, 4) || !machine_is_up(machine) ||
            (first && strcmp(machine->installed, first->version) == 0))
            continue;
        run_until(scenario, within(scenario, 8) + SECONDS(scenario->is_routine ? 10 : 1));
        struct run *part = scenario->deploy = new_deploy(scenario, WEB);
        part->node = machine;
        part->is_undisturbed = scenario->is_routine;
        part->first_part = first;
        if (first)
            memcpy(part->version, first->version, sizeof part->version);
        else
            first = part;
        start(scenario, part, one_in(scenario, 2) ? "" : " -min-healthy=0");
        while (is_running(part) && !audit->violation)
            step_with_incidents(scenario);
    }
    run_catch_ups(scenario);
}

static bool is_quiet(struct scenario *scenario)
{
    const struct world *world = scenario->world;
    for (size_t i = 0; i < world->count; i++) {
        const struct machine *machine = &world->machines[i];
        const struct schedule *schedule = &scenario->schedules[i];
        if (machine->is_overloaded || schedule->leaves_at || schedule->agent_returns_at ||
            machine->handler_ends_at || machine->strikes_at ||
            (machine_is_up(machine) &&
             (machine->agent.has_work || schedule->maintenance_ends_at)) ||
            world->now < machine->queue_blocked_until)
            return false;
    }
    return !any_running(scenario);
}

static void await_quiet(struct scenario *scenario)
{
    const struct world *world = scenario->world;
    for (uint64_t since = world->now;
         world->now < since + SECONDS(6) && !scenario->audit.violation;) {
        step(scenario);
        if (!is_quiet(scenario))
            since = world->now;
    }
}

/* Whatever has happened, no state is left that a good deploy cannot get past. After routine
 * changes, a catch-up is enough, unless parts have left it nothing to install. */
static void recover(struct scenario *scenario)
{
    struct world *world = scenario->world;
    scenario->catches_up_at_boot = false;
    world->loss_percent = 0;
    await_quiet(scenario);
    for (size_t i = 0; i < world->count; i++) {
        scale_out(scenario, NULL);
        world->machines[i].handler = HANDLER_SCRIPT;
        step(scenario);
    }
    await_quiet(scenario);
    if (scenario->audit.violation)
        return;
    bool needs_deploy = !scenario->is_routine || scenario->has_parts;
    struct run *run = needs_deploy ? new_deploy(scenario, WEB) : new_run(scenario, WEB);
    run->is_final = run->no_skip = true;
    start(scenario, run, " -batch=100% -min-healthy=0");
    await_quiet(scenario);
}

static void scenario_fini(struct scenario *scenario)
{
    for (size_t i = 0; i < scenario->audit.run_count; i++) {
        struct run *run = scenario->audit.runs[i];
        world_command_signal(&run->command, SIGKILL);
        world_command_step(&run->command);
        free(run);
    }
    world_shell_fini(&scenario->audit.shell);
    world_free(&scenario->world);
}

/* Returns the promise that was broken or NULL, and counts those that were put to the test. */
static const char *play(uint64_t seed, FILE *trace, size_t *tested, struct case_history *history,
                        size_t omitted)
{
    SCOPED(scenario_fini)
    struct scenario scenario = {.world = world_new(seed, (size_t)(3 + seed % 4)),
                                .audit.trace = trace,
                                .has_parts = seed % 11 == 0,
                                .history = history,
                                .omitted = omitted};
    draw_world(&scenario);
    audit_begin(&scenario.audit, scenario.world);
    audit_trace(&scenario.audit, "routine %d, strict %d, loss %u%%, disk %" PRIu64 " ms",
                scenario.is_routine, scenario.world->is_strict, scenario.world->loss_percent,
                scenario.world->disk_time / NANOSECONDS_PER_MS);
    bool begins_with_catch_ups = one_in(&scenario, 3);
    if (begins_with_catch_ups)
        run_catch_ups(&scenario);
    if (scenario.has_parts)
        run_parts(&scenario);
    else
        run_deploys(&scenario, begins_with_catch_ups ? 1 : 1 + world_draw(scenario.world, 3));
    recover(&scenario);
    for (size_t i = 0; i < PROMISES; i++)
        tested[i] += scenario.audit.is_tested[i];
    if (history)
        history->violation = scenario.audit.details;
    return scenario.audit.violation;
}

static bool run_scenario(uint64_t seed, FILE *trace, size_t *tested)
{
    const char *violation = play(seed, trace, tested, NULL, 0);
    if (violation)
        print_error("ROLLOUT_SEED=%" PRIu64 " breaks \"%s\"\n", seed, violation);
    return !violation;
}

/* Returns the known limit that explains why a scenario fails, or NULL. */
static const struct known_limit *classify(uint64_t seed)
{
    struct case_history history = {};
    size_t tested[PROMISES] = {};
    if (!play(seed, NULL, tested, &history, 0))
        return NULL;
    for (size_t i = history.count; i-- > 0;) {
        const struct known_limit *limit = find_known_limit(&history, i);
        if (limit && !play(seed, NULL, tested, NULL, i + 1))
            return limit;
    }
    return NULL;
}

/* tools/run-searches reads the line that this prints. */
static bool is_known_limit(uint64_t seed)
{
    const struct known_limit *limit = classify(seed);
    if (limit)
        print_error("known limit %s, 1 in %u: seed %" PRIu64 "\n", limit->name, limit->one_in,
                    seed);
    return limit != NULL;
}

TEST(deploys_and_catch_ups_keep_their_promises)
{
    const char *wanted = getenv("ROLLOUT_SEEDS"), *start = getenv("ROLLOUT_SEED");
    uint64_t first = start ? strtoull(start, NULL, 10) : 1;
    uint64_t seeds = wanted ? strtoull(wanted, NULL, 10) : SEEDS;
    size_t tested[PROMISES] = {}, violations = 0;
    if (start && !wanted) {
        assert_true(run_scenario(first, stderr, tested));
        return;
    }
    for (uint64_t i = 0; i < seeds; i++)
        violations +=
            !run_scenario(first + i, NULL, tested) && !(start && is_known_limit(first + i));
    print_message("Of %" PRIu64 " scenarios, these put each promise to the test:\n", seeds);
    for (size_t i = 0; i < PROMISES; i++)
        print_message("%7zu  %s\n", tested[i], promise_texts[i]);
    assert_int_equal(violations, 0);
    for (size_t i = 0; i < PROMISES && !start; i++)
        assert_true(tested[i] > 0); /* or the scenarios have lost their faults */
}

TEST(a_deploy_survives_a_graceful_restart_of_an_agent_that_is_still_saving_its_version)
{
    size_t tested[PROMISES] = {};
    assert_true(run_scenario(5002971, NULL, tested));
}

TEST(an_instance_whose_turn_expires_while_its_version_is_erased_is_still_reported_as_outdated)
{
    size_t tested[PROMISES] = {};
    assert_true(run_scenario(1799081235710437, NULL, tested));
}

TEST(a_catch_up_does_not_reinstall_a_version_whose_replacement_never_started)
{
    size_t tested[PROMISES] = {};
    assert_true(run_scenario(1799088469826770, NULL, tested));
    assert_true(run_scenario(1799088469827442, NULL, tested));
}

TEST(a_late_part_of_a_complete_deploy_does_not_outdate_its_first_one)
{
    size_t tested[PROMISES] = {};
    assert_true(run_scenario(1799200000015957, NULL, tested));
}

/* These scenarios break a promise as the checker reads it, for a reason that deploy_limits.c gives. */
TEST(known_limits_still_apply)
{
    static const struct {
        uint64_t seed;
        const char *limit;
    } examples[] = {
        {1799080270691648, "no-current-instance"},
        {1799081562769346, "no-current-instance"},
        {1799080270693416, "hidden-change"}, /* a reset, and a leave before the next poll */
        {1799090890924880, "hidden-change"},
        {1799081235712092, "hidden-change"}, /* a failure during a restart of the agent */
        {1799088469826818, "hidden-change"}, /* a failure just before one */
        {1799094919956696, "hidden-change"},
        {1799081562780424, "hidden-change"}, /* a failure just before maintenance */
        {1799153276835492, "hidden-change"},
        {1799094919978063, "hidden-script"},
        {1799153276843295, "hidden-script"},
        {1799081562778110, "mute-application"},
    };
    for (size_t i = 0; i < sizeof examples / sizeof *examples; i++) {
        const struct known_limit *limit = classify(examples[i].seed);
        if (!limit || strcmp(limit->name, examples[i].limit) != 0)
            fail_msg("ROLLOUT_SEED=%" PRIu64 " is not the limit %s", examples[i].seed,
                     examples[i].limit);
    }
}

/* Few random scenarios get this far. */
TEST(the_summary_does_not_call_a_machine_untouched_that_has_shut_down_in_its_turn_and_returned)
{
    SCOPED(scenario_fini) struct scenario scenario = {.world = world_new(1, 4)};
    struct world *world = scenario.world;
    world->pipelines[0].start_at = 0;
    audit_begin(&scenario.audit, world);
    struct run *deploy = new_deploy(&scenario, WEB);
    start(&scenario, deploy, "");
    while (is_running(deploy) && !world->machines[1].handler_ends_at)
        step(&scenario);
    assert_true(scale_in(&scenario, &world->machines[1]));
    while (is_running(deploy) && !world->machines[2].handler_ends_at)
        step(&scenario);
    world_power_on(world, &world->machines[1]);
    world->machines[2].handler_ends_at = FOREVER_NS;
    while (is_running(deploy))
        step(&scenario);
    assert_true(scenario.audit.is_tested[PROMISE_UNTOUCHED]);
    assert_null(scenario.audit.violation);
}
