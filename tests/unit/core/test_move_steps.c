/* What a member says when others hold it at an earlier address of its own, step by step
 * (src/swim/move.c). */
#include "unit_test.h"

#include "lone_member.h"

#include <string.h>

#define MS(n) ((uint64_t)(n)*NANOSECONDS_PER_MS)

/* Somebody holds the member at 10.0.0.`last_byte`. */
static void is_named_at(struct lone *lone, const char *name, uint8_t last_byte,
                        uint32_t incarnation)
{
    static const uint8_t versions[VERSIONS_SIZE] = {1, 5, 2, 2, 5, 5};
    uint8_t address[4] = {10, 0, 0, last_byte};
    struct alive_message alive = {.incarnation = incarnation,
                                  .node = span_text(name),
                                  .address = span_make(address, 4),
                                  .port = 7946,
                                  .versions = span_make(versions, VERSIONS_SIZE)};
    lone_hears(lone, 2, MESSAGE_ALIVE, &alive_structure, &alive);
}

static void is_held_at(struct lone *lone, uint8_t last_byte, uint32_t incarnation)
{
    is_named_at(lone, "m1", last_byte, incarnation);
}

static struct lone *among_four(void)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct lone *lone = lone_new(1, &config);
    lone_meets(lone, 5);
    return lone;
}

static bool asks(const struct lone *lone)
{
    return timer_armed(&lone->swim.move.inquiry.timer);
}

static uint32_t says_it_is_at(const struct lone *lone, uint8_t place, uint64_t from, uint64_t to)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < lone->said_count; i++)
        count += lone->said[i].type == MESSAGE_ALIVE && lone->said[i].target == place &&
                 lone->said[i].at >= from && lone->said[i].at < to;
    return count;
}

/* Members of Serf let no name go that has not left. m2 to m5 are of ours until we say otherwise. */
static void makes_serf_of_all(struct lone *lone, bool ours)
{
    for (uint32_t member = 2; member <= 5; member++) {
        const struct member_record *record = lone_record(lone, member);
        const struct identity *known = identity_of(record->identity);
        uint8_t versions[VERSIONS_SIZE];
        memcpy(versions, known->versions, sizeof versions);
        versions[1] = ours ? (uint8_t)(versions[1] | VERSION_CIRCLE)
                           : (uint8_t)(versions[1] & ~VERSION_CIRCLE);
        member_table_set_identity(
            &lone->swim.table, member_table_find(&lone->swim.table, identity_name(known)),
            identity_intern(lone->swim.pool, identity_name(known), identity_address(known),
                            known->port, identity_meta(known), versions));
    }
}

TEST(only_members_of_serf_hear_a_farewell)
{
    for (int ours = 0; ours < 2; ours++) {
        struct lone *lone = among_four();
        lone->swim.config.gossip_interval = 0;
        makes_serf_of_all(lone, ours);
        is_held_at(lone, 101, 5);
        is_held_at(lone, 101, 7);
        is_held_at(lone, 101, 6);
        lone_run(lone, MS(4900));
        assert_int_equal(lone_said(lone, MESSAGE_DEAD, 1), 0);
        lone_run(lone, MS(15000));
        assert_int_equal(lone_said(lone, MESSAGE_DEAD, 1), ours ? 0 : 8 * 4);
        assert_int_equal(says_it_is_at(lone, 101, 0, lone->swim.now), ours ? 0 : 8 * 4);
        if (!ours)
            assert_int_equal(lone_last(lone, MESSAGE_DEAD, 1)->incarnation, 8);
        assert_true(swim_incarnation(&lone->swim) > 8);
        assert_false(asks(lone));
        lone_free(lone);
    }
}

TEST(the_own_address_is_no_other_one)
{
    struct lone *lone = among_four();
    is_held_at(lone, 1, 5);
    assert_false(asks(lone));
    lone_free(lone);
}

TEST(who_leaves_does_not_move)
{
    struct lone *lone = among_four();
    is_held_at(lone, 101, 5);
    swim_prepare_leave(&lone->swim);
    assert_false(asks(lone));
    is_held_at(lone, 102, 5);
    assert_false(asks(lone));
    lone_free(lone);
}

static void hears_question(struct lone *lone, uint8_t from)
{
    uint8_t source[4] = {10, 0, 0, from};
    struct ping_message ping = {.sequence = lone_last(lone, MESSAGE_PING, 1)->sequence,
                                .node = span_text("m1"),
                                .source_address = span_make(source, 4),
                                .source_port = 7946,
                                .source_node = span_text("m1")};
    lone_hears(lone, 101, MESSAGE_PING, &ping_structure, &ping);
}

/* Its machine still has the old address, and it listens on all of them. All others get answers from
 * there. */
TEST(a_question_that_comes_back_to_the_member_is_no_answer)
{
    struct lone *lone = among_four();
    makes_serf_of_all(lone, true);
    is_held_at(lone, 101, 5);
    lone_run(lone, MS(10));
    hears_question(lone, 101); /* a namesake that asks with the same number */
    assert_false(lone->swim.move.old_is_ours);
    hears_question(lone, 1);
    lone_hears_ack(lone, 2, lone_last(lone, MESSAGE_PING, 1)->sequence); /* a helper's */
    lone_run(lone, MS(1500));
    assert_int_equal(lone->reports[EFFECT_SWIM_NAMESAKE].count, 0);
    assert_true(lone_said(lone, MESSAGE_DEAD, 1) >= 4);
    lone_free(lone);
}
