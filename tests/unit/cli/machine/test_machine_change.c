/* Tests of changes that fail or are killed at each step in turn. A step is a call of rename, unlink or
 * fsync. The files are on a private tmpfs at /var/lib, and no command is run. */
#include "unit_test.h"

#include "file_sync.h"
#include "files.h"
#include "machine_change.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#define SETTINGS "/var/lib/etc/settings"
#define LINK     "/var/lib/etc/units/link"
#define DEFAULT  "/var/lib/default"

enum fault { FAILS_ONCE, DISK_FILLS, KILLED, FAULTS };
enum { SUCCEEDED = 1, MET_FAULT = 2, HAD_WORK = 4 }; /* the flags that attempt() returns */

static enum fault fault;
static int step, faulty_step; /* 0 for none */
static struct buffer *synced;

static bool step_fails(bool needs_space)
{
    if (faulty_step == 0 || ++step < faulty_step)
        return false;
    if (fault == KILLED)
        _exit(MET_FAULT);
    errno = ENOSPC;
    return fault == DISK_FILLS ? needs_space : step == faulty_step;
}

int __real_rename(const char *from, const char *to);
int __wrap_rename(const char *from, const char *to);
int __wrap_rename(const char *from, const char *to)
{
    return step_fails(true) ? -1 : __real_rename(from, to);
}

int __real_unlink(const char *path);
int __wrap_unlink(const char *path);
int __wrap_unlink(const char *path)
{
    return step_fails(false) ? -1 : __real_unlink(path);
}

/* The directories above these only repeat the step before them. */
int __wrap_fsync(int descriptor);
int __wrap_fsync(int descriptor)
{
    char path[PATH_MAX] = "";
    assert_true(readlink(FORMATTED("/proc/self/fd/%d", descriptor), path, sizeof path - 1) > 0);
    if (synced)
        buffer_printf(synced, "<%s>", path);
    return strstr(path, "/var/lib/etc") && step_fails(false) ? -1 : 0;
}

bool __wrap_system_capture(const char *command, struct span input, struct buffer *output);
bool __wrap_system_capture(const char *command, struct span input, struct buffer *output)
{
    (void)input;
    (void)output;
    return strcmp(command, "systemctl daemon-reload") == 0;
}

/* --- the machine --- */

static bool put(const char *path, const char *text)
{
    int file = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (file < 0)
        return false;
    bool good = descriptor_write(file, span_text(text));
    close(file);
    return good;
}

static bool enter_own_mounts(void)
{
    const char *user = FORMATTED("0 %u 1", getuid()), *group = FORMATTED("0 %u 1", getgid());
    if (unshare(CLONE_NEWUSER | CLONE_NEWNS) != 0)
        return false;
    return put("/proc/self/setgroups", "deny") && put("/proc/self/uid_map", user) &&
           put("/proc/self/gid_map", group);
}

static void new_machine(void)
{
    static bool is_mounted;
    if (is_mounted)
        assert_int_equal(umount("/var/lib"), 0);
    else if (!enter_own_mounts())
        skip();
    is_mounted = mount("tmpfs", "/var/lib", "tmpfs", 0, NULL) == 0;
    if (!is_mounted)
        skip();
    assert_true(put(DEFAULT, "loopback"));
}

/* NULL stands for no file. */
static bool has(const char *path, const char *text)
{
    SCOPED(file_state_fini) struct file_state file = {};
    assert_true(file_state_read(path, &file, IGNORED_ERROR));
    return text ? span_equal_text(buffer_span(&file.contents), text) : file.mode == 0;
}

/* Like `serf setup cluster`, this replaces the default with a file and a link. */
static int set_up(const char *text, bool unit_starts)
{
    BUFFER(error, 4096);
    struct machine_change change = {.error = &error};
    bool good = change_plan(&change, LINK, text, S_IFLNK, 0) &&
                change_plan(&change, SETTINGS, text, S_IFREG | 0600, 0);
    int result = change.file_count > 0 ? HAD_WORK : 0;
    if (good)
        good = change_plan_unrecorded(&change, DEFAULT, NULL, 0, 0, 0);
    if (good)
        good = change_apply(&change);
    if (change_finish(&change, good && unit_starts))
        result |= SUCCEEDED;
    return faulty_step > 0 && step >= faulty_step ? result | MET_FAULT : result;
}

static int attempt(const char *text, bool unit_starts, int at)
{
    int status;
    fflush(stdout);
    pid_t child = fork();
    if (child == 0) {
        close(STDOUT_FILENO);
        faulty_step = at;
        _exit(open("/dev/null", O_WRONLY) == STDOUT_FILENO ? set_up(text, unit_starts) : 0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

static void assert_applies(const char *text)
{
    assert_true(attempt(text, true, 0) & SUCCEEDED);
    assert_true(has(SETTINGS, text) && has(LINK, text));
    assert_false(change_is_unfinished(SETTINGS) || change_is_users_file(SETTINGS));
    assert_int_equal(change_has_copy(SETTINGS), text != NULL);
}

/* `trial` returns the result of its attempt. */
static void sweep(enum fault first, int (*trial)(int at))
{
    for (fault = first; fault < FAULTS; fault++) {
        int at = 0;
        do
            new_machine();
        while (trial(++at) & MET_FAULT);
        assert_true(at > 10);
    }
}

/* --- the tests --- */

static int fail_first_setup(int at)
{
    int result = attempt("new", false, at);
    assert_true(has(DEFAULT, "loopback") || (has(SETTINGS, "new") && has(LINK, "new")));
    assert_applies("new");
    return result;
}

TEST(no_step_of_a_change_or_its_undo_leaves_the_machine_unconfigured)
{
    sweep(FAILS_ONCE, fail_first_setup);
}

static const char *next_text;

static int interrupt_change(int at)
{
    assert_applies("old");
    int result = attempt("new", true, at);
    assert_false(has(LINK, NULL));
    if (result & SUCCEEDED)
        assert_true(has(SETTINGS, "new") && has(LINK, "new"));
    else if (fault == FAILS_ONCE)
        assert_true(has(SETTINGS, "old") && has(LINK, "old"));
    assert_applies(next_text);
    return result;
}

TEST(an_interrupted_change_can_be_repeated)
{
    next_text = "new";
    sweep(FAILS_ONCE, interrupt_change);
}

TEST(a_killed_change_can_be_reverted_or_removed)
{
    next_text = "old";
    sweep(KILLED, interrupt_change);
    next_text = NULL;
    sweep(KILLED, interrupt_change);
}

static void kill_after_writing(const char *text)
{
    fault = KILLED;
    for (int at = 1; !has(SETTINGS, text); at++)
        assert_int_equal(attempt(text, true, at), MET_FAULT);
}

TEST(a_file_stays_ours_through_several_unfinished_changes)
{
    new_machine();
    kill_after_writing("first");
    kill_after_writing("second");
    assert_int_equal(attempt("third", false, 0), HAD_WORK);
    assert_true(has(SETTINGS, "second"));
    assert_applies("fourth");
}

TEST(a_repetition_has_work_only_after_an_unfinished_change)
{
    new_machine();
    assert_applies("old");
    assert_int_equal(attempt("new", false, 0), HAD_WORK);
    assert_int_equal(attempt("old", true, 0), SUCCEEDED);
    kill_after_writing("new");
    kill_after_writing("old");
    assert_int_equal(attempt("old", true, 0), SUCCEEDED | HAD_WORK);
    assert_int_equal(attempt("old", true, 0), SUCCEEDED);
}

TEST(an_edit_after_a_killed_change_is_kept)
{
    new_machine();
    assert_applies("old");
    kill_after_writing("new");
    assert_true(put(SETTINGS, "edited"));
    assert_false(attempt("new", true, 0) & SUCCEEDED);
    assert_false(attempt(NULL, true, 0) & SUCCEEDED);
    assert_true(attempt("old", true, 0) & SUCCEEDED);
    assert_true(has(SETTINGS, "edited"));
}

TEST(a_tree_is_synced_with_its_parents_but_without_the_targets_of_its_links)
{
    BUFFER(paths, 4096);
    new_machine();
    assert_applies(DEFAULT);
    assert_true(put(DEFAULT, "") && put("/var/lib/etc/units/file", ""));
    synced = &paths;
    bool good = file_sync_matches("/var/lib/e*", IGNORED_ERROR);
    synced = NULL;
    assert_true(good);
    assert_string_equal(buffer_text(&paths), "</var/lib/etc></var/lib></var></><" SETTINGS
                                             "></var/lib/etc/units></var/lib/etc/units/file>");
}
