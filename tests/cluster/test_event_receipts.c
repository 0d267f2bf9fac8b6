/* Tests what the sender of a user event learns about it: that it has left the machine, that another
 * member has it, and what each member has done with it. */
#include "unit_test.h"

#include "snapshot.h"
#include "virtual_network.h"

#include <stdio.h>

static struct network *cluster(uint32_t members, bool overlay)
{
    struct network *network = network_new(members);
    struct serf_config config = network_config();
    config.overlay = overlay;
    config.hands_off_events = config.driver_finishes_events = true;
    for (uint32_t i = 0; i < members; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", i + 1);
        network_start(network, i, name, &config);
        if (i > 0)
            host_join(network, &network->hosts[i], "10.0.0.1");
    }
    assert_true(network_run_until(network, SECONDS(60), network_agrees));
    network_run(network, SECONDS(10));
    return network;
}

static void isolate(struct network *network, struct host *host)
{
    for (uint32_t i = 0; i < network->host_count; i++)
        if (&network->hosts[i] != host)
            network_cut(network, host, &network->hosts[i], true, true);
}

static bool contains(struct buffer *text, const char *line)
{
    return strstr(buffer_text(text), line) != NULL;
}

static uint32_t await_event(struct network *network, struct host *host, uint64_t timeout)
{
    uint32_t command = serf_user_event_awaited(host->serf, network->now, span_text("deploy"),
                                               SPAN_EMPTY, false, timeout);
    host_drain(network, host);
    return command;
}

/* Sends a tracked event from the first host, and returns its id. */
static struct event_id track_event(struct network *network, uint64_t timeout)
{
    struct host *host = &network->hosts[0];
    struct serf_stats stats;
    serf_stats(host->serf, &stats);
    host->done_command = 0;
    serf_user_event_tracked(host->serf, network->now, span_text("deploy"), SPAN_EMPTY, false,
                            timeout);
    host_drain(network, host);
    return (struct event_id){stats.event_time, event_mark(span_text("deploy"), SPAN_EMPTY)};
}

static void finish(struct host *host, struct event_id event, enum event_result result,
                   uint8_t status)
{
    serf_event_result(host->serf, event, result, status);
    serf_event_finished(host->serf, event);
}

static void assert_done(const struct host *host, uint32_t command, bool ok)
{
    assert_int_equal(host->done_command, command);
    assert_int_equal(host->done_ok, ok);
}

/* --- leaving the machine --- */

static void send_twice_then_crash(bool overlay)
{
    struct network *network = cluster(4, overlay);
    struct host *sender = &network->hosts[0];
    static const char *const names[] = {"first", "second"};
    for (int i = 0; i < 2; i++) {
        assert_true(serf_user_event(sender->serf, network->now, span_text(names[i]), SPAN_EMPTY,
                                    false, IGNORED_ERROR));
        serf_send_events(sender->serf, network->now);
        host_drain(network, sender);
    }
    network_kill(network, sender);
    network_run(network, SECONDS(3));
    for (uint32_t i = 1; i < 4; i++) {
        assert_true(contains(&network->hosts[i].events, "user first"));
        assert_true(contains(&network->hosts[i].events, "user second"));
    }
    network_free(network);
}

TEST(sent_events_survive_a_crash_of_the_sender)
{
    send_twice_then_crash(true);
}

TEST(sent_events_survive_a_crash_of_the_sender_without_the_overlay)
{
    send_twice_then_crash(false);
}

/* --- awaited events --- */

TEST(awaited_event_fails_if_no_other_member_confirms_it)
{
    struct network *network = cluster(3, true);
    struct host *sender = &network->hosts[0];
    isolate(network, sender);
    uint32_t command = await_event(network, sender, SECONDS(2));
    network_run(network, SECONDS(3));
    assert_done(sender, command, false);
    assert_true(contains(&sender->done_error, "user event not confirmed within 2s"));
    network_run(network, SECONDS(60));
    assert_int_equal(host_count(sender, STATUS_ALIVE), 1);
    command = await_event(network, sender, SECONDS(2));
    network_run(network, SECONDS(3));
    assert_done(sender, command, false);
    network_free(network);
}

TEST(awaited_event_succeeds_once_an_outage_ends)
{
    struct network *network = cluster(3, true);
    struct host *sender = &network->hosts[0];
    isolate(network, sender);
    uint32_t command = await_event(network, sender, SECONDS(30));
    network_run(network, SECONDS(2));
    assert_int_not_equal(sender->done_command, command);
    network_heal(network);
    network_run(network, SECONDS(2));
    assert_done(sender, command, true);
    assert_true(contains(&network->hosts[1].events, "user deploy"));
    network_free(network);
}

TEST(awaited_event_waits_for_seed_nodes_that_have_not_answered_yet)
{
    struct network *network = cluster(2, true);
    struct host *sender = network_start(network, 2, "booting", NULL);
    isolate(network, sender);
    host_retry_join(network, sender, "10.0.0.1", 0);
    uint32_t command = await_event(network, sender, SECONDS(60));
    network_run(network, SECONDS(2));
    assert_int_not_equal(sender->done_command, command);
    network_heal(network);
    network_run(network, SECONDS(30));
    assert_done(sender, command, true);
    const char *first = strstr(buffer_text(&network->hosts[1].events), "user deploy");
    assert_non_null(first);
    assert_null(strstr(first + 1, "user deploy"));
    network_free(network);
}

/* --- tracked events --- */

TEST(tracked_event_reports_the_result_of_each_member)
{
    struct network *network = cluster(4, true);
    struct host *hosts = network->hosts;
    network->packet_loss = 0.1;
    struct event_id event = track_event(network, SECONDS(60));
    network_run(network, SECONDS(3));
    finish(&hosts[0], event, EVENT_RESULT_OK, 0);
    finish(&hosts[1], event, EVENT_RESULT_FAILED, 3);
    finish(&hosts[2], event, EVENT_RESULT_NO_HANDLER, 0);
    network_run(network, SECONDS(5));
    assert_int_equal(hosts[0].done_command, 0);
    finish(&hosts[3], event, EVENT_RESULT_DROPPED, 0);
    network_run(network, SECONDS(5));
    assert_int_not_equal(hosts[0].done_command, 0);
    assert_true(contains(&hosts[0].answers, "report n1 ok 0\n"));
    assert_true(contains(&hosts[0].answers, "report n2 failed 3\n"));
    assert_true(contains(&hosts[0].answers, "report n3 no-handler 0\n"));
    assert_true(contains(&hosts[0].answers, "report n4 dropped 0\n"));
    network_free(network);
}

TEST(tracked_event_tells_slow_members_from_silent_ones_at_the_timeout)
{
    struct network *network = cluster(3, true);
    isolate(network, &network->hosts[2]);
    track_event(network, SECONDS(1));
    network_run(network, SECONDS(2));
    assert_true(contains(&network->hosts[0].answers, "report n2 running 0\n"));
    assert_true(contains(&network->hosts[0].answers, "report n3 silent 0\n"));
    network_free(network);
}

TEST(tracked_event_does_not_wait_for_failed_members)
{
    struct network *network = cluster(3, true);
    struct host *hosts = network->hosts;
    network_kill(network, &hosts[1]);
    network_run(network, SECONDS(40));
    network_kill(network, &hosts[2]);
    finish(&hosts[0], track_event(network, SECONDS(600)), EVENT_RESULT_OK, 0);
    network_run(network, SECONDS(40));
    assert_int_not_equal(hosts[0].done_command, 0);
    assert_true(contains(&hosts[0].answers, "report n2 down 0\n"));
    assert_true(contains(&hosts[0].answers, "report n3 gone 0\n"));
    network_free(network);
}

TEST(tracked_event_reports_that_a_newer_one_has_superseded_it)
{
    struct network *network = network_new(1);
    struct serf_config config = network_config();
    config.user_coalesce_period = config.user_quiescent_period = SECONDS(1);
    struct host *host = network_start(network, 0, "n1", &config);
    serf_user_event_tracked(host->serf, network->now, span_text("deploy"), span_text("v1"), true,
                            SECONDS(60));
    assert_true(serf_user_event(host->serf, network->now, span_text("deploy"), span_text("v2"),
                                true, IGNORED_ERROR));
    host_drain(network, host);
    network_run(network, SECONDS(3));
    assert_true(contains(&host->answers, "report n1 superseded 0\n"));
    network_free(network);
}

TEST(tracked_event_is_refused_before_the_member_has_found_its_cluster)
{
    struct network *network = network_new(1);
    struct host *host = network_start(network, 0, "n1", NULL);
    host_retry_join(network, host, "10.0.0.9", 0);
    track_event(network, SECONDS(60));
    assert_false(host->done_ok);
    assert_true(contains(&host->done_error, "has not joined its cluster"));
    assert_false(contains(&host->events, "user deploy"));
    network_free(network);
}
