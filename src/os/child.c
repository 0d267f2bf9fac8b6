/* Starts child processes.
 *
 * posix_spawn shares the parent's memory until the program is loaded, so that an agent that knows
 * many thousands of members starts a handler quickly. It also reports a failed load. */
#include "child.h"

#include "files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

enum { FIRST_BEYOND_STANDARD = STDERR_FILENO + 1 };

/* --- the limit of descriptors --- */

/* posix_spawn can set no limits, so the parent's is lowered while it runs. What is open stays open. */
static rlim_t inherited; /* 0: the limit was not raised */

void descriptor_limit_raise(void)
{
    struct rlimit limit;
    if (inherited > 0 || getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur == limit.rlim_max)
        return;
    rlim_t before = limit.rlim_cur;
    limit.rlim_cur = limit.rlim_max;
    if (setrlimit(RLIMIT_NOFILE, &limit) == 0)
        inherited = before;
}

static void lower_limit(struct rlimit *ours)
{
    if (inherited == 0 || getrlimit(RLIMIT_NOFILE, ours) != 0)
        return;
    const struct rlimit childs = {.rlim_cur = inherited, .rlim_max = ours->rlim_max};
    setrlimit(RLIMIT_NOFILE, &childs);
}

/* --- starting --- */

static void close_both(const int ends[2])
{
    close(ends[0]);
    close(ends[1]);
}

/* Without standard input, a pipe could get its number, and the child's dup2 would close it. */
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

static bool open_pipe(int ends[2], int ours)
{
    if (pipe2(ends, O_CLOEXEC) != 0)
        return false;
    if (move_beyond_standard(&ends[0]) && move_beyond_standard(&ends[1]) &&
        fcntl(ends[ours], F_SETFL, O_NONBLOCK) == 0)
        return true;
    int error = errno;
    close_both(ends);
    errno = error;
    return false;
}

static void close_all_on_exec(void)
{
    DIR *directory = opendir("/proc/self/fd");
    for (const struct dirent *entry; directory && (entry = readdir(directory));) {
        int descriptor = (int)strtol(entry->d_name, NULL, 10);
        if (descriptor >= FIRST_BEYOND_STANDARD)
            fcntl(descriptor, F_SETFD, FD_CLOEXEC);
    }
    if (directory)
        closedir(directory);
}

static int set_descriptors(posix_spawn_file_actions_t *actions, int input, int output)
{
    int error = posix_spawn_file_actions_adddup2(actions, input, STDIN_FILENO);
    if (!error)
        error = posix_spawn_file_actions_adddup2(actions, output, STDOUT_FILENO);
    if (!error)
        error = posix_spawn_file_actions_adddup2(actions, output, STDERR_FILENO);
    return error;
}

static int set_attributes(posix_spawnattr_t *attributes)
{
    sigset_t none, all;
    sigemptyset(&none);
    sigfillset(&all);
    int error = posix_spawnattr_setflags(
        attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    if (!error)
        error = posix_spawnattr_setpgroup(attributes, 0);
    if (!error)
        error = posix_spawnattr_setsigmask(attributes, &none);
    if (!error)
        error = posix_spawnattr_setsigdefault(attributes, &all);
    return error;
}

/* An error number, or 0. */
static int spawn(const struct child_program *program, int input, int output, pid_t *pid)
{
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    int error = posix_spawn_file_actions_init(&actions);
    if (error)
        return error;
    error = posix_spawnattr_init(&attributes);
    if (!error) {
        error = set_descriptors(&actions, input, output);
        if (!error)
            error = set_attributes(&attributes);
        struct rlimit limit;
        lower_limit(&limit);
        close_all_on_exec();
        if (!error)
            error = posix_spawn(pid, program->path, &actions, &attributes,
                                (char *const *)(uintptr_t)program->arguments, program->environment);
        if (inherited > 0)
            setrlimit(RLIMIT_NOFILE, &limit);
        posix_spawnattr_destroy(&attributes);
    }
    posix_spawn_file_actions_destroy(&actions);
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

/* --- shell commands --- */

int child_run_shell(const char *command, const char *argument, const struct span *input, int output)
{
    int ends[2] = {-1, -1}, status = 0;
    if (input && pipe2(ends, O_CLOEXEC) != 0)
        return -1;
    pid_t child = fork();
    if (child == 0) {
        if (input)
            dup2(ends[0], STDIN_FILENO);
        dup2(output, STDOUT_FILENO);
        signal(SIGPIPE, SIG_DFL);
        execl("/bin/sh", "sh", "-c", command, "sh", argument, (char *)NULL);
        _exit(127);
    }
    int error = errno;
    if (input) {
        close(ends[0]);
        descriptor_write(ends[1], child > 0 ? *input : SPAN_EMPTY); /* which it may not read */
        close(ends[1]);
    }
    while (child > 0 && waitpid(child, &status, 0) < 0 && errno == EINTR)
        ;
    errno = error;
    if (child < 0)
        return -1;
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}
