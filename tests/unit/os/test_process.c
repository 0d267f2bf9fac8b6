#include <signal.h>
#include "loop_fixture.h"

#include <errno.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "reaper.h"

struct ending {
    struct child child;
    unsigned count;
    int status;
};

static void on_ended(void *context, int status)
{
    struct ending *ending = context;
    ending->count++;
    ending->status = status;
}

static int open_loop(void **state)
{
    *state = loop_new();
    return *state ? 0 : -1;
}

static int close_loop(void **state)
{
    loop_free(*state);
    return 0;
}

static pid_t child_that_exits(int status)
{
    pid_t pid = fork();
    if (pid == 0)
        _exit(status);
    assert_true(pid > 0);
    return pid;
}

TEST_F(each_watched_child_is_told_its_own_status, open_loop, close_loop)
{
    struct loop *loop = *state;
    struct ending endings[3] = {{.count = 0}};
    struct reaper *reaper = reaper_new(loop, false);
    assert_non_null(reaper);
    for (int i = 0; i < 3; i++)
        reaper_watch(reaper, &endings[i].child, child_that_exits(i + 1), on_ended, &endings[i]);
    for (int i = 0; i < 3; i++) {
        assert_true(loop_until(loop, &endings[i].count, 1));
        assert_int_equal(WEXITSTATUS(endings[i].status), i + 1);
    }
    reaper_free(reaper);
}

TEST_F(without_orphans_only_watched_children_are_collected, open_loop, close_loop)
{
    struct loop *loop = *state;
    struct ending ending = {.count = 0};
    struct reaper *reaper = reaper_new(loop, false);
    int status;
    pid_t other = child_that_exits(9);
    /* Ended, and still there to be waited for. */
    siginfo_t info;
    assert_int_equal(waitid(P_PID, (id_t)other, &info, WEXITED | WNOWAIT), 0);
    reaper_watch(reaper, &ending.child, child_that_exits(1), on_ended, &ending);
    assert_true(loop_until(loop, &ending.count, 1));
    assert_int_equal(waitpid(other, &status, 0), other);
    reaper_free(reaper);
}

static bool is_ours_to_collect(pid_t pid)
{
    siginfo_t info = {0};
    return waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid == pid;
}

TEST_F(a_childs_number_is_its_own_until_its_owner_lets_it_go, open_loop, close_loop)
{
    struct loop *loop = *state;
    struct ending ending = {.count = 0}, later = {.count = 0};
    struct reaper *reaper = reaper_new(loop, false);
    pid_t pid = child_that_exits(1);
    reaper_watch(reaper, &ending.child, pid, on_ended, &ending);
    assert_true(loop_until(loop, &ending.count, 1));
    reaper_watch(reaper, &later.child, child_that_exits(2), on_ended, &later);
    assert_true(loop_until(loop, &later.count, 1));
    assert_int_equal(ending.count, 1);
    assert_true(is_ours_to_collect(pid));
    child_unwatch(&ending.child);
    assert_false(is_ours_to_collect(pid));
    reaper_free(reaper);
    assert_int_equal(waitpid(-1, NULL, WNOHANG), -1); /* and so is the other */
}

TEST_F(a_signal_that_ended_a_child_is_in_its_status, open_loop, close_loop)
{
    struct loop *loop = *state;
    struct ending ending = {.count = 0};
    struct reaper *reaper = reaper_new(loop, false);
    pid_t pid = fork();
    if (pid == 0)
        pause();
    reaper_watch(reaper, &ending.child, pid, on_ended, &ending);
    kill(pid, SIGKILL);
    assert_true(loop_until(loop, &ending.count, 1));
    assert_true(WIFSIGNALED(ending.status));
    assert_int_equal(WTERMSIG(ending.status), SIGKILL);
    reaper_free(reaper);
}

/* As process 1 of a container does: children of children that ended are inherited. */
static void collect_an_orphan(struct loop *loop, struct reaper *reaper)
{
    struct ending ending = {.count = 0};
    int ends[2];
    pid_t orphan = 0;
    assert_int_equal(prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0), 0);
    assert_int_equal(pipe(ends), 0);
    pid_t parent = fork();
    if (parent == 0) {
        pid_t grandchild = fork();
        if (grandchild == 0)
            _exit(0);
        _exit(write(ends[1], &grandchild, sizeof grandchild) == sizeof grandchild ? 0 : 1);
    }
    reaper_watch(reaper, &ending.child, parent, on_ended, &ending);
    assert_true(loop_until(loop, &ending.count, 1));
    assert_int_equal(read(ends[0], &orphan, sizeof orphan), sizeof orphan);
    uint64_t end = loop_now() + LOOP_TIMEOUT_NS;
    while (kill(orphan, 0) == 0 && loop_now() < end)
        loop_turn(loop, false);
    assert_int_equal(kill(orphan, 0), -1);
    assert_int_equal(errno, ESRCH);
    prctl(PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0);
    close(ends[0]);
    close(ends[1]);
    child_unwatch(&ending.child);
}

TEST_F(orphans_are_collected, open_loop, close_loop)
{
    struct reaper *reaper = reaper_new(*state, true);
    collect_an_orphan(*state, reaper);
    reaper_free(reaper);
}

TEST_F(orphans_are_collected_beside_a_child_that_keeps_its_number, open_loop, close_loop)
{
    struct loop *loop = *state;
    struct ending kept = {.count = 0};
    struct reaper *reaper = reaper_new(loop, true);
    pid_t pid = child_that_exits(1);
    reaper_watch(reaper, &kept.child, pid, on_ended, &kept);
    assert_true(loop_until(loop, &kept.count, 1));
    collect_an_orphan(loop, reaper);
    assert_true(is_ours_to_collect(pid));
    reaper_free(reaper);
}
