#include "support.h"

#include "state_file.h"
#include "files.h"
#include "persistent_file.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>

static const struct state_file_messages retrying_messages = {.name = "keyring",
                                                             .contents = "the latest keys",
                                                             .slow = "it will follow",
                                                             .restart_risk =
                                                                 "would be unable to join",
                                                             .lost = "agent: lost: %s, %s"};
static const struct state_file_messages rejecting_messages = {.name = "tags",
                                                              .contents = "the tags",
                                                              .slow = "it will follow",
                                                              .restart_risk = "would differ",
                                                              .lost = "agent: lost: %s, %s",
                                                              .rejected =
                                                                  "; it keeps the old ones"};

static struct loop *loop;
static int log_output;
static struct agent_log *agent_log;
static struct state_file *file;
static char path[128], log_path[128];
static uint32_t committed; /* the query of the last saved change */
static char answers[4096]; /* a "QUERY: ERROR" line per completion */
static unsigned answer_count;

static bool write_latest(void *context, struct buffer *out)
{
    const struct state_change *latest = state_file_changes(file);
    (void)context;
    while (latest && latest->next)
        latest = latest->next;
    return buffer_printf(out, "[%u]", latest ? latest->query : committed);
}

static void on_completed(void *context, struct state_change *change, const char *error)
{
    size_t used = strlen(answers);
    (void)context;
    if (!error)
        committed = change->query;
    if (change->timed_out)
        return;
    snprintf(answers + used, sizeof answers - used, "%u: %s\n", change->query,
             error ? error : "saved");
    answer_count++;
}

static void open_file(const struct state_file_messages *messages)
{
    file = state_file_new(&(struct state_file_config){.loop = loop,
                                                      .log = agent_log,
                                                      .path = path,
                                                      .messages = messages,
                                                      .contents = write_latest,
                                                      .completed = on_completed});
    assert_non_null(file);
}

static int set_up(void **state)
{
    if (make_directory(state) != 0)
        return -1;
    answers[0] = '\0';
    answer_count = committed = 0;
    loop = loop_new();
    snprintf(log_path, sizeof log_path, "%s", write_test_file("log", ""));
    log_output = open(log_path, O_WRONLY | O_APPEND | O_CLOEXEC);
    agent_log = agent_log_new(log_output, LOG_LEVEL_INFO);
    agent_log_stream(agent_log);
    snprintf(path, sizeof path, "%s", write_test_file("kept", "[0]"));
    return 0;
}

static int tear_down(void **state)
{
    agent_log_free(agent_log);
    close(log_output);
    loop_free(loop);
    return remove_directory(state);
}

static void change(uint32_t query, uint64_t timeout)
{
    state_file_change(file,
                      &(struct state_change){.query = query, .deadline = loop_now() + timeout});
}

/* Polls, because a background thread writes the log. */
static void assert_contents(const char *where, const char *expected)
{
    struct buffer text, error;
    buffer_init(&text, 4096);
    buffer_init(&error, 512);
    for (int i = 0; i < 1000 && !strstr(buffer_text(&text), expected); i++) {
        usleep(i > 0 ? 10000 : 0);
        buffer_reset(&text);
        assert_true(file_read(where, &text, &error));
    }
    assert_contains(buffer_text(&text), expected);
    buffer_fini(&text);
    buffer_fini(&error);
}

static void run_until_answered(unsigned count)
{
    uint64_t end = loop_now() + 10 * NANOSECONDS_PER_S;
    while (answer_count < count && loop_now() < end)
        loop_turn(loop, false);
    assert_int_equal(answer_count, count);
}

static void run_until_saved(bool complete)
{
    uint64_t end = loop_now() + 10 * NANOSECONDS_PER_S;
    while (!state_file_problem(file) != complete && loop_now() < end)
        loop_turn(loop, false);
    assert_int_equal(!state_file_problem(file), complete);
}

static void finish(void)
{
    state_file_free(file, loop_now() + PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS);
}

TEST_F(changes_complete_in_order_once_they_are_saved, set_up, tear_down)
{
    open_file(&rejecting_messages);
    change(1, PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS);
    loop_turn(loop, false); /* starts writing the first change */
    change(2, PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS);
    change(3, PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS);
    assert_int_equal(committed, 0);
    run_until_answered(3);
    assert_string_equal(answers, "1: saved\n2: saved\n3: saved\n");
    assert_contents(path, "[3]");
    assert_null(state_file_problem(file));
    finish();
}

TEST_F(a_slow_disk_fails_a_change_at_its_deadline, set_up, tear_down)
{
    char expected[512];
    open_file(&retrying_messages);
    change(7, 0);
    run_until_answered(1);
    snprintf(expected, sizeof expected,
             "7: Failed to write keyring file: write %s: the disk is too slow; it will follow\n",
             path);
    assert_string_equal(answers, expected);
    finish();
    assert_contents(path, "[7]");
}

TEST_F(a_change_that_is_in_effect_is_saved_at_shutdown, set_up, tear_down)
{
    char expected[512];
    open_file(&retrying_messages);
    unlink(path);
    assert_int_equal(mkdir(path, 0700), 0);
    change(7, PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS);
    run_until_answered(1);
    snprintf(expected, sizeof expected,
             "7: Failed to write keyring file: open %s: is a directory\n", path);
    assert_string_equal(answers, expected);
    assert_contains(state_file_problem(file), "is a directory");
    assert_contents(log_path, "agent: The keyring file lacks the latest keys: ");
    committed = 8;
    assert_int_equal(rmdir(path), 0);
    finish();
    assert_contents(path, "[8]");
    assert_contents(log_path, "agent: The keyring file is complete again: ");
}

TEST_F(a_rejected_change_leaves_the_old_contents, set_up, tear_down)
{
    struct rlimit limit, small;
    char expected[512];
    open_file(&rejecting_messages);
    change(1, PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS);
    run_until_answered(1);
    signal(SIGXFSZ, SIG_IGN);
    getrlimit(RLIMIT_FSIZE, &limit);
    small = (struct rlimit){1, limit.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
    change(2, PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS);
    run_until_answered(2);
    run_until_saved(true); /* the old contents are back */
    setrlimit(RLIMIT_FSIZE, &limit);
    signal(SIGXFSZ, SIG_DFL);
    snprintf(expected, sizeof expected,
             "1: saved\n2: Failed to write tags file: write %s: file too large; it keeps the old "
             "ones\n",
             path);
    assert_string_equal(answers, expected);
    assert_int_equal(committed, 1);
    assert_null(state_file_changes(file));
    assert_contents(path, "[1]");
    finish();
}

TEST_F(old_contents_are_restored_once_the_file_is_writable, set_up, tear_down)
{
    open_file(&rejecting_messages);
    unlink(path);
    assert_int_equal(mkdir(path, 0700), 0);
    change(2, PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS);
    run_until_answered(1);
    loop_turn(loop, true);
    run_until_saved(false);
    assert_int_equal(rmdir(path), 0);
    finish();
    assert_contents(path, "[0]");
}
