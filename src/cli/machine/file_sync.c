/* Calls fsync(2) for files that another program may have written (see file_sync.h). */
#include "file_sync.h"

#include "system_command.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <unistd.h>

#define OPEN_FLAGS (O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC)

enum { DEPTH_MAX = 8 }; /* deeper than any directory that cserf installs */

static bool refuse(const char *path, struct buffer *error)
{
    return buffer_refuse(error, "cannot write %s to its disk: %s", path, strerror(errno));
}

/* A symbolic link is synced with its directory. EINVAL means that the file system has no way to
 * sync, as with squashfs. */
static bool sync_one(const char *path, struct buffer *error)
{
    int file = open(path, OPEN_FLAGS);
    if (file < 0)
        return errno == ENOENT || errno == ELOOP || refuse(path, error);
    bool good = fsync(file) == 0 || errno == EINVAL || refuse(path, error);
    close(file);
    return good;
}

/* Each name keeps its final slash, so that a link to a directory is followed. */
static bool sync_parents(const char *path, struct buffer *error)
{
    for (int size = (int)strlen(path); size > 0; size--)
        if (path[size - 1] == '/' && !sync_one(FORMATTED("%.*s", size, path), error))
            return false;
    return true;
}

bool file_sync(const char *path, struct buffer *error)
{
    if (!sync_one(path, error))
        return false;
    return sync_parents(path, error);
}

/* Lists the matches, of which there are `*count`, and then what is under them, level by level. */
static bool list_trees(const char *pattern, glob_t *found, size_t *count)
{
    BUFFER(deeper, FORMATTED_SIZE);
    int result = glob(pattern, 0, NULL, found);
    *count = found->gl_pathc;
    buffer_append_text(&deeper, pattern);
    for (int depth = 0; result == 0 && depth < DEPTH_MAX; depth++) {
        if (!buffer_append_text(&deeper, "/*") || deeper.failed)
            return false;
        result = glob(buffer_text(&deeper), GLOB_APPEND, NULL, found);
    }
    return result != GLOB_NOSPACE;
}

/* Once all files are on their way, one commit of the file system's journal covers them. Otherwise
 * each would need its own. Any error is reported by the fsync that follows. */
static void start_writing(const char *path)
{
    int file = open(path, OPEN_FLAGS);
    if (file < 0)
        return;
    sync_file_range(file, 0, 0, SYNC_FILE_RANGE_WRITE);
    close(file);
}

bool file_sync_matches(const char *pattern, struct buffer *error)
{
    SCOPED(globfree) glob_t found = {};
    size_t match_count;
    if (!list_trees(pattern, &found, &match_count))
        return buffer_refuse(error, "out of memory");
    for (size_t i = 0; i < found.gl_pathc; i++)
        start_writing(found.gl_pathv[i]);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        if (!sync_one(found.gl_pathv[i], error))
            return false;
        if (i < match_count && !sync_parents(found.gl_pathv[i], error))
            return false;
    }
    return true;
}
