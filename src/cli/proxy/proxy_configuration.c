/* A running HAProxy always reloads the path that it was started with, it outlives upgrades and rollbacks
 * of cserf, and a full disk has no space for a link. So the copy is mounted over the file, but only in
 * HAProxy's own mount namespace. The renderer still sees the disk, and as soon as any version of it
 * replaces the file, the kernel detaches that mount. For a new HAProxy, its unit makes the same mount. */
#include "proxy_configuration.h"

#include "files.h"
#include "proxy_paths.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <unistd.h>

struct disk_fallback proxy_fallback(const char *name)
{
    return disk_fallback_make(RENDER_DIRECTORY(name), PROXY_CONFIG_FILE(name));
}

const char *proxy_configuration_path(const char *name, char path[PATH_MAX])
{
    const struct disk_fallback fallback = proxy_fallback(name);
    const char *file = PROXY_CONFIG_FILE(name);
    snprintf(path, PATH_MAX, "%s", disk_fallback_is_in_use(&fallback, file) ? fallback.copy : file);
    return path;
}

/* In the machine's own namespace, the mount would hide the disk from the renderer too. */
static bool enter_mount_namespace(pid_t process, struct buffer *error)
{
    const char *path = FORMATTED("/proc/%ld/ns/mnt", (long)process);
    if (is_same_file(path, "/proc/1/ns/mnt"))
        return buffer_refuse(error, "its unit has no mount namespace of its own");
    int descriptor = open(path, O_RDONLY | O_CLOEXEC);
    if (descriptor < 0)
        return buffer_refuse(error, "open %s: %s", path, strerror(errno));
    int problem = setns(descriptor, CLONE_NEWNS) == 0 ? 0 : errno;
    close(descriptor);
    return problem == 0 || buffer_refuse(error, "setns: %s", strerror(problem));
}

static bool unmount_old_copy(const char *file, pid_t master, struct buffer *error)
{
    if (!enter_mount_namespace(master, error))
        return false;
    umount2(file, MNT_DETACH); /* fails if there is none */
    return true;
}

static bool mount_copy(const char *copy, const char *file, pid_t master, struct buffer *error)
{
    if (!unmount_old_copy(file, master, error))
        return false;
    if (mount(copy, file, NULL, MS_BIND, NULL) != 0)
        return buffer_refuse(error, "mount: %s", strerror(errno));
    return true;
}

bool proxy_configuration_offer(const char *name, pid_t master, struct buffer *error)
{
    const char *file = PROXY_CONFIG_FILE(name), *current = PROXY_CURRENT_CONFIGURATION(name);
    if (is_same_file(current, FORMATTED("/proc/%ld/root%s", (long)master, file)))
        return true;
    if (strcmp(current, file) == 0) {
        /* A unit that lacks the privileges for this has never mounted a copy. */
        unmount_old_copy(file, master, IGNORED_ERROR);
        return true;
    }
    if (!mount_copy(current, file, master, error))
        return buffer_introduce(error, 0, "cannot give %s to HAProxy: ", current);
    return true;
}
