/* Passes tag maps and relayed documents to the JSON writer. */
#include "json_output.h"

#include "pair_list.h"
#include "utf8.h"

#include <stdlib.h>

void json_write_pairs(struct json_writer *json, const struct pair_list *pairs)
{
    json_begin_object(json);
    for (size_t i = 0; i < pairs->count; i++) {
        if (i + 1 < pairs->count && span_equal(pairs->pairs[i].key, pairs->pairs[i + 1].key))
            continue;
        json_key_span(json, pairs->pairs[i].key);
        json_write_string(json, pairs->pairs[i].value);
    }
    json_end_object(json);
}

struct tree_member {
    struct span key;
    const json_t *value;
};

static int compare_keys(const void *a, const void *b)
{
    const struct tree_member *x = a, *y = b;
    return span_compare(x->key, y->key);
}

static void write_object(struct json_writer *json, const json_t *tree, enum json_key_order order)
{
    json_t *object = (json_t *)(uintptr_t)tree; /* Jansson's iterators take no const pointer */
    struct tree_member *members = calloc(json_object_size(object) + 1, sizeof *members);
    size_t count = 0;
    if (!members) {
        json->out->failed = true;
        json_write_null(json);
        return;
    }
    for (void *at = json_object_iter(object); at; at = json_object_iter_next(object, at))
        members[count++] =
            (struct tree_member){span_make(json_object_iter_key(at), json_object_iter_key_len(at)),
                                 json_object_iter_value(at)};
    if (order == JSON_KEYS_SORTED)
        qsort(members, count, sizeof *members, compare_keys);
    json_begin_object(json);
    for (size_t i = 0; i < count; i++) {
        json_key_span(json, members[i].key);
        json_write_tree(json, members[i].value, order);
    }
    json_end_object(json);
    free(members);
}

static void write_array(struct json_writer *json, const json_t *array, enum json_key_order order)
{
    json_begin_array(json);
    for (size_t i = 0; i < json_array_size(array); i++)
        json_write_tree(json, json_array_get(array, i), order);
    json_end_array(json);
}

/* The recursion is bounded by Jansson's limit on nesting. */
void json_write_tree(struct json_writer *json, const json_t *tree, enum json_key_order order)
{
    if (json_is_object(tree))
        write_object(json, tree, order);
    else if (json_is_array(tree))
        write_array(json, tree, order);
    else if (json_is_string(tree))
        json_write_string(json, span_make(json_string_value(tree), json_string_length(tree)));
    else if (json_is_integer(tree))
        json_write_int(json, json_integer_value(tree));
    else if (json_is_real(tree))
        json_write_double(json, json_real_value(tree));
    else if (json_is_boolean(tree))
        json_write_bool(json, json_is_true(tree));
    else
        json_write_null(json);
}

void json_append_escaped(struct buffer *out, struct span text)
{
    size_t start = out->size;
    json_append_string(out, text);
    if (out->failed)
        return;
    memmove(out->data + start, out->data + start + 1, out->size - start - 2);
    buffer_truncate(out, out->size - 2);
}

/* In valid JSON the characters to escape occur only inside strings, so no parsing is needed. */
void json_append_relayed(struct buffer *out, struct span document)
{
    while (document.size > 0) {
        uint8_t first = document.data[0];
        size_t size = utf8_size(document.data, document.size);
        struct span character = span_make(document.data, size > 0 ? size : 1);
        if ((first >= ' ' && first <= '~') || byte_is_one_of(first, "\n\t"))
            buffer_append_span(out, character);
        else if (first != '\r') /* whitespace in JSON, but a terminal would overwrite the line */
            json_append_escaped(out, character);
        document = span_from(document, character.size);
    }
}
