/* Prints msgpack values in Go syntax, as the `serf monitor` of HashiCorp Serf does (agent
 * specification, 2). The format is not a stable interface. */
#ifndef CLI_VALUE_TEXT_H
#define CLI_VALUE_TEXT_H

#include "buffer.h"

/* Appends one encoded value as a Go literal, such as []byte{0x70}. Returns false if it does not
 * decode or is nested deeper than MSGPACK_DEPTH_MAX. */
bool value_text(struct span value, struct buffer *out);

#endif
