/* Tests the overlay's token buckets. */
#include "unit_test.h"

#include "overlay_pacer.h"

static const uint64_t now = 100 * NANOSECONDS_PER_S, millisecond = NANOSECONDS_PER_MS;

TEST(burst_is_free_and_the_excess_is_waited_for)
{
    struct overlay_pacer pacer = {};
    overlay_pacer_charge_bytes(&pacer, now, 20000, 1000000);
    assert_int_equal(overlay_pacer_next_send(&pacer, now), now);
    overlay_pacer_charge_bytes(&pacer, now, 3000, 1000000);
    assert_int_equal(overlay_pacer_next_send(&pacer, now), now + 3 * millisecond);
}

TEST(idle_time_saves_up_no_more_than_one_burst)
{
    struct overlay_pacer pacer = {};
    overlay_pacer_charge_cpu(&pacer, now, millisecond);
    overlay_pacer_charge_cpu(&pacer, 2 * now, OVERLAY_BURST + millisecond);
    assert_int_equal(overlay_pacer_next_send(&pacer, 2 * now), 2 * now + millisecond);
}

TEST(emptier_bucket_alone_decides)
{
    struct overlay_pacer pacer = {};
    overlay_pacer_charge_bytes(&pacer, now, 50000, 1000000);
    overlay_pacer_charge_cpu(&pacer, now, 40 * millisecond);
    assert_int_equal(overlay_pacer_next_send(&pacer, now), now + 30 * millisecond);
    assert_false(overlay_pacer_is_cpu_bound(&pacer));
    overlay_pacer_charge_cpu(&pacer, now, 20 * millisecond);
    assert_int_equal(overlay_pacer_next_send(&pacer, now), now + 40 * millisecond);
    assert_true(overlay_pacer_is_cpu_bound(&pacer));
}
