#include "support.h"

#include "history.h"

static struct history *history;

static int set_up(void **state)
{
    (void)state;
    history = history_new();
    return history ? 0 : -1;
}

static int tear_down(void **state)
{
    (void)state;
    history_free(history);
    return 0;
}

/* Returns "TIME NAME " for each entry from `since` on. */
static const char *entries_since(uint32_t since)
{
    static char text[512];
    struct history_walk walk;
    struct history_entry entry;
    size_t size = 0;
    text[0] = '\0';
    history_walk_begin(&walk, history, since);
    while (history_walk_next(&walk, &entry) && size < sizeof text - 32)
        size += (size_t)snprintf(text + size, sizeof text - size, "%u %.*s ", entry.time,
                                 SPAN_PRINT(entry.name));
    return text;
}

TEST_F(member_and_user_events_are_merged_by_time, set_up, tear_down)
{
    history_add(history, HISTORY_JOIN, span_text("web-1"), 10);
    history_add(history, HISTORY_USER_EVENT, span_text("deploy"), 20);
    history_add(history, HISTORY_FAILED, span_text("web-1"), 30);
    assert_string_equal(entries_since(0), "10 web-1 20 deploy 30 web-1 ");
    assert_string_equal(entries_since(20), "20 deploy 30 web-1 ");
    assert_string_equal(entries_since(31), "");
}

TEST_F(user_events_do_not_evict_member_events, set_up, tear_down)
{
    history_add(history, HISTORY_FAILED, span_text("db-1"), 1);
    for (uint32_t i = 0; i < HISTORY_EVENTS_SIZE; i++)
        history_add(history, HISTORY_USER_EVENT, span_text("tick"), 2 + i);
    assert_memory_equal(entries_since(0), "1 db-1 ", 7);
}

TEST_F(the_newest_entries_survive_wraparound, set_up, tear_down)
{
    char name[HISTORY_NAME_SIZE_MAX + 32];
    const uint32_t last = 20000;
    for (uint32_t i = 1; i <= last; i++) {
        int size = snprintf(name, sizeof name, "%0*u", (int)(i % 40) + 5, i);
        history_add(history, HISTORY_JOIN, span_make(name, (size_t)size), i);
    }
    struct history_walk walk;
    struct history_entry entry = {0};
    history_walk_begin(&walk, history, 0);
    assert_true(history_walk_next(&walk, &entry));
    uint32_t expected = entry.time;
    assert_in_range(last - expected, HISTORY_MEMBERS_SIZE / 60, HISTORY_MEMBERS_SIZE / 11);
    do {
        assert_int_equal(entry.time, expected);
        assert_int_equal(entry.name.size, expected % 40 + 5);
        char *text = span_copy_text(entry.name);
        assert_int_equal(strtoul(text, NULL, 10), expected);
        free(text);
        expected++;
    } while (history_walk_next(&walk, &entry));
    assert_int_equal(expected, last + 1);
}

TEST_F(a_long_name_is_truncated, set_up, tear_down)
{
    char name[400];
    struct history_walk walk;
    struct history_entry entry;
    memset(name, 'x', sizeof name);
    history_add(history, HISTORY_QUERY, span_make(name, sizeof name), 1);
    history_walk_begin(&walk, history, 0);
    assert_true(history_walk_next(&walk, &entry));
    assert_int_equal(entry.name.size, HISTORY_NAME_SIZE_MAX);
}
