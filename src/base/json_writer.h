/* A streaming JSON writer: the one place where the project produces JSON.
 *
 * Values are appended straight to a buffer, so a list of thousands of members needs no tree. The
 * writer adds the commas, colons and indentation:
 *
 *     struct json_writer json = json_writer_make(&out, JSON_STYLE_COMPACT);
 *     json_begin_object(&json);
 *     json_field_string(&json, "name", member->name);
 *     json_key(&json, "ports");
 *     json_begin_array(&json);
 *     json_write_uint(&json, 7946);
 *     json_end_array(&json);
 *     json_end_object(&json);
 *
 * Scripts compare our output with Serf's, so the layout and the escapes are those of Go's
 * encoding/json: "<", ">" and "&" are escaped, and each byte of invalid UTF-8 becomes \ufffd. In
 * addition, DEL and the characters of unicode_is_hidden are escaped. That does not change what a
 * parser reads, and it makes the output safe to print on a terminal.
 *
 * No function reports an error. If the buffer is full or memory runs out, its `failed` flag is set,
 * and the caller checks that once at the end. No newline follows the outermost value. */
#ifndef BASE_JSON_WRITER_H
#define BASE_JSON_WRITER_H

#include "buffer.h"

enum json_style {
    JSON_STYLE_COMPACT,  /* one line without spaces, like Go's json.Marshal */
    JSON_STYLE_INDENTED, /* two spaces per level, like json.MarshalIndent; "{}" or "[]" if empty */
};

/* A writer owns nothing and needs no cleanup. To take back a value, save a copy of the writer and
 * the size of the buffer, and restore both. */
struct json_writer {
    struct buffer *out;
    enum json_style style;
    unsigned depth; /* number of open objects and arrays */
    bool has_value; /* the innermost of them is not empty, so the next entry needs a comma */
    bool after_key; /* a key has been written, and its value comes next */
};

/* Returns a writer that appends to `out`. Several values at the top level are separated by commas,
 * which gives a fragment that json_write_raw can insert into an array later. For one document per
 * line, make a new writer for each. */
static inline struct json_writer json_writer_make(struct buffer *out, enum json_style style)
{
    return (struct json_writer){.out = out, .style = style};
}

/* --- objects and arrays --- */

void json_begin_object(struct json_writer *json);
void json_end_object(struct json_writer *json);
void json_begin_array(struct json_writer *json);
void json_end_array(struct json_writer *json);

/* Write the key of the next member of an object. Exactly one value must follow. Members appear in
 * the order in which they are written. */
void json_key(struct json_writer *json, const char *key);
void json_key_span(struct json_writer *json, struct span key);

/* --- values --- */

/* Writes any bytes, including NUL, as a string. */
void json_write_string(struct json_writer *json, struct span value);
/* Writes a C string. NULL is written as the empty string. */
void json_write_text(struct json_writer *json, const char *value);
/* Writes the bytes as a base64 string, as Go does for a []byte. */
void json_write_base64(struct json_writer *json, struct span bytes);
void json_write_int(struct json_writer *json, int64_t value);
void json_write_uint(struct json_writer *json, uint64_t value);
/* Writes 17 significant digits, which read back as the same double. NaN and the infinities have no
 * form in JSON and become null. */
void json_write_double(struct json_writer *json, double value);
void json_write_bool(struct json_writer *json, bool value);
void json_write_null(struct json_writer *json);
/* Writes a Unix time in the form "2006-01-02T15:04:05Z", or null if it is out of range. */
void json_write_time(struct json_writer *json, int64_t seconds);
/* Inserts text that is already JSON, without checking or indenting it: one value, or in an array
 * several values separated by commas. Empty text inserts nothing. */
void json_write_raw(struct json_writer *json, struct span encoded);

/* --- a key and its value in one call --- */

void json_field_string(struct json_writer *json, const char *key, struct span value);
void json_field_text(struct json_writer *json, const char *key, const char *value);
void json_field_int(struct json_writer *json, const char *key, int64_t value);
void json_field_uint(struct json_writer *json, const char *key, uint64_t value);
void json_field_double(struct json_writer *json, const char *key, double value);
void json_field_bool(struct json_writer *json, const char *key, bool value);
void json_field_null(struct json_writer *json, const char *key);
void json_field_time(struct json_writer *json, const char *key, int64_t seconds);

/* Writes the member "payload". A JSON string cannot carry invalid UTF-8, so in that case
 * "payload_base64" follows with the exact bytes. */
void json_field_payload(struct json_writer *json, struct span payload);

/* --- without a writer --- */

/* Appends `text` as one quoted and escaped JSON string. */
void json_append_string(struct buffer *out, struct span text);

#endif
