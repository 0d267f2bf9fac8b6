/* Tests the answers that an agent gives from its own table. tests/agent/test_cron.py has those that
 * involve other members. */
#include "unit_test.h"

#include "cron_jobs.h"

#include <stdio.h>

constexpr uint64_t NIGHT = UINT64_C(1'800'000'000'000);

static void add_jobs(struct cron_jobs *cron, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        struct cron_record record = {};
        snprintf(record.name, sizeof record.name, "job-%u", i);
        cron_record_add_call(&record, span_text("owner"), NIGHT);
        assert_non_null(cron_table_merge(&cron->table, &record, NIGHT));
    }
}

static unsigned answer(struct cron_jobs *cron, enum cron_action action, const char *name)
{
    const struct rpc_cron request = {
        .action = (uint8_t)action, .name = span_text(name), .time = NIGHT};
    struct rpc_cron_response response;
    assert_null(cron_jobs_handle_call(cron, &request, &response));
    return response.answer;
}

TEST(a_full_table_refuses_a_new_job_and_still_confirms_the_calls_of_the_others)
{
    struct cron_jobs cron = {};
    add_jobs(&cron, CRON_JOBS_MAX);
    assert_int_equal(answer(&cron, CRON_BEGIN, "new"), CRON_TOO_MANY);
    assert_int_equal(answer(&cron, CRON_CHECK, "new"), CRON_TOO_MANY);
    assert_int_equal(answer(&cron, CRON_CHECK, "job-7"), CRON_DONE);
    cron_table_fini(&cron.table);
}

TEST(a_job_that_has_never_had_an_owner_gets_no_record)
{
    struct cron_jobs cron = {};
    add_jobs(&cron, CRON_JOBS_MAX - 1);
    assert_int_equal(answer(&cron, CRON_MISS, "typo"), CRON_DONE);
    assert_null(cron_table_find(&cron.table, "typo"));
    cron_table_fini(&cron.table);
}
