/* Tests the job census, and the finding and the report that follow from it, against a fake core. */
#include "support.h"

#include "job_findings.h"

enum { MEMBERS_MAX = 20 };

static struct member_view members[MEMBERS_MAX];
static struct buffer metas[MEMBERS_MAX];
static uint64_t now = NANOSECONDS_PER_S;
static struct job_census census;
static const struct text_list *expectations;

bool serf_next_member(const struct serf *serf, uint32_t *position, struct member_view *member)
{
    (void)serf;
    if (*position >= MEMBERS_MAX || members[*position].status == STATUS_NONE)
        return false;
    *member = members[(*position)++];
    return true;
}

bool serf_find_member(const struct serf *, struct span, struct member_view *)
{
    return false;
}

int64_t unix_time_of(uint64_t time)
{
    return (int64_t)(time / NANOSECONDS_PER_S);
}

/* Sets a member that has the tag job:x. One whose value says "drained" is in maintenance. */
static void set(char name, enum member_status status, const char *value)
{
    struct buffer *meta = &metas[name - 'a'];
    bool drained = strstr(value, "drained") != NULL;
    buffer_fini(meta);
    buffer_init(meta, META_SIZE_MAX);
    buffer_append_u8(meta, TAGS_MAGIC);
    msgpack_write_map(meta, 2);
    msgpack_write_string_text(meta, "job:x");
    msgpack_write_string_text(meta, value);
    msgpack_write_string_text(meta, drained ? "serf:maint" : "job:not-a-job");
    msgpack_write_string_text(meta, "on");
    members[name - 'a'] =
        (struct member_view){.name = span_make(&"abcdefghijklmnopqrst"[name - 'a'], 1),
                             .status = status,
                             .meta = buffer_span(meta)};
}

/* Lets time pass, and compares the finding, which begins with "!" if it is urgent. */
static void expect_after(uint32_t seconds, const char *expected)
{
    SCOPED(findings_fini) struct findings findings = {};
    BUFFER(text, 4096);
    now += seconds * NANOSECONDS_PER_S;
    assert_true(job_census_take(&census, NULL, expectations, now));
    find_job_problems(&(struct diagnose_input){.jobs = &census}, &findings);
    find_slow_stops(&(struct diagnose_input){.jobs = &census}, &findings);
    for (size_t i = 0; i < findings.count; i++)
        buffer_printf(&text, "%s%s", findings.items[i].urgent ? "!" : "", findings.items[i].what);
    assert_string_equal(buffer_text(&text), expected);
}

static void expect_in_report(const char *expected)
{
    BUFFER(out, 4096);
    struct json_writer json = json_writer_make(&out, JSON_STYLE_COMPACT);
    job_report_write(&census, LEVEL_HEALTHY, &json);
    assert_contains(buffer_text(&out), expected);
}

static int tear_down(void **state)
{
    (void)state;
    job_census_fini(&census);
    expectations = NULL;
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        buffer_fini(&metas[i]);
        members[i].status = STATUS_NONE;
    }
    return 0;
}

TEST_F(a_failing_job_is_urgent_unless_it_runs_elsewhere, NULL, tear_down)
{
    set('a', STATUS_ALIVE, "running:5:failing");
    expect_after(0, "!Job x keeps failing on a");
    expect_in_report("\"state\":\"failing\",\"runners\":[\"a\"]");
    set('a', STATUS_ALIVE, "failing:5");
    set('b', STATUS_ALIVE, "running:5");
    expect_after(0, "Job x keeps failing on a");
    expect_in_report("\"summary\":\"running on b\",\"detail\":\"failing on a\"");
    set('a', STATUS_FAILED, "failing:5");
    expect_after(100, "");
    assert_int_equal(census.job_count, 1);
}

TEST_F(a_job_without_a_runner_is_reported_after_30_seconds, NULL, tear_down)
{
    set('a', STATUS_FAILED, "running:5");
    set('b', STATUS_ALIVE, "standby:5");
    expect_after(0, "");
    expect_in_report("\"state\":\"no-runner\",\"runners\":[]");
    expect_after(29, "");
    expect_after(1, "!Job x has no runner: 1 candidate is waiting");
    set('b', STATUS_LEFT, "standby:5");
    expect_after(1, "!Job x has no runner: all candidates have failed or left");
    set('b', STATUS_ALIVE, "running:5");
    expect_after(1, "");
    set('b', STATUS_ALIVE, "stopped");
    expect_after(1, "");
}

TEST_F(a_claim_that_is_waiting_is_not_a_runner, NULL, tear_down)
{
    set('a', STATUS_ALIVE, "running:5:waiting");
    set('b', STATUS_ALIVE, "running:5:drained:waiting");
    expect_after(0, "");
    expect_after(30, "!Job x has no runner: 2 candidates are waiting");
}

TEST_F(a_successor_waits_while_the_runner_stops_and_a_slow_stop_is_a_warning, NULL, tear_down)
{
    set('a', STATUS_ALIVE, "running:5:drained:stopping");
    set('b', STATUS_ALIVE, "running:5:pending");
    set('c', STATUS_ALIVE, "standby:5");
    expect_after(0, "");
    expect_in_report("\"state\":\"running\",\"runners\":[\"a\"],\"candidates\":3,\"summary\":"
                     "\"stopping on a\",\"detail\":\"waiting on b, 1 on standby\",\"level\":"
                     "\"healthy\",\"waiting\":[\"b\"],\"stopping\":[\"a\"]");
    expect_after(29, "");
    expect_after(1, "Job x is still stopping on a");
    expect_in_report("\"level\":\"warning\"");
    expect_after(3000, "Job x is still stopping on a");
    set('a', STATUS_ALIVE, "drained:5");
    set('b', STATUS_ALIVE, "running:5:stopping"); /* its time starts anew */
    expect_after(1, "");
}

TEST_F(a_job_that_is_about_to_start_has_no_runner_and_no_problem, NULL, tear_down)
{
    set('a', STATUS_ALIVE, "running:5:pending");
    expect_after(0, "");
    expect_in_report("\"state\":\"no-runner\",\"runners\":[],\"candidates\":1,\"summary\":"
                     "\"waiting on a\",\"detail\":\"\",\"level\":\"healthy\"");
}

TEST_F(a_job_that_was_stopped_on_purpose_is_not_reported, NULL, tear_down)
{
    set('a', STATUS_ALIVE, "drained:5");
    expect_after(0, "");
    expect_after(100, "");
    set('a', STATUS_LEFT, "running:5:drained");
    set('b', STATUS_LEFT, "stopped");
    expect_after(100, "");
    assert_int_equal(census.job_count, 0);
}

TEST_F(maintenance_of_the_last_candidate_after_a_scale_down_is_not_reported, NULL, tear_down)
{
    set('a', STATUS_LEFT, "standby:5");
    set('b', STATUS_LEFT, "running:5:drained");
    members[0].age = 60 * NANOSECONDS_PER_S;
    expect_after(0, "");
    expect_after(100, "");
    members[1].age = 120 * NANOSECONDS_PER_S; /* now `a` was the last one */
    expect_after(0, "");
    expect_after(30, "!Job x has no runner: all candidates have failed or left");
}

TEST_F(a_failure_is_no_evidence_once_it_is_covered_or_older_than_the_last_drain, NULL, tear_down)
{
    set('a', STATUS_FAILED, "running:5");
    members[0].age = 60 * NANOSECONDS_PER_S;
    set('b', STATUS_LEFT, "running:5:drained");
    expect_after(0, "");
    assert_int_equal(census.job_count, 0);
    members[1].age = 120 * NANOSECONDS_PER_S;
    expect_after(0, "");
    expect_after(30, "!Job x has no runner: all candidates have failed or left");
    members[0].is_covered = true;
    expect_after(0, "");
}

TEST_F(a_job_without_a_runner_is_a_warning_until_it_has_a_finding, NULL, tear_down)
{
    set('a', STATUS_ALIVE, "standby:5");
    expect_after(0, "");
    expect_in_report("\"level\":\"warning\"");
    expect_after(30, "!Job x has no runner: 1 candidate is waiting");
    expect_in_report("\"level\":\"urgent\"");
}

TEST_F(candidates_beyond_those_that_are_named_still_count, NULL, tear_down)
{
    for (int name = 'a'; name < 'a' + MEMBERS_MAX; name++)
        set((char)name, STATUS_ALIVE, "standby:5");
    expect_after(0, "");
    expect_after(30, "!Job x has no runner: 20 candidates are waiting");
    set('r', STATUS_ALIVE, "drained:5");
    set('s', STATUS_ALIVE, "running:5");
    expect_after(1, "");
    expect_in_report("\"running on s\",\"detail\":\"18 on standby, 1 in maintenance\"");
    set('t', STATUS_ALIVE, "failing:5");
    expect_after(1, "Job x keeps failing on t");
}

/* --- expected jobs --- */

TEST_F(an_expected_job_needs_a_runner_whatever_the_cause, NULL, tear_down)
{
    char key[] = "x", *keys[] = {key, key};
    expectations = &(struct text_list){keys, 2};
    expect_after(0, "");
    expect_in_report("\"state\":\"no-runner\",\"runners\":[],\"candidates\":0,\"expected\":true");
    expect_after(29, "");
    expect_after(1, "!Job x has no runner: no member is a candidate; expected one");
    set('a', STATUS_ALIVE, "drained:5");
    expect_after(1, "!Job x has no runner: 1 candidate is waiting; expected one");
    set('a', STATUS_LEFT, "drained:5");
    expect_after(1, "!Job x has no runner: no member is a candidate; expected one");
    set('b', STATUS_ALIVE, "running:5");
    expect_after(1, "");
    assert_int_equal(census.job_count, 1);
}

TEST_F(a_job_is_expected_by_its_key_or_by_its_hashed_name, NULL, tear_down)
{
    char key[] = "nightly backup", name[JOB_NAME_SIZE], *keys[] = {name, key};
    BUFFER(message, 4096);
    buffer_printf(&message, "!Job %s has no runner: no member is a candidate; expected one",
                  job_name_of_key(key, name));
    expectations = &(struct text_list){keys, 1};
    expect_after(0, "");
    expect_after(30, buffer_text(&message));
    expectations = &(struct text_list){keys + 1, 1};
    expect_after(0, "!Job nightly backup has no runner: no member is a candidate; expected one");
}

TEST_F(a_job_that_is_not_listed_may_go_away_but_not_fail, NULL, tear_down)
{
    expectations = &(struct text_list){};
    set('a', STATUS_ALIVE, "running:5:failing");
    set('b', STATUS_LEFT, "standby:5");
    expect_after(0, "!Job x keeps failing on a");
    set('a', STATUS_FAILED, "running:5");
    expect_after(0, "");
    expect_after(100, "");
    assert_int_equal(census.job_count, 0);
}
