/* The templates of `serf render`. The input is a template, a NUL, and a member list as the agent sends it. */
#include "member_template.h"

#include <assert.h>
#include <string.h>

enum { OUTPUT_SIZE_MAX = 64 * 1024 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    SCOPED(member_list_fini) struct member_list members = {};
    BUFFER(error, OUTPUT_SIZE_MAX);
    size_t length = strnlen((const char *)data, size);
    struct member_template *template = member_template_new(span_make(data, length), NULL, &error);
    assert(template || error.size > 0);
    if (!template)
        return 0;
    if (length < size &&
        !member_list_read(&members, span_make(data + length + 1, size - length - 1), IGNORED_ERROR))
        member_list_fini(&members);
    for (enum template_escape escape = ESCAPE_WORD; escape <= ESCAPE_TEXT; escape++) {
        BUFFER(out, OUTPUT_SIZE_MAX);
        BUFFER(altered, OUTPUT_SIZE_MAX);
        member_template_render(template, &members, escape, &out, &altered);
    }
    member_template_free(template);
    return 0;
}
