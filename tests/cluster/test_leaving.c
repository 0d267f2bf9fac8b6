/* Goodbyes that arrive, and news that gossip missed: what is not left to luck. */
#include "unit_test.h"

#include "packet.h"
#include "serf_message.h"
#include "swim_internal.h"
#include "virtual_network.h"

#include <stdio.h>

/* `size` members that joined the first one, all at one moment. */
static struct network *joined_at_once(uint32_t size, const struct serf_config *config)
{
    struct network *network = network_new(size);
    for (uint32_t i = 0; i < size; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", i + 1);
        network_start(network, i, name, config);
        if (i > 0)
            host_join(network, &network->hosts[i], "10.0.0.1");
    }
    return network;
}

/* No gossip, and no pings that it could ride on: members speak when they join and leave, and in
 * push/pulls. */
static struct serf_config without_gossip(void)
{
    struct serf_config config = network_config();
    config.swim.gossip_interval = 0;
    config.swim.probe_interval = 0;
    config.swim.push_pull_interval = SECONDS(5);
    return config;
}

TEST(everybody_hears_a_goodbye_that_gossip_does_not_carry)
{
    struct serf_config config = without_gossip();
    struct network *network = joined_at_once(12, &config);
    assert_true(network_run_until(network, SECONDS(60), network_agrees));
    host_leave(network, &network->hosts[5]);
    network_run(network, SECONDS(1) / 10);
    for (uint32_t i = 0; i < 12; i++) /* the intent comes first */
        assert_int_equal(host_sees(&network->hosts[i], "n6"), STATUS_LEAVING);
    network_run(network, config.broadcast_timeout);
    for (uint32_t i = 0; i < 12; i++) {
        assert_true(i == 5 || host_logged(&network->hosts[i], "EventMemberLeave: n6 10.0.0.6"));
        assert_false(host_logged(&network->hosts[i], "EventMemberFailed"));
    }
    network_free(network);
}

/* What a leaver sends of its leave: datagrams with the intent, and with the goodbye. */
struct leave_seen {
    struct network *network;
    struct wire_codec codec;
    uint32_t leaver;
    uint64_t last_intent, first_goodbye;
    uint32_t intents, goodbyes;
};

static void look_for_leave(void *context, const struct host *from, const struct effect *effect)
{
    struct leave_seen *seen = context;
    struct packet_reader reader;
    struct packet_problem problem = packet_open(&reader, &seen->codec, effect->packet.datagram);
    struct span message;
    bool intent = false, goodbye = false;
    assert_int_equal(problem.error, PACKET_OK);
    if (from->number != seen->leaver)
        return;
    while (packet_next(&reader, &message, &problem)) {
        intent = intent || (message.data[0] == MESSAGE_USER && message.data[1] == SERF_LEAVE);
        goodbye = goodbye || message.data[0] == MESSAGE_DEAD;
    }
    assert_false(intent && goodbye);
    if (intent)
        seen->last_intent = seen->network->now;
    if (goodbye && seen->goodbyes == 0)
        seen->first_goodbye = seen->network->now;
    seen->intents += intent;
    seen->goodbyes += goodbye;
}

static struct leave_seen leave_watched(struct network *network, uint32_t leaver)
{
    struct leave_seen seen = {.network = network, .leaver = leaver};
    wire_codec_init(&seen.codec, &network->random);
    network->look = look_for_leave;
    network->look_context = &seen;
    host_leave(network, &network->hosts[leaver]);
    for (int i = 0; i < 400 && serf_state(network->hosts[leaver].serf) != SERF_LEFT; i++)
        network_run(network, SECONDS(1) / 10);
    assert_int_equal(serf_state(network->hosts[leaver].serf), SERF_LEFT);
    network->look = NULL;
    wire_codec_fini(&seen.codec);
    return seen;
}

TEST(a_goodbye_follows_the_intent_after_a_gossip_interval_and_never_with_it)
{
    struct serf_config config = network_config();
    for (uint32_t size = 2; size <= 40; size += 6) {
        struct network *network = joined_at_once(size, &config);
        assert_true(network_run_until(network, SECONDS(60), network_agrees));
        uint64_t began = network->now;
        struct leave_seen seen = leave_watched(network, 1);
        assert_true(seen.intents >= size - 1 && seen.goodbyes >= size - 1);
        assert_true(seen.first_goodbye - seen.last_intent >= config.swim.gossip_interval);
        assert_true(network->now - began <= SECONDS(1));
        network_free(network);
    }
}

TEST(an_intent_that_nobody_could_be_told_is_taken_back_before_the_goodbye)
{
    struct serf_config config = network_config();
    struct buffer error;
    buffer_init(&error, 256);
    /* What is told just before takes the tick of gossip: the next one comes in the time of the
     * goodbye, while that is repeated. */
    config.leave_timeout = config.swim.gossip_interval * 3 / 2;
    struct network *network = joined_at_once(5, &config);
    assert_true(network_run_until(network, SECONDS(60), network_agrees));
    network_run(network, SECONDS(20));
    assert_true(serf_user_event(network->hosts[1].serf, network->now, span_text("news"), SPAN_EMPTY,
                                false, &error));
    host_drain(network, &network->hosts[1]);
    network_run(network, NANOSECONDS_PER_MS);
    struct leave_seen seen = leave_watched(network, 1);
    assert_true(seen.intents > 0 && seen.goodbyes > 0);
    assert_true(seen.first_goodbye > seen.last_intent);
    buffer_fini(&error);
    network_free(network);
}

TEST(a_leave_ends_within_its_timeout_whatever_is_lost)
{
    static const uint32_t timeouts[] = {1, 3, 15, 60};
    for (int i = 0; i < 4; i++) {
        struct serf_config config = without_gossip(); /* no broadcast ever ends */
        config.leave_timeout = SECONDS(timeouts[i]);
        config.broadcast_timeout = SECONDS(30);
        struct network *network = joined_at_once(5, &config);
        assert_true(network_run_until(network, SECONDS(60), network_agrees));
        uint32_t command = host_leave(network, &network->hosts[1]);
        network_run(network, config.leave_timeout);
        assert_int_equal(network->hosts[1].done_command, command);
        assert_int_equal(serf_state(network->hosts[1].serf), SERF_LEFT);
        network_run(network, SECONDS(1));
        for (uint32_t k = 0; k < 5; k++)
            assert_true(k == 1 || host_sees(&network->hosts[k], "n2") == STATUS_LEFT);
        network_free(network);
    }
}

TEST(a_goodbye_is_known_everywhere_within_one_or_two_seconds)
{
    for (uint32_t size = 2; size <= 50; size += 8) {
        struct network *network = joined_at_once(size, NULL);
        assert_true(network_run_until(network, SECONDS(60), network_agrees));
        host_leave(network, &network->hosts[1]);
        network_run(network, size <= 10 ? SECONDS(1) : SECONDS(2));
        for (uint32_t i = 0; i < size; i++)
            assert_true(i == 1 || host_sees(&network->hosts[i], "n2") == STATUS_LEFT);
        network_free(network);
    }
}

TEST(a_leave_amid_a_join_is_heard_by_whom_it_reached)
{
    for (uint64_t wait = 0; wait <= 60; wait++) {
        struct network *network = network_new(wait);
        struct host *a = network_start(network, 0, "a", NULL);
        struct host *b = network_start(network, 1, "b", NULL);
        network->delay = 10 * NANOSECONDS_PER_MS;
        host_join(network, b, "10.0.0.1");
        network_run(network, wait * 2 * NANOSECONDS_PER_MS);
        host_leave(network, b);
        for (int i = 0; i < 100 && serf_state(b->serf) != SERF_LEFT; i++)
            network_run(network, SECONDS(1) / 10);
        assert_int_equal(serf_state(b->serf), SERF_LEFT);
        network_kill(network, b);
        network_run(network, SECONDS(60));
        enum member_status seen = host_sees(a, "b");
        assert_true(seen == STATUS_LEFT || seen == STATUS_NONE);
        assert_false(host_logged(a, "EventMemberFailed"));
        network_free(network);
    }
}

TEST(a_leave_does_not_wait_for_a_join_that_hangs)
{
    struct network *network = network_new(3);
    struct host *a = network_start(network, 0, "a", NULL);
    struct host *b = network_start(network, 1, "b", NULL);
    network_cut(network, a, b, true, true);
    uint32_t join = host_join(network, b, "10.0.0.1");
    network_run(network, SECONDS(1));
    uint32_t leave = host_leave(network, b);
    network_run(network, NANOSECONDS_PER_MS);
    assert_true(join != leave && b->done_command == leave && b->done_ok);
    assert_int_equal(serf_state(b->serf), SERF_LEFT);
    network_free(network);
}

/* Its search asks a machine that is off. */
TEST(the_last_member_removes_others_and_leaves_without_a_wait)
{
    for (uint64_t second = 0; second < 30; second++) {
        struct network *network = network_new(3);
        struct host *survivor = network_start(network, 0, "n1", NULL);
        struct host *dead = network_start(network, 1, "n2", NULL);
        host_join(network, survivor, "10.0.0.2");
        network_run(network, SECONDS(10));
        network_cut(network, survivor, network_start(network, 2, "off", NULL), true, true);
        host_retry_join(network, survivor, "10.0.0.3", 0);
        network_kill(network, dead);
        network_run(network, SECONDS(200 + second));
        assert_int_equal(host_sees(survivor, "n2"), STATUS_FAILED);
        uint32_t removal = host_force_leave(network, survivor, "n2", false);
        network_run(network, NANOSECONDS_PER_MS);
        assert_true(survivor->done_command == removal && survivor->done_ok);
        assert_int_equal(host_sees(survivor, "n2"), STATUS_LEFT);
        host_leave(network, survivor);
        network_run(network, NANOSECONDS_PER_MS);
        assert_int_equal(serf_state(survivor->serf), SERF_LEFT);
        network_free(network);
    }
}

TEST(a_leave_ends_when_whom_it_waited_for_is_gone)
{
    struct network *network = network_new(4);
    struct host *a = network_start(network, 0, "a", NULL);
    struct host *b = network_start(network, 1, "b", NULL);
    network->delay = 20 * NANOSECONDS_PER_MS;
    host_join(network, b, "10.0.0.1");
    while (!host_logged(b, "Initiating push/pull sync"))
        network_run(network, NANOSECONDS_PER_MS);
    host_leave(network, b);
    assert_int_equal(serf_state(b->serf), SERF_LEAVING); /* it may have been heard of */
    network_kill(network, a);
    network_run(network, SECONDS(1) / 2);
    assert_int_equal(serf_state(b->serf), SERF_LEFT);
    network_free(network);
}

static void suspect(struct network *network, struct host *told, const char *address,
                    const char *node, const char *from)
{
    struct suspect_message suspect = {
        .incarnation = 1, .node = span_text(node), .from = span_text(from)};
    struct buffer message;
    buffer_init(&message, 256);
    message_write(&message, MESSAGE_SUSPECT, &suspect_structure, &suspect);
    host_deliver_from(network, told, address, buffer_span(&message));
    buffer_fini(&message);
}

/* It has refuted, and the accuser, which probes it late, has not heard of it. */
TEST(a_warned_suspect_that_lives_is_not_declared_dead)
{
    static const char *const accusers[] = {"n3", "n4", "n5"};
    struct serf_config config = network_config();
    config.swim.gossip_interval = 0;
    for (uint32_t size = 30; size < 40; size++) {
        struct serf_stats stats;
        bool suspected = false;
        struct network *network = joined_at_once(size, &config);
        assert_true(network_run_until(network, SECONDS(60), network_agrees));
        suspect(network, &network->hosts[1], "10.0.0.3", "n2", "n3");
        for (uint32_t i = 2; i < size; i++) /* nor is it told by others */
            network_cut(network, &network->hosts[0], &network->hosts[i], true, true);
        for (uint32_t i = 0; i < 3; i++) {
            if (i == 2 && size % 2 == 1) /* too late for an end that is still to come */
                network_run(network, SECONDS(8));
            suspect(network, &network->hosts[0], "10.0.0.3", "n2", accusers[i]);
            serf_stats(network->hosts[0].serf, &stats);
            suspected = suspected || stats.suspicions > 0;
        }
        network_run(network, SECONDS(15));
        assert_true(suspected);
        assert_false(host_logged(&network->hosts[0], "Marking n2 as failed"));
        network_free(network);
    }
}

static void intend(struct network *network, struct host *told, bool leave, uint64_t ltime)
{
    struct buffer message;
    struct join_intent join = {.ltime = ltime, .node = span_text("n2")};
    struct leave_intent goodbye = {.ltime = ltime, .node = span_text("n2")};
    buffer_init(&message, 256);
    buffer_append_u8(&message, MESSAGE_USER);
    if (leave)
        serf_message_write(&message, SERF_LEAVE, &leave_intent_structure, &goodbye);
    else
        serf_message_write(&message, SERF_JOIN, &join_intent_structure, &join);
    host_deliver(network, told, buffer_span(&message));
    buffer_fini(&message);
}

/* --- members that return --- */

enum { SIZE = 14 };

static void start_again(struct network *network, uint32_t number)
{
    char name[8];
    snprintf(name, sizeof name, "n%u", number + 1);
    host_join(network, network_start(network, number, name, NULL), "10.0.0.1");
}

/* A newcomer hears of a returning member from one that has yet to hear that it returns. */
TEST(who_returns_with_others_is_alive_for_all)
{
    for (uint64_t run = 0; run < 30; run++) {
        uint32_t returning = run % 3 == 2 ? 12 : 1; /* of all but n1, and a newcomer */
        struct network *network = network_new(run);
        for (uint32_t i = 0; i < SIZE; i++)
            start_again(network, i);
        network_run(network, SECONDS(20));
        for (uint32_t i = 1; i <= returning; i++) {
            if (run % 3 != 1) {
                host_leave(network, &network->hosts[i]);
                network_run(network, SECONDS(8));
            }
            network_kill(network, &network->hosts[i]);
        }
        if (run % 3 == 1) {
            network_run(network, SECONDS(20));
            host_force_leave(network, &network->hosts[0], "n2", false);
        }
        network_run(network, SECONDS(5));
        for (uint32_t i = 1; i <= returning; i++)
            start_again(network, i);
        start_again(network, SIZE);
        if (!network_run_until(network, SECONDS(4), network_agrees))
            fail_msg("run %llu: not all are alive", (unsigned long long)run);
        network_free(network);
    }
}

/* As a forced leave that an exchange of states overtakes. */
TEST(a_state_does_not_tell_a_leave_intent_as_if_it_were_a_join)
{
    struct serf_config config = without_gossip();
    struct network *network = joined_at_once(3, &config);
    assert_true(network_run_until(network, SECONDS(60), network_agrees));
    intend(network, &network->hosts[0], true, 50);
    assert_int_equal(host_sees(&network->hosts[0], "n2"), STATUS_LEAVING);
    for (uint32_t i = 2; i > 0; i--) {
        host_join(network, &network->hosts[0], i == 1 ? "10.0.0.2" : "10.0.0.3");
        network_run(network, SECONDS(1));
        intend(network, &network->hosts[i], true, 50);
        assert_int_equal(host_sees(&network->hosts[2], "n2"), STATUS_LEAVING);
    }
    assert_true(host_logged(&network->hosts[1], "Refuting an older leave intent"));
    network_free(network);
}

TEST(a_settled_cluster_makes_no_extra_push_pulls)
{
    struct network *network = joined_at_once(5, NULL);
    network_run(network, SECONDS(10));
    assert_true(network_agrees(network));
    for (uint32_t i = 0; i < 5; i++)
        buffer_reset(&network->hosts[i].log);
    network_run(network, SECONDS(300));
    for (uint32_t i = 0; i < 5; i++) /* one every 30 s */
        assert_true(host_logged_times(&network->hosts[i], "Initiating push/pull sync") <= 11);
    network_free(network);
}

TEST(every_member_that_is_made_to_leave_while_it_lives_hears_of_it)
{
    for (uint64_t seed = 0; seed < 200; seed++) {
        struct network *network = network_new(9000 + seed);
        for (uint32_t i = 0; i < 8; i++) {
            char name[8];
            snprintf(name, sizeof name, "n%u", i + 1);
            network_start(network, i, name, NULL);
            if (i > 0)
                host_join(network, &network->hosts[i], "10.0.0.1");
        }
        network_run(network, SECONDS(10));
        for (uint32_t i = 3; i < 8; i++) /* gossip goes to them as well, in vain */
            network_kill(network, &network->hosts[i]);
        network_run(network, SECONDS(seed % 2 ? 1 : 25)); /* still alive to all, or failed */
        host_force_leave(network, &network->hosts[0], "n3", seed % 4 > 1);
        network_run(network, SECONDS(1));
        if (!host_logged(&network->hosts[2], "Refuting an older leave intent"))
            fail_msg("seed %llu: the target has not heard of it", (unsigned long long)seed);
        network_run(network, SECONDS(40));
        assert_int_equal(host_sees(&network->hosts[0], "n3"), STATUS_ALIVE);
        assert_int_equal(host_sees(&network->hosts[1], "n3"), STATUS_ALIVE);
        network_free(network);
    }
}

/* Only one member has heard the intent, and it is not told on. */
TEST(nobody_that_lives_is_held_leaving_for_good)
{
    struct network *network = network_new(91);
    struct host *hosts[4];
    for (uint32_t i = 0; i < 4; i++) {
        char name[8];
        snprintf(name, sizeof name, "n%u", i + 1);
        hosts[i] = network_start(network, i, name, NULL);
        if (i > 0)
            host_join(network, hosts[i], "10.0.0.1");
    }
    network_run(network, SECONDS(20));
    for (uint32_t i = 1; i < 4; i++)
        network_cut(network, hosts[0], hosts[i], true, false); /* TCP pings keep it alive */
    host_force_leave(network, hosts[0], "n3", false);
    network_run(network, SECONDS(6));
    assert_int_equal(host_sees(hosts[0], "n3"), STATUS_LEAVING);
    network_heal(network);
    network_run(network, SECONDS(60));
    assert_true(network_agrees(network));
    network_free(network);
}

static bool second_sees_first_leaving(struct network *network)
{
    return host_sees(&network->hosts[1], "n1") == STATUS_LEAVING;
}

/* No intent has moved its clock yet. Members of Serf that ignore the intent see a failure. */
TEST(the_first_member_is_heard_to_leave_right_after_it_was_joined)
{
    struct network *network = network_new(1);
    struct host *first = network_start(network, 0, "n1", NULL);
    struct host *second = network_start(network, 1, "n2", NULL);
    network_cut(network, first, second, true, false);
    host_join(network, second, "10.0.0.1");
    assert_true(network_run_until(network, SECONDS(1), network_agrees));
    host_leave(network, first);
    network_heal(network);
    assert_true(network_run_until(network, SECONDS(10), second_sees_first_leaving));
    network_free(network);
}
