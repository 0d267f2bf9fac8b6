/* Tests how a member broadcasts its own leave and its tag updates, and when each counts as
 * complete. */
#include "unit_test.h"

#include "swim_node.h"
#include "serf.h"
#include "swim_internal.h"

#define S(n) ((uint64_t)(n) * NANOSECONDS_PER_S)

/* Returns a node that knows m2 to m`last`, with probes and periodic push/pull disabled. */
static struct swim_node *node_without_probes(uint32_t last, bool gossips)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct swim_node *node = swim_node_new(1, &config);
    if (last > 1)
        swim_node_add_peers(node, last);
    node->swim->config.probe_interval = S(1); /* Suspicion timeouts derive from this. */
    if (!gossips)
        node->swim->config.gossip_interval = 0;
    return node;
}

static void leave(struct swim_node *node)
{
    swim_leave(node->swim, S(5));
    swim_node_drain(node);
}

static void update_tags(struct swim_node *node, const char *meta)
{
    assert_true(swim_update_meta(node->swim, span_text(meta), S(5)));
    swim_node_drain(node);
}

TEST(leave_is_sent_directly_to_every_live_member)
{
    struct swim_node *node = node_without_probes(10, false);
    swim_node_receive_suspect(node, 3, 1, 6);
    swim_node_receive_dead(node, 4, 1, 6);
    swim_node_receive_dead(node, 5, 1, 5);
    leave(node);
    uint32_t times[11] = {};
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

/* Gossip reaches the remaining members. */
TEST(leave_is_sent_directly_to_at_most_1024_members)
{
    struct swim_node *node = node_without_probes(1, false);
    for (uint32_t member = 2; member <= 1500; member++)
        swim_node_receive_alive(node, member, 1);
    swim_node_clear(node);
    leave(node);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_DEAD, 1), 1024);
    swim_node_free(node);
}

TEST(leave_completes_when_its_broadcast_finishes)
{
    for (uint32_t last = 1; last <= 4; last += 3) {
        struct swim_node *node = node_without_probes(last, true);
        leave(node);
        assert_int_equal(node->reports[EFFECT_SWIM_LEFT].count, last == 1);
        swim_node_run(node, S(3));
        assert_int_equal(node->reports[EFFECT_SWIM_LEFT].count, 1);
        assert_false(swim_node_report(node, EFFECT_SWIM_LEFT)->broadcast.timed_out);
        swim_node_run(node, S(10));
        assert_int_equal(node->reports[EFFECT_SWIM_LEFT].count, 1);
        swim_node_free(node);
    }
}

TEST(leave_times_out_when_gossip_is_disabled)
{
    struct swim_node *node = node_without_probes(4, false);
    leave(node);
    swim_node_run(node, S(5) - 1);
    assert_int_equal(node->reports[EFFECT_SWIM_LEFT].count, 0);
    swim_node_run(node, 1);
    assert_true(swim_node_report(node, EFFECT_SWIM_LEFT)->broadcast.timed_out);
    swim_node_free(node);
}

TEST(tag_update_raises_the_incarnation_and_is_broadcast)
{
    struct swim_node *node = node_without_probes(4, true);
    update_tags(node, "new");
    assert_int_equal(swim_node_report(node, EFFECT_SWIM_UPDATE)->swim_member.member,
                     node->core.self);
    assert_int_equal(node->reports[EFFECT_SWIM_UPDATED].count, 0);
    swim_node_run(node, S(3));
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ALIVE, 1)->incarnation, 2);
    assert_true(span_equal_text(identity_meta(local_identity(node->swim)), "new"));
    assert_int_equal(node->reports[EFFECT_SWIM_UPDATED].count, 1);
    assert_false(swim_node_report(node, EFFECT_SWIM_UPDATED)->broadcast.timed_out);
    swim_node_run(node, S(10));
    assert_int_equal(node->reports[EFFECT_SWIM_UPDATED].count, 1);
    swim_node_free(node);
}

TEST(tag_update_completes_immediately_without_peers)
{
    struct swim_node *node = node_without_probes(1, true);
    update_tags(node, "new");
    assert_false(swim_node_report(node, EFFECT_SWIM_UPDATED)->broadcast.timed_out);
    swim_node_run(node, S(10));
    assert_int_equal(node->reports[EFFECT_SWIM_UPDATED].count, 1);
    swim_node_free(node);
}

TEST(tag_update_restarts_the_timeout_of_a_pending_update)
{
    struct swim_node *node = node_without_probes(4, false);
    update_tags(node, "first");
    swim_node_run(node, S(3));
    update_tags(node, "second");
    swim_node_run(node, S(5) - 1);
    assert_int_equal(node->reports[EFFECT_SWIM_UPDATED].count, 0);
    swim_node_run(node, 1);
    assert_true(swim_node_report(node, EFFECT_SWIM_UPDATED)->broadcast.timed_out);
    swim_node_free(node);
}

/* Otherwise, reordering the tags in a file would broadcast an update to the whole cluster. */
TEST(tag_encoding_is_independent_of_order)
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
