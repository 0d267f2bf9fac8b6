/* The promises about deploys and catch-ups (see deploy_promises.h). */
#include "deploy_promises.h"

#include "words.h"

#include <stdarg.h>

/* How long a change may take to reach another agent, and to have its effect there. */
#define NEWS_NS (GOSSIP_LAG_MAX_NS + SECONDS(1))

enum { IMAGE_ORDER = 1, OBSOLETE_ORDER, INITIAL_ORDER };

const char *const promise_texts[PROMISES] = {
    [PROMISE_RAN_ONCE] = "status 0: each handler ran exactly once, and succeeded",
    [PROMISE_VERIFIED] = "status 0: each instance passed its checks",
    [PROMISE_SETTLED] = "status 0: each instance stayed healthy for -settle",
    [PROMISE_NO_FAILURE_SINCE] = "a failure or a reboot after a turn prevents status 0",
    [PROMISE_NOT_OVERWRITTEN] = "of overlapping deploys, an overwritten one does not succeed",
    [PROMISE_SKIPS_ONLY_UNAVAILABLE] = "only an unavailable instance is skipped",
    [PROMISE_NO_SKIP] = "-no-skip fails instead of skipping",
    [PROMISE_NEEDS_HANDLER] = "a script for all events cannot pass a deploy's turn",
    [PROMISE_UNTOUCHED] = "no script ever runs on an instance listed as untouched",
    [PROMISE_QUEUED_TURN_IS_DROPPED] = "a queued turn is dropped when its command ends",
    [PROMISE_ONE_SCRIPT] = "a rollout waits for the script of an earlier one",
    [PROMISE_DRAINED] = "a script's drain outlasts a restart of the agent",
    [PROMISE_TRUE_VERSION] = "a failed or interrupted script leaves no wrong version",
    [PROMISE_ROUTINE_SUCCEEDS] = "a good deploy succeeds amid routine changes",
    [PROMISE_SCALE_IN] = "a deploy tolerates a scale-in",
    [PROMISE_AGENT_RESTART] = "a deploy tolerates a graceful restart of an agent",
    [PROMISE_WAITS_FOR_CATCH_UP] = "a catch-up's script does not stop a deploy",
    [PROMISE_DEPLOY_GOES_FIRST] = "a deploy's turn goes ahead of queued catch-ups",
    [PROMISE_ONLY_COMPLETE] = "a catch-up spreads no canary and no failed release",
    [PROMISE_PARTS_ADD_UP] = "filtered deploys that reach every instance are complete",
    [PROMISE_TOO_FEW_PARTS] = "filtered deploys that leave out an instance are not complete",
    [PROMISE_NOT_OBSOLETE] = "a catch-up installs nothing before the last complete deploy",
    [PROMISE_NO_DOWNGRADE] = "a catch-up replaces a known version only with a later one",
    [PROMISE_ONE_DRAIN] = "catch-ups never drain serving instances at the same time",
    [PROMISE_CURRENT] = "status 0 of -catch-up -no-skip: the instance is current",
    [PROMISE_OUTDATED] = "an instance that has missed a deploy is reported as outdated",
    [PROMISE_STRICT] = "an outdated strict instance is out of discovery",
    [PROMISE_NOT_OUTDATED] = "a canary or a failed deploy outdates no instance",
    [PROMISE_LAST_HEALTHY] = "outdated instances serve if no other is healthy",
    [PROMISE_RECOVERS] = "once the faults have ended, the next command succeeds",
};

void audit_trace(const struct audit *audit, const char *format, ...)
{
    va_list arguments;
    if (!audit->trace)
        return;
    fprintf(audit->trace, "%6.1f  ", (double)audit->shell.world->now / NANOSECONDS_PER_S);
    va_start(arguments, format);
    vfprintf(audit->trace, format, arguments);
    va_end(arguments);
    fputc('\n', audit->trace);
}

/* For a promise that always applies, but is put to the test only in some situations. */
static void require_always(struct audit *audit, enum promise promise, bool is_kept)
{
    if (is_kept || audit->violation)
        return;
    audit->violation = promise_texts[promise];
    audit->details.promise = promise;
    audit_trace(audit, "BROKEN: %s", audit->violation);
    audit->trace = NULL;
}

static void require(struct audit *audit, enum promise promise, bool is_kept)
{
    audit->is_tested[promise] = true;
    require_always(audit, promise, is_kept);
}

/* Notes what the next requirement is about. */
static void consider(struct audit *audit, struct violation details)
{
    details.promise = PROMISES;
    if (!audit->violation)
        audit->details = details;
}

/* --- releases --- */

static bool is_catch_up(const struct run *run)
{
    return !*run->version;
}

static bool is_running(const struct run *run)
{
    return !run->command.pipeline.ended_at;
}

static const struct run *find_deploy(const struct audit *audit, const char *version)
{
    for (size_t i = 0; *version && i < audit->run_count; i++)
        if (strcmp(audit->runs[i]->version, version) == 0)
            return audit->runs[i];
    return NULL;
}

/* Returns 0 for a release that is half installed. */
static unsigned order_of(const struct audit *audit, const char *version)
{
    const struct run *deploy = find_deploy(audit, version);
    if (deploy)
        return deploy->order;
    if (strcmp(version, INITIAL_VERSION) == 0)
        return INITIAL_ORDER;
    if (strcmp(version, OBSOLETE_VERSION) == 0)
        return OBSOLETE_ORDER;
    return *version ? IMAGE_ORDER : 0;
}

/* A command that is killed after its summary may have told only some of its instances. */
static bool may_be_complete(const struct run *deploy)
{
    return deploy->has_covered ||
           ((!deploy->node || deploy->was_alone) && !deploy->has_stopped &&
            !deploy->is_incomplete && memchr(deploy->is_done, true, FLEET_MAX));
}

static unsigned last_that_may_be_complete(const struct audit *audit)
{
    unsigned last = INITIAL_ORDER;
    for (size_t i = 0; i < audit->run_count; i++)
        if (audit->runs[i]->order > last && may_be_complete(audit->runs[i]))
            last = audit->runs[i]->order;
    return last;
}

/* Returns the order of the last complete deploy that a machine has been able to vouch for, from
 * before `time` until now, or 0. Nothing is promised about a deploy whose machines are all gone. */
static unsigned last_known_complete(const struct audit *audit, uint64_t time)
{
    unsigned last = 0;
    for (size_t i = 0; i < audit->shell.world->count; i++) {
        const struct instance_history *history = &audit->histories[i];
        if (history->witness_since && history->witness_since + NEWS_NS <= time &&
            history->witnessed > last)
            last = history->witnessed;
    }
    return last;
}

/* The version that the agent shows, as `serf status` does. */
static const char *claimed_version(const struct machine *machine)
{
    return machine->agent.releases[WEB].installed.version;
}

/* --- the output --- */

static void read_names(const struct world *world, struct span names, bool *is_listed)
{
    for (size_t i = 0; i < world->count; i++)
        is_listed[i] = span_contains(names, world->machines[i].name);
}

/* The agent must have been there to report the script, and an operator's maintenance hides it. */
static void check_earlier_scripts(struct audit *audit, const struct run *deploy)
{
    const struct world *world = audit->shell.world;
    uint64_t start_at = deploy->command.pipeline.start_at;
    for (size_t i = 0; i < world->count; i++) {
        const struct instance_history *history = &audit->histories[i];
        if (history->available_since && history->available_since + NEWS_NS < start_at &&
            history->script_began_at < start_at)
            require_always(audit, PROMISE_ONE_SCRIPT, !world->machines[i].handler_ends_at);
    }
}

/* A filter that leaves out no known instance is no restriction. */
static bool may_be_alone(const struct audit *audit, const struct machine *machine)
{
    const struct world *world = audit->shell.world;
    for (size_t i = 0; i < world->count; i++) {
        uint64_t listed_at = audit->histories[i].listed_at;
        if (&world->machines[i] != machine && listed_at && listed_at + NEWS_NS < world->now)
            return false;
    }
    return true;
}

static void on_turn(struct audit *audit, struct run *run, struct span name)
{
    const struct world *world = audit->shell.world;
    run->command.pipeline.visits[world_find_machine(world, name) - world->machines].began_at =
        world->now;
    if (run->service == WEB && !run->node && !is_catch_up(run))
        check_earlier_scripts(audit, run);
}

static void on_line(struct pipeline *pipeline, struct span line)
{
    struct run *run = (struct run *)pipeline;
    struct world *world = run->command.shell->world;
    struct audit *audit = world->context;
    struct span rest;
    audit_trace(audit, "[%s %s] %.*s", run->service == WEB ? "web" : "api",
                run->command.host ? run->command.host->name : run->version, SPAN_PRINT(line));
    audit->speaker = run;
    if (span_cut_start(line, "Done: ", &rest)) {
        read_names(world, rest, run->is_done);
        run->summary_at = world->now;
        run->was_alone = may_be_alone(audit, run->node);
    }
    if (span_cut_start(line, "Untouched: ", &rest) && !is_catch_up(run))
        read_names(world, rest, run->is_untouched);
    if (span_cut_start(line, "Deploying to ", &rest))
        on_turn(audit, run, take_field(&rest, " "));
    if (span_cut_start(line, "Waiting for the turn of an earlier rollout to end on ", &rest))
        run->awaited = world_find_machine(world, rest);
    run->has_stopped |= span_starts_with(line, "Error");
    run->has_completed |= span_contains(line, "it is now the last complete version");
    run->has_warned |= span_contains(line, "warning: this deploy");
    if (run->service == WEB && span_contains(line, "this deploy is not complete")) {
        run->is_incomplete = true;
        for (size_t i = 0; i < world->count; i++)
            if (run->is_done[i])
                audit->histories[i].witnessed = 0;
    }
    const struct machine *subject = world_find_machine(world, take_field(&line, " "));
    if (subject && span_equal_text(line, "is healthy"))
        pipeline->visits[subject - world->machines].finished_at = world->now;
}

/* --- when a script starts --- */

/* A catch-up cannot know about a script on a machine whose agent was away when the turn began. */
static void check_one_drain(struct audit *audit, const struct run *run, uint64_t began_at)
{
    const struct world *world = audit->shell.world;
    for (size_t i = 0; i < audit->run_count; i++) {
        const struct run *other = audit->runs[i];
        if (other != run && is_catch_up(other) && is_running(other) && other->service == WEB)
            audit->is_tested[PROMISE_ONE_DRAIN] = true;
    }
    for (size_t i = 0; i < world->count; i++) {
        const struct machine *machine = &world->machines[i];
        const struct run *other = (struct run *)machine->deployed;
        uint64_t joined_since = audit->histories[i].joined_since;
        bool was_away =
            !joined_since || (other && other->command.pipeline.visits[i].interrupted_at &&
                              joined_since + NEWS_NS > began_at);
        consider(audit,
                 (struct violation){.machine = i, .since = audit->histories[i].script_began_at});
        if (other && other != run && machine->handler_ends_at && !was_away)
            require_always(audit, PROMISE_ONE_DRAIN, !other->took_from_discovery[i]);
    }
}

static void check_catch_up_script(struct audit *audit, struct run *run, size_t index)
{
    const struct world *world = audit->shell.world;
    const struct machine *machine = &world->machines[index];
    const struct run *source = find_deploy(audit, machine->installing);
    unsigned order = order_of(audit, machine->installing);
    unsigned known = last_known_complete(audit, run->command.pipeline.start_at);
    audit->is_tested[PROMISE_ONLY_COMPLETE] |= audit->last_order > last_that_may_be_complete(audit);
    require_always(audit, PROMISE_ONLY_COMPLETE,
                   source ? may_be_complete(source) : order > IMAGE_ORDER);
    if (known != 0)
        require(audit, PROMISE_NOT_OBSOLETE, order >= known);
    if (audit->histories[index].has_claimed)
        require(audit, PROMISE_NO_DOWNGRADE, order > order_of(audit, machine->installed));
    uint64_t began_at = run->command.pipeline.visits[index].began_at;
    bool has_just_recovered =
        machine->failed_at != 0 && machine->serving_since + NEWS_NS > world->now;
    run->took_from_discovery[index] =
        machine->serving_since && !has_just_recovered && !run->has_stale_start[index];
    if (run->took_from_discovery[index])
        check_one_drain(audit, run, began_at);
}

static void check_script(struct world *world, struct pipeline *pipeline, size_t index)
{
    struct audit *audit = world->context;
    struct run *run = (struct run *)pipeline;
    const struct machine *machine = &world->machines[index];
    audit_trace(audit, "%s begins to install %s", machine->name, machine->installing);
    require_always(audit, PROMISE_ONE_SCRIPT, !machine->handler_ends_at);
    require_always(audit, PROMISE_UNTOUCHED, !run->is_untouched[index]);
    /* An agent needs three seconds of silence to know that a command has died. */
    require_always(audit, PROMISE_QUEUED_TURN_IS_DROPPED,
                   is_running(run) ||
                       world->now < pipeline->ended_at + SECONDS(4) + world->disk_time);
    if (is_catch_up(run)) {
        check_catch_up_script(audit, run, index);
    } else {
        const struct visit *visit = &pipeline->visits[index];
        require_always(audit, PROMISE_RAN_ONCE, visit->runs == 0 || visit->has_shut_down_in_turn);
        struct run *first = run->first_part ? run->first_part : run;
        if (first->order == 0)
            first->order = ++audit->last_order;
        run->order = first->order;
        if (run->node)
            audit->histories[index].witnessed = 0;
    }
    audit->histories[index].has_claimed = false;
    audit->histories[index].script_began_at = world->now;
}

static bool has_queued(const struct audit *audit, const struct machine *machine, bool of_catch_up)
{
    for (size_t i = 0; i < audit->run_count; i++)
        if (is_catch_up(audit->runs[i]) == of_catch_up &&
            world_agent_has_queued(machine, &audit->runs[i]->command.pipeline))
            return true;
    return false;
}

static void check_admission(struct world *world, const struct packet *start)
{
    if (is_catch_up((struct run *)start->pipeline))
        require_always(world->context, PROMISE_DEPLOY_GOES_FIRST,
                       !has_queued(world->context, start->machine, false));
}

/* --- when a command ends --- */

/* Returns when the last instance had given the evidence that the command needs. A failure after that
 * may be too late for it. */
static uint64_t last_evidence(const struct world *world, const struct run *run)
{
    uint64_t last = 0;
    for (size_t i = 0; i < world->count; i++) {
        const struct visit *visit = &run->command.pipeline.visits[i];
        uint64_t time = run->has_settle ? visit->succeeded_at + run->settle : visit->proven_at;
        if (run->is_done[i] && time > last)
            last = time;
    }
    return last;
}

static void check_turn(struct audit *audit, const struct run *run, size_t index)
{
    const struct world *world = audit->shell.world;
    const struct visit *visit = &run->command.pipeline.visits[index];
    bool has_succeeded = run->command.has_succeeded;
    if (run->is_untouched[index])
        require(audit, PROMISE_UNTOUCHED, visit->runs == 0);
    if (world->machines[index].handler == HANDLER_NONE && visit->began_at)
        require(audit, PROMISE_NEEDS_HANDLER, !run->is_done[index]);
    struct violation details = {
        .machine = index, .since = visit->failed_at, .stalled_for = run->stalled_for};
    consider(audit, details);
    if (visit->failed_at && !is_catch_up(run))
        require(audit, PROMISE_NO_FAILURE_SINCE,
                !has_succeeded || visit->failed_at >= last_evidence(world, run));
    details.since = visit->overwritten_at;
    consider(audit, details);
    if (visit->overwritten_at && !is_catch_up(run))
        require(audit, PROMISE_NOT_OVERWRITTEN,
                !has_succeeded || visit->overwritten_at >= last_evidence(world, run));
    if (!has_succeeded || !run->is_done[index])
        return;
    require(audit, PROMISE_RAN_ONCE, visit->succeeded_at != 0);
    if (run->has_settle)
        require(audit, PROMISE_SETTLED, visit->healthy_for >= run->settle);
    else
        require(audit, PROMISE_VERIFIED, visit->proven_at != 0);
}

static void check_skipped(struct audit *audit, const struct run *run, size_t index)
{
    const struct instance_history *history = &audit->histories[index];
    const struct pipeline *pipeline = &run->command.pipeline;
    if (run->command.has_succeeded)
        require(audit, PROMISE_SKIPS_ONLY_UNAVAILABLE,
                !history->available_since ||
                    history->available_since + NEWS_NS > last_evidence(audit->shell.world, run));
    if (run->no_skip && !pipeline->visits[index].runs && history->listed_at &&
        history->listed_at < pipeline->start_at)
        require(audit, PROMISE_NO_SKIP, !run->command.has_succeeded);
}

static void check_caught_up(struct audit *audit, const struct run *run, size_t index)
{
    const struct machine *machine = &audit->shell.world->machines[index];
    const struct pipeline *pipeline = &run->command.pipeline;
    uint64_t joined_since = audit->histories[index].joined_since;
    unsigned known = last_known_complete(audit, pipeline->start_at);
    bool has_been_listed =
        joined_since && (run->node || joined_since + NEWS_NS < pipeline->start_at);
    /* The turn of another rollout may have begun since the catch-up's last look. */
    bool is_taken_over = machine->deployed != pipeline &&
                         audit->histories[index].script_began_at > pipeline->start_at;
    if (known != 0 && has_been_listed && !(is_taken_over && !*machine->installed))
        require(audit, PROMISE_CURRENT, order_of(audit, machine->installed) >= known);
}

static void check_expected_success(struct audit *audit, const struct run *run)
{
    bool has_succeeded = run->command.has_succeeded;
    if (run->awaited)
        consider(audit, (struct violation){
                            .machine = (size_t)(run->awaited - audit->shell.world->machines),
                            .waits_without_script = !run->awaited->handler_ends_at});
    if (run->is_final)
        require(audit, PROMISE_RECOVERS, has_succeeded);
    if (!run->is_routine)
        return;
    if (run->has_met_scale_in)
        require(audit, PROMISE_SCALE_IN, has_succeeded);
    if (run->has_met_restart)
        require(audit, PROMISE_AGENT_RESTART, has_succeeded);
    if (run->has_met_catch_up)
        require(audit, PROMISE_WAITS_FOR_CATCH_UP, has_succeeded);
    require(audit, PROMISE_ROUTINE_SUCCEEDS, has_succeeded);
}

static void note_witness(struct audit *audit, const struct run *run, size_t index)
{
    const struct machine *machine = &audit->shell.world->machines[index];
    struct instance_history *history = &audit->histories[index];
    if (run->command.has_succeeded && !run->node && !run->has_warned && history->joined_since &&
        history->joined_since < run->command.pipeline.visits[index].finished_at &&
        strcmp(claimed_version(machine), run->version) == 0) {
        history->witnessed = run->order;
        history->witness_since = 0;
    }
}

/* Returns whether the version is on each machine that the command must have seen, and on a second
 * one if there is any. */
static bool may_have_covered(const struct audit *audit, const struct run *part)
{
    const struct world *world = audit->shell.world;
    size_t reached = 0;
    for (size_t i = 0; i < world->count; i++) {
        uint64_t since = audit->histories[i].available_since;
        if (strcmp(world->machines[i].installed, part->version) == 0)
            reached++;
        else if (since && since + NEWS_NS <= part->summary_at)
            return false;
    }
    return reached > 1 || part->was_alone;
}

/* Returns whether all other machines have either served the version or been off since before the
 * part began, and the former are the majority. */
static bool has_surely_covered(const struct audit *audit, const struct run *part)
{
    const struct world *world = audit->shell.world;
    size_t reached = 0;
    for (size_t i = 0; i < world->count; i++) {
        const struct machine *machine = &world->machines[i];
        bool has_version = strcmp(machine->installed, part->version) == 0;
        uint64_t since = has_version ? audit->histories[i].serving_version_since : 0;
        reached += since != 0;
        since = since ? since : machine->down_since;
        if (machine != part->node &&
            (!since || since + DETECTION_NS + NEWS_NS > part->command.pipeline.start_at))
            return false;
    }
    return reached > 1 && 2 * reached >= world->count;
}

static void check_part(struct audit *audit, const struct run *part)
{
    const struct world *world = audit->shell.world;
    bool was_complete = last_known_complete(audit, world->now) == part->order;
    if (!part->first_part->has_covered && part->command.has_succeeded)
        require(audit, PROMISE_TOO_FEW_PARTS, !part->has_completed);
    if (part->is_undisturbed && part->command.has_succeeded && !was_complete &&
        has_surely_covered(audit, part))
        require(audit, PROMISE_PARTS_ADD_UP, part->has_completed);
    for (size_t i = 0; i < world->count && part->has_completed; i++) {
        struct instance_history *history = &audit->histories[i];
        if (history->available_since &&
            history->available_since + NEWS_NS < part->command.pipeline.start_at &&
            strcmp(claimed_version(&world->machines[i]), part->version) == 0) {
            history->witnessed = part->order;
            history->witness_since = 0;
        }
    }
}

static void check_end(struct audit *audit, const struct run *run)
{
    const struct world *world = audit->shell.world;
    check_expected_success(audit, run);
    if (run->first_part)
        check_part(audit, run);
    for (size_t i = 0; i < world->count && run->service == WEB; i++) {
        if (run->node && run->node != &world->machines[i])
            continue;
        if (world_agent_has_queued(&world->machines[i], &run->command.pipeline))
            audit->is_tested[PROMISE_QUEUED_TURN_IS_DROPPED] = true;
        check_turn(audit, run, i);
        if (!is_catch_up(run) && run->is_done[i])
            note_witness(audit, run, i);
        else if (!is_catch_up(run))
            check_skipped(audit, run, i);
        else if (run->no_skip && run->command.has_succeeded)
            check_caught_up(audit, run, i);
    }
}

/* --- at every tick --- */

/* Keeps the time since which a condition has been true, and returns for how long that is. */
static uint64_t track(const struct world *world, uint64_t *since, bool condition)
{
    if (!condition)
        *since = 0;
    else if (*since == 0)
        *since = world->now;
    return condition ? world->now - *since : 0;
}

static void update_history(struct instance_history *history, const struct machine *machine)
{
    const struct world *world = machine->world;
    bool has_joined = machine_has_joined(machine);
    track(world, &history->listed_at, machine->listed.presence != PRESENCE_GONE);
    track(world, &history->joined_since, has_joined);
    track(world, &history->witness_since, has_joined);
    track(world, &history->available_since,
          has_joined && !machine->in_maintenance && !machine->service_in_maintenance);
    track(world, &history->serving_version_since,
          machine->serving_since && *claimed_version(machine));
    if (*claimed_version(machine))
        history->has_claimed = true;
    else if (!has_joined)
        history->has_claimed = false; /* The agent has restarted without it. */
}

static void check_running_script(struct audit *audit, const struct machine *machine, size_t index)
{
    const struct run *owner = (struct run *)machine->deployed;
    audit->is_tested[PROMISE_DRAINED] |= machine->deployed->visits[index].interrupted_at != 0;
    require_always(audit, PROMISE_DRAINED, machine->agent.tagged_state == HEALTH_MAINTENANCE);
    for (size_t i = 0; i < audit->run_count; i++) {
        struct run *run = audit->runs[i];
        if (run == owner || !is_running(run) || (run->node && run->node != machine))
            continue;
        audit->is_tested[PROMISE_ONE_SCRIPT] |= run->service == WEB;
        if (run->service == WEB && is_running(owner) && !is_catch_up(run) && !is_catch_up(owner))
            audit->is_tested[PROMISE_NOT_OVERWRITTEN] = true;
        run->has_met_catch_up |= is_catch_up(owner);
    }
}

static void check_instance(struct audit *audit, const struct machine *machine, size_t index)
{
    const char *version = claimed_version(machine);
    audit->is_tested[PROMISE_TRUE_VERSION] |= !*machine->installed && !machine->handler_ends_at;
    require_always(audit, PROMISE_TRUE_VERSION,
                   !*version || strcmp(version, machine->installed) == 0);
    if (machine->handler_ends_at)
        check_running_script(audit, machine, index);
    if (machine->agent.has_work && has_queued(audit, machine, true) &&
        has_queued(audit, machine, false))
        audit->is_tested[PROMISE_DEPLOY_GOES_FIRST] = true;
}

/* Returns the order of the latest version that has been in discovery long enough for all to know. */
static unsigned newest_serving(const struct audit *audit)
{
    const struct world *world = audit->shell.world;
    unsigned newest = 0;
    for (size_t i = 0; i < world->count; i++) {
        const struct machine *machine = &world->machines[i];
        const struct instance_history *history = &audit->histories[i];
        if (history->serving_version_since &&
            history->serving_version_since + NEWS_NS <= world->now &&
            order_of(audit, machine->installed) > newest)
            newest = order_of(audit, machine->installed);
    }
    return newest;
}

static void check_verdicts(struct audit *audit)
{
    const struct world *world = audit->shell.world;
    unsigned known = last_known_complete(audit, world->now),
             last = last_that_may_be_complete(audit);
    unsigned newest = newest_serving(audit);
    bool has_current_peer = newest >= known;
    for (size_t i = 0; i < world->count; i++) {
        const struct machine *machine = &world->machines[i];
        unsigned order = order_of(audit, machine->installed);
        bool is_outdated = machine->agent.releases[WEB].outdated;
        bool is_in_turn = machine->agent.has_work || machine->agent.awaiting[WEB];
        bool is_behind =
            machine_has_joined(machine) && order != 0 && order < known && has_current_peer;
        if (world->is_strict && order != 0 && order < known && machine->serving_since)
            audit->is_tested[PROMISE_LAST_HEALTHY] = true;
        consider(audit, (struct violation){.machine = i, .lacks_current = newest < last});
        if (is_behind && world->is_strict)
            require(audit, PROMISE_STRICT, !machine->serving_since);
        if (track(world, &audit->histories[i].behind_since, is_behind && !is_in_turn) > NEWS_NS)
            require(audit, PROMISE_OUTDATED, is_outdated);
        if (machine_is_up(machine) && *claimed_version(machine) && order >= last) {
            audit->is_tested[PROMISE_NOT_OUTDATED] |= order < audit->last_order;
            require_always(audit, PROMISE_NOT_OUTDATED,
                           !is_outdated && machine->agent.release_state != RELEASE_OUTDATED);
        }
    }
}

static void check_outage(struct audit *audit)
{
    const struct world *world = audit->shell.world;
    bool could_serve = false, is_served = false;
    for (const struct machine *machine = world->machines; machine < world->machines + world->count;
         machine++) {
        could_serve |= machine_has_joined(machine) && machine->passing &&
                       machine_state(machine) != HEALTH_MAINTENANCE;
        is_served |= machine->serving_since != 0;
    }
    uint64_t length = track(world, &audit->outage_since, could_serve && !is_served);
    require_always(audit, PROMISE_LAST_HEALTHY, length <= DETECTION_NS + NEWS_NS);
}

static void follow_stall(const struct world *world, struct run *run)
{
    struct pipeline *pipeline = &run->command.pipeline;
    pipeline->is_stalled = world->now < run->stalled_until;
    run->stalled_for += pipeline->is_stalled ? world->tick : 0;
    for (size_t i = 0; i < world->count && is_running(run); i++)
        if (pipeline->visits[i].began_at + world->tick == world->now)
            run->has_stale_start[i] = pipeline->is_stalled;
}

void audit_step(struct audit *audit)
{
    struct world *world = audit->shell.world;
    audit->speaker = NULL;
    world_step(world);
    for (size_t i = 0; i < world->count; i++) {
        update_history(&audit->histories[i], &world->machines[i]);
        if (machine_is_up(&world->machines[i]))
            check_instance(audit, &world->machines[i], i);
    }
    check_verdicts(audit);
    check_outage(audit);
    for (size_t i = 0; i < audit->run_count; i++) {
        struct run *run = audit->runs[i];
        follow_stall(world, run);
        if (run->first_part && run->summary_at && !run->has_stopped && is_running(run))
            run->first_part->has_covered |= may_have_covered(audit, run);
        if (world_command_step(&run->command))
            check_end(audit, run);
    }
}

void audit_begin(struct audit *audit, struct world *world)
{
    audit->shell = (struct world_shell){.world = world, .on_line = on_line};
    audit->last_order = INITIAL_ORDER;
    audit->details.promise = PROMISES;
    world->context = audit;
    world->before_handler = check_script;
    world->on_admission = check_admission;
    for (size_t i = 0; i < world->count; i++)
        if (*claimed_version(&world->machines[i]))
            audit->histories[i].witnessed = order_of(audit, world->machines[i].installed);
}
