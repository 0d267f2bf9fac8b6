/* Tests join and leave intents (Serf specification, 3.2 and 3.3): which are accepted, how they
 * change a member's status, and how a member refutes intents about itself. */
#include "unit_test.h"

#include "serf_node.h"

static enum member_status status_of(const struct serf_node *node, const char *name)
{
    return host_sees(node->host, name);
}

/* --- other members --- */

TEST(intent_is_applied_and_rebroadcast_only_if_newer)
{
    static const struct {
        uint64_t ltime;
        enum member_status then;
        bool leaves, counts;
    } steps[] = {{5, STATUS_ALIVE, false, true},   {4, STATUS_ALIVE, true, false},
                 {5, STATUS_ALIVE, true, false},   {6, STATUS_LEAVING, true, true},
                 {6, STATUS_LEAVING, true, false}, {6, STATUS_LEAVING, false, false},
                 {7, STATUS_ALIVE, false, true},   {7, STATUS_ALIVE, true, false}};
    struct serf_node *node = serf_node_with_peers(4);
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        node->sent_count = 0;
        if (steps[i].leaves)
            serf_node_receive_leave(node, "m2", steps[i].ltime, false);
        else
            serf_node_receive_join(node, "m2", steps[i].ltime);
        assert_int_equal(status_of(node, "m2"), steps[i].then);
        serf_node_run(node, SECONDS(1));
        assert_int_equal(node->sent_count > 0, steps[i].counts);
    }
    serf_node_free(node);
}

TEST(death_after_a_leave_intent_is_a_leave_and_otherwise_a_failure)
{
    struct serf_node *node = serf_node_with_peers(5);
    serf_node_receive_leave(node, "m2", 5, false);
    serf_node_receive_dead(node, 2, 1, 4);
    serf_node_receive_dead(node, 3, 1, 4);
    assert_int_equal(status_of(node, "m2"), STATUS_LEFT);
    assert_int_equal(status_of(node, "m3"), STATUS_FAILED);
    assert_string_equal(buffer_text(&node->host->events), "member-leave m2\nmember-failed m3\n");
    serf_node_free(node);
}

TEST(leave_intent_turns_a_failed_member_into_a_left_one)
{
    struct serf_node *node = serf_node_with_peers(5);
    serf_node_receive_join(node, "m2", 5);
    serf_node_receive_dead(node, 2, 1, 4);
    serf_node_receive_leave(node, "m2", 5, false);
    serf_node_receive_join(node, "m2", 6);
    serf_node_receive_leave(node, "m2", 6, false);
    assert_int_equal(status_of(node, "m2"), STATUS_FAILED);
    serf_node_receive_leave(node, "m2", 7, false);
    assert_int_equal(status_of(node, "m2"), STATUS_LEFT);
    assert_int_equal(serf_node_count_events(node, "member-leave m2"), 1);
    serf_node_receive_join(node, "m2", 8); /* A join intent alone does not revive a member. */
    assert_int_equal(status_of(node, "m2"), STATUS_LEFT);
    serf_node_receive_alive(node, 2, 2);
    assert_int_equal(status_of(node, "m2"), STATUS_ALIVE);
    assert_int_equal(serf_node_count_events(node, "member-join m2"), 1);
    serf_node_free(node);
}

TEST(leave_intent_is_resent_to_a_live_member_stuck_in_leaving)
{
    struct serf_node *node = serf_node_with_peers(3);
    serf_node_receive_leave(node, "m2", 5, false);
    serf_node_run(node, SECONDS(5));
    node->sent_count = 0;
    serf_node_run(node, SECONDS(60));
    assert_int_equal(serf_node_count_sent(node, SERF_LEAVE, "m2"), 4);
    for (uint32_t i = 0; i < node->sent_count; i++) {
        assert_int_equal(node->sent[i].to, 2);
        /* Newer than its refutation of the previous intent. */
        assert_int_equal(node->sent[i].ltime, 7 + 2 * i);
    }
    serf_node_receive_join(node, "m2", 20);
    serf_node_run(node, SECONDS(5));
    node->sent_count = 0;
    serf_node_run(node, SECONDS(60));
    assert_int_equal(node->sent_count, 0);
    serf_node_free(node);
}

/* --- unknown members --- */

TEST(newest_buffered_intent_is_applied_when_the_member_joins)
{
    static const struct {
        uint64_t ltimes[2];
        enum member_status then;
        bool leaves[2];
    } rows[] = {{{5, 5}, STATUS_LEAVING, {true, true}},  {{5, 6}, STATUS_ALIVE, {true, false}},
                {{6, 5}, STATUS_ALIVE, {false, true}},   {{6, 5}, STATUS_LEAVING, {true, false}},
                {{5, 5}, STATUS_LEAVING, {true, false}}, {{5, 5}, STATUS_ALIVE, {false, true}},
                {{5, 6}, STATUS_LEAVING, {false, true}}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct serf_node *node = serf_node_new(NULL);
        for (int k = 0; k < 2; k++)
            if (rows[i].leaves[k])
                serf_node_receive_leave(node, "m2", rows[i].ltimes[k], false);
            else
                serf_node_receive_join(node, "m2", rows[i].ltimes[k]);
        assert_int_equal(status_of(node, "m2"), STATUS_NONE);
        serf_node_receive_alive(node, 2, 1);
        assert_int_equal(status_of(node, "m2"), rows[i].then);
        const struct member_table *table = &node->serf->core.table;
        uint32_t member = member_table_find(table, span_text("m2"));
        uint64_t latest = rows[i].ltimes[rows[i].ltimes[1] > rows[i].ltimes[0]];
        assert_int_equal(member_at(table, member)->status_ltime, latest);
        serf_node_free(node);
    }
}

TEST(intent_for_an_unknown_member_is_rebroadcast_only_if_newer)
{
    static const uint64_t ltimes[] = {5, 5, 4, 6};
    static const bool is_new[] = {true, false, false, true};
    struct serf_node *node = serf_node_with_peers(4);
    for (int i = 0; i < 4; i++) {
        node->sent_count = 0;
        serf_node_receive_leave(node, "outsider", ltimes[i], false);
        serf_node_run(node, SECONDS(1));
        assert_int_equal(serf_node_count_sent(node, SERF_LEAVE, "outsider") > 0, is_new[i]);
    }
    serf_node_free(node);
}

TEST(intent_for_an_unknown_member_expires_after_five_minutes)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_receive_leave(node, "m2", 5, false);
    serf_node_receive_leave(node, "m3", 5, false);
    serf_node_receive_leave(node, "m4", 5, false);
    serf_node_receive_leave(node, "m5", 5, false);
    serf_node_run(node, SECONDS(200));
    serf_node_receive_leave(node, "m4", 6, false);
    serf_node_receive_leave(node, "m5", 5, false); /* a duplicate */
    serf_node_run(node, SECONDS(95));
    serf_node_receive_alive(node, 2, 1);
    assert_int_equal(status_of(node, "m2"), STATUS_LEAVING);
    serf_node_run(node, SECONDS(25));
    for (uint32_t member = 3; member <= 5; member++)
        serf_node_receive_alive(node, member, 1);
    assert_int_equal(status_of(node, "m3"), STATUS_ALIVE);
    assert_int_equal(status_of(node, "m4"), STATUS_LEAVING);
    assert_int_equal(status_of(node, "m5"), STATUS_ALIVE);
    serf_node_free(node);
}

/* --- pruning --- */

TEST(departed_member_is_pruned_immediately)
{
    struct serf_node *node = serf_node_with_peers(5);
    serf_node_receive_dead(node, 2, 1, 4);
    serf_node_receive_dead(node, 3, 1, 3);
    serf_node_receive_leave(node, "m2", 5, true);
    assert_int_equal(status_of(node, "m2"), STATUS_NONE);
    assert_int_equal(serf_node_count_events(node, "member-reap m2"), 1);
    serf_node_receive_leave(node, "m3", 5, false);
    assert_int_equal(status_of(node, "m3"), STATUS_LEFT);
    serf_node_receive_leave(node, "m3", 6, true);
    assert_int_equal(status_of(node, "m3"), STATUS_NONE);
    serf_node_free(node);
}

TEST(live_member_is_pruned_only_after_it_had_time_to_leave)
{
    struct serf_node *node = serf_node_with_peers(7);
    for (int i = 0; i < 4; i++) {
        static const char *const names[] = {"m2", "m3", "m4", "m1"};
        serf_node_receive_leave(node, names[i], 5, true);
    }
    serf_node_receive_dead(node, 2, 1, 2);
    serf_node_receive_join(node, "m3", 6); /* m3 refutes. */
    serf_node_run(node, SECONDS(6) - NANOSECONDS_PER_MS);
    assert_int_equal(status_of(node, "m2"), STATUS_LEFT);
    serf_node_run(node, 2 * NANOSECONDS_PER_MS);
    assert_int_equal(status_of(node, "m2"), STATUS_NONE);
    assert_int_equal(status_of(node, "m3"), STATUS_ALIVE);
    assert_int_equal(status_of(node, "m4"), STATUS_LEAVING);
    assert_int_equal(status_of(node, "m1"), STATUS_ALIVE);
    serf_node_receive_dead(node, 4, 1, 5); /* detected late */
    serf_node_run(node, SECONDS(6));
    assert_int_equal(status_of(node, "m4"), STATUS_NONE);
    serf_node_free(node);
}

/* --- the member itself --- */

TEST(leave_intent_about_self_is_refuted_with_a_join_intent)
{
    struct serf_node *node = serf_node_with_peers(6);
    serf_node_receive_leave(node, "m1", 20, false);
    assert_int_equal(status_of(node, "m1"), STATUS_ALIVE);
    assert_int_equal(serf_node_count_sent(node, SERF_JOIN, "m1"), 5); /* directly to each peer */
    assert_int_equal(serf_node_last_sent(node, SERF_JOIN)->ltime, 21);
    serf_node_run(node, SECONDS(1) / 2);
    assert_true(serf_node_count_sent(node, SERF_JOIN, "m1") > 5); /* and by gossip */
    assert_int_equal(serf_node_count_sent(node, SERF_LEAVE, NULL), 0);
    serf_node_run(node, SECONDS(1) / 4);
    node->sent_count = 0;
    /* A second refutation within a second uses only gossip. */
    serf_node_receive_leave(node, "m1", 30, false);
    assert_int_equal(node->sent_count, 0);
    serf_node_run(node, SECONDS(1));
    assert_int_equal(serf_node_last_sent(node, SERF_JOIN)->ltime, 31);
    serf_node_free(node);
}

TEST(frequent_refutations_still_go_out_directly_once_a_second)
{
    struct serf_node *node = serf_node_with_peers(6);
    for (uint64_t i = 0; i < 4; i++) {
        node->sent_count = 0;
        serf_node_receive_leave(node, "m1", 20 + 10 * i, false);
        assert_int_equal(serf_node_count_sent(node, SERF_JOIN, "m1"), i % 2 ? 0 : 5);
        serf_node_run(node, SECONDS(3) / 4);
    }
    serf_node_free(node);
}

TEST(force_leave_of_a_live_member_is_followed_by_a_few_challenges_unless_it_refutes)
{
    for (int refutes = 0; refutes < 2; refutes++) {
        struct serf_node *node = serf_node_with_peers(9);
        host_force_leave(node->network, node->host, "m3", false);
        uint64_t ltime = serf_node_last_sent(node, SERF_LEAVE)->ltime;
        if (refutes)
            serf_node_receive_join(node, "m3", ltime + 1);
        serf_node_run(node, SECONDS(8));
        /* Each of the five skips the Lamport time of a refutation that may have been lost. */
        assert_int_equal(serf_node_last_sent(node, SERF_LEAVE)->ltime, ltime + (refutes ? 0 : 10));
        serf_node_free(node);
    }
}

TEST(leaving_member_does_not_refute_leave_intents)
{
    struct serf_node *node = serf_node_with_peers(4);
    host_leave(node->network, node->host);
    assert_int_equal(status_of(node, "m1"), STATUS_LEAVING);
    assert_int_equal(serf_node_count_sent(node, SERF_LEAVE, "m1"), 3);
    serf_node_receive_leave(node, "m1", 20, true); /* It does not prune itself either. */
    serf_node_run(node, SECONDS(10));
    assert_int_equal(serf_node_count_sent(node, SERF_JOIN, NULL), 0);
    assert_int_equal(status_of(node, "m1"), STATUS_LEFT);
    serf_node_free(node);
}

TEST(pending_prune_does_not_affect_a_member_that_rejoined)
{
    struct serf_node *node = serf_node_with_peers(5);
    serf_node_receive_leave(node, "m2", 5, true); /* starts the prune timer */
    serf_node_receive_dead(node, 2, 1, 2);
    serf_node_receive_leave(node, "m2", 6, true);
    assert_int_equal(status_of(node, "m2"), STATUS_NONE);
    serf_node_receive_alive(node, 2, 2);
    serf_node_receive_join(node, "m2", 7);
    serf_node_receive_dead(node, 2, 2, 4);
    serf_node_run(node, SECONDS(10));
    assert_int_equal(status_of(node, "m2"), STATUS_FAILED);
    serf_node_free(node);
}

TEST(intent_with_an_invalid_name_is_not_rebroadcast)
{
    char names[3][300] = {""};
    memset(names[1], 'x', 256);
    memset(names[2], 'x', 255);
    for (int i = 0; i < 3; i++) {
        struct serf_node *node = serf_node_with_peers(4);
        serf_node_receive_leave(node, names[i], 5, false);
        serf_node_run(node, SECONDS(1));
        assert_int_equal(serf_node_count_sent(node, SERF_LEAVE, NULL) > 0, i == 2);
        serf_node_free(node);
    }
}

TEST(leave_intent_older_than_the_last_join_is_not_refuted)
{
    struct serf_node *node = serf_node_with_peers(4);
    serf_node_receive_join(node, "m1", 20);
    serf_node_run(node, SECONDS(5));
    node->sent_count = 0;
    serf_node_receive_leave(node, "m1", 10, false);
    serf_node_run(node, SECONDS(1));
    assert_int_equal(node->sent_count, 0);
    serf_node_free(node);
}

TEST(leave_intent_of_a_previous_instance_is_applied_only_once)
{
    struct serf_node *node = serf_node_with_peers(4);
    serf_node_receive_state(node,
                            &(struct remote_state){.clock = 10, .member = "m2", .member_ltime = 8});
    serf_node_receive_leave(node, "m2", 9, false);
    serf_node_receive_dead(node, 2, 1, 2);
    serf_node_receive_alive(node, 2, 2);
    serf_node_receive_leave(node, "m2", 9, false);
    assert_int_equal(status_of(node, "m2"), STATUS_ALIVE);
    serf_node_free(node);
}

/* --- members that return --- */

static uint64_t member_clock(const struct serf_node *node)
{
    struct serf_stats stats;
    serf_stats(node->serf, &stats);
    return stats.member_time;
}

static void receive_listed_leave(struct serf_node *node, const char *name, uint64_t ltime)
{
    serf_node_receive_state(
        node, &(struct remote_state){.clock = ltime + 1, .left = name, .left_ltime = ltime});
}

TEST(push_pull_does_not_raise_the_time_of_a_known_leave)
{
    struct serf_node *node = serf_node_with_peers(4);
    serf_node_receive_leave(node, "m2", 9, false);
    serf_node_receive_dead(node, 2, 1, 2);
    receive_listed_leave(node, "m2", 9);
    assert_int_equal(member_clock(node), 10);
    /* A later leave, whose join this member has missed, still replaces it. */
    receive_listed_leave(node, "m2", 20);
    uint32_t member = member_table_find(&node->serf->core.table, span_text("m2"));
    assert_int_equal(intents_status_ltime(node->serf, member), 20);
    serf_node_free(node);
}

TEST(member_that_joins_after_a_buffered_leave_is_challenged_until_it_refutes)
{
    struct serf_node *node = serf_node_with_peers(4);
    receive_listed_leave(node, "m5", 30);
    serf_node_receive_join(node, "m5", 25);
    serf_node_receive_alive(node, 5, 1);
    assert_int_equal(serf_node_count_sent(node, SERF_LEAVE, "m5"), 1);
    serf_node_run(node, SECONDS(3) / 2);
    assert_int_equal(serf_node_count_sent(node, SERF_LEAVE, "m5"), 2);
    assert_int_equal(serf_node_last_sent(node, SERF_LEAVE)->to, 5);
    assert_int_equal(status_of(node, "m5"), STATUS_LEAVING); /* It may really be leaving. */
    serf_node_receive_join(node, "m5", serf_node_last_sent(node, SERF_LEAVE)->ltime + 1);
    assert_int_equal(status_of(node, "m5"), STATUS_ALIVE);
    serf_node_run(node, SECONDS(10));
    assert_int_equal(serf_node_count_sent(node, SERF_LEAVE, "m5"), 2);
    serf_node_free(node);
}

TEST(member_whose_join_intent_has_replaced_its_leave_is_not_challenged)
{
    struct serf_node *node = serf_node_with_peers(4);
    receive_listed_leave(node, "m5", 30);
    serf_node_receive_join(node, "m5", 32);
    serf_node_receive_alive(node, 5, 1);
    serf_node_run(node, SECONDS(10));
    assert_int_equal(serf_node_count_sent(node, SERF_LEAVE, NULL), 0);
    assert_int_equal(member_clock(node), 33);
    serf_node_free(node);
}

TEST(returning_member_overtakes_copies_of_its_leave_that_have_drifted)
{
    struct serf_node *node = serf_node_with_peers(4);
    receive_listed_leave(node, "m1", 30);
    assert_true(serf_node_last_sent(node, SERF_JOIN)->ltime > 500);
    uint64_t clock = member_clock(node);
    receive_listed_leave(node, "m1", 500);
    assert_int_equal(member_clock(node), clock);
    serf_node_free(node);
}

TEST(buffered_leave_lasts_as_long_as_peers_list_it)
{
    struct serf_node *node = serf_node_with_peers(4);
    node->serf->config.tombstone_timeout = SECONDS(60); /* or it would be kept for that long */
    for (int i = 0; i < 3; i++) {
        receive_listed_leave(node, "m5", 30);
        serf_node_run(node, SECONDS(200));
        assert_true(intents_say_left(node->serf, span_text("m5")));
    }
    serf_node_run(node, SECONDS(200));
    assert_false(intents_say_left(node->serf, span_text("m5")));
    serf_node_free(node);
}

/* A peer that was isolated or paused lists running members that way, and they never refute it. */
TEST(member_that_got_only_the_intent_of_a_leave_doubts_the_tags_once_a_peer_lists_that_leave)
{
    for (int is_listed = 0; is_listed <= 1; is_listed++) {
        struct serf_node *node = serf_node_new(NULL);
        struct member_view leaver;
        serf_node_add_peers(node, 6);
        serf_node_receive_leave(node, "m4", 12, false);
        if (is_listed)
            receive_listed_leave(node, "m4", 12);
        serf_node_receive_dead(node, 4, 1, 6);
        assert_true(serf_find_member(node->serf, span_text("m4"), &leaver));
        assert_int_equal(leaver.status, STATUS_LEFT);
        assert_int_equal(leaver.missed_tags, is_listed);
        serf_node_free(node);
    }
}

TEST(verdict_at_incarnation_zero_casts_no_doubt_on_the_tags_of_a_later_leave)
{
    struct serf_node *node = serf_node_new(NULL);
    struct member_view leaver;
    serf_node_add_peers(node, 6);
    serf_node_receive_dead(node, 4, 0, 6);
    serf_node_receive_leave(node, "m4", 12, false);
    serf_node_receive_dead(node, 4, 1, 4);
    assert_true(serf_find_member(node->serf, span_text("m4"), &leaver));
    assert_int_equal(leaver.status, STATUS_LEFT);
    assert_false(leaver.missed_tags);
    serf_node_free(node);
}
