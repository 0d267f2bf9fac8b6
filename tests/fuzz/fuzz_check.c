/* A service's response to an HTTP health check, and the excerpt of it that is logged. Unlike the
 * `kube` target, this parses leniently. The result must not depend on how the response arrives. */
#include "fuzz_input.h"

#include "check_result.h"
#include "http_response.h"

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
    excerpt(CHECK_HTTP, buffer_span(&whole.body));
    excerpt(CHECK_COMMAND, input);
    http_response_fini(&whole);
    http_response_fini(&pieces);
    return 0;
}
