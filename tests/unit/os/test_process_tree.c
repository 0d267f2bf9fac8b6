/* The order in which a graceful stop reaches the processes of a command. */
#include "process_tree.h"

#include "time_units.h"

#include <signal.h>
#include <unistd.h>

#include "unit_test.h"

#define TIMEOUT_NS (30 * NANOSECONDS_PER_S)

/* A task that ends when it reads a line, and a worker that runs it in a group of its own. On SIGTERM,
 * the worker prints "t", and then waits for the task and prints its status. */
#define TASK   "exec 3<&0; setsid sh -c \"printf r; read line\" <&3 &"
#define WORKER "trap \"printf t\" TERM; " TASK " wait $!; wait $!; printf $?"

static struct process_tree tree;
static int input, output;

static void expect_output(char wanted)
{
    char byte = 0;
    assert_int_equal(read(output, &byte, 1), 1);
    assert_int_equal(byte, wanted);
}

/* Returns once the command has printed "r". */
static void start(const char *command)
{
    int in[2], out[2];
    assert_int_equal(pipe(in), 0);
    assert_int_equal(pipe(out), 0);
    dup2(in[0], STDIN_FILENO);
    signal(SIGPIPE, SIG_IGN);
    assert_true(process_tree_start(
        &tree, &(struct process_group_options){.command = command, .output = out[1]}));
    close(in[0]);
    close(out[1]);
    input = in[1];
    output = out[0];
    expect_output('r');
}

static int end(void **state)
{
    (void)state;
    close(input);
    close(output);
    return process_tree_kill(&tree, TIMEOUT_NS) ? 0 : -1;
}

/* Several calls give a wrong signal the chance to arrive, and a second one would print "t" again. */
static void assert_task_finishes(void)
{
    for (int i = 0; i < 3; i++)
        assert_false(process_tree_terminate(&tree, 150 * NANOSECONDS_PER_MS));
    assert_int_equal(write(input, "\n", 1), 1);
    assert_true(process_tree_terminate(&tree, TIMEOUT_NS));
    expect_output('t');
    expect_output('0');
}

TEST_F(a_worker_can_finish_a_task_that_has_its_own_process_group, NULL, end)
{
    start(WORKER);
    assert_task_finishes();
}

TEST_F(a_worker_behind_a_wrapper_can_finish_its_task_too, NULL, end)
{
    start("setsid -w sh -c '" WORKER "'; true");
    assert_task_finishes();
}

TEST_F(what_nested_wrappers_have_started_needs_no_sigkill, NULL, end)
{
    start("setsid -w setsid -f -w sh -c 'setsid -w sh -c \"printf r; exec sleep 99\"; true'; true");
    assert_true(process_tree_terminate(&tree, TIMEOUT_NS));
}

TEST_F(a_daemon_is_stopped_only_after_the_group_that_may_use_it, NULL, end)
{
    start("trap 'read line; printf j; exit' TERM; "
          "(setsid sh -c 'trap \"printf d; exit\" TERM; printf r; sleep 99 & wait' &); "
          "while :; do sleep 0.1; done");
    assert_false(process_tree_terminate(&tree, 300 * NANOSECONDS_PER_MS));
    assert_int_equal(write(input, "\n", 1), 1);
    assert_true(process_tree_terminate(&tree, TIMEOUT_NS));
    expect_output('j');
    expect_output('d');
}

/* The daemon has left a child in the command's group, and never reaps it. */
TEST_F(a_zombie_does_not_hold_a_process_group, NULL, end)
{
    start("( (sleep 99 & exec setsid sh -c 'printf r; exec sleep 99') & ); printf r; read line");
    expect_output('r');
    assert_true(process_tree_terminate(&tree, TIMEOUT_NS));
}

TEST_F(a_stopped_process_is_resumed_so_that_it_can_exit, NULL, end)
{
    /* A shell that gets a signal just before `read` runs its trap only when the line has come. */
    start("trap exit TERM; printf r; while :; do :; done");
    kill(tree.command.id, SIGSTOP);
    assert_true(process_tree_terminate(&tree, TIMEOUT_NS));
}
