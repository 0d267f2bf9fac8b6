/* The URLs of health checks, which must be read as curl reads them. */
#include "support.h"

#include "check_url.h"

static struct check_url parse(const char *text)
{
    struct check_url url;
    assert_true(check_url_parse(span_text(text), &url, IGNORED_ERROR));
    return url;
}

static void assert_request(const char *text, const char *authority, const char *target)
{
    struct check_url url = parse(text);
    BUFFER(out, 1024);
    check_url_append_authority(&url, &out);
    assert_string_equal(buffer_text(&out), authority);
    buffer_reset(&out);
    check_url_append_target(&url, &out);
    assert_string_equal(buffer_text(&out), target);
}

static void assert_refused(const char *text, const char *reason)
{
    struct check_url url;
    BUFFER(error, 1024);
    assert_true(check_looks_like_url(span_text(text)));
    assert_false(check_url_parse(span_text(text), &url, &error));
    assert_contains(buffer_text(&error), reason);
    assert_null(strstr(buffer_text(&error), "hush"));
}

TEST(the_host_header_has_the_host_of_the_url_without_a_default_port)
{
    assert_request("http://shop.example:8080/ready", "shop.example:8080", "/ready");
    assert_request("http://[fe80::1%25eth0]:81", "[fe80::1]:81", "/");
    assert_request(" HTTP://web:80\r\n", "web", "/");
    assert_request("http://web:/", "web", "/");
    assert_request("https://u:p@web:443/", "web", "/");
    assert_int_equal(parse("https://web").port, 443);
}

TEST(a_query_or_a_fragment_may_follow_the_port_directly)
{
    assert_request("http://web:81?x=1/2", "web:81", "/?x=1/2");
    assert_request("http://web:81#top", "web:81", "/");
    assert_request("http://web/a?mail=a@b#top", "web", "/a?mail=a@b");
}

TEST(dot_segments_are_resolved_and_non_ascii_bytes_are_encoded)
{
    assert_request("http://web/a/./b/../c//d/", "web", "/a/c//d/");
    assert_request("http://web/a/b/..?x=/../", "web", "/a/?x=/../");
    assert_request("http://web/../..", "web", "/");
    assert_request("http://web/caf\xc3\xa9%20", "web", "/caf%C3%A9%20");
}

TEST(credentials_are_percent_decoded)
{
    struct check_url url = parse("http://me:p%40ss@w%41@web/");
    BUFFER(out, 64);
    check_url_append_credentials(&url, &out);
    assert_string_equal(buffer_text(&out), "me:p@ss@wA");
}

TEST(a_url_that_cannot_work_is_rejected_with_a_fix)
{
    assert_refused("tcp://db", "write tcp://db:PORT");
    assert_refused("tcp://:8080", "write tcp://127.0.0.1:8080");
    assert_refused("http:///ready", "a host is missing");
    assert_refused("http://web:0/", "from 1 to 65535");
    assert_refused("http://web:65536/", "from 1 to 65535");
    assert_refused("http://$HOST/", "not a valid name");
    assert_refused("http://web/a b", "percent-encode");
    assert_refused("http:/web", "must start with");
}

TEST(an_address_without_a_scheme_is_not_taken_for_a_command)
{
    assert_refused("localhost:5432", "needs a scheme");
    assert_refused("[::1]:80/ready", "needs a scheme");
    assert_refused(":8080", "needs a scheme");
    assert_refused("8080", "needs a scheme");
}

TEST(a_command_may_contain_urls_and_addresses)
{
    static const char *const commands[] = {"curl -fs https://web/ready",
                                           "URL=http://web check",
                                           "ADDRESS=db:5432 check",
                                           "check2",
                                           "/opt/v2/check",
                                           "httping web",
                                           ": </dev/tcp/db/1",
                                           "2>&1 check"};
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++)
        assert_false(check_looks_like_url(span_text(commands[i])));
}

TEST(errors_quote_neither_credentials_nor_the_query)
{
    assert_refused("tcp://u:hush@db:1", "cannot send credentials");
    assert_refused("postgres://u:hush@db/x", "use a command");
    assert_refused("http://u:hush/more@web/", "its port");
    assert_refused("http://:1?token=hush", "a host is missing");
}
