/* Stages, commits and compares the copies of setup's files (see setup_copies.h). */
#include "setup_copies.h"

#include "default_agent.h"
#include "file_sync.h"
#include "system_command.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#define COPY(path)           FORMATTED(SETUP_COPIES "%s", path)
#define STAGED(path, number) FORMATTED(SETUP_COPIES "%s.staged-%u", path, number)

static bool exists(const char *copy)
{
    return lstat(copy, &(struct stat){}) == 0;
}

static bool store(const char *copy, struct file_state *state, struct buffer *error)
{
    if (!file_state_write(copy, state, error))
        return false;
    return file_sync(copy, error);
}

bool copy_read(const char *path, struct file_state *copy, struct buffer *error)
{
    return file_state_read(COPY(path), copy, error);
}

bool copy_exists(const char *path)
{
    return exists(COPY(path));
}

unsigned copies_count_staged(const char *path)
{
    unsigned count = 0;
    while (exists(STAGED(path, count + 1)))
        count++;
    return count;
}

bool copies_contain(const char *path, const struct file_state *state, bool *found,
                    struct buffer *error)
{
    unsigned count = copies_count_staged(path);
    *found = false;
    for (unsigned number = 0; number <= count && !*found; number++) {
        SCOPED(file_state_fini) struct file_state copy = {};
        if (!file_state_read(number == 0 ? COPY(path) : STAGED(path, number), &copy, error))
            return false;
        *found = file_state_equal(state, &copy);
    }
    return true;
}

bool copy_stage(const char *path, struct file_state *state, struct buffer *error)
{
    return store(STAGED(path, copies_count_staged(path) + 1), state, error);
}

bool copies_unstage(const char *path, unsigned kept, struct buffer *error)
{
    for (unsigned number = copies_count_staged(path); number > kept; number--)
        if (!store(STAGED(path, number), &(struct file_state){}, error))
            return false;
    return true;
}

/* A hard link needs no space, so a disk that has filled up does not undo a change at its last step. */
bool copy_commit(const char *path, struct buffer *error)
{
    const char *copy = COPY(path), *temporary = FORMATTED("%s" TEMPORARY_SUFFIX, copy);
    unlink(temporary);
    int result = link(STAGED(path, copies_count_staged(path)), temporary);
    if (result == 0)
        result = rename(temporary, copy);
    int problem = errno;
    unlink(temporary);
    if (result != 0)
        return buffer_refuse(error, "cannot change %s: %s", copy, strerror(problem));
    return file_sync(copy, error);
}

bool copy_write(const char *path, struct file_state *state, struct buffer *error)
{
    return store(COPY(path), state, error);
}
