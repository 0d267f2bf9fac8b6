/* The part of a shell's `exec` that programs rely on (see program.h). */
#include "program.h"

#include "buffer.h"
#include "words.h"

#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define DEFAULT_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

enum { MESSAGE_SIZE_MAX = 2 * PATH_MAX, SAMPLE_SIZE = 128 };

static bool is_working_directory(const char *path)
{
    struct stat named, actual;
    return path && path[0] == '/' && stat(path, &named) == 0 && stat(".", &actual) == 0 &&
           named.st_dev == actual.st_dev && named.st_ino == actual.st_ino;
}

/* Returns whether a file that the kernel cannot execute is meant for the shell. Like a shell, this
 * looks only at the first line, because a script may carry an archive behind it. A script that
 * names an interpreter was refused because of that interpreter. */
static bool is_plain_script(const char *path)
{
    char start[SAMPLE_SIZE];
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return false;
    ssize_t size = read(file, start, sizeof start);
    close(file);
    if (size < 0)
        return false;
    struct span line = span_make(start, (size_t)size), interpreter;
    const char *end = memchr(start, '\n', line.size);
    line.size = end ? (size_t)(end - start) : line.size;
    if (span_cut_start(line, "#!", &interpreter) && span_trim(interpreter, " \t").size > 0)
        return false;
    return !span_starts_with(line, ELFMAG) && !memchr(start, '\0', line.size);
}

/* This and the next two functions return only on failure, with the errno. */
static int execute_script(char *path, char *const *arguments)
{
    char shell[] = "/bin/sh";
    size_t count = 0;
    while (arguments[count])
        count++;
    char **words = (char **)calloc(count + 2, sizeof *words);
    if (!words)
        return ENOMEM;
    words[0] = shell;
    words[1] = path;
    for (size_t i = 1; i < count; i++)
        words[i + 1] = arguments[i];
    execv(shell, words);
    int error = errno;
    free((void *)words);
    return error;
}

/* glibc's execvp would give the shell any file, even a program for another architecture. */
static int execute_file(char *path, char *const *arguments)
{
    execv(path, arguments);
    int error = errno;
    return error == ENOEXEC && is_plain_script(path) ? execute_script(path, arguments) : error;
}

/* `directories` has the format of PATH. The search goes on after the errors that execvp skips. */
static int search_and_execute(const char *directories, char *const *arguments)
{
    int result = ENOENT;
    for (const char *end; directories; directories = *end ? end + 1 : NULL) {
        char path[PATH_MAX];
        end = strchrnul(directories, ':');
        int size = snprintf(path, sizeof path, "%.*s%s/%s", (int)(end - directories), directories,
                            end == directories ? "." : "", arguments[0]);
        int error = size < (int)sizeof path ? execute_file(path, arguments) : ENOENT;
        if (error == EACCES)
            result = error;
        else if (error != ENOENT && error != ENOTDIR && error != ESTALE && error != ENODEV &&
                 error != ETIMEDOUT)
            return error;
    }
    return result;
}

int program_execute(char *const *arguments)
{
    char directory[PATH_MAX];
    if (!is_working_directory(getenv("PWD")) && getcwd(directory, sizeof directory))
        setenv("PWD", directory, 1);
    const char *path = getenv("PATH");
    int error = strchr(arguments[0], '/')
                    ? execute_file(arguments[0], arguments)
                    : search_and_execute(path ? path : DEFAULT_PATH, arguments);
    return program_report_failure(arguments[0], error);
}

int program_report_failure(const char *name, int error)
{
    BUFFER(line, MESSAGE_SIZE_MAX);
    buffer_append_text(&line, "serf: cannot run ");
    buffer_append_quoted(&line, span_text(name));
    buffer_printf(&line, ": %s", strerror(error));
    if (error == ENOENT && strchr(name, '/') && access(name, F_OK) == 0)
        buffer_append_text(&line, "; the file exists, so its interpreter or loader is missing");
    else if (error == ENOEXEC)
        buffer_append_text(&line, "; it or its interpreter may be built for another architecture");
    buffer_append_u8(&line, '\n');
    ssize_t written = write(STDERR_FILENO, line.data, line.size);
    (void)written;
    return error == ENOENT ? STATUS_NOT_FOUND : STATUS_NOT_EXECUTABLE;
}
