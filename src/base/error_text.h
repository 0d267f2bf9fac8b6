/* The error messages that RPC clients recognize.
 *
 * The RPC protocol reports a failure as a string and has no error codes, so these texts are part of
 * the protocol: they are HashiCorp Serf's, and must not be reworded. The code that detects a
 * failure builds its message from the constant, and rpc_error.h maps the message back to an error
 * code. */
#ifndef BASE_ERROR_TEXT_H
#define BASE_ERROR_TEXT_H

/* The beginning of the Error field of a response. */
#define ERROR_TEXT_AUTH_REQUIRED       "Authentication required"
#define ERROR_TEXT_AUTH_INVALID        "Invalid authentication token"
#define ERROR_TEXT_PERMISSION_DENIED   "Permission denied"
#define ERROR_TEXT_KEY_NOT_BASE64      "illegal base64 data"
#define ERROR_TEXT_UNSUPPORTED_COMMAND "Unsupported command"
#define ERROR_TEXT_QUERIES_UNSUPPORTED "Feature not supported"
#define ERROR_TEXT_UNKNOWN_LOG_LEVEL   "Unknown log level"

/* Parts of the messages with which members reject a key operation. */
#define ERROR_TEXT_ENCRYPTION_DISABLED "encryption not enabled"
#define ERROR_TEXT_KEY_IS_PRIMARY      "removing the primary key is not allowed"
#define ERROR_TEXT_KEY_NOT_INSTALLED   "requested key is not in the keyring"

/* Parts of the error of a join, which has a line for each address that failed. */
#define ERROR_TEXT_CONNECTION_REFUSED "connection refused" /* what ECONNREFUSED is printed as */
#define ERROR_TEXT_LOOKUP             "lookup "            /* followed by the host name */

#endif
