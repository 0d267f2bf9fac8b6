/* From an event to log lines and answers. */
#include "cluster_events.h"
#include "later_clock.h"
#include "support.h"

#include "event_handlers.h"
#include "metrics.h"
#include "msgpack.h"
#include "time_units.h"

#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#define PATIENCE_NS UINT64_C(20000000000)

static struct loop *loop;
static struct reaper *reaper;
static struct agent_log *log_;
static struct agent_metrics metrics;
static struct event_handlers *handlers;
static struct log_subscriber subscriber;
static struct buffer lines, answers, statuses, error;
static struct text_map tags;
static bool idle;
static int log_output;

static void on_line(void *context, enum log_level level, struct span text)
{
    (void)context;
    (void)level;
    buffer_append_span(&lines, span_from(text, strlen("2026/11/22 13:44:42 ")));
    buffer_append_u8(&lines, '\n');
}

static bool respond(void *context, uint32_t query, struct span payload, struct buffer *reason)
{
    (void)context;
    if (answers.size > 0) {
        buffer_append_text(reason, "response already sent");
        return false;
    }
    return buffer_printf(&answers, "%u: %.*s", query, SPAN_PRINT(payload));
}

static void report_status(void *context, uint32_t query, uint8_t status, struct span output)
{
    (void)context;
    buffer_printf(&statuses, "%u: %u %.*s\n", query, status, SPAN_PRINT(output));
}

static int set_up_with(uint64_t hang_after)
{
    clock_offset_s = 0;
    signal(SIGPIPE, SIG_IGN);
    clock_stands_at = 0;
    int ends[2];
    if (pipe(ends) != 0)
        return -1;
    close(ends[0]);
    log_output = ends[1];
    loop = loop_new();
    reaper = reaper_new(loop, false);
    log_ =
        agent_log_new(log_output, LOG_LEVEL_INFO); /* it holds its lines back, and streams none */
    subscriber = (struct log_subscriber){.line = on_line};
    agent_log_subscribe(log_, &subscriber);
    struct event_handlers_config config = {.loop = loop,
                                           .reaper = reaper,
                                           .log = log_,
                                           .self_name = "n1",
                                           .tags = &tags,
                                           .respond = respond,
                                           .report_status = report_status,
                                           .metrics = &metrics,
                                           .hang_after = hang_after};
    handlers = event_handlers_new(&config);
    buffer_init(&lines, 1024 * 1024);
    buffer_init(&answers, 1024);
    buffer_init(&statuses, 1024);
    buffer_init(&error, 1024);
    idle = false;
    return handlers ? 0 : -1;
}

static int set_up(void **state)
{
    (void)state;
    return set_up_with(0);
}

static int set_up_impatient(void **state)
{
    (void)state;
    return set_up_with(100000000);
}

static int tear_down(void **state)
{
    (void)state;
    event_handlers_free(handlers);
    agent_metrics_fini(&metrics);
    agent_log_unsubscribe(log_, &subscriber);
    agent_log_free(log_);
    reaper_free(reaper);
    loop_free(loop);
    buffer_fini(&lines);
    buffer_fini(&answers);
    buffer_fini(&statuses);
    buffer_fini(&error);
    close(log_output);
    return 0;
}

static void set(const char **texts, int64_t concurrency)
{
    struct text_list list = {.values = (char **)texts};
    while (texts[list.count])
        list.count++;
    struct event_handlers_settings settings = {&list, concurrency, 0, NULL, false};
    assert_true(event_handlers_set(handlers, &settings, &error));
}

#define SET(...) set((const char *[]){__VA_ARGS__, NULL}, 1)

static void on_idle(void *context)
{
    (void)context;
    idle = true;
}

static void nothing(void *context)
{
    (void)context;
}

static void wait_until_idle(void)
{
    struct loop_timer guard;
    uint64_t end = loop_now() + PATIENCE_NS;
    idle = false;
    event_handlers_finish(handlers, 0, on_idle, NULL);
    assert_true(loop_timer_init(&guard, loop, nothing, NULL));
    loop_timer_set(&guard, end);
    while (!idle && loop_now() < end)
        loop_turn(loop, true);
    loop_timer_fini(&guard);
    assert_true(idle);
}

static void user(const char *name)
{
    event_handlers_enqueue(handlers, USER_EVENT(1, span_text(name), SPAN_EMPTY));
}

static size_t count(const char *part)
{
    size_t found = 0;
    for (const char *p = buffer_text(&lines); (p = strstr(p, part)); p++)
        found++;
    return found;
}

TEST_F(output_and_endings_are_logged, set_up, tear_down)
{
    clock_stop(); /* so that no script is logged as slow */
    SET("user=echo hi", "user=exit 3", "user=printf 'a\\nb\\n'", "query=echo no");
    user("x");
    wait_until_idle();
    assert_string_equal(buffer_text(&lines),
                        "[DEBUG] agent: Event 'user' script output: hi\n"
                        "[DEBUG] agent: Event 'user' script output: \n"
                        "[ERR] agent: Error invoking script 'exit 3': exit status 3\n"
                        "[DEBUG] agent: Event 'user' script output: a\\nb\n");
}

TEST_F(output_that_was_cut_is_told_and_so_is_input_that_nobody_read, set_up, tear_down)
{
    static char payload[300 * 1024];
    clock_stop();
    SET("user=exec 0<&-; head -c 10000 /dev/zero");
    event_handlers_enqueue(handlers,
                           USER_EVENT(1, span_text("x"), span_make(payload, sizeof(payload))));
    wait_until_idle();
    assert_starts_with(buffer_text(&lines),
                       "[ERR] Error writing payload: write |1: broken pipe\n"
                       "[WARN] agent: Script 'exec 0<&-; head -c 10000 /dev/zero' generated 10000 "
                       "bytes of output, truncated to 8192\n"
                       "[DEBUG] agent: Event 'user' script output: ");
}

TEST_F(the_first_output_with_status_0_answers_a_query, set_up, tear_down)
{
    SET("query=echo bad; exit 1", "query=true", "query=printf 'an\\nswer\\n'", "query=echo late");
    event_handlers_enqueue(handlers, QUERY_EVENT(7, 1, UINT64_MAX, span_text("q"), SPAN_EMPTY));
    assert_int_equal(event_handlers_running(handlers), 0); /* never from inside the call */
    wait_until_idle();
    assert_string_equal(buffer_text(&answers), "7: an\nswer\n");
    assert_contains(buffer_text(&lines),
                    "[WARN] agent: Failed to respond to query 'query: q': response already sent\n");
}

/* Once, when the last has ended: until then, a later one may still answer. */
TEST_F(the_first_failure_of_all_handlers_is_the_status_for_a_query, set_up, tear_down)
{
    SET("query:silent=true", "query:failed=true", "query:failed=echo first; exit 3",
        "query:failed=echo second; exit 4", "query:killed=kill -KILL $$", "query:killed=true");
    event_handlers_enqueue(handlers,
                           QUERY_EVENT(1, 1, UINT64_MAX, span_text("silent"), SPAN_EMPTY));
    event_handlers_enqueue(handlers,
                           QUERY_EVENT(2, 1, UINT64_MAX, span_text("failed"), SPAN_EMPTY));
    event_handlers_enqueue(handlers,
                           QUERY_EVENT(3, 1, UINT64_MAX, span_text("killed"), SPAN_EMPTY));
    wait_until_idle();
    assert_string_equal(buffer_text(&answers), "");
    assert_string_equal(buffer_text(&statuses), "1: 0 \n2: 3 first\n\n3: 137 \n");
}

TEST_F(what_is_dropped_is_told_in_few_lines, set_up, tear_down)
{
    SET("user=true");
    for (int i = 0; i < 4096 + 100; i++)
        user("x");
    loop_turn(loop, false);
    for (int i = 0; i < 100; i++)
        user("x");
    loop_turn(loop, false);
    assert_int_equal(count("too slow"), 1);
    assert_contains(buffer_text(&lines),
                    "[WARN] agent: Event handlers are too slow: dropped the oldest 100 user events "
                    "and 0 queries (100 in all); at most 4096 events wait for a handler\n");
    for (int i = 0; i < 3; i++) {
        clock_offset_s += 10;
        loop_turn(loop, false);
        assert_int_equal(count("too slow"), 2); /* the others, once */
    }
}

/* The number of the script's process, which it writes first. */
static pid_t start_script(const char *name, const char *file)
{
    long number = 0;
    uint64_t end = loop_now() + PATIENCE_NS;
    user(name);
    while (number == 0 && loop_now() < end) {
        loop_turn(loop, false);
        FILE *written = fopen(file, "r");
        if (written && fscanf(written, "%ld\n", &number) != 1)
            number = 0;
        if (written)
            fclose(written);
    }
    assert_true(number > 0);
    return (pid_t)number;
}

TEST_F(a_script_that_hangs_is_named_again_and_again_while_others_wait, set_up_impatient, tear_down)
{
    char file[] = "/tmp/cserf-hang-XXXXXX", script[128];
    close(mkstemp(file));
    snprintf(script, sizeof(script), "user:hang=echo $$ > %s; sleep 600", file);
    SET(script, "user=true");
    pid_t pid = start_script("hang", file);
    unlink(file);
    char advice[128];
    snprintf(advice, sizeof advice,
             "and is blocking others (1 so far); stop it with `kill -- -%d`, and set", (int)pid);
    while (count(advice) < 2)
        loop_turn(loop, true);
    assert_int_equal(event_handlers_blocked(handlers), 1);
    assert_int_equal(kill(-pid, SIGKILL), 0);
    wait_until_idle();
    assert_int_equal(event_handlers_blocked(handlers), 0);
}

static void wait_for_hang_lines(size_t wanted)
{
    uint64_t end = loop_now() + PATIENCE_NS;
    while (count("and is blocking others") < wanted && loop_now() < end)
        loop_turn(loop, false);
    assert_int_equal(count("and is blocking others"), wanted);
}

TEST_F(a_script_is_named_when_it_has_hung_for_a_minute_whatever_hung_before, set_up, tear_down)
{
    char file[] = "/tmp/cserf-hang-XXXXXX", script[128];
    close(mkstemp(file));
    snprintf(script, sizeof(script), "user:hang=echo $$ > %s; sleep 600", file);
    SET(script, "user=true");
    pid_t pid = start_script("hang", file);
    for (int minutes = 1, line = 1; line <= 3; minutes *= 2, line++) {
        clock_offset_s += 60 * minutes;
        wait_for_hang_lines((size_t)line);
    }
    unlink(file);
    assert_int_equal(kill(-pid, SIGKILL), 0);
    pid = start_script("hang", file);
    unlink(file);
    clock_offset_s += 60;
    wait_for_hang_lines(4);
    assert_int_equal(kill(-pid, SIGKILL), 0);
}

TEST_F(a_long_script_that_holds_up_nothing_is_not_named, set_up_impatient, tear_down)
{
    SET("user=sleep 0.5");
    user("first");
    wait_until_idle();
    assert_int_equal(count("has been running for"), 0);
}

TEST_F(the_end_comes_though_there_is_nothing_to_wait_for, set_up, tear_down)
{
    SET("user=true");
    for (int i = 0; i < 3; i++)
        loop_turn(loop, false);
    wait_until_idle();
}

TEST_F(info_shows_the_last_script_of_each_filter, set_up, tear_down)
{
    struct buffer out;
    buffer_init(&out, 1024);
    SET("user,query:q=a", "user=b", "user:x,user:x=c");
    event_handlers_describe(handlers, &out);
    struct msgpack_reader reader = msgpack_reader_of(buffer_span(&out));
    static const char *const wanted[] = {"query:q", "a", "user:", "b", "user:x", "c"};
    uint32_t count;
    assert_int_equal(msgpack_read_map(&reader, &count), MSGPACK_OK);
    assert_int_equal(count, 3);
    for (size_t i = 0; i < 6; i++) {
        struct span text;
        assert_int_equal(msgpack_read_bytes(&reader, &text), MSGPACK_OK);
        assert_true(span_equal_text(text, wanted[i]));
    }
    assert_int_equal(msgpack_rest(&reader).size, 0);
    buffer_fini(&out);
}

TEST_F(as_many_handlers_run_as_may_run, set_up, tear_down)
{
    const char *texts[] = {"user=cat /proc/sys/kernel/ostype; sleep 3", "user=sleep 3",
                           "user=sleep 3", NULL};
    set(texts, 2);
    user("x");
    user("y");
    for (int i = 0; i < 20; i++)
        loop_turn(loop, false);
    assert_int_equal(event_handlers_running(handlers), 2);
}

TEST_F(one_handler_runs_where_no_number_is_set, set_up, tear_down)
{
    const char *texts[] = {"user=sleep 3", "user=sleep 3", NULL};
    set(texts, 0);
    user("x");
    for (int i = 0; i < 20; i++)
        loop_turn(loop, false);
    assert_int_equal(event_handlers_running(handlers), 1);
}

/* They come while the process can open no descriptor. */
static void users_without_room(const char *const *names, int count)
{
    struct rlimit limit, none;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    none = (struct rlimit){3, limit.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
    for (int i = 0; i < count; i++)
        user(names[i]);
    for (int i = 0; i < 10; i++)
        loop_turn(loop, false);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
}

TEST_F(what_could_not_be_started_for_want_of_descriptors_is_for_the_new_handlers, set_up, tear_down)
{
    SET("user=echo old");
    users_without_room((const char *[]){"x"}, 1);
    SET("user=echo new");
    wait_until_idle();
    assert_int_equal(count("script output: old"), 0);
    assert_int_equal(count("script output: new"), 1);
}

TEST_F(what_could_not_be_started_for_want_of_descriptors_runs_when_there_are_some, set_up,
       tear_down)
{
    SET("user=echo $SERF_USER_EVENT");
    clock_stop();
    users_without_room((const char *[]){"first", "second", "third"}, 3);
    clock_stands_at += NANOSECONDS_PER_S;
    wait_until_idle();
    assert_string_equal(
        buffer_text(&lines),
        "[ERR] agent: Cannot start scripts: too many open files; retrying 'echo $SERF_USER_EVENT' "
        "every second\n[DEBUG] agent: Event 'user' script output: first\n[DEBUG] agent: Event "
        "'user' script output: second\n[DEBUG] agent: Event 'user' script output: third\n");
}

static size_t waiting_later(uint64_t nanoseconds)
{
    clock_stands_at += nanoseconds;
    for (int i = 0; i < 10; i++)
        loop_turn(loop, false);
    return event_handlers_waiting(handlers);
}

TEST_F(each_shortage_is_told_and_tried_again_after_a_second, set_up, tear_down)
{
    SET("user=echo ran");
    for (unsigned shortage = 1; shortage <= 2; shortage++) {
        clock_stop();
        users_without_room((const char *[]){"x"}, 1);
        assert_int_equal(count("Cannot start scripts"), shortage);
        assert_int_equal(waiting_later(999999999), 1);
        assert_int_equal(waiting_later(1), 0);
        clock_go_on();
        uint64_t end = loop_now() + PATIENCE_NS;
        while (count("script output: ran") < shortage && loop_now() < end)
            loop_turn(loop, true);
        assert_int_equal(count("script output: ran"), shortage);
    }
}

TEST_F(a_script_that_can_not_be_started_does_not_stop_the_next, set_up, tear_down)
{
    SET("user=true", "*=echo next");
    event_handlers_enqueue(handlers, USER_EVENT(1, span_make("a\0b", 3), SPAN_EMPTY));
    SET("user=true", "*=echo next");
    event_handlers_enqueue(handlers, MEMBERS_EVENT(MEMBER_EVENT_JOIN, NULL, 0));
    wait_until_idle();
    assert_int_equal(count("[ERR] agent: Error invoking script 'true': exec: environment variable "
                           "contains NUL\n"),
                     1);
    assert_int_equal(count("Event 'member-join' script output: next"), 1);
}

TEST_F(a_query_learns_that_its_script_can_not_be_started, set_up, tear_down)
{
    SET("query=true", "query=true");
    event_handlers_enqueue(handlers,
                           QUERY_EVENT(1, 1, UINT64_MAX, span_make("a\0b", 3), SPAN_EMPTY));
    wait_until_idle();
    assert_string_equal(buffer_text(&statuses), "1: 127 exec: environment variable contains NUL\n");
}

TEST_F(a_script_that_asked_for_the_end_is_not_waited_for_and_the_others_are, set_up, tear_down)
{
    char file[] = "/tmp/cserf-asker-XXXXXX", script[128];
    close(mkstemp(file));
    snprintf(script, sizeof(script), "user:restart=echo $$ > %s; sleep 600", file);
    SET(script, "user:other=echo ran");
    pid_t asker = start_script("restart", file);
    unlink(file);
    user("other");
    user("restart");
    assert_false(event_handlers_shutdown_requested(handlers, getpid()));
    assert_false(event_handlers_shutdown_requested(handlers, INT32_MAX)); /* is gone */
    assert_true(event_handlers_shutdown_requested(handlers, asker));
    wait_until_idle();
    assert_int_equal(count("Event 'user' script output: ran"), 1);
    assert_int_equal(count("[INFO] agent: Script 'echo $$"), 1);
    event_handlers_abandon_pending(handlers, NULL, NULL);
    assert_int_equal(count("[WARN] agent: 1 event that was queued for a handler was lost\n"), 1);
    assert_int_equal(kill(-asker, SIGKILL), 0);
}

TEST_F(without_a_leave_only_scripts_that_began_since_are_waited_for, set_up, tear_down)
{
    char file[] = "/tmp/cserf-old-XXXXXX", script[128];
    close(mkstemp(file));
    snprintf(script, sizeof(script), "user:hang=echo $$ > %s; sleep 600", file);
    SET(script, "user:late=sleep 0.2; echo ran");
    pid_t old = start_script("hang", file);
    unlink(file);
    user("late");
    idle = false;
    event_handlers_finish(handlers, loop_now(), on_idle, NULL);
    while (!idle)
        loop_turn(loop, true);
    assert_int_equal(count("Event 'user' script output: ran"), 1);
    assert_int_equal(kill(-old, SIGKILL), 0);
}
