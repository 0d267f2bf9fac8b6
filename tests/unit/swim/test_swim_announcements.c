/* What a member announces of itself, that it leaves or has new tags, and when that is done
 * (src/swim/swim.c). */
#include "unit_test.h"

#include "swim_node.h"
#include "serf.h"
#include "swim_internal.h"

#define S(n) ((uint64_t)(n)*NANOSECONDS_PER_S)

/* Among m2 to m`last`; it probes nobody and exchanges states with nobody. */
static struct swim_node *among(uint32_t last, bool gossips)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct swim_node *node = swim_node_new(1, &config);
    if (last > 1)
        swim_node_add_peers(node, last);
    node->swim->config.probe_interval = S(1); /* from which suspicions have their times */
    if (!gossips)
        node->swim->config.gossip_interval = 0;
    return node;
}

static void leaves(struct swim_node *node)
{
    swim_leave(node->swim, S(5));
    swim_node_drain(node);
}

static void changes_tags(struct swim_node *node, const char *meta)
{
    assert_true(swim_update_meta(node->swim, span_text(meta), S(5)));
    swim_node_drain(node);
}

TEST(all_that_live_hear_of_a_leave_directly)
{
    struct swim_node *node = among(10, false);
    swim_node_receive_suspect(node, 3, 1, 6);
    swim_node_receive_dead(node, 4, 1, 6);
    swim_node_receive_dead(node, 5, 1, 5);
    leaves(node);
    uint32_t times[11] = {0};
    assert_int_equal(node->sent_count, 7);
    for (uint32_t i = 0; i < 7; i++) {
        assert_int_equal(node->sent[i].type, MESSAGE_DEAD);
        assert_string_equal(node->sent[i].node, "m1");
        assert_string_equal(node->sent[i].from, "m1");
        times[node->sent[i].to]++;
    }
    for (uint32_t member = 1; member <= 10; member++)
        assert_int_equal(times[member], member != 1 && member != 4 && member != 5);
    swim_node_free(node);
}

/* Gossip reaches the others. */
TEST(at_most_1024_members_hear_of_a_leave_directly)
{
    struct swim_node *node = among(1, false);
    for (uint32_t member = 2; member <= 1500; member++)
        swim_node_receive_alive(node, member, 1);
    swim_node_clear(node);
    leaves(node);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_DEAD, 1), 1024);
    swim_node_free(node);
}

TEST(a_leave_lasts_until_others_have_heard_of_it)
{
    for (uint32_t last = 1; last <= 4; last += 3) {
        struct swim_node *node = among(last, true);
        leaves(node);
        assert_int_equal(node->reports[EFFECT_SWIM_LEFT].count, last == 1);
        swim_node_run(node, S(3));
        assert_int_equal(node->reports[EFFECT_SWIM_LEFT].count, 1);
        assert_false(swim_node_report(node, EFFECT_SWIM_LEFT)->broadcast.timed_out);
        swim_node_run(node, S(10));
        assert_int_equal(node->reports[EFFECT_SWIM_LEFT].count, 1);
        swim_node_free(node);
    }
}

TEST(a_leave_that_gossip_does_not_carry_ends_when_its_time_is_over)
{
    struct swim_node *node = among(4, false);
    leaves(node);
    swim_node_run(node, S(5) - 1);
    assert_int_equal(node->reports[EFFECT_SWIM_LEFT].count, 0);
    swim_node_run(node, 1);
    assert_true(swim_node_report(node, EFFECT_SWIM_LEFT)->broadcast.timed_out);
    swim_node_free(node);
}

TEST(new_tags_have_a_higher_incarnation_and_are_passed_on)
{
    struct swim_node *node = among(4, true);
    changes_tags(node, "new");
    assert_int_equal(swim_node_report(node, EFFECT_SWIM_UPDATE)->swim_member.member,
                     node->core.self);
    assert_int_equal(node->reports[EFFECT_SWIM_UPDATED].count, 0);
    swim_node_run(node, S(3));
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ALIVE, 1)->incarnation, 2);
    assert_true(span_equal_text(swim_own_alive(node->swim).meta, "new"));
    assert_int_equal(node->reports[EFFECT_SWIM_UPDATED].count, 1);
    assert_false(swim_node_report(node, EFFECT_SWIM_UPDATED)->broadcast.timed_out);
    swim_node_run(node, S(10));
    assert_int_equal(node->reports[EFFECT_SWIM_UPDATED].count, 1);
    swim_node_free(node);
}

TEST(a_member_without_others_waits_for_nobody_to_hear_of_its_tags)
{
    struct swim_node *node = among(1, true);
    changes_tags(node, "new");
    assert_false(swim_node_report(node, EFFECT_SWIM_UPDATED)->broadcast.timed_out);
    swim_node_run(node, S(10));
    assert_int_equal(node->reports[EFFECT_SWIM_UPDATED].count, 1);
    swim_node_free(node);
}

TEST(only_the_last_change_of_tags_is_waited_for)
{
    struct swim_node *node = among(4, false);
    changes_tags(node, "first");
    swim_node_run(node, S(3));
    changes_tags(node, "second");
    swim_node_run(node, S(5) - 1);
    assert_int_equal(node->reports[EFFECT_SWIM_UPDATED].count, 0);
    swim_node_run(node, 1);
    assert_true(swim_node_report(node, EFFECT_SWIM_UPDATED)->broadcast.timed_out);
    swim_node_free(node);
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
