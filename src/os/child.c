/* Starts child processes.
 *
 * Handlers are started with vfork(2), which shares the parent's memory until the exec. Unlike fork,
 * it does not copy page tables, so it stays fast in an agent that knows many thousands of members.
 * posix_spawn works the same way, but cannot set a resource limit in the child.
 *
 * Everything that the child needs is set up in the child. The descriptor limit, descriptor flags
 * and signal dispositions belong to the whole process, so changing them in the parent, however
 * briefly, would race with the threads that write files. */
/* musl declares getdents64 only with this macro. */
#define _LARGEFILE64_SOURCE 1

#include "child.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/close_range.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    FIRST_BEYOND_STANDARD = STDERR_FILENO + 1,
    STATUS_NOT_EXECUTED = 127, /* as in a shell */
};

/* --- the descriptor limit --- */

static rlim_t original_limit; /* the original soft limit, or 0 if it was never raised */

void descriptor_limit_raise(void)
{
    struct rlimit limit;
    if (original_limit > 0 || getrlimit(RLIMIT_NOFILE, &limit) != 0 ||
        limit.rlim_cur == limit.rlim_max)
        return;
    rlim_t before = limit.rlim_cur;
    limit.rlim_cur = limit.rlim_max;
    if (setrlimit(RLIMIT_NOFILE, &limit) == 0)
        original_limit = before;
}

/* --- in the child, between vfork and exec ---
 *
 * These functions share memory with the parent's other threads. They must not allocate, take a
 * lock, or write to anything but their own stack and errno. */

/* Our own descriptors are close-on-exec, but those that we inherited may not be. */
static void close_all_on_exec(void)
{
    if (syscall(SYS_close_range, FIRST_BEYOND_STANDARD, ~0U, CLOSE_RANGE_CLOEXEC) == 0)
        return;
    /* That needs Linux 5.11. The directory is read without opendir, which allocates. */
    int directory = open("/proc/self/fd", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    alignas(struct dirent64) char entries[4096];
    for (ssize_t size;
         directory >= 0 && (size = getdents64(directory, (void *)entries, sizeof entries)) > 0;)
        for (ssize_t offset = 0; offset < size;) {
            const struct dirent64 *entry = (const struct dirent64 *)(entries + offset);
            int descriptor = (int)strtol(entry->d_name, NULL, 10);
            if (descriptor >= FIRST_BEYOND_STANDARD)
                fcntl(descriptor, F_SETFD, FD_CLOEXEC);
            offset += entry->d_reclen;
        }
}

static void restore_descriptor_limit(void)
{
    struct rlimit limit;
    if (original_limit == 0 || getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return;
    limit.rlim_cur = original_limit;
    setrlimit(RLIMIT_NOFILE, &limit);
}

/* Dispositions come first, so that none of the parent's handlers can run on the shared memory. */
static void reset_signals(void)
{
    const struct sigaction standard = {.sa_handler = SIG_DFL};
    sigset_t none;
    for (int number = 1; number < NSIG; number++)
        sigaction(number, &standard, NULL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
}

/* Executes the program. If that fails, writes errno to `report` and exits. */
[[gnu::noinline, noreturn]] static void execute(const struct child_program *program, int input,
                                                int output, int report)
{
    if (setpgid(0, 0) == 0 && dup2(input, STDIN_FILENO) >= 0 && dup2(output, STDOUT_FILENO) >= 0 &&
        dup2(output, STDERR_FILENO) >= 0) {
        close_all_on_exec();
        restore_descriptor_limit();
        reset_signals();
        execve(program->path, (char *const *)(uintptr_t)program->arguments, program->environment);
    }
    int error = errno;
    (void)!write(report, &error, sizeof error);
    _exit(STATUS_NOT_EXECUTED);
}

/* --- starting a program --- */

static void close_both(const int ends[2])
{
    close(ends[0]);
    close(ends[1]);
}

/* If we were started without a standard descriptor, a pipe can get its number, and the child's dup2
 * would then close that pipe. */
static bool move_beyond_standard(int *end)
{
    if (*end >= FIRST_BEYOND_STANDARD)
        return true;
    int moved = fcntl(*end, F_DUPFD_CLOEXEC, FIRST_BEYOND_STANDARD);
    if (moved < 0)
        return false;
    close(*end);
    *end = moved;
    return true;
}

/* Opens a close-on-exec pipe, and makes `ends[nonblocking]` non-blocking. */
static bool open_pipe(int ends[2], int nonblocking)
{
    if (pipe2(ends, O_CLOEXEC) != 0)
        return false;
    if (move_beyond_standard(&ends[0]) && move_beyond_standard(&ends[1]) &&
        fcntl(ends[nonblocking], F_SETFL, O_NONBLOCK) == 0)
        return true;
    int error = errno;
    close_both(ends);
    errno = error;
    return false;
}

/* Returns the child's PID, or -1 with errno. It is a function of its own so that no variable of the
 * caller is live in a frame that the child runs in. */
[[gnu::noinline]] static pid_t fork_and_execute(const struct child_program *program, int input,
                                                int output, int report)
{
    pid_t pid = vfork(); /* NOLINT(*.vfork,bugprone-unsafe-functions) */
    if (pid == 0)
        execute(program, input, output, report); /* NOLINT(clang-analyzer-unix.Vfork) */
    return pid;
}

/* Returns 0, or the error number that kept the program from starting. A failed exec is reported
 * through a pipe and not through the shared memory, because qemu, Valgrind and ThreadSanitizer all
 * turn vfork into fork. A successful exec closes the pipe. */
static int spawn(const struct child_program *program, int input, int output, pid_t *pid)
{
    int report[2];
    if (!open_pipe(report, 1))
        return errno;
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before); /* affects only this thread and the child */
    *pid = fork_and_execute(program, input, output, report[1]);
    int error = *pid < 0 ? errno : 0;
    close(report[1]);
    if (*pid > 0 && read(report[0], &error, sizeof error) == sizeof error)
        waitpid(*pid, NULL, 0);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    close(report[0]);
    return error;
}

void child_discard_output(int output)
{
    const char *const arguments[] = {"/bin/sh", "-c", "exec cat >/dev/null 2>&1", NULL};
    struct child_program program = {
        .path = arguments[0], .arguments = arguments, .environment = environ};
    int flags = fcntl(output, F_GETFL);
    pid_t pid;
    if (flags >= 0 && fcntl(output, F_SETFL, flags & ~O_NONBLOCK) == 0)
        spawn(&program, output, STDERR_FILENO, &pid);
}

static size_t fill_pipe(int end, struct span input)
{
    size_t written = 0;
    while (written < input.size) {
        ssize_t n = write(end, input.data + written, input.size - written);
        if (n <= 0)
            break;
        written += (size_t)n;
    }
    return written;
}

pid_t child_start(const struct child_program *program, struct child_pipes *pipes)
{
    assert(program->path && program->arguments);
    int input[2], output[2];
    if (!open_pipe(input, 1))
        return -1;
    if (!open_pipe(output, 0)) {
        int error = errno;
        close_both(input);
        errno = error;
        return -1;
    }
    pid_t pid = -1;
    size_t written = fill_pipe(input[1], program->input);
    int error = spawn(program, input[0], output[1], &pid);
    close(input[0]);
    close(output[1]);
    if (error) {
        close(input[1]);
        close(output[0]);
        errno = error;
        return -1;
    }
    *pipes = (struct child_pipes){.input = input[1], .output = output[0], .written = written};
    return pid;
}
