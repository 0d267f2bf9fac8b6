/* One SIGCHLD may stand for many children: each is asked for until none is left. Only the collector
 * of orphans asks for "any child", which could otherwise take a library's child.
 *
 * The system names one child that has ended. If its owner still needs it, it hides the others, and
 * the orphans are looked for in the process table. */
#include "process.h"

#include "array.h"
#include "files.h"
#include "sockets.h"
#include "words.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

enum { CORE_DUMPED = 0x80 };

struct reaper {
    struct loop_watch signals; /* a signalfd of SIGCHLD */
    struct child *children;
    bool orphans;
};

/* As waitpid gives it. */
static int wait_status(const siginfo_t *info)
{
    if (info->si_code == CLD_EXITED)
        return (info->si_status & 0xff) << 8;
    return info->si_status | (info->si_code == CLD_DUMPED ? CORE_DUMPED : 0);
}

/* Whether one of these has ended. It stays there to be collected. */
static bool has_ended(idtype_t which, pid_t pid, siginfo_t *info)
{
    *info = (siginfo_t){0};
    return waitid(which, (id_t)pid, info, WEXITED | WNOHANG | WNOWAIT) == 0 && info->si_pid > 0;
}

static bool is_watched(const struct reaper *reaper, pid_t pid)
{
    const struct child *child = reaper->children;
    while (child && child->pid != pid)
        child = child->next;
    return child != NULL;
}

static bool collect_if_orphan(void *context, const struct process_entry *entry)
{
    if (entry->ended && entry->parent == getpid() && !is_watched(context, entry->pid))
        waitpid(entry->pid, NULL, WNOHANG);
    return true;
}

static void collect_orphans(struct reaper *reaper)
{
    siginfo_t info;
    while (has_ended(P_ALL, 0, &info)) {
        if (is_watched(reaper, info.si_pid)) {
            process_visit_all(collect_if_orphan, reaper);
            return;
        }
        waitpid(info.si_pid, NULL, WNOHANG);
    }
}

/* The next child that has ended, or NULL. Searches start anew, since callbacks change the list. */
static struct child *next_ended(struct reaper *reaper, siginfo_t *info)
{
    struct child *child = reaper->children;
    while (child && (child->ended || !has_ended(P_PID, child->pid, info)))
        child = child->next;
    return child;
}

static void on_child(void *context)
{
    struct reaper *reaper = context;
    struct signalfd_siginfo news;
    struct child *child;
    siginfo_t info;
    while (read(reaper->signals.descriptor, &news, sizeof news) > 0)
        ;
    while ((child = next_ended(reaper, &info))) {
        child->ended = true;
        child->callback(child->context, wait_status(&info));
    }
    if (reaper->orphans)
        collect_orphans(reaper);
}

struct reaper *reaper_new(struct loop *loop, bool orphans)
{
    struct reaper *reaper = calloc(1, sizeof *reaper);
    sigset_t child;
    if (!reaper)
        return NULL;
    reaper->orphans = orphans || getpid() == 1;
    sigemptyset(&child);
    sigaddset(&child, SIGCHLD);
    signal(SIGCHLD, SIG_DFL); /* when ignored, the kernel would collect the children */
    sigprocmask(SIG_BLOCK, &child, NULL);
    int descriptor = signalfd(-1, &child, SFD_NONBLOCK | SFD_CLOEXEC);
    if (descriptor >= 0 && loop_watch_init(&reaper->signals, loop, descriptor, on_child, reaper) &&
        loop_watch_set(&reaper->signals, LOOP_READ))
        return reaper;
    reaper->signals.descriptor = descriptor;
    reaper_free(reaper);
    return NULL;
}

void reaper_free(struct reaper *reaper)
{
    if (!reaper)
        return;
    while (reaper->children)
        child_unwatch(reaper->children);
    loop_watch_fini(&reaper->signals);
    if (reaper->signals.descriptor >= 0)
        close(reaper->signals.descriptor);
    free(reaper);
}

void reaper_watch(struct reaper *reaper, struct child *child, pid_t pid, child_ended *callback,
                  void *context)
{
    *child = (struct child){.pid = pid, .callback = callback, .context = context};
    LIST_ADD(reaper->children, child);
}

void child_unwatch(struct child *child)
{
    if (!child->link)
        return;
    LIST_REMOVE(child);
    child->link = NULL;
    if (child->ended)
        waitpid(child->pid, NULL, WNOHANG);
}

/* --- process 1 --- */

/* Collects the processes that have ended. If `child` is one of them, this process ends, too. */
static void collect(pid_t child)
{
    int status;
    for (pid_t ended; (ended = waitpid(-1, &status, WNOHANG)) > 0;)
        if (ended == child)
            _exit(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
}

/* Process 1 gets no signal that it has no handler for, so an ordinary program there ignores
 * SIGTERM. A container's orphans become its children, and stay zombies until it collects them. */
void container_init_fork(void)
{
    sigset_t all, before;
    if (getpid() != 1)
        return;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, &before);
    signal(SIGCHLD, SIG_DFL); /* when ignored, the kernel would collect the child and its status */
    pid_t child = fork();
    if (child <= 0) { /* without a child, process 1 has to do it all */
        sigprocmask(SIG_SETMASK, &before, NULL);
        return;
    }
    for (;;) {
        siginfo_t info;
        int number = sigwaitinfo(&all, &info);
        if (number == SIGCHLD)
            collect(child);
        else if (number > 0 && info.si_code != SI_KERNEL) /* a terminal's go to both processes */
            kill(child, number);
    }
}

/* --- the table of processes --- */

/* /proc/PID/stat is "PID (NAME) STATE PARENT GROUP ...". The name may contain anything, parentheses
 * and spaces too, so the rest begins after the last parenthesis. */
enum { STAT_SIZE_MAX = 512, PATH_SIZE = 64 };

static bool parse(char *text, struct process_entry *entry)
{
    char *name = strchr(text, '('), *rest = strrchr(text, ')');
    char *word, *more;
    if (!name || !rest || rest[1] != ' ' || !rest[2])
        return false;
    snprintf(entry->name, sizeof entry->name, "%.*s", (int)(rest - name - 1), name + 1);
    entry->ended = rest[2] == 'Z' || rest[2] == 'X';
    word = rest + 3;
    entry->parent = (pid_t)strtol(word, &more, 10);
    if (more == word)
        return false;
    word = more;
    entry->group = (pid_t)strtol(word, &more, 10);
    return more != word;
}

bool process_find(pid_t pid, struct process_entry *entry)
{
    char path[PATH_SIZE], text[STAT_SIZE_MAX];
    snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return false;
    ssize_t size = read(file, text, sizeof text - 1);
    close(file);
    if (size <= 0)
        return false;
    text[size] = '\0';
    *entry = (struct process_entry){.pid = pid};
    return parse(text, entry);
}

bool process_visit_all(process_visit *visit, void *context)
{
    DIR *directory = opendir("/proc");
    if (!directory)
        return false;
    bool found = false, more = true;
    const struct dirent *item;
    while (more && (item = readdir(directory))) {
        struct process_entry entry;
        if (!isdigit((unsigned char)item->d_name[0]))
            continue;
        if (!process_find((pid_t)strtol(item->d_name, NULL, 10), &entry))
            continue; /* it has just ended */
        found = true;
        more = visit(context, &entry);
    }
    closedir(directory);
    return found;
}

/* --- the owner of a socket --- */

/* The kernel's tables of sockets (/proc/net/tcp, tcp6) name each by its inode, and a process that
 * has it open has a link "socket:[INODE]" among its descriptors. */
enum { LINE_SIZE_MAX = 512, LINK_SIZE_MAX = 64 };

/* As the tables write it: the address as numbers of this machine, in hexadecimal digits. */
static void table_text(char *text, size_t size, int family, const struct endpoint *endpoint)
{
    union socket_address address;
    uint32_t words[4] = {0};
    size_t count = family == AF_INET ? 1 : 4, used = 0;
    socket_address_make(&address, family, endpoint);
    if (family == AF_INET)
        memcpy(words, &address.v4.sin_addr, sizeof address.v4.sin_addr);
    else
        memcpy(words, &address.v6.sin6_addr, sizeof address.v6.sin6_addr);
    for (size_t i = 0; i < count; i++)
        used += (size_t)snprintf(text + used, size - used, "%08X", words[i]);
    snprintf(text + used, size - used, ":%04X", endpoint->port);
}

/* The fields of a line that count: its addresses, and the inode. */
enum { LOCAL_FIELD = 1, REMOTE_FIELD = 2, INODE_FIELD = 9, FIELDS_READ };

/* 0 when the table has no such socket. */
static unsigned long find_inode(const char *table, int family, const struct endpoint *local,
                                const struct endpoint *remote)
{
    char from[64], to[64], line[LINE_SIZE_MAX];
    unsigned long inode = 0;
    FILE *file = fopen(table, "re");
    if (!file)
        return 0;
    table_text(from, sizeof from, family, local);
    table_text(to, sizeof to, family, remote);
    while (!inode && fgets(line, sizeof line, file)) {
        struct span rest = span_text(line), fields[FIELDS_READ];
        for (size_t i = 0; i < FIELDS_READ; i++)
            fields[i] = take_word(&rest);
        if (rest.size > 0 && span_equal_text(fields[LOCAL_FIELD], from) &&
            span_equal_text(fields[REMOTE_FIELD], to))
            inode = strtoul((const char *)fields[INODE_FIELD].data, NULL, 10);
    }
    fclose(file);
    return inode;
}

struct search {
    char link[LINK_SIZE_MAX];
    pid_t owner;
};

static bool has_socket(void *context, const struct process_entry *entry)
{
    struct search *search = context;
    char path[64], link[LINK_SIZE_MAX];
    snprintf(path, sizeof path, "/proc/%d/fd", (int)entry->pid);
    DIR *directory = opendir(path);
    const struct dirent *item;
    while (directory && !search->owner && (item = readdir(directory))) {
        ssize_t size = readlinkat(dirfd(directory), item->d_name, link, sizeof link - 1);
        link[size > 0 ? size : 0] = '\0';
        if (strcmp(link, search->link) == 0)
            search->owner = entry->pid;
    }
    if (directory)
        closedir(directory);
    return !search->owner;
}

pid_t socket_owner(const struct endpoint *local, const struct endpoint *remote)
{
    struct search search = {.owner = 0};
    unsigned long inode = 0;
    if (local->address_size == 4)
        inode = find_inode("/proc/net/tcp", AF_INET, local, remote);
    if (!inode)
        inode = find_inode("/proc/net/tcp6", AF_INET6, local, remote);
    if (!inode)
        return 0;
    snprintf(search.link, sizeof search.link, "socket:[%lu]", inode);
    process_visit_all(has_socket, &search);
    return search.owner;
}

/* --- children that are watched ---
 *
 * posix_spawn shares the parent's memory until the program is loaded, so that an agent that knows
 * many thousands of members starts a handler quickly. It also reports a failed load.
 *
 * Our descriptors are closed on exec; inherited ones are marked so before a child starts. */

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
