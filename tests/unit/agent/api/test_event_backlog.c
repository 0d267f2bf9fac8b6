/* The backlog of /v1/watch: its limits, and that a lost record is never skipped silently. */
#include "event_backlog.h"

#include "buffer.h"
#include "unit_test.h"

#define BACKLOG(name) SCOPED(event_backlog_fini) struct event_backlog name = {}

static void append_of_size(struct event_backlog *backlog, size_t size)
{
    static uint8_t text[BACKLOG_BYTES_MAX + 1];
    event_backlog_append(backlog, &(struct backlog_record){.text = span_make(text, size)});
}

TEST(the_newest_records_are_kept_under_their_numbers)
{
    BACKLOG(backlog);
    for (uint32_t i = 0; i < BACKLOG_RECORDS_MAX + 3; i++)
        event_backlog_append(&backlog, &(struct backlog_record){.name = span_text("name"),
                                                                .text = span_make(&i, sizeof i)});
    assert_int_equal(backlog.oldest, 3);
    assert_int_equal(backlog.next, BACKLOG_RECORDS_MAX + 3);
    for (uint32_t i = 3; i < backlog.next; i++) {
        const struct backlog_record *record = event_backlog_at(&backlog, i);
        assert_true(span_equal_text(record->name, "name"));
        assert_true(span_equal(record->text, span_make(&i, sizeof i)));
    }
}

TEST(large_records_evict_as_many_as_necessary)
{
    BACKLOG(backlog);
    for (int i = 0; i < 4; i++)
        append_of_size(&backlog, BACKLOG_BYTES_MAX / 4);
    assert_int_equal(backlog.oldest, 0);
    append_of_size(&backlog, BACKLOG_BYTES_MAX / 4 + 1);
    assert_int_equal(backlog.oldest, 2);
}

TEST(a_record_that_cannot_be_stored_leaves_every_watcher_behind)
{
    BACKLOG(backlog);
    append_of_size(&backlog, 1);
    uint64_t up_to_date = backlog.next;
    append_of_size(&backlog, BACKLOG_BYTES_MAX + 1);
    assert_true(up_to_date < backlog.oldest);
    append_of_size(&backlog, 2);
    assert_int_equal(event_backlog_at(&backlog, backlog.oldest)->text.size, 2);
}
