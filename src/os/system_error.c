/* Error messages in Go's wording. Go's text for an errno is the C library's with a lowercase first
 * letter. */
#include "system_error.h"

#include <ctype.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>

const char *system_error_text(int error_number)
{
    /* The alignment matches that of the section that follows in memory. It works around the mold
     * linker, which write-protects the pages from this variable's address on. */
    static thread_local alignas(16) char text[128];
    snprintf(text, sizeof text, "%s", strerror(error_number));
    if (!isupper((unsigned char)text[1]))
        text[0] = (char)tolower((unsigned char)text[0]);
    return text;
}

bool is_lack_of_space(int error_number)
{
    return error_number == ENOSPC || error_number == EDQUOT;
}

static void append_reason(struct buffer *error, const char *step, int error_number)
{
    if (error_number == ETIME)
        buffer_append_text(error, ": i/o timeout");
    else
        buffer_printf(error, ": %s: %s", step, system_error_text(error_number));
}

void listen_error_text(struct buffer *error, const char *network, const struct endpoint *address,
                       const char *step, int error_number)
{
    bool privileged = error_number == EACCES && address->port < IPPORT_RESERVED;
    error->code = error_number == EADDRINUSE      ? ERROR_ADDRESS_IN_USE
                  : error_number == EADDRNOTAVAIL ? ERROR_ADDRESS_NOT_LOCAL
                  : privileged                    ? ERROR_PRIVILEGED_PORT
                                                  : ERROR_LISTEN_FAILED;
    buffer_printf(error, "listen %s %s", network, ENDPOINT_TEXT(address));
    append_reason(error, step, error_number);
}

void dial_error_text(struct buffer *error, const char *network, const struct endpoint *remote,
                     const char *step, int error_number)
{
    buffer_printf(error, "dial %s %s", network, ENDPOINT_TEXT(remote));
    append_reason(error, step, error_number);
}

void stream_error_text(struct buffer *error, const char *operation, const struct endpoint *local,
                       const struct endpoint *remote, int error_number)
{
    buffer_printf(error, "%s tcp %s->%s", operation, ENDPOINT_TEXT(local), ENDPOINT_TEXT(remote));
    append_reason(error, operation, error_number);
}
