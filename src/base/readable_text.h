/* Escapes untrusted text (names, tags, payloads, errors) for display on a terminal, so that it
 * cannot move the cursor, forge a line or hide anything. */
#ifndef BASE_READABLE_TEXT_H
#define BASE_READABLE_TEXT_H

#include "buffer.h"

/* Appends `text` for use within one line. Control characters become "\n", "\t", "\x1b" or "\u009b",
 * invisible and bidirectional formatting characters become "\u202e", and invalid UTF-8 becomes
 * "\xff". Everything else, including a backslash, is unchanged. Returns false if `out` has
 * failed. */
bool buffer_append_readable(struct buffer *out, struct span text);

/* Like buffer_append_readable, but for text with several lines: LF, CR LF and tabs are kept. */
bool buffer_append_readable_lines(struct buffer *out, struct span text);

enum { READABLE_TEXT_SIZE = 4 * 512 + 1 }; /* holds 512 bytes even if all of them are escaped */

/* Writes `text` like buffer_append_readable, as a C string that is cut off if it is too long. Returns
 * `out`. */
const char *readable_text(struct span text, char out[READABLE_TEXT_SIZE]);

/* For a name in a formatted message, with a temporary that lives until the end of the enclosing block. */
#define READABLE_TEXT(text) readable_text(text, (char[READABLE_TEXT_SIZE]){})

#endif
