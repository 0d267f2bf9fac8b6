/* Explores every history of a strict service with three machines and three deploys, step by step.
 *
 * Machines stop, start, are reaped, are replaced and fail their checks at any moment. Deploys and
 * canaries take turns, and succeed, fail or are interrupted, even while they mark their instances.
 * Catch-ups run at any time. Every change and every verdict comes from the real code, through the
 * real requests, reports and tags. All members see the same list, so test_deploy_stamp.c has the
 * partitions and the wrong clocks.
 *
 * The judge reads no stamp and no mark. It knows which deploy's release each machine runs, which
 * deploys were complete, and who has been told about the last one. */
#include "unit_test.h"

#include "installed_release.h"

#include <stdlib.h>

enum { MACHINES = 3, DEPLOYS = 3, STATES_MAX = 1 << 22 };

/* Deploy N installs the version "vN". */
static const char *const versions[DEPLOYS + 1] = {"", "v1", "v2", "v3"};

/* --- states ---
 *
 * They are packed, because there are so many. */

enum presence { UP, DOWN, REAPED };

union machine {
    uint32_t bits;
    struct {
        unsigned presence : 2, is_failing : 1, in_turn : 1;
        unsigned is_due : 1; /* the running deploy cannot succeed without its turn */
        unsigned disk : 9;   /* see save() */
        /* For the judge. */
        unsigned runs : 2;  /* the deploy whose release is installed, or 0 for that of the image */
        unsigned knows : 1; /* it has been told about the last complete deploy */
    };
};

enum phase { IDLE, DEPLOYING, CANARY, MARKING, UNMARKING };

struct state {
    union machine machines[MACHINES];
    union {
        uint32_t bits;
        struct {
            unsigned phase : 3;
            unsigned deploys : 2; /* that have begun; also the clock, and so the latest stamp */
            unsigned kept : 2, kept_version : 2; /* the mark in the running deploy's starts */
            /* For the judge. */
            unsigned last_complete : 2;
            unsigned complete : DEPLOYS + 1; /* a bit for each deploy */
            unsigned deploy_knows : 1;
        };
    };
};

static unsigned number_of(const char *version)
{
    return *version ? (unsigned)(version[1] - '0') : 0;
}

static void save(union machine *machine, const struct installed_release *release)
{
    unsigned packed = (unsigned)release->stamp | (unsigned)release->mark.stamp << 2 |
                      number_of(release->version) << 4 | number_of(release->mark.version) << 6 |
                      (unsigned)release->is_erased << 8;
    machine->disk = packed & 0x1ff;
}

/* What the agent has on its disk, and what others learn from it. This is computed once for each of the
 * possible values, because formatting and parsing would take most of the time. */
static struct disk {
    struct installed_release saved, reported, published;
    struct stamped_instance by_report, by_tags;
} disks[1 << 9];

static void prepare_disk(unsigned packed)
{
    struct disk *disk = &disks[packed];
    struct turn_report report = {};
    char text[STAMP_TAG_VALUE_SIZE];
    disk->saved = (struct installed_release){
        .stamp = packed & 3, .mark.stamp = packed >> 2 & 3, .is_erased = packed >> 8};
    release_version_copy(disk->saved.version, span_text(versions[packed >> 4 & 3]));
    release_version_copy(disk->saved.mark.version, span_text(versions[packed >> 6 & 3]));
    installed_release_to_report(&disk->saved, &report);
    disk->reported = installed_release_of_report(&report);
    const struct stamp_tag tag = installed_release_to_tag(&disk->saved);
    disk->published = installed_release_of_tags(&(struct published_release){
        span_text(disk->saved.version), stamp_tag_parse(span_text(stamp_tag_value(&tag, text)))});
    disk->by_report = installed_release_to_instance(&disk->reported);
    disk->by_tags = installed_release_to_instance(&disk->published);
}

/* --- the search --- */

struct search {
    struct node {
        struct state state;
        uint32_t parent;
        const char *step;
    } *nodes; /* in the order of their discovery, so a reported history is a shortest one */
    uint32_t count, current;
    uint32_t *table; /* open addressing; an index into `nodes` plus 1 */
    size_t protected_states, catch_ups;
};

static void sort_machines(struct state *state)
{
    for (size_t i = 1; i < MACHINES; i++)
        for (size_t j = i; j > 0 && state->machines[j - 1].bits > state->machines[j].bits; j--) {
            const union machine swapped = state->machines[j];
            state->machines[j] = state->machines[j - 1];
            state->machines[j - 1] = swapped;
        }
}

static bool is_same(const struct state *a, const struct state *b)
{
    for (size_t i = 0; i < MACHINES; i++)
        if (a->machines[i].bits != b->machines[i].bits)
            return false;
    return a->bits == b->bits;
}

/* Machines are interchangeable, so their order does not make a new state. */
static void reach(struct search *search, const char *step, struct state state)
{
    uint64_t hash = state.bits;
    sort_machines(&state);
    for (size_t i = 0; i < MACHINES; i++)
        hash = (hash ^ hash >> 29 ^ state.machines[i].bits) * UINT64_C(0x9e3779b97f4a7c15);
    size_t slot = (hash >> 32) % STATES_MAX;
    for (; search->table[slot] != 0; slot = (slot + 1) % STATES_MAX)
        if (is_same(&search->nodes[search->table[slot] - 1].state, &state))
            return;
    assert_true(search->count < STATES_MAX / 2);
    search->nodes[search->count] = (struct node){state, search->current, step};
    search->table[slot] = ++search->count;
}

static void require(const struct search *search, bool holds, const char *promise)
{
    if (holds)
        return;
    print_error("The history, from its end:\n");
    for (uint32_t i = search->current; i != 0; i = search->nodes[i].parent)
        print_error("    %s\n", search->nodes[i].step);
    fail_msg("broken: %s", promise);
}

/* --- what the agents and the commands see --- */

struct view {
    struct stamped_instance instances[MACHINES];
    bool outdated[MACHINES];
};

static bool is_fit(union machine machine)
{
    return machine.presence == UP && !machine.is_failing && !machine.in_turn;
}

/* A verdict changes the health that the other agents judge by, so they repeat it until it settles. */
static struct view look(const struct search *search, const struct state *state)
{
    struct view view = {};
    for (size_t i = 0; i < MACHINES; i++) {
        const union machine machine = state->machines[i];
        if (machine.presence != REAPED)
            view.instances[i] = disks[machine.disk].by_tags;
        view.instances[i].alive = view.instances[i].saves_stamps = machine.presence == UP;
        view.instances[i].in_turn = machine.in_turn;
        view.instances[i].healthy = is_fit(machine);
    }
    for (size_t round = 0, changes = 1; changes > 0; round++) {
        require(search, round <= MACHINES, "the verdicts settle");
        changes = 0;
        for (size_t i = 0; i < MACHINES; i++) {
            bool outdated = instance_is_outdated(&view.instances[i], view.instances, MACHINES);
            changes += outdated != view.outdated[i];
            view.outdated[i] = outdated;
            view.instances[i].healthy = is_fit(state->machines[i]) && !outdated;
        }
    }
    return view;
}

/* A catch-up polls the live members, and reads the tags of the others. */
static struct view survey(const struct state *state, struct view view)
{
    for (size_t i = 0; i < MACHINES; i++) {
        if (state->machines[i].presence != UP)
            continue;
        bool healthy = view.instances[i].healthy;
        view.instances[i] = disks[state->machines[i].disk].by_report;
        view.instances[i].alive = view.instances[i].saves_stamps = true;
        view.instances[i].healthy = healthy;
    }
    return view;
}

/* --- the judge --- */

static bool has_witness(const struct state *state)
{
    for (size_t i = 0; i < MACHINES; i++)
        if (state->machines[i].presence == UP && state->machines[i].knows)
            return true;
    return false;
}

static void judge(struct search *search, const struct state *state, const struct view *view)
{
    bool any_is_fit = false, any_serves = false, current_is_fit = false, obsolete_serves = false;
    bool obsolete_is_fit = false;
    for (size_t i = 0; i < MACHINES; i++) {
        const union machine machine = state->machines[i];
        bool is_current = machine.runs >= state->last_complete;
        bool serves = is_fit(machine) && !view->outdated[i];
        require(search, !(is_current && view->outdated[i]), "nothing current is evicted");
        any_is_fit |= is_fit(machine);
        any_serves |= serves;
        current_is_fit |= is_current && is_fit(machine);
        obsolete_is_fit |= !is_current && is_fit(machine);
        obsolete_serves |= !is_current && serves;
    }
    require(search, any_serves || !any_is_fit, "no service is emptied");
    if (!current_is_fit || !has_witness(state))
        return;
    require(search, !obsolete_serves, "nothing obsolete serves");
    search->protected_states += obsolete_is_fit;
}

/* --- steps --- */

static void begin_script(union machine *machine)
{
    struct installed_release release = disks[machine->disk].saved;
    installed_release_erase(&release);
    save(machine, &release);
}

static void finish_script(union machine *machine, const struct turn_request *start,
                          const char *version)
{
    struct installed_release release = disks[machine->disk].saved;
    const struct installed_release next = installed_release_of_start(start, span_text(version));
    installed_release_replace(&release, &next);
    save(machine, &release);
    machine->runs = number_of(version) & 3;
}

static void change_machine(struct search *search, struct state state, size_t i)
{
    union machine *machine = &state.machines[i];
    const union machine before = *machine;
    if (before.presence == UP) {
        machine->is_failing ^= 1;
        reach(search, "a check changes", state);
        machine->presence = DOWN;
        machine->is_failing = machine->in_turn = machine->is_due = false;
        reach(search, "a machine stops", state);
        return;
    }
    machine->presence = UP;
    reach(search, "a machine starts", state);
    if (before.presence == DOWN)
        machine->presence = REAPED;
    else
        machine->bits = 0;
    reach(search, before.presence == DOWN ? "a member is reaped" : "a machine is replaced", state);
}

static void catch_up(struct search *search, struct state state, const struct view *surveyed,
                     size_t i, bool no_skip)
{
    const struct stamped_instance *all = surveyed->instances;
    union machine *machine = &state.machines[i];
    if (machine->presence != UP || machine->in_turn)
        return;
    if (!instance_lacks_deploy(&all[i], last_complete_stamp(all, MACHINES), no_skip) ||
        !instance_may_catch_up(&all[i], all, MACHINES, no_skip)) {
        require(search, !surveyed->outdated[i], "a catch-up takes every outdated instance");
        return;
    }
    const struct stamped_instance *source = catch_up_source(all, MACHINES);
    require(search, source != NULL, "an outdated instance has a version to catch up to");
    const union machine peer = state.machines[source - all];
    const struct disk *disk = &disks[peer.disk];
    const char *version = (peer.presence == UP ? &disk->reported : &disk->published)->mark.version;
    unsigned deploy = number_of(version);
    bool may_go_back = no_skip && !*disks[machine->disk].saved.version;
    require(search, deploy != 0, "an outdated instance has a version to catch up to");
    require(search, state.complete >> deploy & 1, "no canary and no failed release is spread");
    require(search, deploy > machine->runs || may_go_back, "a catch-up replaces no later release");
    require(search, deploy == state.last_complete || !has_witness(&state),
            "a catch-up installs the last complete release");
    search->catch_ups++;

    begin_script(machine);
    reach(search, "the script of a catch-up fails", state);
    const struct turn_request start = {.deploy = true, .stamp = source->mark, .complete = true};
    finish_script(machine, &start, version);
    machine->knows = deploy == state.last_complete;
    reach(search, "an instance catches up", state);
    require(search, !look(search, &state).outdated[i], "one catch-up is enough");
}

static void begin_deploy(struct search *search, struct state state)
{
    state.deploys++;
    state.phase = CANARY;
    reach(search, "a canary begins", state);
    state.phase = DEPLOYING;
    for (size_t i = 0; i < MACHINES; i++)
        state.machines[i].is_due = state.machines[i].presence == UP;
    reach(search, "a deploy begins", state);
}

static void begin_turn(struct search *search, struct state state, size_t i)
{
    struct deploy_mark kept = deploy_mark_make(state.kept, span_text(versions[state.kept_version]));
    for (size_t j = 0; j < MACHINES && state.phase == DEPLOYING; j++)
        if (state.machines[j].presence == UP)
            deploy_mark_keep(&kept, &disks[state.machines[j].disk].reported.mark, state.deploys);
    state.kept = kept.stamp & 3;
    state.kept_version = number_of(kept.version) & 3;
    state.deploy_knows |= state.phase == DEPLOYING && has_witness(&state);
    state.machines[i].in_turn = true;
    begin_script(&state.machines[i]);
    reach(search, "a turn begins", state);
}

/* Nothing is promised about a complete deploy once canaries have replaced it everywhere. */
static void finish_turn(struct search *search, struct state state, size_t i)
{
    union machine *machine = &state.machines[i];
    const struct turn_request start = {.deploy = true,
                                       .stamp = state.deploys,
                                       .kept_stamp = state.kept,
                                       .kept_version = span_text(versions[state.kept_version])};
    finish_script(machine, &start, versions[state.deploys]);
    machine->in_turn = machine->is_due = false;
    machine->knows = state.phase == DEPLOYING && (machine->knows || state.deploy_knows);
    reach(search, "a turn ends", state);
}

static void end_turns(struct state *state, enum phase phase)
{
    for (size_t i = 0; i < MACHINES; i++)
        state->machines[i].in_turn = state->machines[i].is_due = false;
    state->kept = state->kept_version = state->deploy_knows = 0;
    state->phase = phase;
}

static void succeed(struct search *search, struct state state)
{
    struct deploy_reach extent = {};
    for (size_t i = 0; i < MACHINES; i++) {
        const union machine machine = state.machines[i];
        if (machine.is_due || machine.in_turn)
            return;
        extent.done += machine.presence == UP && machine.runs == state.deploys;
        extent.down += machine.presence == DOWN;
    }
    if (extent.done == 0)
        return;
    extent.stamped = extent.done;
    end_turns(&state, deploy_is_complete(&extent) ? MARKING : UNMARKING);
    reach(search, "the deploy succeeds", state);
}

/* A deploy counts as complete from the moment that the first instance has heard so. */
static void announce(struct search *search, struct state state, size_t i)
{
    union machine *machine = &state.machines[i];
    struct installed_release release = disks[machine->disk].saved;
    const struct turn_request poll = {.stamp = state.deploys,
                                      .complete = state.phase == MARKING,
                                      .incomplete = state.phase == UNMARKING,
                                      .version = span_text(versions[state.deploys])};
    installed_release_conclude(&release, &poll);
    save(machine, &release);
    if (poll.complete && state.last_complete != state.deploys) {
        state.last_complete = state.deploys;
        state.complete = (state.complete | 1U << state.deploys) & ((2U << DEPLOYS) - 1);
        for (size_t j = 0; j < MACHINES; j++)
            state.machines[j].knows = false;
    }
    machine->knows = poll.complete;
    reach(search, poll.complete ? "an instance is marked" : "a kept mark is dropped", state);
}

static void continue_deploy(struct search *search, struct state state)
{
    bool has_turns = state.phase == DEPLOYING || state.phase == CANARY, is_turn_running = false;
    for (size_t i = 0; i < MACHINES; i++)
        is_turn_running |= state.machines[i].in_turn;
    for (size_t i = 0; i < MACHINES; i++) {
        const union machine machine = state.machines[i];
        bool is_done = machine.runs == state.deploys;
        if (machine.in_turn)
            finish_turn(search, state, i);
        else if (machine.presence == UP && has_turns && !is_done && !is_turn_running)
            begin_turn(search, state, i);
        else if (machine.presence == UP && !has_turns && is_done)
            announce(search, state, i);
    }
    if (state.phase == DEPLOYING)
        succeed(search, state);
    end_turns(&state, IDLE);
    reach(search, "the command ends, fails or is interrupted", state);
}

static void explore(struct search *search, const struct state state)
{
    const struct view view = look(search, &state), surveyed = survey(&state, view);
    judge(search, &state, &view);
    for (size_t i = 0; i < MACHINES; i++) {
        change_machine(search, state, i);
        catch_up(search, state, &surveyed, i, false);
        catch_up(search, state, &surveyed, i, true);
    }
    if (state.phase != IDLE)
        continue_deploy(search, state);
    else if (state.deploys < DEPLOYS)
        begin_deploy(search, state);
}

TEST(no_history_breaks_a_promise_about_outdated_instances)
{
    struct search search = {.nodes = malloc(STATES_MAX / 2 * sizeof *search.nodes),
                            .table = calloc(STATES_MAX, sizeof *search.table)};
    assert_true(search.nodes && search.table);
    for (unsigned packed = 0; packed < sizeof disks / sizeof *disks; packed++)
        prepare_disk(packed);
    reach(&search, "", (struct state){});
    for (; search.current < search.count; search.current++)
        explore(&search, search.nodes[search.current].state);
    print_message("%u states, %zu with an obsolete instance to keep out, and %zu catch-ups\n",
                  search.count, search.protected_states, search.catch_ups);
    assert_true(search.protected_states > 0 && search.catch_ups > 0);
    free(search.nodes);
    free(search.table);
}
