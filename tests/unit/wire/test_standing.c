/* What clients are told about a member's standing. */
#include "standing.h"

#include "unit_test.h"

/* Calls `check` for every combination of facts. */
static void for_all_standings(void (*check)(struct standing standing))
{
    for (unsigned bits = 0; bits < 3 * 4 * 64; bits++)
        check(standing_of(&(struct standing_facts){
            .list = (enum member_list_state)(bits / 256),
            .key_conflict = (enum key_conflict)(bits / 64 % 4),
            .has_met = bits & 1,
            .has_peers = bits & 2,
            .finds_no_peer = bits & 4,
            .knows_only_gossip = bits & 8,
            .is_discovering = bits & 16,
            .is_cut_off = bits & 32,
        }));
}

static void check_watchers(struct standing standing)
{
    if (standing.kind == STANDING_APART)
        assert_int_equal(standing_list_state(standing), MEMBER_LIST_ISOLATED);
    if (standing_halt_name(standing))
        assert_int_not_equal(standing_list_state(standing), MEMBER_LIST_USABLE);
}

TEST(a_member_that_may_not_run_jobs_never_tells_its_watchers_that_its_list_is_usable)
{
    for_all_standings(check_watchers);
}

static void check_stats(struct standing standing)
{
    const struct standing read =
        standing_from_stats(standing_list_state(standing), span_text(standing_halt_name(standing)));
    assert_int_equal(standing_list_state(read), standing_list_state(standing));
    assert_ptr_equal(standing_trouble(read), standing_trouble(standing));
    assert_int_equal(read.kind == STANDING_APART, standing.kind == STANDING_APART);
}

TEST(a_command_reads_the_same_verdict_from_the_stats)
{
    for_all_standings(check_stats);
}

TEST(an_agent_that_halts_its_jobs_to_shut_down_is_not_apart)
{
    assert_int_equal(standing_from_stats(MEMBER_LIST_USABLE, span_text(JOBS_HALTED_SHUTDOWN)).kind,
                     STANDING_CONNECTED);
}
