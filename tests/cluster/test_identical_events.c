/* Tests that two sends are two events, even if they have the same name, payload and Lamport time. */
#include "event_cluster.h"

#include "swim_metrics.h"

static void assert_all_ran(struct network *network, uint32_t times)
{
    for (uint32_t i = 0; i < network->host_count; i++) {
        assert_int_equal(runs(&network->hosts[i], "invalidate"), times);
        assert_int_equal(network->hosts[i].events_missed, 0);
    }
}

/* Delivers the event as HashiCorp Serf passes it on, without its nonce. */
static void hear_without_nonce(struct network *network, struct host *host)
{
    const struct user_event_message event = {
        .ltime = 1, .name = span_text("invalidate"), .payload = span_text(""), .age = 1};
    host_hears(network, host, &event);
}

TEST(identical_events_from_all_members_at_once_all_run)
{
    struct network *network = cluster(5, NULL);
    for (uint32_t round = 0; round < 20; round++) {
        for (uint32_t i = 0; i < 5; i++)
            send_event(network, &network->hosts[i], "invalidate");
        network_run(network, SECONDS(1));
    }
    assert_all_ran(network, 100);
    network_free(network);
}

TEST(identical_events_from_both_sides_of_a_partition_both_run_once_across_restarts)
{
    for (int compacted = 0; compacted < 2; compacted++) {
        struct network *network = cluster(4, NULL);
        partition(network, 2);
        send_event(network, &network->hosts[0], "invalidate");
        send_event(network, &network->hosts[2], "invalidate");
        network_run(network, SECONDS(60));
        restart(network, &network->hosts[1], compacted);
        heal(network);
        assert_all_ran(network, 2);
        for (uint32_t i = 0; i < 4; i++)
            restart(network, &network->hosts[i], compacted);
        network_run(network, SECONDS(200));
        assert_all_ran(network, 2);
        network_free(network);
    }
}

TEST(copy_without_a_nonce_adds_no_event_whenever_it_arrives)
{
    struct network *network = cluster(3, NULL);
    struct host *host = &network->hosts[2];
    send_event(network, &network->hosts[0], "invalidate");
    send_event(network, &network->hosts[1], "invalidate");
    hear_without_nonce(network, host);
    network_run(network, SECONDS(2));
    hear_without_nonce(network, host);
    kill_host(network, host, false);
    hear_without_nonce(network, start(network, 2, NULL));
    network_run(network, SECONDS(120));
    assert_all_ran(network, 2);
    /* The summaries agree, so no state carries events any more. Requests and replies differ only by
     * the "Horizon", which is smaller than any event. */
    enum { HORIZON_SIZE = 11 };
    const struct swim_metrics *metrics = serf_swim_metrics(host->serf);
    uint64_t size = metrics->local_state_bytes;
    for (int i = 0; i < 120; i++) {
        network_run(network, SECONDS(1));
        assert_in_range(metrics->local_state_bytes, size - HORIZON_SIZE, size + HORIZON_SIZE);
    }
    network_free(network);
}

TEST(identical_events_sent_before_a_join_run_once_each)
{
    struct network *network = cluster(2, NULL);
    send_many(network, &network->hosts[0], "earlier", 1);
    struct host *booting = start(network, 2, NULL);
    for (int i = 0; i < 3; i++)
        send_event(network, booting, "invalidate");
    join(network, booting, 0);
    network_run(network, SECONDS(5));
    restart(network, booting, false);
    network_run(network, SECONDS(200));
    assert_all_ran(network, 3);
    network_free(network);
}

TEST(identical_event_is_no_receipt_for_another)
{
    struct network *network = cluster(2, NULL);
    struct host *sender = &network->hosts[0], *other = &network->hosts[1];
    partition(network, 1);
    send_event(network, other, "invalidate");
    uint32_t command = serf_user_event_awaited(sender->serf, network->now, span_text("invalidate"),
                                               span_text(""), false, SECONDS(10));
    host_drain(network, sender);
    network_run(network, SECONDS(1) / 2);
    network_heal(network);
    while (sender->done_command != command)
        network_run(network, NANOSECONDS_PER_MS);
    assert_true(sender->done_ok);
    assert_int_equal(runs(other, "invalidate"), 2);
    network_free(network);
}
