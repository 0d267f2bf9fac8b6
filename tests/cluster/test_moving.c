/* Members that come back at another address, most of them without having left. */
#include "unit_test.h"

#include "packet.h"
#include "serf_message.h"
#include "virtual_network.h"

#include <stdio.h>

enum { SIZE = 6 };

static struct network *cluster(uint64_t seed)
{
    struct network *network = network_new(seed);
    for (uint32_t i = 0; i < SIZE; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", i + 1);
        network_start(network, i, name, NULL);
        if (i > 0)
            host_join(network, &network->hosts[i], "10.0.0.1");
    }
    assert_true(network_run_until(network, SECONDS(60), network_agrees));
    return network;
}

/* The last byte of the address at which the host has this member. */
static unsigned place(const struct host *host, const char *name)
{
    struct member_view view;
    assert_true(serf_find_member(host->serf, span_text(name), &view));
    return view.endpoint.address[3];
}

static bool all_have_n3_at_its_new_place(struct network *network)
{
    for (uint32_t i = 0; i < SIZE; i++)
        if (place(&network->hosts[i], "n3") != 99)
            return false;
    return network_agrees(network);
}

static void come_back_elsewhere(struct network *network)
{
    network_move(network, &network->hosts[2], "10.0.0.99");
    network_start(network, 2, "n3", NULL);
    host_join(network, &network->hosts[2], "10.0.0.1");
}

TEST(who_vanished_is_alive_at_its_new_address_in_seconds)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct network *network = cluster(seed);
        network_kill(network, &network->hosts[2]);
        network_run(network, seed * SECONDS(3)); /* held alive, suspect, dead, or forgotten */
        come_back_elsewhere(network);
        assert_true(network_run_until(network, SECONDS(7), all_have_n3_at_its_new_place));
        network_run(network, SECONDS(60));
        assert_true(all_have_n3_at_its_new_place(network));
        network_free(network);
    }
}

static void change_address_of_n3(struct network *network)
{
    struct host *host = &network->hosts[2];
    network_move(network, host, "10.0.0.99");
    serf_set_address(host->serf, network->now, &host->endpoint);
    host_drain(network, host);
}

/* The machine has another address, and its process goes on. */
TEST(a_member_whose_address_changes_is_found_there_in_a_second)
{
    /* In some of these, lists are exchanged meanwhile. */
    for (uint64_t seed = 170; seed < 200; seed++) {
        struct network *network = cluster(seed);
        change_address_of_n3(network);
        assert_true(network_run_until(network, SECONDS(1), all_have_n3_at_its_new_place));
        network_run(network, SECONDS(60));
        assert_true(all_have_n3_at_its_new_place(network));
        for (uint32_t i = 0; i < SIZE; i++)
            assert_false(host_logged(&network->hosts[i], "EventMemberFailed"));
        assert_false(network->hosts[2].stopped);
        network_free(network);
    }
}

/* Its former life has failed, and that is what the others are told, before it is back. */
TEST(who_returns_at_a_new_address_is_never_taken_for_leaving)
{
    for (uint64_t seed = 0; seed < 150; seed++) {
        struct network *network = cluster(seed);
        network_kill(network, &network->hosts[2]);
        network_run(network, seed * SECONDS(1) / 3);
        come_back_elsewhere(network);
        for (int step = 0; step < 1500; step++) {
            network_run(network, SECONDS(1) / 50);
            for (uint32_t i = 0; i < SIZE; i++) {
                enum member_status status = host_sees(&network->hosts[i], "n3");
                if (status == STATUS_LEAVING || status == STATUS_LEFT ||
                    (step > 350 && status != STATUS_ALIVE))
                    fail_msg("seed %d, n%u: status %d after %d ms", (int)seed, i + 1, (int)status,
                             step * 20);
            }
        }
        for (uint32_t i = 0; i < SIZE; i++)
            assert_null(strstr(buffer_text(&network->hosts[i].events), "member-leave"));
        assert_true(all_have_n3_at_its_new_place(network));
        network_free(network);
    }
}

enum { ALL = 40, STAYING = 10 };

static struct network *crowd(uint64_t seed)
{
    struct network *network = network_new(seed);
    for (uint32_t i = 0; i < ALL; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", i + 1);
        network_start(network, i, name, NULL);
        if (i > 0)
            host_join(network, &network->hosts[i], "10.0.0.1");
    }
    assert_true(network_run_until(network, SECONDS(60), network_agrees));
    return network;
}

static void come_back_together(struct network *network)
{
    for (uint32_t i = STAYING; i < ALL; i++) {
        char name[16], address[16];
        snprintf(name, sizeof name, "n%u", i + 1);
        snprintf(address, sizeof address, "10.0.1.%u", i + 1);
        network_move(network, &network->hosts[i], address);
        network_start(network, i, name, NULL);
        host_join(network, &network->hosts[i], "10.0.0.1");
    }
}

static bool all_are_where_they_returned(struct network *network)
{
    for (uint32_t i = 0; i < ALL; i++)
        for (uint32_t k = STAYING; k < ALL; k++) {
            struct member_view view;
            char name[16];
            snprintf(name, sizeof name, "n%u", k + 1);
            if (!serf_find_member(network->hosts[i].serf, span_text(name), &view) ||
                view.endpoint.address[2] != 1 || view.status != STATUS_ALIVE)
                return false;
        }
    return true;
}

/* The pods of a machine that went down, for example. */
TEST(many_that_return_together_are_alive_in_seconds)
{
    static const uint64_t away[] = {0, 2, 40};
    for (uint32_t turn = 0; turn < 3; turn++) {
        struct network *network = crowd(turn);
        for (uint32_t i = STAYING; i < ALL; i++)
            network_kill(network, &network->hosts[i]);
        network_run(network, SECONDS(away[turn]));
        come_back_together(network);
        for (uint32_t i = 0; i < STAYING; i++)
            buffer_reset(&network->hosts[i].events);
        assert_true(network_run_until(network, SECONDS(15), all_are_where_they_returned));
        network_run(network, SECONDS(30));
        assert_true(all_are_where_they_returned(network));
        for (uint32_t i = 0; i < STAYING; i++)
            assert_null(strstr(buffer_text(&network->hosts[i].events), "member-leave"));
        network_free(network);
    }
}

TEST(packets_that_are_lost_do_not_keep_it_from_moving)
{
    for (uint64_t seed = 0; seed < 100; seed++) {
        struct network *network = cluster(seed);
        network_kill(network, &network->hosts[2]);
        network->packet_loss = 0.3;
        come_back_elsewhere(network);
        network_run(network, SECONDS(10));
        network_heal(network);
        assert_true(network_run_until(network, SECONDS(70), all_have_n3_at_its_new_place));
        network_free(network);
    }
}

static void expect_the_name_to_stay(struct network *network)
{
    struct host *thief = network_start(network, SIZE, "n3", NULL);
    host_join(network, thief, "10.0.0.1");
    network_run(network, SECONDS(40));
    for (uint32_t i = 0; i < SIZE; i++) {
        assert_int_equal(host_sees(&network->hosts[i], "n3"), STATUS_ALIVE);
        assert_int_equal(place(&network->hosts[i], "n3"), 3);
        assert_false(host_logged(&network->hosts[i], "EventMemberLeave"));
        assert_false(host_logged(&network->hosts[i], "EventMemberFailed"));
    }
    assert_true(host_logged(thief, "Node name conflicts with another node at 10.0.0.3:7946"));
    assert_true(host_logged(thief, "minority in name conflict resolution"));
    network_free(network);
}

/* Its machine stands still, and a clone of it starts. */
TEST(who_is_silent_for_four_seconds_keeps_its_name)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct network *network = cluster(seed);
        struct host *holder = &network->hosts[2];
        holder->paused = true;
        struct host *clone = network_start(network, SIZE, "n3", NULL);
        host_join(network, clone, "10.0.0.1");
        network_run(network, SECONDS(1) + seed % 4 * SECONDS(1));
        holder->paused = false;
        network_run(network, SECONDS(10));
        assert_true(clone->stopped);
        network_kill(network, clone);
        network_run(network, SECONDS(30));
        assert_false(holder->stopped);
        for (uint32_t i = 0; i < SIZE; i++) {
            assert_int_equal(place(&network->hosts[i], "n3"), 3);
            assert_false(host_logged(&network->hosts[i], "EventMemberFailed: n3"));
        }
        network_free(network);
    }
}

TEST(a_name_that_is_answered_to_is_not_moved)
{
    expect_the_name_to_stay(cluster(1));
}

TEST(an_answer_through_helpers_counts_as_well)
{
    struct network *network = cluster(2);
    struct host *thief = network_start(network, SIZE, "thief", NULL);
    network_kill(network, thief);
    network_cut(network, thief, &network->hosts[2], true, true);
    expect_the_name_to_stay(network);
}

/* Tells one member who is alive at this address, as gossip would. */
static void claim_name(struct network *network, struct host *told, const char *name,
                       const char *address)
{
    static const uint8_t versions[] = {1, 5, 2, 2, 5, 4};
    struct endpoint where;
    struct buffer message;
    endpoint_from_text(&where, address, 7946);
    struct alive_message alive = {.incarnation = 1,
                                  .node = span_text(name),
                                  .address = span_make(where.address, 4),
                                  .port = where.port,
                                  .versions = span_make(versions, sizeof versions)};
    buffer_init(&message, 1024);
    message_write(&message, MESSAGE_ALIVE, &alive_structure, &alive);
    host_deliver(network, told, buffer_span(&message));
    buffer_fini(&message);
}

static void claim(struct network *network, struct host *told, const char *address)
{
    claim_name(network, told, "n3", address);
}

TEST(a_name_moves_to_no_address_that_is_silent_itself)
{
    struct network *network = cluster(34);
    network_kill(network, &network->hosts[2]);
    claim(network, &network->hosts[0], "10.0.0.77");
    network_run(network, SECONDS(3));
    assert_int_equal(place(&network->hosts[0], "n3"), 3);
    network_free(network);
}

TEST(a_name_stays_where_it_is_answered_to_and_nobody_asks_again_at_once)
{
    struct network *network = cluster(35);
    struct host *told = &network->hosts[0];
    network->tracing = true;
    claim(network, told, "10.0.0.77");
    network_run(network, SECONDS(3));
    size_t asked = network->trace.size;
    for (int i = 0; i < 10; i++) {
        claim(network, told, "10.0.0.77");
        network_run(network, SECONDS(1));
    }
    assert_true(network->trace.size - asked < 10 * asked); /* what runs anyway */
    assert_int_equal(place(told, "n3"), 3);
    assert_true(network_agrees(network));
    assert_false(host_logged(told, "Updating address"));
    assert_false(host_logged(told, "EventMemberFailed"));
    network_free(network);
}

/* How many answers to a query about n3 name this last byte of an address, 10.0.0.x. */
static uint32_t votes_for(const struct host *asker, uint8_t last)
{
    const uint8_t address[] = {10, 0, 0, last};
    uint32_t votes = 0;
    struct span rest = buffer_span(&asker->answers);
    const uint8_t *found;
    while (rest.size > 0 && (found = memmem(rest.data, rest.size, address, sizeof address))) {
        votes++;
        rest = span_from(rest, (size_t)(found - rest.data) + sizeof address);
    }
    return votes;
}

TEST(who_asks_which_life_is_meant_gets_the_vote_when_the_other_is_silent)
{
    for (int silent = 0; silent < 2; silent++) {
        struct network *network = cluster(40);
        struct buffer error;
        buffer_init(&error, 256);
        struct host *asker;
        if (silent) {
            network_kill(network, &network->hosts[2]);
            network_move(network, &network->hosts[2], "10.0.0.99");
            asker = network_start(network, 2, "n3", NULL);
        } else {
            asker = network_start(network, SIZE, "n3", NULL);
        }
        host_join(network, asker, "10.0.0.1");
        network_run(network, SECONDS(1) / 5); /* nobody has looked into it yet */
        struct serf_query_parameters parameters = {.name = span_text("_serf_conflict"),
                                                   .payload = span_text("n3")};
        assert_true(serf_query(asker->serf, network->now, &parameters, &error) > 0);
        host_drain(network, asker);
        network_run(network, SECONDS(3));
        assert_true(votes_for(asker, silent ? 99 : 3) >= SIZE - 2);
        assert_int_equal(votes_for(asker, silent ? 3 : 99), 0);
        buffer_fini(&error);
        network_free(network);
    }
}

/* A replacement was started too early, and again when the former instance had ended. */
TEST(a_name_that_was_answered_to_moves_once_its_member_is_gone)
{
    struct network *network = cluster(37);
    for (uint32_t i = 0; i < SIZE; i++)
        if (i != 2)
            claim(network, &network->hosts[i], "10.0.0.99");
    network_run(network, SECONDS(3));
    network_kill(network, &network->hosts[2]);
    come_back_elsewhere(network);
    assert_true(network_run_until(network, SECONDS(10), all_have_n3_at_its_new_place));
    network_free(network);
}

/* Starts two members of one name beside three others. Returns how many of the two go on. */
static int clones_that_live(uint64_t seed)
{
    struct network *network = network_new(seed);
    for (uint32_t i = 0; i < 5; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", i < 4 ? i + 1 : 4);
        host_join(network, network_start(network, i, name, NULL), i < 4 ? "10.0.0.1" : "10.0.0.3");
        network_run(network, i < 2 ? SECONDS(5) : 0);
    }
    for (int step = 0; step < 3000; step++) {
        network_run(network, SECONDS(1) / 50);
        for (uint32_t i = 3; i < 5; i++)
            if (network->hosts[i].serf && network->hosts[i].stopped)
                network_kill(network, &network->hosts[i]);
    }
    int count = (network->hosts[3].serf != NULL) + (network->hosts[4].serf != NULL);
    network_free(network);
    return count;
}

TEST(one_of_two_clones_that_start_together_keeps_the_name)
{
    for (uint64_t seed = 0; seed < 300; seed++)
        if (clones_that_live(seed) != 1)
            fail_msg("seed %llu", (unsigned long long)seed);
}

static void leave_and_come_back_elsewhere(struct network *network, uint32_t number)
{
    struct host *host = &network->hosts[number];
    char name[16], address[16];
    uint32_t command = host_leave(network, host);
    for (int turn = 0; turn < 1000 && host->done_command != command; turn++)
        network_run(network, SECONDS(1) / 100);
    network_kill(network, host);
    snprintf(name, sizeof name, "n%u", number + 1);
    snprintf(address, sizeof address, "10.0.0.%u", 101 + number);
    network_move(network, host, address);
    network_start(network, number, name, NULL);
    host_join(network, host, number == 0 ? "10.0.0.2" : "10.0.0.101");
    network_run(network, SECONDS(1) / 10);
}

/* Gossip of a leave outlasts it. Who takes it for news of the next life tells that one nothing of its own leave. */
TEST(nobody_fails_when_all_leave_in_turn_and_are_back_elsewhere_at_once)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct network *network = cluster(seed);
        for (uint32_t i = 0; i < SIZE; i++) {
            leave_and_come_back_elsewhere(network, i);
            assert_true(host_logged(&network->hosts[i], "Refuting a dead message"));
        }
        network_run(network, SECONDS(20));
        assert_true(network_agrees(network));
        for (uint32_t i = 0; i < SIZE; i++)
            assert_false(host_logged(&network->hosts[i], "EventMemberFailed"));
        network_free(network);
    }
}
