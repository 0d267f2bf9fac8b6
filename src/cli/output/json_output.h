/* JSON as Serf prints it, which scripts compare (agent specification, 1.4): two spaces a level,
 * "{}" when empty, "<", ">", "&", U+2028 and U+2029 escaped, and U+FFFD for bytes that are no
 * UTF-8. Keys stay in the order in which they were set. */
#ifndef CLI_JSON_OUTPUT_H
#define CLI_JSON_OUTPUT_H

#include "member_list.h"

#include <jansson.h>

enum { JSON_IN_ONE_LINE = -1 }; /* a depth: no blanks, and no newlines */

/* A string of any bytes, also of those that Jansson refuses elsewhere. */
json_t *json_text(struct span text);
json_t *json_number(uint64_t number);

struct json_member {
    const char *key;
    json_t *value; /* NULL: null */
};

/* JSON_OBJECT({"key", value}, {"other", value}), with at least one member. */
#define JSON_OBJECT(...) json_object_of((const struct json_member[]){__VA_ARGS__, {0}})
json_t *json_object_of(const struct json_member *members);

/* An object of texts. */
json_t *json_pairs(const struct pair_list *values);

/* Sets a member whose key may have any bytes. */
void json_set_new(json_t *object, struct span key, json_t *value);

/* Appends the value, which stands at this depth of a document, and releases it. A value of NULL, for
 * which there was no memory, leaves out->failed. */
void json_print_new(struct buffer *out, json_t *value, int depth);

#endif
