/* Sorting, filtering and scrolling in the member table of `serf status -watch`. */
#include "status_table.h"

#include "status_fixture.h"

/* Asserts which members the table shows. Each name is one letter. */
static void assert_rows(struct status_view view, size_t rows, const char *wanted)
{
    struct status_report report;
    struct buffer out;
    char names[16] = "";
    buffer_init(&out, 64 * 1024);
    struct styled_text text = {.out = &out, .width = 100};
    fill(&report);
    status_write_table(&report, NOW, &view, rows, &text);
    const char *line = strchr(buffer_text(&out), '\n');
    for (size_t i = 0; line && line[1]; line = strchr(line + 1, '\n'))
        names[i++] = line[1];
    assert_string_equal(names, wanted);
    status_report_fini(&report);
    buffer_fini(&out);
}

TEST(members_are_sorted_by_the_selected_order)
{
    assert_rows((struct status_view){.order = ORDER_STATUS}, 10, "bacd");
    assert_rows((struct status_view){.order = ORDER_NAME}, 10, "abcd");
    assert_rows((struct status_view){.order = ORDER_SINCE}, 10, "acbd");
    assert_rows((struct status_view){.order = ORDER_FAILURES}, 10, "cbad");
}

TEST(filter_selects_rows)
{
    assert_rows((struct status_view){.order = ORDER_NAME, .filter = "alive"}, 10, "ac");
    assert_rows((struct status_view){.order = ORDER_NAME, .filter = "nobody"}, 10, "");
}

TEST(table_scrolls_to_the_selected_row)
{
    assert_rows((struct status_view){.order = ORDER_NAME}, 3, "ab");
    assert_rows((struct status_view){.order = ORDER_NAME, .selected = 2}, 3, "bc");
    assert_rows((struct status_view){.order = ORDER_NAME, .selected = 99}, 3, "cd");
    assert_rows((struct status_view){.order = ORDER_NAME}, 1, "");
}

TEST(details_use_the_singular_for_one_failure)
{
    SCOPED(status_report_fini) struct status_report report;
    struct status_view view = {.order = ORDER_NAME, .selected = 1, .details = true};
    BUFFER(out, 4096);
    struct styled_text text = {.out = &out, .width = 100};
    fill(&report);
    status_write_table(&report, NOW, &view, 10, &text);
    assert_true(span_contains(buffer_span(&out), "failed for 1m, 1 failure\n"));
}
