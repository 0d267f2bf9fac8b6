/* Copies a parsed document into a Jansson tree. Jansson's functions accept NULL for a value that could
 * not be allocated, and then fail themselves. */
#include "json_tree.h"

#include "json_reader.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>

#define REPLACEMENT_CHARACTER "\ufffd"

/* Returns `text`, which ends with a NUL, as a C string. Only a text that also contains one is copied
 * to `storage`. Returns NULL if memory runs out. */
static const char *without_nul(struct span text, struct buffer *storage)
{
    if (!memchr(text.data, '\0', text.size))
        return (const char *)text.data;
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] == '\0')
            buffer_append_text(storage, REPLACEMENT_CHARACTER);
        else
            buffer_append_u8(storage, text.data[i]);
    return storage->failed ? NULL : buffer_text(storage);
}

static json_t *copy_string(struct span text)
{
    SECRET_BUFFER(storage, SIZE_MAX);
    return json_string_nocheck(without_nul(text, &storage));
}

static json_t *copy_number(struct span text)
{
    const char *start = (const char *)text.data;
    char *end;
    errno = 0;
    long long whole = strtoll(start, &end, 10);
    if (errno == 0 && end == start + text.size)
        return json_integer(whole);
    double real = strtod(start, NULL);
    return json_real(isinf(real) ? copysign(1e308, real) : real);
}

static json_t *copy_value(const struct json_value *value);

static bool add_child(json_t *parent, const struct json_value *child)
{
    BUFFER(storage, SIZE_MAX);
    if (json_is_array(parent))
        return json_array_append_new(parent, copy_value(child)) == 0;
    const char *key = without_nul(child->name, &storage);
    return json_object_set_new_nocheck(parent, key, copy_value(child)) == 0;
}

/* Takes over `parent`. */
static json_t *copy_children(json_t *parent, const struct json_value *value)
{
    for (const struct json_value *child = value->first; parent && child; child = child->next) {
        if (!add_child(parent, child)) {
            json_decref(parent);
            return NULL;
        }
    }
    return parent;
}

static json_t *copy_value(const struct json_value *value)
{
    switch (value->kind) {
    case JSON_IS_BOOLEAN:
        return json_boolean(span_equal_text(value->text, "true"));
    case JSON_IS_NUMBER:
        return copy_number(value->text);
    case JSON_IS_STRING:
        return copy_string(value->text);
    case JSON_IS_LIST:
        return copy_children(json_array(), value);
    case JSON_IS_OBJECT:
        return copy_children(json_object(), value);
    case JSON_IS_NULL:
        break;
    }
    return json_null();
}

json_t *json_tree_parse(struct span text)
{
    SCOPED(json_document_fini) struct json_document document = {};
    if (!json_read(&document, text, NULL, IGNORED_ERROR) || document.end < text.size)
        return NULL;
    return copy_value(document.root);
}
