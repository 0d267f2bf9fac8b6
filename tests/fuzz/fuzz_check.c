/* A service's response to an HTTP health check, the excerpt of it that is logged, and the redirect that
 * it may be. Unlike the `kube` target, this parses leniently. The result must not depend on how the
 * response arrives. */
#include "fuzz_input.h"

#include "check_redirects.h"
#include "check_result.h"
#include "http_response.h"
#include "words.h"

#include <assert.h>

enum { BODY_KEPT_SIZE = 512 };

static void receive(struct http_response *response, bool head, struct span bytes, size_t piece)
{
    http_response_init(response, BODY_KEPT_SIZE);
    http_response_make_lenient(response, head);
    while (bytes.size > 0)
        if (!http_response_feed(response, take_bytes(&bytes, piece)))
            return;
    http_response_end(response);
}

static void excerpt(enum check_kind kind, struct span output)
{
    SCOPED(check_spec_fini) struct check_spec spec = {.kind = kind};
    BUFFER(line, 1 << 16);
    text_list_append(&spec.secrets, span_text("password"));
    check_append_excerpt(&line, &spec, output);
    for (size_t i = 0; i < line.size; i++)
        assert(line.data[i] >= ' ');
}

/* The server repeats its response. A redirect may change only the request's target, and must end. */
static void follow(const struct http_response *response)
{
    static const char rest[] = " HTTP/1.1\r\nHost: shop\r\nAuthorization: Basic dTpw\r\n\r\n";
    char host[] = "10.0.0.1", origin[] = "https://shop";
    struct check_spec spec = {
        .kind = CHECK_HTTP, .host = host, .port = 80, .claimed_origin = origin};
    struct check_redirects redirects;
    buffer_init(&spec.request, CHECK_REQUEST_SIZE_MAX);
    buffer_printf(&spec.request, "GET /a/b?c=/d%s", rest);
    bool is_ready = check_redirects_init(&redirects, &spec);
    for (size_t count = 1; is_ready && check_redirects_follow(&redirects, response); count++) {
        struct span request = buffer_span(&redirects.request);
        assert(count <= CHECK_REDIRECTS_MAX);
        assert(span_starts_with(request, "GET /") && span_ends_with(request, rest));
        for (size_t i = strlen("GET "); i < request.size - strlen(rest); i++)
            assert(request.data[i] > ' ' && request.data[i] <= '~' && request.data[i] != '#');
        struct span path = span_make(request.data, request.size - strlen(rest));
        assert(!span_contains(cut_comment(path, "?"), "/../"));
    }
    check_redirects_fini(&redirects);
    buffer_fini(&spec.request);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct span input = span_make(data, size);
    uint8_t options = take(&input);
    struct http_response whole, pieces;
    receive(&whole, options & 1, input, SIZE_MAX);
    receive(&pieces, options & 1, input, 1u + (options >> 1));
    assert(whole.state == HTTP_RESPONSE_DONE || whole.error);
    assert(whole.state == pieces.state && whole.status == pieces.status);
    assert(span_equal(buffer_span(&whole.body), buffer_span(&pieces.body)));
    assert(span_equal(buffer_span(&whole.location), buffer_span(&pieces.location)));
    if (whole.state == HTTP_RESPONSE_DONE)
        follow(&whole);
    excerpt(CHECK_HTTP, buffer_span(&whole.body));
    excerpt(CHECK_COMMAND, input);
    http_response_fini(&whole);
    http_response_fini(&pieces);
    return 0;
}
