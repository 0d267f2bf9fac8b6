/* The request parser of the HTTP API: where a request ends, and which ones are refused. */
#include "api_request.h"
#include "unit_test.h"

#define HEAD    "POST /v1/event/e HTTP/1.1\r\nHost: localhost\r\n"
#define CHUNKED HEAD "Transfer-Encoding: chunked\r\n\r\n"

#define PARSER(name) SCOPED(api_parser_reset) struct api_parser name = {}

static void assert_refused(struct span text, enum api_error error)
{
    PARSER(parser);
    struct api_request request;
    if (api_request_parse(&parser, text, &request) != API_PARSE_REFUSED || request.error != error)
        fail_msg("not refused with %s: %.200s", api_error_code(error), (const char *)text.data);
    assert_non_null(request.reason);
}

/* Feeds the request byte by byte, and then with another one behind it. */
static void assert_body(const char *text, const char *body)
{
    PARSER(parser);
    BUFFER(two, API_REQUEST_SIZE_MAX);
    struct api_request request;
    for (size_t size = 0; size < strlen(text); size++)
        assert_in_range(api_request_parse(&parser, span_make(text, size), &request),
                        API_PARSE_NEEDS_HEAD, API_PARSE_NEEDS_BODY);
    buffer_printf(&two, "%s%s", text, text);
    assert_int_equal(api_request_parse(&parser, buffer_span(&two), &request), API_PARSE_READY);
    assert_true(span_equal_text(request.body, body));
    assert_int_equal(request.size, strlen(text));
}

TEST(a_request_ends_after_its_body)
{
    assert_body(HEAD "\r\n", "");
    assert_body(HEAD "content-length:\t007 \r\n\r\n\r\n\r\nGET", "\r\n\r\nGET");
    assert_body(CHUNKED "0\r\n\r\n", "");
    assert_body(CHUNKED "A;name=\"v\"\r\n01234\r\n789\r\n01\r\n!\r\n0\r\nSum: 1\r\n\r\n",
                "01234\r\n789!");
}

TEST(a_head_that_a_proxy_could_read_differently_is_refused)
{
    static const char *const requests[] = {
        HEAD "Content-Length: 1\r\nContent-Length: 1\r\n\r\n",
        HEAD "Content-Length: 1, 1\r\n\r\n",
        HEAD "Content-Length: +1\r\n\r\n",
        HEAD "Content-Length: 0x1\r\n\r\n",
        HEAD "Content-Length:\r\n\r\n",
        HEAD "Content-Length : 1\r\n\r\n",
        HEAD "Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n",
        HEAD "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n",
        HEAD "Transfer-Encoding: gzip, chunked\r\n\r\n",
        HEAD "Transfer-Encoding:\vchunked\r\n\r\n",
        HEAD "X: y\r\n Content-Length: 1\r\n\r\n",
        HEAD "X: y\nContent-Length: 1\r\n\r\n",
        HEAD "X: y\rContent-Length: 1\r\n\r\n",
        HEAD "X\r\n\r\n",
        HEAD ": y\r\n\r\n",
        HEAD "Host: other\r\n\r\n",
        HEAD "Authorization: Bearer a\r\nAuthorization: Bearer b\r\n\r\n",
        "POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n",
        "GET / HTTP/1.1\r\n\r\n",
        "GET http://localhost/ HTTP/1.1\r\nHost: localhost\r\n\r\n",
        "GET /a b HTTP/1.1\r\nHost: localhost\r\n\r\n",
    };
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++)
        assert_refused(span_text(requests[i]), API_ERROR_MALFORMED_REQUEST);
    assert_refused(span_text("PRI * HTTP/2.0\r\n\r\n"), API_ERROR_HTTP_VERSION);
}

TEST(a_chunk_that_a_proxy_could_read_differently_is_refused)
{
    static const char *const requests[] = {
        CHUNKED "\r\n",
        CHUNKED "\n",
        CHUNKED "1\na\r\n",
        CHUNKED "1\r\na\n0",
        CHUNKED "1\r\nab\r\n",
        CHUNKED "1;a\rb\r\n",
        CHUNKED " 1\r\n",
        CHUNKED "0x1\r\n",
        CHUNKED "-1\r\n",
        CHUNKED "0\r\n\n",
        CHUNKED "0\r\nGET / HTTP/1.1\r\n",
    };
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++)
        assert_refused(span_text(requests[i]), API_ERROR_MALFORMED_REQUEST);
}

TEST(a_length_above_the_limit_is_refused_before_the_body_arrives)
{
    PARSER(parser);
    struct api_request request;
    struct span largest = span_text(HEAD "Content-Length: 65536\r\n\r\n");
    assert_int_equal(api_request_parse(&parser, largest, &request), API_PARSE_NEEDS_BODY);
    assert_refused(span_text(HEAD "Content-Length: 65537\r\n\r\n"), API_ERROR_TOO_LARGE);
    assert_refused(span_text(HEAD "Content-Length: 18446744073709551617\r\n\r\n"),
                   API_ERROR_TOO_LARGE);
    assert_refused(span_text(CHUNKED "1\r\na\r\n10000\r\n"), API_ERROR_TOO_LARGE);
    assert_refused(span_text(CHUNKED "10000000000000001\r\n"), API_ERROR_TOO_LARGE);
}

TEST(chunk_framing_is_limited_too)
{
    static const struct {
        const char *start, *repeated;
        enum api_error error;
    } cases[] = {
        {CHUNKED, "1\r\na\r\n", API_ERROR_TOO_LARGE},
        {CHUNKED "0\r\n", "Trailer: 1\r\n", API_ERROR_TOO_LARGE},
        {CHUNKED "1;", "x", API_ERROR_MALFORMED_REQUEST},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        BUFFER(text, API_REQUEST_SIZE_MAX);
        buffer_append_text(&text, cases[i].start);
        while (buffer_append_text(&text, cases[i].repeated)) {
        }
        assert_refused(buffer_span(&text), cases[i].error);
    }
}

TEST(the_guards_get_their_fields_before_the_body_but_not_from_trailers)
{
    PARSER(parser);
    struct api_request request;
    struct span token,
        text = span_text(HEAD "AUTHORIZATION: bearer  t \r\nConnection: TE, Close\r\n"
                              "Expect: 100-Continue\r\nTransfer-Encoding: Chunked\r\n\r\n"
                              "0\r\nAuthorization: Bearer other\r\n");
    assert_int_equal(api_request_parse(&parser, text, &request), API_PARSE_NEEDS_BODY);
    assert_true(request.closes && request.expects_continue && !request.has_origin);
    assert_true(api_bearer_token(request.authorization, &token) && span_equal_text(token, "t"));
    assert_false(api_bearer_token(span_text("Bearert"), &token));
    assert_false(api_bearer_token(SPAN_EMPTY, &token));
}

TEST(the_first_byte_tells_http_from_rpc_and_tls)
{
    assert_true(http_request_starts(span_text("P")) && http_request_starts(span_text("GET /")));
    assert_false(http_request_starts(span_text("\x82")) || http_request_starts(span_text("\x16")));
    assert_false(http_request_starts(span_text("SSH-2.0")) || http_request_starts(SPAN_EMPTY));
}
