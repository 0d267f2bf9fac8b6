/* Runs a shell command with its input and output in memory (see system_command.h). */
#include "system_command.h"

#include "files.h"
#include "program.h"

#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

const char *format_into(char *text, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(text, FORMATTED_SIZE, format, arguments);
    va_end(arguments);
    assert(size >= 0 && size < FORMATTED_SIZE);
    (void)size;
    return text;
}

[[noreturn]] static void execute(const char *command, int input, int output)
{
    static const char *const environment[] = {
        "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C", NULL};
    signal(SIGPIPE, SIG_DFL);
    if (setsid() >= 0 && chdir("/") == 0 && dup2(input, STDIN_FILENO) >= 0 &&
        dup2(output, STDOUT_FILENO) >= 0 && dup2(output, STDERR_FILENO) >= 0)
        execle("/bin/sh", "sh", "-c", command, (char *)NULL, environment);
    _exit(program_report_failure("/bin/sh", errno));
}

bool system_capture(const char *command, struct span input, struct buffer *output)
{
    int in = memfd_create("input", MFD_CLOEXEC), out = memfd_create("output", MFD_CLOEXEC);
    int status = -1;
    pid_t child = in >= 0 && out >= 0 && descriptor_write(in, input) ? fork() : -1;
    if (child == 0)
        execute(command, in, out);
    if (child < 0 && output)
        buffer_printf(output, "cannot start a process: %s", strerror(errno));
    while (child > 0 && waitpid(child, &status, 0) < 0 && errno == EINTR)
        continue;
    if (child > 0 && output && file_read(FORMATTED("/proc/self/fd/%d", out), output, IGNORED_ERROR))
        buffer_truncate(output, span_trim_end(buffer_span(output), "\n").size);
    close(in);
    close(out);
    return status == 0;
}

bool system_run(const char *command, struct buffer *error)
{
    BUFFER(output, SYSTEM_OUTPUT_SIZE_MAX);
    return system_capture(command, SPAN_EMPTY, &output) ||
           buffer_refuse(error, "\"%s\" failed: %s", command, buffer_text(&output));
}

/* A warning on standard error must not become part of the value. */
bool system_unit_property(const char *unit, const char *property, struct buffer *value)
{
    return system_capture(
        FORMATTED("systemctl show --property=%s --value %s 2>/dev/null", property, unit),
        SPAN_EMPTY, value);
}
