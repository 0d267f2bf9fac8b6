/* Tests the rules for the records of cron jobs, on a clock of its own. */
#include "unit_test.h"

#include "cron_table.h"
#include "time_units.h"

constexpr uint64_t SECOND = 1000;
constexpr uint64_t MINUTE = 60 * SECOND;
constexpr uint64_t DAY = 24 * 60 * MINUTE;
constexpr uint64_t NIGHT = UINT64_C(1'800'000'000'000);

static struct member_view owner = {.status = STATUS_ALIVE};

bool serf_find_member(const struct serf *, struct span, struct member_view *member)
{
    *member = owner;
    return true;
}

static void call(struct cron_record *record, uint64_t time)
{
    cron_record_add_call(record, span_text("a"), time);
}

static void run(struct cron_record *record, uint64_t time, uint64_t status)
{
    call(record, time);
    record->result = (struct cron_result){
        .number = record->call.number, .time = time, .status = status, .has_exited = true};
}

static enum cron_state state_of(const struct cron_record *record)
{
    return cron_record_state(record, NULL).state;
}

/* Merges two records in both orders, which must have the same result, and returns its state. */
static enum cron_state merged_state(const struct cron_record *a, const struct cron_record *b)
{
    SCOPED(cron_table_fini) struct cron_table first = {};
    SCOPED(cron_table_fini) struct cron_table second = {};
    cron_table_merge(&first, a, NIGHT);
    cron_table_merge(&second, b, NIGHT);
    const struct cron_record *one = &cron_table_merge(&first, b, NIGHT)->record;
    const struct cron_record *other = &cron_table_merge(&second, a, NIGHT)->record;
    assert_int_equal(cron_record_digest(one), cron_record_digest(other));
    return state_of(one);
}

TEST(a_miss_is_void_if_the_call_was_made_beyond_a_partition)
{
    struct cron_record near = {.name = "x"};
    run(&near, NIGHT - DAY, 0);
    struct cron_record far = near;
    assert_true(cron_record_add_miss(&near, span_text("a"), NIGHT));
    assert_int_equal(merged_state(&near, &far), CRON_MISSED);
    call(&far, NIGHT - SECOND);
    assert_int_equal(merged_state(&near, &far), CRON_RUNNING);
}

TEST(a_miss_counts_even_if_its_reporter_knew_no_earlier_run)
{
    struct cron_record newcomer = {.name = "x"}, old = newcomer;
    run(&old, NIGHT - DAY, 0);
    cron_record_add_miss(&newcomer, span_text("a"), NIGHT);
    assert_int_equal(merged_state(&newcomer, &old), CRON_MISSED);
}

TEST(a_miss_lasts_until_the_next_run_has_ended_and_is_reported_once)
{
    struct cron_record record = {.name = "x"};
    assert_true(cron_record_add_miss(&record, span_text("a"), NIGHT));
    assert_false(cron_record_add_miss(&record, span_text("a"), NIGHT + SECOND));
    assert_true(cron_record_add_miss(&record, span_text("b"), NIGHT + SECOND));
    call(&record, NIGHT + DAY);
    assert_int_equal(state_of(&record), CRON_MISSED);
    run(&record, NIGHT + DAY, 0);
    assert_int_equal(state_of(&record), CRON_SUCCEEDED);
}

TEST(a_later_run_wins_although_its_clock_is_behind)
{
    struct cron_record earlier = {.name = "x"};
    run(&earlier, NIGHT + DAY, 1);
    struct cron_record later = earlier;
    run(&later, NIGHT, 0);
    assert_int_equal(merged_state(&earlier, &later), CRON_SUCCEEDED);
}

TEST(a_run_is_interrupted_once_its_member_has_been_gone_for_longer_than_a_restart)
{
    struct cron_record record = {.name = "x"};
    call(&record, NIGHT);
    owner = (struct member_view){.status = STATUS_LEFT, .age = NANOSECONDS_PER_S};
    assert_int_equal(state_of(&record), CRON_RUNNING);
    owner.age = NANOSECONDS_PER_MINUTE;
    assert_int_equal(state_of(&record), CRON_INTERRUPTED);
    run(&record, NIGHT + DAY, 0);
    assert_int_equal(state_of(&record), CRON_SUCCEEDED);
    owner = (struct member_view){.status = STATUS_ALIVE};
}

TEST(the_previous_minutes_call_does_not_pass_for_this_one)
{
    struct cron_job job = {};
    call(&job.record, NIGHT - MINUTE);
    assert_false(cron_job_match_call(&job, NIGHT, 0));
    call(&job.record, NIGHT + 100);
    assert_true(cron_job_match_call(&job, NIGHT, 100));
    assert_false(cron_job_match_call(&job, NIGHT + MINUTE, CRON_SKEW_MS));
}

TEST(a_call_matches_within_a_minute_in_either_direction)
{
    struct cron_job early = {}, late = {};
    call(&early.record, NIGHT - MINUTE);
    call(&late.record, NIGHT + MINUTE);
    assert_true(cron_job_match_call(&early, NIGHT, 3 * SECOND));
    assert_true(cron_job_match_call(&late, NIGHT, MINUTE));
    assert_true(cron_job_match_call(&late, NIGHT + MINUTE, 0));
}

TEST(a_delayed_call_matches_a_recent_run_once_and_only_as_a_last_resort)
{
    struct cron_job delayed = {}, yesterday = {}, frequent = {};
    call(&delayed.record, NIGHT - 30 * MINUTE);
    call(&yesterday.record, NIGHT - DAY);
    call(&frequent.record, NIGHT - 3 * MINUTE);
    call(&frequent.record, NIGHT - 2 * MINUTE);
    assert_false(cron_job_match_call(&delayed, NIGHT, MINUTE));
    assert_true(cron_job_match_call(&delayed, NIGHT, CRON_SKEW_MS));
    assert_false(cron_job_match_call(&delayed, NIGHT + 30 * MINUTE, CRON_SKEW_MS));
    assert_false(cron_job_match_call(&yesterday, NIGHT, CRON_SKEW_MS));
    assert_false(cron_job_match_call(&frequent, NIGHT, CRON_SKEW_MS));
}

TEST(only_a_routine_run_of_a_frequent_job_leaves_the_digest_alone)
{
    struct cron_record record = {.name = "x"};
    const struct {
        uint64_t time, status;
        bool is_news;
    } runs[] = {{0, 0, true},
                {DAY, 0, true},
                {DAY + MINUTE, 0, true},
                {DAY + 2 * MINUTE, 0, false},
                {DAY + 3 * MINUTE, 1, true},
                {DAY + 4 * MINUTE, 1, false},
                {DAY + 5 * MINUTE, 0, true}};
    for (size_t i = 0; i < sizeof runs / sizeof *runs; i++) {
        uint64_t before = cron_record_digest(&record);
        run(&record, NIGHT + runs[i].time, runs[i].status);
        assert_int_equal(cron_record_digest(&record) != before, runs[i].is_news);
    }
}

TEST(a_record_is_read_whole_or_not_at_all)
{
    struct cron_record record = {.name = "x", .succeeded = NIGHT}, copy = {};
    BUFFER(bytes, 1024);
    run(&record, NIGHT, 7);
    cron_record_add_miss(&record, span_text("b"), NIGHT + DAY);
    cron_record_write(&record, &bytes);
    for (size_t size = 0; size <= bytes.size; size++) {
        struct msgpack_reader reader = msgpack_reader_of(span_make(bytes.data, size));
        assert_int_equal(cron_record_read(&reader, &copy), size == bytes.size);
    }
    assert_memory_equal(&copy, &record, sizeof record);
}

TEST(long_keys_get_different_names)
{
    char key[300] = {}, first[CRON_NAME_SIZE], second[CRON_NAME_SIZE];
    memset(key, 'x', sizeof key - 1);
    cron_name_of_key(span_text(key), first);
    cron_name_of_key(span_text(key + 1), second);
    assert_string_not_equal(first, second);
    assert_string_equal(cron_name_of_key(span_text(first), second), first);
}
