/* The attempts at a handler's run, across instances of the agent that share one record. */
#include "cluster_events.h"
#include "support.h"

#include "handler_event.h"
#include "loop.h"
#include "time_units.h"

static uint32_t record[16];
static size_t record_count, saved_count, synced_count;

static bool has_run(void *context, struct event_id event, uint32_t run)
{
    (void)context, (void)event;
    for (size_t i = 0; i < record_count; i++)
        if (record[i] == run)
            return true;
    return false;
}

static void run_finished(void *context, struct event_id event, uint32_t run)
{
    (void)context, (void)event;
    assert_true(record_count < sizeof record / sizeof *record);
    record[record_count++] = run;
}

static void finished(void *context, struct event_id event, enum event_result result, uint8_t status)
{
    (void)context, (void)event, (void)result, (void)status;
}

static void save(void *context, bool syncs)
{
    (void)context;
    saved_count = record_count;
    if (syncs)
        synced_count = record_count;
}

static int set_up(void **state)
{
    (void)state;
    record_count = saved_count = synced_count = 0;
    return 0;
}

/* Starts an instance that tries the script `tries` times, for an event of this age, and then dies.
 * Returns whether it could. */
static bool attempts(const char *script, int tries, uint64_t age)
{
    struct handler_progress progress = {.callbacks = {NULL, has_run, run_finished, finished, save},
                                        .started_at = loop_now()};
    struct handler_event *event = handler_event_new(USER_EVENT(1, span_text("e"), SPAN_EMPTY));
    bool allowed = true;
    event->age = age;
    handler_progress_track(&progress, event);
    while (tries-- > 0)
        allowed = handler_progress_attempt(event, script) && allowed;
    handler_event_release(event);
    return allowed;
}

TEST_F(each_script_gets_two_attempts_however_often_its_start_is_retried, set_up, NULL)
{
    assert_true(attempts("reboot", 5, 0));
    assert_true(attempts("reboot", 5, 0));
    assert_false(attempts("reboot", 1, 0));
    assert_true(attempts("other", 1, 0));
}

TEST_F(an_attempt_is_saved_first_and_synced_if_its_event_predates_the_agent, set_up, NULL)
{
    assert_true(attempts("live", 1, 0));
    assert_int_equal(saved_count, 1);
    assert_int_equal(synced_count, 0);
    assert_true(attempts("caught up", 1, NANOSECONDS_PER_HOUR));
    assert_int_equal(synced_count, 2);
    assert_true(attempts("undated", 1, EVENT_AGE_UNKNOWN));
    assert_int_equal(synced_count, 3);
}
