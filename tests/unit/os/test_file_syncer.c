/* The rate limit of syncs, and a disk that hangs or fails. */
#include "file_syncer.h"
#include "loop_fixture.h"

#include <errno.h>
#include <stdatomic.h>
#include <unistd.h>

static atomic_uint begun, ended;
static atomic_bool hangs;
static atomic_int sync_error;
static int reported;

int __wrap_fdatasync(int descriptor);

int __wrap_fdatasync(int descriptor)
{
    (void)descriptor;
    begun++;
    while (hangs)
        usleep(1000);
    ended++;
    errno = sync_error;
    return sync_error != 0 ? -1 : 0;
}

static void on_failed(void *context, int error_number)
{
    (void)context;
    reported = error_number;
}

static struct file_syncer *new_syncer(struct loop *loop)
{
    begun = ended = 0;
    sync_error = reported = 0;
    struct file_syncer *syncer = file_syncer_new(loop, "/dev/null", on_failed, NULL);
    assert_non_null(syncer);
    return syncer;
}

TEST(requests_in_quick_succession_share_one_later_sync)
{
    struct loop *loop = loop_new();
    struct file_syncer *syncer = new_syncer(loop);
    uint64_t start = loop_now();
    for (int i = 0; i < 100; i++)
        file_syncer_request(syncer);
    while (ended < 2 && loop_now() < start + LOOP_TIMEOUT_NS) {
        loop_turn(loop, false);
        usleep(1000);
    }
    assert_int_equal(ended, 2);
    assert_true(loop_now() - start >= FILE_SYNC_INTERVAL_NS);
    file_syncer_wait(syncer, loop_now() + LOOP_TIMEOUT_NS);
    assert_int_equal(begun, 2);
    file_syncer_free(syncer);
    loop_free(loop);
}

TEST(waiting_syncs_regardless_of_the_interval_and_reports_a_failure)
{
    struct loop *loop = loop_new();
    struct file_syncer *syncer = new_syncer(loop);
    sync_error = EIO;
    for (unsigned i = 1; i <= 3; i++) {
        file_syncer_request(syncer);
        file_syncer_wait(syncer, loop_now() + LOOP_TIMEOUT_NS);
        assert_int_equal(ended, i);
    }
    assert_int_equal(reported, EIO);
    file_syncer_free(syncer);
    loop_free(loop);
}

TEST(a_disk_that_hangs_blocks_the_caller_only_until_its_deadline)
{
    struct loop *loop = loop_new();
    struct file_syncer *syncer = new_syncer(loop);
    hangs = true;
    file_syncer_request(syncer);
    file_syncer_request(syncer);
    file_syncer_wait(syncer, loop_now() + NANOSECONDS_PER_MS);
    assert_int_equal(ended, 0);
    hangs = false;
    file_syncer_wait(syncer, loop_now() + LOOP_TIMEOUT_NS);
    assert_int_equal(ended, 2);
    file_syncer_free(syncer);
    loop_free(loop);
}

TEST(a_file_that_cannot_be_opened_is_reported_unless_it_is_gone)
{
    const char *paths[] = {"/nonexistent", "/dev/null/file"};
    const int expected[] = {0, ENOTDIR};
    struct loop *loop = loop_new();
    for (size_t i = 0; i < 2; i++) {
        reported = 0;
        struct file_syncer *syncer = file_syncer_new(loop, paths[i], on_failed, NULL);
        file_syncer_request(syncer);
        file_syncer_wait(syncer, loop_now() + LOOP_TIMEOUT_NS);
        assert_int_equal(reported, expected[i]);
        file_syncer_free(syncer);
    }
    loop_free(loop);
}
