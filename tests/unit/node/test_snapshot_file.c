#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#include "unit_test.h"

#include "files.h"
#include "persistent_file.h"
#include "snapshot_file.h"

static unsigned failing_syncs;

/* Overrides the C library's function. */
int fsync(int descriptor)
{
    if (failing_syncs == 0)
        return (int)syscall(SYS_fsync, descriptor);
    failing_syncs--;
    errno = EIO;
    return -1;
}

static atomic_uint background_syncs, synced_size;
static atomic_bool background_sync_fails;

int fdatasync(int descriptor)
{
    background_syncs++;
    synced_size = (unsigned)lseek(descriptor, 0, SEEK_END);
    errno = EIO;
    return atomic_exchange(&background_sync_fails, false) ? -1 : 0;
}

static atomic_uint skipped_s;

int clock_gettime(clockid_t clock, struct timespec *time)
{
#ifdef SYS_clock_gettime64
    int result = (int)syscall(SYS_clock_gettime64, clock, time);
#else
    int result = (int)syscall(SYS_clock_gettime, clock, time);
#endif
    time->tv_sec += clock == CLOCK_MONOTONIC ? skipped_s : 0;
    return result;
}

static atomic_uint write_delay_us; /* UINT_MAX: the disk hangs */
static atomic_uint clock_writes;   /* the writes that begin with a clock line */

ssize_t write(int descriptor, const void *bytes, size_t size)
{
    while (descriptor > STDERR_FILENO && write_delay_us == UINT_MAX)
        usleep(1000);
    if (descriptor > STDERR_FILENO && write_delay_us > 0)
        usleep(write_delay_us);
    clock_writes += span_starts_with(span_make(bytes, size), "clock: ");
    return syscall(SYS_write, descriptor, bytes, size);
}

static char folder[] = "/tmp/cserf-snapshot-XXXXXX";
static char path[64];
static struct loop *loop;
static struct intern_pool pool;
static struct snapshot snapshot;
static struct buffer error, said, anew;
static unsigned written_anew;

static bool write_anew(void *context, struct buffer *out)
{
    (void)context;
    written_anew++;
    return buffer_append_span(out, buffer_span(&anew));
}

static void say(void *context, enum log_level level, const char *text)
{
    (void)context, (void)level;
    buffer_printf(&said, "serf: %s\n", text);
}

static struct measurements rewrites;
static const struct snapshot_file_callbacks callbacks = {
    .write_compacted = write_anew, .log = say, .compact_times = &rewrites};

static int set_up(void **state)
{
    (void)state;
    static const struct siphash_key key = {1, 2};
    snprintf(folder, sizeof folder, "/tmp/cserf-snapshot-XXXXXX");
    if (!mkdtemp(folder) || !(loop = loop_new()))
        return -1;
    snprintf(path, sizeof path, "%s/snapshot", folder);
    intern_init(&pool, &key);
    snapshot_init(&snapshot, &pool);
    buffer_init(&error, 4096);
    buffer_init(&said, 65536);
    buffer_init(&anew, 65536);
    written_anew = 0;
    skipped_s = 0;
    write_delay_us = 0;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    snapshot_fini(&snapshot);
    intern_fini(&pool);
    buffer_fini(&error);
    buffer_fini(&said);
    buffer_fini(&anew);
    loop_free(loop);
    unlink(path);
    return rmdir(folder); /* nothing else was left there */
}

static struct snapshot_file *open_it(void)
{
    return snapshot_file_open(loop, path, false, &callbacks, &snapshot, &error);
}

static void put(const char *text)
{
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

static void assert_file(const char *expected)
{
    struct buffer contents, reason;
    buffer_init(&contents, 1 << 22);
    buffer_init(&reason, 1024);
    assert_true(file_read(path, &contents, &reason));
    assert_string_equal(buffer_text(&contents), expected);
    buffer_fini(&contents);
    buffer_fini(&reason);
}

static uint64_t file_size(void)
{
    struct stat status;
    return stat(path, &status) == 0 ? (uint64_t)status.st_size : 0;
}

/* Without a loop, only what the other thread has already is written. */
static void wait_for_size(uint64_t size, struct loop *turning)
{
    uint64_t end = loop_now() + UINT64_C(30000000000);
    while (file_size() != size && loop_now() < end) {
        if (turning)
            loop_turn(turning, false);
        usleep(1000);
    }
    assert_int_equal(file_size(), size);
}

TEST_F(a_new_file_is_made_and_holds_what_was_appended, set_up, tear_down)
{
    struct snapshot_file *file = open_it();
    assert_non_null(file);
    struct stat status;
    assert_int_equal(stat(path, &status), 0);
    assert_int_equal(status.st_mode & 0777, 0644);
    snapshot_file_append(file, span_text("clock: 1\n"), false);
    snapshot_file_append(file, span_text("clock: 2\n"), false);
    snapshot_file_close(file);
    assert_file("clock: 1\nclock: 2\n");
    assert_int_equal(said.size, 0);
}

TEST_F(a_line_is_written_in_the_next_turn, set_up, tear_down)
{
    struct snapshot_file *file = open_it();
    snapshot_file_append(file, span_text("clock: 1\n"), false);
    assert_int_equal(file_size(), 0);
    loop_turn(loop, false);
    wait_for_size(9, NULL);
    snapshot_file_close(file);
}

/* A handler that ends the agent must not get its event again. */
TEST_F(an_urgent_line_is_waited_for, set_up, tear_down)
{
    struct snapshot_file *file = open_it();
    write_delay_us = 5000;
    uint64_t begin = loop_now(); /* the wait for the first write counts against the budget too */
    snapshot_file_append(file, span_text("clock: 1\n"), false);
    loop_turn(loop, false);
    snapshot_file_append(file, span_text("leave\n"), true);
    assert_true(file_size() == 15 || loop_now() - begin >= SNAPSHOT_WAIT_BUDGET_NS);
    snapshot_file_close(file);
}

/* Each of them would be written by itself, if the loop waited for all. */
TEST_F(a_slow_disk_does_not_set_the_pace_of_urgent_lines, set_up, tear_down)
{
    struct snapshot_file *file = open_it();
    write_delay_us = 20000;
    clock_writes = 0;
    for (int i = 0; i < 100; i++)
        snapshot_file_append(file, span_text("clock: 1\n"), true);
    wait_for_size(UINT64_C(100) * 9, loop);
    assert_in_range(clock_writes, 1, 49);
    snapshot_file_close(file);
}

TEST_F(a_torn_line_is_cut_off_before_anything_is_appended, set_up, tear_down)
{
    put("alive: a 10.0.0.1:1\nalive: b 10.0");
    struct snapshot_file *file = open_it();
    assert_non_null(file);
    assert_int_equal(snapshot.peer_count, 1);
    snapshot_file_append(file, span_text("clock: 1\n"), false);
    snapshot_file_close(file);
    assert_file("alive: a 10.0.0.1:1\nclock: 1\n");
}

TEST_F(damaged_lines_are_told_of_in_one_line, set_up, tear_down)
{
    put("clock: 7\n?\n?\nclock: x\n");
    struct snapshot_file *file = open_it();
    assert_int_equal(snapshot.clock, 7);
    char expected[256];
    snprintf(expected, sizeof expected,
             "serf: Unrecognized snapshot lines: 3 in %s, starting at line 2; skipping them\n",
             path);
    assert_string_equal(buffer_text(&said), expected);
    snapshot_file_close(file);
}

TEST_F(the_time_of_the_file_is_that_of_the_end, set_up, tear_down)
{
    const struct timespec before[2] = {{.tv_sec = 1000000}, {.tv_sec = 1000000}};
    struct stat status;
    put("clock: 1\n");
    assert_int_equal(utimensat(AT_FDCWD, path, before, 0), 0);
    struct snapshot_file *file = open_it();
    assert_int_equal(snapshot.ended_by,
                     1000000 + 300); /* it may have crashed before the next touch */
    utimensat(AT_FDCWD, path, before, 0);
    snapshot_file_close(file);
    assert_int_equal(stat(path, &status), 0);
    assert_true(status.st_mtime > 1000000);
}

TEST_F(a_file_that_cannot_be_opened_is_an_error, set_up, tear_down)
{
    assert_int_equal(mkdir(path, 0700), 0);
    assert_null(open_it());
    char expected[256];
    snprintf(expected, sizeof expected, "failed to open snapshot: open %s: is a directory", path);
    assert_string_equal(buffer_text(&error), expected);
    rmdir(path);
}

static void append_lines(struct snapshot_file *file, unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        snapshot_file_append(file, span_text("alive: somebody 10.20.30.40:7946\n"), false);
}

/* It begins when all that has happened has been told, not amid it. */
static void grow_until_it_is_replaced(struct snapshot_file *file)
{
    append_lines(file, 128 * 1024 / 33 + 200);
    assert_int_equal(written_anew, 0);
    uint64_t end = loop_now() + UINT64_C(10000000000);
    while (written_anew == 0 && loop_now() < end)
        loop_turn(loop, false);
    assert_int_equal(written_anew, 1);
}

TEST_F(a_file_that_has_grown_is_replaced_by_a_short_one, set_up, tear_down)
{
    struct snapshot_file *file = open_it();
    buffer_append_text(&anew, "alive: somebody 10.20.30.40:7946\nclock: 9\n");
    grow_until_it_is_replaced(file);
    snapshot_file_append(file, span_text("clock: 10\n"), false); /* while it is being replaced */
    uint64_t end = loop_now() + UINT64_C(10000000000);
    while (file_size() > 65536 && loop_now() < end) {
        loop_turn(loop, false);
        usleep(1000);
    }
    snapshot_file_append(file, span_text("clock: 11\n"), false);
    snapshot_file_close(file);
    assert_int_equal(written_anew, 1);
    struct buffer contents, reason;
    buffer_init(&contents, 65536);
    buffer_init(&reason, 1024);
    assert_true(file_read(path, &contents, &reason));
    const char *text = buffer_text(&contents);
    assert_int_equal(strncmp(text, buffer_text(&anew), anew.size), 0);
    assert_string_equal(text + contents.size - 20, "clock: 10\nclock: 11\n");
    buffer_fini(&contents);
    buffer_fini(&reason);
}

TEST_F(a_close_amid_a_replacement_loses_nothing, set_up, tear_down)
{
    struct snapshot_file *file = open_it();
    buffer_append_text(&anew, "clock: 9\n");
    grow_until_it_is_replaced(file);
    snapshot_file_append(file, span_text("clock: 12\n"), false);
    snapshot_file_close(file);
    assert_int_equal(snapshot_read(&snapshot, SPAN_EMPTY, false), true);
    struct snapshot_file *again = open_it();
    assert_int_equal(snapshot.clock, 12);
    snapshot_file_close(again);
}

static void turn_until_said(const char *text)
{
    uint64_t end = loop_now() + UINT64_C(10000000000);
    while (!strstr(buffer_text(&said), text) && loop_now() < end) {
        loop_turn(loop, false);
        usleep(1000);
    }
    assert_non_null(strstr(buffer_text(&said), text));
}

TEST_F(a_disk_that_hangs_is_named_and_gets_all_lines_later, set_up, tear_down)
{
    struct snapshot_file *file = open_it();
    write_delay_us = UINT_MAX;
    snapshot_file_append(file, span_text("clock: 1\n"), true);
    snapshot_file_append(file, span_text("clock: 2\n"), true);
    turn_until_said("serf: The snapshot lags behind, because the disk does not answer; ");
    assert_string_equal(snapshot_file_problem(file), "the disk is slow");
    write_delay_us = 0;
    wait_for_size(18, loop);
    snapshot_file_close(file);
    assert_file("clock: 1\nclock: 2\n");
}

TEST_F(a_stall_during_a_write_is_not_blamed_on_the_disk, set_up, tear_down)
{
    struct snapshot_file *file = open_it();
    write_delay_us = UINT_MAX;
    snapshot_file_append(file, span_text("clock: 1\n"), true);
    sleep(SLOW_WRITE_TICKS + 1);
    loop_turn(loop, false);
    const char *problem = snapshot_file_problem(file);
    write_delay_us = 0;
    snapshot_file_close(file);
    assert_null(problem);
}

static struct rlimit limit;

static void limit_files_to(rlim_t bytes)
{
    signal(SIGXFSZ, SIG_IGN);
    getrlimit(RLIMIT_FSIZE, &limit);
    struct rlimit small = {bytes, limit.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
}

static void limit_files_no_more(void)
{
    setrlimit(RLIMIT_FSIZE, &limit);
    signal(SIGXFSZ, SIG_DFL);
}

TEST_F(a_replacement_that_fails_leaves_the_old_file_whole, set_up, tear_down)
{
    struct snapshot_file *file = open_it();
    append_lines(file, 128 * 1024 / 33 + 200);
    snapshot_file_append(file, span_text("clock: 13\n"), true);
    uint64_t size = (128 * 1024 / 33 + 200) * 33 + 10;
    wait_for_size(size, NULL);
    buffer_append_text(&anew, "clock: 14\n");
    limit_files_to(5);
    turn_until_said("serf: Compaction failed, will reattempt after 30s: write ");
    limit_files_no_more();
    assert_int_equal(file_size(), size);
    assert_null(snapshot_file_problem(file));
    snapshot_file_append(file, span_text("clock: 14\n"), true);
    wait_for_size(size + 10, NULL);
    snapshot_file_close(file); /* tries it again */
    assert_file("clock: 14\n");
}

TEST_F(a_full_disk_is_one_line_in_the_log_until_there_is_room, set_up, tear_down)
{
    char expected[512];
    struct snapshot_file *file = open_it();
    buffer_append_text(&anew, "alive: somebody 10.20.30.40:7946\n");
    limit_files_to(20);
    append_lines(file, 1000);
    turn_until_said("serf: Failed to update snapshot: ");
    append_lines(file, 1000);
    for (int i = 0; i < 100; i++) {
        loop_turn(loop, false);
        usleep(100);
    }
    snprintf(expected, sizeof expected,
             "serf: Failed to update snapshot: write %s: file too large; trying again in 30s\n",
             path);
    assert_string_equal(buffer_text(&said), expected);
    snprintf(expected, sizeof expected, "write %s: file too large", path);
    assert_string_equal(snapshot_file_problem(file), expected);
    limit_files_no_more();
    snapshot_file_close(file);
    assert_non_null(strstr(buffer_text(&said), "\nserf: Snapshot is being kept again\n"));
    assert_file("alive: somebody 10.20.30.40:7946\n");
}

TEST_F(what_is_lost_at_the_end_is_said, set_up, tear_down)
{
    struct snapshot_file *file = open_it();
    buffer_append_text(&anew, "alive: somebody 10.20.30.40:7946\n");
    limit_files_to(20);
    append_lines(file, 1000);
    snapshot_file_close(file);
    limit_files_no_more();
    assert_non_null(
        strstr(buffer_text(&said),
               "\nserf: The latest changes could not be saved to the snapshot: write "));
}

static bool has_left(void *context)
{
    (void)context;
    return true;
}

/* Closes the file of a member that has left, on a disk that takes no file above `bytes`. */
static void leave_on_a_full_disk(rlim_t bytes)
{
    struct snapshot_file_callbacks leaving = callbacks;
    leaving.has_left = has_left;
    put("alive: somebody 10.20.30.40:7946\n");
    struct snapshot_file *file = snapshot_file_open(loop, path, false, &leaving, &snapshot, &error);
    buffer_append_text(&anew, "leave\n");
    limit_files_to(bytes);
    snapshot_file_append(file, span_text("leave\n"), false);
    snapshot_file_close(file);
    limit_files_no_more();
}

TEST_F(leave_that_cannot_be_written_at_all_empties_the_file, set_up, tear_down)
{
    leave_on_a_full_disk(3);
    assert_int_equal(file_size(), 0);
}

/* More than is kept of them while the file is rewritten: that is done once more. */
TEST_F(lines_that_are_too_many_are_part_of_another_rewrite, set_up, tear_down)
{
    enum { LINE = 1024 * 1024, LINES = 17 };
    char *line = malloc(LINE);
    assert_non_null(line);
    memset(line, '#', LINE);
    line[LINE - 1] = '\n';
    struct snapshot_file *file = open_it();
    grow_until_it_is_replaced(file);
    for (int i = 0; i < LINES; i++)
        snapshot_file_append(file, span_make(line, LINE), false);
    buffer_append_text(&anew, "clock: 7\n");
    snapshot_file_close(file);
    assert_int_equal(written_anew, 2);
    assert_file("clock: 7\n");
    free(line);
}

static void wait_for_sync(struct snapshot_file *file)
{
    uint64_t end = loop_now() + 30 * NANOSECONDS_PER_S;
    while (synced_size != file_size() && loop_now() < end) {
        snapshot_file_write_now(file, true); /* only hastens a sync that is already due */
        usleep(1000);
    }
    assert_int_equal(synced_size, file_size());
}

TEST_F(a_change_of_the_peers_is_synced_but_a_clock_is_not, set_up, tear_down)
{
    static const char *const lines[] = {"alive: a 10.0.0.1:7946\n", "not-alive: a\n",
                                        "# failed: a 10.0.0.1:7946 5\n", "clock: 2\n"};
    struct snapshot_file *file = open_it();
    for (size_t i = 0; i < 4; i++) {
        snapshot_file_append(file, span_text(lines[i]), false);
        uint64_t size = file_size() + strlen(lines[i]);
        wait_for_size(size, loop);
        if (i < 3)
            wait_for_sync(file);
    }
    snapshot_file_write_now(file, true);
    assert_int_equal(synced_size, file_size() - strlen(lines[3]));
    snapshot_file_close(file);
}

TEST_F(a_cold_start_does_not_sync_once_for_each_member, set_up, tear_down)
{
    const struct span line = span_text("alive: a 10.0.0.1:7946\n");
    struct snapshot_file *file = open_it();
    uint64_t began = loop_now();
    background_syncs = 0;
    for (size_t members = 1; members <= 50; members++) {
        snapshot_file_append(file, line, false);
        wait_for_size(members * line.size, loop);
    }
    unsigned syncs = background_syncs;
    assert_true(syncs <= 2 + (loop_now() - began) / NANOSECONDS_PER_S);
    wait_for_sync(file);
    snapshot_file_close(file);
}

TEST_F(what_a_sync_lost_is_written_anew, set_up, tear_down)
{
    struct snapshot_file *file = open_it();
    buffer_append_text(&anew, "clock: 1\nclock: 2\n");
    snapshot_file_append(file, span_text("clock: 2\n"), false);
    failing_syncs = 1;
    snapshot_file_close(file);
    assert_file("clock: 1\nclock: 2\n");
    assert_string_equal(buffer_text(&said), "serf: failed to sync snapshot: input/output error\n"
                                            "serf: Snapshot is being kept again\n");
}

TEST_F(a_failed_background_sync_is_logged_and_the_file_is_rewritten_later, set_up, tear_down)
{
    struct snapshot_file *file = open_it();
    buffer_append_text(&anew, "clock: 1\nclock: 2\n");
    background_sync_fails = true;
    snapshot_file_append(file, span_text("clock: 2\n"), true);
    for (uint64_t end = loop_now() + NANOSECONDS_PER_MINUTE; said.size == 0 && loop_now() < end;) {
        loop_turn(loop, false);
        usleep(1000);
    }
    assert_string_equal(buffer_text(&said), "serf: failed to sync snapshot: input/output error\n");
    loop_turn(loop, false);
    assert_int_equal(written_anew, 0);
    skipped_s += 30;
    wait_for_size(anew.size, loop);
    snapshot_file_append(file, span_text("clock: 3\n"), false);
    snapshot_file_close(file);
    assert_file("clock: 1\nclock: 2\nclock: 3\n");
    assert_int_equal(written_anew, 1);
}

TEST_F(a_directory_that_was_removed_and_is_back_gets_the_whole_file, set_up, tear_down)
{
    struct snapshot_file *file = open_it();
    buffer_append_text(&anew, "clock: 1\nclock: 2\n");
    snapshot_file_append(file, span_text("clock: 1\n"), true);
    wait_for_size(9, NULL);
    unlink(path);
    assert_int_equal(rmdir(folder), 0);
    assert_int_equal(mkdir(folder, 0700), 0);
    snapshot_file_append(file, span_text("clock: 2\n"), true);
    turn_until_said("the file was removed or replaced");
    turn_until_said("serf: Snapshot is being kept again\n");
    assert_null(snapshot_file_problem(file));
    snapshot_file_append(file, span_text("clock: 3\n"), true);
    wait_for_size(27, loop);
    assert_file("clock: 1\nclock: 2\nclock: 3\n");
    snapshot_file_close(file);
}

TEST_F(recreated_file_keeps_the_mode_that_the_umask_gave_it, set_up, tear_down)
{
    struct stat status;
    mode_t before = umask(077);
    struct snapshot_file *file = open_it();
    umask(before);
    buffer_append_text(&anew, "clock: 1\nclock: 2\n");
    snapshot_file_append(file, span_text("clock: 1\n"), true);
    wait_for_size(9, NULL);
    unlink(path);
    snapshot_file_append(file, span_text("clock: 2\n"), true);
    turn_until_said("serf: Snapshot is being kept again\n");
    snapshot_file_close(file);
    assert_int_equal(stat(path, &status), 0);
    assert_int_equal(status.st_mode & 0777, 0600);
}

/* Root could write it all the same. */
static void the_file_belongs_to_somebody_who_may_not_write_it(void)
{
    enum { NOBODY = 65534 };
    assert_int_equal(chmod(path, 0444), 0);
    if (geteuid() != 0)
        return;
    assert_int_equal(chown(path, NOBODY, NOBODY), 0);
    assert_int_equal(chown(folder, NOBODY, NOBODY), 0);
    assert_int_equal(setegid(NOBODY), 0);
    assert_int_equal(seteuid(NOBODY), 0);
}

TEST_F(a_new_file_that_cannot_be_opened_is_not_replaced_at_once, set_up, tear_down)
{
    struct snapshot_file *file = open_it();
    the_file_belongs_to_somebody_who_may_not_write_it();
    buffer_append_text(&anew, "clock: 1\n");
    grow_until_it_is_replaced(file);
    turn_until_said(": permission denied; trying again in 30s\n");
    for (int i = 0; i < 100; i++) {
        loop_turn(loop, false);
        usleep(100);
    }
    assert_int_equal(written_anew, 1);
    assert_non_null(snapshot_file_problem(file));
    buffer_append_text(&anew, "clock: 2\n");
    snapshot_file_append(file, span_text("clock: 2\n"), true);
    snapshot_file_close(file);
    assert_file("clock: 1\nclock: 2\n");
    assert_null(strstr(buffer_text(&said), "kept again"));
    assert_null(strstr(buffer_text(&said), "lacks"));
    if (getuid() == 0)
        assert_true(seteuid(0) == 0 && setegid(0) == 0);
}
