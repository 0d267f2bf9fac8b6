/* Formats system errors in the wording of Go's net and os packages, which is what Serf's users know
 * and search for. */
#ifndef OS_SYSTEM_ERROR_H
#define OS_SYSTEM_ERROR_H

#include "buffer.h"
#include "endpoint.h"

/* Returns the text for an errno, such as "connection refused". It is never NULL, and is valid until
 * the next call on this thread. */
const char *system_error_text(int error_number);

/* Returns whether an errno means that the disk is full, or that the user's quota is used up. */
bool is_lack_of_space(int error_number);

/* Each of these appends a message to `error`:
 *
 *   listen_error_text  "listen tcp 127.0.0.1:7373: bind: address already in use"
 *   dial_error_text    "dial tcp 127.0.0.77:7946: connect: connection refused"
 *   stream_error_text  "read tcp LOCAL->REMOTE: read: connection reset by peer"
 *
 * `step` is the name of the failed system call. ETIME stands for our own deadline, and gives "dial
 * tcp 10.0.0.1:7946: i/o timeout". An endpoint without an address prints as ":port".
 * listen_error_text also sets the error's code. */
void listen_error_text(struct buffer *error, const char *network, const struct endpoint *address,
                       const char *step, int error_number);
void dial_error_text(struct buffer *error, const char *network, const struct endpoint *remote,
                     const char *step, int error_number);
void stream_error_text(struct buffer *error, const char *operation, const struct endpoint *local,
                       const struct endpoint *remote, int error_number);

#endif
