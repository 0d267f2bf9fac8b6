/* Tests events that are buffered for coalescing when the member leaves, stops or restarts. The
 * application must receive each of them exactly once. */
#include "unit_test.h"

#include "serf_message.h"
#include "snapshot.h"
#include "virtual_network.h"

#include <stdio.h>

static struct serf_config coalescing(void)
{
    struct serf_config config;
    serf_config_init(&config, swim_config_lan);
    config.record = true;
    return config;
}

static struct network *cluster(uint32_t size, const struct serf_config *config)
{
    struct network *network = network_new(70 + size);
    for (uint32_t i = 0; i < size; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", i + 1);
        network_start(network, i, name, config);
        if (i > 0)
            host_join(network, &network->hosts[i], "10.0.0.1");
    }
    assert_true(network_run_until(network, SECONDS(30), network_agrees));
    network_run(network, SECONDS(5)); /* The coalescing buffers are empty after this. */
    return network;
}

static uint32_t seen(struct host *host, const char *text)
{
    uint32_t count = 0;
    for (const char *at = buffer_text(&host->events); (at = strstr(at, text)); at++)
        count++;
    return count;
}

static void send_event(struct network *network, struct host *host, const char *name, bool coalesce)
{
    struct buffer error;
    buffer_init(&error, 256);
    assert_true(
        serf_user_event(host->serf, network->now, span_text(name), SPAN_EMPTY, coalesce, &error));
    host_drain(network, host);
    buffer_fini(&error);
}

static bool last_command_is_done(struct network *network)
{
    struct host *host = &network->hosts[network->host_count - 1];
    return host->done_command != 0;
}

/* --- shutdown --- */

TEST(leave_flushes_buffered_events_before_it_completes)
{
    struct serf_config config = coalescing();
    for (uint32_t size = 1; size <= 3; size++) { /* The last of `size` members leaves. */
        struct network *network = cluster(size, &config);
        struct host *host = &network->hosts[size - 1];
        send_event(network, host, "deploy", true);
        assert_int_equal(seen(host, "user deploy"), 0);
        host->done_command = 0;
        host_leave(network, host);
        assert_true(network_run_until(network, SECONDS(15), last_command_is_done));
        assert_true(host->done_ok);
        assert_int_equal(seen(host, "user deploy"), 1);
        char line[32];
        snprintf(line, sizeof line, "member-leave n%u", size);
        assert_int_equal(seen(host, line), 1);
        network_run(network, SECONDS(5));
        assert_int_equal(seen(host, "user deploy"), 1);
        assert_int_equal(seen(host, line), 1);
        network_free(network);
    }
}

TEST(events_are_not_buffered_after_a_leave)
{
    struct serf_config config = coalescing();
    struct network *network = cluster(3, &config);
    struct host *host = &network->hosts[2];
    host->done_command = 0;
    host_leave(network, host);
    assert_true(network_run_until(network, SECONDS(15), last_command_is_done));
    send_event(network, host, "deploy", true);
    assert_int_equal(seen(host, "user deploy"), 1);
    network_free(network);
}

TEST(stop_without_a_leave_flushes_buffered_events)
{
    struct serf_config config = coalescing();
    struct network *network = cluster(1, &config);
    struct host *host = &network->hosts[0];
    network_start(network, 1, "n2", &config);
    host_join(network, &network->hosts[1], "10.0.0.1");
    network_run(network, SECONDS(1) / 2);
    send_event(network, host, "deploy", true);
    assert_int_equal(seen(host, "user deploy") + seen(host, "member-join n2"), 0);
    uint32_t command = serf_flush_events(host->serf, network->now);
    host_drain(network, host);
    assert_int_equal(host->done_command, command);
    assert_int_equal(seen(host, "user deploy"), 1);
    assert_int_equal(seen(host, "member-join n2"), 1);
    network_run(network, SECONDS(5));
    assert_int_equal(seen(host, "user deploy") + seen(host, "member-join n2"), 2);
    network_free(network);
}

/* --- restarts --- */

/* Sends the events, and restarts the last of three members `after` nanoseconds later. */
static struct network *restarted(const char *const *names, const bool *coalesce, size_t count,
                                 uint64_t after, bool compacted)
{
    struct serf_config config = coalescing();
    struct network *network = cluster(3, &config);
    struct host *host = &network->hosts[2];
    for (size_t i = 0; i < count; i++) {
        send_event(network, &network->hosts[0], names[i], coalesce[i]);
        network_run(network, SECONDS(1) / 4);
    }
    network_run(network, after);
    if (compacted) {
        buffer_reset(&host->snapshot);
        assert_true(serf_write_snapshot(host->serf, &host->snapshot));
    }
    network_kill(network, host);
    network_start(network, 2, "n3", &config);
    network_run(network, SECONDS(10));
    return network;
}

TEST(restart_loses_no_buffered_event)
{
    static const char *const names[] = {"deploy", "restart", "deploy"};
    static const bool held[] = {true, true, true}, mixed[] = {true, false, true};
    for (int compacted = 0; compacted < 2; compacted++) {
        struct network *network = restarted(names, held, 1, 0, compacted);
        assert_int_equal(seen(&network->hosts[2], "user deploy"), 1);
        network_free(network);
        /* An event with a later Lamport time that was already delivered is not delivered again. */
        network = restarted(names, mixed, 2, 0, compacted);
        assert_int_equal(seen(&network->hosts[2], "user deploy"), 1);
        assert_int_equal(seen(&network->hosts[2], "user restart"), 1);
        network_free(network);
        /* Of two events with the same name only the later one is delivered, as without a
         * restart. */
        network = restarted(names, held, 3, 0, compacted);
        assert_int_equal(seen(&network->hosts[2], "user deploy"), 1);
        assert_int_equal(seen(&network->hosts[2], "user restart"), 1);
        network_free(network);
    }
}

TEST(flushed_event_is_not_delivered_again_after_a_restart)
{
    static const char *const names[] = {"deploy", "restart"};
    static const bool mixed[] = {true, false};
    for (int compacted = 0; compacted < 2; compacted++) {
        struct network *network = restarted(names, mixed, 2, SECONDS(3), compacted);
        assert_int_equal(seen(&network->hosts[2], "user deploy"), 1);
        assert_int_equal(seen(&network->hosts[2], "user restart"), 1);
        network_free(network);
    }
}

TEST(events_with_the_same_lamport_time_are_distinguished_across_a_restart)
{
    struct serf_config config = coalescing();
    struct network *network = cluster(3, &config);
    struct host *host = &network->hosts[2];
    send_event(network, &network->hosts[0], "deploy", true);
    send_event(network, &network->hosts[1], "restart", false);
    network_run(network, SECONDS(1) / 2);
    assert_int_equal(seen(host, "user deploy"), 0);
    assert_int_equal(seen(host, "user restart"), 1);
    network_kill(network, host);
    network_start(network, 2, "n3", &config);
    network_run(network, SECONDS(10));
    assert_int_equal(seen(host, "user deploy"), 1);
    assert_int_equal(seen(host, "user restart"), 1);
    network_free(network);
}

TEST(buffered_event_stays_in_the_snapshot_until_a_peer_resends_it)
{
    struct serf_config config = coalescing();
    for (int compacted = 0; compacted < 2; compacted++) {
        struct network *network = cluster(3, &config);
        struct host *host = &network->hosts[2];
        send_event(network, &network->hosts[0], "deploy", true);
        send_event(network, &network->hosts[0], "restart", false);
        network_run(network, SECONDS(1) / 2);
        network_kill(network, host);
        host = network_start(network, 2, "n3", &config);
        send_event(network, host, "own", true); /* delivered before any peer is found */
        serf_flush_events(host->serf, network->now);
        host_drain(network, host);
        assert_int_equal(seen(host, "user own"), 1);
        assert_int_equal(seen(host, "user deploy"), 0);
        if (compacted) {
            buffer_reset(&host->snapshot);
            assert_true(serf_write_snapshot(host->serf, &host->snapshot));
        }
        network_kill(network, host);
        host = network_start(network, 2, "n3", &config);
        network_run(network, SECONDS(10));
        assert_int_equal(seen(host, "user deploy"), 1);
        assert_int_equal(seen(host, "user restart"), 1);
        assert_int_equal(seen(host, "user own"), 1);
        network_free(network);
    }
}

TEST(buffered_event_that_no_peer_can_resend_expires)
{
    struct serf_config config = coalescing();
    struct network *network = network_new(5);
    struct host *host = network_start(network, 0, "n1", &config);
    send_event(network, host, "lost", true);
    network_kill(network, host); /* No other member has the event. */
    host = network_start(network, 0, "n1", &config);
    for (uint32_t i = 0; i < 2 * config.event_buffer; i++)
        send_event(network, host, "event", false);
    buffer_reset(&host->snapshot);
    assert_true(serf_write_snapshot(host->serf, &host->snapshot));
    assert_null(strstr(buffer_text(&host->snapshot), "# event-due"));
    network_free(network);
}

TEST(pruned_member_is_not_reported_as_departed_after_a_restart)
{
    struct serf_config config = coalescing();
    struct network *network = cluster(2, &config);
    struct host *host = &network->hosts[0];
    network_kill(network, &network->hosts[1]);
    while (host_sees(host, "n2") != STATUS_FAILED)
        network_run(network, SECONDS(1) / 10);
    host_force_leave(network, host, "n2", true);
    assert_int_equal(host_sees(host, "n2"), STATUS_NONE);
    network_kill(network, host);
    host = network_start(network, 0, "n1", &config);
    network_run(network, SECONDS(10));
    assert_int_equal(seen(host, "member-failed n2") + seen(host, "member-leave n2"), 0);
    network_free(network);
}

TEST(event_can_be_repeated_right_after_a_restart)
{
    struct serf_config config = coalescing();
    struct network *network = cluster(3, &config);
    struct host *host = &network->hosts[2];
    send_event(network, host, "deploy", true);
    network_run(network, SECONDS(1) / 2);
    network_kill(network, host);
    network_run(network, SECONDS(5));
    host = network_start(network, 2, "n3", &config);
    send_event(network, host, "deploy", true); /* before it has learned any peer's clock */
    network_run(network, SECONDS(10));
    assert_int_equal(seen(&network->hosts[0], "user deploy"), 2);
    network_free(network);
}

static uint32_t departures(struct host *host)
{
    return seen(host, "member-leave n1") + seen(host, "member-failed n1");
}

/* The first of three members departs, and the last one restarts `after` nanoseconds after it learns
 * of that. */
static struct network *restarted_after_a_departure(bool leaves, uint64_t after, bool compacted)
{
    struct serf_config config = coalescing();
    struct network *network = cluster(3, &config);
    struct host *host = &network->hosts[2];
    if (leaves)
        host_leave(network, &network->hosts[0]);
    else
        network_kill(network, &network->hosts[0]);
    while (host_sees(host, "n1") == STATUS_ALIVE || host_sees(host, "n1") == STATUS_LEAVING)
        network_run(network, SECONDS(1) / 10);
    network_run(network, after);
    assert_int_equal(departures(host), after > 0);
    if (compacted) {
        buffer_reset(&host->snapshot);
        assert_true(serf_write_snapshot(host->serf, &host->snapshot));
    }
    network_kill(network, host);
    network_start(network, 2, "n3", &config);
    network_run(network, SECONDS(10));
    return network;
}

TEST(restart_loses_no_buffered_departure)
{
    for (int i = 0; i < 8; i++) {
        bool leaves = i & 1, compacted = i & 2;
        uint64_t after = i & 4 ? SECONDS(5) : 0;
        struct network *network = restarted_after_a_departure(leaves, after, compacted);
        struct host *host = &network->hosts[2];
        assert_int_equal(seen(host, leaves ? "member-leave n1" : "member-failed n1"), 1);
        assert_int_equal(departures(host), 1);
        network_kill(network, host);
        struct serf_config config = coalescing();
        network_start(network, 2, "n3", &config);
        network_run(network, SECONDS(10));
        assert_int_equal(departures(host), 1);
        network_free(network);
    }
}

TEST(recovered_member_is_not_reported_as_departed_after_a_restart)
{
    struct serf_config config = coalescing();
    struct network *network = cluster(3, &config);
    struct host *host = &network->hosts[2];
    network_kill(network, &network->hosts[0]);
    while (host_sees(host, "n1") != STATUS_FAILED)
        network_run(network, SECONDS(1) / 10);
    network_start(network, 0, "n1", &config);
    host_join(network, &network->hosts[0], "10.0.0.2");
    while (host_sees(host, "n1") != STATUS_ALIVE)
        network_run(network, SECONDS(1) / 100);
    network_kill(network, host);
    network_start(network, 2, "n3", &config);
    network_run(network, SECONDS(10));
    assert_int_equal(departures(host), 0);
    network_free(network);
}

TEST(events_flushed_by_a_leave_are_not_delivered_again)
{
    struct serf_config config = coalescing();
    struct network *network = cluster(3, &config);
    struct host *host = &network->hosts[2];
    network->rejoin_after_leave = true;
    host_leave(network, &network->hosts[0]);
    while (host_sees(host, "n1") != STATUS_LEFT)
        network_run(network, SECONDS(1) / 10);
    send_event(network, &network->hosts[1], "deploy", true);
    network_run(network, SECONDS(1) / 2);
    host_leave(network, host);
    network_run(network, SECONDS(10));
    for (int instance = 0; instance < 2; instance++) {
        assert_int_equal(seen(host, "user deploy"), 1);
        assert_int_equal(departures(host), 1);
        network_kill(network, host);
        network_start(network, 2, "n3", &config);
        network_run(network, SECONDS(10));
    }
    network_free(network);
}

TEST(newly_joined_member_is_not_reported_as_departed_after_a_restart)
{
    struct serf_config config = coalescing();
    struct network *network = cluster(2, &config);
    struct host *host = &network->hosts[1];
    network_start(network, 2, "n3", &config);
    host_join(network, &network->hosts[2], "10.0.0.1");
    while (host_sees(host, "n3") != STATUS_ALIVE)
        network_run(network, SECONDS(1) / 100);
    buffer_reset(&host->snapshot);
    assert_true(serf_write_snapshot(host->serf, &host->snapshot));
    network_kill(network, host);
    network_start(network, 1, "n2", &config);
    network_run(network, SECONDS(10));
    assert_int_equal(seen(host, "member-failed") + seen(host, "member-leave"), 0);
    network_free(network);
}

TEST(newest_event_of_a_name_wins_when_the_buffer_overflows)
{
    enum { HELD_MAX = 4096 };
    struct serf_config config = coalescing();
    struct network *network = cluster(1, &config);
    struct host *host = &network->hosts[0];
    host_hears_event(network, host, 1, "deploy", span_text("v1"));
    for (uint32_t i = 1; i < HELD_MAX; i++) {
        char name[16];
        snprintf(name, sizeof name, "e%u", i);
        host_hears_event(network, host, 1 + i, name, span_text(""));
    }
    assert_int_equal(seen(host, "user "), 0);
    host_hears_event(network, host, 1 + HELD_MAX, "deploy", span_text("v2"));
    network_run(network, SECONDS(5));
    assert_int_equal(seen(host, "user "), HELD_MAX);
    assert_int_equal(seen(host, "user deploy v1"), 0);
    assert_int_equal(seen(host, "user deploy v2"), 1);
    network_free(network);
}

TEST(all_events_with_the_same_name_and_newest_time_are_delivered)
{
    struct serf_config config = coalescing();
    struct network *network = cluster(1, &config);
    struct host *host = &network->hosts[0];
    struct buffer bytes;
    buffer_init(&bytes, 1024);
    for (uint64_t i = 0; i < 4; i++) {
        static const char *const payloads[] = {"old", "a", "b", "older"};
        struct user_event_message event = {.ltime = i == 1 || i == 2 ? 9 : 7 - i,
                                           .name = span_text("deploy"),
                                           .payload = span_text(payloads[i]),
                                           .coalesce = true};
        buffer_reset(&bytes);
        buffer_append_u8(&bytes, MESSAGE_USER);
        serf_message_write(&bytes, SERF_USER_EVENT, &user_event_structure, &event);
        host_deliver(network, host, buffer_span(&bytes));
    }
    network_run(network, SECONDS(5));
    assert_int_equal(seen(host, "user deploy a"), 1);
    assert_int_equal(seen(host, "user deploy b"), 1);
    assert_int_equal(seen(host, "user deploy"), 2);
    buffer_fini(&bytes);
    network_free(network);
}
