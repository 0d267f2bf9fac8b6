/* The HTTP response parser. Even an authenticated server can be broken, so every length is
 * checked. */
#include "http_response.h"

#include "words.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum {
    LENGTH_DIGITS_MAX = 18,
    CHUNK_DIGITS_MAX = 15,
};

void http_response_init(struct http_response *response, size_t body_max)
{
    *response = (struct http_response){.state = HTTP_RESPONSE_STATUS};
    buffer_init(&response->body, body_max);
    buffer_init(&response->location, HTTP_RESPONSE_LINE_MAX);
    buffer_init(&response->line, HTTP_RESPONSE_LINE_MAX);
}

void http_response_make_lenient(struct http_response *response, bool head_request)
{
    response->lenient = true;
    response->head_request = head_request;
    response->line.maximum = HTTP_RESPONSE_HEAD_MAX;
}

void http_response_fini(struct http_response *response)
{
    if (response->body.data)
        explicit_bzero(response->body.data, response->body.size);
    buffer_fini(&response->body);
    buffer_wipe(&response->location);
    buffer_fini(&response->line);
}

const char *http_reason(unsigned status)
{
    static const struct {
        unsigned status;
        const char *reason;
    } reasons[] = {
        {200, "OK"},
        {204, "No Content"},
        {400, "Bad Request"},
        {401, "Unauthorized"},
        {403, "Forbidden"},
        {404, "Not Found"},
        {405, "Method Not Allowed"},
        {408, "Request Timeout"},
        {409, "Conflict"},
        {410, "Gone"},
        {413, "Content Too Large"},
        {415, "Unsupported Media Type"},
        {421, "Misdirected Request"},
        {422, "Unprocessable Entity"},
        {429, "Too Many Requests"},
        {431, "Request Header Fields Too Large"},
        {500, "Internal Server Error"},
        {502, "Bad Gateway"},
        {503, "Service Unavailable"},
        {504, "Gateway Timeout"},
        {505, "HTTP Version Not Supported"},
    };
    for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++)
        if (reasons[i].status == status)
            return reasons[i].reason;
    return NULL;
}

static void fail(struct http_response *response, const char *reason)
{
    response->state = HTTP_RESPONSE_INVALID;
    response->error = reason;
}

static void fail_for_size(struct http_response *response)
{
    fail(response, "the answer is larger than the limit");
    response->too_large = true;
}

/* --- lines --- */

static bool digits_value(struct span text, unsigned base, size_t digits_max, uint64_t *value)
{
    *value = 0;
    if (text.size == 0 || text.size > digits_max)
        return false;
    for (size_t i = 0; i < text.size; i++) {
        unsigned digit = digit_value(text.data[i]);
        if (digit >= base)
            return false;
        *value = *value * base + digit;
    }
    return true;
}

/* Parses a status line such as "HTTP/1.1 200 OK". */
static void read_status(struct http_response *response, struct span line)
{
    uint64_t status;
    if (line.size < 12 || memcmp(line.data, "HTTP/1.", 7) != 0 || !isdigit(line.data[7]) ||
        line.data[8] != ' ' || !digits_value(span_make(line.data + 9, 3), 10, 3, &status) ||
        status < 100 || status > 599 || (line.size > 12 && line.data[12] != ' ')) {
        fail(response, response->lenient ? "the response is not HTTP/1"
                                         : "the answer does not begin as one of HTTP/1.1 does");
        return;
    }
    response->status = (unsigned)status;
    response->sized = response->chunked = false;
    response->retry_after[0] = response->date[0] = '\0';
    buffer_reset(&response->location);
    response->state = HTTP_RESPONSE_HEADERS;
}

static void read_header(struct http_response *response, struct span line)
{
    if (response->lenient && byte_is_one_of(line.data[0], " \t"))
        return; /* continues the previous header */
    const uint8_t *colon = memchr(line.data, ':', line.size);
    if (!colon || colon == line.data) {
        fail(response, "a response header has no name");
        return;
    }
    struct span name = span_make(line.data, (size_t)(colon - line.data));
    struct span value = span_trim(span_from(line, name.size + 1), " \t");
    uint64_t length;
    if (same_name(name, span_text("content-length"))) {
        if (!digits_value(value, 10, LENGTH_DIGITS_MAX, &length) ||
            (response->sized && response->left != length)) {
            fail(response, "the response has an invalid Content-Length");
            return;
        }
        response->sized = true;
        response->left = length;
    } else if (same_name(name, span_text("transfer-encoding")) && response->lenient) {
        const struct span chunked = span_text("chunked");
        response->chunked = value.size >= chunked.size &&
                            same_name(span_from(value, value.size - chunked.size), chunked);
    } else if (same_name(name, span_text("transfer-encoding"))) {
        if (response->chunked || !same_name(value, span_text("chunked")))
            fail(response, "the response's Transfer-Encoding is not chunked");
        response->chunked = true;
    } else if (same_name(name, span_text("location"))) {
        buffer_reset(&response->location);
        buffer_append_span(&response->location, value);
    } else if (same_name(name, span_text("retry-after"))) {
        snprintf(response->retry_after, HTTP_DATE_SIZE, "%.*s", SPAN_PRINT(value));
    } else if (same_name(name, span_text("date"))) {
        snprintf(response->date, HTTP_DATE_SIZE, "%.*s", SPAN_PRINT(value));
    }
}

/* Chooses how to read the body, at the empty line that ends the headers. */
static void begin_body(struct http_response *response)
{
    if (response->status < 200)
        response->state = HTTP_RESPONSE_STATUS;
    else if (response->status == 204 || response->status == 304 || response->head_request)
        response->state = HTTP_RESPONSE_DONE;
    else if (response->chunked)
        response->state = HTTP_RESPONSE_CHUNK_HEAD;
    else if (!response->sized)
        response->state = HTTP_RESPONSE_UNSIZED;
    else if (response->left > response->body.maximum && !response->lenient)
        fail_for_size(response);
    else
        response->state = response->left > 0 ? HTTP_RESPONSE_SIZED : HTTP_RESPONSE_DONE;
}

/* Parses a chunk size line: "1a3f" or "1a3f;extension". */
static void read_chunk_size(struct http_response *response, struct span line)
{
    const uint8_t *semicolon = line.size ? memchr(line.data, ';', line.size) : NULL;
    if (semicolon)
        line.size = (size_t)(semicolon - line.data);
    if (!digits_value(span_trim(line, " \t"), 16, CHUNK_DIGITS_MAX, &response->left))
        fail(response, "a chunk of the response has no size");
    else if (response->left > response->body.maximum - response->body.size && !response->lenient)
        fail_for_size(response);
    else
        response->state = response->left > 0 ? HTTP_RESPONSE_CHUNK : HTTP_RESPONSE_TRAILERS;
}

static void read_line(struct http_response *response, struct span line)
{
    if (line.size > 0 && line.data[line.size - 1] == '\r')
        line.size--;
    bool empty = line.size == 0;
    switch (response->state) {
    case HTTP_RESPONSE_STATUS:
        read_status(response, line);
        break;
    case HTTP_RESPONSE_HEADERS:
        if (empty)
            begin_body(response);
        else
            read_header(response, line);
        break;
    case HTTP_RESPONSE_CHUNK_HEAD:
        read_chunk_size(response, line);
        break;
    case HTTP_RESPONSE_CHUNK_END:
        if (empty)
            response->state = HTTP_RESPONSE_CHUNK_HEAD;
        else
            fail(response, "a chunk of the response is longer than its size");
        break;
    default: /* trailers are ignored */
        if (empty)
            response->state = HTTP_RESPONSE_DONE;
        break;
    }
}

/* Buffers bytes up to the next newline, and parses the line once it is complete. Returns the unused
 * bytes. */
static struct span take_head(struct http_response *response, struct span bytes)
{
    const uint8_t *newline = memchr(bytes.data, '\n', bytes.size);
    size_t size = newline ? (size_t)(newline - bytes.data) : bytes.size;
    bool chunking =
        response->state == HTTP_RESPONSE_CHUNK_HEAD || response->state == HTTP_RESPONSE_CHUNK_END;
    if (!chunking)
        response->head_size += size + (newline != NULL);
    if (size > response->line.maximum - response->line.size ||
        response->head_size > HTTP_RESPONSE_HEAD_MAX) {
        fail(response, "the response headers are too many or too long");
        return SPAN_EMPTY;
    }
    if (!buffer_append(&response->line, bytes.data, size)) {
        fail(response, "out of memory");
        return SPAN_EMPTY;
    }
    if (!newline)
        return SPAN_EMPTY;
    read_line(response, buffer_span(&response->line));
    buffer_reset(&response->line);
    return span_from(bytes, size + 1);
}

/* --- the body --- */

static struct span take_body(struct http_response *response, struct span bytes)
{
    bool sized = response->state != HTTP_RESPONSE_UNSIZED;
    size_t size = sized && response->left < bytes.size ? (size_t)response->left : bytes.size;
    size_t capacity = response->body.maximum - response->body.size;
    if (size > capacity && !response->lenient) {
        fail_for_size(response);
        return SPAN_EMPTY;
    }
    if (!buffer_append(&response->body, bytes.data, size < capacity ? size : capacity)) {
        fail(response, "out of memory");
        return SPAN_EMPTY;
    }
    if (sized && (response->left -= size) == 0)
        response->state =
            response->state == HTTP_RESPONSE_CHUNK ? HTTP_RESPONSE_CHUNK_END : HTTP_RESPONSE_DONE;
    return span_from(bytes, size);
}

static bool is_over(const struct http_response *response)
{
    return response->state == HTTP_RESPONSE_DONE || response->state == HTTP_RESPONSE_INVALID;
}

bool http_response_feed(struct http_response *response, struct span bytes)
{
    while (bytes.size > 0 && !is_over(response)) {
        switch (response->state) {
        case HTTP_RESPONSE_SIZED:
        case HTTP_RESPONSE_UNSIZED:
        case HTTP_RESPONSE_CHUNK:
            bytes = take_body(response, bytes);
            break;
        default:
            bytes = take_head(response, bytes);
            break;
        }
    }
    return !is_over(response);
}

void http_response_end(struct http_response *response)
{
    if (response->state == HTTP_RESPONSE_UNSIZED)
        response->state = HTTP_RESPONSE_DONE;
    else if (!is_over(response))
        fail(response, "the connection closed before the response was complete");
}

/* --- Retry-After --- */

/* Parses the only date format that a server may send (RFC 9110, 5.6.7). */
static bool parse_date(const char *text, int64_t *seconds)
{
    struct tm parts = {};
    const char *end = strptime(text, "%a, %d %b %Y %T GMT", &parts);
    if (!end || *end != '\0')
        return false;
    *seconds = timegm(&parts);
    return true;
}

uint64_t http_response_retry_after(const struct http_response *response, int64_t now)
{
    const char *value = response->retry_after;
    int64_t until, sent;
    if (value[strspn(value, "0123456789")] == '\0')
        return strtoull(value, NULL, 10); /* saturates on overflow */
    if (!parse_date(value, &until))
        return 0;
    if (!parse_date(response->date, &sent))
        sent = now;
    return until > sent ? (uint64_t)(until - sent) : 0;
}
