/* What `serf status` makes of an agent's answers. */
#include "status_all.h"
#include "status_findings.h"
#include "status_table.h"
#include "status_text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include "unit_test.h"

enum { NOW = 1000000, DAY = 24 * 60 * 60 };

static void fill(struct status_report *report)
{
    const struct rpc_member members[] = {
        {.name = span_text("a"), .status = span_text("alive"), .since = NOW - 5},
        {.name = span_text("b"), .status = span_text("failed"), .since = NOW - 100, .failures = 1},
        {.name = span_text("c"), .status = span_text("alive"), .since = NOW - 50, .failures = 7},
        {.name = span_text("d"), .status = span_text("left"), .since = NOW - 3 * DAY},
    };
    *report = (struct status_report){.is_cserf = true};
    report->members.members = calloc(4, sizeof members[0]);
    assert_non_null(report->members.members);
    memcpy(report->members.members, members, sizeof members);
    report->members.count = 4;
    for (size_t i = 0; i < 4; i++)
        report->counts[status_kind(&members[i])]++;
}

/* The names in the rows of the table, and in `view` what became of it. */
static void lists(struct status_view view, size_t rows, const char *wanted)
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

TEST(members_are_sorted_as_the_person_says)
{
    lists((struct status_view){.order = ORDER_STATUS}, 10, "bacd");
    lists((struct status_view){.order = ORDER_NAME}, 10, "abcd");
    lists((struct status_view){.order = ORDER_SINCE}, 10, "acbd");
    lists((struct status_view){.order = ORDER_FAILURES}, 10, "cbad");
}

TEST(a_filter_selects_rows)
{
    lists((struct status_view){.order = ORDER_NAME, .filter = "alive"}, 10, "ac");
    lists((struct status_view){.order = ORDER_NAME, .filter = "nobody"}, 10, "");
}

TEST(the_table_fits_its_rows_and_shows_the_selected_one)
{
    lists((struct status_view){.order = ORDER_NAME}, 3, "ab");
    lists((struct status_view){.order = ORDER_NAME, .selected = 2}, 3, "bc");
    lists((struct status_view){.order = ORDER_NAME, .selected = 99}, 3, "cd");
    lists((struct status_view){.order = ORDER_NAME}, 1, "");
}

TEST(ages_have_two_units_at_most)
{
    char text[AGE_SIZE];
    assert_string_equal(status_age(NOW - 59, NOW, text), "59s");
    assert_string_equal(status_age(NOW - 3599, NOW, text), "59m");
    assert_string_equal(status_age(NOW - 7260, NOW, text), "2h1m");
    assert_string_equal(status_age(NOW - DAY - 3600, NOW, text), "1d1h");
    assert_string_equal(status_age(NOW + 5, NOW, text), "0s");
}

static void write_problems(const struct status_report *report, struct buffer *out)
{
    const struct status_context context = {.address = "127.0.0.1:7373", .now = NOW};
    buffer_init(out, 64 * 1024);
    struct styled_text text = {.out = out};
    status_write_problems(report, &context, &text);
}

TEST(problems_are_listed_with_their_remedies)
{
    struct status_report report;
    struct buffer out;
    fill(&report);
    write_problems(&report, &out);
    const char *shown = buffer_text(&out);
    assert_non_null(strstr(shown, "Failed members\n  b "));
    assert_non_null(strstr(shown, "failed for 1m\n"));
    assert_non_null(strstr(shown, "serf force-leave -prune NAME"));
    assert_null(strstr(shown, "HashiCorp"));
    status_report_fini(&report);
    buffer_fini(&out);
}

TEST(the_agent_says_who_is_flapping)
{
    struct status_report report;
    struct buffer out;
    fill(&report);
    report.findings = json_pack("[{s:s, s:[s]}]", "kind", "flapping", "members", "c");
    write_problems(&report, &out);
    assert_non_null(strstr(buffer_text(&out), "Flapping members\n  c "));
    assert_non_null(strstr(buffer_text(&out), "alive for 50s, 7 failures\n"));
    status_report_fini(&report);
    buffer_fini(&out);
}

TEST(a_member_without_others_is_led_to_the_log_of_its_search)
{
    struct status_report report;
    struct buffer out;
    fill(&report);
    report.members.count = 1;
    write_problems(&report, &out);
    assert_non_null(strstr(buffer_text(&out), "serf join ADDRESS; serf monitor shows why"));
    status_report_fini(&report);
    buffer_fini(&out);
}

/* They run, and return by themselves. */
TEST(members_behind_a_split_are_not_to_be_restarted)
{
    struct status_report report;
    struct buffer out;
    fill(&report);
    report.counts[KIND_FAILED] = report.counts[KIND_ALIVE];
    write_problems(&report, &out);
    assert_non_null(strstr(buffer_text(&out), "This agent may be cut off"));
    assert_null(strstr(buffer_text(&out), "Restart the failed members"));
    status_report_fini(&report);
    buffer_fini(&out);
}

/* Of two members that don't see each other, either may have failed. */
TEST(a_pair_is_no_split_network)
{
    struct status_report report;
    struct buffer out;
    fill(&report);
    report.members.count = 2; /* one runs, and one has failed */
    report.counts[KIND_ALIVE] = 1;
    write_problems(&report, &out);
    assert_non_null(strstr(buffer_text(&out), "Restart the failed members"));
    assert_null(strstr(buffer_text(&out), "may be cut off"));
    status_report_fini(&report);
    buffer_fini(&out);
}

TEST(findings_come_first_with_their_members_and_remedies)
{
    static const char findings[] =
        "[{\"urgent\":true,\"since\":null,\"what\":\"rack=b: all 9 members failed\","
        "\"members\":[\"a\",\"b\"],\"count\":9,\"remedy\":\"Look at the rack.\"},"
        "{\"urgent\":false,\"since\":null,\"what\":\"An event handler hangs\",\"members\":[],"
        "\"count\":0,\"remedy\":\"Stop it.\"}]";
    struct status_report report;
    struct buffer out;
    buffer_init(&out, 64 * 1024);
    struct styled_text text = {.out = &out};
    fill(&report);
    report.findings = json_loads(findings, 0, NULL);
    status_write_findings(&report, &text);
    assert_string_equal(buffer_text(&out), "rack=b: all 9 members failed\n"
                                           "  a, b and 7 more\n"
                                           "  Look at the rack.\n"
                                           "An event handler hangs\n"
                                           "  Stop it.\n"
                                           "\n");
    assert_int_equal(status_check(&report), 2);
    status_report_fini(&report);
    buffer_fini(&out);
}

/* What a member says of itself may be anything. */
TEST(a_finding_that_is_no_text_is_passed_over)
{
    struct buffer out;
    buffer_init(&out, 64 * 1024);
    struct styled_text text = {.out = &out};
    json_t *members = json_pack("{s:{s:[i, s]}}", "web-1", "findings", 7, "slow");
    status_all_write(members, SPAN_EMPTY, &text);
    assert_string_equal(buffer_text(&out), "Finding         slow, says web-1\n");
    json_decref(members);
    buffer_fini(&out);
}

/* Takes ownership of `members`. */
static void assert_comparison(json_t *members, const char *expected)
{
    BUFFER(out, 4096);
    struct styled_text text = {.out = &out};
    status_all_write(members, SPAN_EMPTY, &text);
    json_decref(members);
    assert_string_equal(buffer_text(&out), expected);
}

static json_t *three_clocks(int a, int b, int c)
{
    return json_pack("{s:{s:i}, s:{s:i}, s:{s:i}}", "a", "clock_ahead", a, "b", "clock_ahead", b,
                     "c", "clock_ahead", c);
}

/* The wrong clock is the only group of its kind, so it must not be dropped as the majority. */
TEST(single_wrong_clock_is_shown)
{
    assert_comparison(three_clocks(0, 600, 0), "Clock           600 s ahead on b\n");
    assert_comparison(three_clocks(0, 0, -10), "Clock           10 s behind on c\n");
    assert_comparison(three_clocks(0, 9, 0), "All 3 members agree, and find nothing wrong\n");
}

TEST(clocks_are_compared_with_the_median_not_with_the_local_clock)
{
    assert_comparison(three_clocks(0, -600, -600), "Clock           600 s ahead on a\n");
}

TEST(single_reporting_member_is_not_described_in_the_plural)
{
    assert_comparison(json_pack("{s:{}}", "a"), "The only member finds nothing wrong\n");
    assert_comparison(json_pack("{s:{}, s:n}", "a", "b"),
                      "No report       from agents of HashiCorp Serf: b\n"
                      "The only other member finds nothing wrong\n");
}

TEST(headline_uses_the_singular_for_one_member)
{
    const struct status_report report = {.counts = {[KIND_ALIVE] = 1}};
    BUFFER(out, 4096);
    struct styled_text text = {.out = &out};
    status_write_headline(&report, &text);
    assert_string_equal(buffer_text(&out), "1 member is alive\n");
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
