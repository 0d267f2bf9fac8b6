#include "support.h"

#include "state_file.h"
#include "files.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>

static const struct file_words kept_words = {.name = "keyring",
                                             .latest = "the latest keys",
                                             .slow = "it will follow",
                                             .risk = "could not join",
                                             .lost = "agent: lost: %s, %s"};
static const struct file_words refused_words = {.name = "tags",
                                                .latest = "the tags",
                                                .slow = "it will follow",
                                                .risk = "would differ",
                                                .lost = "agent: lost: %s, %s",
                                                .refused = "; it keeps the old ones"};

static struct loop *loop;
static int log_output;
static struct agent_log *agent_log;
static struct state_file *keeper;
static char path[128], log_path[128];
static uint32_t counts;    /* the last change that was saved */
static char answers[4096]; /* "QUERY: ERROR" a line */
static unsigned answer_count;

static bool write_latest(void *context, struct buffer *out)
{
    const struct file_change *latest = state_file_changes(keeper);
    (void)context;
    while (latest && latest->next)
        latest = latest->next;
    return buffer_printf(out, "[%u]", latest ? latest->query : counts);
}

static void answer(void *context, struct file_change *change, const char *error)
{
    size_t used = strlen(answers);
    (void)context;
    if (!error)
        counts = change->query;
    if (change->answered)
        return;
    snprintf(answers + used, sizeof answers - used, "%u: %s\n", change->query,
             error ? error : "saved");
    answer_count++;
}

static void keep(const struct file_words *words)
{
    keeper = state_file_new(&(struct state_file_config){.loop = loop,
                                                        .log = agent_log,
                                                        .path = path,
                                                        .words = words,
                                                        .contents = write_latest,
                                                        .answer = answer});
    assert_non_null(keeper);
}

static int set_up(void **state)
{
    if (make_directory(state) != 0)
        return -1;
    answers[0] = '\0';
    answer_count = counts = 0;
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

static void change(uint32_t query, uint64_t patience)
{
    state_file_change(keeper,
                      &(struct file_change){.query = query, .answer_by = loop_now() + patience});
}

/* The log is written by a thread of its own. */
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

static void turn_until_answered(unsigned count)
{
    uint64_t end = loop_now() + 10 * NANOSECONDS_PER_S;
    while (answer_count < count && loop_now() < end)
        loop_turn(loop, false);
    assert_int_equal(answer_count, count);
}

static void turn_until_complete(bool complete)
{
    uint64_t end = loop_now() + 10 * NANOSECONDS_PER_S;
    while (!state_file_problem(keeper) != complete && loop_now() < end)
        loop_turn(loop, false);
    assert_int_equal(!state_file_problem(keeper), complete);
}

static void finish(void)
{
    state_file_free(keeper, loop_now() + PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS);
}

TEST_F(changes_are_answered_when_the_file_has_them, set_up, tear_down)
{
    keep(&refused_words);
    change(1, PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS);
    loop_turn(loop, false); /* the first is on its way */
    change(2, PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS);
    change(3, PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS);
    assert_int_equal(counts, 0);
    turn_until_answered(3);
    assert_string_equal(answers, "1: saved\n2: saved\n3: saved\n");
    assert_contents(path, "[3]");
    assert_null(state_file_problem(keeper));
    finish();
}

TEST_F(an_answer_does_not_miss_its_deadline_for_the_disk, set_up, tear_down)
{
    char expected[512];
    keep(&kept_words);
    change(7, 0);
    turn_until_answered(1);
    snprintf(expected, sizeof expected,
             "7: Failed to write keyring file: write %s: the disk is too slow; it will follow\n",
             path);
    assert_string_equal(answers, expected);
    finish();
    assert_contents(path, "[7]");
}

TEST_F(a_change_that_counts_already_is_saved_at_the_end, set_up, tear_down)
{
    char expected[512];
    keep(&kept_words);
    unlink(path);
    assert_int_equal(mkdir(path, 0700), 0);
    change(7, PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS);
    turn_until_answered(1);
    snprintf(expected, sizeof expected,
             "7: Failed to write keyring file: open %s: is a directory\n", path);
    assert_string_equal(answers, expected);
    assert_contains(state_file_problem(keeper), "is a directory");
    assert_contents(log_path, "agent: The keyring file lacks the latest keys: ");
    counts = 8;
    assert_int_equal(rmdir(path), 0);
    finish();
    assert_contents(path, "[8]");
    assert_contents(log_path, "agent: The keyring file is complete again: ");
}

TEST_F(a_refused_change_leaves_the_old_contents, set_up, tear_down)
{
    struct rlimit limit, small;
    char expected[512];
    keep(&refused_words);
    change(1, PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS);
    turn_until_answered(1);
    signal(SIGXFSZ, SIG_IGN);
    getrlimit(RLIMIT_FSIZE, &limit);
    small = (struct rlimit){1, limit.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
    change(2, PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS);
    turn_until_answered(2);
    turn_until_complete(true); /* the file has what counts */
    setrlimit(RLIMIT_FSIZE, &limit);
    signal(SIGXFSZ, SIG_DFL);
    snprintf(expected, sizeof expected,
             "1: saved\n2: Failed to write tags file: write %s: file too large; it keeps the old "
             "ones\n",
             path);
    assert_string_equal(answers, expected);
    assert_int_equal(counts, 1);
    assert_null(state_file_changes(keeper));
    assert_contents(path, "[1]");
    finish();
}

TEST_F(old_contents_that_are_gone_return_when_they_can, set_up, tear_down)
{
    keep(&refused_words);
    unlink(path);
    assert_int_equal(mkdir(path, 0700), 0);
    change(2, PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS);
    turn_until_answered(1);
    loop_turn(loop, true);
    turn_until_complete(false);
    assert_int_equal(rmdir(path), 0);
    finish();
    assert_contents(path, "[0]");
}
