/* The order of syncs and renames with which a written file survives a power failure. */
#include "support.h"

#include "files.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static char directory[32], path[64], other[64];
static struct buffer calls; /* one word per call */

int __real_fsync(int descriptor);
int __wrap_fsync(int descriptor);
int __real_rename(const char *from, const char *to);
int __wrap_rename(const char *from, const char *to);

int __wrap_fsync(int descriptor)
{
    struct stat synced, ours;
    assert_int_equal(fstat(descriptor, &synced), 0);
    assert_int_equal(stat(directory, &ours), 0);
    bool is_ours = synced.st_dev == ours.st_dev && synced.st_ino == ours.st_ino;
    buffer_printf(&calls, "sync(%s) ",
                  is_ours                   ? "directory"
                  : S_ISREG(synced.st_mode) ? "file"
                                            : "other");
    return __real_fsync(descriptor);
}

int __wrap_rename(const char *from, const char *to)
{
    buffer_printf(&calls, "rename(%s) ", strrchr(to, '/') + 1);
    return __real_rename(from, to);
}

static int set_up(void **state)
{
    (void)state;
    buffer_init(&calls, 1024);
    snprintf(directory, sizeof directory, "/tmp/cserf-durable-XXXXXX");
    if (!mkdtemp(directory))
        return -1;
    snprintf(path, sizeof path, "%s/keys", directory);
    snprintf(other, sizeof other, "%s.link", directory);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    buffer_fini(&calls);
    unlink(other);
    unlink(path);
    return rmdir(directory);
}

static const char *calls_of_writing(const char *to, const char *text)
{
    buffer_reset(&calls);
    assert_true(file_write(to, span_text(text), 0600, IGNORED_ERROR));
    return buffer_text(&calls);
}

TEST_F(the_file_is_synced_before_the_rename_and_its_directory_after, set_up, tear_down)
{
    assert_string_equal(calls_of_writing(path, "new"), "sync(file) rename(keys) sync(directory) ");
    assert_string_equal(calls_of_writing(path, "two"), "sync(file) rename(keys) sync(directory) ");
}

TEST_F(through_a_symbolic_link_the_directory_of_the_target_is_synced, set_up, tear_down)
{
    assert_int_equal(symlink(path, other), 0);
    assert_string_equal(calls_of_writing(other, "new"), "sync(file) rename(keys) sync(directory) ");
}

TEST_F(the_recovery_copy_is_durable_before_a_write_in_place, set_up, tear_down)
{
    calls_of_writing(path, "old");
    assert_int_equal(link(path, other), 0);
    assert_string_equal(calls_of_writing(path, "new"),
                        "sync(file) rename(keys.serf-new) sync(directory) sync(file) ");
}
