/* Codes for the failures that a caller needs to tell apart, for example to suggest a fix.
 *
 * Functions report a failure by appending a message to a `struct buffer *error`. The function that
 * detects one of these causes also sets `error->code`. The code then travels with the message while
 * callers add context to it, so nobody has to match the text, which is free to change. */
#ifndef BASE_ERROR_CODE_H
#define BASE_ERROR_CODE_H

enum error_code {
    ERROR_UNSPECIFIED, /* no error, or one that no caller treats specially */

    /* Parsing and resolving addresses. */
    ERROR_MISSING_PORT,
    ERROR_HOST_NOT_FOUND,
    ERROR_HOST_IS_ASTERISK, /* the host "*", which other programs take for 0.0.0.0 */
    ERROR_DNS_FAILED,       /* the name servers failed or timed out */

    /* Binding TCP and UDP sockets. Unix sockets set no code: their messages include the fix. */
    ERROR_ADDRESS_IN_USE,
    ERROR_ADDRESS_NOT_LOCAL,
    ERROR_LISTEN_FAILED, /* for any other reason */

    /* Starting a member. */
    ERROR_NO_PRIVATE_ADDRESS,
    ERROR_SNAPSHOT_UNUSABLE,
};

#endif
