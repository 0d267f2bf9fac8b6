/* Tests of the rules for outdated instances, one by one and in random histories with partitions
 * and wrong clocks. test_deploy_histories.c has every history without those. */
#include "unit_test.h"

#include "installed_release.h"
#include "random.h"

#include <stdio.h>
#include <stdlib.h>

TEST(a_later_mark_outdates_an_instance_if_it_is_alive_and_a_healthy_peer_is_as_new)
{
    const struct stamped_instance own = {.stamp = 5, .saves_stamps = true};
    struct stamped_instance peers[] = {{.stamp = 5, .mark = 5, .alive = true, .healthy = true},
                                       {.stamp = 6, .mark = 6},
                                       {.stamp = 9, .mark = 8, .alive = true},
                                       {.stamp = 7, .alive = true, .healthy = true}};
    assert_false(instance_is_outdated(&own, peers, 4));
    peers[1].alive = true;
    assert_true(instance_is_outdated(&own, peers, 4));
    assert_false(instance_is_outdated(&own, peers, 3));
    assert_int_equal(last_complete_stamp(peers, 2), 6);
    assert_int_equal(last_complete_stamp(peers, 4), 8);
}

TEST(only_no_skip_gives_an_erased_instance_a_turn_and_only_from_a_live_mark)
{
    struct stamped_instance all[] = {{.stamp = 7, .is_erased = true, .alive = true},
                                     {.stamp = 5, .mark = 5, .alive = true}};
    assert_false(instance_lacks_deploy(&all[0], 5, false));
    assert_true(instance_lacks_deploy(&all[0], 5, true));
    assert_false(instance_lacks_deploy(&all[0], 0, true));
    assert_true(instance_may_catch_up(&all[0], all, 2, true));
    all[1].alive = false;
    assert_false(instance_may_catch_up(&all[0], all, 2, true));
    all[0].mark = 7; /* after the plan was made */
    assert_false(instance_lacks_deploy(&all[0], 5, true));
}

TEST(a_new_instance_is_outdated_unless_it_is_in_its_turn_or_cannot_save_stamps)
{
    const struct stamped_instance peer = {.stamp = 1, .mark = 1, .alive = true, .healthy = true};
    const struct stamped_instance fresh = {.saves_stamps = true}, forgetful = {};
    const struct stamped_instance in_turn = {.saves_stamps = true, .in_turn = true};
    assert_true(instance_is_outdated(&fresh, &peer, 1));
    assert_false(instance_is_outdated(&in_turn, &peer, 1));
    assert_false(instance_is_outdated(&forgetful, &peer, 1));
}

TEST(a_stamp_is_the_time_unless_a_visible_one_is_as_late)
{
    assert_int_equal(deploy_stamp_next(100, 7), 100);
    assert_int_equal(deploy_stamp_next(100, 100), 101);
    assert_int_equal(deploy_stamp_next(0, 0), 1);
    assert_int_equal(deploy_stamp_next(UINT64_MAX, 7), 8);
    assert_int_equal(deploy_stamp_next(100, UINT64_MAX), DEPLOY_STAMP_MAX);
}

TEST(a_complete_deploy_is_unrestricted_stamped_everywhere_and_not_outnumbered)
{
    assert_true(deploy_is_complete(&(struct deploy_reach){false, 2, 2, 2}));
    assert_false(deploy_is_complete(&(struct deploy_reach){true, 2, 2, 2}));
    assert_false(deploy_is_complete(&(struct deploy_reach){false, 2, 1, 0}));
    assert_false(deploy_is_complete(&(struct deploy_reach){false, 2, 2, 3}));
}

TEST(a_tag_ignores_unknown_fields_and_means_nothing_without_a_valid_stamp)
{
    static const char *const rows[][2] = {{"0:outdated", "0:outdated"},
                                          {"7:later:outdated:complete", "7:complete:outdated"},
                                          {"999999999999999:complete", "999999999999999:complete"},
                                          {"1000000000000000:complete", "0"},
                                          {"18446744073709551617", "0"},
                                          {"-1:complete", "0"},
                                          {"7:outdated:kept=6", "7:kept=6:outdated"},
                                          {"7:kept=7", "7"},
                                          {"7:mark=v1:kept=6", "7:kept=6:mark=v1"},
                                          {"7:kept=6:mark=$(id)", "7:kept=6"},
                                          {"7:kept=6f:kept=", "7"},
                                          {"1f", "0"},
                                          {":outdated", "0"},
                                          {"", "0"}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const struct stamp_tag tag = stamp_tag_parse(span_text(rows[i][0]));
        char text[STAMP_TAG_VALUE_SIZE];
        assert_string_equal(stamp_tag_value(&tag, text), rows[i][1]);
    }
}

/* --- random histories of a strict service ---
 *
 * The model numbers the deploys in their true order, which the rules never see. A deploy's version
 * is its number, which they treat as an opaque text. */

enum { HISTORIES = 2000, STEPS = 120, MACHINES = 5, CLOCK_ERROR_MAX = 1000 };

struct disk {
    unsigned deploy; /* whose release is installed; 0 on a new machine */
    unsigned knows;  /* the last complete deploy that has reached it, or 0 after a canary */
    struct installed_release release;
};

struct machine {
    struct disk disk;
    enum { UP, BROKEN, IN_MAINTENANCE, LEFT, CRASHED, STATES } state;
    bool is_old_agent, side, outdated;
};

struct world {
    struct random random;
    unsigned seed;
    struct machine machines[MACHINES];
    struct disk image;
    unsigned deploys;
    bool was_complete[STEPS + 1]; /* by deploy */
    bool has_wrong_clocks;
    uint64_t highest_stamp;
    bool is_disordered; /* a wrong clock has met a stamp that it could not see */
    unsigned catch_ups;
};

static unsigned draw(struct world *world, unsigned bound)
{
    return (unsigned)random_below(&world->random, bound);
}

static void require(const struct world *world, bool holds, const char *promise)
{
    if (!holds)
        fail_msg("seed %u: %s", world->seed, promise);
}

static bool is_healthy(const struct machine *machine, bool side)
{
    return machine->side == side && machine->state == UP && !machine->outdated;
}

static bool is_alive(const struct machine *machine, bool side)
{
    return machine->side == side && machine->state < LEFT;
}

static bool gets_turn(const struct machine *machine, bool side)
{
    return machine->side == side && machine->state <= BROKEN;
}

/* A version that 0.9.0 has stored has no stamp, so its instance counts as new. */
static unsigned known_deploy(const struct machine *machine)
{
    return machine->disk.release.stamp != 0 ? machine->disk.deploy : 0;
}

static void look(const struct world *world, bool side, struct stamped_instance view[MACHINES])
{
    for (size_t i = 0; i < MACHINES; i++) {
        const struct machine *machine = &world->machines[i];
        view[i] = (struct stamped_instance){};
        if (machine->side != side || machine->is_old_agent)
            continue;
        view[i] = installed_release_to_instance(&machine->disk.release);
        view[i].alive = is_alive(machine, side);
        view[i].healthy = is_healthy(machine, side);
        view[i].saves_stamps = true;
    }
}

/* A verdict changes the health that the other agents judge by. */
static void settle(struct world *world)
{
    struct stamped_instance view[MACHINES];
    bool changed = true;
    for (unsigned round = 0; changed; round++) {
        require(world, round <= MACHINES, "the verdicts settle");
        changed = false;
        for (size_t i = 0; i < MACHINES; i++) {
            struct machine *machine = &world->machines[i];
            look(world, machine->side, view);
            bool outdated = instance_is_outdated(&view[i], view, MACHINES);
            changed |= outdated != machine->outdated;
            machine->outdated = outdated;
        }
    }
}

static uint64_t next_stamp(struct world *world, bool side)
{
    struct stamped_instance view[MACHINES];
    uint64_t visible = 0;
    look(world, side, view);
    for (size_t i = 0; i < MACHINES; i++)
        visible = view[i].stamp > visible ? view[i].stamp : visible;
    unsigned clock = world->deploys + (world->has_wrong_clocks ? draw(world, CLOCK_ERROR_MAX) : 0);
    world->is_disordered |= world->has_wrong_clocks && visible < world->highest_stamp;
    world->highest_stamp = deploy_stamp_next(clock, visible);
    return world->highest_stamp;
}

static void install(struct machine *machine, const struct turn_request *start, const char *version)
{
    const struct installed_release next = installed_release_of_start(start, span_text(version));
    machine->disk.deploy = (unsigned)strtoul(version, NULL, 10);
    if (!machine->is_old_agent)
        installed_release_replace(&machine->disk.release, &next);
}

static void conclude(struct world *world, const struct turn_request *poll)
{
    for (size_t i = 0; i < MACHINES; i++) {
        struct disk *disk = &world->machines[i].disk;
        if (disk->deploy != world->deploys)
            continue;
        installed_release_conclude(&disk->release, poll);
        disk->knows = poll->complete ? disk->deploy : 0;
    }
}

static void deploy(struct world *world, bool side)
{
    struct deploy_reach reach = {.restricted = draw(world, 3) == 0};
    struct deploy_mark kept = {};
    char version[16];
    snprintf(version, sizeof version, "%u", ++world->deploys);
    uint64_t stamp = next_stamp(world, side);
    for (size_t i = 0; i < MACHINES && !reach.restricted; i++)
        if (is_alive(&world->machines[i], side))
            deploy_mark_keep(&kept, &world->machines[i].disk.release.mark, stamp);
    const struct turn_request start = {.deploy = true,
                                       .stamp = stamp,
                                       .kept_stamp = kept.stamp,
                                       .kept_version = span_text(kept.version)};
    for (size_t i = 0; i < MACHINES; i++) {
        struct machine *machine = &world->machines[i];
        reach.down += machine->state == CRASHED || machine->side != side;
        if (!gets_turn(machine, side) || (reach.restricted && draw(world, 2) == 0))
            continue;
        if (draw(world, 12) == 0) /* The script fails, or the command is interrupted. */
            return;
        install(machine, &start, version);
        if (reach.restricted)
            machine->disk.knows = 0;
        machine->state = UP;
        reach.done++;
        reach.stamped += !machine->is_old_agent;
    }
    bool is_complete = world->was_complete[world->deploys] = deploy_is_complete(&reach);
    conclude(world, &(struct turn_request){.stamp = stamp,
                                           .complete = is_complete,
                                           .incomplete = !is_complete,
                                           .version = span_text(version)});
}

static void catch_up(struct world *world, bool side)
{
    struct stamped_instance view[MACHINES];
    look(world, side, view);
    const struct stamped_instance *source = catch_up_source(view, MACHINES);
    const struct deploy_mark mark =
        source ? world->machines[source - view].disk.release.mark : (struct deploy_mark){};
    for (size_t i = 0; i < MACHINES; i++) {
        struct machine *machine = &world->machines[i];
        unsigned before = known_deploy(machine);
        if (!gets_turn(machine, side) || !machine->outdated)
            continue;
        install(machine,
                &(struct turn_request){.deploy = true, .stamp = mark.stamp, .complete = true},
                mark.version);
        machine->disk.knows = machine->disk.deploy;
        require(world, world->was_complete[machine->disk.deploy], "no canary is spread");
        require(world, world->is_disordered || machine->disk.deploy > before,
                "a catch-up never goes back");
        world->catch_ups++;
    }
}

/* A partition begins or heals, or the power fails. */
static void disturb_all(struct world *world)
{
    unsigned kind = draw(world, 5);
    for (size_t i = 0; i < MACHINES; i++) {
        world->machines[i].side = kind == 0 && draw(world, 2) == 0;
        if (kind == 1)
            world->machines[i].state = CRASHED;
    }
}

static void take_step(struct world *world)
{
    struct machine *machine = &world->machines[draw(world, MACHINES)];
    unsigned kind = draw(world, 16);
    if (kind < 3)
        deploy(world, machine->side);
    else if (kind < 5)
        catch_up(world, machine->side);
    else if (kind < 7)
        machine->state = draw(world, STATES);
    else if (kind == 7)
        disturb_all(world);
    else if (kind == 8)
        world->image = machine->disk;
    else if (kind == 9)
        *machine = (struct machine){.disk = world->image};
    else if (kind == 10)
        machine->is_old_agent = false;
    else
        machine->state = UP;
}

static void check_machine(const struct world *world, const struct machine *machine)
{
    bool any_is_healthy = false, has_missed = false;
    unsigned last_known = 0, newest_healthy = 0;
    for (size_t i = 0; i < MACHINES; i++) {
        const struct machine *peer = &world->machines[i];
        if (is_alive(peer, machine->side) && peer->disk.knows > last_known)
            last_known = peer->disk.knows;
        if (!is_healthy(peer, machine->side))
            continue;
        any_is_healthy = true;
        if (known_deploy(peer) > newest_healthy)
            newest_healthy = known_deploy(peer);
    }
    for (unsigned later = known_deploy(machine) + 1; later <= world->deploys; later++)
        has_missed |= world->was_complete[later];
    require(world, any_is_healthy || machine->state != UP, "a healthy instance remains");
    if (world->is_disordered || machine->is_old_agent)
        return;
    require(world, has_missed || !machine->outdated, "nothing current is evicted");
    if (is_healthy(machine, machine->side) && newest_healthy >= last_known)
        require(world, known_deploy(machine) >= last_known, "nothing obsolete serves");
}

TEST(no_partition_or_wrong_clock_empties_a_service_or_spreads_a_canary)
{
    unsigned catch_ups = 0;
    for (unsigned seed = 0; seed < HISTORIES; seed++) {
        struct world world = {.seed = seed, .has_wrong_clocks = seed % 2 == 0};
        random_init(&world.random,
                    (uint8_t[RANDOM_SEED_SIZE]){(uint8_t)seed, (uint8_t)(seed >> 8)});
        for (size_t i = 0; i < MACHINES; i++)
            world.machines[i].is_old_agent = draw(&world, 8) == 0;
        for (unsigned step = 0; step < STEPS; step++) {
            take_step(&world);
            settle(&world);
            for (size_t i = 0; i < MACHINES; i++)
                check_machine(&world, &world.machines[i]);
        }
        catch_ups += world.catch_ups;
    }
    assert_true(catch_ups > HISTORIES);
}
