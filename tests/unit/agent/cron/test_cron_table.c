/* Tests how the records of cron jobs are merged, limited and encoded. */
#include "unit_test.h"

#include "cron_table.h"
#include "random.h"

#include <stdio.h>

constexpr uint64_t NIGHT = UINT64_C(1'800'000'000'000);
constexpr uint64_t DAY = 86'400'000;

static struct cron_record record_of(const char *name, const char *selection, const char *member,
                                    uint64_t time)
{
    struct cron_record record = {};
    cron_key_shorten(span_text(name), record.key.name);
    cron_key_shorten(span_text(selection), record.key.selection);
    cron_record_add_run(&record, span_text(member), time, time);
    return record;
}

static struct cron_job *add(struct cron_table *table, const char *name, const char *selection,
                            const char *member, uint64_t time)
{
    const struct cron_record record = record_of(name, selection, member, time);
    return cron_table_merge(table, &record, NIGHT);
}

static void assert_same_record(const struct cron_record *a, const struct cron_record *b)
{
    BUFFER(first, 4096);
    BUFFER(second, 4096);
    cron_record_write(a, 0, &first);
    cron_record_write(b, 0, &second);
    assert_true(span_equal(buffer_span(&first), buffer_span(&second)));
}

static struct cron_record random_record(struct random *random)
{
    const char *member = random_below(random, 2) ? "db-1" : "db-2";
    struct cron_record record = record_of("backup", "", member, NIGHT + random_below(random, 3));
    if (random_below(random, 2)) {
        record.result = cron_run_interrupted(&record.run);
        record.result.ended += random_below(random, 2);
    }
    record.overlap_since = random_below(random, 3);
    record.succeeded = random_below(random, 3);
    record.forgotten = random_below(random, 3);
    return record;
}

TEST(records_give_the_same_table_in_any_order_and_the_digest_shows_a_difference)
{
    struct random random;
    random_init(&random, (uint8_t[RANDOM_SEED_SIZE]){});
    for (int round = 0; round < 500; round++) {
        struct cron_table forward = {}, backward = {};
        struct cron_record records[4];
        for (size_t i = 0; i < 4; i++) {
            records[i] = random_record(&random);
            cron_table_merge(&forward, &records[i], NIGHT);
        }
        for (size_t i = 4; i-- > 0;)
            cron_table_merge(&backward, &records[i], NIGHT);
        assert_same_record(&forward.jobs[0].record, &backward.jobs[0].record);
        assert_int_equal(cron_table_digest(&forward), cron_table_digest(&backward));
        records[0].forgotten = 3;
        cron_table_merge(&forward, &records[0], NIGHT);
        assert_int_not_equal(cron_table_digest(&forward), cron_table_digest(&backward));
        cron_table_fini(&forward);
        cron_table_fini(&backward);
    }
}

TEST(numbers_grow_even_if_the_clock_is_set_back_or_the_job_was_forgotten_by_a_fast_one)
{
    struct cron_record record = record_of("backup", "", "db-1", NIGHT);
    cron_record_add_run(&record, span_text("db-1"), NIGHT - DAY, NIGHT - DAY);
    assert_true(record.run.number > NIGHT);
    record.forgotten = NIGHT + DAY;
    cron_record_add_run(&record, span_text("db-1"), NIGHT, NIGHT);
    assert_false(cron_record_is_forgotten(&record));
}

TEST(a_record_expires_and_does_not_come_back_from_a_peer)
{
    struct cron_table table = {};
    const struct cron_record record = add(&table, "backup", "", "db-1", NIGHT)->record;
    cron_table_expire(&table, NIGHT + 35 * DAY);
    assert_int_equal(table.count, 1);
    cron_table_expire(&table, NIGHT + 36 * DAY);
    assert_null(cron_table_merge(&table, &record, NIGHT + 36 * DAY));
    assert_int_equal(table.count, 0);
    cron_table_fini(&table);
}

TEST(a_record_without_a_selection_is_no_second_job_and_does_not_cross_sites)
{
    struct cron_table table = {};
    add(&table, "backup", CRON_SELECTION_UNKNOWN, "east-1", NIGHT);
    add(&table, "backup", "-tag=site=east", "east-1", NIGHT + 1);
    add(&table, "backup", "-tag=site=west", "west-1", NIGHT + 2);
    assert_null(add(&table, "backup", CRON_SELECTION_UNKNOWN, "east-1", NIGHT));
    add(&table, "backup", CRON_SELECTION_UNKNOWN, "west-1", NIGHT + 2);
    add(&table, "backup", CRON_SELECTION_UNKNOWN, "east-1", NIGHT + 3);
    assert_int_equal(table.count, 2);
    assert_int_equal(table.jobs[0].record.run.number, NIGHT + 3);
    assert_int_equal(table.jobs[1].record.run.number, NIGHT + 2);
    cron_table_fini(&table);
}

TEST(a_record_without_a_selection_does_not_bring_the_result_of_another_site)
{
    struct cron_table table = {};
    struct cron_record mixed = record_of("backup", CRON_SELECTION_UNKNOWN, "east-1", NIGHT);
    add(&table, "backup", "-tag=site=east", "east-1", NIGHT);
    mixed.result = (struct cron_result){.run = {NIGHT - 1, NIGHT - 1, "west-1"}, .status = 7};
    assert_int_equal(cron_table_merge(&table, &mixed, NIGHT)->record.result.status, 0);
    mixed.result.run = mixed.run;
    assert_int_equal(cron_table_merge(&table, &mixed, NIGHT)->record.result.status, 7);
    cron_table_fini(&table);
}

TEST(forgotten_jobs_take_no_space_from_those_that_run)
{
    struct cron_table table = {};
    const struct cron_record extra = record_of("extra", "", "db-1", NIGHT);
    char name[32];
    for (unsigned i = 0; i < CRON_TABLE_MAX; i++) {
        assert_int_equal(cron_table_has_space(&table, &extra.key), i < CRON_JOBS_MAX);
        snprintf(name, sizeof name, "job-%u", i);
        assert_true(
            cron_table_has_space(&table, &add(&table, name, "", "db-1", NIGHT)->record.key));
    }
    assert_null(cron_table_merge(&table, &extra, NIGHT));
    for (size_t i = 0; i < table.count; i++)
        table.jobs[i].record.forgotten = NIGHT;
    assert_true(cron_table_has_space(&table, &extra.key));
    assert_non_null(cron_table_merge(&table, &extra, NIGHT));
    assert_int_equal(table.count, CRON_TABLE_MAX);
    cron_table_fini(&table);
}

TEST(long_names_that_differ_only_at_the_end_are_different_jobs)
{
    char name[300] = "", first[CRON_NAME_SIZE], second[CRON_NAME_SIZE];
    memset(name, 'x', sizeof name - 1);
    cron_key_shorten(span_text(name), first);
    name[sizeof name - 2] = 'y';
    cron_key_shorten(span_text(name), second);
    assert_string_not_equal(first, second);
}

TEST(a_record_reads_back_whole_and_no_part_of_it_passes_for_one)
{
    struct cron_record record = record_of("backup", "-service=db", "db-1", NIGHT), read;
    uint64_t seen;
    BUFFER(encoded, 4096);
    record.result = (struct cron_result){record.run, NIGHT + 9, 4, 255, true};
    record.succeeded = 5;
    record.forgotten = 6;
    cron_record_write(&record, 7, &encoded);
    for (size_t size = 0; size <= encoded.size; size++) {
        struct msgpack_reader reader = msgpack_reader_of(span_make(encoded.data, size));
        assert_int_equal(cron_record_read(&reader, &read, &seen), size == encoded.size);
    }
    assert_same_record(&record, &read);
    assert_true(seen == 7 && read.result.ended == NIGHT + 9 && read.forgotten == 6);
}
