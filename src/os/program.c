/* The part of a shell's `exec` that programs rely on (see program.h). */
#include "program.h"

#include "buffer.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { MESSAGE_SIZE_MAX = 2 * PATH_MAX };

static bool is_working_directory(const char *path)
{
    struct stat named, actual;
    return path && path[0] == '/' && stat(path, &named) == 0 && stat(".", &actual) == 0 &&
           named.st_dev == actual.st_dev && named.st_ino == actual.st_ino;
}

int program_execute(char *const *arguments)
{
    /* The C library's own default omits /usr/local and the sbin directories. */
    char default_path[] = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
    char *search_environment[] = {default_path, NULL};
    char directory[PATH_MAX];
    if (!is_working_directory(getenv("PWD")) && getcwd(directory, sizeof directory))
        setenv("PWD", directory, 1);
    char **environment = environ;
    if (!getenv("PATH")) /* execvpe searches our PATH, and not the one that it passes on */
        environ = search_environment;
    execvpe(arguments[0], arguments, environment);
    environ = environment;
    return program_report_failure(arguments[0], errno);
}

int program_report_failure(const char *name, int error)
{
    BUFFER(line, MESSAGE_SIZE_MAX);
    buffer_append_text(&line, "serf: cannot run ");
    buffer_append_quoted(&line, span_text(name));
    buffer_printf(&line, ": %s", strerror(error));
    if (error == ENOENT && strchr(name, '/') && access(name, F_OK) == 0)
        buffer_append_text(&line, "; the file exists, so its interpreter or loader is missing");
    buffer_append_u8(&line, '\n');
    ssize_t written = write(STDERR_FILENO, line.data, line.size);
    (void)written;
    return error == ENOENT ? STATUS_NOT_FOUND : STATUS_NOT_EXECUTABLE;
}
