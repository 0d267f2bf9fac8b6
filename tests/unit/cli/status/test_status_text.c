/* The lists of problems and services, and the next steps of `serf status`. */
#include "status_text.h"

#include "status_fixture.h"
#include "status_services.h"

TEST(age_has_at_most_two_units)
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

TEST(failed_members_are_listed_with_a_fix)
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

TEST(flapping_members_come_from_the_findings)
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

TEST(lone_member_is_pointed_to_join_and_the_discovery_log)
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

/* They are still running and will return without a restart. */
TEST(partition_does_not_suggest_restarting_members)
{
    struct status_report report;
    struct buffer out;
    fill(&report);
    report.counts[KIND_FAILED] = report.counts[KIND_ALIVE];
    write_problems(&report, &out);
    assert_non_null(strstr(buffer_text(&out), "This agent may be isolated"));
    assert_null(strstr(buffer_text(&out), "Restart the failed members"));
    status_report_fini(&report);
    buffer_fini(&out);
}

/* With only two members, a partition looks exactly like a crash. */
TEST(one_failure_of_two_members_is_not_called_a_partition)
{
    struct status_report report;
    struct buffer out;
    fill(&report);
    report.members.count = 2; /* one runs, and one has failed */
    report.counts[KIND_ALIVE] = 1;
    write_problems(&report, &out);
    assert_non_null(strstr(buffer_text(&out), "Restart the failed members"));
    assert_null(strstr(buffer_text(&out), "may be isolated"));
    status_report_fini(&report);
    buffer_fini(&out);
}

TEST(services_share_a_row_only_if_their_healthy_members_are_the_same)
{
    SCOPED(json_decrefp) json_t *services = json_array();
    BUFFER(out, 4096);
    for (char name[] = "a"; name[0] <= 't'; name[0]++)
        json_array_append_new(services, json_pack("{s:s s:s s:i s:i s:[s]}", "name", name, "state",
                                                  "healthy", "instances", 1, "healthy", 1,
                                                  "members", name[0] <= 'l' ? "web-1" : "web-2"));
    status_write_services(services, false, &(struct styled_text){.out = &out});
    assert_non_null(strstr(buffer_text(&out), "12 services"));
    assert_non_null(strstr(buffer_text(&out), "1 of 1 healthy: web-2"));
}
