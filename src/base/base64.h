/* Base64 with padding (RFC 4648, section 4), the text form of encryption keys. */
#ifndef BASE_BASE64_H
#define BASE_BASE64_H

#include "buffer.h"

/* Appends the decoded bytes to `out`, skipping line breaks. Returns false if `out` is full, or if
 * the text is invalid; `*offset` is then the position of the first invalid character. */
bool base64_decode(struct span text, struct buffer *out, size_t *offset);

/* Like base64_decode, but on failure appends "illegal base64 data at input byte N" to `error`. */
bool base64_read(struct span text, struct buffer *out, struct buffer *error);

/* Appends the padded encoding of `bytes`. On failure, out->failed is set. */
void base64_encode(struct span bytes, struct buffer *out);

#endif
