/* The work that handlers cause on the event loop grows about linearly with their input. */
#include "basic_block_count.h"
#include "cluster_events.h"
#include "support.h"

#include "handler_environment.h"
#include "handler_queue.h"
#include "loop.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { FULL = HANDLER_QUEUE_EVENTS_MAX, VARIABLE_SIZE = 32 };

static uint64_t cost_of_environment(size_t count)
{
    char **variables = calloc(count + 1, sizeof *variables), **inherited = environ;
    char *text = calloc(count, VARIABLE_SIZE);
    for (size_t i = 0; i < count; i++) {
        variables[i] = text + i * VARIABLE_SIZE;
        snprintf(variables[i], VARIABLE_SIZE, "SERVICE_%05u=x", (unsigned)(i * 7919 % count));
    }
    environ = variables;
    basic_blocks = 0;
    char **made = handler_environment(NULL, "n1", NULL, IGNORED_ERROR);
    environ = inherited;
    assert_true(made && made[count - 1] && !made[count]);
    free(made);
    free(text);
    free(variables);
    return basic_blocks;
}

TEST(ten_times_the_variables_cost_about_ten_times_as_much)
{
    uint64_t small = cost_of_environment(1000);
    assert_in_range(cost_of_environment(10000), 5 * small, 15 * small);
}

static struct handler_queue *queue_for_all_events(void)
{
    struct handler_queue *queue = handler_queue_new();
    char script[] = "true", *scripts[] = {script};
    assert_true(handler_queue_set(queue, &(struct text_list){scripts, 1}, IGNORED_ERROR));
    return queue;
}

typedef struct handler_event *event_maker(uint64_t now);

static struct handler_event *user_event(uint64_t now)
{
    return handler_event_new(USER_EVENT(now, span_text("e"), SPAN_EMPTY));
}

static struct handler_event *lasting_query(uint64_t now)
{
    return handler_event_new(QUERY_EVENT(1, now, UINT64_MAX, span_text("q"), SPAN_EMPTY));
}

/* One of these expires each time that the full queue receives another. */
static struct handler_event *expiring_query(uint64_t now)
{
    return handler_event_new(QUERY_EVENT(1, now, now + FULL, span_text("q"), SPAN_EMPTY));
}

/* User events keep the queue full while a new member joins at every other step. */
static struct handler_event *join_or_user_event(uint64_t now)
{
    if (now % 2)
        return user_event(now);
    struct handler_event *event = handler_event_empty(MEMBER_EVENT_JOIN);
    buffer_printf(&event->input, "node-%u\t10.0.0.1\t\t\n", (unsigned)now);
    return event;
}

/* Pushes FULL events, one per time step, and returns the work that took. */
static uint64_t cost_of_pushes(struct handler_queue *queue, event_maker *make, uint64_t *now)
{
    basic_blocks = 0;
    for (size_t i = 0; i < FULL; i++, ++*now)
        handler_queue_push(queue, make(*now), *now);
    return basic_blocks;
}

TEST(a_push_costs_about_the_same_when_the_queue_is_full)
{
    event_maker *const makers[] = {user_event, lasting_query, expiring_query};
    for (size_t i = 0; i < sizeof makers / sizeof *makers; i++) {
        struct handler_queue *queue = queue_for_all_events();
        uint64_t now = 0, filling = cost_of_pushes(queue, makers[i], &now);
        assert_in_range(cost_of_pushes(queue, makers[i], &now), filling, 4 * filling);
        assert_int_equal(handler_queue_waiting(queue), FULL);
        handler_queue_free(queue);
    }
}

TEST(merging_in_a_full_queue_does_not_slow_down_as_members_accumulate)
{
    struct handler_queue *queue = queue_for_all_events();
    uint64_t now = 0, costs[8];
    for (size_t i = 0; i < 8; i++)
        costs[i] = cost_of_pushes(queue, join_or_user_event, &now);
    assert_true(handler_queue_counts(queue).coalesced > 0);
    assert_in_range(costs[7], 1, 2 * costs[2]);
    handler_queue_free(queue);
}

static void count_run(void *context)
{
    ++*(size_t *)context;
}

static uint64_t cost_of_deferring(size_t count)
{
    struct loop *loop = loop_new();
    struct loop_task *tasks = calloc(count, sizeof *tasks);
    size_t runs = 0;
    basic_blocks = 0;
    for (size_t i = 0; i < count; i++) {
        loop_task_init(&tasks[i], loop, count_run, &runs);
        loop_defer(&tasks[i]);
    }
    loop_turn(loop, false);
    assert_int_equal(runs, count);
    free(tasks);
    loop_free(loop);
    return basic_blocks;
}

/* An event that is streamed to many RPC clients queues one task for each of them. */
TEST(ten_times_the_deferred_tasks_cost_ten_times_as_much)
{
    uint64_t small = cost_of_deferring(200);
    assert_in_range(cost_of_deferring(2000), 5 * small, 11 * small);
}
