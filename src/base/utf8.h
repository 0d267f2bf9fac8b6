/* UTF-8 decoding and encoding.
 *
 * Names, tags and payloads are arbitrary bytes, so every function here copes with malformed input.
 * Validation is as strict as Go's: overlong forms, surrogates and code points above U+10FFFF are
 * invalid. */
#ifndef BASE_UTF8_H
#define BASE_UTF8_H

#include "buffer.h"

enum { UNICODE_REPLACEMENT = 0xfffd };

/* Returns the size in bytes of the character at `p`, or 0 if no valid character starts there.
 * `left` is the number of readable bytes and must be at least 1. */
size_t utf8_size(const uint8_t *p, size_t left);

/* Decodes the character at `p`. `size` is the result of utf8_size; if it is 0, the first byte is
 * returned as it is. */
uint32_t utf8_code(const uint8_t *p, size_t size);

/* Returns true if all of `text` is valid UTF-8. */
bool is_utf8(struct span text);

/* Return at most the first or the last `size` bytes of `text`, without cutting a character. */
struct span utf8_prefix(struct span text, size_t size);
struct span utf8_suffix(struct span text, size_t size);

/* Encodes `code`, which is at most U+10FFFF, and returns the number of bytes written. */
size_t utf8_write(char out[4], uint32_t code);

/* Returns true for the characters beyond ASCII that are unsafe to print: C1 controls, which a
 * terminal executes, and formatting characters that are invisible, break the line or change the
 * direction of the text. The joiners U+200C and U+200D are not among them, because emoji and
 * several scripts need them. */
bool unicode_is_hidden(uint32_t code);

#endif
