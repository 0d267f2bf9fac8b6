/* Events that are held back to be coalesced, when the member leaves, stops or restarts meanwhile:
 * the application receives each of them once. */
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
    network_run(network, SECONDS(5)); /* nothing is held any more */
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

/* --- at the end of a life --- */

TEST(a_leave_hands_out_what_is_held_before_it_is_done)
{
    struct serf_config config = coalescing();
    for (uint32_t size = 1; size <= 3; size++) { /* the last one of `size` leaves */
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

TEST(a_member_that_has_left_holds_nothing_back)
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

TEST(what_is_held_is_released_for_a_stop_without_a_leave)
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

/* --- over a restart --- */

/* The last of three members restarts a moment after an event. */
static struct network *restarted(const char *const *names, const bool *coalesce, size_t count,
                                 uint64_t after, bool written_anew)
{
    struct serf_config config = coalescing();
    struct network *network = cluster(3, &config);
    struct host *host = &network->hosts[2];
    for (size_t i = 0; i < count; i++) {
        send_event(network, &network->hosts[0], names[i], coalesce[i]);
        network_run(network, SECONDS(1) / 4);
    }
    network_run(network, after);
    if (written_anew) {
        buffer_reset(&host->snapshot);
        assert_true(serf_write_snapshot(host->serf, &host->snapshot));
    }
    network_kill(network, host);
    network_start(network, 2, "n3", &config);
    network_run(network, SECONDS(10));
    return network;
}

TEST(a_restart_loses_no_event_that_was_held_back)
{
    static const char *const names[] = {"deploy", "restart", "deploy"};
    static const bool held[] = {true, true, true}, mixed[] = {true, false, true};
    for (int written_anew = 0; written_anew < 2; written_anew++) {
        struct network *network = restarted(names, held, 1, 0, written_anew);
        assert_int_equal(seen(&network->hosts[2], "user deploy"), 1);
        network_free(network);
        /* One that was delivered before it, with a later time, is not delivered again. */
        network = restarted(names, mixed, 2, 0, written_anew);
        assert_int_equal(seen(&network->hosts[2], "user deploy"), 1);
        assert_int_equal(seen(&network->hosts[2], "user restart"), 1);
        network_free(network);
        /* Of two with one name the later one counts, as without a restart. */
        network = restarted(names, held, 3, 0, written_anew);
        assert_int_equal(seen(&network->hosts[2], "user deploy"), 1);
        assert_int_equal(seen(&network->hosts[2], "user restart"), 1);
        network_free(network);
    }
}

TEST(an_event_that_was_held_back_and_delivered_is_not_delivered_again)
{
    static const char *const names[] = {"deploy", "restart"};
    static const bool mixed[] = {true, false};
    for (int written_anew = 0; written_anew < 2; written_anew++) {
        struct network *network = restarted(names, mixed, 2, SECONDS(3), written_anew);
        assert_int_equal(seen(&network->hosts[2], "user deploy"), 1);
        assert_int_equal(seen(&network->hosts[2], "user restart"), 1);
        network_free(network);
    }
}

TEST(events_of_one_time_are_told_apart_over_a_restart)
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

TEST(what_waits_is_remembered_until_a_peer_sends_it_again)
{
    struct serf_config config = coalescing();
    for (int written_anew = 0; written_anew < 2; written_anew++) {
        struct network *network = cluster(3, &config);
        struct host *host = &network->hosts[2];
        send_event(network, &network->hosts[0], "deploy", true);
        send_event(network, &network->hosts[0], "restart", false);
        network_run(network, SECONDS(1) / 2);
        network_kill(network, host);
        host = network_start(network, 2, "n3", &config);
        send_event(network, host, "own", true); /* delivered before anybody is found */
        serf_flush_events(host->serf, network->now);
        host_drain(network, host);
        assert_int_equal(seen(host, "user own"), 1);
        assert_int_equal(seen(host, "user deploy"), 0);
        if (written_anew) {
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

/* More wait than a snapshot has room for. Of many events with one name only the last counts. */
TEST(the_latest_events_that_waited_survive_a_restart)
{
    struct siphash_key key = {1, 2};
    struct intern_pool pool;
    struct snapshot snapshot;
    struct buffer file;
    intern_init(&pool, &key);
    snapshot_init(&snapshot, &pool);
    buffer_init(&file, 1 << 20);
    enum { LAST = SNAPSHOT_HELD_MAX + 10 };
    for (uint32_t ltime = 1; ltime <= LAST; ltime++)
        snapshot_write_event_held(&file, &(struct snapshot_event){.ltime = ltime, .mark = 7});
    assert_true(snapshot_read(&snapshot, buffer_span(&file), false));
    assert_int_equal(snapshot.held_count, SNAPSHOT_HELD_MAX);
    for (uint32_t i = 0; i < snapshot.held_count; i++)
        assert_in_range(snapshot.held[i].ltime, LAST - SNAPSHOT_HELD_MAX + 1, LAST);
    snapshot_fini(&snapshot);
    buffer_fini(&file);
    intern_fini(&pool);
}

TEST(an_event_that_nobody_can_send_again_is_forgotten)
{
    struct serf_config config = coalescing();
    struct network *network = network_new(5);
    struct host *host = network_start(network, 0, "n1", &config);
    send_event(network, host, "lost", true);
    network_kill(network, host); /* no other member has heard of it */
    host = network_start(network, 0, "n1", &config);
    for (uint32_t i = 0; i < 2 * config.event_buffer; i++)
        send_event(network, host, "event", false);
    buffer_reset(&host->snapshot);
    assert_true(serf_write_snapshot(host->serf, &host->snapshot));
    assert_null(strstr(buffer_text(&host->snapshot), "# event-held"));
    network_free(network);
}

TEST(a_member_that_was_pruned_is_not_reported_as_gone)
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

TEST(a_member_that_restarts_right_after_its_own_event_can_send_it_again)
{
    struct serf_config config = coalescing();
    struct network *network = cluster(3, &config);
    struct host *host = &network->hosts[2];
    send_event(network, host, "deploy", true);
    network_run(network, SECONDS(1) / 2);
    network_kill(network, host);
    network_run(network, SECONDS(5));
    host = network_start(network, 2, "n3", &config);
    send_event(network, host, "deploy", true); /* before it has heard of anybody's clock */
    network_run(network, SECONDS(10));
    assert_int_equal(seen(&network->hosts[0], "user deploy"), 2);
    network_free(network);
}

static uint32_t departures(struct host *host)
{
    return seen(host, "member-leave n1") + seen(host, "member-failed n1");
}

/* The first of three members goes, and the last one restarts `after` it has heard of that. */
static struct network *restarted_after_a_departure(bool leaves, uint64_t after, bool written_anew)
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
    if (written_anew) {
        buffer_reset(&host->snapshot);
        assert_true(serf_write_snapshot(host->serf, &host->snapshot));
    }
    network_kill(network, host);
    network_start(network, 2, "n3", &config);
    network_run(network, SECONDS(10));
    return network;
}

TEST(a_restart_loses_no_departure_that_was_held_back)
{
    for (int i = 0; i < 8; i++) {
        bool leaves = i & 1, written_anew = i & 2;
        uint64_t after = i & 4 ? SECONDS(5) : 0;
        struct network *network = restarted_after_a_departure(leaves, after, written_anew);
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

TEST(a_member_that_has_come_back_is_not_reported_as_gone)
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

TEST(what_a_leave_has_handed_out_does_not_come_again)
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
    for (int life = 0; life < 2; life++) {
        assert_int_equal(seen(host, "user deploy"), 1);
        assert_int_equal(departures(host), 1);
        network_kill(network, host);
        network_start(network, 2, "n3", &config);
        network_run(network, SECONDS(10));
    }
    network_free(network);
}

TEST(a_member_that_has_just_joined_is_not_reported_as_gone)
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

TEST(events_of_one_name_keep_their_order_however_many_are_held)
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
    assert_int_equal(seen(host, "user "), HELD_MAX + 1);
    const char *first = strstr(buffer_text(&host->events), "user deploy v1");
    assert_non_null(first);
    assert_non_null(strstr(first, "user deploy v2"));
    network_free(network);
}

TEST(of_events_with_one_name_and_one_time_all_are_told)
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
