/* Tests the record of unfinished user events on its own. */
#include "unit_test.h"

#include "event_progress.h"
#include "snapshot.h"

static const struct siphash_key key = {1, 2};
static const struct event_id first = {1, 10}, concurrent = {1, 11}, second = {2, 10};

static struct event_progress progress;

static int set_up(void **state)
{
    (void)state;
    event_progress_init(&progress, &key);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    event_progress_fini(&progress);
    return 0;
}

/* Replaces the record with what the next instance reads from its snapshot. */
static void restart(void)
{
    BUFFER(file, 4096);
    struct snapshot snapshot;
    event_progress_write(&progress, &file);
    event_progress_fini(&progress);
    event_progress_init(&progress, &key);
    snapshot_init(&snapshot, NULL);
    assert_true(snapshot_read(&snapshot, buffer_span(&file), false));
    for (uint32_t i = 0; i < snapshot.event_record_count; i++)
        event_progress_apply(&progress, &snapshot.event_records[i]);
    snapshot_fini(&snapshot);
}

TEST_F(finishing_an_event_leaves_the_others_with_their_handlers, set_up, tear_down)
{
    assert_true(event_progress_begin(&progress, first));
    assert_true(event_progress_begin(&progress, concurrent));
    assert_true(event_progress_begin(&progress, second));
    assert_true(event_progress_add_handler(&progress, second, 7));
    event_progress_finish(&progress, first);
    event_progress_finish(&progress, first);
    assert_int_equal(progress.count, 2);
    assert_null(event_progress_find(&progress, first));
    assert_true(event_progress_has_handler(&progress, second, 7));
    assert_false(event_progress_has_handler(&progress, concurrent, 7));
}

TEST_F(handler_is_noted_once_and_only_for_an_unfinished_event, set_up, tear_down)
{
    assert_false(event_progress_add_handler(&progress, first, 7));
    event_progress_begin(&progress, first);
    assert_true(event_progress_add_handler(&progress, first, 7));
    assert_false(event_progress_add_handler(&progress, first, 7));
}

TEST_F(event_is_interrupted_from_a_restart_until_it_is_due_again, set_up, tear_down)
{
    event_progress_begin(&progress, first);
    event_progress_add_handler(&progress, first, 7);
    assert_false(event_progress_is_interrupted(&progress, first));
    restart();
    assert_true(event_progress_is_interrupted(&progress, first));
    assert_int_equal(progress.interrupted, 1);
    event_progress_begin(&progress, first);
    assert_false(event_progress_is_interrupted(&progress, first));
    assert_int_equal(progress.interrupted, 0);
    assert_true(event_progress_has_handler(&progress, first, 7));
}

TEST_F(reported_event_can_still_arrive_but_is_not_waited_for_again, set_up, tear_down)
{
    event_progress_begin(&progress, first);
    restart();
    event_progress_apply(&progress,
                         &(struct event_record){.kind = EVENT_RECORD_MISSED, .id = first});
    restart();
    assert_int_equal(progress.interrupted, 0);
    assert_true(event_progress_is_interrupted(&progress, first));
    event_progress_apply(&progress, &(struct event_record){.kind = EVENT_RECORD_DONE, .id = first});
    assert_int_equal(progress.count, 0);
}

TEST_F(events_and_their_handlers_are_limited, set_up, tear_down)
{
    for (uint32_t i = 0; i < UNFINISHED_EVENTS_MAX; i++)
        assert_true(event_progress_begin(&progress, (struct event_id){1, i}));
    assert_false(event_progress_begin(&progress, second));
    assert_true(event_progress_begin(&progress, first));
    for (uint32_t i = 0; i < EVENT_HANDLERS_MAX; i++)
        assert_true(event_progress_add_handler(&progress, first, i));
    assert_false(event_progress_add_handler(&progress, first, EVENT_HANDLERS_MAX));
}
