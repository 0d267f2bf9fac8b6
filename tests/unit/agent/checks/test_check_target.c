#include "support.h"

#include "check_target.h"

static struct check_target parse(const char *definition)
{
    struct check_target target;
    assert_true(check_target_parse(definition, &target, IGNORED_ERROR));
    return target;
}

static void assert_refused(const char *definition, const char *reason)
{
    struct check_target target;
    BUFFER(error, 1024);
    assert_false(check_target_parse(definition, &target, &error));
    assert_contains(buffer_text(&error), reason);
    assert_null(strstr(buffer_text(&error), "hush"));
}

TEST(an_http_url_is_split_into_address_and_path)
{
    struct check_target target = parse("http://[::1]:8080/ready?full=1");
    assert_int_equal(target.kind, CHECK_HTTP);
    assert_string_equal(target.address, "[::1]:8080");
    assert_string_equal(target.path, "/ready?full=1");
    assert_string_equal(parse("http://web").path, "");
}

TEST(a_tcp_check_needs_a_port)
{
    assert_int_equal(parse("tcp://db:5432").kind, CHECK_TCP);
    assert_refused("tcp://db", "a port is missing");
}

TEST(a_command_may_have_a_url_as_an_argument)
{
    assert_int_equal(parse("curl -fs https://web/ready").kind, CHECK_COMMAND);
    assert_refused("", "or a command");
}

TEST(errors_quote_neither_credentials_nor_the_query_of_a_url)
{
    assert_refused("http://u:hush@web/", "has credentials");
    assert_refused("https://web/ready?token=hush", "'curl -fs https://web/ready?********'");
}
