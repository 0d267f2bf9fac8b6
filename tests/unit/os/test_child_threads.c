/* Starting a child changes no state that the other threads of this process depend on. */
#include "support.h"

#include "background.h"
#include "child.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum { LOW_LIMIT = 32, STARTS = 100 };

static atomic_bool stopping;
static atomic_uint attempts, failures;

static bool has_close_range = true;

long __real_syscall(long number, ...);
long __wrap_syscall(long number, unsigned first, unsigned last, unsigned flags);

/* Simulates a kernel without close_range(2), which is the only raw system call made here. */
long __wrap_syscall(long number, unsigned first, unsigned last, unsigned flags)
{
    if (number == SYS_close_range && has_close_range)
        return __real_syscall(number, first, last, flags);
    errno = ENOSYS;
    return -1;
}

/* Starts the process as a service manager would: with a low soft limit that it then raises. */
static int raise_limit(void **state)
{
    (void)state;
    struct rlimit limit;
    getrlimit(RLIMIT_NOFILE, &limit);
    limit.rlim_cur = LOW_LIMIT;
    int status = setrlimit(RLIMIT_NOFILE, &limit);
    descriptor_limit_raise();
    return status;
}

TEST_GROUP(raise_limit, NULL)

static void expect_output(const char *script, const char *expected)
{
    const char *const arguments[] = {"/bin/sh", "-c", script, NULL};
    char *const environment[] = {NULL}, output[32] = "";
    struct child_pipes pipes;
    pid_t pid =
        child_start(&(struct child_program){"/bin/sh", arguments, environment, SPAN_EMPTY}, &pipes);
    assert_true(pid > 0);
    assert_int_equal(waitpid(pid, NULL, 0), pid);
    assert_true(read(pipes.output, output, sizeof output - 1) >= 0);
    close(pipes.input);
    close(pipes.output);
    assert_string_equal(output, expected);
}

static void *keep_opening(void *unused)
{
    while (!stopping) {
        int descriptor = open("/dev/null", O_RDONLY | O_CLOEXEC);
        if (descriptor < 0)
            failures++;
        else
            close(descriptor);
        attempts++;
        poll(NULL, 0, attempts % 64 == 0);
    }
    return unused;
}

TEST(another_thread_can_open_files_while_children_get_the_original_limit)
{
    int held[2 * LOW_LIMIT];
    pthread_t thread;
    for (size_t i = 0; i < 2 * LOW_LIMIT; i++)
        assert_true((held[i] = open("/dev/null", O_RDONLY | O_CLOEXEC)) >= 0);
    assert_true(thread_start(&thread, keep_opening, NULL));
    for (size_t i = 0; i < STARTS || attempts == 0; i++)
        expect_output("ulimit -n", "32\n");
    stopping = true;
    pthread_join(thread, NULL);
    for (size_t i = 0; i < 2 * LOW_LIMIT; i++)
        close(held[i]);
    assert_int_equal(failures, 0);
}

TEST(an_inherited_descriptor_is_closed_in_the_child_and_unchanged_in_the_parent)
{
    int opened = open("/dev/null", O_RDONLY | O_CLOEXEC), inherited = dup2(opened, 200);
    close(opened);
    expect_output("test -e /proc/$$/fd/200 || echo closed", "closed\n");
    has_close_range = false;
    expect_output("test -e /proc/$$/fd/200 || echo closed", "closed\n");
    has_close_range = true;
    assert_int_equal(fcntl(inherited, F_GETFD), 0);
    close(inherited);
}
