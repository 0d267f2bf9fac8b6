/* A member that has left stays gone, whatever outdated lists say, and can still come back. */
#include "unit_test.h"

#include "serf_internal.h"
#include "swim_internal.h"
#include "virtual_network.h"

#include <stdio.h>

/* Longer than gossip_to_the_dead_time, after which a departed member's incarnation is forgotten. */
#define LONG_AGO SECONDS(45)

static struct host *start(struct network *network, uint32_t number, const char *seed)
{
    char name[16];
    snprintf(name, sizeof name, "n%u", number + 1);
    struct host *host = network_start(network, number, name, NULL);
    if (seed)
        host_join(network, host, seed);
    return host;
}

static struct network *cluster_of(uint32_t size, uint64_t seed)
{
    struct network *network = network_new(seed);
    for (uint32_t i = 0; i < size; i++)
        start(network, i, i > 0 ? "10.0.0.1" : NULL);
    network_run(network, SECONDS(10));
    assert_true(network_agrees(network));
    return network;
}

static void leave(struct network *network, uint32_t first, uint32_t last)
{
    for (uint32_t i = first; i <= last; i++)
        host_leave(network, &network->hosts[i]);
    network_run(network, SECONDS(2));
    for (uint32_t i = first; i <= last; i++)
        network_kill(network, &network->hosts[i]);
}

static void isolate(struct network *network, uint32_t number)
{
    for (uint32_t i = 0; i < HOSTS_MAX; i++)
        network->links[number][i] = network->links[i][number] =
            (struct link_rule){.packets_lost = true, .streams_lost = true};
}

/* Delivers what a peer with an outdated list would gossip about a member at 10.0.0.2. */
static void hears_alive(struct network *network, struct host *host, const char *name,
                        uint32_t incarnation, const char *from)
{
    static const uint8_t address[] = {10, 0, 0, 2};
    struct serf_config config = network_config();
    struct alive_message alive = {.incarnation = incarnation,
                                  .node = span_text(name),
                                  .address = span_make(address, sizeof address),
                                  .port = host->endpoint.port,
                                  .versions = span_make(config.swim.versions, VERSIONS_SIZE)};
    BUFFER(message, 256);
    message_write(&message, MESSAGE_ALIVE, &alive_structure, &alive);
    host_deliver_from(network, host, from, buffer_span(&message));
}

static void hears_leave_of_n2(struct network *network, struct host *host, uint32_t incarnation)
{
    struct suspect_message left = {
        .incarnation = incarnation, .node = span_text("n2"), .from = span_text("n2")};
    BUFFER(message, 256);
    message_write(&message, MESSAGE_DEAD, &suspect_structure, &left);
    host_deliver(network, host, buffer_span(&message));
}

/* n1 and n3 remain. */
static struct network *after_the_leave_of_n2(void)
{
    struct network *network = cluster_of(3, 1);
    leave(network, 1, 1);
    network_run(network, LONG_AGO);
    return network;
}

/* --- staying gone --- */

TEST(outdated_list_revives_no_leaver_and_is_corrected_within_seconds)
{
    enum { SIZE = 20, LEAVERS = 8 };
    for (uint64_t seed = 0; seed < 5; seed++) {
        struct network *network = cluster_of(SIZE, seed);
        struct host *absent = &network->hosts[SIZE - 1];
        isolate(network, absent->number);
        leave(network, 1, LEAVERS);
        network_run(network, LONG_AGO);
        assert_true(host_count(absent, STATUS_ALIVE) > SIZE - LEAVERS);
        for (uint32_t i = 0; i < SIZE; i++)
            buffer_reset(&network->hosts[i].log);
        network_heal(network);
        host_join(network, absent, "10.0.0.1");
        network_run(network, SECONDS(3));
        assert_int_equal(host_count(absent, STATUS_LEFT), LEAVERS);
        network_run(network, SECONDS(60));
        assert_true(network_agrees(network));
        assert_true(host_logged(&network->hosts[0], "it has left, and does not answer"));
        for (uint32_t i = LEAVERS + 1; i < SIZE - 1; i++) {
            assert_int_equal(host_count(&network->hosts[i], STATUS_LEFT), LEAVERS);
            assert_false(host_logged(&network->hosts[i], "EventMemberLeave"));
        }
        network_free(network);
    }
}

/* An earlier instance may have had a higher incarnation than the one that left. */
TEST(higher_incarnation_alone_does_not_revive_a_leaver)
{
    struct network *network = cluster_of(3, 1);
    leave(network, 1, 1);
    hears_alive(network, &network->hosts[0], "n2", 7, "10.0.0.3");
    network_run(network, SECONDS(60));
    assert_int_equal(host_logged_times(&network->hosts[0], "EventMemberJoin: n2"), 1);
    network_free(network);
}

TEST(newcomer_does_not_list_a_member_that_left_before_it_joined)
{
    struct network *network = after_the_leave_of_n2();
    struct host *newcomer = start(network, 3, "10.0.0.1");
    network_run(network, SECONDS(1));
    hears_alive(network, newcomer, "n2", 1, "10.0.0.3");
    network_run(network, SECONDS(5));
    assert_int_equal(host_sees(newcomer, "n2"), STATUS_NONE);
    network_free(network);
}

TEST(another_node_at_the_address_of_a_leaver_does_not_revive_it)
{
    struct network *network = after_the_leave_of_n2();
    struct host *foreign = network_start(network, 1, "foreign", NULL);
    hears_alive(network, &network->hosts[0], "n2", 1, "10.0.0.3");
    network_run(network, SECONDS(5));
    assert_int_equal(host_sees(&network->hosts[0], "n2"), STATUS_LEFT);
    assert_int_equal(host_count(foreign, STATUS_ALIVE), 1);
    network_free(network);
}

TEST(leave_overrides_an_alive_message_that_is_held_back)
{
    struct network *network = after_the_leave_of_n2();
    hears_alive(network, &network->hosts[0], "n2", 1, "10.0.0.3");
    network_run(network, SECONDS(1) / 10);
    hears_leave_of_n2(network, &network->hosts[0], 1);
    start(network, 1, NULL); /* answers pings, as a member does until its leave has spread */
    network_run(network, SECONDS(3));
    assert_int_equal(host_sees(&network->hosts[0], "n2"), STATUS_LEFT);
    network_free(network);
}

static void lose_the_intent(void *context, const struct host *from, const struct effect *effect)
{
    (void)effect;
    struct network *network = context;
    if (from->number == 1 && local_leave_stage(from->serf->swim) == LEAVE_ANNOUNCED)
        network->links[1][0].packets_lost = false;
}

TEST(leave_whose_intent_was_lost_reaches_a_member_that_saw_a_failure)
{
    struct network *network = cluster_of(3, 1);
    isolate(network, 2);
    network_run(network, LONG_AGO);
    network->links[1][0].packets_lost = true;
    network->look = lose_the_intent;
    network->look_context = network;
    host_leave(network, &network->hosts[1]);
    network_run(network, SECONDS(2));
    network_kill(network, &network->hosts[1]);
    assert_false(host_logged(&network->hosts[0], "messageLeaveType"));
    assert_int_equal(host_sees(&network->hosts[0], "n2"), STATUS_LEFT);
    assert_int_equal(host_sees(&network->hosts[2], "n2"), STATUS_FAILED);
    network_heal(network);
    network_run(network, SECONDS(90));
    assert_int_equal(host_sees(&network->hosts[2], "n2"), STATUS_LEFT);
    network_free(network);
}

TEST(checks_beyond_the_limit_are_put_off_and_revive_no_member)
{
    struct network *network = cluster_of(3, 1);
    struct host *host = &network->hosts[0];
    for (uint32_t i = 0; i <= DEPARTURE_CHECKS_MAX; i++) {
        char name[16];
        snprintf(name, sizeof name, "gone%u", i);
        host_force_leave(network, host, name, false);
        network_run(network, SECONDS(1));
    }
    buffer_reset(&host->log);
    for (uint32_t i = 0; i <= DEPARTURE_CHECKS_MAX; i++) {
        char name[16];
        snprintf(name, sizeof name, "gone%u", i);
        hears_alive(network, host, name, 1, "10.0.0.3");
    }
    assert_int_equal(host_logged_times(host, "Not checking yet whether"), 1);
    network_run(network, SECONDS(5));
    assert_false(host_logged(host, "EventMemberJoin"));
    assert_int_equal(host->serf->swim->departure_check.count, 0);
    network_free(network);
}

/* --- coming back --- */

TEST(restarted_leaver_is_alive_everywhere_within_a_second)
{
    static const uint64_t absences[] = {0, SECONDS(10), LONG_AGO};
    for (uint64_t run = 0; run < 6; run++) {
        struct network *network = cluster_of(12, run);
        leave(network, 1, 1);
        network_run(network, absences[run % 3]);
        if (run >= 3)
            network_move(network, &network->hosts[1], "10.0.1.2");
        start(network, 1, "10.0.0.1");
        assert_true(network_run_until(network, SECONDS(1), network_agrees));
        network_free(network);
    }
}

TEST(leaver_that_announces_its_return_itself_needs_no_probe)
{
    struct network *network = after_the_leave_of_n2();
    hears_alive(network, &network->hosts[0], "n2", 1, "10.0.0.2");
    assert_int_equal(host_sees(&network->hosts[0], "n2"), STATUS_ALIVE);
    network_free(network);
}

TEST(restarted_leaver_returns_if_only_tcp_or_only_a_helper_reaches_it)
{
    for (int only_tcp = 0; only_tcp <= 1; only_tcp++) {
        struct network *network = after_the_leave_of_n2();
        struct host *restarted = start(network, 1, NULL);
        network_cut(network, &network->hosts[0], restarted, true, !only_tcp);
        network_cut(network, &network->hosts[2], restarted, only_tcp, false);
        host_join(network, restarted, "10.0.0.3");
        assert_true(network_run_until(network, SECONDS(3), network_agrees));
        network_free(network);
    }
}

TEST(outdated_leave_does_not_remove_a_member_that_has_returned)
{
    struct network *network = after_the_leave_of_n2();
    isolate(network, 2);
    start(network, 1, "10.0.0.1");
    network_run(network, SECONDS(2));
    for (int i = 0; i < 5; i++) /* makes the leave newer than the return */
        host_force_leave(network, &network->hosts[2], "n2", false);
    buffer_reset(&network->hosts[0].log);
    network_heal(network);
    host_join(network, &network->hosts[2], "10.0.0.1");
    network_run(network, SECONDS(10));
    assert_true(network_agrees(network));
    assert_false(host_logged(&network->hosts[0], "EventMemberLeave"));
    network_free(network);
}

/* --- old leaves --- */

/* Gives n3 a leave that no other member knows, and lets n1 find it in the state of n3. */
static void merge_leave_of_n2(struct network *network, uint32_t incarnation)
{
    struct host *holder = &network->hosts[2];
    for (uint32_t i = 0; i < HOSTS_MAX; i++)
        network->links[holder->number][i].packets_lost = true;
    network_cut(network, holder, &network->hosts[1], true, true);
    hears_leave_of_n2(network, holder, incarnation);
    assert_int_equal(host_sees(holder, "n2"), STATUS_LEFT);
    host_join(network, &network->hosts[0], "10.0.0.3");
}

TEST(returning_member_refutes_its_expired_leave_so_that_late_gossip_is_harmless)
{
    for (int moves = 0; moves <= 1; moves++) {
        struct network *network = cluster_of(3, 1);
        hears_leave_of_n2(network, &network->hosts[1], 6); /* raises its incarnation to 7 */
        leave(network, 1, 1);
        network_run(network, LONG_AGO);
        if (moves)
            network_move(network, &network->hosts[1], "10.0.1.2");
        start(network, 1, "10.0.0.1");
        network_run(network, SECONDS(1));
        hears_leave_of_n2(network, &network->hosts[0], 7);
        assert_true(network_agrees(network));
        leave(network, 1, 1);
        assert_int_equal(host_sees(&network->hosts[0], "n2"), STATUS_LEFT);
        network_free(network);
    }
}

TEST(leave_in_a_state_is_refuted_by_a_member_that_answers)
{
    for (uint32_t incarnation = 1; incarnation <= 7; incarnation += 6) {
        struct network *network = cluster_of(3, 1);
        merge_leave_of_n2(network, incarnation);
        network_run(network, SECONDS(1));
        assert_int_equal(local_incarnation(network->hosts[1].serf->swim), incarnation + 1);
        network_heal(network);
        network_run(network, SECONDS(10));
        assert_true(network_agrees(network));
        assert_false(host_logged(&network->hosts[0], "EventMemberLeave"));
        network_free(network);
    }
}

TEST(leave_in_a_state_removes_a_member_that_is_silent)
{
    struct network *network = cluster_of(3, 1);
    network_kill(network, &network->hosts[1]);
    merge_leave_of_n2(network, 1);
    network_run(network, SECONDS(5) / 2);
    assert_int_equal(host_sees(&network->hosts[0], "n2"), STATUS_LEFT);
    assert_false(host_logged(&network->hosts[0], "EventMemberFailed"));
    network_free(network);
}
