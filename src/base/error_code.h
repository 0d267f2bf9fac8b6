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
    ERROR_HOST_IS_PORT,     /* a host such as "8080"; the message shows the right form */
    ERROR_DNS_FAILED,       /* the name servers failed or timed out */

    /* Binding TCP and UDP sockets. The messages about Unix sockets include the fix instead. */
    ERROR_ADDRESS_IN_USE,
    ERROR_ADDRESS_NOT_LOCAL,
    ERROR_PRIVILEGED_PORT,
    ERROR_LISTEN_FAILED, /* for any other reason */

    /* Writing a file, or creating a Unix socket. */
    ERROR_NO_SPACE, /* the disk is full, or the user's quota is used up */

    /* Starting a member. */
    ERROR_NO_PRIVATE_ADDRESS,
    ERROR_SNAPSHOT_UNUSABLE,
    ERROR_INVALID_NODE_NAME,
    ERROR_KEYRING_SOURCE, /* the file that keyring_source names cannot be loaded */

    /* Changing the tags, services or jobs of an agent. */
    ERROR_TAGS_FULL,

    /* Joining a cluster. */
    ERROR_PEER_KEY_UNKNOWN,  /* no installed key decrypts the peer's response */
    ERROR_PEER_IS_ENCRYPTED, /* the response is encrypted, and this member has no keyring */

    /* Sending a user event, a query or a response. */
    ERROR_MESSAGE_TOO_LARGE,
    ERROR_SEND_QUEUE_FULL, /* it may succeed later */
    ERROR_ALREADY_ANSWERED,

    /* Calling an agent. Except for the timeout, these come from rpc_error.h. */
    ERROR_AGENT_TIMED_OUT,
    ERROR_AUTH_REQUIRED,
    ERROR_AUTH_INVALID,
    ERROR_PERMISSION_DENIED,
    ERROR_KEY_NOT_BASE64,
    ERROR_UNSUPPORTED_COMMAND, /* the agent is HashiCorp Serf, or lacks a new command */
    ERROR_QUERIES_UNSUPPORTED, /* the agent's protocol version is too low */
    ERROR_UNKNOWN_LOG_LEVEL,
    ERROR_ENCRYPTION_DISABLED,
    ERROR_KEY_IS_PRIMARY,
    ERROR_KEY_NOT_INSTALLED,

    /* Connecting to an agent or to another member. */
    ERROR_CONNECTION_REFUSED,
};

#endif
