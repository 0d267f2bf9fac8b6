/* How the time goes in which a suspect may defend itself (Lifeguard; memberlist specification, 7.6),
 * when others accuse it later than the first one. */
#include "unit_test.h"

#include "lone_member.h"

#define MS(n) ((uint64_t)(n)*NANOSECONDS_PER_MS)

/* m3 has accused m2. This member itself probes nobody. */
static struct lone *with_a_suspect(void)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct lone *lone = lone_new(1, &config);
    lone_meets(lone, 10);
    lone_hears_suspect(lone, 2, 1, 3);
    return lone;
}

/* 24 s with one accuser, 11.381 s with two, whenever the second one comes. */
TEST(a_suspicion_is_counted_from_the_first_accusation)
{
    struct lone *lone = with_a_suspect();
    lone_run(lone, MS(5000));
    lone_hears_suspect(lone, 2, 1, 4);
    lone_run(lone, MS(6380));
    assert_int_equal(lone_sees(lone, 2), NODE_SUSPECT);
    lone_run(lone, MS(2));
    assert_int_equal(lone_sees(lone, 2), NODE_DEAD);
    lone_free(lone);
}

TEST(a_late_accuser_leaves_the_suspect_the_time_to_answer)
{
    struct lone *lone = with_a_suspect();
    lone_run(lone, MS(10000));
    lone_hears_suspect(lone, 2, 1, 4);
    lone_hears_suspect(lone, 2, 1, 5); /* with these it had 4 s, which are over */
    /* A timer in the past would be reported as a standstill of the process. */
    assert_true(timer_heap_next(&lone->swim.timers) >= lone->swim.now);
    lone_run(lone, MS(1));
    lone_run(lone, MS(498));
    assert_int_equal(lone_sees(lone, 2), NODE_SUSPECT);
    lone_run(lone, MS(2));
    assert_int_equal(lone_sees(lone, 2), NODE_DEAD);
    lone_free(lone);
}

/* Gossip may have missed this member when the suspect refuted. */
TEST(a_suspect_hears_directly_that_its_time_is_nearly_over)
{
    struct lone *lone = with_a_suspect();
    lone_run(lone, MS(23499));
    lone_forget(lone);
    lone_run(lone, MS(2));
    const struct said *warning = lone_last(lone, MESSAGE_SUSPECT, 2);
    assert_ptr_equal(warning, &lone->said[0]);
    assert_ptr_equal(lone_last(lone, MESSAGE_PING, 2),
                     &lone->said[1]); /* its ack has the refutation */
    assert_int_equal(lone->said[1].datagram, warning->datagram);
    assert_int_equal(lone->said_count, 2);
    assert_int_equal(warning->to, 2);
    assert_string_equal(warning->from, "m1");
    assert_int_equal(warning->incarnation, 1);
    assert_true(warning->checked);
    lone_run(lone, MS(498));
    assert_int_equal(lone_sees(lone, 2), NODE_SUSPECT);
    lone_run(lone, MS(2));
    assert_int_equal(lone_sees(lone, 2), NODE_DEAD);
    lone_free(lone);
}

TEST(not_only_the_accuser_hears_that_the_accused_lives)
{
    struct lone *lone = lone_new(1, NULL);
    lone_meets(lone, 10);
    lone_hears_suspect(lone, 1, 1, 3);
    uint32_t others = 0;
    lone_run(lone, MS(2000));
    for (uint32_t i = 0; i < lone->said_count; i++)
        others += lone->said[i].type == MESSAGE_ALIVE && lone->said[i].to != 3;
    assert_true(others > 0);
    lone_free(lone);
}

static void accuses(struct lone *lone, const char *node, const char *from, uint32_t by)
{
    struct suspect_message suspect = {
        .incarnation = 1, .node = span_text(node), .from = span_text(from)};
    lone_hears(lone, by, MESSAGE_SUSPECT, &suspect_structure, &suspect);
}

static struct lone *without_gossip(void)
{
    struct lone *lone = lone_new(1, NULL);
    lone_meets(lone, 10);
    lone->swim.config.gossip_interval = 0;
    return lone;
}

/* It has refuted already, and the accuser has not heard of it. */
TEST(an_accuser_that_accuses_itself_is_answered_directly)
{
    static const struct {
        const char *node, *from;
        uint32_t by;
        bool is_answered;
    } accusations[] = {{"m1", "m3", 3, true},  {"m1", "m3", 3, true},    {"m1", "m3", 4, false},
                       {"m2", "m3", 3, false}, {"m1", "m99", 99, false}, {"m1", "m1", 1, false}};
    struct lone *lone = without_gossip();
    for (size_t i = 0; i < sizeof accusations / sizeof *accusations; i++) {
        lone_forget(lone);
        accuses(lone, accusations[i].node, accusations[i].from, accusations[i].by);
        assert_int_equal(lone->said_count, accusations[i].is_answered);
        if (accusations[i].is_answered) {
            assert_int_equal(lone_last(lone, MESSAGE_ALIVE, 1)->to, 3);
            assert_int_equal(lone_last(lone, MESSAGE_ALIVE, 1)->incarnation, 2);
        }
    }
    lone_hears_dead(lone, 1, 1, 3);
    assert_int_equal(lone->said_count, 1);
    swim_leave(&lone->swim, MS(5000));
    lone_drain(lone);
    lone_forget(lone);
    accuses(lone, "m1", "m3", 3);
    assert_int_equal(lone->said_count, 0);
    lone_free(lone);
}

TEST(answers_to_accusers_have_a_limit)
{
    struct lone *lone = without_gossip();
    for (int second = 0; second < 2; second++) {
        lone_forget(lone);
        for (int i = 0; i < 2 * ANSWERS_ELSEWHERE_MAX; i++)
            accuses(lone, "m1", "m3", 3);
        assert_int_equal(lone->said_count, ANSWERS_ELSEWHERE_MAX);
        lone_run(lone, MS(1000));
    }
    lone_free(lone);
}

/* Gossip has missed this member when the suspect refuted, or the suspect is of Serf and has yet to. */
TEST(a_suspect_that_answers_has_as_much_time_again)
{
    struct lone *lone = with_a_suspect();
    lone_hears_suspect(lone, 2, 1, 4);
    lone_hears_suspect(lone, 2, 1, 5);
    for (int rounds = 0; rounds < 3; rounds++) {
        lone_run(lone, MS(3550));
        const struct said *ping = lone_last(lone, MESSAGE_PING, 2);
        assert_true(lone->swim.now - ping->at <= MS(50));
        lone_hears_ack(lone, 2, ping->sequence);
    }
    lone_run(lone, MS(3900));
    assert_int_equal(lone_sees(lone, 2), NODE_SUSPECT);
    lone_run(lone, MS(200));
    assert_int_equal(lone_sees(lone, 2), NODE_DEAD);
    lone_free(lone);
}

TEST(an_accuser_after_the_warning_takes_no_time_from_the_suspect)
{
    struct lone *lone = with_a_suspect();
    lone_run(lone, MS(23500));
    assert_int_equal(lone_last(lone, MESSAGE_SUSPECT, 2)->to, 2);
    lone_run(lone, MS(1));
    lone_hears_suspect(lone, 2, 1, 4); /* with this one it had 11.381 s */
    lone_run(lone, MS(9));
    lone_hears_alive(lone, 2, 2);
    assert_int_equal(lone_sees(lone, 2), NODE_ALIVE);
    assert_int_equal(lone->swim.metrics.dead, 0);
    lone_free(lone);
}
