/* The Serf layer's part of a state exchange: what a member says of itself and the others, and what
 * it makes of what it is told (Serf specification, 9). The Lamport times in it are the subject of
 * test_lamport_times.c. */
#include "unit_test.h"

#include "serf_node.h"

#include <stdio.h>

/* --- what it says --- */

static bool has_name(struct span list, const char *name)
{
    struct msgpack_reader reader = msgpack_reader_of(list);
    struct span found;
    uint32_t count;
    bool has = false;
    assert_int_equal(msgpack_read_array(&reader, &count), MSGPACK_OK);
    for (; count > 0; count--) {
        assert_int_equal(msgpack_read_bytes(&reader, &found), MSGPACK_OK);
        has |= span_equal_text(found, name);
    }
    return has;
}

/* UINT64_MAX: the name is not in the map. */
static uint64_t time_of(struct span map, const char *name)
{
    struct msgpack_reader reader = msgpack_reader_of(map);
    struct span found;
    uint32_t count;
    uint64_t time, of_name = UINT64_MAX;
    assert_int_equal(msgpack_read_map(&reader, &count), MSGPACK_OK);
    for (; count > 0; count--) {
        assert_int_equal(msgpack_read_bytes(&reader, &found), MSGPACK_OK);
        assert_int_equal(msgpack_read_unsigned(&reader, UINT64_MAX, &time), MSGPACK_OK);
        if (span_equal_text(found, name))
            of_name = time;
    }
    return of_name;
}

TEST(a_state_has_the_clocks_the_last_intents_and_who_left)
{
    struct serf_node *node = serf_node_new(NULL);
    struct serf_push_pull told;
    struct buffer bytes;
    buffer_init(&bytes, 65536);
    serf_node_add_peers(node, 6);
    serf_node_receive_join(node, "m6", 11);
    serf_node_receive_dead(node, 3, 1, 6); /* failed */
    serf_node_receive_leave(node, "m4", 12, false);
    serf_node_receive_dead(node, 4, 1, 4); /* left */
    serf_node_receive_leave(node, "m5", 13, false);
    serf_node_receive_leave(node, "stranger", 14, false);
    serf_node_receive_dead(node, 2, 1, 3);
    serf_node_receive_leave(node, "m2", 14,
                            true); /* pruned: only the membership layer remembers it */
    serf_node_receive_event(node, "e", "", 20);
    write_local_state(node->serf, false, &bytes);
    assert_int_equal(bytes.data[0], SERF_PUSH_PULL);
    assert_true(message_read(span_from(buffer_span(&bytes), 1), &serf_push_pull_structure, &told));
    assert_int_equal(told.ltime, 15);
    assert_int_equal(told.event_ltime, 21);
    assert_int_equal(told.query_ltime, 1);
    assert_int_equal(time_of(told.status_ltimes, "m1"), 1); /* itself: it is there */
    assert_int_equal(time_of(told.status_ltimes, "m6"), 11);
    assert_int_equal(time_of(told.status_ltimes, "m3"), 0);
    assert_int_equal(time_of(told.status_ltimes, "m4"), 12);
    assert_int_equal(time_of(told.status_ltimes, "m5"), UINT64_MAX); /* it may yet refute that */
    assert_int_equal(time_of(told.status_ltimes, "m2"), UINT64_MAX);
    assert_int_equal(time_of(told.status_ltimes, "stranger"), UINT64_MAX);
    assert_false(has_name(told.left_members, "m3"));
    assert_true(has_name(told.left_members, "m4"));
    assert_false(has_name(told.left_members, "m5"));
    assert_false(has_name(told.left_members, "m2"));
    buffer_fini(&bytes);
    serf_node_free(node);
}

/* A member of Serf would report those as too old. */
TEST(events_of_the_last_minute_are_told_if_all_members_are_in_the_circle)
{
    for (int in_circle = 0; in_circle < 2; in_circle++) {
        struct serf_node *node = serf_node_new(NULL);
        struct serf_push_pull told;
        struct buffer bytes;
        uint32_t count;
        buffer_init(&bytes, 65536);
        node->peers_in_overlay = true;
        serf_node_add_peers(node, 6);
        node->peers_in_overlay = in_circle;
        serf_node_receive_alive(node, 7, 1);
        for (uint64_t ltime = 1; ltime <= 600; ltime++)
            serf_node_receive_event(node, "e", "", ltime);
        write_local_state(node->serf, false, &bytes);
        assert_true(
            message_read(span_from(buffer_span(&bytes), 1), &serf_push_pull_structure, &told));
        struct msgpack_reader reader = msgpack_reader_of(told.events);
        assert_int_equal(msgpack_read_array(&reader, &count), MSGPACK_OK);
        assert_int_equal(count, in_circle ? 600 : 512);
        buffer_fini(&bytes);
        serf_node_free(node);
    }
}

/* --- what it is told --- */

TEST(clocks_of_zero_teach_nothing)
{
    struct serf_node *node = serf_node_new(NULL);
    struct serf_stats stats;
    serf_node_add_peers(node, 2);
    serf_node_receive_state(node, &(struct remote_state){.member = "m2", .member_ltime = 0});
    serf_stats(node->serf, &stats);
    assert_int_equal(stats.member_time, 1);
    assert_int_equal(stats.event_time, 1);
    assert_int_equal(stats.query_time, 1);
    serf_node_free(node);
}

/* The agent subtracts its own time of day from it. */
TEST(a_time_of_day_that_no_clock_shows_is_ignored)
{
    struct serf_node *node = serf_node_new(NULL);
    struct buffer told;
    buffer_init(&told, 256);
    for (int plausible = 0; plausible < 2; plausible++) {
        buffer_reset(&told);
        buffer_append_u8(&told, SERF_PUSH_PULL);
        msgpack_write_map(&told, 1);
        msgpack_write_raw_text(&told, "Time");
        msgpack_write_unsigned(&told, plausible ? UINT32_MAX : UINT64_C(1) << 63);
        serf_node_receive_encoded_state(node, buffer_span(&told), false);
        assert_int_equal(serf_metrics(node->serf)->peer_clocks[0].at > 0, plausible);
    }
    buffer_fini(&told);
    serf_node_free(node);
}

/* Of an earlier instance, or of an intent to leave that others sent about it. */
/* Serf lists one that is said to leave by the time of that, as if it were a join. */
TEST(a_state_hides_no_intent_that_the_member_has_yet_to_refute)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, 3);
    serf_node_receive_state(
        node, &(struct remote_state){.clock = 51, .member = "m1", .member_ltime = 50});
    serf_node_receive_leave(node, "m1", 50, false);
    serf_node_run(node, SECONDS(2));
    assert_string_equal(serf_node_last_sent(node, SERF_JOIN)->name, "m1");
    assert_int_equal(serf_node_last_sent(node, SERF_JOIN)->ltime, 51);
    serf_node_free(node);
}

TEST(all_that_left_have_left_however_many)
{
    enum { LAST = 90 };
    struct serf_node *node = serf_node_new(NULL);
    struct buffer told;
    char name[16];
    buffer_init(&told, 65536);
    serf_node_add_peers(node, LAST + 1);
    buffer_append_u8(&told, SERF_PUSH_PULL);
    msgpack_write_map(&told, 2);
    msgpack_write_raw_text(&told, "LeftMembers");
    msgpack_write_array(&told, LAST);
    for (uint32_t member = 2; member <= LAST; member++) {
        snprintf(name, sizeof name, "m%u", member);
        msgpack_write_raw_text(&told, name);
    }
    msgpack_write_raw_text(&told, "m2"); /* twice */
    msgpack_write_raw_text(&told, "StatusLTimes");
    msgpack_write_map(&told, LAST);
    for (uint32_t member = LAST + 1; member >= 2; member--) {
        snprintf(name, sizeof name, "m%u", member);
        msgpack_write_raw_text(&told, name);
        msgpack_write_unsigned(&told, member);
    }
    serf_node_receive_encoded_state(node, buffer_span(&told), false);
    assert_int_equal(host_count(node->host, STATUS_LEAVING), LAST - 1);
    serf_node_receive_join(node, "m50", 51); /* one after what the state says */
    assert_int_equal(host_sees(node->host, "m50"), STATUS_LEAVING);
    serf_node_receive_join(node, "m50", 52);
    assert_int_equal(host_sees(node->host, "m50"), STATUS_ALIVE);
    buffer_fini(&told);
    serf_node_free(node);
}

#define STATE(text) (text), sizeof(text) - 1

TEST(a_state_with_any_malformed_part_changes_nothing)
{
    static const struct {
        const char *bytes;
        size_t size;
        bool good;
    } rows[] = {
        {STATE("\x02\x83\xa5LTime\x09\xabLeftMembers\x91\xa2m2\xa6"
               "Events\x91\x82\xa6"
               "Events\x91\x82\xa4Name\xa1"
               "e\xa7Payload\xc0\xa5LTime\x03"),
         true},
        {STATE("\x02\x81\xa5LTime\x09"), true},
        {STATE("\x03\x81\xa5LTime\x09"), false},
        {STATE("\x02\x82\xa5LTime\x09\xabLeftMembers\x05"), false},
        {STATE("\x02\x82\xa5LTime\x09\xabLeftMembers\x92\xa2m2\x05"), false},
        {STATE("\x02\x82\xa5LTime\x09\xacStatusLTimes\x05"), false},
        {STATE("\x02\x82\xa5LTime\x09\xacStatusLTimes\x82\xa2m2\x05\x05\x05"), false},
        {STATE("\x02\x82\xa5LTime\x09\xacStatusLTimes\x81\xa2m2\xa1x"), false},
        {STATE("\x02\x82\xa5LTime\x09\xa6"
               "Events\x05"),
         false},
        {STATE("\x02\x82\xa5LTime\x09\xa6"
               "Events\x91\x05"),
         false},
        {STATE("\x02\x82\xa5LTime\x09\xa6"
               "Events\x91\x81\xa6"
               "Events\x05"),
         false},
        {STATE("\x02\x82\xa5LTime\x09\xa6"
               "Events\x91\x81\xa6"
               "Events\x91\x05"),
         false},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct serf_node *node = serf_node_new(NULL);
        struct serf_stats stats;
        serf_node_add_peers(node, 3);
        serf_node_receive_encoded_state(node, span_make(rows[i].bytes, rows[i].size), false);
        serf_stats(node->serf, &stats);
        assert_int_equal(stats.member_time, rows[i].good ? 9 : 1);
        assert_int_equal(host_sees(node->host, "m2"), i == 0 ? STATUS_LEAVING : STATUS_ALIVE);
        assert_int_equal(serf_node_count_events(node, "user e "), i == 0);
        assert_int_equal(host_logged(node->host, "serf: Failed to decode remote state") ||
                             host_logged(node->host, "serf: Remote state has bad type prefix: 3"),
                         !rows[i].good);
        serf_node_free(node);
    }
}
