/* Tests the window of recent user events on its own. */
#include "unit_test.h"

#include "event_window.h"
#include "lamport.h"

#include <stdlib.h>

enum { SIZE = 8 };

static struct intern_pool pool;
static struct event_window window;

static int set_up(void **state)
{
    (void)state;
    intern_init(&pool, &(struct siphash_key){1, 2});
    event_window_init(&window, &pool, SIZE);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    event_window_fini(&window);
    intern_fini(&pool);
    return 0;
}

static struct user_event event_at(uint64_t ltime, const char *name, const char *payload)
{
    return event_from_message(&(struct user_event_message){.ltime = ltime,
                                                           .name = span_text(name),
                                                           .payload = span_text(payload),
                                                           .coalesce = true},
                              1000);
}

static enum window_result add(struct user_event event)
{
    event.id = event_window_identify(&window, event.id, event.nonce);
    return event_window_add(&window, &event);
}

static enum window_result add_send(uint32_t nonce)
{
    struct user_event event = event_at(1, "invalidate", "key");
    event.nonce = nonce;
    return add(event);
}

static uint64_t newest(const char *name)
{
    return event_window_newest(&window, event_topic(span_text(name)));
}

TEST_F(events_differ_by_time_name_and_payload, set_up, tear_down)
{
    assert_int_equal(add(event_at(1, "ab", "c")), WINDOW_NEW);
    assert_int_equal(add(event_at(2, "ab", "c")), WINDOW_NEW);
    assert_int_equal(add(event_at(1, "ab", "d")), WINDOW_NEW);
    assert_int_equal(add(event_at(1, "a", "bc")), WINDOW_NEW);
    assert_int_equal(add(event_at(1, "ab", "c")), WINDOW_DUPLICATE);
    assert_int_equal(event_window_count(&window, 1), 3);
    assert_int_equal(event_window_count(&window, 1 + SIZE), 0);
}

TEST_F(events_with_colliding_marks_are_told_apart, set_up, tear_down)
{
    struct user_event other = event_at(1, "b", "");
    other.id = event_at(1, "a", "").id;
    assert_int_equal(add(event_at(1, "a", "")), WINDOW_NEW);
    assert_int_equal(add(other), WINDOW_NEW);
}

TEST_F(nonces_tell_twins_apart_but_do_not_change_the_sum, set_up, tear_down)
{
    assert_int_equal(add_send(7), WINDOW_NEW);
    uint64_t sum = window.sum;
    assert_int_equal(add_send(8), WINDOW_NEW);
    assert_int_equal(add_send(7), WINDOW_DUPLICATE);
    assert_int_equal(add_send(8), WINDOW_DUPLICATE);
    assert_int_equal(add_send(0), WINDOW_DUPLICATE);
    assert_int_equal(window.sum, sum);
}

TEST_F(event_without_a_nonce_adopts_the_first_and_keeps_its_id, set_up, tear_down)
{
    const struct event_id id = event_at(1, "invalidate", "key").id;
    assert_int_equal(add_send(0), WINDOW_NEW);
    assert_int_equal(add_send(7), WINDOW_DUPLICATE);
    assert_int_equal(add_send(8), WINDOW_NEW);
    assert_int_equal(event_window_identify(&window, id, 7).mark, id.mark);
    assert_int_not_equal(event_window_identify(&window, id, 8).mark, id.mark);
}

TEST_F(restored_id_gets_its_body_once, set_up, tear_down)
{
    struct user_event event = event_at(3, "deploy", "v1");
    assert_true(event_window_add_id(&window, event.id, event_topic(event.name)));
    assert_int_equal(newest("deploy"), 3);
    assert_int_equal(window.sum, 0);
    assert_int_equal(add(event), WINDOW_RELEARNED);
    assert_int_equal(add(event), WINDOW_DUPLICATE);
    assert_true(
        span_equal_text(event_window_event(event_window_find(&window, event.id)).payload, "v1"));
}

TEST_F(undated_event_takes_its_time_and_flag_from_the_first_dated_copy, set_up, tear_down)
{
    struct user_event event = event_at(3, "deploy", "v1"), undated = event, later = event;
    undated.sent_at = EVENT_UNDATED;
    undated.coalesce = false;
    later.sent_at++;
    add(undated);
    assert_int_equal(newest("deploy"), 0);
    add(event);
    add(later);
    assert_int_equal(newest("deploy"), 3);
    assert_int_equal(event_window_find(&window, event.id)->sent_at, event.sent_at);
}

TEST_F(eviction_removes_events_and_the_topics_that_only_they_had, set_up, tear_down)
{
    add(event_at(1, "a", ""));
    add(event_at(2, "b", ""));
    add(event_at(3, "c", ""));
    add(event_at(4, "a", ""));
    event_window_evict(&window, 3);
    assert_int_equal(add(event_at(2, "b", "")), WINDOW_TOO_OLD);
    assert_int_equal(newest("a"), 4);
    assert_int_equal(newest("b"), 0);
    assert_int_equal(newest("c"), 3);
    event_window_evict(&window, LTIME_FREE_MAX);
    assert_int_equal(window.bytes + window.sum + window.topic_count, 0);
}

TEST_F(sum_covers_the_events_that_can_be_passed_on_in_any_order, set_up, tear_down)
{
    add(event_at(1, "a", ""));
    uint64_t one = window.sum;
    add(event_at(2, "b", ""));
    uint64_t both = window.sum;
    event_window_drop_body(&window, event_window_first(&window, 1));
    assert_int_equal(window.sum, both - one);
    add(event_at(1, "a", ""));
    assert_int_equal(window.sum, both);
}

TEST_F(events_of_one_time_are_limited, set_up, tear_down)
{
    for (uint32_t i = 0; i < RING_IDS_MAX; i++)
        assert_true(event_window_add_id(&window, (struct event_id){1, i}, 0));
    assert_int_equal(add(event_at(1, "more", "")), WINDOW_FULL);
    assert_int_equal(add(event_at(2, "more", "")), WINDOW_NEW);
}

TEST_F(full_window_lacks_space_only_for_a_new_event, set_up, tear_down)
{
    enum { LARGE = EVENT_WINDOW_BYTES_MAX / 2 };
    uint8_t *bytes = calloc(LARGE, 1);
    struct user_event first = event_at(1, "large", ""), second = event_at(2, "large", "");
    first.payload = second.payload = span_make(bytes, LARGE);
    assert_int_equal(add(first), WINDOW_NEW);
    assert_false(event_window_lacks_space(&window, &first));
    assert_true(event_window_lacks_space(&window, &second));
    assert_int_equal(add(second), WINDOW_FULL);
    event_window_evict(&window, 2);
    assert_int_equal(add(second), WINDOW_NEW);
    free(bytes);
}
