/* Atomic file replacement. The new contents go into a temporary file in the same directory, which
 * gets the owner, mode, ACL and other extended attributes of the old file and is then renamed over
 * it.
 *
 * Some files cannot be replaced that way, and are written in place: a file that is bind-mounted
 * into a container, one with several hard links, one whose owner or attributes we cannot reproduce,
 * and one in a directory where we cannot create files. Such a file is never truncated first. If it
 * has to grow, it is first padded with newlines, which do not change the meaning of its text, so a
 * full disk leaves the old contents intact. Only a machine crash can still cause a torn write. For
 * that case, a copy of the new contents is kept in PATH.serf-new until the write is complete. */
#include "files.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "system_error.h"

enum {
    LINKS_MAX = 40, /* the longest chain of symbolic links, as in the kernel */
    NAME_TRIES = 100,
    READ_STEP = 16 * 1024,
    PERMISSIONS = 07777,
    OTHER_PERMISSIONS = 0007,
    GROUP_PERMISSIONS = 0070,
};

/* --- reading --- */

static bool refuse(struct buffer *error, const char *operation, const char *path)
{
    return buffer_refuse(error, "%s %s: %s", operation, path, system_error_text(errno));
}

static bool read_all(int descriptor, const char *path, struct buffer *out, struct buffer *error)
{
    uint8_t part[READ_STEP];
    for (;;) {
        ssize_t size = read(descriptor, part, sizeof part);
        if (size == 0)
            return true;
        if (size < 0 && errno == EINTR)
            continue;
        if (size < 0)
            return refuse(error, "read", path);
        if (!buffer_append(out, part, (size_t)size))
            return (size_t)size > out->maximum - out->size
                       ? buffer_refuse(error, "read %s: larger than the limit of %zu bytes", path,
                                       out->maximum)
                       : buffer_refuse(error, "read %s: out of memory", path);
    }
}

bool file_read(const char *path, struct buffer *out, struct buffer *error)
{
    int descriptor = open(path, O_RDONLY | O_CLOEXEC);
    if (descriptor < 0)
        return refuse(error, "open", path);
    bool done = read_all(descriptor, path, out, error);
    close(descriptor);
    return done;
}

/* --- links --- */

/* The file to be written, after following all symbolic links. */
struct target {
    char path[PATH_MAX];
    bool exists;
    struct stat status;    /* valid if it exists */
    mode_t mode;           /* the mode that it will get */
    const char *operation; /* the last operation attempted, for the error message */
    bool keep_inode;       /* never rename over it */
    bool torn;             /* a failed write may have left a mix of old and new contents */
};

/* Replaces the last component of `path` with `link`, or all of it if `link` is absolute. */
static bool set_last_name(char path[PATH_MAX], const char *link)
{
    char *slash = strrchr(path, '/');
    size_t kept = link[0] == '/' || !slash ? 0 : (size_t)(slash - path) + 1;
    size_t size = strlen(link) + 1;
    if (kept + size > PATH_MAX) {
        errno = ENAMETOOLONG;
        return false;
    }
    memcpy(path + kept, link, size);
    return true;
}

/* Follows dangling links too, so that the file is created where they point. */
static bool follow_links(char path[PATH_MAX])
{
    for (int i = 0; i < LINKS_MAX; i++) {
        char link[PATH_MAX];
        ssize_t size = readlink(path, link, sizeof link - 1);
        if (size < 0)
            return true; /* not a link; any other error will show when it is opened */
        link[size] = '\0';
        if (!set_last_name(path, link))
            return false;
    }
    errno = ELOOP;
    return false;
}

/* Calls stat before following links by hand, so that the kernel's protected_symlinks check applies.
 * Links to anything but a regular file are not followed: /dev/stdout can point to a pipe, which has
 * no path that could be opened. */
static bool find_target(struct target *target, const char *path, mode_t mode)
{
    target->operation = "open";
    target->exists = stat(path, &target->status) == 0;
    if (!target->exists && errno != ENOENT)
        return false;
    target->path[0] = '\0';
    bool device = target->exists && !S_ISREG(target->status.st_mode);
    if (!set_last_name(target->path, path) || (!device && !follow_links(target->path)))
        return false;
    mode_t old = target->exists ? target->status.st_mode & PERMISSIONS : mode;
    bool exposed = (old & OTHER_PERMISSIONS) && !(mode & OTHER_PERMISSIONS);
    target->mode = exposed ? mode : old;
    if (target->exists && S_ISDIR(target->status.st_mode)) {
        errno = EISDIR;
        return false;
    }
    return true;
}

/* --- writing --- */

bool descriptor_write(int descriptor, struct span bytes)
{
    while (bytes.size > 0) {
        ssize_t size = write(descriptor, bytes.data, bytes.size);
        if (size < 0 && errno != EINTR)
            return false;
        bytes = span_from(bytes, size > 0 ? (size_t)size : 0);
    }
    return true;
}

static bool write_at(int descriptor, struct span bytes, size_t offset)
{
    return lseek(descriptor, (off_t)offset, SEEK_SET) >= 0 && descriptor_write(descriptor, bytes);
}

/* Opens the directory that contains `path`. */
static int open_parent(const char *path, int flags)
{
    char directory[PATH_MAX] = "";
    set_last_name(directory, path);
    char *slash = strrchr(directory, '/');
    if (slash)
        slash[1] = '\0';
    return open(slash ? directory : ".", flags | O_CLOEXEC, 0600);
}

/* Makes a rename durable. Errors are ignored, because some file systems cannot sync a directory and
 * the file's contents are already on disk. */
static void sync_parent(const char *path)
{
    int descriptor = open_parent(path, O_RDONLY | O_DIRECTORY);
    if (descriptor >= 0) {
        fsync(descriptor);
        close(descriptor);
    }
}

/* Closes a descriptor after a write. Returns false if either failed; errno has the first error. */
static bool close_written(int descriptor, bool written)
{
    int reason = errno;
    if (close(descriptor) != 0 && written)
        return false;
    errno = reason;
    return written;
}

/* --- writing in place --- */

/* Pads the file with newlines up to `size`. On failure, restores its old size. */
static bool preallocate(int descriptor, size_t old_size, size_t size)
{
    uint8_t *newlines = malloc(size - old_size);
    if (!newlines) {
        errno = ENOMEM;
        return false;
    }
    memset(newlines, '\n', size - old_size);
    bool done = write_at(descriptor, span_make(newlines, size - old_size), old_size) &&
                fsync(descriptor) == 0;
    free(newlines);
    if (!done) {
        int reason = errno;
        if (ftruncate(descriptor, (off_t)old_size) != 0)
            reason = errno;
        errno = reason;
    }
    return done;
}

/* If the old contents are longer, the new ones are padded with newlines, so that the file already
 * has its new meaning after a single write, before it is truncated. */
static bool overwrite(struct target *target, int descriptor, size_t old_size, struct span contents)
{
    size_t size = contents.size > old_size ? contents.size : old_size;
    if (size > old_size && !preallocate(descriptor, old_size, size))
        return false;
    uint8_t *padded = malloc(size + 1);
    if (!padded) {
        errno = ENOMEM;
        return false;
    }
    memset(padded, '\n', size);
    if (contents.size > 0)
        memcpy(padded, contents.data, contents.size);
    target->torn = true;
    bool done = write_at(descriptor, span_make(padded, size), 0) &&
                ftruncate(descriptor, (off_t)contents.size) == 0 && fsync(descriptor) == 0;
    target->torn = !done;
    explicit_bzero(padded, size);
    free(padded);
    return done;
}

static bool write_in_place(struct target *target, int descriptor, struct span contents)
{
    struct stat now;
    target->operation = "write";
    if (!S_ISREG(target->status.st_mode))
        return descriptor_write(descriptor, contents);
    if (fstat(descriptor, &now) != 0 ||
        !overwrite(target, descriptor, (size_t)now.st_size, contents))
        return false;
    if ((now.st_mode & PERMISSIONS) != target->mode)
        (void)!fchmod(descriptor, target->mode); /* fails, harmlessly, if we are not the owner */
    return true;
}

static bool open_and_write(struct target *target, struct span contents)
{
    target->operation = "open";
    int descriptor = open(target->path, O_RDWR | O_CLOEXEC);
    return descriptor >= 0 &&
           close_written(descriptor, write_in_place(target, descriptor, contents));
}

/* --- the temporary file --- */

static bool copy_owner(const struct target *target, int descriptor)
{
    struct stat own;
    return fstat(descriptor, &own) == 0 &&
           ((own.st_uid == target->status.st_uid && own.st_gid == target->status.st_gid) ||
            fchown(descriptor, target->status.st_uid, target->status.st_gid) == 0);
}

struct attributes {
    char names[XATTR_LIST_MAX];
    uint8_t wanted[XATTR_SIZE_MAX], given[XATTR_SIZE_MAX];
};

static bool copy_attribute(struct attributes *space, const char *name, const char *path,
                           int descriptor)
{
    ssize_t size = getxattr(path, name, space->wanted, sizeof space->wanted);
    if (size < 0)
        return false;
    bool given = fgetxattr(descriptor, name, space->given, sizeof space->given) == size &&
                 memcmp(space->given, space->wanted, (size_t)size) == 0;
    return given || fsetxattr(descriptor, name, space->wanted, (size_t)size, 0) == 0;
}

/* Copies the extended attributes, which include the ACL and the SELinux label. */
static bool copy_attributes(const struct target *target, int descriptor)
{
    struct attributes *attributes = malloc(sizeof *attributes);
    if (!attributes)
        return false;
    fremovexattr(descriptor, "system.posix_acl_access"); /* it may have inherited a default ACL */
    ssize_t size = listxattr(target->path, attributes->names, sizeof attributes->names);
    bool given = size >= 0 || errno == ENOTSUP;
    for (ssize_t at = 0; given && at < size; at += (ssize_t)strlen(attributes->names + at) + 1)
        given = copy_attribute(attributes, attributes->names + at, target->path, descriptor);
    free(attributes);
    return given;
}

struct temporary {
    char path[PATH_MAX];
    bool equivalent; /* it has the old file's owner and attributes */
};

enum temporary_result {
    TEMPORARY_WRITTEN,
    TEMPORARY_FORBIDDEN, /* we cannot create a file in this directory */
    TEMPORARY_FAILED,
};

/* Returns a safe mode for a file whose group or ACL may differ from the original's: the group gets
 * no more access than others have. */
static mode_t without_group(mode_t mode)
{
    return (mode & ~(mode_t)GROUP_PERMISSIONS) | (mode & (mode & OTHER_PERMISSIONS) << 3);
}

/* Writes and syncs the temporary file. Sets `*equivalent` if it could be given the old file's owner
 * and attributes. */
static bool fill(int descriptor, const struct target *target, struct span contents,
                 bool *equivalent)
{
    *equivalent =
        !target->exists || (copy_owner(target, descriptor) && copy_attributes(target, descriptor));
    mode_t mode = *equivalent ? target->mode : without_group(target->mode);
    return descriptor_write(descriptor, contents) && fchmod(descriptor, mode) == 0 &&
           fsync(descriptor) == 0;
}

bool file_fill(int descriptor, const char *path, struct span contents, mode_t mode)
{
    bool equivalent;
    struct target *target = calloc(1, sizeof *target);
    if (target && (!find_target(target, path, mode) || !S_ISREG(target->status.st_mode)))
        *target = (struct target){.mode = mode};
    bool done = target && fill(descriptor, target, contents, &equivalent);
    free(target);
    return done;
}

static bool link_temporary(struct temporary *temporary, const struct target *target, int descriptor)
{
    char from[32];
    snprintf(from, sizeof from, "/proc/self/fd/%d", descriptor);
    for (int tries = 0; tries < NAME_TRIES; tries++) {
        uint32_t number;
        if (getrandom(&number, sizeof number, 0) != sizeof number ||
            snprintf(temporary->path, sizeof temporary->path, "%s.%08x", target->path, number) >=
                PATH_MAX)
            return false;
        if (linkat(AT_FDCWD, from, AT_FDCWD, temporary->path, AT_SYMLINK_FOLLOW) == 0)
            return true;
        if (errno != EEXIST)
            return false;
    }
    return false;
}

/* Uses O_TMPFILE, so that the file has no name until it is complete and a crash leaves nothing
 * behind. Returns false if that is unsupported or the write fails. */
static bool write_unnamed_temporary(struct temporary *temporary, const struct target *target,
                                    struct span contents)
{
    int descriptor = open_parent(target->path, O_TMPFILE | O_WRONLY);
    if (descriptor < 0)
        return false;
    bool done = fill(descriptor, target, contents, &temporary->equivalent) &&
                link_temporary(temporary, target, descriptor);
    close(descriptor);
    return done;
}

static void remove_temporary(const struct temporary *temporary)
{
    int reason = errno;
    unlink(temporary->path);
    errno = reason;
}

static enum temporary_result write_temporary(struct temporary *temporary, struct target *target,
                                             struct span contents)
{
    if (write_unnamed_temporary(temporary, target, contents))
        return TEMPORARY_WRITTEN;
    target->operation = "open";
    int length = snprintf(temporary->path, sizeof temporary->path, "%s.XXXXXX", target->path);
    if (length >= PATH_MAX) {
        errno = ENAMETOOLONG;
        return TEMPORARY_FORBIDDEN;
    }
    int descriptor = mkostemp(temporary->path, O_CLOEXEC);
    if (descriptor < 0)
        return errno == EACCES || errno == EPERM || errno == EROFS || errno == ENAMETOOLONG
                   ? TEMPORARY_FORBIDDEN
                   : TEMPORARY_FAILED;
    target->operation = "write";
    if (close_written(descriptor, fill(descriptor, target, contents, &temporary->equivalent)))
        return TEMPORARY_WRITTEN;
    remove_temporary(temporary);
    return TEMPORARY_FAILED;
}

/* The path of the recovery copy. The suffix is one that no other program uses. */
static bool copy_path(char copy[PATH_MAX], const char *path)
{
    return snprintf(copy, PATH_MAX, "%s.serf-new", path) < PATH_MAX;
}

static void keep_as_copy(struct temporary *temporary, const struct target *target)
{
    char copy[PATH_MAX];
    if (!copy_path(copy, target->path) || rename(temporary->path, copy) != 0)
        return;
    memcpy(temporary->path, copy, sizeof copy);
    sync_parent(copy);
}

/* --- choosing how to write --- */

static bool replace(struct target *target, const struct temporary *temporary)
{
    char copy[PATH_MAX];
    target->operation = "rename";
    if (rename(temporary->path, target->path) != 0)
        return false;
    if (copy_path(copy, target->path))
        unlink(copy); /* a recovery copy from an earlier crash */
    sync_parent(target->path);
    return true;
}

static bool write_with_copy(struct target *target, struct temporary *temporary,
                            struct span contents)
{
    keep_as_copy(temporary, target);
    bool done = open_and_write(target, contents);
    if (!target->torn)
        remove_temporary(temporary);
    return done;
}

/* A file that we may not write can still be replaced if we may write its directory. */
static bool replace_forbidden(struct target *target, struct temporary *temporary)
{
    int reason = errno;
    if (replace(target, temporary))
        return true;
    target->operation = "open";
    errno = reason;
    remove_temporary(temporary);
    return false;
}

static bool write_target(struct target *target, struct span contents)
{
    struct temporary temporary;
    if (target->exists && !S_ISREG(target->status.st_mode))
        return open_and_write(target, contents);
    enum temporary_result result = write_temporary(&temporary, target, contents);
    if (result == TEMPORARY_FORBIDDEN && target->exists)
        return open_and_write(target, contents);
    if (result != TEMPORARY_WRITTEN)
        return false;
    bool replaceable = !target->exists || (!target->keep_inode && target->status.st_nlink == 1 &&
                                           temporary.equivalent);
    if (replaceable && replace(target, &temporary))
        return true;
    if (!target->exists) {
        remove_temporary(&temporary);
        return false;
    }
    if (!target->keep_inode && faccessat(AT_FDCWD, target->path, R_OK | W_OK, AT_EACCESS) != 0)
        return replace_forbidden(target, &temporary);
    return write_with_copy(target, &temporary, contents);
}

/* Returns whether the file already has these contents. Preserves errno. */
static bool has_contents(const struct target *target, struct span contents)
{
    if (target->torn || !target->exists || (size_t)target->status.st_size != contents.size ||
        !S_ISREG(target->status.st_mode))
        return false;
    int reason = errno;
    struct buffer old = {.maximum = contents.size + 1};
    bool same =
        file_read(target->path, &old, IGNORED_ERROR) && span_equal(buffer_span(&old), contents);
    buffer_wipe(&old);
    errno = reason;
    return same;
}

bool file_is_absent(const char *path)
{
    return access(path, F_OK) != 0 &&
           (errno == ENOENT || errno == ENOTDIR || errno == ENAMETOOLONG);
}

bool is_directory(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

bool is_same_file(const char *path, const char *other)
{
    struct stat x, y;
    return stat(path, &x) == 0 && stat(other, &y) == 0 && x.st_dev == y.st_dev &&
           x.st_ino == y.st_ino;
}

bool file_is_current(const char *path, struct span contents, mode_t mode)
{
    struct target *target = calloc(1, sizeof *target);
    bool holds = target && find_target(target, path, mode) && has_contents(target, contents) &&
                 (target->status.st_mode & PERMISSIONS) == target->mode;
    free(target);
    return holds;
}

static bool write_path(const char *path, struct span contents, mode_t mode, bool keep_inode,
                       struct buffer *error)
{
    assert(path && error);
    struct target *target = calloc(1, sizeof *target);
    if (target)
        target->keep_inode = keep_inode;
    else
        errno = ENOMEM;
    bool done = target && find_target(target, path, mode) &&
                (write_target(target, contents) || has_contents(target, contents));
    if (!done && is_lack_of_space(errno))
        error->code = ERROR_NO_SPACE;
    if (!done)
        buffer_printf(error, "%s %s: %s", target ? target->operation : "write", path,
                      system_error_text(errno));
    free(target);
    return done;
}

bool file_write(const char *path, struct span contents, mode_t mode, struct buffer *error)
{
    return write_path(path, contents, mode, false, error);
}

bool file_write_in_place(const char *path, struct span contents, mode_t mode, struct buffer *error)
{
    return write_path(path, contents, mode, true, error);
}

void file_add_copy_hint(const char *path, struct buffer *error)
{
    char target[PATH_MAX] = "", copy[PATH_MAX];
    if (set_last_name(target, path) && follow_links(target) && copy_path(copy, target) &&
        access(copy, F_OK) == 0)
        buffer_printf(error,
                      "; writing it was interrupted, and %s has the complete contents: copy that "
                      "file over it",
                      copy);
}

/* --- checking without writing --- */

/* Truncates `path` to its directory, and returns whether we may create files there. */
static bool parent_is_writable(char path[PATH_MAX])
{
    char *slash = strrchr(path, '/');
    if (slash)
        slash[slash == path] = '\0';
    return faccessat(AT_FDCWD, slash ? path : ".", W_OK | X_OK, AT_EACCESS) == 0;
}

bool file_check_write(const char *path, bool replaced, struct buffer *error)
{
    char target[PATH_MAX] = "";
    int descriptor = open(path, O_RDWR | O_APPEND | O_NONBLOCK | O_CLOEXEC);
    if (descriptor >= 0)
        return close(descriptor) == 0;
    int reason = errno;
    bool by_directory = reason == ENOENT || (replaced && reason == EACCES);
    if (by_directory && set_last_name(target, path) && follow_links(target) &&
        parent_is_writable(target))
        return true;
    return buffer_refuse(error, "open %s: %s", path,
                         system_error_text(by_directory ? errno : reason));
}
