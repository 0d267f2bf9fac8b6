/* Checks the owners and permissions along a release script's path. */
#include "release_script.h"

#include "release_version.h"
#include "system_command.h"
#include "words.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

enum { LINK_DEPTH_MAX = 16, FIRST_LINE_SIZE_MAX = 256 };

/* An ACL that lets another user write shows as the group's permission. */
static bool check_path(const char *path, int depth, struct buffer *error)
{
    if (depth > LINK_DEPTH_MAX || strlen(path) >= PATH_MAX)
        return buffer_refuse(error, "%s: too many levels of symbolic links", path);
    for (size_t parent = 0, end = 1;; parent = end, end += 1 + strcspn(path + end + 1, "/")) {
        const char *part = FORMATTED("%.*s", (int)end, path);
        char target[PATH_MAX] = "";
        struct stat status;
        if (lstat(part, &status) != 0 ||
            (S_ISLNK(status.st_mode) && readlink(part, target, sizeof target - 1) < 0))
            return buffer_refuse(error, "%s: %s", part, strerror(errno));
        if (!*target && (status.st_uid != 0 || (status.st_mode & (S_IWGRP | S_IWOTH))))
            return buffer_refuse(error,
                                 "a user other than root can change %s (owner %u, mode %04o); it "
                                 "must belong to root, and be writable only by root",
                                 part, status.st_uid, status.st_mode & 07777);
        if (*target &&
            !check_path(*target == '/' ? target : FORMATTED("%.*s/%s", (int)parent, path, target),
                        depth + 1, error))
            return false;
        if (!path[end])
            return true;
    }
}

bool only_root_can_change(const char *path, struct buffer *error)
{
    return check_path(path, 0, error);
}

bool release_request_check(const char *service, struct span version, struct buffer *error)
{
    const char *path = FORMATTED(DEPLOY_OPTIONS_FORMAT, service);
    if (!release_version_is_valid(version))
        return buffer_refuse(error, "invalid version: " RELEASE_VERSION_RULE);
    /* The handler cannot follow a link into a directory that only root may enter. */
    return access(path, F_OK) != 0 || only_root_can_change(path, error) ||
           buffer_introduce(error, 0, "%s decides what root runs, but ", path);
}

static bool check_first_line(const char *path, struct buffer *error)
{
    char bytes[FIRST_LINE_SIZE_MAX];
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return buffer_refuse(error, "%s", strerror(errno));
    ssize_t size = read(file, bytes, sizeof bytes);
    close(file);
    struct span start = span_make(bytes, size > 0 ? (size_t)size : 0),
                line = take_field(&start, "\n");
    if (span_starts_with(line, "\177ELF"))
        return true;
    if (span_ends_with(line, "\r") || span_starts_with(line, "\xef\xbb\xbf") ||
        span_starts_with(line, "\xff\xfe"))
        return buffer_refuse(
            error, "it has Windows line endings or a byte order mark; convert it with dos2unix");
    struct span interpreter =
        span_cut_start(line, "#!", &line) ? take_word(&line) : span_text("/bin/sh");
    if (!span_starts_with(interpreter, "/"))
        return buffer_refuse(
            error, "its first line must name an interpreter by its absolute path, as in #!/bin/sh");
    return check_path(FORMATTED("%.*s", SPAN_PRINT(interpreter)), 0, error) ||
           buffer_introduce(error, 0, "its interpreter: ");
}

bool release_script_check(const char *path, struct buffer *error)
{
    struct stat status;
    bool good = access(path, F_OK) == 0 ? check_path(path, 0, error)
                                        : buffer_refuse(error, "%s", strerror(errno));
    if (good && (stat(path, &status) != 0 || !S_ISREG(status.st_mode) || access(path, X_OK) != 0))
        good = buffer_refuse(error, "it is not an executable file; try chmod +x");
    return (good && check_first_line(path, error)) ||
           buffer_introduce(error, 0, "cannot use the release script %s: ", path);
}
