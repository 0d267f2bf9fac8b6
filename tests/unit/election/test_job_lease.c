/* The holder's side of a lease. */
#include "job_lease.h"
#include "time_units.h"

#include "unit_test.h"

/* The voters count from the request, so a holder that counted from a slow answer would outlast
 * their promise. */
TEST(a_lease_counts_from_its_request_and_not_from_the_answer)
{
    struct job_lease lease;
    const uint64_t asked_at = NANOSECONDS_PER_S;
    job_lease_init(&lease, "job:report", 2, 5 * NANOSECONDS_PER_S);
    assert_true(job_lease_begin_update(&lease, true, 1, asked_at));
    job_lease_answered(&lease, LEASE_GRANTED, asked_at + 3 * NANOSECONDS_PER_S);
    assert_true(job_lease_is_valid(&lease, asked_at + JOB_LEASE_VALID_NS - 1));
    assert_false(job_lease_is_valid(&lease, asked_at + JOB_LEASE_VALID_NS));
}
