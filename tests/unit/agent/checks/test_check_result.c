/* The excerpt of a check's output that is logged and shown. */
#include "spec_fixture.h"

#include "check_result.h"

static void assert_excerpt(const char *json, const char *output, const char *expected)
{
    SPEC(spec, json);
    BUFFER(excerpt, 4096);
    check_append_excerpt(&excerpt, &spec, span_text(output));
    assert_string_equal(buffer_text(&excerpt), expected);
}

TEST(an_excerpt_is_one_line_without_control_characters)
{
    assert_excerpt("'true'", " disk\r\n\tis \x1b[1mfull\n", "disk is \\x1b[1mfull");
}

TEST(secrets_that_the_service_echoes_are_masked)
{
    assert_excerpt("{'url': 'http://me:password@a/?key=query-token&v=1', "
                   "'headers': {'X-Auth': 'header-token', 'Cookie': 'id=cookie; a=b'}}",
                   "no /?key=query-token&v=1 header-token password cookie",
                   "no /?key=********&v=1 ******** ******** ********");
    assert_excerpt("'true'", "curl: http://u:hush@a/b?t=hush failed",
                   "curl: http://********@a/b?******** failed");
}

TEST(common_values_are_not_masked)
{
    static const char output[] = "{\"db\":true,\"via\":\"https\",\"probe\":\"readiness\"} "
                                 "application/json in Production after 5000 ms; Bearer expected";
    assert_excerpt("{'url': 'http://a/?verbose=true&auth=true&probe=readiness&timeout=5000', "
                   "'headers': {'X-Forwarded-Proto': 'https', 'Accept': 'application/json', "
                   "'X-Env': 'Production', 'Authorization': 'Bearer s3cr3t'}}",
                   output, output);
}

TEST(a_short_value_is_masked_if_its_name_or_its_form_suggests_a_secret)
{
    assert_excerpt("{'url': 'http://a/?t=hush&pin=1234&who=x7Kq', 'headers': "
                   "{'Authorization': 'Bearer word', 'X-Forwarded-Access-Token': 'open'}}",
                   "hush 1234 x7Kq word open", "******** ******** ******** ******** ********");
}

TEST(long_output_keeps_the_end_of_a_command_and_the_start_of_a_body)
{
    char output[512], end[512], start[512];
    snprintf(output, sizeof output, "A%0198d\xc3\xa9%0198dZ", 0, 0);
    snprintf(end, sizeof end, "...%0198dZ", 0);
    snprintf(start, sizeof start, "A%0198d...", 0);
    assert_excerpt("'true'", output, end);
    assert_excerpt("'http://a'", output, start);
}

TEST(the_excerpt_of_an_error_page_is_its_text)
{
    assert_excerpt("'http://a'", "<html>\n<h1 id=a>502</h1><p>No upstream</p>", "502 No upstream");
    assert_excerpt("'true'", "<stdin>: 1 < 2", "<stdin>: 1 < 2");
}
