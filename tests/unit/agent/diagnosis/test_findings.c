#include "support.h"

#include "findings.h"
#include "json_writer.h"

TEST(urgent_findings_are_written_first_with_copies_of_their_names)
{
    SCOPED(findings_fini) struct findings findings = {};
    BUFFER(out, 4096);
    char name[] = "web-1";
    const struct span names[] = {span_text(name)};
    findings_add(&findings, FINDING_SLOW, false, 0, (struct finding_members){}, "slow");
    findings_add(&findings, FINDING_FAILED, true, 60, (struct finding_members){names, 1, 2},
                 "%d failed", 2);
    name[0] = 'x';
    struct json_writer json = json_writer_make(&out, JSON_STYLE_COMPACT);
    findings_write_json(&findings, false, &json);
    assert_starts_with(
        buffer_text(&out),
        "[{\"kind\":\"failed\",\"urgent\":true,\"since\":\"1970-01-01T00:01:00Z\","
        "\"what\":\"2 failed\",\"members\":[\"web-1\"],\"count\":2,\"remedy\":\"Restart ");
    assert_contains(buffer_text(&out), "},{\"kind\":\"slow\",\"urgent\":false,\"since\":null,"
                                       "\"what\":\"slow\",\"members\":[],\"count\":0,");
    assert_int_equal(findings.counts[FINDING_SLOW], 1);
}

TEST(a_full_response_keeps_what_only_this_member_knows_without_its_private_part)
{
    SCOPED(findings_fini) struct findings findings = {};
    BUFFER(out, 4096);
    const struct span self = span_text("a"), other = span_text("b");
    findings_add(&findings, FINDING_FLAPPING, false, 0, (struct finding_members){&other, 1, 1},
                 "b flaps");
    findings_add(&findings, FINDING_CHECK_FAILING, false, 0, (struct finding_members){&self, 1, 1},
                 "exit status 2: secret")
        ->private_size = strlen(": secret");
    struct json_writer json = json_writer_make(&out, JSON_STYLE_COMPACT);
    assert_int_equal(findings_write_brief_json(&findings, self, 120, &json), 1);
    assert_string_equal(buffer_text(&out),
                        "[{\"kind\":\"check-failing\",\"urgent\":false,\"what\":\"exit status 2\","
                        "\"members\":[\"a\"],\"count\":1}]");
}

TEST(only_a_finding_that_was_shortened_for_a_response_ends_with_dots)
{
    SCOPED(findings_fini) struct findings findings = {};
    BUFFER(out, 4096);
    findings_add(&findings, FINDING_SLOW, false, 0, (struct finding_members){}, "%240s", "fits");
    findings_add(&findings, FINDING_SLOW, false, 0, (struct finding_members){}, "%241s",
                 "10.0.0.1:8000");
    struct json_writer json = json_writer_make(&out, JSON_STYLE_COMPACT);
    assert_int_equal(findings_write_brief_json(&findings, span_text("a"), 2000, &json), 0);
    assert_contains(buffer_text(&out), " fits\"");
    assert_contains(buffer_text(&out), " 10.0.0.1:...\"");
}

TEST(own_warnings_do_not_crowd_out_the_first_urgent_finding)
{
    SCOPED(findings_fini) struct findings findings = {};
    BUFFER(out, 4096);
    const struct span other = span_text("b");
    for (int i = 0; i < 100; i++)
        findings_add(&findings, FINDING_SLOW, false, 0, (struct finding_members){}, "slow");
    findings_add(&findings, FINDING_FAILED, true, 0, (struct finding_members){&other, 1, 1},
                 "b failed");
    struct json_writer json = json_writer_make(&out, JSON_STYLE_COMPACT);
    findings_write_brief_json(&findings, span_text("a"), 700, &json);
    assert_contains(buffer_text(&out), "b failed");
}

TEST(the_fix_of_a_shared_finding_is_left_out_before_another_finding)
{
    SCOPED(findings_fini) struct findings findings = {};
    const struct span names[] = {span_text("b"), span_text("c"), span_text("d")};
    for (int i = 0; i < 3; i++)
        findings_add(&findings, FINDING_FAILED, true, 0, (struct finding_members){&names[i], 1, 1},
                     "%.*s failed", SPAN_PRINT(names[i]));
    for (size_t size_max = 2; size_max < 500; size_max++) {
        BUFFER(out, 4096);
        struct json_writer json = json_writer_make(&out, JSON_STYLE_COMPACT);
        size_t omitted = findings_write_brief_json(&findings, span_text("a"), size_max, &json);
        assert_true(out.size <= size_max);
        assert_true(size_max < 250 || omitted == 0);
        assert_true(size_max < 400 || strstr(buffer_text(&out), "remedy"));
    }
}

TEST(the_reason_of_a_failing_check_outranks_the_service_states_that_all_members_see)
{
    SCOPED(findings_fini) struct findings findings = {};
    BUFFER(out, 4096);
    const struct span self = span_text("a");
    const struct finding_members members = {&self, 1, 1};
    for (int i = 0; i < 20; i++)
        findings_add(&findings, FINDING_SERVICE_FAILING, true, 0, members, "failing");
    findings_add(&findings, FINDING_CHECK_FAILING, false, 0, members, "connection refused");
    struct json_writer json = json_writer_make(&out, JSON_STYLE_COMPACT);
    findings_write_brief_json(&findings, self, 700, &json);
    assert_contains(buffer_text(&out), "connection refused");
}

TEST(every_kind_has_a_unique_name_and_a_fix)
{
    for (int kind = 0; kind < FINDING_KINDS; kind++) {
        assert_non_null(finding_kinds[kind].name);
        assert_non_null(finding_kinds[kind].fix);
        assert_ptr_equal(finding_kind_named(finding_kinds[kind].name), &finding_kinds[kind]);
    }
    assert_int_equal(finding_kind_named("of-a-later-version")->properties, 0);
}

TEST(the_subject_and_the_reason_are_fields_in_both_forms)
{
    SCOPED(findings_fini) struct findings findings = {};
    BUFFER(full, 4096);
    BUFFER(brief, 4096);
    const struct span self = span_text("a");
    struct finding *finding = findings_add(&findings, FINDING_CHECK_FAILING, false, 0,
                                           (struct finding_members){&self, 1, 1}, "failing");
    finding_set_subject(finding, span_text("db"));
    finding_set_reason(finding, span_text("refused"));
    struct json_writer json = json_writer_make(&full, JSON_STYLE_COMPACT);
    findings_write_json(&findings, false, &json);
    json = json_writer_make(&brief, JSON_STYLE_COMPACT);
    findings_write_brief_json(&findings, self, 700, &json);
    assert_contains(buffer_text(&full), "\"service\":\"db\",\"reason\":\"refused\"");
    assert_contains(buffer_text(&brief), "\"service\":\"db\",\"reason\":\"refused\"");
}

TEST(many_findings_of_one_kind_do_not_crowd_another_out_of_a_response)
{
    SCOPED(findings_fini) struct findings findings = {};
    BUFFER(out, 4096);
    for (int i = 0; i < 20; i++)
        findings_add(&findings, FINDING_CHECK_FAILING, false, 0, NO_MEMBERS, "check %d", i);
    findings_add(&findings, FINDING_SLOW, false, 0, NO_MEMBERS, "not getting enough CPU time");
    struct json_writer json = json_writer_make(&out, JSON_STYLE_COMPACT);
    findings_write_brief_json(&findings, span_text("a"), 400, &json);
    assert_contains(buffer_text(&out), "check 0");
    assert_contains(buffer_text(&out), "enough CPU time");
}
