/* Who leads, and when a job may start. The local member is always "b". */
#include "election.h"

#include "buffer.h"

#include "unit_test.h"

#define S NANOSECONDS_PER_S

static bool has_lease;
static enum member_list_state list_state;

static struct election job_election(void)
{
    list_state = MEMBER_LIST_USABLE;
    has_lease = false;
    return (struct election){.tag = "job:x", .quorum = 1, .delay = 2 * S};
}

/* Holds the election among "b", which claims the job, and one other member with this status and
 * value of the job's tag. */
static enum election_result vote(struct election *election, uint64_t now, const char *name,
                                 const char *status, const char *state)
{
    bool is_alive = strcmp(status, "alive") == 0;
    const struct election_member members[] = {
        {.name = span_text("b"),
         .value = span_text("running:5"),
         .is_alive = true,
         .is_selected = true},
        {.name = span_text(name),
         .value = span_text(state),
         .is_alive = is_alive,
         .is_selected = true},
    };
    const struct election_input input = {.standing = standing_from_stats(list_state, SPAN_EMPTY),
                                         .alive = is_alive ? 2 : 1,
                                         .eligible = true,
                                         .has_lease = has_lease};
    if (list_state != MEMBER_LIST_NOT_JOINED)
        election_observe(election, &(struct election_view){span_text("b"), members, 2}, now);
    return election_decide(election, &input, now);
}

TEST(only_members_that_run_the_job_are_candidates)
{
    SCOPED(election_fini) struct election election = job_election();
    assert_int_equal(vote(&election, 0, "a", "alive", "standby:5"), ELECTION_LOST);
    assert_int_equal(vote(&election, 1 * S, "a", "alive", NULL), ELECTION_PENDING);
    assert_int_equal(vote(&election, 3 * S - 1, "a", "alive", "stopped"), ELECTION_PENDING);
    assert_int_equal(vote(&election, 3 * S, "a", "failed", "standby:5"), ELECTION_WON);
    election.tag = NULL;
    assert_int_equal(vote(&election, 4 * S, "a", "alive", NULL), ELECTION_LOST);
}

TEST(a_candidate_in_a_better_condition_wins_whatever_its_name)
{
    SCOPED(election_fini) struct election election = job_election();
    election.delay = 0;
    assert_int_equal(vote(&election, 0, "a", "alive", "drained:5"), ELECTION_WON);
    assert_int_equal(vote(&election, 0, "a", "alive", "running:5:failing"), ELECTION_PENDING);
    assert_int_equal(vote(&election, 0, "a", "alive", "failing:5"), ELECTION_WON);
    assert_int_equal(vote(&election, 0, "a", "alive", "running:5:later-word"), ELECTION_LOST);
}

TEST(a_leader_waits_until_the_previous_runner_gives_up_its_claim)
{
    SCOPED(election_fini) struct election election = job_election();
    assert_int_equal(vote(&election, 0, "c", "alive", "running:5"), ELECTION_PENDING);
    assert_int_equal(vote(&election, 100 * S, "c", "alive", "running:5"), ELECTION_PENDING);
    assert_int_equal(vote(&election, 100 * S, "c", "alive", "standby:5"), ELECTION_WON);
}

TEST(a_claim_that_just_ends_is_followed_by_the_stop_timeout_of_its_member)
{
    static const char *const ends[][3] = {{"a", "left", "running:30"},
                                          {"a", "failed", "running:30"},
                                          {"a", "alive", NULL},
                                          {"pruned", "alive", NULL}};
    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++) {
        SCOPED(election_fini) struct election election = job_election();
        const char *const *end = ends[i];
        uint64_t clear = 31 * S + ELECTION_MARGIN_NS;
        assert_int_equal(vote(&election, 0, "a", "alive", "running:30"), ELECTION_LOST);
        assert_int_equal(vote(&election, 1 * S, end[0], end[1], end[2]), ELECTION_PENDING);
        assert_int_equal(vote(&election, clear - 1, end[0], end[1], end[2]), ELECTION_PENDING);
        assert_int_equal(vote(&election, clear, end[0], end[1], end[2]), ELECTION_WON);
    }
}

TEST(a_vanished_runner_is_missing_until_it_shows_a_tag_again_or_must_have_stopped)
{
    static const char *const returns[] = {"standby:30", "running:30", "stopped"};
    for (size_t i = 0; i < sizeof returns / sizeof returns[0]; i++) {
        SCOPED(election_fini) struct election election = job_election();
        vote(&election, 0, "a", "alive", "running:30");
        vote(&election, 1 * S, "a", "left", "running:30");
        vote(&election, 2 * S, "c", "alive", returns[i]);
        assert_true(election_misses_runner(&election, 2 * S));
        assert_false(election_misses_runner(&election, 31 * S + ELECTION_MARGIN_NS));
        vote(&election, 3 * S, "c", "alive", "standby:30");
        vote(&election, 3 * S, "a", "alive", NULL);
        assert_true(election_misses_runner(&election, 3 * S));
        vote(&election, 4 * S, "a", "alive", returns[i]);
        assert_false(election_misses_runner(&election, 4 * S));
    }
}

TEST(a_newcomer_waits_for_a_runner_that_may_just_have_left_but_at_most_an_hour)
{
    SCOPED(election_fini) struct election election = job_election();
    const char *claim = "running:99999999999999999999999";
    assert_int_equal(vote(&election, 0, "a", "left", claim), ELECTION_PENDING);
    assert_int_equal(vote(&election, 3600 * S, "a", "left", claim), ELECTION_PENDING);
    assert_int_equal(vote(&election, 3602 * S, "a", "left", claim), ELECTION_WON);
}

TEST(after_its_agent_has_hung_a_member_abstains_until_its_list_is_current)
{
    SCOPED(election_fini) struct election election = job_election();
    election.delay = 0;
    election_quarantine(&election, 0);
    assert_int_equal(vote(&election, 34 * S, "c", "alive", "standby:5"), ELECTION_LOST);
    assert_int_equal(vote(&election, 35 * S, "c", "alive", "standby:5"), ELECTION_WON);
    election_quarantine(&election, 40 * S);
    assert_int_equal(vote(&election, 41 * S, "c", "alive", "running:5"), ELECTION_PENDING);
    assert_int_equal(vote(&election, 42 * S, "c", "alive", "standby:5"), ELECTION_WON);
    election_quarantine(&election, 50 * S);
    assert_int_equal(vote(&election, 51 * S, "c", "alive", NULL), ELECTION_WON);
}

TEST(no_member_leads_before_joining_or_without_the_quorum)
{
    SCOPED(election_fini) struct election election = job_election();
    election.delay = 0;
    list_state = MEMBER_LIST_NOT_JOINED;
    assert_int_equal(vote(&election, 0, "c", "alive", NULL), ELECTION_LOST);
    list_state = MEMBER_LIST_ISOLATED;
    assert_int_equal(vote(&election, 0, "c", "failed", NULL), ELECTION_WON);
    election.quorum = 2;
    assert_int_equal(vote(&election, 0, "c", "alive", NULL), ELECTION_LOST);
    list_state = MEMBER_LIST_USABLE;
    assert_int_equal(vote(&election, 0, "c", "alive", NULL), ELECTION_WON);
    assert_int_equal(vote(&election, 0, "c", "left", NULL), ELECTION_LOST);
}

TEST(while_a_runner_has_its_lease_the_member_list_need_not_show_a_quorum)
{
    SCOPED(election_fini) struct election election = job_election();
    election.delay = 0;
    election.quorum = 2;
    has_lease = true;
    list_state = MEMBER_LIST_ISOLATED;
    assert_int_equal(vote(&election, 0, "c", "alive", NULL), ELECTION_WON);
    assert_int_equal(vote(&election, 0, "c", "left", NULL), ELECTION_WON);
    election.tag = NULL;
    assert_int_equal(vote(&election, 0, "c", "alive", NULL), ELECTION_WON);
    assert_int_equal(vote(&election, 0, "c", "left", NULL), ELECTION_LOST);
}

/* Holds the election for "b", a drained incumbent, while only `successor` claims the job. */
static enum election_result yield_to(struct election *election, const char *successor, uint64_t now)
{
    const struct election_member members[] = {
        {span_text("b"), span_text("running:5:drained:sticky"), true, true},
        {span_text("a"), span_text(*successor == 'a' ? "running:5" : "stopped"), true, true},
        {span_text("c"), span_text(*successor == 'c' ? "running:5" : "stopped"), true, true},
    };
    const struct election_input input = {.standing = {STANDING_CONNECTED, STANDING_HAS_PEERS},
                                         .alive = 3,
                                         .eligible = true,
                                         .is_running = true};
    election_observe(election, &(struct election_view){span_text("b"), members, 3}, now);
    return election_decide(election, &input, now);
}

TEST(a_drained_runner_works_for_the_whole_delay_of_its_latest_successor)
{
    for (int changes = 0; changes < 2; changes++) {
        SCOPED(election_fini) struct election election = job_election();
        const char *latest = changes ? "c" : "a";
        uint64_t ready_at = (changes ? 2 * S : 1 * S) + election.delay;
        election.is_sticky = true;
        election_started(&election);
        assert_int_equal(yield_to(&election, "a", 1 * S), ELECTION_YIELDING);
        assert_int_equal(yield_to(&election, latest, 2 * S), ELECTION_YIELDING);
        assert_int_equal(yield_to(&election, latest, ready_at - 1), ELECTION_YIELDING);
        assert_int_equal(yield_to(&election, latest, ready_at), ELECTION_LOST);
    }
}

TEST(a_job_is_identified_by_its_key_or_else_its_filters)
{
    char tag[JOB_TAG_SIZE], other[JOB_TAG_SIZE];
    election_job_tag("backup", "db", SPAN_EMPTY, tag);
    assert_string_equal(tag, "job:backup");
    election_job_tag("a key=with, syntax", NULL, SPAN_EMPTY, tag);
    assert_int_equal(strlen(tag), strlen("job:#12345678"));
    election_job_tag(NULL, "db", SPAN_EMPTY, tag);
    election_job_tag(NULL, "DB", SPAN_EMPTY, other);
    assert_string_equal(tag, other);
    election_job_tag(NULL, "db", span_text("role"), other);
    assert_string_not_equal(tag, other);
}
