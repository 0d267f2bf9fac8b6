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

/* --- lines of a log ---
 *
 * printf for lines about names that others chose: those may have any byte in them. */

/* Like vsnprintf, except that "%.*s" copies exactly that many bytes, even if they include a NUL.
 * `size` must be at least 1. Returns the number of bytes written, excluding the terminator, which
 * is at most `size` - 1. %n and long double are not supported. */
size_t log_text_format(char *out, size_t size, const char *format, va_list arguments)
    __attribute__((format(printf, 3, 0)));

/* --- texts in files ---
 *
 * Text as editors, shells and templates leave it in files and variables: with a byte order mark in
 * front, as UTF-16, with a newline at the end. */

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
