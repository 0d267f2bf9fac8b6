/* JSON as people type it into files. Each value has its line, so that errors about it can name the
 * place. Errors of syntax have a line, a key and a remedy.
 *
 * Also accepted: a literal tab in a string, and no-break spaces and byte order marks between
 * values, which editors and web pages leave there. */
#ifndef BASE_JSON_READER_H
#define BASE_JSON_READER_H

#include "buffer.h"
#include "json_writer.h"
#include "utf8.h"

enum { JSON_NESTING_MAX = 64 }; /* lists and objects within each other */

enum json_kind {
    JSON_IS_NULL,
    JSON_IS_BOOLEAN,
    JSON_IS_NUMBER,
    JSON_IS_STRING,
    JSON_IS_LIST,
    JSON_IS_OBJECT,
};

struct json_value {
    enum json_kind kind;
    size_t line;              /* from 1; of a member of an object, where its name is */
    struct span name;         /* of a member of an object; a NUL follows */
    struct span text;         /* a string without quotes and escapes, and a NUL follows; a number or
                                 word as it is written */
    struct json_value *first; /* of a list or an object; NULL: it is empty */
    struct json_value *next;  /* in the same list or object */
};

/* Which values stay out of errors, by the name of their member; empty outside of objects. */
typedef bool json_is_secret(struct span name);

struct json_document {
    struct json_value *root; /* what it points to belongs to the document */
    size_t ignored_line;     /* of what follows it, other than a comment; 0: nothing */
    struct json_value *values;
    char *text;
    size_t text_size;
};

/* Reads the first value in `text`; what follows it is ignored, as Serf does. `is_secret` may be
 * NULL. False, with nothing to _fini, and in `error` "line 2, column 9: ..." and a remedy. */
bool json_read(struct json_document *document, struct span text, json_is_secret *is_secret,
               struct buffer *error);
/* Wipes the text, which may hold secrets. */
void json_document_fini(struct json_document *document);

/* Returns the first value, starting with `value` itself and going on to its descendants, whose name
 * or text contains a NUL byte (written as \u0000), or NULL if there is none. Check this before
 * using a value as a C string, which would silently cut it short. */
const struct json_value *json_find_nul(const struct json_value *value);

/* The number, without its fraction; false when it doesn't fit. */
bool json_whole_number(const struct json_value *value, int64_t *number);

/* Appends "the string \"x\"", "the number 5", "a list"; a long string is cut. */
void json_describe(struct buffer *out, const struct json_value *value);

#endif
