/* Reads and replaces files without following links (see file_state.h). */
#include "file_state.h"

#include "files.h"
#include "system_command.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

bool file_state_read(const char *path, struct file_state *state, struct buffer *error)
{
    struct stat status = {};
    char target[PATH_MAX];
    int file = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    bool good = (file < 0 ? errno == ENOENT : fstat(file, &status) == 0) ||
                buffer_refuse(error, "open %s: %s", path, strerror(errno));
    *state = (struct file_state){
        status.st_mode, status.st_uid, status.st_gid, {.maximum = CHANGE_FILE_SIZE_MAX}};
    if (S_ISREG(state->mode))
        good = file_read(FORMATTED("/proc/self/fd/%d", file), &state->contents, error) ||
               buffer_introduce(error, 0, "cannot read %s: ", path);
    ssize_t size = S_ISLNK(state->mode) ? readlinkat(file, "", target, sizeof target) : 0;
    if (size > 0)
        buffer_append(&state->contents, target, (size_t)size);
    if (file >= 0)
        close(file);
    return good;
}

void file_state_fini(struct file_state *state)
{
    buffer_wipe(&state->contents);
}

bool file_state_has(const struct file_state *state, mode_t mode, struct span contents)
{
    return (state->mode & S_IFMT) == (mode & S_IFMT) &&
           span_equal(buffer_span(&state->contents), contents);
}

bool file_state_equal(const struct file_state *state, const struct file_state *other)
{
    return file_state_has(state, other->mode, buffer_span(&other->contents));
}

/* The next three functions fail with errno. */
static bool create_parents(const char *path)
{
    for (const char *slash = path; (slash = strchr(slash + 1, '/'));) {
        const char *directory = FORMATTED("%.*s", (int)(slash - path), path);
        if (!is_directory(directory) && mkdir(directory, 0755) != 0)
            return false;
    }
    return true;
}

static bool create(const char *path, struct file_state *state)
{
    if (S_ISLNK(state->mode))
        return symlink(buffer_text(&state->contents), path) == 0;
    int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (file < 0)
        return false;
    bool good = descriptor_write(file, buffer_span(&state->contents)) &&
                fchown(file, state->owner, state->group) == 0 &&
                fchmod(file, state->mode & 0777) == 0 && fsync(file) == 0;
    int problem = errno;
    close(file);
    errno = problem;
    return good;
}

static bool replace(const char *path, const char *temporary, struct file_state *state)
{
    if (!S_ISREG(state->mode) && !S_ISLNK(state->mode))
        return unlink(path) == 0 || errno == ENOENT;
    if (!create_parents(path))
        return false;
    if (!create(temporary, state))
        return false;
    return rename(temporary, path) == 0;
}

/* The temporary file has a fixed name, so that one from a setup that was killed does not stay. */
bool file_state_write(const char *path, struct file_state *state, struct buffer *error)
{
    const char *temporary = FORMATTED("%s" TEMPORARY_SUFFIX, path);
    unlink(temporary);
    if (replace(path, temporary, state))
        return true;
    int problem = errno;
    unlink(temporary);
    return buffer_refuse(error, "cannot change %s: %s", path, strerror(problem));
}
