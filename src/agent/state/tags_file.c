/* Reads and formats the tags file. */
#include "tags_file.h"

#include "files.h"
#include "json_writer.h"
#include "state_file.h"

#include <errno.h>
#include <unistd.h>
#include <libgen.h>
#include <stdlib.h>

static const char expected[] = "expected an object of strings, such as {\"role\": \"web\"}";

static bool refuse_at(struct buffer *error, const char *path, const struct json_value *value)
{
    buffer_printf(error, "Failed to decode tags file: %s, got ", expected);
    json_describe(error, value);
    if (value->name.size > 0)
        buffer_printf(error, " for '%.*s'", SPAN_PRINT(value->name));
    return buffer_refuse(error, "; from: %s, line %zu", path, value->line);
}

static bool read_tags(struct text_map *tags, const struct json_value *object, const char *path,
                      struct buffer *error)
{
    if (object->kind != JSON_IS_OBJECT && object->kind != JSON_IS_NULL)
        return refuse_at(error, path, object);
    for (const struct json_value *tag = object->first; tag; tag = tag->next) {
        if (tag->kind != JSON_IS_STRING && tag->kind != JSON_IS_NULL)
            return refuse_at(error, path, tag);
        if (json_find_nul(tag))
            return buffer_refuse(error,
                                 "Failed to decode tags file: a tag cannot contain a NUL byte; "
                                 "remove \\u0000; from: %s, line %zu",
                                 path, tag->line);
        if (!text_map_set(tags, tag->name, tag->kind == JSON_IS_NULL ? SPAN_EMPTY : tag->text))
            return buffer_refuse(error, "Failed to decode tags file: out of memory");
    }
    return true;
}

bool tags_file_load(const char *path, struct text_map *tags, bool *found, struct buffer *error)
{
    struct json_document document;
    *found = access(path, F_OK) == 0 || errno != ENOENT;
    if (!*found)
        return true;
    bool ok = state_file_read_json(&document, path, "tags", expected, false, error);
    if (ok) {
        ok = read_tags(tags, document.root, path, error);
        json_document_fini(&document);
    }
    if (!ok) {
        file_add_copy_hint(path, error);
        text_map_fini(tags);
    }
    return ok;
}

void tags_file_format(struct buffer *out, const struct text_map *tags)
{
    struct json_writer json = json_writer_make(out, JSON_STYLE_INDENTED);
    json_begin_object(&json);
    for (size_t i = 0; i < tags->count; i++)
        json_field_text(&json, tags->pairs[i].key, tags->pairs[i].value);
    json_end_object(&json);
}

static bool directory_exists(const char *path)
{
    char *copy = strdup(path);
    bool exists = copy && access(dirname(copy), F_OK) == 0;
    free(copy);
    return exists;
}

bool tags_file_is_equivalent(const char *path, struct span contents)
{
    SCOPED(text_map_fini) struct text_map tags = {};
    BUFFER(error, 256);
    BUFFER(formatted, STATE_FILE_SIZE_MAX);
    bool found;
    if (!tags_file_load(path, &tags, &found, &error) || (!found && !directory_exists(path)))
        return false;
    tags_file_format(&formatted, &tags);
    return span_equal(buffer_span(&formatted), contents);
}
