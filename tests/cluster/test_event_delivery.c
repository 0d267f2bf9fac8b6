/* User events and queries travel the circle: they reach everybody once, soon and with few
 * datagrams, also where some members are of Serf; and what would be too much is refused. */
#include "unit_test.h"

#include "packet.h"
#include "serf_message.h"
#include "swim_metrics.h"
#include "virtual_network.h"

#include <stdio.h>
#include <string.h>

enum { MEMBERS = 40 };

/* Members from number `first_of_serf` on know no circle, as those of Serf. */
static struct network *cluster_with(uint32_t members, uint64_t seed, uint32_t first_of_serf,
                                    uint64_t bandwidth)
{
    struct network *network = network_new(seed);
    struct serf_config config = network_config();
    config.event_bandwidth = bandwidth;
    config.user_event_size_limit = USER_EVENT_SIZE_MAX;
    config.swim.compress = false;
    for (uint32_t i = 0; i < members; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", i + 1);
        config.circle = i < first_of_serf;
        network_start(network, i, name, &config);
        if (i > 0)
            host_join(network, &network->hosts[i], "10.0.0.1");
    }
    assert_true(network_run_until(network, SECONDS(60), network_agrees));
    network_run(network, SECONDS(30));
    return network;
}

static struct network *cluster(uint64_t seed, uint32_t first_of_serf, uint64_t bandwidth)
{
    return cluster_with(MEMBERS, seed, first_of_serf, bandwidth);
}

static bool send_event(struct network *network, struct host *host, const char *name, size_t size,
                       struct buffer *error)
{
    static const uint8_t payload[USER_EVENT_SIZE_MAX];
    bool good = serf_user_event(host->serf, network->now, span_text(name), span_make(payload, size),
                                false, error);
    host_drain(network, host);
    return good;
}

static void must_send(struct network *network, struct host *host, const char *name, size_t size)
{
    struct buffer error;
    buffer_init(&error, 512);
    assert_true(send_event(network, host, name, size, &error));
    buffer_fini(&error);
}

static uint32_t times_in(struct buffer *text, const char *line)
{
    uint32_t count = 0;
    for (const char *at = buffer_text(text); (at = strstr(at, line)); at++)
        count++;
    return count;
}

static void assert_everybody_got(struct network *network, const char *name)
{
    char line[32];
    snprintf(line, sizeof line, "user %s ", name);
    for (uint32_t i = 0; i < network->host_count; i++)
        assert_int_equal(times_in(&network->hosts[i].events, line), 1);
}

TEST(a_flood_reaches_everybody_once_although_datagrams_get_lost)
{
    struct network *network = cluster(1, MEMBERS, 1000000);
    network->packet_loss = 0.05;
    for (int i = 0; i < 300; i++) {
        char name[16];
        snprintf(name, sizeof name, "e%d", i);
        must_send(network, &network->hosts[i % 3], name, 50);
        network_run(network, SECONDS(1) / 500);
    }
    network_run(network, SECONDS(60));
    for (int i = 0; i < 300; i++) {
        char name[16];
        snprintf(name, sizeof name, "e%d", i);
        assert_everybody_got(network, name);
    }
    network_free(network);
}

struct copies {
    const char *name;
    uint32_t datagrams;
    uint32_t from[MEMBERS], to[MEMBERS];
    size_t longest;
};

static void count_copies(void *context, const struct host *from, const struct effect *effect)
{
    struct copies *copies = context;
    struct span datagram = effect->packet.datagram;
    if (!memmem(datagram.data, datagram.size, copies->name, strlen(copies->name)))
        return;
    copies->datagrams++;
    copies->from[from->number]++;
    copies->to[effect->packet.to.address[3] - 1]++;
    if (datagram.size > copies->longest)
        copies->longest = datagram.size;
}

TEST(each_member_sends_three_copies_and_gets_three)
{
    struct network *network = cluster(2, MEMBERS, 1000000);
    struct copies copies = {.name = "deploy"};
    network->look = count_copies;
    network->look_context = &copies;
    must_send(network, &network->hosts[7], "deploy", 10);
    network_run(network, SECONDS(1) / 20);
    assert_everybody_got(network, "deploy");
    network_run(network, SECONDS(30));
    for (uint32_t i = 0; i < MEMBERS; i++) {
        assert_in_range(copies.from[i], 2, 3); /* 2: the next one in two circles is the same */
        assert_in_range(copies.to[i], 2, 3);
    }
    assert_in_range(copies.datagrams, 3 * MEMBERS - 10, 3 * MEMBERS);
    network_free(network);
}

/* It can't notice that itself: no later event shows the gap. */
TEST(a_member_whose_copies_were_all_lost_gets_the_event_from_those_that_miss_it)
{
    struct network *network = cluster(16, MEMBERS, 1000000);
    struct host *deaf = &network->hosts[20];
    for (uint32_t i = 0; i < MEMBERS; i++)
        if (i != deaf->number)
            network_cut(network, &network->hosts[i], deaf, true, false);
    must_send(network, &network->hosts[7], "deploy", 10);
    network_run(network, SECONDS(1) / 20);
    assert_int_equal(times_in(&deaf->events, "user deploy "), 0);
    network_heal(network);
    network_run(network, SECONDS(1) / 2);
    assert_everybody_got(network, "deploy");
    network_free(network);
}

/* Gossip would bring them less than half of these. */
/* Probes between the halves succeed by TCP. */
/* Of 17 members with these names, only n4, n9 and n14 stand beside n15. */
TEST(a_member_whose_neighbours_all_crashed_gets_the_event_once_they_are_suspects)
{
    uint32_t late = 0;
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct network *network = cluster_with(17, seed, 17, 1000000);
        network_kill(network, &network->hosts[3]);
        network_kill(network, &network->hosts[8]);
        network_kill(network, &network->hosts[13]);
        must_send(network, &network->hosts[0], "deploy", 10);
        network_run(network, SECONDS(1) / 2);
        late += times_in(&network->hosts[14].events, "user deploy ") == 0;
        network_run(network, SECONDS(8));
        assert_int_equal(times_in(&network->hosts[14].events, "user deploy "), 1);
        network_free(network);
    }
    assert_true(late > 10);
}

/* As when a switch restarts: the copies that replace lost ones get lost as well. */
TEST(an_event_outlasts_a_second_without_a_network)
{
    for (uint32_t members = 2; members <= MEMBERS; members += 6) {
        struct network *network = cluster_with(members, members, members, 1000000);
        for (uint32_t a = 0; a < members; a++)
            for (uint32_t b = 0; b < a; b++)
                network_cut(network, &network->hosts[a], &network->hosts[b], true, true);
        must_send(network, &network->hosts[0], "deploy", 10);
        network_run(network, SECONDS(1));
        network_heal(network);
        network_run(network, SECONDS(2));
        assert_everybody_got(network, "deploy");
        network_free(network);
    }
}

TEST(an_event_reaches_its_half_while_no_datagram_reaches_the_other)
{
    enum { HALF = MEMBERS / 2 };
    uint32_t late = 0;
    for (uint64_t seed = 0; seed < 3; seed++) {
        struct network *network = cluster(seed, MEMBERS, 1000000);
        for (uint32_t a = 0; a < HALF; a++)
            for (uint32_t b = HALF; b < MEMBERS; b++)
                network_cut(network, &network->hosts[a], &network->hosts[b], true, false);
        network_run(network, SECONDS(60));
        for (uint32_t from = 0; from < MEMBERS; from++) {
            char name[16], line[32];
            snprintf(name, sizeof name, "e%u", from);
            snprintf(line, sizeof line, "user %s ", name);
            must_send(network, &network->hosts[from], name, 50);
            network_run(network, SECONDS(1));
            for (uint32_t i = 0; i < MEMBERS; i++)
                late += i / HALF == from / HALF && times_in(&network->hosts[i].events, line) == 0;
        }
        network_free(network);
    }
    assert_int_equal(late, 0);
}

TEST(a_flood_reaches_members_of_serf)
{
    struct network *network = cluster(17, MEMBERS * 4 / 5, 1000000);
    char name[16];
    for (int i = 0; i < 1000; i++) {
        snprintf(name, sizeof name, "e%d", i);
        must_send(network, &network->hosts[i % 3], name, 32);
        network_run(network, SECONDS(1) / 1000);
    }
    network_run(network, SECONDS(1));
    for (int i = 0; i < 1000; i += 7) {
        snprintf(name, sizeof name, "e%d", i);
        assert_everybody_got(network, name);
    }
    network_free(network);
}

TEST(members_of_serf_get_events_and_no_more_copies_than_by_gossip)
{
    uint32_t copies_to_serf[2];
    for (uint32_t mixed = 0; mixed < 2; mixed++) {
        struct network *network = cluster(3, mixed ? MEMBERS / 2 : 0, 1000000);
        struct copies copies = {.name = "deploy"};
        network->look = count_copies;
        network->look_context = &copies;
        copies_to_serf[mixed] = 0;
        for (uint32_t i = 0; i < MEMBERS; i++) {
            must_send(network, &network->hosts[i], "deploy", i + 1);
            network_run(network, SECONDS(5));
        }
        for (uint32_t i = 0; i < MEMBERS; i++) {
            assert_int_equal(times_in(&network->hosts[i].events, "user deploy "), MEMBERS);
            copies_to_serf[mixed] += i >= MEMBERS / 2 ? copies.to[i] : 0;
        }
        network_free(network);
    }
    assert_true(copies_to_serf[1] <= copies_to_serf[0] * 21 / 20);
}

TEST(no_member_shows_the_bit_of_the_circle)
{
    struct network *network = cluster(4, MEMBERS, 1000000);
    struct member_view member;
    uint32_t position = 0;
    while (serf_next_member(network->hosts[0].serf, &position, &member))
        assert_int_equal(member.versions[1], 5);
    network_free(network);
}

TEST(an_event_longer_than_a_datagram_of_gossip_travels_alone)
{
    struct network *network = cluster(5, MEMBERS, 1000000);
    struct copies copies = {.name = "large"};
    network->look = count_copies;
    network->look_context = &copies;
    must_send(network, &network->hosts[0], "before", 10);
    must_send(network, &network->hosts[0], "large", 9000);
    must_send(network, &network->hosts[0], "after", 10);
    network_run(network, SECONDS(1));
    assert_everybody_got(network, "before");
    assert_everybody_got(network, "large");
    assert_everybody_got(network, "after");
    assert_in_range(copies.longest, 9000, 9100);
    network_free(network);
}

static uint64_t bytes_sent(const struct host *host)
{
    return serf_swim_metrics(host->serf)->packet_bytes_sent;
}

TEST(events_take_no_more_than_their_bandwidth_and_still_arrive)
{
    struct network *network = cluster(6, MEMBERS, 50000);
    uint64_t before = bytes_sent(&network->hosts[0]);
    for (int i = 0; i < 500; i++) {
        char name[16];
        snprintf(name, sizeof name, "e%d", i);
        must_send(network, &network->hosts[0], name, 100);
    }
    network_run(network, SECONDS(5));
    uint64_t bytes = bytes_sent(&network->hosts[0]) - before;
    assert_in_range(bytes, 4 * 50000, 5 * 50000 + 20000); /* one round in advance, and probes */
    network_run(network, SECONDS(60));
    assert_everybody_got(network, "e0");
    assert_everybody_got(network, "e499");
    network_free(network);
}

TEST(a_query_overtakes_events_that_wait)
{
    struct network *network = cluster(11, MEMBERS, 50000);
    struct host *host = &network->hosts[0];
    struct serf_query_parameters question = {.name = span_text("load"), .timeout = SECONDS(60)};
    struct buffer error;
    buffer_init(&error, 512);
    for (uint32_t i = 0; i < network->host_count; i++)
        network->hosts[i].answer = "low";
    for (int i = 0; i < 500; i++)
        must_send(network, host, "deploy", (size_t)i);
    assert_int_not_equal(serf_query(host->serf, network->now, &question, &error), 0);
    host_drain(network, host);
    network_run(network, SECONDS(5));
    assert_int_equal(times_in(&host->answers, "answer "), MEMBERS);
    buffer_fini(&error);
    network_free(network);
}

/* An event handler may send it while the agent ends. */
TEST(an_event_after_the_last_ones_is_not_late)
{
    struct network *network = cluster(10, MEMBERS, 1000000);
    struct host *host = &network->hosts[0];
    for (int i = 0; i < 99; i++) /* more than a round sends */
        must_send(network, host, "many", (size_t)i + 50);
    must_send(network, host, "last", 1);
    serf_flush_events(host->serf, network->now);
    host_drain(network, host);
    must_send(network, host, "more", 1);
    network_run(network, SECONDS(1) / 5);
    assert_everybody_got(network, "last");
    assert_everybody_got(network, "more");
    network_free(network);
}
