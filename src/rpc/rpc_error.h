/* Maps the error strings of the RPC protocol to error codes.
 *
 * A response carries nothing but a message, so this is the one place where a client looks at the
 * text of an error. It compares against the constants of error_text.h, which the agent uses too. */
#ifndef RPC_RPC_ERROR_H
#define RPC_RPC_ERROR_H

#include "error_code.h"
#include "span.h"

/* Returns the code for the Error field of a response, or ERROR_UNSPECIFIED. rpc_client_call stores
 * it in the `code` of its error buffer. */
enum error_code rpc_error_classify(struct span message);

/* Returns true if `code` is among the causes in a report that can have several: the error of a
 * join, or the per-member messages of a key operation. */
bool rpc_error_includes(struct span report, enum error_code code);

#endif
