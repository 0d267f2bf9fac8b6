/* Cleans up text as editors, shells and templates leave it in files and environment variables: with
 * a byte order mark, in UTF-16, in quotes or with a trailing newline. */
#ifndef BASE_SAVED_TEXT_H
#define BASE_SAVED_TEXT_H

#include "buffer.h"

/* Converts the contents of a file to plain UTF-8, in place. It drops a byte order mark, and
 * converts UTF-16 that begins with a byte order mark or an ASCII character. Incomplete characters
 * become U+FFFD. Returns false, leaving the text unchanged, if the result does not fit or memory
 * runs out. */
bool saved_text_decode(struct buffer *text);

/* Returns the significant part of a key, token or password, as a view into `text`. It strips byte
 * order marks, whitespace and one pair of quotes, which `docker run --env-file` leaves in a value.
 * The agent and its clients both apply this before they compare secrets. */
struct span secret_text(struct span text);

#endif
