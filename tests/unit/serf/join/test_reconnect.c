/* Whom a member asks after a restart, in which order, and when it stops: it is alone, and the test
 * answers for all that it remembers (Serf specification, 8.3). */
#include "unit_test.h"

#include "message.h"
#include "packet.h"
#include "serf_message.h"
#include "snapshot.h"
#include "virtual_network.h"

#include <stdio.h>
#include <stdlib.h>

/* The snapshot has m2 to m5 alive, and m6 to m9 failed. */
enum { FIRST = 2, FIRST_FAILED = 6, LAST = 9, REMEMBERED = LAST - FIRST + 1, ASKED_MAX = 256 };

static const uint64_t spacing = SECONDS(1) / 10;

struct asked {
    uint64_t at;
    uint32_t member, sequence;
};

struct search {
    struct network *network;
    struct host *host;
    struct random random;
    struct wire_codec codec;
    struct asked asked[ASKED_MAX]; /* without the repetitions of a ping */
    uint32_t count;
    uint32_t joined[ASKED_MAX]; /* whom it tried to join */
    uint32_t join_count;
};

static void note_ping(void *context, const struct host *from, const struct effect *effect)
{
    struct search *search = context;
    struct packet_reader reader;
    struct packet_problem problem = packet_open(&reader, &search->codec, effect->packet.datagram);
    struct span message;
    struct ping_message ping;
    assert_int_equal(problem.error, PACKET_OK);
    while (from == search->host && packet_next(&reader, &message, &problem)) {
        if (message.data[0] != MESSAGE_PING)
            continue;
        assert_true(message_read(span_from(message, 1), &ping_structure, &ping));
        bool again = false;
        for (uint32_t i = 0; i < search->count; i++)
            again |= search->asked[i].sequence == ping.sequence;
        if (again)
            continue;
        assert_true(search->count < ASKED_MAX);
        search->asked[search->count++] =
            (struct asked){search->network->now, effect->packet.to.address[3], ping.sequence};
    }
}

static void note_join(void *context, const struct host *from, const struct endpoint *to)
{
    struct search *search = context;
    if (from != search->host)
        return;
    assert_true(search->join_count < ASKED_MAX);
    search->joined[search->join_count++] = to->address[3];
}

static void write_peers(struct host *host, uint64_t failed_at)
{
    for (uint32_t member = FIRST; member <= LAST; member++) {
        char name[16], address[16];
        struct endpoint endpoint;
        snprintf(name, sizeof name, "m%u", member);
        snprintf(address, sizeof address, "10.0.0.%u", member);
        endpoint_from_text(&endpoint, address, 7946);
        if (member < FIRST_FAILED)
            snapshot_write_peer(&host->snapshot, span_text(name), &endpoint, 0);
        else
            snapshot_write_peer(&host->snapshot, span_text(name), &endpoint, failed_at);
    }
}

static struct search *restarted(uint64_t seed)
{
    static const uint8_t key[RANDOM_SEED_SIZE] = {1};
    struct search *search = calloc(1, sizeof *search);
    struct serf_config config = network_config();
    assert_non_null(search);
    config.swim.probe_interval = config.swim.push_pull_interval = 0;
    config.swim.compress = config.swim.tcp_pings = false;
    config.record = true;
    random_init(&search->random, key);
    wire_codec_init(&search->codec, &search->random);
    search->network = network_new(seed);
    search->host = network_start(search->network, 0, "m1", &config);
    network_run(search->network, SECONDS(100));
    network_kill(search->network, search->host);
    write_peers(search->host, search->network->now / NANOSECONDS_PER_S - 10);
    search->network->look = note_ping;
    search->network->look_at_open = note_join;
    search->network->look_context = search->network->open_context = search;
    network_start(search->network, 0, "m1", &config);
    return search;
}

static void end(struct search *search)
{
    network_free(search->network);
    wire_codec_fini(&search->codec);
    free(search);
}

/* The member that was asked as this one says that it is there. */
static void answers(struct search *search, uint32_t number)
{
    struct ack_message ack = {.sequence = search->asked[number].sequence};
    struct buffer bytes;
    buffer_init(&bytes, 256);
    message_write(&bytes, MESSAGE_ACK, &ack_structure, &ack);
    host_deliver(search->network, search->host, buffer_span(&bytes));
    buffer_fini(&bytes);
}

static uint32_t times_asked(const struct search *search, uint32_t member)
{
    uint32_t times = 0;
    for (uint32_t i = 0; i < search->count; i++)
        times += search->asked[i].member == member;
    return times;
}

TEST(those_that_were_alive_are_asked_first_a_tenth_of_a_second_apart)
{
    uint32_t in_place[REMEMBERED][LAST + 1] = {{0}};
    for (uint64_t seed = 0; seed < 60; seed++) {
        struct search *search = restarted(seed);
        uint64_t begin = search->network->now;
        network_run(search->network, SECONDS(3));
        assert_int_equal(search->count, REMEMBERED);
        for (uint32_t i = 0; i < REMEMBERED; i++) {
            assert_int_equal(search->asked[i].at, begin + i * spacing);
            in_place[i][search->asked[i].member]++;
        }
        end(search);
    }
    for (uint32_t i = 0; i < REMEMBERED; i++) /* in random order */
        for (uint32_t member = FIRST; member <= LAST; member++)
            assert_int_equal(in_place[i][member] > 0, (i < 4) == (member < FIRST_FAILED));
}

TEST(who_reached_nobody_asks_all_again_after_the_reconnect_interval)
{
    uint32_t begun_with_failed = 0; /* in the second round the order is another one */
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct search *search = restarted(seed);
        network_run(search->network, SECONDS(5) / 2);
        assert_false(host_logged(search->host, "Failed to re-join any previously known node"));
        network_run(search->network, SECONDS(1) / 2); /* the last one has had its time */
        uint64_t given_up = search->network->now;
        assert_true(host_logged(search->host, "Failed to re-join any previously known node"));
        network_run(search->network, SECONDS(60));
        const struct asked *again = &search->asked[REMEMBERED];
        assert_in_range(again->at, given_up + SECONDS(14), given_up + SECONDS(30));
        begun_with_failed += again->member >= FIRST_FAILED;
        search->count = 2 * REMEMBERED;
        for (uint32_t member = FIRST; member <= LAST; member++)
            assert_int_equal(times_asked(search, member), 2);
        end(search);
    }
    assert_in_range(begun_with_failed, 4, 16);
}

TEST(who_has_found_a_member_asks_no_other_for_now)
{
    for (uint64_t seed = 0; seed < 8; seed++) {
        struct search *search = restarted(seed);
        network_start(search->network, 1, "m2", NULL); /* it is the one at 10.0.0.2 */
        network_run(search->network, SECONDS(10));
        assert_int_equal(host_sees(search->host, "m2"), STATUS_ALIVE);
        assert_int_equal(search->asked[search->count - 1].member, 2);
        assert_int_equal(search->joined[0], 2);
        end(search);
    }
}

/* While it looks for its cluster, any member may be the one that has what it missed. */
TEST(a_join_brings_missed_events_until_all_have_been_asked_in_vain)
{
    for (int late = 0; late < 2; late++) {
        struct search *search = restarted(1);
        struct host *other = network_start(search->network, 1, "other", NULL);
        struct buffer error;
        buffer_init(&error, 256);
        assert_true(serf_user_event(other->serf, search->network->now, span_text("missed"),
                                    SPAN_EMPTY, false, &error));
        network_run(search->network, late ? SECONDS(5) : spacing);
        host_join(search->network, search->host, "10.0.0.2");
        network_run(search->network, SECONDS(10));
        assert_int_equal(host_sees(search->host, "other"), STATUS_ALIVE);
        assert_int_equal(strstr(buffer_text(&search->host->events), "user missed") != NULL, !late);
        buffer_fini(&error);
        end(search);
    }
}

TEST(the_first_that_answers_is_joined_and_the_next_one_if_that_fails)
{
    struct search *search = restarted(1);
    network_run(search->network, 2 * spacing + 1);
    assert_int_equal(search->count, 3);
    answers(search, 1);
    answers(search, 0); /* late: one is enough */
    assert_int_equal(search->join_count, 1);
    assert_int_equal(search->joined[0], search->asked[1].member);
    assert_int_equal(search->count, 3);
    network_run(search->network, SECONDS(3)); /* it refuses the connection */
    assert_int_equal(search->asked[3].member, search->asked[0].member); /* the other one is next */
    assert_int_equal(search->count, REMEMBERED + 1);
    assert_int_equal(search->join_count, 1);
    network_run(search->network, SECONDS(40));
    assert_int_equal(search->count, 2 * REMEMBERED + 1); /* it was no success */
    end(search);
}

TEST(nobody_is_asked_after_a_leave)
{
    struct search *search = restarted(1);
    network_run(search->network, 2 * spacing + 1);
    host_leave(search->network, search->host);
    answers(search, 1);
    network_run(search->network, SECONDS(60));
    assert_int_equal(search->count, 3);
    assert_int_equal(search->join_count, 0);
    end(search);
}

static void hears_of_instance(struct search *search, uint32_t member, uint32_t incarnation)
{
    static const uint8_t versions[VERSIONS_SIZE] = {1, 5, 2, 2, 5, 5};
    uint8_t address[4] = {10, 0, 0, (uint8_t)member};
    char name[16];
    snprintf(name, sizeof name, "m%u", member);
    struct alive_message alive = {.incarnation = incarnation,
                                  .node = span_text(name),
                                  .address = span_make(address, 4),
                                  .port = 7946,
                                  .versions = span_make(versions, VERSIONS_SIZE)};
    struct buffer bytes;
    buffer_init(&bytes, 1024);
    message_write(&bytes, MESSAGE_ALIVE, &alive_structure, &alive);
    host_deliver(search->network, search->host, buffer_span(&bytes));
    buffer_fini(&bytes);
}

static void hears_of(struct search *search, uint32_t member)
{
    hears_of_instance(search, member, 1);
}

/* Who has only heard of it by gossip lacks what it missed, and goes on asking. */
TEST(whoever_has_joined_this_member_is_not_joined_again)
{
    for (int heard_of = 0; heard_of < 2; heard_of++) {
        struct search *search = restarted(1);
        network_run(search->network, REMEMBERED * spacing);
        struct host *found = network_start(search->network, 1, "m2", NULL);
        if (heard_of)
            hears_of(search, 2);
        else
            host_join(search->network, found, "10.0.0.1");
        network_run(search->network, SECONDS(10));
        assert_int_equal(host_sees(found, "m1"), STATUS_ALIVE);
        assert_int_equal(search->join_count, heard_of);
        end(search);
    }
}

TEST(who_was_heard_of_is_not_asked_and_all_others_are)
{
    for (uint32_t one = FIRST; one <= LAST; one++)
        for (uint32_t other = FIRST; other <= LAST; other++) {
            struct search *search = restarted(one);
            uint32_t before[LAST + 1];
            network_run(search->network, 2 * spacing + 1);
            for (uint32_t member = FIRST; member <= LAST; member++)
                before[member] = times_asked(search, member);
            hears_of(search, one);
            hears_of(search, other);
            network_run(search->network, SECONDS(3));
            for (uint32_t member = FIRST; member <= LAST; member++)
                assert_int_equal(times_asked(search, member),
                                 member == one || member == other ? before[member] : 1);
            network_run(search->network, SECONDS(600)); /* from now on as failed members are */
            assert_int_equal(times_asked(search, one), before[one]);
            assert_int_equal(times_asked(search, other), before[other]);
            end(search);
        }
}

/* All of them have had their time, and the member is not alone: it looks for one now and then. */
static void looks_for_failed_members(struct search *search)
{
    hears_of(search, 20);
    search->count = 0;
    network_run(search->network, SECONDS(6000));
}

TEST(who_has_left_is_not_looked_for_in_later_lives_either)
{
    struct search *search = restarted(1);
    struct serf_config config = network_config();
    struct leave_intent leave = {.ltime = 50, .node = span_text("m2")};
    struct buffer bytes;
    buffer_init(&bytes, 256);
    buffer_append_u8(&bytes, MESSAGE_USER);
    serf_message_write(&bytes, SERF_LEAVE, &leave_intent_structure, &leave);
    host_deliver(search->network, search->host, buffer_span(&bytes));
    config.record = true;
    config.swim.probe_interval = config.swim.push_pull_interval = 0;
    config.swim.compress = false;
    network_kill(search->network, search->host);
    search->count = 0;
    network_start(search->network, 0, "m1", &config);
    network_run(search->network, SECONDS(3));
    assert_int_equal(search->count, REMEMBERED - 1);
    assert_int_equal(times_asked(search, 2), 0);
    buffer_fini(&bytes);
    end(search);
}

static void fails(struct search *search, const char *name, uint32_t incarnation)
{
    struct suspect_message message = {
        .incarnation = incarnation, .node = span_text(name), .from = span_text("m20")};
    struct buffer bytes;
    buffer_init(&bytes, 256);
    message_write(&bytes, MESSAGE_DEAD, &suspect_structure, &message);
    host_deliver(search->network, search->host, buffer_span(&bytes));
    buffer_fini(&bytes);
}

TEST(who_failed_and_who_is_remembered_are_looked_for_alike)
{
    struct search *search = restarted(1);
    network_run(search->network, SECONDS(5) / 2);
    hears_of(search, 3);
    hears_of(search, 7);
    fails(search, "m3", 1);
    fails(search, "m7", 1);
    looks_for_failed_members(search);
    for (uint32_t member = FIRST; member <= LAST; member++)
        assert_in_range(times_asked(search, member), 10, 40);
    end(search);
}

TEST(who_comes_twice_takes_no_other_off_the_list)
{
    for (uint32_t member = FIRST; member <= LAST; member++) {
        struct search *search = restarted(member);
        char name[16];
        snprintf(name, sizeof name, "m%u", member);
        uint32_t sum = 0;
        hears_of(search, member);
        fails(search, name, 1);
        hears_of_instance(search, member, 2);
        fails(search, name, 2);
        search->count = 0;
        network_run(search->network, SECONDS(100));
        for (uint32_t other = FIRST; other <= LAST; other++)
            sum += times_asked(search, other) > 0;
        assert_int_equal(sum, REMEMBERED);
        end(search);
    }
}
