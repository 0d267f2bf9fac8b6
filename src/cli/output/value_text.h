#ifndef CLI_VALUE_TEXT_H
#define CLI_VALUE_TEXT_H

#include "buffer.h"

/* Appends any msgpack value as `serf monitor` of Serf prints it: the literals of the Go language, such
 * as []byte{0x70} (agent specification, 2; not a stable interface). False when it does not decode. */
bool value_text(struct span value, struct buffer *out);

#endif
