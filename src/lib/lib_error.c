/* Fills in struct cserf_error. Its text has a fixed size, so reporting an error never allocates. */
#include "lib_error.h"

#include "lib_text.h"

enum cserf_code lib_fail_span(struct cserf_error *error, enum cserf_code code, struct span text)
{
    if (!error)
        return code;
    if (text.size >= CSERF_ERROR_TEXT_SIZE)
        text.size = CSERF_ERROR_TEXT_SIZE - 1;
    error->code = code;
    put_c_text(error->text, text);
    return code;
}

enum cserf_code lib_fail(struct cserf_error *error, enum cserf_code code, const char *text)
{
    return lib_fail_span(error, code, span_text(text));
}

enum cserf_code lib_ok(struct cserf_error *error)
{
    return lib_fail_span(error, CSERF_OK, SPAN_EMPTY);
}

enum cserf_code lib_no_memory(struct cserf_error *error)
{
    return lib_fail(error, CSERF_NO_MEMORY, "out of memory");
}
