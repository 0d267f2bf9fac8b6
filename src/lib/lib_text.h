/* Turns spans into the C strings of the public API. Text from peers can contain NUL bytes, which
 * would silently cut a C string short, so they are replaced. */
#ifndef LIB_LIB_TEXT_H
#define LIB_LIB_TEXT_H

#include "buffer.h"

/* Copies the text to `place`, which has text.size + 1 bytes, replacing any NUL in it with '?'. */
void put_c_text(char *place, struct span text);

/* Appends the text as a C string, replacing any NUL in it with '?'. Returns false if it does not
 * fit. */
bool append_c_text(struct buffer *buffer, struct span text);

#endif
