/* Events that reach the window's limits on bytes and on one Lamport time are either delivered or
 * reported, and never both. */
#include "event_cluster.h"

#include "serf_internal.h"

enum { LARGE = 9000, FITTING = EVENT_WINDOW_BYTES_MAX / (LARGE + 1 + EVENT_OVERHEAD) };

static struct network *large_cluster(uint32_t size)
{
    struct serf_config config = recording();
    config.user_event_size_limit = USER_EVENT_SIZE_MAX;
    config.swim.compress = false;
    return cluster(size, &config);
}

/* Returns a different payload each time. */
static const char *next_payload(int size)
{
    static char payload[LARGE + 1];
    static unsigned number;
    snprintf(payload, sizeof payload, "%-*u", size, number++);
    return payload;
}

/* In each round, the first hosts send one event each, at the same Lamport time. */
static void flood(struct network *network, uint32_t senders, uint32_t rounds)
{
    for (uint32_t round = 0; round < rounds; round++) {
        for (uint32_t i = 0; i < senders; i++)
            send_as(network, &network->hosts[i], "e", next_payload(LARGE), false);
        network_run(network, 50 * NANOSECONDS_PER_MS * senders);
    }
}

/* The first host gets two copies of a new event. */
static void hear(struct network *network, uint64_t ltime, int size)
{
    const struct user_event_message event = {
        .ltime = ltime, .name = span_text("e"), .payload = span_text(next_payload(size))};
    BUFFER(datagram, USER_EVENT_SIZE_MAX);
    buffer_append_u8(&datagram, MESSAGE_USER);
    serf_message_write(&datagram, SERF_USER_EVENT, &user_event_structure, &event);
    for (int copy = 0; copy < 2; copy++)
        host_deliver(network, &network->hosts[0], buffer_span(&datagram));
}

static void assert_outcome(struct host *host, uint32_t delivered, uint32_t missed)
{
    assert_int_equal(runs(host, "e"), delivered);
    assert_int_equal(host->events_missed, missed);
}

TEST(oldest_events_make_way_for_new_ones)
{
    for (uint32_t senders = 1; senders <= 3; senders += 2) {
        struct network *network = large_cluster(3);
        flood(network, senders, 600 / senders);
        send_many(network, &network->hosts[0], "e", 200);
        network_run(network, SECONDS(200));
        for (uint32_t i = 0; i < 3; i++)
            assert_outcome(&network->hosts[i], 800, 0);
        network_free(network);
    }
}

TEST(absent_member_gets_what_fits_into_the_window_and_reports_the_rest)
{
    for (uint32_t excess = 0; excess <= 100; excess += 100) {
        struct network *network = large_cluster(3);
        network_kill(network, &network->hosts[2]);
        flood(network, 1, FITTING + excess);
        start(network, 2, NULL);
        network_run(network, SECONDS(30));
        assert_outcome(&network->hosts[2], FITTING, excess);
        network_free(network);
    }
}

TEST(new_and_restarted_members_miss_nothing_of_an_overflowed_window)
{
    struct network *network = large_cluster(3);
    flood(network, 2, 300);
    network_run(network, SECONDS(10));
    restart(network, &network->hosts[1], false);
    restart(network, &network->hosts[2], true);
    join(network, start(network, 3, NULL), 0);
    network_run(network, SECONDS(400));
    for (uint32_t i = 0; i < 4; i++) {
        assert_outcome(&network->hosts[i], i < 3 ? 600 : 0, 0);
        assert_int_equal(network->hosts[i].serf->window.sum, network->hosts[0].serf->window.sum);
    }
    network_free(network);
}

/* The small events leave no gap, and their sender has enough space to keep them. */
TEST(returning_member_runs_the_events_of_a_rebuilt_cluster_at_times_that_it_had_evicted)
{
    struct network *network = large_cluster(3);
    flood(network, 1, FITTING + 50);
    kill_host(network, &network->hosts[2], true);
    for (uint32_t i = 0; i < 2; i++) {
        network_kill(network, &network->hosts[i]);
        buffer_reset(&network->hosts[i].snapshot);
    }
    start(network, 0, NULL);
    join(network, start(network, 1, NULL), 0);
    network_run(network, SECONDS(5));
    send_many(network, &network->hosts[0], "e", 100);
    start(network, 2, NULL);
    network_run(network, SECONDS(30));
    assert_outcome(&network->hosts[2], FITTING + 150, 0);
    network_free(network);
}

TEST(both_sides_of_a_partition_report_the_times_that_only_one_had_to_evict)
{
    struct network *network = large_cluster(4);
    partition(network, 2);
    network_run(network, SECONDS(60));
    flood(network, 1, FITTING + 10);
    send_many(network, &network->hosts[2], "e", 10);
    network_run(network, SECONDS(60));
    heal(network);
    for (uint32_t i = 0; i < 4; i++)
        assert_outcome(&network->hosts[i], FITTING + 10, 10);
    network_free(network);
}

TEST(event_that_arrives_after_its_time_was_evicted_is_reported_everywhere)
{
    struct network *network = large_cluster(2);
    flood(network, 1, FITTING + 10);
    hear(network, 10, 1);
    hear(network, 11, 1);
    network_run(network, SECONDS(120));
    for (uint32_t i = 0; i < 2; i++)
        assert_outcome(&network->hosts[i], FITTING + 11, 1);
    network_free(network);
}

/* HashiCorp Serf sends an event again without its nonce and age. */
TEST(late_copy_of_an_evicted_event_is_neither_delivered_nor_reported)
{
    const struct user_event_message copy = {.ltime = 1, .name = span_text("e")};
    struct network *network = large_cluster(3);
    for (uint32_t i = 0; i < 3; i++)
        send_event(network, &network->hosts[i], "e");
    flood(network, 1, FITTING + 10);
    restart(network, &network->hosts[1], false);
    restart(network, &network->hosts[2], true);
    for (uint32_t i = 0; i < 3; i++)
        host_hears(network, &network->hosts[i], &copy);
    network_run(network, SECONDS(120));
    for (uint32_t i = 0; i < 3; i++)
        assert_outcome(&network->hosts[i], FITTING + 13, 0);
    network_free(network);
}

/* The cluster's clock is below the floor of the newcomer, in its window, or beyond it. */
TEST(window_that_overflowed_before_the_join_reaches_the_cluster)
{
    for (uint32_t earlier = 50; earlier <= 650; earlier += 300) {
        struct network *network = large_cluster(1);
        struct host *peer = start(network, 1, NULL);
        join(network, start(network, 2, NULL), 1);
        network_run(network, SECONDS(10));
        send_many(network, peer, "other", earlier);
        flood(network, 1, FITTING + 100);
        join(network, &network->hosts[0], 1);
        network_run(network, SECONDS(200));
        assert_outcome(&network->hosts[0], FITTING + 100, 0);
        assert_outcome(peer, FITTING, 100);
        network_free(network);
    }
}

TEST(too_many_events_of_one_time_are_reported_once)
{
    struct network *network = large_cluster(2);
    for (uint32_t i = 0; i < RING_IDS_MAX + 7; i++)
        hear(network, 1, 1);
    network_run(network, SECONDS(10));
    assert_outcome(&network->hosts[0], RING_IDS_MAX, 7);
    flood(network, 1, FITTING + 1);
    network_run(network, SECONDS(120));
    for (uint32_t i = 0; i < 2; i++)
        assert_outcome(&network->hosts[i], RING_IDS_MAX + FITTING + 1, 7);
    network_free(network);
}

TEST(restarted_member_relearns_a_time_that_is_exactly_full)
{
    struct network *network = large_cluster(2);
    for (uint32_t i = 0; i < RING_IDS_MAX; i++)
        hear(network, 1, 1);
    network_run(network, SECONDS(10));
    restart(network, &network->hosts[1], true);
    network_run(network, SECONDS(60));
    assert_outcome(&network->hosts[1], RING_IDS_MAX, 0);
    assert_int_equal(network->hosts[1].serf->window.sum, network->hosts[0].serf->window.sum);
    network_free(network);
}

TEST(too_many_bytes_of_one_time_are_reported_and_block_no_later_event)
{
    struct network *network = large_cluster(2);
    for (uint32_t i = 0; i < FITTING + 7; i++) {
        hear(network, 1, LARGE);
        network_run(network, 50 * NANOSECONDS_PER_MS);
    }
    flood(network, 2, 1);
    network_run(network, SECONDS(120));
    for (uint32_t i = 0; i < 2; i++)
        assert_outcome(&network->hosts[i], FITTING + 2, 7);
    network_free(network);
}

TEST(late_event_is_reported_after_one_bucket_has_overflowed_the_evicted_ids)
{
    enum { CONCURRENT = 32, TIMES = EVICTED_IDS_USUAL / CONCURRENT + 10 };
    struct network *network = large_cluster(2);
    for (uint64_t ltime = 1; ltime <= TIMES; ltime++) {
        for (uint32_t i = 0; i < CONCURRENT; i++)
            hear(network, ltime, 1);
        network_run(network, 10 * NANOSECONDS_PER_MS);
    }
    flood(network, 1, FITTING + 1);
    hear(network, TIMES, 1);
    network_run(network, SECONDS(10));
    assert_int_equal(network->hosts[0].events_missed, 1);
    network_free(network);
}

TEST(event_that_its_own_window_refuses_is_an_error)
{
    struct serf_config config = network_config();
    config.user_event_size_limit = USER_EVENT_SIZE_MAX;
    struct network *network = cluster(1, &config);
    struct host *host = &network->hosts[0];
    BUFFER(error, 256);
    event_history_witness(host->serf, LTIME_MAX - 1); /* all further events share one time */
    flood(network, 1, FITTING);
    assert_false(serf_user_event(host->serf, network->now, span_text("e"),
                                 span_text(next_payload(LARGE)), false, &error));
    assert_non_null(strstr(buffer_text(&error), "not sent"));
    network_free(network);
}
