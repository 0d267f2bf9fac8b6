/* The HTTP response parser, fed in pieces of different sizes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include "unit_test.h"

#include "http_response.h"

enum { BODY_MAX = 1000 };

/* Feeds `text` in pieces of `piece` bytes. With `ended`, the connection closes afterwards. */
static void feed(struct http_response *response, const char *text, size_t piece, bool ended)
{
    struct span rest = span_text(text);
    bool open = true;
    http_response_init(response, BODY_MAX);
    while (open && rest.size > 0) {
        size_t size = rest.size < piece ? rest.size : piece;
        open = http_response_feed(response, span_make(rest.data, size));
        rest = span_from(rest, size);
    }
    if (open && ended)
        http_response_end(response);
}

static void assert_body(const char *text, bool ended, unsigned status, const char *body)
{
    const size_t pieces[] = {1, 2, 7, 100000};
    for (size_t i = 0; i < sizeof pieces / sizeof pieces[0]; i++) {
        struct http_response response;
        feed(&response, text, pieces[i], ended);
        assert_int_equal(response.state, HTTP_RESPONSE_DONE);
        assert_int_equal(response.status, status);
        assert_int_equal(response.body.size, strlen(body));
        assert_memory_equal(response.body.data ? response.body.data : (const uint8_t *)"", body,
                            strlen(body));
        http_response_fini(&response);
    }
}

static void assert_invalid(const char *text, const char *reason)
{
    const size_t pieces[] = {1, 100000};
    for (size_t i = 0; i < sizeof pieces / sizeof pieces[0]; i++) {
        struct http_response response;
        feed(&response, text, pieces[i], true);
        assert_int_equal(response.state, HTTP_RESPONSE_INVALID);
        assert_string_equal(response.error, reason);
        http_response_fini(&response);
    }
}

TEST(content_length_delimits_the_body)
{
    assert_body("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello and more", false, 200, "hello");
    assert_body("HTTP/1.1 404 Not Found\r\ncontent-LENGTH:0\r\n\r\n", false, 404, "");
    assert_body("HTTP/1.1 200\nContent-Length: \t2 \n\nhi", false, 200, "hi");
}

TEST(a_chunked_body_is_reassembled)
{
    assert_body("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
                "5\r\nhello\r\n1;name=value\r\n \r\n00A\r\n0123456789\r\n0\r\nTrailer: x\r\n\r\n",
                false, 200, "hello 0123456789");
    /* Transfer-Encoding overrides Content-Length (RFC 9112, 6.3). */
    assert_body("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nContent-Length: 999\r\n\r\n"
                "2\r\nhi\r\n0\r\n\r\n",
                false, 200, "hi");
}

TEST(a_body_without_a_length_ends_with_the_connection)
{
    assert_body("HTTP/1.0 200 OK\r\n\r\nhello", true, 200, "hello");
}

TEST(some_responses_have_no_body)
{
    assert_body("HTTP/1.1 204 No Content\r\n\r\n", false, 204, "");
    assert_body("HTTP/1.1 304 Not Modified\r\nContent-Length: 7\r\n\r\n", false, 304, "");
}

TEST(informational_responses_are_skipped)
{
    assert_body("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\n"
                "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi",
                false, 200, "hi");
}

TEST(a_malformed_response_is_rejected)
{
    assert_invalid("SSH-2.0-OpenSSH\r\n\r\n", "the answer does not begin as one of HTTP/1.1 does");
    assert_invalid("HTTP/2.0 200 OK\r\n\r\n", "the answer does not begin as one of HTTP/1.1 does");
    assert_invalid("HTTP/1.1 999 Odd\r\n\r\n", "the answer does not begin as one of HTTP/1.1 does");
    assert_invalid("HTTP/1.1 2000 OK\r\n\r\n", "the answer does not begin as one of HTTP/1.1 does");
    assert_invalid("HTTP/1.1 200 OK\r\n: no name\r\n\r\n", "a response header has no name");
    assert_invalid("HTTP/1.1 200 OK\r\nno colon\r\n\r\n", "a response header has no name");
}

TEST(malformed_lengths_are_rejected)
{
    const char *length = "the response has an invalid Content-Length";
    assert_invalid("HTTP/1.1 200 OK\r\nContent-Length: 5x\r\n\r\nhello", length);
    assert_invalid("HTTP/1.1 200 OK\r\nContent-Length: -5\r\n\r\nhello", length);
    assert_invalid("HTTP/1.1 200 OK\r\nContent-Length:\r\n\r\nhello", length);
    assert_invalid("HTTP/1.1 200 OK\r\nContent-Length: 99999999999999999999\r\n\r\n", length);
    assert_invalid("HTTP/1.1 200 OK\r\nContent-Length: 5\r\nContent-Length: 6\r\n\r\nhello",
                   length);
    assert_invalid("HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip\r\n\r\n",
                   "the response's Transfer-Encoding is not chunked");
    assert_invalid("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nfg\r\n",
                   "a chunk of the response has no size");
    assert_invalid("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n\r\n",
                   "a chunk of the response has no size");
    assert_invalid("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhello\r\n",
                   "a chunk of the response is longer than its size");
}

TEST(size_limits_are_enforced)
{
    char text[3 * HTTP_RESPONSE_LINE_MAX];
    assert_invalid("HTTP/1.1 200 OK\r\nContent-Length: 1001\r\n\r\n",
                   "the answer is larger than the limit");
    assert_invalid("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3e9\r\n",
                   "the answer is larger than the limit");
    memset(text, 'x', sizeof text);
    memcpy(text, "HTTP/1.1 200 OK\r\n\r\n", 19);
    text[19 + BODY_MAX + 1] = '\0';
    assert_invalid(text, "the answer is larger than the limit");
    memset(text, 'x', sizeof text);
    memcpy(text, "HTTP/1.1 200 OK\r\na:", 19);
    text[sizeof text - 1] = '\0';
    assert_invalid(text, "the response headers are too many or too long");
}

TEST(endless_headers_are_rejected)
{
    struct http_response response;
    size_t lines = 0;
    http_response_init(&response, BODY_MAX);
    assert_true(http_response_feed(&response, span_text("HTTP/1.1 200 OK\r\n")));
    while (http_response_feed(&response, span_text("a: b\r\n")))
        assert_true(++lines < HTTP_RESPONSE_HEAD_MAX);
    assert_int_equal(response.state, HTTP_RESPONSE_INVALID);
    http_response_fini(&response);
}

TEST(a_truncated_response_is_invalid)
{
    const char *cut = "the connection closed before the response was complete";
    assert_invalid("", cut);
    assert_invalid("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n", cut);
    assert_invalid("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhell", cut);
    assert_invalid("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n", cut);
    assert_invalid("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n", cut);
}

TEST(a_lenient_parser_reads_a_large_body_and_keeps_its_start)
{
    static const char *const responses[] = {
        "HTTP/1.1 200 OK\r\nContent-Length: 10\r\nA: b\r\n folded\r\n\r\n0123456789",
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip, chunked\r\n\r\n3\r\n012\r\n7\r\n3456789\r\n"
        "0\r\n\r\n"};
    for (size_t i = 0; i < sizeof responses / sizeof *responses; i++) {
        struct http_response response;
        struct span text = span_text(responses[i]);
        http_response_init(&response, 4);
        http_response_make_lenient(&response, false);
        assert_true(http_response_feed(&response, span_make(text.data, text.size - 1)));
        assert_false(http_response_feed(&response, span_from(text, text.size - 1)));
        assert_int_equal(response.state, HTTP_RESPONSE_DONE);
        assert_string_equal(buffer_text(&response.body), "0123");
        http_response_fini(&response);
    }
}
