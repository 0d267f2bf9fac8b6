/* What a member announces of itself, that it leaves or has new tags, and when that is done
 * (src/swim/swim.c). */
#include "unit_test.h"

#include "lone_member.h"
#include "serf.h"
#include "swim_internal.h"

#define S(n) ((uint64_t)(n)*NANOSECONDS_PER_S)

/* Among m2 to m`last`; it probes nobody and exchanges states with nobody. */
static struct lone *among(uint32_t last, bool gossips)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct lone *lone = lone_new(1, &config);
    if (last > 1)
        lone_meets(lone, last);
    lone->swim.config.probe_interval = S(1); /* from which suspicions have their times */
    if (!gossips)
        lone->swim.config.gossip_interval = 0;
    return lone;
}

static void leaves(struct lone *lone)
{
    swim_leave(&lone->swim, S(5));
    lone_drain(lone);
}

static void changes_tags(struct lone *lone, const char *meta)
{
    assert_true(swim_update_meta(&lone->swim, span_text(meta), S(5)));
    lone_drain(lone);
}

TEST(all_that_live_hear_of_a_leave_directly)
{
    struct lone *lone = among(10, false);
    lone_hears_suspect(lone, 3, 1, 6);
    lone_hears_dead(lone, 4, 1, 6);
    lone_hears_dead(lone, 5, 1, 5);
    leaves(lone);
    uint32_t times[11] = {0};
    assert_int_equal(lone->said_count, 7);
    for (uint32_t i = 0; i < 7; i++) {
        assert_int_equal(lone->said[i].type, MESSAGE_DEAD);
        assert_string_equal(lone->said[i].node, "m1");
        assert_string_equal(lone->said[i].from, "m1");
        times[lone->said[i].to]++;
    }
    for (uint32_t member = 1; member <= 10; member++)
        assert_int_equal(times[member], member != 1 && member != 4 && member != 5);
    lone_free(lone);
}

/* Gossip reaches the others. */
TEST(at_most_1024_members_hear_of_a_leave_directly)
{
    struct lone *lone = among(1, false);
    for (uint32_t member = 2; member <= 1500; member++)
        lone_hears_alive(lone, member, 1);
    lone_forget(lone);
    leaves(lone);
    assert_int_equal(lone_said(lone, MESSAGE_DEAD, 1), 1024);
    lone_free(lone);
}

TEST(a_leave_lasts_until_others_have_heard_of_it)
{
    for (uint32_t last = 1; last <= 4; last += 3) {
        struct lone *lone = among(last, true);
        leaves(lone);
        assert_int_equal(lone->reports[EFFECT_SWIM_LEFT].count, last == 1);
        lone_run(lone, S(3));
        assert_int_equal(lone->reports[EFFECT_SWIM_LEFT].count, 1);
        assert_false(lone_report(lone, EFFECT_SWIM_LEFT)->broadcast.timed_out);
        lone_run(lone, S(10));
        assert_int_equal(lone->reports[EFFECT_SWIM_LEFT].count, 1);
        lone_free(lone);
    }
}

TEST(a_leave_that_gossip_does_not_carry_ends_when_its_time_is_over)
{
    struct lone *lone = among(4, false);
    leaves(lone);
    lone_run(lone, S(5) - 1);
    assert_int_equal(lone->reports[EFFECT_SWIM_LEFT].count, 0);
    lone_run(lone, 1);
    assert_true(lone_report(lone, EFFECT_SWIM_LEFT)->broadcast.timed_out);
    lone_free(lone);
}

TEST(new_tags_have_a_higher_incarnation_and_are_passed_on)
{
    struct lone *lone = among(4, true);
    changes_tags(lone, "new");
    assert_int_equal(lone_report(lone, EFFECT_SWIM_UPDATE)->swim_member.member, lone->swim.self);
    assert_int_equal(lone->reports[EFFECT_SWIM_UPDATED].count, 0);
    lone_run(lone, S(3));
    assert_int_equal(lone_last(lone, MESSAGE_ALIVE, 1)->incarnation, 2);
    assert_true(span_equal_text(swim_own_alive(&lone->swim).meta, "new"));
    assert_int_equal(lone->reports[EFFECT_SWIM_UPDATED].count, 1);
    assert_false(lone_report(lone, EFFECT_SWIM_UPDATED)->broadcast.timed_out);
    lone_run(lone, S(10));
    assert_int_equal(lone->reports[EFFECT_SWIM_UPDATED].count, 1);
    lone_free(lone);
}

TEST(a_member_without_others_waits_for_nobody_to_hear_of_its_tags)
{
    struct lone *lone = among(1, true);
    changes_tags(lone, "new");
    assert_false(lone_report(lone, EFFECT_SWIM_UPDATED)->broadcast.timed_out);
    lone_run(lone, S(10));
    assert_int_equal(lone->reports[EFFECT_SWIM_UPDATED].count, 1);
    lone_free(lone);
}

TEST(only_the_last_change_of_tags_is_waited_for)
{
    struct lone *lone = among(4, false);
    changes_tags(lone, "first");
    lone_run(lone, S(3));
    changes_tags(lone, "second");
    lone_run(lone, S(5) - 1);
    assert_int_equal(lone->reports[EFFECT_SWIM_UPDATED].count, 0);
    lone_run(lone, 1);
    assert_true(lone_report(lone, EFFECT_SWIM_UPDATED)->broadcast.timed_out);
    lone_free(lone);
}

/* Or the order in a file would be a change that all members hear of. */
TEST(tags_are_the_same_in_any_order)
{
    const struct tag tags[] = {
        {span_text("role"), span_text("web")}, {span_text("dc"), span_text("east")},
        {span_text("dc2"), span_text("")},     {span_text("role"), span_text("web")},
        {span_text("dc2"), span_text("")},     {span_text("dc"), span_text("east")}};
    struct buffer first, second;
    buffer_init(&first, META_SIZE_MAX);
    buffer_init(&second, META_SIZE_MAX);
    assert_true(serf_encode_tags(&first, 5, tags, 3));
    assert_true(serf_encode_tags(&second, 5, tags + 3, 3));
    assert_true(span_equal(buffer_span(&first), buffer_span(&second)));
    buffer_fini(&first);
    buffer_fini(&second);
}
