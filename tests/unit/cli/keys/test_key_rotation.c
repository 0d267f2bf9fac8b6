/* Checks the rotation state machine against a model of the Secret and the members, on simulated
 * time.
 *
 * The job is killed before, during and after every step, and restarted. Meanwhile pods are
 * replaced, some of them from a stale copy of the Secret. After each step, every member and every
 * pod that could start must be able to decrypt each other's messages. */
#include "key_rotation.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include "unit_test.h"

enum {
    MEMBERS = 4,
    OLD_KEYS = 2,
    KEYS_MAX = 8,
    STALE_SECONDS = 90, /* for this long after an update, pods may start from the old Secret */
    STEPS_MAX = 2000,
};

/* Sets of keys are bit masks. */
struct pod {
    unsigned keys, primary;
};

struct secret {
    unsigned keys, primary, new_key;
    enum rotation_position position;
    int64_t since;
};

struct world {
    int64_t now;
    struct secret secret, before; /* `before` is visible until `changed` + STALE_SECONDS */
    int64_t changed;
    struct pod members[MEMBERS];
    unsigned keys_made, steps, refused;
    bool unresponsive; /* the last member does not respond */
};

static const struct rotation_times times = {
    .settle = 120, .wait = 600, .repeat = 30, .pause = 5, .attempts = 4};

static void begin_world(struct world *world)
{
    *world = (struct world){.now = 1000000, .keys_made = OLD_KEYS};
    world->secret = (struct secret){.keys = 3, .primary = 1};
    world->before = world->secret;
    for (unsigned i = 0; i < MEMBERS; i++)
        world->members[i] = (struct pod){3, 1};
}

static void assert_can_decrypt(const struct pod *a, const struct pod *b)
{
    assert_true(a->keys & b->primary);
    assert_true(b->keys & a->primary);
}

/* Asserts the invariant: every member, and any pod that starts now, can talk to every member. */
static void check(const struct world *world)
{
    const struct pod fresh = {world->secret.keys, world->secret.primary};
    for (unsigned i = 0; i < MEMBERS; i++) {
        assert_true(world->secret.keys & world->members[i].primary);
        assert_can_decrypt(&fresh, &world->members[i]);
        for (unsigned j = 0; j < i; j++)
            assert_can_decrypt(&world->members[i], &world->members[j]);
    }
}

/* Replaces a pod with a new one, which gets the stale Secret whenever that is possible. */
static void replace_a_pod(struct world *world, unsigned which)
{
    bool stale = world->now < world->changed + STALE_SECONDS;
    const struct secret *from = stale ? &world->before : &world->secret;
    world->members[which] = (struct pod){from->keys, from->primary};
    check(world);
}

static void put_secret(struct world *world, struct secret secret)
{
    world->before = world->secret;
    world->changed = world->now;
    world->secret = secret;
}

/* Applies a step to the first `count` members. Returns false if one of them fails. */
static bool apply_to_members(struct world *world, enum rotation_step step, unsigned count)
{
    unsigned key = world->secret.new_key;
    for (unsigned i = 0; i < count; i++) {
        struct pod *pod = &world->members[i];
        if (world->unresponsive && i == MEMBERS - 1)
            return false;
        if ((step == ROTATION_USE && !(pod->keys & key)) ||
            (step == ROTATION_REMOVE && pod->primary != key)) {
            world->refused++;
            return false;
        }
        if (step == ROTATION_INSTALL)
            pod->keys |= key;
        else if (step == ROTATION_USE)
            pod->primary = key;
        else
            pod->keys = key;
    }
    return true;
}

static void change_secret(struct world *world, enum rotation_step step)
{
    struct secret secret = world->secret;
    secret.since = world->now;
    if (step == ROTATION_BEGIN) {
        secret.new_key = 1U << world->keys_made++;
        assert_true(world->keys_made < KEYS_MAX);
        secret.keys |= secret.new_key;
        secret.position = ROTATION_LAST;
    } else if (step == ROTATION_PROMOTE) {
        secret.primary = secret.new_key;
        secret.position = ROTATION_FIRST;
    } else {
        secret = (struct secret){secret.new_key, secret.new_key, 0, ROTATION_NONE, 0};
    }
    put_secret(world, secret);
}

static bool changes_secret(enum rotation_step step)
{
    return step == ROTATION_BEGIN || step == ROTATION_PROMOTE || step == ROTATION_FINISH;
}

static void begin_rotation(struct rotation *rotation, const struct world *world)
{
    *rotation = (struct rotation){.times = times};
    rotation_secret(rotation, world->secret.position, world->secret.since, world->now);
}

enum outcome {
    CONTINUES,
    KILLED_BEFORE,
    KILLED_HALFWAY,
    KILLED_AFTER,
};

/* Performs one step. Returns false if the job was killed. */
static bool perform(struct rotation *rotation, struct world *world, enum rotation_step step,
                    enum outcome outcome)
{
    bool good = true;
    if (outcome == KILLED_BEFORE)
        return false;
    if (step == ROTATION_SLEEP) {
        assert_true(rotation->wake > world->now);
        world->now = rotation->wake;
        return outcome == CONTINUES;
    }
    if (changes_secret(step))
        change_secret(world, step);
    else
        good = apply_to_members(world, step, outcome == KILLED_HALFWAY ? MEMBERS / 2 : MEMBERS);
    check(world);
    if (outcome != CONTINUES)
        return false;
    if (changes_secret(step))
        rotation_secret(rotation, world->secret.position, world->secret.since, world->now);
    else if (good)
        rotation_succeeded(rotation, step);
    else
        rotation_failed(rotation, world->now);
    return true;
}

/* Runs a rotation to its end. The job is killed at step `first`, and again `second` steps after its
 * restart. A pod is replaced before every `every`th step. Each can be 0 for never. */
static void rotate(struct world *world, unsigned first, enum outcome how, unsigned second,
                   unsigned every)
{
    struct rotation rotation;
    begin_rotation(&rotation, world);
    unsigned left = first;
    for (world->steps = 1; world->steps < STEPS_MAX; world->steps++, world->now++) {
        enum rotation_step step = rotation_next(&rotation, world->now);
        assert_int_equal(step, rotation_next(&rotation, world->now));
        assert_int_not_equal(step, ROTATION_GIVE_UP);
        if (step == ROTATION_DONE)
            return;
        if (every && world->steps % every == 0)
            replace_a_pod(world, world->steps / every % MEMBERS);
        if (!perform(&rotation, world, step, --left == 0 ? how : CONTINUES)) {
            left = second;
            second = 0;
            begin_rotation(&rotation, world);
            /* The job was killed after its last step. Restarting it would begin another
             * rotation. */
            if (world->secret.position == ROTATION_NONE && world->keys_made > OLD_KEYS)
                return;
        }
    }
    fail_msg("not done after %u steps", world->steps);
}

static void assert_rotated(const struct world *world)
{
    const unsigned key = 1U << OLD_KEYS;
    assert_int_equal(world->secret.keys, key);
    assert_int_equal(world->secret.position, ROTATION_NONE);
    for (unsigned i = 0; i < MEMBERS; i++)
        assert_int_equal(world->members[i].primary, key);
}

TEST(rotation_leaves_only_the_new_key)
{
    struct world world;
    begin_world(&world);
    int64_t began = world.now;
    rotate(&world, 0, CONTINUES, 0, 0);
    assert_rotated(&world);
    for (unsigned i = 0; i < MEMBERS; i++)
        assert_int_equal(world.members[i].keys, world.secret.keys);
    assert_true(world.now - began >= times.settle + times.wait);
}

TEST(rotation_resumes_after_a_kill_at_any_step)
{
    struct world world;
    begin_world(&world);
    rotate(&world, 0, CONTINUES, 0, 0);
    const unsigned steps = world.steps;
    for (unsigned first = 1; first <= steps; first++)
        for (enum outcome how = KILLED_BEFORE; how <= KILLED_AFTER; how++)
            for (unsigned second = 0; second <= 10; second++) {
                begin_world(&world);
                rotate(&world, first, how, second, 0);
                assert_rotated(&world);
            }
}

TEST(pods_can_be_replaced_at_any_step_of_an_interrupted_rotation)
{
    struct world world;
    for (unsigned every = 1; every <= 7; every++)
        for (unsigned first = 1; first <= 80; first++)
            for (enum outcome how = KILLED_BEFORE; how <= KILLED_AFTER; how++) {
                begin_world(&world);
                rotate(&world, first, how, 0, every);
                assert_rotated(&world);
            }
}

TEST(install_is_repeated_right_before_use_and_remove)
{
    struct rotation rotation;
    rotation = (struct rotation){.times = times};
    rotation_secret(&rotation, ROTATION_LAST, 0, 0);
    assert_int_equal(rotation_next(&rotation, 0), ROTATION_INSTALL);
    rotation_succeeded(&rotation, ROTATION_INSTALL);
    for (int64_t now = times.repeat; now <= times.settle; now += times.repeat) {
        assert_int_equal(rotation_next(&rotation, now - times.repeat), ROTATION_SLEEP);
        assert_int_equal(rotation_next(&rotation, now), ROTATION_INSTALL);
        rotation_succeeded(&rotation, ROTATION_INSTALL);
    }
    assert_int_equal(rotation_next(&rotation, times.settle), ROTATION_USE);
    rotation_secret(&rotation, ROTATION_FIRST, 200, 200);
    for (int64_t now = 200; now <= 200 + times.wait; now += times.repeat) {
        assert_int_equal(rotation_next(&rotation, now), ROTATION_INSTALL);
        rotation_succeeded(&rotation, ROTATION_INSTALL);
        assert_int_equal(rotation_next(&rotation, now), ROTATION_USE);
        rotation_succeeded(&rotation, ROTATION_USE);
        if (now < 200 + times.wait)
            assert_int_equal(rotation_next(&rotation, now), ROTATION_SLEEP);
    }
    assert_int_equal(rotation_next(&rotation, 200 + times.wait), ROTATION_REMOVE);
}

TEST(full_rollout_shortens_only_the_second_wait)
{
    struct rotation rotation;
    rotation = (struct rotation){.times = times};
    rotation_secret(&rotation, ROTATION_LAST, 0, 0);
    rotation.rolled_out = true;
    rotation_succeeded(&rotation, ROTATION_INSTALL);
    assert_int_equal(rotation_next(&rotation, 1), ROTATION_SLEEP);
    rotation_secret(&rotation, ROTATION_FIRST, 200, 200);
    rotation_succeeded(&rotation, ROTATION_INSTALL);
    rotation_succeeded(&rotation, ROTATION_USE);
    assert_int_equal(rotation_next(&rotation, 200), ROTATION_SLEEP);
    rotation.rolled_out = true;
    assert_int_equal(rotation_next(&rotation, 230), ROTATION_INSTALL);
    rotation_succeeded(&rotation, ROTATION_INSTALL);
    rotation_succeeded(&rotation, ROTATION_USE);
    assert_int_equal(rotation_next(&rotation, 230), ROTATION_REMOVE);
}

TEST(unresponsive_member_exhausts_the_attempts)
{
    struct world world;
    struct rotation rotation;
    enum rotation_step step;
    begin_world(&world);
    change_secret(&world, ROTATION_BEGIN);
    world.unresponsive = true;
    begin_rotation(&rotation, &world);
    unsigned tries = 0;
    while ((step = rotation_next(&rotation, world.now)) != ROTATION_GIVE_UP) {
        tries += step == ROTATION_INSTALL;
        perform(&rotation, &world, step, CONTINUES);
    }
    assert_int_equal(tries, times.attempts);
    assert_int_equal(world.secret.position, ROTATION_LAST);
    assert_int_equal(world.members[0].primary, 1);
}

TEST(completed_round_resets_the_attempts)
{
    struct rotation rotation;
    rotation = (struct rotation){.times = times};
    rotation_secret(&rotation, ROTATION_FIRST, 0, 0);
    for (int64_t now = 0; now < 100 * times.pause; now += times.repeat) {
        rotation_succeeded(&rotation, ROTATION_INSTALL);
        rotation_failed(&rotation, now);
        assert_int_equal(rotation_next(&rotation, now), ROTATION_SLEEP);
        assert_int_equal(rotation_next(&rotation, now + times.pause), ROTATION_INSTALL);
        rotation_succeeded(&rotation, ROTATION_INSTALL);
        rotation_succeeded(&rotation, ROTATION_USE);
        assert_int_equal(rotation_next(&rotation, now + times.pause), ROTATION_SLEEP);
    }
}

/* Success of an earlier step is not progress. Otherwise each install would reset the attempts for
 * use. */
TEST(successful_install_does_not_reset_the_attempts)
{
    struct rotation rotation;
    rotation = (struct rotation){.times = times};
    rotation_secret(&rotation, ROTATION_FIRST, 0, 0);
    for (unsigned i = 0; i < times.attempts; i++) {
        assert_int_equal(rotation_next(&rotation, i * times.pause), ROTATION_INSTALL);
        rotation_succeeded(&rotation, ROTATION_INSTALL);
        rotation_failed(&rotation, i * times.pause);
    }
    assert_int_equal(rotation_next(&rotation, 1000), ROTATION_GIVE_UP);
}

TEST(rotation_finished_by_another_job_is_done)
{
    struct rotation rotation;
    rotation = (struct rotation){.times = times};
    rotation_secret(&rotation, ROTATION_FIRST, 0, 700);
    rotation_failed(&rotation, 700);
    rotation_secret(&rotation, ROTATION_NONE, 0, 701);
    assert_int_equal(rotation_next(&rotation, 702), ROTATION_DONE);
}

TEST(future_timestamp_is_clamped_to_now)
{
    struct rotation rotation;
    rotation = (struct rotation){.times = times};
    rotation_secret(&rotation, ROTATION_LAST, 1000000, 100);
    rotation_succeeded(&rotation, ROTATION_INSTALL);
    assert_int_equal(rotation_next(&rotation, 100), ROTATION_SLEEP);
    assert_int_equal(rotation_next(&rotation, 100 + times.settle), ROTATION_INSTALL);
    rotation_succeeded(&rotation, ROTATION_INSTALL);
    assert_int_equal(rotation_next(&rotation, 100 + times.settle), ROTATION_USE);
}

TEST(repeated_conflicts_exhaust_the_attempts)
{
    struct rotation rotation;
    rotation = (struct rotation){.times = times};
    rotation_secret(&rotation, ROTATION_NONE, 0, 0);
    for (unsigned i = 0; i < times.attempts; i++) {
        assert_int_equal(rotation_next(&rotation, 10 * (i + 1)), ROTATION_BEGIN);
        rotation_failed(&rotation, 10 * i);
        rotation_secret(&rotation, ROTATION_NONE, 0, 10 * i);
    }
    assert_int_equal(rotation_next(&rotation, 1000), ROTATION_GIVE_UP);
}
