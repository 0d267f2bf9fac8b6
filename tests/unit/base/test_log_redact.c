#include "unit_test.h"

#include "log_redact.h"

static void assert_redacted(const char *text, const char *expected)
{
    BUFFER(storage, 1024);
    BUFFER(result, 1024);
    buffer_append_span(&result, log_redact_urls(span_text(text), &storage));
    assert_string_equal(buffer_text(&result), expected);
}

TEST(the_userinfo_of_each_url_is_masked)
{
    assert_redacted("postgres://u:pw@db/x", "postgres://********@db/x");
    assert_redacted("'https://token@a' redis://:pw@b:1 http://c/",
                    "'https://********@a' redis://********@b:1 http://c/");
}

TEST(a_password_may_contain_unescaped_delimiters)
{
    assert_redacted("amqp://u:p@w@mq/x", "amqp://********@mq/x");
    assert_redacted("amqp://u:p/w@mq/x", "amqp://********@mq/x");
}

TEST(userinfo_that_an_error_quotes_again_is_masked)
{
    assert_redacted("http://u:pw@a: leave out http:// and write u:pw@a",
                    "http://********@a: leave out http:// and write ********@a");
}

TEST(text_without_credentials_is_unchanged)
{
    static const char *const texts[] = {"",
                                        "://",
                                        "http://a:80/@me",
                                        "http://[::1]:80/a@b",
                                        "http://a mail@b",
                                        "deploy:app@v2",
                                        "http://@a"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        assert_redacted(texts[i], texts[i]);
}
