/* Tests the interval of periodic push/pull, and its choice of peer. */
#include "unit_test.h"

#include "swim_node.h"
#include "swim_internal.h"

#define MS(n) ((uint64_t)(n) * NANOSECONDS_PER_MS)
#define S(n)  ((uint64_t)(n) * NANOSECONDS_PER_S)

TEST(push_pull_interval_grows_with_the_cluster)
{
    static const struct {
        uint32_t last, seconds;
    } rows[] = {{2, 30}, {32, 30}, {33, 60}, {64, 60}, {65, 90}, {128, 90}, {129, 120}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct swim_config config;
        swim_config_lan(&config);
        config.probe_interval = 0;
        struct swim_node *node = swim_node_with_peers(rows[i].last, &config);
        swim_node_run(node, S(130));
        swim_node_clear(node);
        swim_node_run(node, S(300));
        assert_true(node->opened_count >= 2);
        for (uint32_t k = 1; k < node->opened_count; k++)
            assert_int_equal(node->opened[k].at - node->opened[k - 1].at, S(rows[i].seconds));
        swim_node_free(node);
    }
}

TEST(periodic_push_pull_picks_only_alive_members)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = 0;
    config.suspicion_time = S(1000);
    struct swim_node *node = swim_node_with_peers(5, &config);
    swim_node_receive_suspect(node, 2, 1, 5);
    swim_node_receive_dead(node, 3, 1, 5);
    swim_node_receive_dead(node, 4, 1, 4);
    swim_node_clear(node);
    swim_node_run(node, S(600));
    assert_true(node->opened_count >= 19);
    for (uint32_t i = 0; i < node->opened_count; i++)
        assert_int_equal(node->opened[i].to, 5);
    swim_node_free(node);
}
