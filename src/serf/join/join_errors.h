/* Summarizes what went wrong in a join, for the result of the join command and for the log. */
#ifndef SERF_JOIN_ERRORS_H
#define SERF_JOIN_ERRORS_H

#include "buffer.h"
#include "join.h"

enum { JOIN_ERROR_TEXT_MAX = 65536 }; /* bytes */

/* Returns whether an address could not be resolved, so that the list of contacts is incomplete. */
bool join_has_unresolved(const struct join *join);

/* Returns whether an address could not be resolved or a contact failed. */
bool join_has_failures(const struct join *join);

/* Appends the errors in the order of the address list, each with a suggested fix if there is one.
 * The default layout is HashiCorp Serf's: a count, then one line per error. With `one_line`, they
 * are separated by "; ". */
void join_error_text(const struct join *join, bool one_line, struct buffer *out);

#endif
