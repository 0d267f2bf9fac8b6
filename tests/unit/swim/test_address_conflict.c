/* What a member makes of a name that others hold at another address than it does itself: who lives keeps
 * it, and who is silent is accused (src/swim/claim.c). */
#include "unit_test.h"

#include "swim_node.h"
#include "swim_internal.h"

#define MS(n) ((uint64_t)(n)*NANOSECONDS_PER_MS)
#define S(n)  ((uint64_t)(n)*NANOSECONDS_PER_S)

enum { HELD = 2, CLAIMED = 102, THIRD = 103 }; /* where m2 is, or is said to be */

/* Among m2 to m5, that answer nothing; it probes nobody and exchanges states with nobody. */
static struct swim_node *among_four(void)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct swim_node *node = swim_node_new(1, &config);
    swim_node_add_peers(node, 5);
    node->swim->config.probe_interval = S(1); /* from which suspicions have their times */
    return node;
}

static void hears_from(struct swim_node *node, uint8_t from, const char *name, uint8_t last_byte,
                       uint32_t incarnation)
{
    static const uint8_t versions[VERSIONS_SIZE] = {1, 4, 2, 2, 5, 5};
    uint8_t address[4] = {10, 0, 0, last_byte};
    struct alive_message alive = {.incarnation = incarnation,
                                  .node = span_text(name),
                                  .address = span_make(address, 4),
                                  .port = 7946,
                                  .versions = span_make(versions, VERSIONS_SIZE)};
    swim_node_receive(node, from, MESSAGE_ALIVE, &alive_structure, &alive);
    swim_node_run(node, MS(1)); /* the first pings go out */
}

static void hears_of(struct swim_node *node, const char *name, uint8_t last_byte,
                     uint32_t incarnation)
{
    hears_from(node, last_byte, name, last_byte, incarnation);
}

static void hears_that_m2_is_at(struct swim_node *node, uint8_t last_byte)
{
    hears_of(node, "m2", last_byte, 9);
}

static uint8_t place_of_m2(const struct swim_node *node)
{
    return identity_of(swim_node_record(node, 2)->identity)->address[3];
}

static uint32_t pings_to(const struct swim_node *node, uint8_t last_byte)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < node->sent_count; i++)
        count += node->sent[i].type == MESSAGE_PING && node->sent[i].to == last_byte;
    return count;
}

/* A member answers there to the name. */
static void is_answered_at(struct swim_node *node, uint8_t last_byte)
{
    uint32_t sequence = 0;
    for (uint32_t i = 0; i < node->sent_count; i++)
        if (node->sent[i].type == MESSAGE_PING && node->sent[i].to == last_byte)
            sequence = node->sent[i].sequence;
    assert_int_not_equal(sequence, 0);
    swim_node_receive_ack(node, last_byte, sequence);
}

TEST(a_silent_holder_is_accused_after_a_second)
{
    for (int answers = 0; answers < 2; answers++) {
        struct swim_node *node = among_four();
        hears_that_m2_is_at(node, CLAIMED);
        swim_node_run(node, MS(990));
        assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
        if (answers)
            is_answered_at(node, HELD);
        swim_node_run(node, MS(20));
        assert_int_equal(swim_node_state_of(node, 2), answers ? NODE_ALIVE : NODE_SUSPECT);
        assert_int_equal(place_of_m2(node), HELD);
        swim_node_free(node);
    }
}

/* It was silent for five seconds, and says that it lives. */
TEST(whoever_refutes_in_time_keeps_its_name)
{
    struct swim_node *node = among_four();
    hears_that_m2_is_at(node, CLAIMED);
    swim_node_run(node, MS(1010));
    for (uint32_t accuser = 3; accuser <= 5; accuser++)
        swim_node_receive_suspect(node, 2, 1, accuser);
    swim_node_run(node, MS(3900));
    hears_that_m2_is_at(node, CLAIMED);
    assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
    hears_of(node, "m2", HELD, 2);
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    assert_int_equal(place_of_m2(node), HELD);
    swim_node_free(node);
}

TEST(the_name_of_a_failed_member_is_free_for_a_higher_incarnation)
{
    for (uint32_t incarnation = 4; incarnation <= 6; incarnation++) {
        struct swim_node *node = among_four();
        swim_node_receive_dead(node, 2, 5, 3);
        hears_of(node, "m2", CLAIMED, incarnation);
        assert_int_equal(place_of_m2(node), incarnation > 5 ? CLAIMED : HELD);
        assert_int_equal(swim_node_state_of(node, 2), incarnation > 5 ? NODE_ALIVE : NODE_DEAD);
        assert_int_equal(pings_to(node, HELD), 0);
        swim_node_free(node);
    }
}

TEST(what_is_said_of_an_earlier_life_is_no_claim)
{
    struct swim_node *node = among_four();
    hears_of(node, "m2", HELD, 3);
    hears_from(node, 4, "m2", CLAIMED, 3);
    assert_int_equal(pings_to(node, HELD), 0);
    assert_int_equal(place_of_m2(node), HELD);
    swim_node_free(node);
}

TEST(a_holder_is_asked_once_in_two_seconds)
{
    struct swim_node *node = among_four();
    hears_that_m2_is_at(node, CLAIMED);
    is_answered_at(node, HELD);
    swim_node_clear(node);
    swim_node_run(node, MS(1900));
    hears_that_m2_is_at(node, THIRD);
    assert_int_equal(pings_to(node, HELD), 0);
    swim_node_run(node, MS(100));
    hears_that_m2_is_at(node, CLAIMED);
    assert_int_equal(pings_to(node, HELD), 1);
    swim_node_free(node);
}

/* It has left and come back elsewhere while its name was asked for. */
TEST(a_question_that_was_overtaken_accuses_nobody)
{
    struct swim_node *node = among_four();
    hears_that_m2_is_at(node, CLAIMED);
    swim_node_receive_dead(node, 2, 1, 2);
    hears_that_m2_is_at(node, THIRD);
    assert_int_equal(place_of_m2(node), THIRD);
    swim_node_run(node, MS(1100));
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_free(node);
}

TEST(a_holder_that_only_tcp_reaches_keeps_its_name)
{
    struct swim_node *node = among_four();
    hears_that_m2_is_at(node, CLAIMED);
    swim_node_run(node, MS(100));
    assert_int_equal(node->opened_count, 0); /* it may answer to the first ping */
    swim_node_run(node, MS(400));
    assert_int_equal(node->opened_count, 1);
    uint32_t stream = node->opened[0].stream;
    swim_name_inquiry_stream_done(node->swim, stream, true);
    swim_node_run(node, MS(1100));
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_free(node);
}

/* It has accepted that the former life has failed. */
TEST(who_is_silent_and_held_elsewhere_by_others_moves_after_a_second)
{
    for (int first = 0; first < 3; first++) {
        struct swim_node *node = among_four();
        if (first == 0)
            hears_that_m2_is_at(node, CLAIMED);
        swim_node_run(node, first == 1 ? MS(1500) : 0);
        hears_from(node, 3, "m2", CLAIMED, 9);
        swim_node_run(node, MS(1010));
        assert_int_equal(place_of_m2(node), CLAIMED);
        assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
        assert_int_equal(node->reports[EFFECT_SWIM_LEAVE].count, 1);
        swim_node_free(node);
    }
}

/* Else a copied machine would take the name after a second. */
TEST(a_newcomer_behind_address_translation_speaks_for_itself)
{
    struct swim_node *node = among_four();
    hears_from(node, THIRD, "m2", CLAIMED, 9);
    swim_node_run(node, MS(1010));
    assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
    assert_int_equal(place_of_m2(node), HELD);
    swim_node_free(node);
}

TEST(who_answers_moves_for_nobody)
{
    struct swim_node *node = among_four();
    hears_from(node, 3, "m2", CLAIMED, 9);
    is_answered_at(node, HELD);
    hears_from(node, 4, "m2", CLAIMED, 9);
    swim_node_run(node, MS(6000));
    assert_int_equal(place_of_m2(node), HELD);
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_free(node);
}

/* A newcomer contradicts the news of its death, and whoever hears of a holder that lives asks it. */
TEST(a_newcomer_hears_what_has_become_of_the_holder)
{
    for (int lives = 0; lives < 2; lives++) {
        struct swim_node *node = among_four();
        hears_that_m2_is_at(node, CLAIMED);
        if (lives)
            is_answered_at(node, HELD);
        swim_node_run(node, MS(1010));
        for (uint32_t accuser = 3; accuser <= 5 && !lives; accuser++)
            swim_node_receive_suspect(node, 2, 1, accuser);
        swim_node_clear(node);
        swim_node_run(node, lives ? MS(1000) : MS(4300));
        uint32_t told = 0;
        for (uint32_t i = 0; i < node->sent_count; i++)
            if (node->sent[i].to == CLAIMED) {
                assert_int_equal(node->sent[i].type, lives ? MESSAGE_ALIVE : MESSAGE_DEAD);
                assert_int_equal(node->sent[i].incarnation, lives ? 1 : 9);
                told++;
            }
        assert_int_equal(told, 1);
        swim_node_free(node);
    }
}

/* A forger could name anybody as the newcomer. */
TEST(newcomers_share_the_limit_of_answers_to_others)
{
    struct swim_node *node = among_four();
    hears_that_m2_is_at(node, CLAIMED);
    is_answered_at(node, HELD);
    swim_node_run(node, MS(1900));
    swim_node_clear(node);
    for (uint32_t source = 0; source < SOURCES; source++)
        while (swim_may_answer_elsewhere(node->swim, source))
            ;
    swim_node_run(node, MS(200));
    for (uint32_t i = 0; i < node->sent_count; i++)
        assert_int_not_equal(node->sent[i].to, CLAIMED);
    swim_node_free(node);
}
