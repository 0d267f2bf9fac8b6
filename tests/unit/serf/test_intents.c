/* Each rule of join and leave intents by itself (Serf specification, 3.2 and 3.3): which of them
 * count, what they make of a member, and what a member says to those about itself. */
#include "unit_test.h"

#include "serf_node.h"

static struct serf_node *among(uint32_t last)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, last);
    return node;
}

static enum member_status sees(const struct serf_node *node, const char *name)
{
    return host_sees(node->host, name);
}

/* --- about others --- */

TEST(an_intent_counts_and_is_passed_on_only_if_it_is_later)
{
    static const struct {
        uint64_t ltime;
        enum member_status then;
        bool leaves, counts;
    } steps[] = {{5, STATUS_ALIVE, false, true},   {4, STATUS_ALIVE, true, false},
                 {5, STATUS_ALIVE, true, false},   {6, STATUS_LEAVING, true, true},
                 {6, STATUS_LEAVING, true, false}, {6, STATUS_LEAVING, false, false},
                 {7, STATUS_ALIVE, false, true},   {7, STATUS_ALIVE, true, false}};
    struct serf_node *node = among(4);
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        node->sent_count = 0;
        if (steps[i].leaves)
            serf_node_receive_leave(node, "m2", steps[i].ltime, false);
        else
            serf_node_receive_join(node, "m2", steps[i].ltime);
        assert_int_equal(sees(node, "m2"), steps[i].then);
        serf_node_run(node, SECONDS(1));
        assert_int_equal(node->sent_count > 0, steps[i].counts);
    }
    serf_node_free(node);
}

TEST(who_said_that_it_leaves_has_left_and_any_other_has_failed)
{
    struct serf_node *node = among(5);
    serf_node_receive_leave(node, "m2", 5, false);
    serf_node_receive_dead(node, 2, 1, 4);
    serf_node_receive_dead(node, 3, 1, 4);
    assert_int_equal(sees(node, "m2"), STATUS_LEFT);
    assert_int_equal(sees(node, "m3"), STATUS_FAILED);
    assert_string_equal(buffer_text(&node->host->events), "member-leave m2\nmember-failed m3\n");
    serf_node_free(node);
}

TEST(who_has_failed_and_is_then_said_to_leave_has_left)
{
    struct serf_node *node = among(5);
    serf_node_receive_join(node, "m2", 5);
    serf_node_receive_dead(node, 2, 1, 4);
    serf_node_receive_leave(node, "m2", 5, false);
    serf_node_receive_join(node, "m2", 6);
    serf_node_receive_leave(node, "m2", 6, false);
    assert_int_equal(sees(node, "m2"), STATUS_FAILED);
    serf_node_receive_leave(node, "m2", 7, false);
    assert_int_equal(sees(node, "m2"), STATUS_LEFT);
    assert_int_equal(serf_node_count_events(node, "member-leave m2"), 1);
    serf_node_receive_join(node, "m2", 8); /* that alone brings nobody back */
    assert_int_equal(sees(node, "m2"), STATUS_LEFT);
    serf_node_receive_alive(node, 2, 2);
    assert_int_equal(sees(node, "m2"), STATUS_ALIVE);
    assert_int_equal(serf_node_count_events(node, "member-join m2"), 1);
    serf_node_free(node);
}

TEST(who_is_held_leaving_and_yet_lives_is_asked_again)
{
    struct serf_node *node = among(3);
    serf_node_receive_leave(node, "m2", 5, false);
    serf_node_run(node, SECONDS(5));
    node->sent_count = 0;
    serf_node_run(node, SECONDS(60));
    assert_int_equal(serf_node_count_sent(node, SERF_LEAVE, "m2"), 4);
    for (uint32_t i = 0; i < node->sent_count; i++) {
        assert_int_equal(node->sent[i].to, 2);
        assert_int_equal(node->sent[i].ltime, 6 + i); /* above what it may have refuted */
    }
    serf_node_receive_join(node, "m2", 20);
    serf_node_run(node, SECONDS(5));
    node->sent_count = 0;
    serf_node_run(node, SECONDS(60));
    assert_int_equal(node->sent_count, 0);
    serf_node_free(node);
}

/* --- about members that are not known yet --- */

TEST(the_latest_intent_about_a_stranger_counts_when_it_comes)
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
        assert_int_equal(sees(node, "m2"), STATUS_NONE);
        serf_node_receive_alive(node, 2, 1);
        assert_int_equal(sees(node, "m2"), rows[i].then);
        const struct member_table *table = &node->serf->core.table;
        uint32_t member = member_table_find(table, span_text("m2"));
        uint64_t latest = rows[i].ltimes[rows[i].ltimes[1] > rows[i].ltimes[0]];
        assert_int_equal(member_at(table, member)->status_ltime, latest);
        serf_node_free(node);
    }
}

TEST(an_intent_about_a_stranger_is_passed_on_if_it_is_news)
{
    static const uint64_t ltimes[] = {5, 5, 4, 6};
    static const bool is_news[] = {true, false, false, true};
    struct serf_node *node = among(4);
    for (int i = 0; i < 4; i++) {
        node->sent_count = 0;
        serf_node_receive_leave(node, "stranger", ltimes[i], false);
        serf_node_run(node, SECONDS(1));
        assert_int_equal(serf_node_count_sent(node, SERF_LEAVE, "stranger") > 0, is_news[i]);
    }
    serf_node_free(node);
}

TEST(an_intent_about_a_stranger_is_forgotten_after_five_minutes)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_receive_leave(node, "m2", 5, false);
    serf_node_receive_leave(node, "m3", 5, false);
    serf_node_receive_leave(node, "m4", 5, false);
    serf_node_receive_leave(node, "m5", 5, false);
    serf_node_run(node, SECONDS(200));
    serf_node_receive_leave(node, "m4", 6, false);
    serf_node_receive_leave(node, "m5", 5, false); /* no news */
    serf_node_run(node, SECONDS(95));
    serf_node_receive_alive(node, 2, 1);
    assert_int_equal(sees(node, "m2"), STATUS_LEAVING);
    serf_node_run(node, SECONDS(25));
    for (uint32_t member = 3; member <= 5; member++)
        serf_node_receive_alive(node, member, 1);
    assert_int_equal(sees(node, "m3"), STATUS_ALIVE);
    assert_int_equal(sees(node, "m4"), STATUS_LEAVING);
    assert_int_equal(sees(node, "m5"), STATUS_ALIVE);
    serf_node_free(node);
}

/* --- with "prune" --- */

TEST(who_is_gone_is_pruned_immediately)
{
    struct serf_node *node = among(5);
    serf_node_receive_dead(node, 2, 1, 4);
    serf_node_receive_dead(node, 3, 1, 3);
    serf_node_receive_leave(node, "m2", 5, true);
    assert_int_equal(sees(node, "m2"), STATUS_NONE);
    assert_int_equal(serf_node_count_events(node, "member-reap m2"), 1);
    serf_node_receive_leave(node, "m3", 5, false);
    assert_int_equal(sees(node, "m3"), STATUS_LEFT);
    serf_node_receive_leave(node, "m3", 6, true);
    assert_int_equal(sees(node, "m3"), STATUS_NONE);
    serf_node_free(node);
}

TEST(who_lives_is_pruned_when_it_has_had_the_time_to_go)
{
    struct serf_node *node = among(7);
    for (int i = 0; i < 4; i++) {
        static const char *const names[] = {"m2", "m3", "m4", "m1"};
        serf_node_receive_leave(node, names[i], 5, true);
    }
    serf_node_receive_dead(node, 2, 1, 2);
    serf_node_receive_join(node, "m3", 6); /* it stays */
    serf_node_run(node, SECONDS(6) - NANOSECONDS_PER_MS);
    assert_int_equal(sees(node, "m2"), STATUS_LEFT);
    serf_node_run(node, 2 * NANOSECONDS_PER_MS);
    assert_int_equal(sees(node, "m2"), STATUS_NONE);
    assert_int_equal(sees(node, "m3"), STATUS_ALIVE);
    assert_int_equal(sees(node, "m4"), STATUS_LEAVING);
    assert_int_equal(sees(node, "m1"), STATUS_ALIVE);
    serf_node_receive_dead(node, 4, 1, 5); /* noticed late */
    serf_node_run(node, SECONDS(6));
    assert_int_equal(sees(node, "m4"), STATUS_NONE);
    serf_node_free(node);
}

/* --- about the member itself --- */

TEST(who_is_said_to_leave_says_that_it_stays)
{
    struct serf_node *node = among(6);
    serf_node_receive_leave(node, "m1", 20, false);
    assert_int_equal(sees(node, "m1"), STATUS_ALIVE);
    assert_int_equal(serf_node_count_sent(node, SERF_JOIN, "m1"), 5); /* to each directly */
    assert_int_equal(serf_node_last_sent(node, SERF_JOIN)->ltime, 21);
    serf_node_run(node, SECONDS(1) / 2);
    assert_true(serf_node_count_sent(node, SERF_JOIN, "m1") > 5); /* and by gossip */
    assert_int_equal(serf_node_count_sent(node, SERF_LEAVE, NULL), 0);
    serf_node_run(node, SECONDS(1) / 4);
    node->sent_count = 0;
    serf_node_receive_leave(node, "m1", 30, false); /* within a second, gossip is enough */
    assert_int_equal(node->sent_count, 0);
    serf_node_run(node, SECONDS(1));
    assert_int_equal(serf_node_last_sent(node, SERF_JOIN)->ltime, 31);
    serf_node_free(node);
}

TEST(who_leaves_refutes_no_intent)
{
    struct serf_node *node = among(4);
    host_leave(node->network, node->host);
    assert_int_equal(sees(node, "m1"), STATUS_LEAVING);
    assert_int_equal(serf_node_count_sent(node, SERF_LEAVE, "m1"), 3);
    serf_node_receive_leave(node, "m1", 20, true); /* nor does it forget itself */
    serf_node_run(node, SECONDS(10));
    assert_int_equal(serf_node_count_sent(node, SERF_JOIN, NULL), 0);
    assert_int_equal(sees(node, "m1"), STATUS_LEFT);
    serf_node_free(node);
}

TEST(who_was_pruned_and_has_come_back_stays)
{
    struct serf_node *node = among(5);
    serf_node_receive_leave(node, "m2", 5, true); /* it gets the time to go */
    serf_node_receive_dead(node, 2, 1, 2);
    serf_node_receive_leave(node, "m2", 6, true);
    assert_int_equal(sees(node, "m2"), STATUS_NONE);
    serf_node_receive_alive(node, 2, 2);
    serf_node_receive_join(node, "m2", 7);
    serf_node_receive_dead(node, 2, 2, 4);
    serf_node_run(node, SECONDS(10));
    assert_int_equal(sees(node, "m2"), STATUS_FAILED);
    serf_node_free(node);
}

TEST(an_intent_about_a_name_that_no_member_has_is_not_passed_on)
{
    char names[3][300] = {""};
    memset(names[1], 'x', 256);
    memset(names[2], 'x', 255);
    for (int i = 0; i < 3; i++) {
        struct serf_node *node = among(4);
        serf_node_receive_leave(node, names[i], 5, false);
        serf_node_run(node, SECONDS(1));
        assert_int_equal(serf_node_count_sent(node, SERF_LEAVE, NULL) > 0, i == 2);
        serf_node_free(node);
    }
}

TEST(a_leave_from_before_the_last_join_needs_no_refutation)
{
    struct serf_node *node = among(4);
    serf_node_receive_join(node, "m1", 20);
    serf_node_run(node, SECONDS(5));
    node->sent_count = 0;
    serf_node_receive_leave(node, "m1", 10, false);
    serf_node_run(node, SECONDS(1));
    assert_int_equal(node->sent_count, 0);
    serf_node_free(node);
}

TEST(the_leave_of_a_former_life_counts_once)
{
    struct serf_node *node = among(4);
    serf_node_receive_state(node,
                            &(struct remote_state){.clock = 10, .member = "m2", .member_ltime = 8});
    serf_node_receive_leave(node, "m2", 9, false);
    serf_node_receive_dead(node, 2, 1, 2);
    serf_node_receive_alive(node, 2, 2);
    serf_node_receive_leave(node, "m2", 9, false);
    assert_int_equal(sees(node, "m2"), STATUS_ALIVE);
    serf_node_free(node);
}
