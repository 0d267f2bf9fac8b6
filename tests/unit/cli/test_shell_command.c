/* Warnings about, and the end of, the user's shell commands and their process groups. */
#include "shell_command.h"

#include "time_units.h"

#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include "unit_test.h"

static int warnings;

void __wrap_advise(const char *format, ...);

void __wrap_advise(const char *format, ...)
{
    (void)format;
    warnings++;
}

/* Starts `text`, which must print a byte once it is ready. Returns the read end of its output. */
static int start(struct shell_command *command, const char *text, const struct span *input)
{
    int ends[2];
    char ready;
    assert_int_equal(pipe(ends), 0);
    assert_true(shell_command_start(
        command,
        &(struct process_group_options){.command = text, .input = input, .output = ends[1]}));
    close(ends[1]);
    assert_int_equal(read(ends[0], &ready, 1), 1);
    return ends[0];
}

/* The output ends only when every process of the command has exited. */
static void assert_gone(int output)
{
    struct pollfd end = {.fd = output, .events = POLLIN};
    assert_int_equal(poll(&end, 1, 0), 1);
    assert_int_equal(end.revents, POLLHUP);
    close(output);
}

TEST(a_command_that_hangs_gets_one_warning_at_a_time)
{
    struct shell_command command = {.option = "-run"};
    int output = start(&command, "echo; exec sleep 1000", NULL);
    warnings = 0;
    assert_int_equal(command.warn_at - command.started, 10 * NANOSECONDS_PER_S);
    command.warn_at = command.started;
    assert_false(shell_command_wait(&command, 0));
    assert_false(shell_command_wait(&command, 0));
    assert_int_equal(warnings, 1);
    shell_command_stop();
    assert_gone(output);
}

TEST(the_timeout_also_ends_a_command_that_does_not_read_its_input)
{
    static uint8_t bytes[1024 * 1024];
    const struct span input = span_make(bytes, sizeof bytes);
    struct shell_command command = {.option = "-exec", .timeout = 1};
    signal(SIGPIPE, SIG_IGN);
    int output = start(&command, "echo; exec sleep 1000", &input);
    assert_true(shell_command_wait(&command, UINT64_MAX));
    assert_true(command.timed_out);
    assert_gone(output);
}

TEST(a_child_that_ignores_sigterm_is_killed_although_the_shell_has_exited)
{
    struct shell_command command = {.option = "-run"};
    int output = start(&command, "(trap '' TERM; echo; exec sleep 1000) & wait", NULL);
    assert_false(process_group_stop(&command.group, 0));
    assert_gone(output);
    shell_command_stop();
}

TEST(a_daemon_survives_the_normal_end_of_its_command)
{
    struct shell_command command = {.option = "-run"};
    int output = start(
        &command, "(trap 'echo; exit' USR1; echo; while :; do sleep 0.05; done) & exit 3", NULL);
    pid_t group = command.group.id;
    char answer;
    assert_true(shell_command_wait(&command, UINT64_MAX));
    assert_int_equal(command.group.status, 3);
    kill(-group, SIGUSR1);
    assert_int_equal(read(output, &answer, 1), 1);
    close(output);
}
