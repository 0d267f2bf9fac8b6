/* Calls syncfs(2) for all local file systems at once, in child processes. */
#include "disk_flush.h"

#include "duration.h"
#include "loop.h"
#include "text_map.h"

#include <errno.h>
#include <fcntl.h>
#include <mntent.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum { EXIT_POLL_MS = 10, REQUIRED_COUNT = 2 };

/* Network file systems need none, because they write a file out when it is closed. */
static bool mount_needs_flush(const struct mntent *mount)
{
    struct span type = span_text(mount->mnt_type);
    if (hasmntopt(mount, MNTOPT_RO) || span_starts_with(type, "fuse"))
        return false;
    return span_starts_with(span_text(mount->mnt_fsname), "/dev/") || span_equal_text(type, "zfs");
}

static bool list_has(const struct text_list *list, const char *text)
{
    for (size_t i = 0; i < list->count; i++)
        if (strcmp(list->values[i], text) == 0)
            return true;
    return false;
}

/* Lists the required paths, and then one mount point of each device. Fails with errno. */
static bool list_paths(const struct disk_flush *flush, struct text_list *paths)
{
    SCOPED(text_list_fini) struct text_list devices = {};
    FILE *table = setmntent(flush->mounts, "re");
    if (!table)
        return false;
    bool good = text_list_append(paths, span_text("/")) &&
                text_list_append(paths, span_text(flush->script));
    for (const struct mntent *mount; good && (mount = getmntent(table));)
        if (mount_needs_flush(mount) && !list_has(&devices, mount->mnt_fsname))
            good = text_list_append(&devices, span_text(mount->mnt_fsname)) &&
                   text_list_append(paths, span_text(mount->mnt_dir));
    endmntent(table);
    return good;
}

/* Returns a child that exits with 0 or an errno, or -1. Even opening the path can hang. It can also
 * be gone, as when another mount covers it. */
static pid_t start_flush(const char *path)
{
    pid_t child = fork();
    if (child != 0)
        return child;
    int file = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (file < 0)
        _exit(errno == ENOENT ? 0 : errno);
    _exit(syncfs(file) == 0 ? 0 : errno);
}

/* Returns 0 or an errno. */
static int finish_flush(pid_t child, uint64_t deadline)
{
    int status = -1;
    if (child < 0)
        return EAGAIN;
    while (waitpid(child, &status, WNOHANG) == 0) {
        if (loop_now() >= deadline) {
            kill(child, SIGKILL);
            return ETIME;
        }
        poll(NULL, 0, EXIT_POLL_MS);
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : EINTR;
}

static void describe(struct buffer *out, const char *path, int problem, int64_t timeout)
{
    buffer_printf(out, "the file system of %s could not be written to its disk", path);
    if (problem == ETIME)
        buffer_printf(out, " within %s", DURATION_TEXT(timeout));
    else
        buffer_printf(out, ": %s", strerror(problem));
}

bool disk_flush(const struct disk_flush *flush, struct buffer *warnings, struct buffer *error)
{
    SCOPED(text_list_fini) struct text_list paths = {};
    if (!list_paths(flush, &paths))
        return buffer_refuse(error, "cannot read %s: %s", flush->mounts, strerror(errno));
    pid_t *children = allocate_or_refuse(paths.count * sizeof *children, error);
    if (!children)
        return false;
    for (size_t i = 0; i < paths.count; i++)
        children[i] = start_flush(paths.values[i]);
    uint64_t start = loop_now();
    bool good = true;
    for (size_t i = 0; i < paths.count; i++) {
        int64_t timeout = i < REQUIRED_COUNT ? flush->timeout : flush->other_timeout;
        int problem = finish_flush(children[i], good ? start + (uint64_t)timeout : 0);
        if (problem == 0 || !good)
            continue;
        good = i >= REQUIRED_COUNT;
        describe(good ? warnings : error, paths.values[i], problem, timeout);
        if (good)
            buffer_append_text(warnings, "; a power cut may lose what the script wrote there\n");
    }
    free(children);
    return good;
}
