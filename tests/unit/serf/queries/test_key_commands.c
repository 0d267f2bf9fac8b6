/* Commands about keys as one member runs them: in which order, when each ends, and what its report
 * says of those that answer (Serf specification, section 6). */
#include "unit_test.h"

#include "keyring.h"
#include "serf_node.h"

#include <stdio.h>

static const char own_key[] = "0123456789abcdef";
#define OWN_KEY_TEXT "MDEyMzQ1Njc4OWFiY2RlZg=="

struct locked {
    struct serf_node *node;
    struct keyring *keyring;
};

/* The member has a key, and yet the test can read what it sends. */
static void set_up(struct locked *locked, uint32_t last)
{
    struct serf_config config = serf_node_config();
    locked->keyring = config.swim.keyring = keyring_new();
    config.swim.verify_incoming = config.swim.verify_outgoing = false;
    assert_int_equal(keyring_add(locked->keyring, span_text(own_key)), KEYRING_OK);
    locked->node = serf_node_new(&config);
    serf_node_add_peers(locked->node, last);
}

static void tear_down(struct locked *locked)
{
    serf_node_free(locked->node);
    keyring_free(locked->keyring);
}

static void command(struct serf_node *node, enum key_operation operation, size_t key_size)
{
    static const uint8_t key[KEY_REQUEST_SIZE_MAX + 1] = {1};
    serf_keys(node->serf, node->network->now, operation, span_make(key, key_size), 0);
    host_drain(node->network, node->host);
}

static void ask(struct serf_node *node, enum key_operation operation, size_t key_size)
{
    command(node, operation, key_size);
    serf_node_run(node, SECONDS(1) / 10); /* the query goes out */
}

static void answers_bytes(struct serf_node *node, const char *from, struct span payload)
{
    const struct sent_serf_message *query = serf_node_last_sent(node, SERF_QUERY);
    struct query_response_message response = {
        .ltime = query->ltime, .id = query->id, .from = span_text(from), .payload = payload};
    serf_node_receive(node, SERF_QUERY_RESPONSE, &query_response_structure, &response);
}

static void answers(struct serf_node *node, const char *from, const struct key_response *response)
{
    struct buffer payload;
    buffer_init(&payload, 4096);
    serf_message_write(&payload, SERF_KEY_RESPONSE, &key_response_structure, response);
    answers_bytes(node, from, buffer_span(&payload));
    buffer_fini(&payload);
}

static void answers_keys(struct serf_node *node, const char *from, uint32_t first, uint32_t count)
{
    struct buffer keys;
    buffer_init(&keys, 4096);
    msgpack_write_array(&keys, count);
    for (uint32_t i = first; i < first + count; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%u", i);
        msgpack_write_raw_text(&keys, key);
    }
    answers(node, from, &(struct key_response){.result = true, .keys = buffer_span(&keys)});
    buffer_fini(&keys);
}

static bool says_that_it_is_encrypted(const struct serf_node *node)
{
    struct serf_stats stats;
    serf_stats(node->serf, &stats);
    return stats.encrypted;
}

static uint32_t commands_begun(const struct serf_node *node)
{
    struct serf_stats stats;
    serf_stats(node->serf, &stats);
    return (uint32_t)stats.query_time - 1; /* each asks one query */
}

static void assert_report(struct serf_node *node, const char *expected)
{
    serf_node_run(node, SECONDS(20));
    assert_string_equal(buffer_text(&node->host->answers), expected);
}

/* --- order --- */

TEST(listings_run_side_by_side_and_a_change_waits_for_them)
{
    struct locked locked;
    set_up(&locked, 2);
    ask(locked.node, KEY_LIST, 0);
    ask(locked.node, KEY_LIST, 0);
    assert_int_equal(commands_begun(locked.node), 2);
    ask(locked.node, KEY_INSTALL, 16);
    assert_int_equal(commands_begun(locked.node), 2);
    ask(locked.node, KEY_LIST, 0); /* it does not overtake the change */
    assert_int_equal(commands_begun(locked.node), 2);
    serf_node_run(locked.node, SECONDS(4)); /* the time for answers of the first two */
    assert_int_equal(commands_begun(locked.node), 3);
    serf_node_run(locked.node, SECONDS(4));
    assert_int_equal(commands_begun(locked.node), 4);
    tear_down(&locked);
}

TEST(a_listing_waits_for_a_change)
{
    struct locked locked;
    set_up(&locked, 2);
    ask(locked.node, KEY_INSTALL, 16);
    ask(locked.node, KEY_LIST, 0);
    assert_int_equal(commands_begun(locked.node), 1);
    answers(locked.node, "m2", &(struct key_response){.result = true});
    serf_node_run(locked.node, SECONDS(1) / 10);
    assert_int_equal(commands_begun(locked.node), 2);
    tear_down(&locked);
}

TEST(no_more_than_64_commands_wait)
{
    struct locked locked;
    set_up(&locked, 2);
    for (int i = 0; i < 64; i++)
        command(locked.node, KEY_INSTALL, 16);
    assert_int_equal(locked.node->host->answers.size, 0);
    command(locked.node, KEY_INSTALL, 16);
    assert_string_equal(buffer_text(&locked.node->host->answers),
                        "keys 65 nodes=0 responses=0 errors=0 error=too many key commands are in "
                        "progress\n");
    tear_down(&locked);
}

TEST(a_key_that_is_far_too_long_is_refused)
{
    struct locked locked;
    set_up(&locked, 2);
    ask(locked.node, KEY_INSTALL, KEY_REQUEST_SIZE_MAX + 1);
    assert_string_equal(buffer_text(&locked.node->host->answers),
                        "keys 1 nodes=0 responses=0 errors=0 error=key size must be 16, 24 or 32 "
                        "bytes\n");
    assert_int_equal(commands_begun(locked.node), 0);
    ask(locked.node, KEY_INSTALL, KEY_REQUEST_SIZE_MAX); /* each member says what it thinks of it */
    assert_int_equal(commands_begun(locked.node), 1);
    tear_down(&locked);
}

TEST(a_command_that_cannot_be_asked_says_why)
{
    struct serf_config config = serf_node_config();
    config.protocol_version = 3; /* without queries */
    struct serf_node *node = serf_node_new(&config);
    serf_node_add_peers(node, 2);
    assert_false(says_that_it_is_encrypted(node));
    command(node, KEY_LIST, 0);
    assert_string_equal(buffer_text(&node->host->answers),
                        "keys 1 nodes=2 responses=0 errors=0 error=Feature not supported\n");
    serf_node_free(node);
}

/* --- the report --- */

TEST(a_listing_tells_how_many_members_have_each_key)
{
    struct locked locked;
    set_up(&locked, 3);
    assert_true(says_that_it_is_encrypted(locked.node));
    ask(locked.node, KEY_LIST, 0);
    answers_keys(locked.node, "m2", 10, 2);
    answers_keys(locked.node, "m3", 1, 1); /* "k1" begins as "k10" does, and is another */
    assert_report(locked.node, "keys 1 nodes=3 responses=3 errors=0 error= " OWN_KEY_TEXT
                               "=1 k10=1 k11=1 k1=1 primary " OWN_KEY_TEXT "=1\n");
    tear_down(&locked);
}

TEST(a_listing_has_no_more_than_1024_keys)
{
    struct locked locked;
    set_up(&locked, 4);
    ask(locked.node, KEY_LIST, 0);
    answers_keys(locked.node, "m2", 0, 400);
    answers_keys(locked.node, "m3", 400, 400);
    answers_keys(locked.node, "m4", 800, 400);
    serf_node_run(locked.node, SECONDS(1));
    /* With the member's own key, the last one that has room is the 1023rd of the others. */
    assert_non_null(strstr(buffer_text(&locked.node->host->answers), " k1022=1 primary"));
    tear_down(&locked);
}

TEST(what_a_member_cannot_do_is_reported_by_its_name)
{
    struct locked locked;
    set_up(&locked, 3);
    ask(locked.node, KEY_INSTALL, 16);
    answers(locked.node, "m2", &(struct key_response){.result = true});
    answers(locked.node, "x", &(struct key_response){.message = span_text("read-only")});
    answers(locked.node, "m3", &(struct key_response){.message = span_text("disk full")});
    assert_report(locked.node, "keys 1 nodes=4 responses=4 errors=2 error=2/4 nodes reported "
                               "failure [x: read-only] [m3: disk full]\n");
    tear_down(&locked);
}

TEST(a_remark_of_a_member_that_did_it_is_no_failure)
{
    struct locked locked;
    set_up(&locked, 2);
    ask(locked.node, KEY_INSTALL, 16);
    answers(locked.node, "m2",
            &(struct key_response){.result = true, .message = span_text("truncated")});
    assert_report(locked.node, "keys 1 nodes=2 responses=2 errors=0 error= [m2: truncated]\n");
    tear_down(&locked);
}

TEST(an_answer_that_is_none_is_a_failure)
{
    static const uint8_t wrong_type[] = {SERF_QUERY, 0x80}, broken[] = {SERF_KEY_RESPONSE, 0x81};
    struct locked locked;
    set_up(&locked, 4);
    ask(locked.node, KEY_INSTALL, 16);
    answers_bytes(locked.node, "m2", span_make(wrong_type, sizeof wrong_type));
    answers_bytes(locked.node, "m3", span_make(broken, sizeof broken));
    answers_bytes(locked.node, "m4", SPAN_EMPTY);
    assert_report(locked.node,
                  "keys 1 nodes=4 responses=4 errors=3 error=3/4 nodes reported failure"
                  " [m2: Invalid key query response type: 4]"
                  " [m3: Failed to decode key query response: malformed response]"
                  " [m4: Invalid key query response type: 0]\n");
    tear_down(&locked);
}

TEST(all_silent_members_are_counted_and_64_of_them_named)
{
    struct locked locked;
    set_up(&locked, 80);
    ask(locked.node, KEY_INSTALL, 16);
    serf_node_run(locked.node, SECONDS(20));
    const char *report = buffer_text(&locked.node->host->answers);
    assert_non_null(strstr(report, "nodes=80 responses=1 errors=0 error=1/80 nodes reported "
                                   "success"));
    uint32_t named = 0;
    while ((report = strstr(report, ": no answer]"))) {
        report++;
        named++;
    }
    assert_int_equal(named, 64);
    tear_down(&locked);
}

/* --- whose answer is awaited --- */

TEST(a_command_ends_when_all_that_live_have_answered)
{
    struct locked locked;
    set_up(&locked, 3);
    ask(locked.node, KEY_INSTALL, 16);
    answers(locked.node, "m2", &(struct key_response){.result = true});
    answers(locked.node, "m9", &(struct key_response){.result = true}); /* not known here */
    serf_node_run(locked.node, SECONDS(1) / 10);
    assert_int_equal(locked.node->host->answers.size, 0);
    answers(locked.node, "m3", &(struct key_response){.result = true});
    serf_node_run(locked.node, SECONDS(1) / 10);
    assert_string_equal(buffer_text(&locked.node->host->answers),
                        "keys 1 nodes=4 responses=4 errors=0 error=\n");
    tear_down(&locked);
}

TEST(a_silent_member_is_missed_unless_it_is_gone_for_good)
{
    struct locked locked;
    set_up(&locked, 9);
    serf_node_receive_dead(locked.node, 2, 1, 9); /* failed before: it is not asked */
    serf_node_run(locked.node, SECONDS(10));
    ask(locked.node, KEY_INSTALL, 16);
    serf_node_receive_dead(locked.node, 3, 1,
                           9); /* failed meanwhile: it may come back without the key */
    serf_node_receive_dead(locked.node, 4, 1, 4); /* left */
    serf_node_receive_leave(locked.node, "m5", 9, false);
    serf_node_receive_dead(locked.node, 5, 1, 9);         /* left, though others had to say so */
    serf_node_receive_leave(locked.node, "m6", 9, false); /* is about to */
    serf_node_receive_alive(locked.node, 10, 1);          /* came meanwhile */
    assert_report(locked.node, "keys 1 nodes=5 responses=1 errors=0 error=1/5 nodes reported "
                               "success [m3: no answer] [m7: no answer] [m8: no answer] "
                               "[m9: no answer]\n");
    tear_down(&locked);
}

TEST(a_member_that_comes_meanwhile_is_asked_about_keys_and_nothing_else)
{
    struct locked locked;
    struct buffer error;
    struct serf_query_parameters load = {.name = span_text("load"), .acknowledge = true};
    set_up(&locked, 8);
    buffer_init(&error, 256);
    ask(locked.node, KEY_INSTALL, 16);
    assert_true(serf_query(locked.node->serf, locked.node->network->now, &load, &error) > 0);
    serf_node_run(locked.node, SECONDS(1) / 100); /* no reminder is due */
    locked.node->sent_count = 0;
    serf_node_receive_alive(locked.node, 9, 1);
    assert_int_equal(serf_node_count_sent(locked.node, SERF_QUERY, "_serf_install-key"), 1);
    assert_int_equal(serf_node_last_sent(locked.node, SERF_QUERY)->to, 9);
    assert_int_equal(serf_node_count_sent(locked.node, SERF_QUERY, "load"), 0);
    buffer_fini(&error);
    tear_down(&locked);
}

TEST(of_two_listings_the_later_one_may_end_first)
{
    struct locked locked;
    set_up(&locked, 2);
    ask(locked.node, KEY_LIST, 0);
    ask(locked.node, KEY_LIST, 0);
    while (serf_node_last_sent(locked.node, SERF_QUERY)->ltime <
           2) /* gossip repeats the first query */
        locked.node->sent_count--;
    answers_keys(locked.node, "m2", 1, 1);
    serf_node_run(locked.node, SECONDS(1) / 10);
    assert_string_equal(buffer_text(&locked.node->host->answers),
                        "keys 2 nodes=2 responses=2 errors=0 error= " OWN_KEY_TEXT
                        "=1 k1=1 primary " OWN_KEY_TEXT "=1\n");
    serf_node_run(locked.node, SECONDS(4));
    assert_non_null(strstr(buffer_text(&locked.node->host->answers), "keys 1 nodes=2"));
    tear_down(&locked);
}
