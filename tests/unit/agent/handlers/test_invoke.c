/* One run of a script: what it gets, what is kept of what it says, and how it ends. */
#include "support.h"

#include "invoke.h"

#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#define PATIENCE_NS UINT64_C(20000000000)

static struct loop *loop;
static struct reaper *reaper;
static struct buffer output, error;
static char ending[64], input_error[INVOKE_ERROR_SIZE_MAX];
static bool ended, success;
static uint64_t output_size;
static unsigned slow_count, overdue_count;
static bool number_was_kept; /* when the time limit came */

static int set_up(void **state)
{
    signal(SIGPIPE, SIG_IGN);
    loop = loop_new();
    reaper = loop ? reaper_new(loop, false) : NULL;
    buffer_init(&output, INVOKE_OUTPUT_SIZE_MAX);
    buffer_init(&error, 1024);
    ended = success = false;
    ending[0] = input_error[0] = '\0';
    slow_count = overdue_count = 0;
    return reaper ? make_directory(state) : -1;
}

static int tear_down(void **state)
{
    reaper_free(reaper);
    loop_free(loop);
    buffer_fini(&output);
    buffer_fini(&error);
    return remove_directory(state);
}

static void on_slow(void *context)
{
    (void)context;
    slow_count++;
}

static void on_overdue(void *context)
{
    (void)context;
    overdue_count++;
    siginfo_t info = {0};
    number_was_kept = waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid > 0;
}

static void on_ended(void *context, const struct invocation_result *result)
{
    (void)context;
    assert_false(ended);
    ended = true;
    success = result->status == 0;
    snprintf(ending, sizeof(ending), "%s", result->ending);
    snprintf(input_error, sizeof(input_error), "%s",
             result->input_error ? result->input_error : "");
    buffer_append_span(&output, result->output);
    output_size = result->output_size;
}

static struct invocation *start(const char *script, struct span input, uint64_t time_limit)
{
    const char *environment[] = {"PATH=/usr/bin:/bin", "MARK=here", NULL};
    struct invocation_config config = {
        .loop = loop,
        .reaper = reaper,
        .script = script,
        .environment = (char **)environment,
        .input = input,
        .slow_after = 200000000,
        .time_limit = time_limit,
        .grace = 200000000,
        .slow = on_slow,
        .overdue = on_overdue,
        .ended = on_ended,
    };
    struct invocation *invocation = invocation_start(&config, &error);
    assert_non_null(invocation);
    assert_false(ended);
    return invocation;
}

static void nothing(void *context)
{
    (void)context;
}

static void wait_until_ended(void)
{
    struct loop_timer guard;
    uint64_t end = loop_now() + PATIENCE_NS;
    assert_true(loop_timer_init(&guard, loop, nothing, NULL));
    loop_timer_set(&guard, end);
    while (!ended && loop_now() < end)
        loop_turn(loop, true);
    loop_timer_fini(&guard);
    assert_true(ended);
}

static void run(const char *script, struct span input)
{
    start(script, input, 0);
    wait_until_ended();
}

TEST_F(a_script_gets_its_input_and_its_output_is_kept, set_up, tear_down)
{
    run("cat; echo \"$MARK\" >&2; echo \"$0\"", span_text("input\n"));
    assert_true(success);
    assert_string_equal(ending, "");
    assert_string_equal(input_error, "");
    assert_string_equal(buffer_text(&output), "input\nhere\n/bin/sh\n");
}

TEST_F(silence_is_an_empty_output, set_up, tear_down)
{
    run("true", SPAN_EMPTY);
    assert_true(success);
    assert_int_equal(output_size, 0);
}

TEST_F(an_exit_status_and_a_signal_are_told_in_the_references_words, set_up, tear_down)
{
    run("exit 3", SPAN_EMPTY);
    assert_false(success);
    assert_string_equal(ending, "exit status 3");
    ended = false;
    run("kill -9 $$", SPAN_EMPTY);
    assert_false(success);
    assert_string_equal(ending, "signal: killed");
    ended = false;
    run("kill -40 $$", SPAN_EMPTY);
    assert_string_equal(ending, "signal: signal 40");
}

TEST_F(of_a_flood_the_last_bytes_are_kept, set_up, tear_down)
{
    run("head -c 3000000 /dev/zero | tr '\\0' x; printf END", SPAN_EMPTY);
    assert_true(success);
    assert_int_equal(output_size, 3000003);
    assert_int_equal(output.size, INVOKE_OUTPUT_SIZE_MAX);
    assert_string_equal(buffer_text(&output) + INVOKE_OUTPUT_SIZE_MAX - 5, "xxEND");
}

TEST_F(a_full_ring_is_in_order_at_every_size, set_up, tear_down)
{
    static const unsigned sizes[] = {8191, 8192, 8193, 16384, 20000};
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        char script[64];
        snprintf(script, sizeof(script), "seq 1 9999 | head -c %u", sizes[i]);
        ended = false;
        buffer_reset(&output);
        run(script, SPAN_EMPTY);
        assert_int_equal(output_size, sizes[i]);
        size_t kept = sizes[i] < INVOKE_OUTPUT_SIZE_MAX ? sizes[i] : INVOKE_OUTPUT_SIZE_MAX;
        assert_int_equal(output.size, kept);
        /* Lines go on counting: no part is missing or in the wrong place. */
        const char *line = strchr(buffer_text(&output), '\n') + 1;
        unsigned long expected = strtoul(line, NULL, 10);
        for (const char *end; (end = strchr(line, '\n')); line = end + 1)
            assert_int_equal(strtoul(line, NULL, 10), expected++);
    }
}

TEST_F(input_beyond_what_a_pipe_holds_is_written_as_it_is_read, set_up, tear_down)
{
    static char input[1024 * 1024];
    memset(input, 'i', sizeof(input));
    run("sleep 0.1; wc -c", span_make(input, sizeof(input)));
    assert_true(success);
    assert_string_equal(buffer_text(&output), "1048576\n");
    assert_string_equal(input_error, "");
}

TEST_F(a_script_that_closes_its_input_early_does_no_harm, set_up, tear_down)
{
    static char input[1024 * 1024];
    run("exec 0<&-; echo fine", span_make(input, sizeof(input)));
    assert_true(success);
    assert_string_equal(buffer_text(&output), "fine\n");
    assert_string_equal(input_error, "write |1: broken pipe");
}

TEST_F(a_background_child_that_keeps_the_output_is_waited_for, set_up, tear_down)
{
    run("(sleep 0.3; echo late) & echo early", SPAN_EMPTY);
    assert_true(success);
    assert_string_equal(buffer_text(&output), "early\nlate\n");
}

TEST_F(a_background_child_that_has_let_go_is_not_waited_for, set_up, tear_down)
{
    run("sleep 30 >/dev/null 2>&1 & echo $!", SPAN_EMPTY);
    kill((pid_t)strtol(buffer_text(&output), NULL, 10), SIGKILL);
}

TEST_F(a_slow_script_is_told_once, set_up, tear_down)
{
    char script[256];
    snprintf(script, sizeof(script), "while ! [ -e %s/go ]; do sleep 0.05; done; sleep 0.3",
             test_directory);
    start(script, SPAN_EMPTY, 0);
    uint64_t end = loop_now() + PATIENCE_NS;
    while (slow_count == 0 && loop_now() < end)
        loop_turn(loop, false);
    snprintf(script, sizeof(script), "%s/go", test_directory);
    fclose(fopen(script, "w"));
    wait_until_ended();
    assert_int_equal(slow_count, 1);
    assert_int_equal(overdue_count, 0);
    assert_true(success);
}

/* Starts a script with a short time limit, and returns when it has created the file $READY. The
 * loop does not run until then, so the limit cannot interrupt the script's preparations. */
static void start_limited(const char *script)
{
    char ready[256], command[512];
    snprintf(ready, sizeof(ready), "%s/ready", test_directory);
    snprintf(command, sizeof(command), "export READY=%s; %s", ready, script);
    start(command, SPAN_EMPTY, 100000000);
    uint64_t end = loop_now() + PATIENCE_NS;
    while (access(ready, F_OK) != 0 && loop_now() < end)
        usleep(1000);
    assert_int_equal(access(ready, F_OK), 0);
}

TEST_F(a_time_limit_ends_the_whole_group, set_up, tear_down)
{
    start_limited("echo before; sleep 60 & : >$READY; sleep 60; echo never");
    wait_until_ended();
    assert_int_equal(overdue_count, 1);
    assert_string_equal(ending, "signal: terminated");
    assert_string_equal(buffer_text(&output), "before\n");
}

TEST_F(what_ignores_term_is_killed_and_kept_output_is_not_waited_for, set_up, tear_down)
{
    start_limited("trap '' TERM; setsid sh -c 'echo $$; : >$READY; exec sleep 60' & "
                  "while :; do sleep 60; done");
    wait_until_ended();
    assert_int_equal(overdue_count, 1);
    assert_string_equal(ending, "signal: killed");
    kill((pid_t)strtol(buffer_text(&output), NULL, 10), SIGKILL);
}

/* Gone, or dead and not collected yet. */
static bool is_dead(pid_t pid)
{
    char stat[256] = "", name[64];
    snprintf(name, sizeof(name), "/proc/%d/stat", (int)pid);
    FILE *file = fopen(name, "r");
    if (!file)
        return true;
    stat[fread(stat, 1, sizeof(stat) - 1, file)] = '\0';
    fclose(file);
    const char *state = strstr(stat, ") ");
    return !state || state[2] == 'Z' || state[2] == 'X';
}

TEST_F(what_ignores_term_is_killed_though_the_script_is_gone_and_the_output_closed, set_up,
       tear_down)
{
    start_limited("(trap '' TERM; exec sh -c 'echo $$; exec >/dev/null 2>&1; : >$READY; "
                  "while :; do sleep 0.05; done') & wait");
    wait_until_ended();
    pid_t pid = (pid_t)strtol(buffer_text(&output), NULL, 10);
    assert_true(pid > 0);
    for (int i = 0; i < 2000 && !is_dead(pid); i++)
        usleep(10000);
    bool dead = is_dead(pid);
    kill(pid, SIGKILL);
    assert_true(dead);
    assert_int_equal(overdue_count, 1);
}

TEST_F(the_time_limit_of_a_script_that_is_gone_signals_no_stranger, set_up, tear_down)
{
    siginfo_t info;
    start_limited("setsid sh -c 'echo $$; : >$READY; exec sleep 60' &");
    assert_int_equal(waitid(P_ALL, 0, &info, WEXITED | WNOWAIT), 0);
    wait_until_ended();
    assert_int_equal(overdue_count, 1);
    assert_true(number_was_kept);
    assert_int_equal(waitpid(-1, NULL, WNOHANG), -1); /* but not for ever */
    kill((pid_t)strtol(buffer_text(&output), NULL, 10), SIGKILL);
}

TEST_F(a_script_without_a_time_limit_leaves_no_zombie, set_up, tear_down)
{
    char script[256];
    snprintf(script, sizeof(script), "(while ! [ -e %s/go ]; do sleep 0.05; done) &",
             test_directory);
    start(script, SPAN_EMPTY, 0);
    uint64_t end = loop_now() + PATIENCE_NS;
    siginfo_t info;
    while (waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && loop_now() < end)
        loop_turn(loop, false);
    assert_int_equal(waitpid(-1, NULL, WNOHANG), -1);
    assert_false(ended);
    snprintf(script, sizeof(script), "%s/go", test_directory);
    fclose(fopen(script, "w"));
    wait_until_ended();
}

TEST_F(an_abandoned_script_runs_on_and_nothing_is_called_back, set_up, tear_down)
{
    char script[256];
    snprintf(script, sizeof(script), "sleep 0.2; touch %s/done", test_directory);
    struct invocation *invocation = start(script, SPAN_EMPTY, 0);
    invocation_abandon(invocation);
    assert_int_equal(waitpid(-1, NULL, 0) > 0, 1);
    snprintf(script, sizeof(script), "%s/done", test_directory);
    assert_int_equal(access(script, F_OK), 0);
    assert_false(ended);
}

TEST_F(a_start_that_fails_says_why, set_up, tear_down)
{
    static char script[200 * 1024]; /* longer than one argument may be */
    memset(script, 'x', sizeof(script) - 1);
    char *environment[] = {NULL};
    struct invocation_config config = {
        .loop = loop, .reaper = reaper, .script = script, .environment = environment};
    assert_null(invocation_start(&config, &error));
    assert_string_equal(buffer_text(&error), "fork/exec /bin/sh: argument list too long");
}
