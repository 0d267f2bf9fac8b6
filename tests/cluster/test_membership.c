/* The rules of membership, on a small network in virtual time. */
#include "unit_test.h"

#include "serf_message.h"
#include "virtual_network.h"

#include <stdio.h>

static struct network *cluster(uint32_t size, const struct serf_config *config)
{
    struct network *network = network_new(size);
    for (uint32_t i = 0; i < size; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", i + 1);
        network_start(network, i, name, config);
        if (i > 0)
            host_join(network, &network->hosts[i], "10.0.0.1");
        network_run(network, SECONDS(1));
    }
    assert_true(network_run_until(network, SECONDS(30), network_agrees));
    return network;
}

static const char *waited_name;
static enum member_status waited_status;

static bool others_see(struct network *network)
{
    for (uint32_t i = 0; i < network->host_count; i++)
        if (network->hosts[i].serf && host_sees(&network->hosts[i], waited_name) != waited_status)
            return false;
    return true;
}

static void expect_seen_as(struct network *network, const char *name, enum member_status status,
                           uint64_t limit)
{
    waited_name = name;
    waited_status = status;
    assert_true(network_run_until(network, limit, others_see));
}

TEST(a_join_makes_two_members_known_to_each_other)
{
    struct network *network = network_new(1);
    struct host *a = network_start(network, 0, "a", NULL);
    struct host *b = network_start(network, 1, "b", NULL);
    uint32_t command = host_join(network, b, "10.0.0.1:7946");
    network_run(network, SECONDS(1));
    assert_int_equal(b->done_command, command);
    assert_true(b->done_ok);
    assert_int_equal(b->done_count, 1);
    assert_int_equal(host_sees(a, "b"), STATUS_ALIVE);
    assert_int_equal(host_sees(b, "a"), STATUS_ALIVE);
    assert_true(host_logged(a, "serf: EventMemberJoin: b 10.0.0.2"));
    assert_true(host_logged(b, "serf: EventMemberJoin: a 10.0.0.1"));
    network_free(network);
}

TEST(a_refused_join_says_whom_it_could_not_reach)
{
    struct network *network = network_new(1);
    struct host *a = network_start(network, 0, "a", NULL);
    host_join(network, a, "10.0.0.77");
    network_run(network, SECONDS(1));
    assert_false(a->done_ok);
    assert_string_equal(buffer_text(&a->done_error),
                        "1 error occurred:\n\t* failed to join 10.0.0.77:7946: dial tcp "
                        "10.0.0.77:7946: connect: connection refused\n\n");
    network_free(network);
}

TEST(gossip_spreads_a_join_to_members_that_were_not_asked)
{
    struct network *network = cluster(8, NULL);
    for (uint32_t i = 0; i < 8; i++)
        assert_int_equal(host_count(&network->hosts[i], STATUS_ALIVE), 8);
    network_free(network);
}

TEST(a_killed_member_is_failed_everywhere_and_no_other_is)
{
    struct network *network = cluster(5, NULL);
    network_kill(network, &network->hosts[4]);
    /* found by a probe within 5 s or so, then suspected for 4 to 24 s */
    expect_seen_as(network, "n5", STATUS_FAILED, SECONDS(40));
    for (uint32_t i = 0; i < 4; i++) {
        assert_int_equal(host_count(&network->hosts[i], STATUS_ALIVE), 4);
        assert_true(host_logged(&network->hosts[i], "serf: EventMemberFailed: n5 10.0.0.5"));
        assert_int_equal(host_logged_times(&network->hosts[i], "EventMemberFailed"), 1);
    }
    network_free(network);
}

TEST(a_leaving_member_is_left_everywhere_and_never_failed)
{
    struct network *network = cluster(5, NULL);
    uint32_t command = host_leave(network, &network->hosts[2]);
    network_run(network, SECONDS(8));
    assert_int_equal(network->hosts[2].done_command, command);
    assert_true(network->hosts[2].done_ok);
    assert_int_equal(serf_state(network->hosts[2].serf), SERF_LEFT);
    network_kill(network, &network->hosts[2]);
    expect_seen_as(network, "n3", STATUS_LEFT, SECONDS(1));
    network_run(network, SECONDS(60));
    for (uint32_t i = 0; i < 5; i++)
        if (i != 2) {
            assert_int_equal(host_sees(&network->hosts[i], "n3"), STATUS_LEFT);
            assert_false(host_logged(&network->hosts[i], "EventMemberFailed"));
            assert_true(host_logged(&network->hosts[i], "serf: EventMemberLeave: n3 10.0.0.3"));
        }
    network_free(network);
}

TEST(members_that_all_leave_at_once_do_not_wait_for_each_other)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct network *network = cluster(5, NULL);
        network_run(network, seed * 37 * NANOSECONDS_PER_MS);
        for (uint32_t i = 0; i < 5; i++)
            host_leave(network, &network->hosts[i]);
        for (uint32_t step = 0; step < 40; step++) {
            network_run(network, SECONDS(1) / 10);
            for (uint32_t i = 0; i < 5; i++) /* who has left is gone */
                if (network->hosts[i].serf && network->hosts[i].done_ok &&
                    serf_state(network->hosts[i].serf) == SERF_LEFT)
                    network_kill(network, &network->hosts[i]);
        }
        for (uint32_t i = 0; i < 5; i++)
            assert_null(network->hosts[i].serf);
        network_free(network);
    }
}

TEST(an_idle_member_wakes_up_for_no_gossip)
{
    for (uint32_t size = 1; size <= 3; size++) {
        struct network *network = cluster(size, NULL);
        network_run(network, SECONDS(20));
        struct host *host = &network->hosts[0];
        uint32_t wakes = 0;
        for (int second = 0; second < 60; second++) {
            uint64_t begin = network->now;
            while (network->now < begin + SECONDS(1)) {
                uint64_t next = serf_next_deadline(host->serf);
                wakes += next <= begin + SECONDS(1);
                network_run(network, next > network->now && next < begin + SECONDS(1)
                                         ? next - network->now
                                         : begin + SECONDS(1) - network->now);
            }
        }
        assert_true(wakes < 200); /* a probe takes two, and five ticks a second would be 300 */
        network_free(network);
    }
}

TEST(a_lone_member_leaves_at_once)
{
    struct network *network = network_new(3);
    struct host *a = network_start(network, 0, "a", NULL);
    host_leave(network, a);
    network_run(network, NANOSECONDS_PER_MS);
    assert_true(a->done_ok);
    assert_int_equal(serf_state(a->serf), SERF_LEFT);
    a->done_ok = false;
    uint32_t again = host_leave(network, a);
    assert_int_equal(a->done_command, again);
    assert_true(a->done_ok);
    network_free(network);
}

TEST(helpers_keep_a_member_alive_whose_direct_path_is_cut)
{
    struct network *network = cluster(4, NULL);
    network_cut(network, &network->hosts[0], &network->hosts[1], true, true);
    network_run(network, SECONDS(120));
    assert_true(network_agrees(network));
    for (uint32_t i = 0; i < 4; i++)
        assert_false(host_logged(&network->hosts[i], "EventMemberFailed"));
    assert_true(host_logged(&network->hosts[0], "Failed UDP ping: n2"));
    assert_false(host_logged(&network->hosts[0], "Suspect n2 has failed"));
    network_free(network);
}

TEST(tcp_keeps_two_members_alive_whose_datagrams_are_lost)
{
    struct network *network = cluster(2, NULL);
    network_cut(network, &network->hosts[0], &network->hosts[1], true, false);
    network_run(network, SECONDS(60));
    assert_true(network_agrees(network));
    assert_true(host_logged(&network->hosts[0], "Was able to connect to n2 over TCP but UDP "
                                                "probes failed"));
    network_free(network);
}

TEST(a_suspected_member_refutes)
{
    struct network *network = cluster(3, NULL);
    struct suspect_message suspect = {
        .incarnation = 1, .node = span_text("n2"), .from = span_text("n3")};
    struct buffer message;
    buffer_init(&message, 1024);
    message_write(&message, MESSAGE_SUSPECT, &suspect_structure, &suspect);
    host_deliver(network, &network->hosts[0], buffer_span(&message));
    network_run(network, SECONDS(40));
    assert_true(host_logged(&network->hosts[1], "Refuting a suspect message (from: n3)"));
    assert_true(network_agrees(network));
    assert_false(host_logged(&network->hosts[0], "EventMemberFailed"));
    buffer_fini(&message);
    network_free(network);
}

TEST(thirty_percent_loss_fails_nobody_for_long)
{
    struct network *network = cluster(6, NULL);
    network->packet_loss = 0.3;
    network_run(network, SECONDS(120));
    network_heal(network);
    network_run(network, SECONDS(60));
    assert_true(network_agrees(network));
    network_free(network);
}

TEST(a_restarted_member_is_alive_again_under_its_name)
{
    struct network *network = cluster(3, NULL);
    network_kill(network, &network->hosts[2]);
    network_start(network, 2, "n3", NULL);
    host_join(network, &network->hosts[2], "10.0.0.1");
    network_run(network, SECONDS(30));
    assert_true(network_agrees(network));
    network_free(network);
}

TEST(a_member_that_left_may_return_at_another_address)
{
    struct network *network = cluster(3, NULL);
    host_leave(network, &network->hosts[2]);
    network_run(network, SECONDS(8));
    network_kill(network, &network->hosts[2]);
    network_move(network, &network->hosts[2], "10.0.0.99");
    network_start(network, 2, "n3", NULL);
    host_join(network, &network->hosts[2], "10.0.0.1");
    assert_true(network_run_until(network, SECONDS(10), network_agrees));
    assert_true(host_logged(&network->hosts[0], "Updating address for left or failed node n3 from "
                                                "10.0.0.3:7946 to 10.0.0.99:7946"));
    network_free(network);
}

TEST(a_living_members_name_cannot_be_taken)
{
    struct network *network = cluster(3, NULL);
    network_start(network, 3, "n2", NULL);
    host_join(network, &network->hosts[3], "10.0.0.1");
    network_run(network, SECONDS(5));
    assert_true(host_logged(&network->hosts[0], "memberlist: Conflicting address for n2. Mine: "
                                                "10.0.0.2:7946 Theirs: 10.0.0.4:7946 Old state: "
                                                "0"));
    struct member_view n2;
    assert_true(serf_find_member(network->hosts[0].serf, span_text("n2"), &n2));
    assert_int_equal(n2.endpoint.address[3], 2);
    network_free(network);
}

TEST(changed_tags_reach_everybody_as_an_update)
{
    struct network *network = cluster(3, NULL);
    struct tag tag = {span_text("role"), span_text("web")};
    struct host *host = &network->hosts[1];
    uint32_t command = serf_set_tags(host->serf, network->now, &tag, 1);
    host_drain(network, host);
    network_run(network, SECONDS(5));
    assert_int_equal(host->done_command, command);
    assert_true(host->done_ok);
    for (uint32_t i = 0; i < 3; i++) {
        struct member_view n2;
        struct tag_reader reader;
        struct span key, value;
        assert_true(serf_find_member(network->hosts[i].serf, span_text("n2"), &n2));
        assert_true(tag_reader_open(&reader, n2.meta));
        assert_true(tag_reader_next(&reader, &key, &value));
        assert_true(span_equal_text(key, "role") && span_equal_text(value, "web"));
        assert_non_null(strstr(buffer_text(&network->hosts[i].events), "member-update n2"));
    }
    network_free(network);
}

TEST(tags_of_more_than_512_bytes_are_refused)
{
    struct network *network = cluster(1, NULL);
    char value[600];
    memset(value, 'x', sizeof value);
    struct tag tag = {span_text("k"), span_make(value, sizeof value)};
    serf_set_tags(network->hosts[0].serf, network->now, &tag, 1);
    host_drain(network, &network->hosts[0]);
    assert_false(network->hosts[0].done_ok);
    assert_string_equal(buffer_text(&network->hosts[0].done_error),
                        "Encoded length of tags exceeds limit of 512 bytes");
    network_free(network);
}

TEST(a_change_of_tags_is_not_answered_before_it_was_told)
{
    struct network *network = cluster(3, NULL);
    struct host *host = &network->hosts[2];
    struct tag first = {span_text("k"), span_text("1")}, second = {span_text("k"), span_text("2")};
    uint32_t overtaken = serf_set_tags(host->serf, network->now, &first, 1);
    uint32_t command = serf_set_tags(host->serf, network->now, &second, 1);
    host_drain(network, host);
    assert_int_equal(host->done_command, overtaken);
    network_run(network, SECONDS(2));
    assert_int_equal(host->done_command, command);
    assert_true(host->done_ok);
    network_free(network);
}

TEST(tags_cannot_be_changed_during_a_leave)
{
    for (uint64_t wait_ms = 0; wait_ms < 2000; wait_ms += 200) {
        struct network *network = cluster(3, NULL);
        struct host *leaver = &network->hosts[2];
        struct tag tag = {span_text("k"), span_text("v")};
        host_leave(network, leaver);
        network_run(network, wait_ms * NANOSECONDS_PER_MS);
        uint32_t command = serf_set_tags(leaver->serf, network->now, &tag, 1);
        host_drain(network, leaver);
        assert_int_equal(leaver->done_command, command);
        assert_false(leaver->done_ok);
        network_run(network, SECONDS(8));
        network_kill(network, leaver);
        network_run(network, SECONDS(40));
        for (uint32_t i = 0; i < 2; i++)
            assert_int_equal(host_sees(&network->hosts[i], "n3"), STATUS_LEFT);
        network_free(network);
    }
}

TEST(force_leave_turns_a_failed_member_into_one_that_left)
{
    struct network *network = cluster(3, NULL);
    network_kill(network, &network->hosts[2]);
    expect_seen_as(network, "n3", STATUS_FAILED, SECONDS(40));
    host_force_leave(network, &network->hosts[0], "n3", false);
    expect_seen_as(network, "n3", STATUS_LEFT, SECONDS(5));
    network_run(network, SECONDS(5));
    assert_true(network->hosts[0].done_ok);
    assert_true(host_logged(&network->hosts[1], "EventMemberLeave (forced): n3 10.0.0.3"));
    network_free(network);
}

/* Without UDP, the seed node knows only the time that the other member has sent in its join's
 * push/pull, and its own clock has not passed that. */
TEST(force_leave_works_on_a_member_whose_join_intent_never_arrived)
{
    for (int prune = 0; prune < 2; prune++) {
        struct network *network = network_new(1);
        struct host *seed = network_start(network, 0, "n1", NULL);
        struct host *other = network_start(network, 1, "n2", NULL);
        network_cut(network, seed, other, true, false);
        host_join(network, other, "10.0.0.1");
        network_run(network, SECONDS(3));
        network_kill(network, other);
        expect_seen_as(network, "n2", STATUS_FAILED, SECONDS(40));
        host_force_leave(network, seed, "n2", prune);
        assert_int_equal(host_sees(seed, "n2"), prune ? STATUS_NONE : STATUS_LEFT);
        network_free(network);
    }
}

TEST(force_leave_of_an_odd_target_says_so)
{
    struct network *network = cluster(3, NULL);
    struct host *host = &network->hosts[0];
    host_force_leave(network, host, "nobody", false);
    host_force_leave(network, host, "n2", false);
    assert_true(host_logged(host, "force-leave: unknown member 'nobody'"));
    assert_true(
        host_logged(host, "force-leave: 'n2' counts as alive; a running agent refutes the leave"));
    network_kill(network, &network->hosts[2]);
    expect_seen_as(network, "n3", STATUS_FAILED, SECONDS(40));
    host_force_leave(network, host, "n3", false);
    assert_int_equal(host_logged_times(host, "serf: force-leave: "), 2);
    network_free(network);
}

TEST(force_leave_with_prune_forgets_a_failed_member)
{
    struct network *network = cluster(3, NULL);
    network_kill(network, &network->hosts[2]);
    expect_seen_as(network, "n3", STATUS_FAILED, SECONDS(40));
    host_force_leave(network, &network->hosts[0], "n3", true);
    expect_seen_as(network, "n3", STATUS_NONE, SECONDS(5));
    assert_non_null(strstr(buffer_text(&network->hosts[1].events), "member-reap n3"));
    network_free(network);
}

/* Gossip that also goes to the dead can miss the few that live, and no state exchange prunes. */
TEST(prunes_reach_the_few_that_live_among_many_dead)
{
    struct network *network = cluster(8, NULL);
    static const char *const dead[] = {"n4", "n5", "n6", "n7", "n8"};
    for (size_t i = 0; i < 5; i++)
        network_kill(network, &network->hosts[3 + i]);
    for (size_t i = 0; i < 5; i++)
        expect_seen_as(network, dead[i], STATUS_FAILED, SECONDS(60));
    for (size_t i = 0; i < 5; i++) {
        host_force_leave(network, &network->hosts[0], dead[i], true);
        expect_seen_as(network, dead[i], STATUS_NONE, SECONDS(5));
    }
    network_free(network);
}

/* Every exchange adds one to the Lamport time of a leave, and this member heard of none of them. */
TEST(who_exchanged_states_after_a_leave_forgets_the_member_when_told_to)
{
    struct network *network = cluster(4, NULL);
    struct host *hosts = network->hosts;
    network_kill(network, &hosts[3]);
    expect_seen_as(network, "n4", STATUS_FAILED, SECONDS(40));
    host_force_leave(network, &hosts[0], "n4", false);
    expect_seen_as(network, "n4", STATUS_LEFT, SECONDS(5));
    network_cut(network, &hosts[0], &hosts[1], true, true);
    network_cut(network, &hosts[0], &hosts[2], true, true);
    for (uint32_t i = 0; i < 20; i++) {
        host_join(network, &hosts[1], "10.0.0.3");
        network_run(network, SECONDS(1) / 50);
    }
    network_heal(network);
    host_force_leave(network, &hosts[0], "n4", true);
    expect_seen_as(network, "n4", STATUS_NONE, SECONDS(5));
    network_free(network);
}

TEST(force_leave_of_a_living_member_is_refuted)
{
    struct network *network = cluster(3, NULL);
    host_force_leave(network, &network->hosts[0], "n3", true);
    network_run(network, SECONDS(15));
    assert_true(network_agrees(network));
    assert_true(host_logged(&network->hosts[2], "Refuting an older leave intent"));
    network_free(network);
}

TEST(force_leave_of_the_only_other_member_reaches_it)
{
    struct network *network = cluster(2, NULL);
    host_force_leave(network, &network->hosts[0], "n2", false);
    assert_int_equal(host_sees(&network->hosts[0], "n2"), STATUS_LEAVING);
    network_run(network, SECONDS(3));
    assert_true(network_agrees(network));
    network_free(network);
}

TEST(failed_members_are_reaped_after_the_reconnect_timeout)
{
    struct serf_config config = network_config();
    config.reconnect_timeout = SECONDS(60);
    struct network *network = cluster(3, &config);
    network_kill(network, &network->hosts[2]);
    expect_seen_as(network, "n3", STATUS_FAILED, SECONDS(40));
    network_run(network, SECONDS(30));
    assert_int_equal(host_sees(&network->hosts[0], "n3"), STATUS_FAILED);
    expect_seen_as(network, "n3", STATUS_NONE, SECONDS(60));
    assert_true(host_logged(&network->hosts[0], "serf: EventMemberReap: n3"));
    network_free(network);
}

TEST(a_healed_partition_is_found_by_reconnecting)
{
    struct network *network = cluster(4, NULL);
    for (uint32_t i = 0; i < 2; i++)
        for (uint32_t k = 2; k < 4; k++)
            network_cut(network, &network->hosts[i], &network->hosts[k], true, true);
    network_run(network, SECONDS(120));
    assert_int_equal(host_sees(&network->hosts[0], "n4"), STATUS_FAILED);
    assert_int_equal(host_sees(&network->hosts[3], "n1"), STATUS_FAILED);
    network_heal(network);
    assert_true(network_run_until(network, SECONDS(180), network_agrees));
    network_free(network);
}

TEST(a_stopped_process_that_wakes_up_suspects_nobody_for_good)
{
    struct network *network = cluster(4, NULL);
    network->hosts[1].paused = true;
    network_run(network, SECONDS(60));
    assert_int_equal(host_sees(&network->hosts[0], "n2"), STATUS_FAILED);
    network->hosts[1].paused = false;
    assert_true(network_run_until(network, SECONDS(60), network_agrees));
    assert_false(host_logged(&network->hosts[0], "EventMemberFailed: n3"));
    network_free(network);
}

/* The others have forgotten those members when it tells of them. */
TEST(a_process_that_wakes_up_brings_back_nobody_who_is_gone)
{
    struct network *network = cluster(6, NULL);
    network->hosts[1].paused = true;
    for (uint32_t i = 0; i < 6; i++)
        if (i != 1)
            network_cut(network, &network->hosts[i], &network->hosts[1], true, true);
    host_leave(network, &network->hosts[4]);
    network_kill(network, &network->hosts[5]);
    network_run(network, SECONDS(60));
    buffer_reset(&network->hosts[0].events);
    network_heal(network);
    network->hosts[1].paused = false;
    network_run(network, SECONDS(60));
    assert_non_null(strstr(buffer_text(&network->hosts[0].events), "member-join n2"));
    assert_null(strstr(buffer_text(&network->hosts[0].events), "n5"));
    assert_null(strstr(buffer_text(&network->hosts[0].events), "n6"));
    network_free(network);
}

/* The core hears of that by the time of day alone. */
TEST(a_machine_that_was_suspended_asks_others_who_lives)
{
    struct network *network = cluster(4, NULL);
    struct host *host = &network->hosts[0];
    for (uint64_t slept = 2; slept <= 20; slept += 18) {
        buffer_reset(&host->log);
        network->clock_ahead += slept;
        network_run(network, SECONDS(2));
        assert_int_equal(host_logged(host, "Initiating push/pull sync"), slept > 5);
    }
    network_free(network);
}

TEST(all_profiles_form_a_cluster_and_notice_a_death)
{
    void (*const profiles[])(struct swim_config *) = {swim_config_lan, swim_config_wan,
                                                      swim_config_local};
    for (size_t i = 0; i < 3; i++) {
        struct serf_config config;
        serf_config_init(&config, profiles[i]);
        config.coalesce_period = 0;
        struct network *network = cluster(3, &config);
        network_kill(network, &network->hosts[2]);
        expect_seen_as(network, "n3", STATUS_FAILED, SECONDS(260));
        network_free(network);
    }
}

TEST(coalescing_gathers_the_joins_of_one_moment)
{
    struct serf_config config = network_config();
    config.coalesce_period = SECONDS(3);
    config.quiescent_period = SECONDS(1);
    struct network *network = network_new(9);
    for (uint32_t i = 0; i < 4; i++) {
        char name[8];
        snprintf(name, sizeof name, "n%u", i);
        network_start(network, i, name, &config);
        if (i)
            host_join(network, &network->hosts[i], "10.0.0.1");
    }
    network_run(network, SECONDS(5));
    const char *events = buffer_text(&network->hosts[0].events);
    assert_non_null(strstr(events, "n3"));
    assert_null(strstr(strstr(events, "\n") + 1, "member-join"));
    network_free(network);
}

TEST(a_user_event_is_delivered_once_everywhere)
{
    struct network *network = cluster(4, NULL);
    struct user_event_message event = {
        .ltime = 5, .name = span_text("deploy"), .payload = span_text("v1")};
    struct buffer message;
    buffer_init(&message, 1024);
    buffer_append_u8(&message, MESSAGE_USER);
    serf_message_write(&message, SERF_USER_EVENT, &user_event_structure, &event);
    host_deliver(network, &network->hosts[0], buffer_span(&message));
    network_run(network, SECONDS(5));
    host_deliver(network, &network->hosts[1], buffer_span(&message));
    network_run(network, SECONDS(45)); /* push/pulls carry it too */
    for (uint32_t i = 0; i < 4; i++) {
        const char *first = strstr(buffer_text(&network->hosts[i].events), "user deploy v1");
        assert_non_null(first);
        assert_null(strstr(first + 1, "user deploy v1"));
    }
    buffer_fini(&message);
    network_free(network);
}

static void deliver_event(struct network *network, struct host *host, uint64_t ltime,
                          const char *name)
{
    struct user_event_message event = {.ltime = ltime, .name = span_text(name)};
    struct buffer message;
    buffer_init(&message, 1024);
    buffer_append_u8(&message, MESSAGE_USER);
    serf_message_write(&message, SERF_USER_EVENT, &user_event_structure, &event);
    host_deliver(network, host, buffer_span(&message));
    buffer_fini(&message);
}

TEST(gossip_reaches_members_that_have_been_alive_for_long)
{
    struct network *network = cluster(4, NULL);
    network_run(network, SECONDS(90));
    deliver_event(network, &network->hosts[0], 3, "late");
    network_run(network, SECONDS(1) / 2); /* pings, which carry it too, are further apart */
    for (uint32_t i = 0; i < 4; i++)
        assert_non_null(strstr(buffer_text(&network->hosts[i].events), "user late"));
    network_free(network);
}

TEST(events_from_before_a_join_are_delivered_only_on_request)
{
    struct network *network = cluster(2, NULL);
    deliver_event(network, &network->hosts[0], 3, "old");
    network_run(network, SECONDS(3));
    network_start(network, 2, "n3", NULL);
    network_start(network, 3, "n4", NULL);
    host_join(network, &network->hosts[2], "10.0.0.1");
    struct span address = span_text("10.0.0.1");
    serf_join(network->hosts[3].serf, network->now, &address, 1, true);
    host_drain(network, &network->hosts[3]);
    network_run(network, SECONDS(40)); /* later exchanges bring it no more than the first */
    assert_null(strstr(buffer_text(&network->hosts[2].events), "user old"));
    assert_non_null(strstr(buffer_text(&network->hosts[3].events), "user old"));
    network_free(network);
}

TEST(clusters_with_different_keys_do_not_merge)
{
    struct keyring *one = keyring_new(), *two = keyring_new();
    keyring_add(one, span_text("0123456789abcdef"));
    keyring_add(two, span_text("fedcba9876543210"));
    struct network *network = network_new(4);
    struct serf_config config = network_config();
    config.swim.keyring = one;
    network_start(network, 0, "a", &config);
    network_start(network, 1, "b", &config);
    host_join(network, &network->hosts[1], "10.0.0.1");
    network_run(network, SECONDS(2));
    assert_int_equal(host_sees(&network->hosts[0], "b"), STATUS_ALIVE);
    config.swim.keyring = two;
    network_start(network, 2, "c", &config);
    host_join(network, &network->hosts[2], "10.0.0.1");
    network_run(network, SECONDS(2));
    assert_false(network->hosts[2].done_ok);
    assert_int_equal(host_sees(&network->hosts[0], "c"), STATUS_NONE);
    network_free(network);
    keyring_free(one);
    keyring_free(two);
}

TEST(clusters_with_different_labels_do_not_merge)
{
    struct network *network = network_new(4);
    struct serf_config config = network_config();
    config.swim.label = span_text("blue");
    network_start(network, 0, "a", &config);
    network_start(network, 1, "b", &config);
    host_join(network, &network->hosts[1], "10.0.0.1");
    network_start(network, 2, "c", NULL);
    host_join(network, &network->hosts[2], "10.0.0.1");
    network_run(network, SECONDS(12));
    assert_int_equal(host_sees(&network->hosts[0], "b"), STATUS_ALIVE);
    assert_int_equal(host_sees(&network->hosts[0], "c"), STATUS_NONE);
    assert_false(network->hosts[2].done_ok);
    network_free(network);
}

TEST(the_same_seed_gives_the_same_trace)
{
    struct buffer first;
    buffer_init(&first, 1 << 28);
    for (int run = 0; run < 2; run++) {
        struct network *network = network_new(77);
        network->tracing = true;
        network->packet_loss = 0.1;
        for (uint32_t i = 0; i < 6; i++) {
            char name[8];
            snprintf(name, sizeof name, "n%u", i);
            network_start(network, i, name, NULL);
            host_retry_join(network, &network->hosts[i], "10.3.0.48", 0);
        }
        network_run(network, SECONDS(30));
        assert_true(network->trace.size > 10000);
        if (run == 0)
            buffer_append_span(&first, buffer_span(&network->trace));
        else
            assert_true(span_equal(buffer_span(&first), buffer_span(&network->trace)));
        network_free(network);
    }
    buffer_fini(&first);
}
