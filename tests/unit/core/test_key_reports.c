/* Commands about keys as one member runs them: in which order, when each ends, and what its report
 * says of those that answer (Serf specification, section 6). */
#include "unit_test.h"

#include "keyring.h"
#include "lone_serf.h"

#include <stdio.h>

static const char own_key[] = "0123456789abcdef";
#define OWN_KEY_TEXT "MDEyMzQ1Njc4OWFiY2RlZg=="

struct locked {
    struct lone_serf *lone;
    struct keyring *keyring;
};

/* The member has a key, and yet the test can read what it sends. */
static void set_up(struct locked *locked, uint32_t last)
{
    struct serf_config config = lone_serf_config();
    locked->keyring = config.swim.keyring = keyring_new();
    config.swim.verify_incoming = config.swim.verify_outgoing = false;
    assert_int_equal(keyring_add(locked->keyring, span_text(own_key)), KEYRING_OK);
    locked->lone = lone_serf_new(&config);
    lone_serf_meets(locked->lone, last);
}

static void tear_down(struct locked *locked)
{
    lone_serf_free(locked->lone);
    keyring_free(locked->keyring);
}

static void command(struct lone_serf *lone, enum key_operation operation, size_t key_size)
{
    static const uint8_t key[KEY_REQUEST_SIZE_MAX + 1] = {1};
    serf_keys(lone->serf, lone->network->now, operation, span_make(key, key_size), 0);
    host_drain(lone->network, lone->host);
}

static void ask(struct lone_serf *lone, enum key_operation operation, size_t key_size)
{
    command(lone, operation, key_size);
    lone_serf_run(lone, SECONDS(1) / 10); /* the query goes out */
}

static void answers_bytes(struct lone_serf *lone, const char *from, struct span payload)
{
    const struct sent *query = last_sent(lone, SERF_QUERY);
    struct query_response_message response = {
        .ltime = query->ltime, .id = query->id, .from = span_text(from), .payload = payload};
    says(lone, SERF_QUERY_RESPONSE, &query_response_structure, &response);
}

static void answers(struct lone_serf *lone, const char *from, const struct key_response *response)
{
    struct buffer payload;
    buffer_init(&payload, 4096);
    serf_message_write(&payload, SERF_KEY_RESPONSE, &key_response_structure, response);
    answers_bytes(lone, from, buffer_span(&payload));
    buffer_fini(&payload);
}

static void answers_keys(struct lone_serf *lone, const char *from, uint32_t first, uint32_t count)
{
    struct buffer keys;
    buffer_init(&keys, 4096);
    msgpack_write_array(&keys, count);
    for (uint32_t i = first; i < first + count; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%u", i);
        msgpack_write_raw_text(&keys, key);
    }
    answers(lone, from, &(struct key_response){.result = true, .keys = buffer_span(&keys)});
    buffer_fini(&keys);
}

static bool says_that_it_is_encrypted(const struct lone_serf *lone)
{
    struct serf_stats stats;
    serf_stats(lone->serf, &stats);
    return stats.encrypted;
}

static uint32_t commands_begun(const struct lone_serf *lone)
{
    struct serf_stats stats;
    serf_stats(lone->serf, &stats);
    return (uint32_t)stats.query_time - 1; /* each asks one query */
}

static void assert_report(struct lone_serf *lone, const char *expected)
{
    lone_serf_run(lone, SECONDS(20));
    assert_string_equal(buffer_text(&lone->host->answers), expected);
}

/* --- order --- */

TEST(listings_run_side_by_side_and_a_change_waits_for_them)
{
    struct locked locked;
    set_up(&locked, 2);
    ask(locked.lone, KEY_LIST, 0);
    ask(locked.lone, KEY_LIST, 0);
    assert_int_equal(commands_begun(locked.lone), 2);
    ask(locked.lone, KEY_INSTALL, 16);
    assert_int_equal(commands_begun(locked.lone), 2);
    ask(locked.lone, KEY_LIST, 0); /* it does not overtake the change */
    assert_int_equal(commands_begun(locked.lone), 2);
    lone_serf_run(locked.lone, SECONDS(4)); /* the time for answers of the first two */
    assert_int_equal(commands_begun(locked.lone), 3);
    lone_serf_run(locked.lone, SECONDS(4));
    assert_int_equal(commands_begun(locked.lone), 4);
    tear_down(&locked);
}

TEST(a_listing_waits_for_a_change)
{
    struct locked locked;
    set_up(&locked, 2);
    ask(locked.lone, KEY_INSTALL, 16);
    ask(locked.lone, KEY_LIST, 0);
    assert_int_equal(commands_begun(locked.lone), 1);
    answers(locked.lone, "m2", &(struct key_response){.result = true});
    lone_serf_run(locked.lone, SECONDS(1) / 10);
    assert_int_equal(commands_begun(locked.lone), 2);
    tear_down(&locked);
}

TEST(no_more_than_64_commands_wait)
{
    struct locked locked;
    set_up(&locked, 2);
    for (int i = 0; i < 64; i++)
        command(locked.lone, KEY_INSTALL, 16);
    assert_int_equal(locked.lone->host->answers.size, 0);
    command(locked.lone, KEY_INSTALL, 16);
    assert_string_equal(buffer_text(&locked.lone->host->answers),
                        "keys 65 nodes=0 responses=0 errors=0 error=too many key commands are in "
                        "progress\n");
    tear_down(&locked);
}

TEST(a_key_that_is_far_too_long_is_refused)
{
    struct locked locked;
    set_up(&locked, 2);
    ask(locked.lone, KEY_INSTALL, KEY_REQUEST_SIZE_MAX + 1);
    assert_string_equal(buffer_text(&locked.lone->host->answers),
                        "keys 1 nodes=0 responses=0 errors=0 error=key size must be 16, 24 or 32 "
                        "bytes\n");
    assert_int_equal(commands_begun(locked.lone), 0);
    ask(locked.lone, KEY_INSTALL, KEY_REQUEST_SIZE_MAX); /* each member says what it thinks of it */
    assert_int_equal(commands_begun(locked.lone), 1);
    tear_down(&locked);
}

TEST(a_command_that_cannot_be_asked_says_why)
{
    struct serf_config config = lone_serf_config();
    config.protocol_version = 3; /* without queries */
    struct lone_serf *lone = lone_serf_new(&config);
    lone_serf_meets(lone, 2);
    assert_false(says_that_it_is_encrypted(lone));
    command(lone, KEY_LIST, 0);
    assert_string_equal(buffer_text(&lone->host->answers),
                        "keys 1 nodes=2 responses=0 errors=0 error=Feature not supported\n");
    lone_serf_free(lone);
}

/* --- the report --- */

TEST(a_listing_tells_how_many_members_have_each_key)
{
    struct locked locked;
    set_up(&locked, 3);
    assert_true(says_that_it_is_encrypted(locked.lone));
    ask(locked.lone, KEY_LIST, 0);
    answers_keys(locked.lone, "m2", 10, 2);
    answers_keys(locked.lone, "m3", 1, 1); /* "k1" begins as "k10" does, and is another */
    assert_report(locked.lone, "keys 1 nodes=3 responses=3 errors=0 error= " OWN_KEY_TEXT
                               "=1 k10=1 k11=1 k1=1 primary " OWN_KEY_TEXT "=1\n");
    tear_down(&locked);
}

TEST(a_listing_has_no_more_than_1024_keys)
{
    struct locked locked;
    set_up(&locked, 4);
    ask(locked.lone, KEY_LIST, 0);
    answers_keys(locked.lone, "m2", 0, 400);
    answers_keys(locked.lone, "m3", 400, 400);
    answers_keys(locked.lone, "m4", 800, 400);
    lone_serf_run(locked.lone, SECONDS(1));
    /* With the member's own key, the last one that has room is the 1023rd of the others. */
    assert_non_null(strstr(buffer_text(&locked.lone->host->answers), " k1022=1 primary"));
    tear_down(&locked);
}

TEST(what_a_member_cannot_do_is_reported_by_its_name)
{
    struct locked locked;
    set_up(&locked, 3);
    ask(locked.lone, KEY_INSTALL, 16);
    answers(locked.lone, "m2", &(struct key_response){.result = true});
    answers(locked.lone, "x", &(struct key_response){.message = span_text("read-only")});
    answers(locked.lone, "m3", &(struct key_response){.message = span_text("disk full")});
    assert_report(locked.lone, "keys 1 nodes=4 responses=4 errors=2 error=2/4 nodes reported "
                               "failure [x: read-only] [m3: disk full]\n");
    tear_down(&locked);
}

TEST(a_remark_of_a_member_that_did_it_is_no_failure)
{
    struct locked locked;
    set_up(&locked, 2);
    ask(locked.lone, KEY_INSTALL, 16);
    answers(locked.lone, "m2",
            &(struct key_response){.result = true, .message = span_text("truncated")});
    assert_report(locked.lone, "keys 1 nodes=2 responses=2 errors=0 error= [m2: truncated]\n");
    tear_down(&locked);
}

TEST(an_answer_that_is_none_is_a_failure)
{
    static const uint8_t wrong_type[] = {SERF_QUERY, 0x80}, broken[] = {SERF_KEY_RESPONSE, 0x81};
    struct locked locked;
    set_up(&locked, 4);
    ask(locked.lone, KEY_INSTALL, 16);
    answers_bytes(locked.lone, "m2", span_make(wrong_type, sizeof wrong_type));
    answers_bytes(locked.lone, "m3", span_make(broken, sizeof broken));
    answers_bytes(locked.lone, "m4", SPAN_EMPTY);
    assert_report(locked.lone,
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
    ask(locked.lone, KEY_INSTALL, 16);
    lone_serf_run(locked.lone, SECONDS(20));
    const char *report = buffer_text(&locked.lone->host->answers);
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
    ask(locked.lone, KEY_INSTALL, 16);
    answers(locked.lone, "m2", &(struct key_response){.result = true});
    answers(locked.lone, "m9", &(struct key_response){.result = true}); /* not known here */
    lone_serf_run(locked.lone, SECONDS(1) / 10);
    assert_int_equal(locked.lone->host->answers.size, 0);
    answers(locked.lone, "m3", &(struct key_response){.result = true});
    lone_serf_run(locked.lone, SECONDS(1) / 10);
    assert_string_equal(buffer_text(&locked.lone->host->answers),
                        "keys 1 nodes=4 responses=4 errors=0 error=\n");
    tear_down(&locked);
}

TEST(a_silent_member_is_missed_unless_it_is_gone_for_good)
{
    struct locked locked;
    set_up(&locked, 9);
    says_dead(locked.lone, 2, 1, 9); /* failed before: it is not asked */
    lone_serf_run(locked.lone, SECONDS(10));
    ask(locked.lone, KEY_INSTALL, 16);
    says_dead(locked.lone, 3, 1, 9); /* failed meanwhile: it may come back without the key */
    says_dead(locked.lone, 4, 1, 4); /* left */
    says_leave(locked.lone, "m5", 9, false);
    says_dead(locked.lone, 5, 1, 9);         /* left, though others had to say so */
    says_leave(locked.lone, "m6", 9, false); /* is about to */
    says_alive(locked.lone, 10, 1);          /* came meanwhile */
    assert_report(locked.lone, "keys 1 nodes=5 responses=1 errors=0 error=1/5 nodes reported "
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
    ask(locked.lone, KEY_INSTALL, 16);
    assert_true(serf_query(locked.lone->serf, locked.lone->network->now, &load, &error) > 0);
    lone_serf_run(locked.lone, SECONDS(1) / 100); /* no reminder is due */
    locked.lone->sent_count = 0;
    says_alive(locked.lone, 9, 1);
    assert_int_equal(sent_times(locked.lone, SERF_QUERY, "_serf_install-key"), 1);
    assert_int_equal(last_sent(locked.lone, SERF_QUERY)->to, 9);
    assert_int_equal(sent_times(locked.lone, SERF_QUERY, "load"), 0);
    buffer_fini(&error);
    tear_down(&locked);
}

TEST(of_two_listings_the_later_one_may_end_first)
{
    struct locked locked;
    set_up(&locked, 2);
    ask(locked.lone, KEY_LIST, 0);
    ask(locked.lone, KEY_LIST, 0);
    while (last_sent(locked.lone, SERF_QUERY)->ltime < 2) /* gossip repeats the first query */
        locked.lone->sent_count--;
    answers_keys(locked.lone, "m2", 1, 1);
    lone_serf_run(locked.lone, SECONDS(1) / 10);
    assert_string_equal(buffer_text(&locked.lone->host->answers),
                        "keys 2 nodes=2 responses=2 errors=0 error= " OWN_KEY_TEXT
                        "=1 k1=1 primary " OWN_KEY_TEXT "=1\n");
    lone_serf_run(locked.lone, SECONDS(4));
    assert_non_null(strstr(buffer_text(&locked.lone->host->answers), "keys 1 nodes=2"));
    tear_down(&locked);
}
