/* How `serf status` shows the agent's findings. */
#include "status_findings.h"

#include "status_fixture.h"

TEST(findings_are_listed_with_their_members_and_fixes)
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

TEST(headline_uses_the_singular_for_one_member)
{
    const struct status_report report = {.counts = {[KIND_ALIVE] = 1}};
    BUFFER(out, 4096);
    struct styled_text text = {.out = &out};
    status_write_headline(&report, &text);
    assert_string_equal(buffer_text(&out), "1 member is alive\n");
}
