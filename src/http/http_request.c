/* The HTTP request parser. Of the header fields, it reads only Host. */
#include "http_request.h"

#include "words.h"

static enum http_parse_result refuse(struct http_request *request, unsigned status)
{
    request->status = status;
    return HTTP_REFUSED;
}

/* Returns the size of the head, including the empty line that ends it, or 0 if it is incomplete. */
static size_t head_size(struct span bytes)
{
    size_t line = 0; /* where the current line starts */
    for (size_t i = 0; i < bytes.size; i++) {
        if (bytes.data[i] != '\n')
            continue;
        if (line > 0 && (i == line || (i == line + 1 && bytes.data[line] == '\r')))
            return i + 1;
        line = i + 1;
    }
    return 0;
}

static enum http_parse_result parse_line(struct span line, bool any_method,
                                         struct http_request *request)
{
    struct span method = take_field(&line, " "), target = take_field(&line, " ");
    if (method.size == 0 || target.size == 0 || line.size < 6 || memcmp(line.data, "HTTP/", 5) != 0)
        return refuse(request, 400);
    request->http_1_0 = span_equal_text(line, "HTTP/1.0");
    if (!request->http_1_0 && !span_equal_text(line, "HTTP/1.1"))
        return refuse(request, 505);
    request->head = span_equal_text(method, "HEAD");
    request->method = method;
    if (!any_method && !request->head && !span_equal_text(method, "GET"))
        return refuse(request, 405);
    if (target.data[0] != '/')
        return refuse(request, 400);
    const uint8_t *query = memchr(target.data, '?', target.size);
    request->path = query ? span_make(target.data, (size_t)(query - target.data)) : target;
    request->query = span_from(target, request->path.size + 1);
    return HTTP_READY;
}

#define HOST_PREFIX "host:"
enum { HOST_PREFIX_SIZE = sizeof HOST_PREFIX - 1 };

static bool is_host_field(struct span line)
{
    return line.size >= HOST_PREFIX_SIZE &&
           same_letters(line.data, (const uint8_t *)HOST_PREFIX, HOST_PREFIX_SIZE);
}

/* Returns the value of the Host header, or an empty span. */
static struct span find_host(struct span lines)
{
    for (struct span line; take_line(&lines, &line);)
        if (is_host_field(line))
            return span_trim(span_from(line, HOST_PREFIX_SIZE), " \t\r");
    return SPAN_EMPTY;
}

/* Returns whether the first byte is a letter, as in every method. This rejects other protocols at
 * once, since they might never send something that ends a head. */
static bool may_be_http(struct span bytes)
{
    uint8_t first = bytes.size > 0 ? bytes.data[0] | 0x20 : 'a';
    return first >= 'a' && first <= 'z';
}

static enum http_parse_result parse(struct span bytes, bool any_method,
                                    struct http_request *request)
{
    *request = (struct http_request){};
    if (!may_be_http(bytes))
        return refuse(request, 400);
    size_t size = head_size(bytes);
    if (size > HTTP_HEAD_SIZE_MAX || (size == 0 && bytes.size >= HTTP_HEAD_SIZE_MAX))
        return refuse(request, 431);
    if (size == 0)
        return HTTP_INCOMPLETE;
    if (memchr(bytes.data, '\0', size))
        return refuse(request, 400);
    struct span head = span_make(bytes.data, size), line;
    take_line(&head, &line);
    request->size = size;
    request->fields = head;
    request->host = find_host(head);
    if (line.size > 0 && line.data[line.size - 1] == '\r')
        line.size--;
    return parse_line(line, any_method, request);
}

enum http_parse_result http_request_parse(struct span bytes, struct http_request *request)
{
    return parse(bytes, false, request);
}

enum http_parse_result http_request_parse_any_method(struct span bytes,
                                                     struct http_request *request)
{
    return parse(bytes, true, request);
}

/* Returns whether the byte ends the head. */
static bool take_byte(struct http_head_reader *reader, uint8_t byte)
{
    struct span line = span_from(buffer_span(&reader->kept), reader->line_start);
    bool is_other_field = reader->line_start > 0 && !is_host_field(line);
    if (byte != '\n') {
        if (!is_other_field || line.size < HOST_PREFIX_SIZE)
            buffer_append_u8(&reader->kept, byte);
        return false;
    }
    bool ends_head = is_other_field && (line.size == 0 || span_equal_text(line, "\r"));
    if (is_other_field && !ends_head)
        buffer_truncate(&reader->kept, reader->line_start);
    else
        buffer_append_u8(&reader->kept, byte);
    reader->line_start = reader->kept.size;
    return ends_head;
}

enum http_parse_result http_head_read(struct http_head_reader *reader, struct span bytes,
                                      struct http_request *request)
{
    *request = (struct http_request){};
    reader->kept.maximum = HTTP_HEAD_SIZE_MAX;
    if (reader->size == 0 && !may_be_http(bytes))
        return refuse(request, 400);
    for (size_t i = 0; i < bytes.size; i++) {
        if (bytes.data[i] == '\0')
            return refuse(request, 400);
        bool ends_head = take_byte(reader, bytes.data[i]);
        if (reader->kept.failed)
            return refuse(request, 500);
        if (ends_head || reader->kept.size == HTTP_HEAD_SIZE_MAX)
            return http_request_parse(buffer_span(&reader->kept), request);
        if (++reader->size == HTTP_STREAMED_HEAD_SIZE_MAX)
            return refuse(request, 431);
    }
    return HTTP_INCOMPLETE;
}

void http_head_reader_fini(struct http_head_reader *reader)
{
    buffer_fini(&reader->kept);
}

bool http_request_starts(struct span bytes)
{
    size_t size = 0;
    while (size < bytes.size && bytes.data[size] >= 'A' && bytes.data[size] <= 'Z')
        size++;
    return size > 0 && (size == bytes.size || bytes.data[size] == ' ');
}
