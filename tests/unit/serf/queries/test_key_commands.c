/* Tests key commands on the member that runs them: their order, when each completes, and the report
 * on the responses (Serf specification, section 6). */
#include "unit_test.h"

#include "keyring.h"
#include "serf_node.h"

#include <stdio.h>

static const char own_key[] = "0123456789abcdef";
#define OWN_KEY_TEXT "MDEyMzQ1Njc4OWFiY2RlZg=="

struct fixture {
    struct serf_node *node;
    struct keyring *keyring;
};

/* The node has a keyring but sends plaintext, so that the test can read its messages. */
static void set_up(struct fixture *fixture, uint32_t last)
{
    struct serf_config config = serf_node_config();
    fixture->keyring = config.swim.keyring = keyring_new();
    config.swim.verify_incoming = config.swim.verify_outgoing = false;
    assert_int_equal(keyring_add(fixture->keyring, span_text(own_key)), KEYRING_OK);
    fixture->node = serf_node_new(&config);
    serf_node_add_peers(fixture->node, last);
}

static void tear_down(struct fixture *fixture)
{
    serf_node_free(fixture->node);
    keyring_free(fixture->keyring);
}

static void command(struct serf_node *node, enum key_operation operation, size_t key_size)
{
    static const uint8_t key[KEY_REQUEST_SIZE_MAX + 1] = {1};
    serf_keys(node->serf, node->network->now, operation, span_make(key, key_size), 0);
    host_drain(node->network, node->host);
}

static void run_command(struct serf_node *node, enum key_operation operation, size_t key_size)
{
    command(node, operation, key_size);
    serf_node_run(node, SECONDS(1) / 10); /* The query is sent. */
}

static void receive_response_bytes(struct serf_node *node, const char *from, struct span payload)
{
    const struct sent_serf_message *query = serf_node_last_sent(node, SERF_QUERY);
    struct query_response_message response = {
        .ltime = query->ltime, .id = query->id, .from = span_text(from), .payload = payload};
    serf_node_receive(node, SERF_QUERY_RESPONSE, &query_response_structure, &response);
}

static void receive_response(struct serf_node *node, const char *from,
                             const struct key_response *response)
{
    struct buffer payload;
    buffer_init(&payload, 4096);
    serf_message_write(&payload, SERF_KEY_RESPONSE, &key_response_structure, response);
    receive_response_bytes(node, from, buffer_span(&payload));
    buffer_fini(&payload);
}

static void receive_key_list(struct serf_node *node, const char *from, uint32_t first,
                             uint32_t count)
{
    struct buffer keys;
    buffer_init(&keys, 4096);
    msgpack_write_array(&keys, count);
    for (uint32_t i = first; i < first + count; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%u", i);
        msgpack_write_raw_text(&keys, key);
    }
    receive_response(node, from,
                     &(struct key_response){.result = true, .keys = buffer_span(&keys)});
    buffer_fini(&keys);
}

static bool reports_encrypted(const struct serf_node *node)
{
    struct serf_stats stats;
    serf_stats(node->serf, &stats);
    return stats.encrypted;
}

static uint32_t commands_started(const struct serf_node *node)
{
    struct serf_stats stats;
    serf_stats(node->serf, &stats);
    return (uint32_t)stats.query_time - 1; /* Each command sends one query. */
}

static void assert_report(struct serf_node *node, const char *expected)
{
    serf_node_run(node, SECONDS(20));
    assert_string_equal(buffer_text(&node->host->answers), expected);
}

/* --- order --- */

TEST(list_commands_run_concurrently_and_a_change_waits_for_them)
{
    struct fixture fixture;
    set_up(&fixture, 2);
    run_command(fixture.node, KEY_LIST, 0);
    run_command(fixture.node, KEY_LIST, 0);
    assert_int_equal(commands_started(fixture.node), 2);
    run_command(fixture.node, KEY_INSTALL, 16);
    assert_int_equal(commands_started(fixture.node), 2);
    run_command(fixture.node, KEY_LIST, 0); /* must not overtake the change */
    assert_int_equal(commands_started(fixture.node), 2);
    serf_node_run(fixture.node, SECONDS(4)); /* The first two time out. */
    assert_int_equal(commands_started(fixture.node), 3);
    serf_node_run(fixture.node, SECONDS(4));
    assert_int_equal(commands_started(fixture.node), 4);
    tear_down(&fixture);
}

TEST(list_command_waits_for_a_change)
{
    struct fixture fixture;
    set_up(&fixture, 2);
    run_command(fixture.node, KEY_INSTALL, 16);
    run_command(fixture.node, KEY_LIST, 0);
    assert_int_equal(commands_started(fixture.node), 1);
    receive_response(fixture.node, "m2", &(struct key_response){.result = true});
    serf_node_run(fixture.node, SECONDS(1) / 10);
    assert_int_equal(commands_started(fixture.node), 2);
    tear_down(&fixture);
}

TEST(at_most_64_key_commands_are_pending)
{
    struct fixture fixture;
    set_up(&fixture, 2);
    for (int i = 0; i < 64; i++)
        command(fixture.node, KEY_INSTALL, 16);
    assert_int_equal(fixture.node->host->answers.size, 0);
    command(fixture.node, KEY_INSTALL, 16);
    assert_string_equal(buffer_text(&fixture.node->host->answers),
                        "keys 65 nodes=0 responses=0 errors=0 error=too many key commands are in "
                        "progress\n");
    tear_down(&fixture);
}

TEST(oversized_key_is_rejected_locally)
{
    struct fixture fixture;
    set_up(&fixture, 2);
    run_command(fixture.node, KEY_INSTALL, KEY_REQUEST_SIZE_MAX + 1);
    assert_string_equal(buffer_text(&fixture.node->host->answers),
                        "keys 1 nodes=0 responses=0 errors=0 error=key size must be 16, 24 or 32 "
                        "bytes\n");
    assert_int_equal(commands_started(fixture.node), 0);
    /* This one is left for each member to validate. */
    run_command(fixture.node, KEY_INSTALL, KEY_REQUEST_SIZE_MAX);
    assert_int_equal(commands_started(fixture.node), 1);
    tear_down(&fixture);
}

TEST(command_that_cannot_send_its_query_reports_the_reason)
{
    struct serf_config config = serf_node_config();
    config.protocol_version = 3; /* has no queries */
    struct serf_node *node = serf_node_new(&config);
    serf_node_add_peers(node, 2);
    assert_false(reports_encrypted(node));
    command(node, KEY_LIST, 0);
    assert_string_equal(buffer_text(&node->host->answers),
                        "keys 1 nodes=2 responses=0 errors=0 error=Feature not supported\n");
    serf_node_free(node);
}

/* --- the report --- */

TEST(list_report_counts_the_members_that_have_each_key)
{
    struct fixture fixture;
    set_up(&fixture, 3);
    assert_true(reports_encrypted(fixture.node));
    run_command(fixture.node, KEY_LIST, 0);
    receive_key_list(fixture.node, "m2", 10, 2);
    /* "k1" is a prefix of "k10", but a different key. */
    receive_key_list(fixture.node, "m3", 1, 1);
    assert_report(fixture.node, "keys 1 nodes=3 responses=3 errors=0 error= " OWN_KEY_TEXT
                                "=1 k10=1 k11=1 k1=1 primary " OWN_KEY_TEXT "=1\n");
    tear_down(&fixture);
}

TEST(list_report_has_at_most_1024_keys)
{
    struct fixture fixture;
    set_up(&fixture, 4);
    run_command(fixture.node, KEY_LIST, 0);
    receive_key_list(fixture.node, "m2", 0, 400);
    receive_key_list(fixture.node, "m3", 400, 400);
    receive_key_list(fixture.node, "m4", 800, 400);
    serf_node_run(fixture.node, SECONDS(1));
    /* The node's own key takes one slot, so the last key that fits is the 1023rd of the others. */
    assert_non_null(strstr(buffer_text(&fixture.node->host->answers), " k1022=1 primary"));
    tear_down(&fixture);
}

TEST(failures_are_reported_by_member_name)
{
    struct fixture fixture;
    set_up(&fixture, 3);
    run_command(fixture.node, KEY_INSTALL, 16);
    receive_response(fixture.node, "m2", &(struct key_response){.result = true});
    receive_response(fixture.node, "x", &(struct key_response){.message = span_text("read-only")});
    receive_response(fixture.node, "m3", &(struct key_response){.message = span_text("disk full")});
    assert_report(fixture.node, "keys 1 nodes=4 responses=4 errors=2 error=2/4 nodes reported "
                                "failure [x: read-only] [m3: disk full]\n");
    tear_down(&fixture);
}

TEST(successful_response_with_a_message_is_not_a_failure)
{
    struct fixture fixture;
    set_up(&fixture, 2);
    run_command(fixture.node, KEY_INSTALL, 16);
    receive_response(fixture.node, "m2",
                     &(struct key_response){.result = true, .message = span_text("truncated")});
    assert_report(fixture.node, "keys 1 nodes=2 responses=2 errors=0 error= [m2: truncated]\n");
    tear_down(&fixture);
}

TEST(malformed_response_is_a_failure)
{
    static const uint8_t wrong_type[] = {SERF_QUERY, 0x80}, broken[] = {SERF_KEY_RESPONSE, 0x81};
    struct fixture fixture;
    set_up(&fixture, 4);
    run_command(fixture.node, KEY_INSTALL, 16);
    receive_response_bytes(fixture.node, "m2", span_make(wrong_type, sizeof wrong_type));
    receive_response_bytes(fixture.node, "m3", span_make(broken, sizeof broken));
    receive_response_bytes(fixture.node, "m4", SPAN_EMPTY);
    assert_report(fixture.node,
                  "keys 1 nodes=4 responses=4 errors=3 error=3/4 nodes reported failure"
                  " [m2: Invalid key query response type: 4]"
                  " [m3: Failed to decode key query response: malformed response]"
                  " [m4: Invalid key query response type: 0]\n");
    tear_down(&fixture);
}

TEST(all_unresponsive_members_are_counted_and_64_are_named)
{
    struct fixture fixture;
    set_up(&fixture, 80);
    run_command(fixture.node, KEY_INSTALL, 16);
    serf_node_run(fixture.node, SECONDS(20));
    const char *report = buffer_text(&fixture.node->host->answers);
    assert_non_null(strstr(report, "nodes=80 responses=1 errors=0 error=1/80 nodes reported "
                                   "success"));
    uint32_t named = 0;
    while ((report = strstr(report, ": no answer]"))) {
        report++;
        named++;
    }
    assert_int_equal(named, 64);
    tear_down(&fixture);
}

/* --- pending responders --- */

TEST(command_completes_when_all_live_members_have_responded)
{
    struct fixture fixture;
    set_up(&fixture, 3);
    run_command(fixture.node, KEY_INSTALL, 16);
    receive_response(fixture.node, "m2", &(struct key_response){.result = true});
    /* An unknown member. */
    receive_response(fixture.node, "m9", &(struct key_response){.result = true});
    serf_node_run(fixture.node, SECONDS(1) / 10);
    assert_int_equal(fixture.node->host->answers.size, 0);
    receive_response(fixture.node, "m3", &(struct key_response){.result = true});
    serf_node_run(fixture.node, SECONDS(1) / 10);
    assert_string_equal(buffer_text(&fixture.node->host->answers),
                        "keys 1 nodes=4 responses=4 errors=0 error=\n");
    tear_down(&fixture);
}

TEST(unresponsive_member_is_reported_unless_it_left)
{
    struct fixture fixture;
    set_up(&fixture, 9);
    serf_node_receive_dead(fixture.node, 2, 1, 9); /* failed before the command, so not expected */
    serf_node_run(fixture.node, SECONDS(10));
    run_command(fixture.node, KEY_INSTALL, 16);
    /* Failed during it, and may return without the key. */
    serf_node_receive_dead(fixture.node, 3, 1, 9);
    serf_node_receive_dead(fixture.node, 4, 1, 4); /* left */
    serf_node_receive_leave(fixture.node, "m5", 9, false);
    /* Left, although another member reported the death. */
    serf_node_receive_dead(fixture.node, 5, 1, 9);
    serf_node_receive_leave(fixture.node, "m6", 9, false); /* leaving */
    serf_node_receive_alive(fixture.node, 10, 1);          /* joined during the command */
    assert_report(fixture.node, "keys 1 nodes=5 responses=1 errors=0 error=1/5 nodes reported "
                                "success [m3: no answer] [m7: no answer] [m8: no answer] "
                                "[m9: no answer]\n");
    tear_down(&fixture);
}

TEST(new_member_is_sent_pending_key_queries_but_no_other_queries)
{
    struct fixture fixture;
    struct buffer error;
    struct serf_query_parameters load = {.name = span_text("load"), .acknowledge = true};
    set_up(&fixture, 8);
    buffer_init(&error, 256);
    run_command(fixture.node, KEY_INSTALL, 16);
    assert_true(serf_query(fixture.node->serf, fixture.node->network->now, &load, &error) > 0);
    serf_node_run(fixture.node, SECONDS(1) / 100); /* No retry is due yet. */
    fixture.node->sent_count = 0;
    serf_node_receive_alive(fixture.node, 9, 1);
    assert_int_equal(serf_node_count_sent(fixture.node, SERF_QUERY, "_serf_install-key"), 1);
    assert_int_equal(serf_node_last_sent(fixture.node, SERF_QUERY)->to, 9);
    assert_int_equal(serf_node_count_sent(fixture.node, SERF_QUERY, "load"), 0);
    buffer_fini(&error);
    tear_down(&fixture);
}

TEST(list_commands_may_complete_out_of_order)
{
    struct fixture fixture;
    set_up(&fixture, 2);
    run_command(fixture.node, KEY_LIST, 0);
    run_command(fixture.node, KEY_LIST, 0);
    /* Skips retransmissions of the first query. */
    while (serf_node_last_sent(fixture.node, SERF_QUERY)->ltime < 2)
        fixture.node->sent_count--;
    receive_key_list(fixture.node, "m2", 1, 1);
    serf_node_run(fixture.node, SECONDS(1) / 10);
    assert_string_equal(buffer_text(&fixture.node->host->answers),
                        "keys 2 nodes=2 responses=2 errors=0 error= " OWN_KEY_TEXT
                        "=1 k1=1 primary " OWN_KEY_TEXT "=1\n");
    serf_node_run(fixture.node, SECONDS(4));
    assert_non_null(strstr(buffer_text(&fixture.node->host->answers), "keys 1 nodes=2"));
    tear_down(&fixture);
}
