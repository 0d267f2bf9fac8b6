/* Whole files. New contents go into a new file beside the old one, which is renamed over it: that
 * can't end half done. The new file has the owner, mode, access list and other attributes of the
 * old one.
 *
 * Some files can't be replaced like this, and are written in place: one that is mounted by itself
 * into a container, has several hard links, or has an owner or attributes that this process can't
 * give, and one in a directory that takes no new files. Such a file is never cut short before it is
 * written. Room beyond its old size is taken first, as newlines, which change no text, so a full
 * disk leaves the old contents. Only a crash of the machine can still tear it. Until it is written,
 * the new contents are also in a copy beside it, PATH.serf-new. */
#include "files.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "sockets.h"

enum {
    LINKS_MAX = 40, /* symbolic links to symbolic links; the kernel's limit */
    NAME_TRIES = 100,
    READ_STEP = 16 * 1024,
    RIGHTS = 07777,
    RIGHTS_OF_OTHERS = 0007,
    RIGHTS_OF_GROUP = 0070,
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

/* The file at the end of all links. */
struct target {
    char path[PATH_MAX];
    bool exists;
    struct stat status;    /* when it exists */
    mode_t mode;           /* that it is to have */
    const char *operation; /* for the error: what was tried last */
    bool torn;             /* it may have neither the old contents nor the new ones */
};

/* Replaces the last name of `path` by `link`, which may be a path of its own. */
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

/* A link that leads nowhere yet is followed, too: its file is made. */
static bool follow_links(char path[PATH_MAX])
{
    for (int i = 0; i < LINKS_MAX; i++) {
        char link[PATH_MAX];
        ssize_t size = readlink(path, link, sizeof link - 1);
        if (size < 0)
            return true; /* no link; what is wrong with it shows when it is opened */
        link[size] = '\0';
        if (!set_last_name(path, link))
            return false;
    }
    errno = ELOOP;
    return false;
}

/* stat comes first, because the kernel refuses others' links in shared directories. Links to a
 * pipe, such as /dev/stdout, have no name that could be opened. */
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
    mode_t old = target->exists ? target->status.st_mode & RIGHTS : mode;
    bool exposed = (old & RIGHTS_OF_OTHERS) && !(mode & RIGHTS_OF_OTHERS);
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

/* The folder that `path` is in. */
static int open_folder(const char *path, int flags)
{
    char folder[PATH_MAX] = "";
    set_last_name(folder, path);
    char *slash = strrchr(folder, '/');
    if (slash)
        slash[1] = '\0';
    return open(slash ? folder : ".", flags | O_CLOEXEC, 0600);
}

/* Best effort: some filesystems can't sync a folder, and the file's contents are safe by now. */
static void sync_folder(const char *path)
{
    int descriptor = open_folder(path, O_RDONLY | O_DIRECTORY);
    if (descriptor >= 0) {
        fsync(descriptor);
        close(descriptor);
    }
}

static bool close_written(int descriptor, bool written)
{
    int reason = errno;
    if (close(descriptor) != 0 && written)
        return false;
    errno = reason;
    return written;
}

/* --- in place --- */

/* Grows the file by newlines, or leaves it as it was. */
static bool make_room(int descriptor, size_t old_size, size_t size)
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

/* Newlines cover the rest of longer contents: after this one write the file means the new ones. */
static bool overwrite(struct target *target, int descriptor, size_t old_size, struct span contents)
{
    size_t size = contents.size > old_size ? contents.size : old_size;
    if (size > old_size && !make_room(descriptor, old_size, size))
        return false;
    uint8_t *covering = malloc(size + 1);
    if (!covering) {
        errno = ENOMEM;
        return false;
    }
    memset(covering, '\n', size);
    if (contents.size > 0)
        memcpy(covering, contents.data, contents.size);
    target->torn = true;
    bool done = write_at(descriptor, span_make(covering, size), 0) &&
                ftruncate(descriptor, (off_t)contents.size) == 0 && fsync(descriptor) == 0;
    target->torn = !done;
    explicit_bzero(covering, size);
    free(covering);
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
    if ((now.st_mode & RIGHTS) != target->mode)
        (void)!fchmod(descriptor, target->mode); /* its owner's business, where that is not us */
    return true;
}

static bool open_and_write(struct target *target, struct span contents)
{
    target->operation = "open";
    int descriptor = open(target->path, O_RDWR | O_CLOEXEC);
    return descriptor >= 0 &&
           close_written(descriptor, write_in_place(target, descriptor, contents));
}

/* --- beside it --- */

static bool give_owner(const struct target *target, int descriptor)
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

static bool give_attribute(struct attributes *space, const char *name, const char *path,
                           int descriptor)
{
    ssize_t size = getxattr(path, name, space->wanted, sizeof space->wanted);
    if (size < 0)
        return false;
    bool given = fgetxattr(descriptor, name, space->given, sizeof space->given) == size &&
                 memcmp(space->given, space->wanted, (size_t)size) == 0;
    return given || fsetxattr(descriptor, name, space->wanted, (size_t)size, 0) == 0;
}

/* The access list, the label of SELinux, and the like. */
static bool give_attributes(const struct target *target, int descriptor)
{
    struct attributes *attributes = malloc(sizeof *attributes);
    if (!attributes)
        return false;
    fremovexattr(descriptor, "system.posix_acl_access"); /* a directory can give one to new files */
    ssize_t size = listxattr(target->path, attributes->names, sizeof attributes->names);
    bool given = size >= 0 || errno == ENOTSUP;
    for (ssize_t at = 0; given && at < size; at += (ssize_t)strlen(attributes->names + at) + 1)
        given = give_attribute(attributes, attributes->names + at, target->path, descriptor);
    free(attributes);
    return given;
}

struct sibling {
    char path[PATH_MAX];
    bool equivalent; /* see fill */
};

enum sibling_result {
    SIBLING_WRITTEN,
    SIBLING_FORBIDDEN, /* this directory takes no new file */
    SIBLING_FAILED,
};

/* The mode for a file whose group or access list may differ: its group gets what everybody has. */
static mode_t without_group(mode_t mode)
{
    return (mode & ~(mode_t)RIGHTS_OF_GROUP) | (mode & (mode & RIGHTS_OF_OTHERS) << 3);
}

/* `*equivalent`: to the old file, but for the contents. */
static bool fill(int descriptor, const struct target *target, struct span contents,
                 bool *equivalent)
{
    *equivalent =
        !target->exists || (give_owner(target, descriptor) && give_attributes(target, descriptor));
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

static bool give_name(struct sibling *sibling, const struct target *target, int descriptor)
{
    char from[32];
    snprintf(from, sizeof from, "/proc/self/fd/%d", descriptor);
    for (int tries = 0; tries < NAME_TRIES; tries++) {
        uint32_t number;
        if (getrandom(&number, sizeof number, 0) != sizeof number ||
            snprintf(sibling->path, sizeof sibling->path, "%s.%08x", target->path, number) >=
                PATH_MAX)
            return false;
        if (linkat(AT_FDCWD, from, AT_FDCWD, sibling->path, AT_SYMLINK_FOLLOW) == 0)
            return true;
        if (errno != EEXIST)
            return false;
    }
    return false;
}

/* The file gets its name when it is complete. False if that is impossible, or the write fails. */
static bool write_unnamed_sibling(struct sibling *sibling, const struct target *target,
                                  struct span contents)
{
    int descriptor = open_folder(target->path, O_TMPFILE | O_WRONLY);
    if (descriptor < 0)
        return false;
    bool done = fill(descriptor, target, contents, &sibling->equivalent) &&
                give_name(sibling, target, descriptor);
    close(descriptor);
    return done;
}

static void remove_sibling(const struct sibling *sibling)
{
    int reason = errno;
    unlink(sibling->path);
    errno = reason;
}

static enum sibling_result write_sibling(struct sibling *sibling, struct target *target,
                                         struct span contents)
{
    if (write_unnamed_sibling(sibling, target, contents))
        return SIBLING_WRITTEN;
    target->operation = "open";
    int length = snprintf(sibling->path, sizeof sibling->path, "%s.XXXXXX", target->path);
    if (length >= PATH_MAX) {
        errno = ENAMETOOLONG;
        return SIBLING_FORBIDDEN;
    }
    int descriptor = mkostemp(sibling->path, O_CLOEXEC);
    if (descriptor < 0)
        return errno == EACCES || errno == EPERM || errno == EROFS || errno == ENAMETOOLONG
                   ? SIBLING_FORBIDDEN
                   : SIBLING_FAILED;
    target->operation = "write";
    if (close_written(descriptor, fill(descriptor, target, contents, &sibling->equivalent)))
        return SIBLING_WRITTEN;
    remove_sibling(sibling);
    return SIBLING_FAILED;
}

/* Where contents are looked for after a crash. No other program gives a file such a name. */
static bool copy_path(char copy[PATH_MAX], const char *path)
{
    return snprintf(copy, PATH_MAX, "%s.serf-new", path) < PATH_MAX;
}

static void keep_as_copy(struct sibling *sibling, const struct target *target)
{
    char copy[PATH_MAX];
    if (!copy_path(copy, target->path) || rename(sibling->path, copy) != 0)
        return;
    memcpy(sibling->path, copy, sizeof copy);
    sync_folder(copy);
}

/* --- all of it --- */

static bool replace(struct target *target, const struct sibling *sibling)
{
    char copy[PATH_MAX];
    target->operation = "rename";
    if (rename(sibling->path, target->path) != 0)
        return false;
    if (copy_path(copy, target->path))
        unlink(copy); /* of a crash long ago */
    sync_folder(target->path);
    return true;
}

static bool write_with_copy(struct target *target, struct sibling *sibling, struct span contents)
{
    keep_as_copy(sibling, target);
    bool done = open_and_write(target, contents);
    if (!target->torn)
        remove_sibling(sibling);
    return done;
}

/* A file that this process may not write can still be replaced in a directory of its own. */
static bool replace_forbidden(struct target *target, struct sibling *sibling)
{
    int reason = errno;
    if (replace(target, sibling))
        return true;
    target->operation = "open";
    errno = reason;
    remove_sibling(sibling);
    return false;
}

static bool write_target(struct target *target, struct span contents)
{
    struct sibling sibling;
    if (target->exists && !S_ISREG(target->status.st_mode))
        return open_and_write(target, contents);
    enum sibling_result result = write_sibling(&sibling, target, contents);
    if (result == SIBLING_FORBIDDEN && target->exists)
        return open_and_write(target, contents);
    if (result != SIBLING_WRITTEN)
        return false;
    bool replaceable = !target->exists || (target->status.st_nlink == 1 && sibling.equivalent);
    if (replaceable && replace(target, &sibling))
        return true;
    if (!target->exists) {
        remove_sibling(&sibling);
        return false;
    }
    if (faccessat(AT_FDCWD, target->path, R_OK | W_OK, AT_EACCESS) != 0)
        return replace_forbidden(target, &sibling);
    return write_with_copy(target, &sibling, contents);
}

/* Where nothing could be written, but nothing is to be changed either. */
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
                 (target->status.st_mode & RIGHTS) == target->mode;
    free(target);
    return holds;
}

bool file_write(const char *path, struct span contents, mode_t mode, struct buffer *error)
{
    struct target *target = calloc(1, sizeof *target);
    if (!target)
        errno = ENOMEM;
    bool done = target && find_target(target, path, mode) &&
                (write_target(target, contents) || has_contents(target, contents));
    if (!done)
        buffer_printf(error, "%s %s: %s", target ? target->operation : "write", path,
                      system_error_text(errno));
    free(target);
    return done;
}

void file_add_copy_hint(const char *path, struct buffer *error)
{
    char target[PATH_MAX] = "", copy[PATH_MAX];
    if (set_last_name(target, path) && follow_links(target) && copy_path(copy, target) &&
        access(copy, F_OK) == 0)
        buffer_printf(
            error, "; writing it was interrupted, and %s has all of it: copy that over it", copy);
}

/* --- only looking --- */

/* The path of a file is cut to that of its directory. */
static bool takes_files(char path[PATH_MAX])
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
    if (by_directory && set_last_name(target, path) && follow_links(target) && takes_files(target))
        return true;
    return buffer_refuse(error, "open %s: %s", path,
                         system_error_text(by_directory ? errno : reason));
}
