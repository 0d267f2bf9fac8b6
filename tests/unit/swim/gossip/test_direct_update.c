/* Tests that new metadata is sent directly to each member, and the limits of that. */
#include "unit_test.h"

#include "swim_node.h"

#include <stdio.h>

#define S(n) ((uint64_t)(n) * NANOSECONDS_PER_S)

/* Returns a node with `peers` peers that neither probes nor gossips, so that every message that it
 * sends is a direct one. */
static struct swim_node *silent_node(uint32_t peers)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = config.gossip_interval = 0;
    struct swim_node *node = swim_node_new(1, &config);
    for (uint32_t member = 2; member < 2 + peers; member++)
        swim_node_receive_alive(node, member, 1);
    return node;
}

/* Sets the metadata to a number, and returns how many datagrams announce it. */
static uint32_t update(struct swim_node *node, int number)
{
    char meta[16];
    snprintf(meta, sizeof meta, "%d", number);
    swim_node_clear(node);
    assert_true(swim_update_meta(node->swim, span_text(meta), S(5)));
    swim_node_drain(node);
    return swim_node_count_sent(node, MESSAGE_ALIVE, 1);
}

static uint32_t prepare_leave(struct swim_node *node)
{
    swim_node_clear(node);
    swim_prepare_leave(node->swim);
    swim_node_drain(node);
    return swim_node_count_sent(node, MESSAGE_ALIVE, 1);
}

TEST(change_goes_to_every_live_member_and_is_gossiped_too)
{
    struct swim_node *node = silent_node(9);
    swim_node_receive_suspect(node, 3, 1, 6);
    swim_node_receive_dead(node, 4, 1, 6);
    swim_node_receive_dead(node, 5, 1, 5);
    gossip_cancel(node->swim, node->core.self);
    assert_int_equal(update(node, 1), 7);
    uint32_t copies[11] = {};
    for (uint32_t i = 0; i < node->sent_count; i++) {
        assert_int_equal(node->sent[i].incarnation, 2);
        copies[node->sent[i].to]++;
    }
    for (uint32_t member = 2; member <= 10; member++)
        assert_int_equal(copies[member], member != 4 && member != 5);
    assert_int_not_equal(swim_node_record(node, 1)->broadcast, BROADCAST_NONE);
    swim_node_free(node);
}

TEST(unchanged_metadata_and_that_of_other_members_are_only_gossiped)
{
    struct swim_node *node = silent_node(9);
    update(node, 1);
    assert_int_equal(update(node, 1), 0);
    swim_node_receive_alive_with(node, 2, 2, 5, "new");
    assert_int_equal(node->sent_count, 0);
    swim_node_free(node);
}

TEST(small_cluster_gets_ten_changes_at_once_and_then_one_per_second)
{
    struct swim_node *node = silent_node(4);
    swim_node_run(node, S(3600)); /* saves up nothing */
    int number = 0;
    while (number < 10)
        assert_int_equal(update(node, number++), 4);
    for (int second = 0; second < 5; second++) {
        assert_int_equal(update(node, number++), 0);
        swim_node_run(node, S(1));
        assert_int_equal(update(node, number++), 4);
    }
    swim_node_free(node);
}

TEST(changes_in_a_loop_cost_at_most_100_datagrams_per_second_at_any_cluster_size)
{
    static const uint32_t sizes[] = {200, 1024, 10000};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        struct swim_node *node = silent_node(sizes[i]);
        uint32_t sent = update(node, 0);
        assert_int_equal(sent, sizes[i] < 1024 ? sizes[i] : 1024);
        for (int number = 1; number <= 600; number++) {
            swim_node_run(node, S(1) / 10);
            sent += update(node, number);
        }
        assert_in_range(sent, 60 * 100, 1024 + 60 * 100);
        swim_node_free(node);
    }
}

TEST(leave_sends_the_metadata_first_only_if_the_limit_has_held_it_back)
{
    for (int changes = 10; changes <= 11; changes++) {
        struct swim_node *node = silent_node(9);
        for (int number = 0; number < changes; number++)
            update(node, number);
        assert_int_equal(prepare_leave(node), changes == 11 ? 9 : 0);
        assert_int_equal(prepare_leave(node), 0);
        swim_node_free(node);
    }
}

TEST(overdue_changes_overdraw_the_bucket_only_up_to_a_limit)
{
    struct swim_node *node = silent_node(2000);
    assert_int_equal(update(node, 0), 1024);
    for (int number = 1; number <= 9; number++) {
        assert_int_equal(update(node, number), 0);
        assert_int_equal(direct_update_send_overdue(node->swim), number <= 8);
        assert_int_equal(direct_update_send_overdue(node->swim), number <= 8);
        swim_node_drain(node);
        assert_int_equal(swim_node_count_sent(node, MESSAGE_ALIVE, 1), number <= 8 ? 1024 : 0);
    }
    swim_node_run(node, S(11));
    assert_true(direct_update_send_overdue(node->swim));
    swim_node_free(node);
}
