#include "json_output.h"

#include "json_reader.h"

json_t *json_text(struct span text)
{
    return json_stringn_nocheck(text.size > 0 ? (const char *)text.data : "", text.size);
}

/* The same bits, although Jansson's integers have a sign. */
json_t *json_number(uint64_t number)
{
    return json_integer((json_int_t)number);
}

json_t *json_object_of(const struct json_member *members)
{
    json_t *object = json_object();
    for (; members->key; members++)
        json_object_set_new(object, members->key, members->value ? members->value : json_null());
    return object;
}

void json_set_new(json_t *object, struct span key, json_t *value)
{
    json_object_setn_new_nocheck(object, key.size > 0 ? (const char *)key.data : "", key.size,
                                 value);
}

json_t *json_pairs(const struct pair_list *values)
{
    json_t *object = json_object();
    for (size_t i = 0; i < values->count; i++)
        json_set_new(object, values->pairs[i].key, json_text(values->pairs[i].value));
    return object;
}

static void end_line(struct buffer *out, int depth)
{
    if (depth != JSON_IN_ONE_LINE)
        buffer_printf(out, "\n%*s", 2 * depth, "");
}

static void print(struct buffer *out, json_t *value, int depth);

static void print_parent(struct buffer *out, json_t *value, int depth)
{
    bool list = json_is_array(value);
    size_t count = list ? json_array_size(value) : json_object_size(value);
    int inner = depth == JSON_IN_ONE_LINE ? depth : depth + 1;
    void *member = json_object_iter(value); /* NULL in a list */
    buffer_append_u8(out, list ? '[' : '{');
    for (size_t i = 0; i < count; i++) {
        buffer_append_text(out, i > 0 ? "," : "");
        end_line(out, inner);
        if (member) {
            json_append_string(
                out, span_make(json_object_iter_key(member), json_object_iter_key_len(member)));
            buffer_append_text(out, depth == JSON_IN_ONE_LINE ? ":" : ": ");
        }
        print(out, list ? json_array_get(value, i) : json_object_iter_value(member), inner);
        member = json_object_iter_next(value, member);
    }
    if (count > 0)
        end_line(out, depth);
    buffer_append_u8(out, list ? ']' : '}');
}

static void print(struct buffer *out, json_t *value, int depth)
{
    if (json_is_string(value))
        json_append_string(out, span_make(json_string_value(value), json_string_length(value)));
    else if (json_is_integer(value))
        buffer_printf(out, "%llu", (unsigned long long)json_integer_value(value));
    else if (json_is_boolean(value))
        buffer_append_text(out, json_is_true(value) ? "true" : "false");
    else if (json_is_null(value))
        buffer_append_text(out, "null");
    else
        print_parent(out, value, depth);
}

void json_print_new(struct buffer *out, json_t *value, int depth)
{
    if (value)
        print(out, value, depth);
    else
        out->failed = true;
    json_decref(value);
}
