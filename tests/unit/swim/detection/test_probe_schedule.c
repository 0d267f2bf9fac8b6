/* Tests which member each probe goes to: the shared schedule, and the rounds that keep a wrong
 * clock or a changing list from starving a member. tests/sim/test_probe_schedule.py has whole
 * clusters. */
#include "unit_test.h"

#include "siphash.h"
#include "swim_node.h"

#include <stdio.h>

#define MS(n) ((uint64_t)(n) * NANOSECONDS_PER_MS)
#define S(n)  ((uint64_t)(n) * NANOSECONDS_PER_S)

enum { LAST = 13, PEERS = LAST - 1 }; /* the peers are m2 to m`LAST` */

constexpr uint64_t TODAY = 1800000000; /* in Unix seconds */

static struct swim_node *new_node(void)
{
    struct swim_node *node = swim_node_with_peers(LAST, NULL);
    node->auto_ack = true;
    swim_node_run(node, S(60));
    return node;
}

static uint32_t probed_member(const struct swim_node *node)
{
    return member_endpoint(&node->core.table, node->swim->probe.member).address[3];
}

static uint64_t until_tick(const struct swim_node *node)
{
    return node->swim->probe.tick.deadline - node->core.now;
}

/* Runs until the next tick, and returns the number of the member that it has probed. */
static uint32_t tick(struct swim_node *node)
{
    swim_node_clear(node);
    swim_node_run(node, until_tick(node));
    return probed_member(node);
}

/* The same, with this time on the wall clock. */
static uint32_t tick_at(struct swim_node *node, uint64_t wall_clock)
{
    core_set_wall_clock(&node->core, wall_clock - until_tick(node));
    return tick(node);
}

static uint64_t position_of(uint32_t member)
{
    char name[16];
    snprintf(name, sizeof name, "m%u", member);
    return siphash(&(struct siphash_key){}, span_text(name));
}

/* Returns how many places after the local member it is, on the ring of m1 to m`last`. The hash is
 * spelled out, because members of different releases must agree on it. */
static uint32_t places_to(uint32_t member, uint32_t last)
{
    uint32_t places = 0;
    for (uint32_t other = 2; other <= last; other++)
        places += position_of(other) - position_of(1) <= position_of(member) - position_of(1);
    return places;
}

/* Returns how many places along the ring the target is in an interval, among 9 to 16 peers. */
static uint32_t places_in(uint64_t interval, uint32_t peers)
{
    uint32_t step = interval % 16;
    return 1 + (step < peers ? step : step - 8);
}

struct gaps {
    uint32_t probes, longest; /* the most probes from one of a peer to its next */
    uint32_t last_probe[LAST + 1];
};

static void note_probe(struct gaps *gaps, uint32_t member)
{
    gaps->probes++;
    for (uint32_t peer = 2; peer <= LAST; peer++)
        if (gaps->probes - gaps->last_probe[peer] > gaps->longest)
            gaps->longest = gaps->probes - gaps->last_probe[peer];
    if (member <= LAST)
        gaps->last_probe[member] = gaps->probes;
}

/* --- the schedule --- */

TEST(the_wall_clock_says_how_many_places_along_the_ring_the_target_is)
{
    struct swim_node *node = new_node();
    tick_at(node, S(TODAY) + MS(500));
    for (uint64_t second = TODAY + 1; second < TODAY + 3 * PEERS; second++)
        assert_int_equal(places_to(tick(node), LAST), places_in(second, PEERS));
    swim_node_free(node);
}

/* A suspicion is confirmed only by members that have not reported it yet. */
TEST(up_to_eight_consecutive_intervals_have_different_targets_and_so_different_probers)
{
    for (uint32_t peers = 1; peers <= 18; peers++) {
        struct swim_node *node = swim_node_with_peers(1 + peers, NULL);
        node->auto_ack = true;
        tick_at(node, S(TODAY) + MS(500));
        uint32_t last_probe[20] = {};
        for (uint32_t probe = 100; probe < 170; probe++) {
            uint32_t member = tick(node);
            assert_true(probe - last_probe[member] >= (peers < 8 ? peers : 8));
            assert_true(last_probe[member] == 0 || probe - last_probe[member] < 2 * peers);
            last_probe[member] = probe;
        }
        for (uint32_t member = 2; member <= 1 + peers; member++)
            assert_true(last_probe[member] > 0);
        swim_node_free(node);
    }
}

TEST(the_schedule_follows_an_arrival_and_a_departure_at_once)
{
    struct swim_node *node = new_node();
    while (node->swim->probe_schedule.owed > 0)
        tick(node);
    tick_at(node, S(TODAY) + MS(500));
    for (uint64_t second = TODAY + 1; second < TODAY + PEERS; second++) {
        uint32_t last = second % 2 ? LAST + 1 : LAST;
        if (last > LAST)
            swim_node_receive_alive(node, LAST + 1, (uint32_t)(second - TODAY));
        else
            swim_node_receive_dead(node, LAST + 1, (uint32_t)(second - TODAY), 2);
        assert_int_equal(places_to(tick(node), last), places_in(second, last - 1));
    }
    swim_node_free(node);
}

TEST(the_schedule_follows_a_clock_that_was_stepped_from_the_next_tick_on)
{
    static const uint64_t seconds[] = {TODAY, TODAY + 3600, TODAY - 3600, TODAY - 3599, 5};
    struct swim_node *node = new_node();
    for (size_t i = 0; i < sizeof seconds / sizeof *seconds; i++) {
        tick_at(node, S(seconds[i]) + MS(500));
        assert_int_equal(places_to(tick(node), LAST), places_in(seconds[i] + 1, PEERS));
    }
    swim_node_free(node);
}

TEST(a_tick_near_the_edge_of_an_interval_neither_repeats_nor_skips_a_target)
{
    for (uint64_t first = 0; first < 2; first++) {
        struct swim_node *node = new_node();
        for (uint64_t i = first; i < 3 * PEERS; i++) {
            uint64_t wall_clock = i % 2 ? S(TODAY + i) + MS(40) : S(TODAY + i) - MS(40);
            uint32_t places = places_to(tick_at(node, wall_clock), LAST);
            /* The side of the edge on which the first tick falls decides for all. */
            if (i > first)
                assert_int_equal(places, places_in(TODAY + i - (first == 0), PEERS));
        }
        swim_node_free(node);
    }
}

TEST(a_tick_that_fires_late_keeps_the_target_of_its_interval)
{
    struct swim_node *node = new_node();
    tick_at(node, S(TODAY) + MS(800));
    for (uint64_t second = TODAY + 1; second < TODAY + 2 * PEERS; second++) {
        swim_node_stall(node, until_tick(node) + (second % 2 ? MS(400) : 0));
        assert_int_equal(places_to(probed_member(node), LAST), places_in(second, PEERS));
    }
    swim_node_free(node);
}

/* Asserts that the ring has exactly the live ones among m2 to m`last`, in order. */
static void assert_ring(const struct swim_node *node, uint32_t last)
{
    const struct probe_schedule *schedule = &node->swim->probe_schedule;
    uint32_t places = 0;
    assert_int_equal(schedule->count, core_other_live_count(&node->core));
    for (uint32_t i = 0; i < schedule->count; i++) {
        uint32_t member = member_endpoint(&node->core.table, schedule->ring[i]).address[3];
        assert_int_equal(swim_node_state_of(node, member), NODE_ALIVE);
        assert_true(places_to(member, last) > places);
        places = places_to(member, last);
    }
}

TEST(the_ring_stays_in_order_however_many_arrive_and_depart_between_two_probes)
{
    constexpr uint32_t last = 60;
    struct swim_node *node = new_node();
    for (uint32_t round = 2; round < 100; round++) {
        for (uint32_t changes = 0; changes < round % 40; changes++) {
            uint32_t member = 2 + (uint32_t)random_below(&node->core.random, last - 1);
            swim_node_clear(node);
            if (random_below(&node->core.random, 3) > 0)
                swim_node_receive_alive(node, member, 100 * round + changes);
            else
                swim_node_receive_dead(node, member, 100 * round + changes, member);
        }
        tick(node);
        assert_ring(node, last);
    }
    swim_node_free(node);
}

TEST(a_newcomer_that_gets_the_slot_of_another_member_does_not_get_its_place)
{
    for (uint32_t member = 2; member <= LAST; member++) {
        struct swim_node *node = new_node();
        struct member_table *table = &node->core.table;
        const struct member_record *slot = swim_node_record(node, member);
        member_leave_swim(table, (uint32_t)(slot - table->records));
        member_free_if_unknown(table, (uint32_t)(slot - table->records));
        swim_node_receive_alive(node, LAST + 1, 1);
        assert_ptr_equal(swim_node_record(node, LAST + 1), slot);
        tick(node);
        assert_ring(node, LAST + 1);
        swim_node_free(node);
    }
}

TEST(new_tags_and_suspicions_do_not_sort_the_ring_again)
{
    struct swim_node *node = new_node();
    uint64_t revision = node->swim->probe_schedule.revision;
    swim_node_receive_alive_with(node, 2, 2, MEMBERLIST_VERSION_MAX, "new");
    swim_node_receive_suspect(node, 3, 1, 4);
    tick(node);
    assert_int_equal(node->swim->probe_schedule.revision, revision);
    swim_node_free(node);
}

/* --- rounds --- */

/* Returns the longest gap if the clock starts at `phase`, and moves by `step_ms` with each tick. */
static uint32_t longest_gap(uint64_t phase, int64_t step_ms)
{
    struct swim_node *node = new_node();
    struct gaps gaps = {};
    for (int64_t probe = 0; probe < 10 * PEERS; probe++)
        note_probe(&gaps, tick_at(node, S(TODAY) + phase + MS(probe * step_ms)));
    swim_node_free(node);
    return gaps.longest;
}

/* SWIM's random order guarantees the same. */
TEST(every_member_is_probed_within_two_rounds_if_the_clock_stops_races_or_runs_backward)
{
    static const int64_t steps_ms[] = {0, -1000, 3000, 1000 * PEERS, -1000 * PEERS};
    for (size_t i = 0; i < sizeof steps_ms / sizeof *steps_ms; i++)
        for (uint64_t phase = MS(10); phase < S(1); phase += MS(490))
            assert_true(longest_gap(phase, steps_ms[i]) < 2 * PEERS);
}

/* Near an edge, every other tick counts for the interval that it has skipped. Such a tick follows
 * the schedule even if that repeats a target, so a round can take twice as many probes. */
TEST(ticks_that_are_two_intervals_apart_starve_no_member)
{
    assert_true(longest_gap(MS(500), 2000) < 2 * PEERS);
    assert_true(longest_gap(MS(990), 2000) < 2 * PEERS);
    assert_true(longest_gap(MS(10), 2000) < 4 * PEERS);
}

TEST(every_member_is_probed_within_two_rounds_if_each_probe_overruns_its_tick)
{
    struct swim_node *node = new_node();
    struct gaps gaps = {};
    node->auto_ack = false;
    node->swim->local_member.health = 7;
    tick(node);
    for (int i = 0; i < 10 * PEERS; i++) {
        swim_node_clear(node);
        swim_node_run(node, S(4));
        note_probe(&gaps, probed_member(node));
        swim_node_receive_ack(node, probed_member(node), node->swim->probe.sequence);
        node->swim->local_member.health = 7;
        swim_node_run(node, 0);
    }
    assert_true(gaps.longest < 2 * PEERS);
    swim_node_free(node);
}

/* A round follows the schedule for one probe per member, and then needs at most one more for
 * each. */
TEST(every_member_is_probed_within_four_rounds_if_the_list_changes_in_every_interval)
{
    enum { VISITORS = 5 };
    struct swim_node *node = new_node();
    struct gaps gaps = {};
    core_set_wall_clock(&node->core, S(TODAY));
    for (uint32_t i = 0; i < 200 * PEERS; i++) {
        uint32_t visitor = LAST + 1 + (uint32_t)random_below(&node->random, VISITORS);
        uint32_t count = core_other_live_count(&node->core);
        swim_node_receive_alive(node, visitor, i + 1);
        if (core_other_live_count(&node->core) == count)
            swim_node_receive_dead(node, visitor, i + 1, 2);
        note_probe(&gaps, tick(node));
    }
    assert_true(gaps.longest < 4 * (PEERS + VISITORS));
    swim_node_free(node);
}

/* As in a rolling update, a new member arrives every `period` intervals, and an old one departs. */
static uint32_t longest_gap_while_replacing(uint32_t period)
{
    struct swim_node *node = new_node();
    struct gaps gaps = {};
    uint32_t newest = LAST + 1;
    core_set_wall_clock(&node->core, S(TODAY));
    swim_node_receive_alive(node, newest, 1);
    for (uint32_t i = 0; i < 100 * period; i++) {
        if (i % period == 0)
            swim_node_receive_alive(node, ++newest, 1);
        if (i % period == period / 3)
            swim_node_receive_dead(node, newest - 1, 1, 2);
        note_probe(&gaps, tick(node));
    }
    swim_node_free(node);
    return gaps.longest;
}

/* If each change of n moved the offset, the same members could be skipped in round after round. */
TEST(a_rolling_update_starves_no_member_whatever_its_pace)
{
    for (uint32_t period = 3; period <= 2 * PEERS; period++)
        assert_true(longest_gap_while_replacing(period) < 4 * (PEERS + 2));
}

/* If all members waited, a newcomer that dies at once could go unprobed for a whole round. */
TEST(a_newcomer_need_not_wait_for_the_next_round_while_the_clock_stands_still)
{
    uint32_t probed_early = 0;
    struct swim_node *node = new_node();
    for (uint32_t newcomer = LAST + 1; newcomer <= LAST + 20; newcomer++) {
        tick_at(node, S(TODAY));
        swim_node_receive_alive(node, newcomer, 1);
        while (node->swim->probe_schedule.owed > 0)
            probed_early += tick_at(node, S(TODAY)) == newcomer;
    }
    assert_true(probed_early >= 5); /* the chance is 1 - 1/e in each round */
    swim_node_free(node);
}
