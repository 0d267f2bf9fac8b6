/* Tests of the rules for outdated instances, one by one and in random histories. */
#include "unit_test.h"

#include "deploy_stamp.h"
#include "random.h"

TEST(only_a_healthy_peer_with_a_later_complete_stamp_outdates_an_instance)
{
    const struct stamped_instance own = {.stamp = 5, .saves_stamps = true};
    const struct stamped_instance peers[] = {{.stamp = 4, .complete = true, .healthy = true},
                                             {.stamp = 5, .complete = true, .healthy = true},
                                             {.stamp = 6, .healthy = true},
                                             {.stamp = 7, .complete = true},
                                             {.stamp = 6, .complete = true, .healthy = true}};
    assert_false(instance_is_outdated(&own, peers, 4));
    assert_true(instance_is_outdated(&own, peers, 5));
    assert_int_equal(last_complete_stamp(peers, 3), 5);
    assert_int_equal(last_complete_stamp(peers, 5), 7);
}

TEST(a_new_instance_is_outdated_unless_it_is_in_its_turn_or_cannot_save_stamps)
{
    const struct stamped_instance peer = {.stamp = 1, .complete = true, .healthy = true};
    const struct stamped_instance fresh = {.saves_stamps = true}, forgetful = {0};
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
 * The model numbers the deploys in their true order, which the rules never see. Nor do they see
 * versions, so a rollback and a repeated version are deploys like any other. */

enum { HISTORIES = 2000, STEPS = 120, MACHINES = 5, CLOCK_ERROR_MAX = 1000 };

struct disk {
    unsigned deploy; /* whose release is installed; 0 on a new machine */
    uint64_t stamp;
    bool complete;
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
    bool reached_all[STEPS + 1]; /* by deploy: it was no canary, and did not stop */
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

static bool gets_turn(const struct machine *machine, bool side)
{
    return machine->side == side && machine->state <= BROKEN;
}

/* What an agent of 0.9.0 has installed has no stamp, so its instance counts as new. */
static unsigned known_deploy(const struct machine *machine)
{
    return machine->disk.stamp != 0 ? machine->disk.deploy : 0;
}

static void look(const struct world *world, bool side, struct stamped_instance view[MACHINES])
{
    for (size_t i = 0; i < MACHINES; i++) {
        const struct machine *machine = &world->machines[i];
        view[i] = (struct stamped_instance){0};
        if (machine->side == side && !machine->is_old_agent)
            view[i] = (struct stamped_instance){.stamp = machine->disk.stamp,
                                                .complete = machine->disk.complete,
                                                .healthy = is_healthy(machine, side),
                                                .saves_stamps = true};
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

static void deploy(struct world *world, bool side)
{
    struct deploy_reach reach = {.restricted = draw(world, 3) == 0};
    unsigned number = ++world->deploys;
    uint64_t stamp = next_stamp(world, side);
    for (size_t i = 0; i < MACHINES; i++) {
        struct machine *machine = &world->machines[i];
        reach.down += machine->state == CRASHED || machine->side != side;
        if (!gets_turn(machine, side) || (reach.restricted && draw(world, 2) == 0))
            continue;
        if (draw(world, 12) == 0) /* The script fails, or the command is interrupted. */
            return;
        machine->disk = (struct disk){number, machine->is_old_agent ? 0 : stamp, false};
        machine->state = UP;
        reach.done++;
        reach.stamped += !machine->is_old_agent;
    }
    world->reached_all[number] = !reach.restricted;
    for (size_t i = 0; i < MACHINES; i++)
        if (world->machines[i].disk.deploy == number)
            world->machines[i].disk.complete = deploy_is_complete(&reach);
}

static void catch_up(struct world *world, bool side)
{
    struct stamped_instance view[MACHINES];
    struct disk source = {0};
    look(world, side, view);
    for (size_t i = 0; i < MACHINES; i++)
        if (view[i].complete && view[i].stamp == last_complete_stamp(view, MACHINES))
            source = world->machines[i].disk;
    for (size_t i = 0; i < MACHINES; i++) {
        struct machine *machine = &world->machines[i];
        if (!gets_turn(machine, side) || !machine->outdated)
            continue;
        require(world, world->reached_all[source.deploy], "no canary is spread");
        require(world, world->is_disordered || source.deploy > known_deploy(machine),
                "a catch-up never goes back");
        machine->disk = source;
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
    for (size_t i = 0; i < MACHINES; i++) {
        const struct machine *peer = &world->machines[i];
        if (!is_healthy(peer, machine->side))
            continue;
        any_is_healthy = true;
        has_missed |= peer->disk.complete && peer->disk.deploy > known_deploy(machine);
    }
    require(world, any_is_healthy || machine->state != UP, "a healthy instance remains");
    require(world,
            world->is_disordered || machine->outdated == (has_missed && !machine->is_old_agent),
            "exactly the instances that missed a complete deploy are outdated");
}

TEST(no_history_takes_the_last_healthy_instance_or_spreads_a_canary)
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
