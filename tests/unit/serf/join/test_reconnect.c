/* Tests reconnecting after a restart: which peers from the snapshot a member probes, in which
 * order, and when it stops (Serf specification, 8.3). The test plays the part of all peers. */
#include "unit_test.h"

#include "message.h"
#include "packet.h"
#include "serf_message.h"
#include "snapshot.h"
#include "virtual_network.h"

#include <stdio.h>
#include <stdlib.h>

/* The snapshot lists m2 to m5 as alive, and m6 to m9 as failed. */
enum { FIRST = 2, FIRST_FAILED = 6, LAST = 9, REMEMBERED = LAST - FIRST + 1, PROBED_MAX = 256 };

static const uint64_t spacing = SECONDS(1) / 10;

struct probed {
    uint64_t at;
    uint32_t member, sequence;
};

struct fixture {
    struct network *network;
    struct host *host;
    struct random random;
    struct wire_codec codec;
    struct probed probed[PROBED_MAX]; /* identity probes, without retransmitted pings */
    uint32_t count;
    uint32_t joined[PROBED_MAX]; /* the peers that it tried to join */
    uint32_t join_count;
};

static void note_ping(void *context, const struct host *from, const struct effect *effect)
{
    struct fixture *fixture = context;
    struct packet_reader reader;
    struct packet_problem problem = packet_open(&reader, &fixture->codec, effect->packet.datagram);
    struct span message;
    struct ping_message ping;
    assert_int_equal(problem.error, PACKET_OK);
    while (from == fixture->host && packet_next(&reader, &message, &problem)) {
        if (message.data[0] != MESSAGE_PING)
            continue;
        assert_true(message_read(span_from(message, 1), &ping_structure, &ping));
        bool again = false;
        for (uint32_t i = 0; i < fixture->count; i++)
            again |= fixture->probed[i].sequence == ping.sequence;
        if (again)
            continue;
        assert_true(fixture->count < PROBED_MAX);
        fixture->probed[fixture->count++] =
            (struct probed){fixture->network->now, effect->packet.to.address[3], ping.sequence};
    }
}

static void note_join(void *context, const struct host *from, const struct endpoint *to)
{
    struct fixture *fixture = context;
    if (from != fixture->host)
        return;
    assert_true(fixture->join_count < PROBED_MAX);
    fixture->joined[fixture->join_count++] = to->address[3];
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

static struct fixture *restarted(uint64_t seed)
{
    static const uint8_t key[RANDOM_SEED_SIZE] = {1};
    struct fixture *fixture = calloc(1, sizeof *fixture);
    struct serf_config config = network_config();
    assert_non_null(fixture);
    config.swim.probe_interval = config.swim.push_pull_interval = 0;
    config.swim.compress = config.swim.tcp_pings = false;
    config.disabled_mechanisms = SERF_MECHANISM_PARTITION_PROBE; /* its pings would be counted */
    config.record = true;
    random_init(&fixture->random, key);
    wire_codec_init(&fixture->codec, &fixture->random);
    fixture->network = network_new(seed);
    fixture->host = network_start(fixture->network, 0, "m1", &config);
    network_run(fixture->network, SECONDS(100));
    network_kill(fixture->network, fixture->host);
    write_peers(fixture->host, fixture->network->now / NANOSECONDS_PER_S - 10);
    fixture->network->look = note_ping;
    fixture->network->look_at_open = note_join;
    fixture->network->look_context = fixture->network->open_context = fixture;
    network_start(fixture->network, 0, "m1", &config);
    return fixture;
}

static void end(struct fixture *fixture)
{
    network_free(fixture->network);
    wire_codec_fini(&fixture->codec);
    free(fixture);
}

/* Acks the identity probe with this index. */
static void receive_ack(struct fixture *fixture, uint32_t number)
{
    struct ack_message ack = {.sequence = fixture->probed[number].sequence};
    struct buffer bytes;
    buffer_init(&bytes, 256);
    message_write(&bytes, MESSAGE_ACK, &ack_structure, &ack);
    host_deliver(fixture->network, fixture->host, buffer_span(&bytes));
    buffer_fini(&bytes);
}

static uint32_t times_probed(const struct fixture *fixture, uint32_t member)
{
    uint32_t times = 0;
    for (uint32_t i = 0; i < fixture->count; i++)
        times += fixture->probed[i].member == member;
    return times;
}

TEST(alive_peers_are_probed_before_failed_ones_at_100_ms_intervals)
{
    uint32_t in_place[REMEMBERED][LAST + 1] = {{}};
    for (uint64_t seed = 0; seed < 60; seed++) {
        struct fixture *fixture = restarted(seed);
        uint64_t begin = fixture->network->now;
        network_run(fixture->network, SECONDS(3));
        assert_int_equal(fixture->count, REMEMBERED);
        for (uint32_t i = 0; i < REMEMBERED; i++) {
            assert_int_equal(fixture->probed[i].at, begin + i * spacing);
            in_place[i][fixture->probed[i].member]++;
        }
        end(fixture);
    }
    for (uint32_t i = 0; i < REMEMBERED; i++) /* in random order */
        for (uint32_t member = FIRST; member <= LAST; member++)
            assert_int_equal(in_place[i][member] > 0, (i < 4) == (member < FIRST_FAILED));
}

TEST(all_peers_are_probed_again_after_the_reconnect_interval)
{
    uint32_t begun_with_failed = 0; /* The second round mixes alive and failed peers. */
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct fixture *fixture = restarted(seed);
        network_run(fixture->network, SECONDS(5) / 2);
        assert_false(host_logged(fixture->host, "Failed to re-join any previously known node"));
        network_run(fixture->network, SECONDS(1) / 2); /* The last probe times out. */
        uint64_t given_up = fixture->network->now;
        assert_true(host_logged(fixture->host, "Failed to re-join any previously known node"));
        network_run(fixture->network, SECONDS(60));
        const struct probed *again = &fixture->probed[REMEMBERED];
        assert_in_range(again->at, given_up + SECONDS(14), given_up + SECONDS(30));
        begun_with_failed += again->member >= FIRST_FAILED;
        fixture->count = 2 * REMEMBERED;
        for (uint32_t member = FIRST; member <= LAST; member++)
            assert_int_equal(times_probed(fixture, member), 2);
        end(fixture);
    }
    assert_in_range(begun_with_failed, 4, 16);
}

TEST(probing_stops_after_a_successful_join)
{
    for (uint64_t seed = 0; seed < 8; seed++) {
        struct fixture *fixture = restarted(seed);
        network_start(fixture->network, 1, "m2", NULL); /* at 10.0.0.2 */
        network_run(fixture->network, SECONDS(10));
        assert_int_equal(host_sees(fixture->host, "m2"), STATUS_ALIVE);
        assert_int_equal(fixture->probed[fixture->count - 1].member, 2);
        assert_int_equal(fixture->joined[0], 2);
        end(fixture);
    }
}

/* Finding no known peer is no reason to take any other node for the former cluster. */
TEST(restarted_member_skips_the_old_events_of_a_foreign_node)
{
    for (int late = 0; late < 2; late++) {
        struct fixture *fixture = restarted(1);
        struct host *other = network_start(fixture->network, 1, "other", NULL);
        struct buffer error;
        buffer_init(&error, 256);
        assert_true(serf_user_event(other->serf, fixture->network->now, span_text("foreign"),
                                    SPAN_EMPTY, false, &error));
        network_run(fixture->network, late ? SECONDS(5) : spacing);
        host_join(fixture->network, fixture->host, "10.0.0.2");
        network_run(fixture->network, SECONDS(10));
        assert_int_equal(host_sees(fixture->host, "other"), STATUS_ALIVE);
        assert_null(strstr(buffer_text(&fixture->host->events), "user foreign"));
        buffer_fini(&error);
        end(fixture);
    }
}

TEST(first_responder_is_joined_and_the_next_one_if_that_fails)
{
    struct fixture *fixture = restarted(1);
    network_run(fixture->network, 2 * spacing + 1);
    assert_int_equal(fixture->count, 3);
    receive_ack(fixture, 1);
    receive_ack(fixture, 0); /* ignored while the first join is running */
    assert_int_equal(fixture->join_count, 1);
    assert_int_equal(fixture->joined[0], fixture->probed[1].member);
    assert_int_equal(fixture->count, 3);
    network_run(fixture->network, SECONDS(3)); /* The connection is refused. */
    /* The second responder is next. */
    assert_int_equal(fixture->probed[3].member, fixture->probed[0].member);
    assert_int_equal(fixture->count, REMEMBERED + 1);
    assert_int_equal(fixture->join_count, 1);
    network_run(fixture->network, SECONDS(40));
    /* No join succeeded, so a second round follows. */
    assert_int_equal(fixture->count, 2 * REMEMBERED + 1);
    end(fixture);
}

TEST(leave_stops_the_probing)
{
    struct fixture *fixture = restarted(1);
    network_run(fixture->network, 2 * spacing + 1);
    host_leave(fixture->network, fixture->host);
    receive_ack(fixture, 1);
    network_run(fixture->network, SECONDS(60));
    assert_int_equal(fixture->count, 3);
    assert_int_equal(fixture->join_count, 0);
    end(fixture);
}

static void receive_alive_with(struct fixture *fixture, uint32_t member, uint32_t incarnation)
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
    host_deliver(fixture->network, fixture->host, buffer_span(&bytes));
    buffer_fini(&bytes);
}

static void receive_alive(struct fixture *fixture, uint32_t member)
{
    receive_alive_with(fixture, member, 1);
}

/* Learning of a peer by gossip does not fetch missed events, so that still takes a join. */
TEST(peer_that_joined_this_member_is_not_joined_again)
{
    for (int by_gossip = 0; by_gossip < 2; by_gossip++) {
        struct fixture *fixture = restarted(1);
        network_run(fixture->network, REMEMBERED * spacing);
        struct host *found = network_start(fixture->network, 1, "m2", NULL);
        if (by_gossip)
            receive_alive(fixture, 2);
        else
            host_join(fixture->network, found, "10.0.0.1");
        network_run(fixture->network, SECONDS(10));
        assert_int_equal(host_sees(found, "m1"), STATUS_ALIVE);
        assert_int_equal(fixture->join_count, by_gossip);
        end(fixture);
    }
}

TEST(peers_learned_by_gossip_are_not_probed_but_all_others_are)
{
    for (uint32_t one = FIRST; one <= LAST; one++)
        for (uint32_t other = FIRST; other <= LAST; other++) {
            struct fixture *fixture = restarted(one);
            uint32_t before[LAST + 1];
            network_run(fixture->network, 2 * spacing + 1);
            for (uint32_t member = FIRST; member <= LAST; member++)
                before[member] = times_probed(fixture, member);
            receive_alive(fixture, one);
            receive_alive(fixture, other);
            network_run(fixture->network, SECONDS(3));
            for (uint32_t member = FIRST; member <= LAST; member++)
                assert_int_equal(times_probed(fixture, member),
                                 member == one || member == other ? before[member] : 1);
            /* From here on, they are reconnected like failed members. */
            network_run(fixture->network, SECONDS(600));
            assert_int_equal(times_probed(fixture, one), before[one]);
            assert_int_equal(times_probed(fixture, other), before[other]);
            end(fixture);
        }
}

/* Gives the member a live peer, and runs long enough for many periodic reconnects. */
static void run_reconnects(struct fixture *fixture)
{
    receive_alive(fixture, 20);
    fixture->count = 0;
    network_run(fixture->network, SECONDS(6000));
}

TEST(left_peer_is_not_probed_after_the_next_restart)
{
    struct fixture *fixture = restarted(1);
    struct serf_config config = network_config();
    struct leave_intent leave = {.ltime = 50, .node = span_text("m2")};
    struct buffer bytes;
    buffer_init(&bytes, 256);
    buffer_append_u8(&bytes, MESSAGE_USER);
    serf_message_write(&bytes, SERF_LEAVE, &leave_intent_structure, &leave);
    host_deliver(fixture->network, fixture->host, buffer_span(&bytes));
    config.record = true;
    config.swim.probe_interval = config.swim.push_pull_interval = 0;
    config.swim.compress = false;
    network_kill(fixture->network, fixture->host);
    fixture->count = 0;
    network_start(fixture->network, 0, "m1", &config);
    network_run(fixture->network, SECONDS(3));
    assert_int_equal(fixture->count, REMEMBERED - 1);
    assert_int_equal(times_probed(fixture, 2), 0);
    buffer_fini(&bytes);
    end(fixture);
}

static void receive_dead(struct fixture *fixture, const char *name, uint32_t incarnation)
{
    struct suspect_message message = {
        .incarnation = incarnation, .node = span_text(name), .from = span_text("m20")};
    struct buffer bytes;
    buffer_init(&bytes, 256);
    message_write(&bytes, MESSAGE_DEAD, &suspect_structure, &message);
    host_deliver(fixture->network, fixture->host, buffer_span(&bytes));
    buffer_fini(&bytes);
}

TEST(failed_members_and_snapshot_peers_are_reconnected_equally_often)
{
    struct fixture *fixture = restarted(1);
    network_run(fixture->network, SECONDS(5) / 2);
    receive_alive(fixture, 3);
    receive_alive(fixture, 7);
    receive_dead(fixture, "m3", 1);
    receive_dead(fixture, "m7", 1);
    run_reconnects(fixture);
    for (uint32_t member = FIRST; member <= LAST; member++)
        assert_in_range(times_probed(fixture, member), 10, 40);
    end(fixture);
}

TEST(peer_that_returns_twice_removes_no_other_peer_from_the_list)
{
    for (uint32_t member = FIRST; member <= LAST; member++) {
        struct fixture *fixture = restarted(member);
        char name[16];
        snprintf(name, sizeof name, "m%u", member);
        uint32_t sum = 0;
        receive_alive(fixture, member);
        receive_dead(fixture, name, 1);
        receive_alive_with(fixture, member, 2);
        receive_dead(fixture, name, 2);
        fixture->count = 0;
        network_run(fixture->network, SECONDS(100));
        for (uint32_t other = FIRST; other <= LAST; other++)
            sum += times_probed(fixture, other) > 0;
        assert_int_equal(sum, REMEMBERED);
        end(fixture);
    }
}
