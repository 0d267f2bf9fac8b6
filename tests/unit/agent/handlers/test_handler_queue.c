/* Which handler gets which event, and what a full queue gives up. */
#include "cluster_events.h"
#include "support.h"

#include "handler_queue.h"

#include <stdio.h>

static struct handler_queue *queue;
static struct buffer error, ran;

static int set_up(void **state)
{
    (void)state;
    queue = handler_queue_new();
    buffer_init(&error, 1024);
    buffer_init(&ran, 1024 * 1024);
    return queue ? 0 : -1;
}

static int tear_down(void **state)
{
    (void)state;
    handler_queue_free(queue);
    buffer_fini(&error);
    buffer_fini(&ran);
    return 0;
}

#define SET(...) set((const char *[]){__VA_ARGS__, NULL})

static void set(const char **texts)
{
    struct text_list list = {.values = (char **)texts};
    while (texts[list.count])
        list.count++;
    assert_true(handler_queue_set(queue, &list, &error));
}

static void user(const char *name)
{
    handler_queue_push(queue, handler_event_new(USER_EVENT(1, span_text(name), SPAN_EMPTY)), 0);
}

static void query(const char *name, uint64_t deadline)
{
    handler_queue_push(
        queue, handler_event_new(QUERY_EVENT(1, 1, deadline, span_text(name), SPAN_EMPTY)), 0);
}

/* One member, with a line as handlers get it. */
static void change(enum member_event_type type, const char *name, const char *rest)
{
    struct handler_event *event = handler_event_empty(type);
    buffer_printf(&event->input, "%s\t%s\n", name, rest);
    handler_queue_push(queue, event, 0);
}

static void describe(const struct handler_run *run)
{
    struct handler_event *event = run->event;
    buffer_printf(&ran, "%s:%s", run->script, handler_event_type_name(event));
    if (event->key.subject == EVENT_MEMBER) {
        buffer_append_u8(&ran, '(');
        for (size_t i = 0; i < event->input.size; i++)
            buffer_append_u8(&ran, event->input.data[i] == '\t'   ? ' '
                                   : event->input.data[i] == '\n' ? ';'
                                                                  : event->input.data[i]);
        buffer_append_u8(&ran, ')');
    } else {
        buffer_printf(&ran, "-%s", buffer_text(&event->name));
    }
    buffer_append_u8(&ran, ' ');
}

/* Starts the next one and describes it; NULL when none may start. */
static struct handler *begin(uint64_t now)
{
    struct handler_run run;
    if (!handler_queue_next(queue, now, &run))
        return NULL;
    describe(&run);
    handler_event_release(run.event);
    return run.handler;
}

static const char *run_all(void)
{
    struct handler *handler;
    buffer_reset(&ran);
    while ((handler = begin(0)))
        handler_queue_finished(queue, handler);
    assert_true(handler_queue_empty(queue));
    return buffer_text(&ran);
}

TEST_F(events_run_in_order_and_each_through_the_list, set_up, tear_down)
{
    SET("user=A", "query=B", "*=C");
    user("1");
    query("2", 10);
    user("3");
    assert_string_equal(run_all(), "A:user-1 C:user-1 B:query-2 C:query-2 A:user-3 C:user-3 ");
}

TEST_F(a_filter_that_matches_again_runs_the_script_again, set_up, tear_down)
{
    SET("*,user:x=A", "user=B");
    user("x");
    user("y");
    assert_string_equal(run_all(), "A:user-x A:user-x B:user-x A:user-y B:user-y ");
}

TEST_F(a_handler_never_runs_twice_at_once, set_up, tear_down)
{
    SET("user=A", "user=B");
    user("1");
    user("2");
    struct handler *a = begin(0), *b = begin(0);
    assert_true(a && b && a != b);
    assert_null(begin(0));
    handler_queue_finished(queue, b);
    assert_ptr_equal(begin(0), b); /* though A is still at the first event */
    assert_string_equal(buffer_text(&ran), "A:user-1 B:user-1 B:user-2 ");
    handler_queue_finished(queue, b);
    handler_queue_finished(queue, a);
    assert_string_equal(run_all(), "A:user-2 ");
}

TEST_F(a_query_past_its_deadline_is_not_run, set_up, tear_down)
{
    SET("query=A");
    query("late", 10);
    query("in-time", 11);
    assert_non_null(begin(10));
    assert_string_equal(buffer_text(&ran), "A:query-in-time ");
    assert_int_equal(handler_queue_counts(queue).late_queries, 1);
}

static void fill_with_users(size_t count)
{
    for (size_t i = 0; i < count; i++) {
        char name[24];
        snprintf(name, sizeof(name), "%zu", i);
        user(name);
    }
}

TEST_F(a_full_queue_drops_the_oldest_user_events, set_up, tear_down)
{
    SET("*=A");
    fill_with_users(HANDLER_QUEUE_EVENTS_MAX + 2);
    assert_int_equal(handler_queue_waiting(queue), HANDLER_QUEUE_EVENTS_MAX);
    assert_int_equal(handler_queue_counts(queue).dropped_user_events, 2);
    assert_starts_with(run_all(), "A:user-2 A:user-3 ");
}

TEST_F(bytes_fill_a_queue_too, set_up, tear_down)
{
    static char payload[1024 * 1024];
    SET("*=A");
    for (size_t i = 0; i < 20; i++)
        handler_queue_push(
            queue,
            handler_event_new(USER_EVENT(1, span_text("big"), span_make(payload, sizeof(payload)))),
            0);
    assert_true(handler_queue_waiting(queue) < 17);
    assert_int_equal(handler_queue_counts(queue).dropped_user_events,
                     20 - handler_queue_waiting(queue));
}

TEST_F(late_queries_go_before_user_events_and_those_before_other_queries, set_up, tear_down)
{
    SET("*=A");
    query("late", 5);
    query("open", 100);
    fill_with_users(HANDLER_QUEUE_EVENTS_MAX - 2);
    handler_queue_push(queue, handler_event_new(USER_EVENT(1, span_text("last"), SPAN_EMPTY)), 7);
    assert_int_equal(handler_queue_counts(queue).late_queries, 1);
    assert_int_equal(handler_queue_counts(queue).dropped_user_events, 0);
    user("more");
    assert_int_equal(handler_queue_counts(queue).dropped_user_events, 1);
    assert_int_equal(handler_queue_counts(queue).dropped_queries, 0);
    assert_starts_with(run_all(), "A:query-open A:user-1 ");
}

TEST_F(a_queue_of_open_queries_drops_the_oldest, set_up, tear_down)
{
    SET("*=A");
    for (size_t i = 0; i <= HANDLER_QUEUE_EVENTS_MAX; i++)
        query(i == 0 ? "first" : i == 1 ? "second" : "later", 100);
    assert_int_equal(handler_queue_counts(queue).dropped_queries, 1);
    assert_starts_with(run_all(), "A:query-second ");
}

TEST_F(a_full_queue_keeps_the_latest_change_of_every_member, set_up, tear_down)
{
    SET("*=A");
    for (int i = 0; i < FOLDED_EVENTS_MAX; i++)
        change(MEMBER_EVENT_JOIN, "a", "1");
    change(MEMBER_EVENT_JOIN, "b", "1");
    change(MEMBER_EVENT_FAILED, "a", "2");
    change(MEMBER_EVENT_UPDATE, "b", "2"); /* whoever joined and was updated has joined */
    change(MEMBER_EVENT_UPDATE, "c", "1");
    change(MEMBER_EVENT_LEAVE, "d", "1");
    change(MEMBER_EVENT_REAP, "d", "2");
    fill_with_users(HANDLER_QUEUE_EVENTS_MAX);
    const char *text = run_all();
    assert_null(strstr(text, "(a 1;)"));
    assert_contains(text, "A:member-join(b 2;) ");
    assert_contains(text, "A:member-failed(a 2;) ");
    assert_contains(text, "A:member-update(c 1;) ");
    assert_contains(text, "A:member-reap(d 2;) ");
    assert_null(strstr(text, "member-leave"));
}

TEST_F(members_whose_names_begin_alike_are_told_apart, set_up, tear_down)
{
    SET("*=A");
    for (int i = 0; i < 3; i++) {
        change(MEMBER_EVENT_JOIN, "a", "1");
        change(MEMBER_EVENT_JOIN, "ab", "1");
        change(MEMBER_EVENT_FAILED, "a", "2");
        change(MEMBER_EVENT_FAILED, "ab", "2");
    }
    fill_with_users(HANDLER_QUEUE_EVENTS_MAX);
    const char *text = run_all();
    assert_contains(text, "A:member-failed(a 2;ab 2;) ");
    assert_null(strstr(text, "member-join"));
}

TEST_F(a_queue_that_holds_few_changes_folds_none, set_up, tear_down)
{
    SET("*=A");
    for (int i = 0; i < 20; i++)
        change(MEMBER_EVENT_JOIN, "a", "1");
    run_all();
    change(MEMBER_EVENT_JOIN, "a", "1");
    fill_with_users(HANDLER_QUEUE_EVENTS_MAX + 1);
    assert_int_equal(handler_queue_counts(queue).coalesced, 0);
}

TEST_F(a_storm_of_changes_loses_no_member, set_up, tear_down)
{
    enum { MEMBERS = 3 * HANDLER_QUEUE_EVENTS_MAX };
    SET("member-join=A");
    for (size_t i = 0; i < MEMBERS; i++) {
        char name[16];
        snprintf(name, sizeof(name), "m%zu", i);
        change(MEMBER_EVENT_JOIN, name, "x");
    }
    assert_true(handler_queue_waiting(queue) <= HANDLER_QUEUE_EVENTS_MAX);
    const char *text = run_all();
    size_t members = 0;
    for (const char *p = text; *p; p++)
        members += *p == ';';
    assert_int_equal(members, MEMBERS);
    assert_true(handler_queue_counts(queue).coalesced > 0);
}

TEST_F(a_slow_handler_loses_only_its_own_events, set_up, tear_down)
{
    SET("user=A", "user=B");
    user("0");
    struct handler *a = begin(0);
    for (size_t i = 0; i < HANDLER_QUEUE_EVENTS_MAX + 5; i++) {
        user("x");
        struct handler *b = begin(0);
        assert_true(b && b != a);
        handler_queue_finished(queue, b);
    }
    assert_int_equal(handler_queue_waiting(queue), HANDLER_QUEUE_EVENTS_MAX + 1);
    assert_int_equal(handler_queue_counts(queue).dropped_user_events, 5);
    handler_queue_finished(queue, a);
}

TEST_F(new_handlers_get_what_no_handler_has_got, set_up, tear_down)
{
    SET("user=old", "user=older");
    user("1");
    user("2");
    struct handler *running = begin(0);
    SET("user=new", "query=other");
    handler_queue_finished(queue, running);
    /* The first event is under way, and goes to the end of its old list. */
    assert_string_equal(buffer_text(&ran), "old:user-1 ");
    assert_string_equal(run_all(), "older:user-1 new:user-2 ");
}

TEST_F(only_handlers_of_the_present_list_want_events, set_up, tear_down)
{
    const struct event_key event = {.subject = EVENT_USER}, query = {.subject = EVENT_QUERY};
    SET("user=old");
    user("1");
    struct handler *running = begin(0);
    SET("query=new");
    assert_int_equal(handler_queue_interest(queue, &event), INTEREST_NONE);
    assert_int_not_equal(handler_queue_interest(queue, &query), INTEREST_NONE);
    handler_queue_finished(queue, running);
}

TEST_F(a_handler_that_stays_does_not_run_beside_itself, set_up, tear_down)
{
    SET("user=same");
    user("1");
    struct handler *running = begin(0);
    SET("user=same", "user=new");
    user("2");
    struct handler *other = begin(0);
    assert_non_null(other);
    assert_null(begin(0));
    handler_queue_finished(queue, running);
    handler_queue_finished(queue, other);
    assert_string_equal(buffer_text(&ran), "same:user-1 new:user-2 ");
    assert_string_equal(run_all(), "same:user-2 ");
}

TEST_F(folded_changes_are_told_once_after_a_reload, set_up, tear_down)
{
    SET("*=A", "*=B");
    for (int i = 0; i < 20; i++)
        change(MEMBER_EVENT_JOIN, "a", "1");
    fill_with_users(HANDLER_QUEUE_EVENTS_MAX);
    SET("member-join=C");
    assert_string_equal(run_all(), "C:member-join(a 1;) ");
}

TEST_F(changes_that_a_handler_has_had_do_not_come_again_after_a_reload, set_up, tear_down)
{
    struct handler *stuck = NULL, *handler;
    SET("member-failed=alert", "*=hangs");
    for (int i = 0; i < 20; i++) {
        char name[16];
        snprintf(name, sizeof(name), "web-%d", i);
        change(MEMBER_EVENT_FAILED, name, "x");
        while ((handler = begin(0)))
            if (!stuck && strstr(buffer_text(&ran), "hangs:"))
                stuck = handler;
            else
                handler_queue_finished(queue, handler);
    }
    change(MEMBER_EVENT_FAILED, "last", "x"); /* no handler has it yet */
    fill_with_users(HANDLER_QUEUE_EVENTS_MAX);
    assert_true(handler_queue_counts(queue).coalesced > 0);
    SET("member-failed=alert", "member-failed=repaired");
    buffer_reset(&ran);
    while ((handler = begin(0)))
        handler_queue_finished(queue, handler);
    assert_string_equal(buffer_text(&ran),
                        "alert:member-failed(last x;) repaired:member-failed(last x;) ");
    handler_queue_finished(queue, stuck);
}

TEST_F(a_reload_folds_nothing_where_there_is_room, set_up, tear_down)
{
    SET("*=A");
    for (int i = 0; i < 20; i++)
        change(MEMBER_EVENT_JOIN, "a", "1");
    fill_with_users(HANDLER_QUEUE_EVENTS_MAX);
    run_all();
    assert_true(handler_queue_counts(queue).coalesced > 0);
    change(MEMBER_EVENT_FAILED, "a", "1");
    change(MEMBER_EVENT_JOIN, "a", "1");
    SET("*=A");
    assert_string_equal(run_all(), "A:member-failed(a 1;) A:member-join(a 1;) ");
}

TEST_F(handlers_that_can_not_be_read_change_nothing, set_up, tear_down)
{
    const char *texts[] = {"user=new", "bogus=x"};
    struct text_list list = {(char **)texts, 2};
    SET("user=A");
    user("1");
    assert_false(handler_queue_set(queue, &list, &error));
    assert_starts_with(buffer_text(&error), "Event 'bogus' invoking 'x'");
    assert_string_equal(run_all(), "A:user-1 ");
}

TEST_F(an_event_for_which_memory_was_out_is_counted, set_up, tear_down)
{
    SET("user=A");
    handler_queue_push(queue, NULL, 0);
    assert_int_equal(handler_queue_counts(queue).lost, 1);
}
