/* Background writes of a persistent file: batching, retries and shutdown. */
#include "files.h"
#include "persistent_file.h"
#include "loop_fixture.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static struct loop *loop;
static char directory[32], path[64];
static const char *current;    /* the contents in memory */
static bool changes_meanwhile; /* save again from inside the first `contents` callback */
static unsigned begun, written, failed, saved, transitions;
static struct persistent_file *file;

static bool append_contents(void *context, struct buffer *out)
{
    (void)context;
    if (begun++ == 0 && changes_meanwhile)
        persistent_file_save(file);
    return buffer_append_text(out, current);
}

static void on_written(void *context, const char *error, bool changed)
{
    (void)context;
    written++;
    transitions += changed;
    failed += error != NULL;
    saved += error == NULL;
}

static int set_up(void **state)
{
    (void)state;
    snprintf(directory, sizeof directory, "/tmp/cserf-file-XXXXXX");
    loop = loop_new();
    if (!loop || !mkdtemp(directory))
        return -1;
    snprintf(path, sizeof path, "%s/file", directory);
    changes_meanwhile = false;
    begun = written = failed = saved = transitions = 0;
    file = persistent_file_new(&(struct persistent_file_config){.loop = loop,
                                                                .path = path,
                                                                .mode = 0600,
                                                                .size_max = 100,
                                                                .retry_delay = NANOSECONDS_PER_MS,
                                                                .contents = append_contents,
                                                                .written = on_written});
    return file ? 0 : -1;
}

static int tear_down(void **state)
{
    (void)state;
    persistent_file_free(file);
    loop_free(loop);
    unlink(path);
    return rmdir(directory);
}

static void assert_contents(const char *expected)
{
    struct buffer contents, error;
    buffer_init(&contents, 100);
    buffer_init(&error, 512);
    assert_true(file_read(path, &contents, &error));
    assert_string_equal(buffer_text(&contents), expected);
    buffer_fini(&contents);
    buffer_fini(&error);
}

TEST_F(changes_in_one_turn_share_a_write, set_up, tear_down)
{
    current = "one";
    persistent_file_save(file);
    current = "two";
    persistent_file_save(file);
    assert_true(persistent_file_is_unsaved(file));
    assert_true(loop_until(loop, &written, 1));
    assert_int_equal(begun, 1);
    assert_false(persistent_file_is_unsaved(file));
    assert_contents("two");
}

TEST_F(saved_contents_are_not_written_again, set_up, tear_down)
{
    struct stat first, second;
    current = "one";
    persistent_file_save(file);
    assert_true(loop_until(loop, &saved, 1));
    assert_int_equal(stat(path, &first), 0);
    persistent_file_save(file);
    assert_true(loop_until(loop, &saved, 2));
    assert_int_equal(stat(path, &second), 0);
    assert_int_equal(first.st_ino, second.st_ino);
    assert_int_equal(chmod(path, 0644), 0); /* now world-readable */
    persistent_file_save(file);
    assert_true(loop_until(loop, &saved, 3));
    assert_int_equal(stat(path, &second), 0);
    assert_int_equal(second.st_mode & 0777, 0600);
}

TEST_F(a_change_during_a_write_is_written_after_it, set_up, tear_down)
{
    current = "one";
    persistent_file_save(file);
    assert_true(loop_until(loop, &begun, 1));
    current = "two";
    persistent_file_save(file);
    assert_true(loop_until(loop, &written, 2));
    assert_int_equal(begun, 2);
    assert_false(persistent_file_is_unsaved(file));
    assert_contents("two");
}

TEST_F(a_change_while_a_write_begins_waits_for_its_end, set_up, tear_down)
{
    current = "one";
    changes_meanwhile = true;
    persistent_file_save(file);
    assert_true(loop_until(loop, &begun, 1));
    loop_turn(loop, false);
    assert_int_equal(begun, 1 + written);
    assert_true(loop_until(loop, &written, 2));
    assert_int_equal(begun, 2);
    assert_false(persistent_file_is_unsaved(file));
}

TEST_F(a_failed_write_is_retried_until_it_succeeds, set_up, tear_down)
{
    current = "one";
    assert_int_equal(rmdir(directory), 0);
    persistent_file_save(file);
    assert_true(loop_until(loop, &failed, 3));
    assert_true(persistent_file_is_unsaved(file));
    assert_int_equal(transitions, 1);
    assert_non_null(strstr(persistent_file_problem(file), "no such file or directory"));
    current = "two";
    assert_int_equal(mkdir(directory, 0700), 0);
    assert_true(loop_until(loop, &saved, 1));
    assert_false(persistent_file_is_unsaved(file));
    assert_int_equal(transitions, 2);
    assert_null(persistent_file_problem(file));
    assert_contents("two");
}

static bool finish(uint64_t timeout, struct buffer *error)
{
    buffer_reset(error);
    return persistent_file_finish(file, loop_now() + timeout, error);
}

TEST_F(shutdown_writes_unsaved_changes, set_up, tear_down)
{
    struct buffer error;
    buffer_init(&error, 512);
    current = "one";
    persistent_file_save(file);
    assert_true(loop_until(loop, &begun, 1));
    current = "two";
    persistent_file_save(file);
    assert_true(finish(LOOP_TIMEOUT_NS, &error));
    assert_int_equal(begun, 2);
    assert_contents("two");
    assert_true(finish(LOOP_TIMEOUT_NS, &error)); /* there is nothing left to write */
    assert_int_equal(begun, 2);
    buffer_fini(&error);
}

TEST_F(a_failed_write_at_shutdown_reports_why, set_up, tear_down)
{
    struct buffer error;
    buffer_init(&error, 512);
    current = "one";
    assert_int_equal(rmdir(directory), 0);
    persistent_file_save(file);
    assert_false(finish(LOOP_TIMEOUT_NS, &error));
    assert_non_null(strstr(buffer_text(&error), "no such file or directory"));
    assert_int_equal(mkdir(directory, 0700), 0);
    buffer_fini(&error);
}

/* Puts a full FIFO at the path. Writing to it blocks like a hung disk, until the test reads from
 * it. */
static int full_pipe(void)
{
    static const char bytes[4096];
    assert_int_equal(mkfifo(path, 0600), 0);
    int pipe = open(path, O_RDWR | O_NONBLOCK | O_CLOEXEC);
    assert_true(pipe >= 0);
    while (write(pipe, bytes, sizeof bytes) > 0)
        ;
    return pipe;
}

/* Drains the FIFO until the writer has closed it. */
static void unblock_writer(int pipe)
{
    char bytes[4096];
    ssize_t size;
    int reader = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    assert_true(reader >= 0);
    close(pipe);
    while ((size = read(reader, bytes, sizeof bytes)) != 0)
        if (size < 0)
            poll(&(struct pollfd){.fd = reader, .events = POLLIN}, 1, 10);
    close(reader);
}

TEST_F(shutdown_does_not_wait_for_a_hung_disk, set_up, tear_down)
{
    struct buffer error;
    buffer_init(&error, 512);
    current = "one";
    int pipe = full_pipe();
    persistent_file_save(file);
    assert_false(finish(NANOSECONDS_PER_MS, &error));
    assert_string_equal(buffer_text(&error), "the disk does not answer");
    unblock_writer(pipe);
    buffer_fini(&error);
}

TEST_F(a_stall_during_a_write_is_not_blamed_on_the_disk, set_up, tear_down)
{
    current = "one";
    persistent_file_save(file);
    assert_true(loop_until(loop, &begun, 1));
    sleep(SLOW_WRITE_TICKS + 1);
    assert_true(persistent_file_is_unsaved(file));
    assert_null(persistent_file_problem(file));
    assert_true(loop_until(loop, &saved, 1));
}

TEST_F(a_hung_disk_is_reported_until_the_write_ends, set_up, tear_down)
{
    current = "one";
    int pipe = full_pipe();
    persistent_file_save(file);
    uint64_t deadline = loop_now() + LOOP_TIMEOUT_NS;
    while (!persistent_file_problem(file) && loop_now() < deadline) {
        poll(NULL, 0, 10);
        loop_turn(loop, false);
    }
    const char *problem = persistent_file_problem(file);
    unblock_writer(pipe);
    assert_true(loop_until(loop, &saved, 1));
    assert_non_null(problem);
    assert_string_equal(problem, "the disk is slow");
    assert_null(persistent_file_problem(file));
}
