/* The maps whose values need not be strings: `services`, `checks` and `expect_services`. Each value
 * is stored as JSON text, and interpreted later. A later source replaces an entry as a whole, and
 * null removes it. */
#include "config_internal.h"

#include "json_writer.h"
#include "log_redact.h"
#include "words.h"

enum {
    ENTRY_SIZE_MAX = 6 * CONFIG_FILE_SIZE_MAX, /* every byte may need an escape */
    REPEAT_SIZE_MAX = 8192,
    REPEATS_MAX = 16,
    REPEAT_SEARCH_MAX = 256, /* an agent rejects more entries than that anyway */
};

enum masking { MASK_NOTHING, MASK_CREDENTIALS, MASK_QUERIES, MASK_STRINGS };

/* Also matches "header", since the report shows a configuration before it is validated. */
static bool has_secret_values(struct span name)
{
    return same_name(name, span_text("headers")) || same_name(name, span_text("header")) ||
           same_name(name, span_text("body"));
}

static void write_string(struct json_writer *json, struct span text, enum masking masking)
{
    BUFFER(masked, ENTRY_SIZE_MAX);
    if (masking == MASK_CREDENTIALS) {
        json_write_string(json, log_redact_urls(text, &masked));
        return;
    }
    if (masking == MASK_QUERIES)
        log_append_without_queries(&masked, text);
    else if (masking == MASK_STRINGS)
        buffer_append_text(&masked, LOG_MASK);
    json_write_string(json, masking == MASK_NOTHING ? text : buffer_span(&masked));
}

static void write_value(struct json_writer *json, const struct json_value *value,
                        enum masking masking)
{
    bool object = value->kind == JSON_IS_OBJECT;
    if (masking == MASK_QUERIES && has_secret_values(value->name))
        masking = MASK_STRINGS;
    if (value->kind == JSON_IS_STRING) {
        write_string(json, value->text, masking);
    } else if (object || value->kind == JSON_IS_LIST) {
        (object ? json_begin_object : json_begin_array)(json);
        for (const struct json_value *child = value->first; child; child = child->next) {
            if (object)
                json_key_span(json, child->name);
            write_value(json, child, masking);
        }
        (object ? json_end_object : json_end_array)(json);
    } else {
        json_write_raw(json, value->text);
    }
}

void config_note_repeat(struct agent_config *config, struct span name)
{
    BUFFER(line, REPEAT_SIZE_MAX);
    buffer_append_text(&line, "Warning: ");
    buffer_append_quoted(&line, name);
    buffer_printf(&line,
                  " is defined more than once, and only the last definition counts; merge them, or "
                  "give each service and check its own name; from: %s",
                  text_or_empty(config->origin));
    if (config->repeats.count < REPEATS_MAX)
        text_list_append(&config->repeats, buffer_span(&line));
}

/* A later source may override an entry on purpose, and a file may be read twice, through its own
 * name and its directory. Within one source, a second definition is a mistake. */
static bool is_repeated(const struct agent_config *config, const struct config_key *key,
                        struct span name, struct span definition)
{
    const struct text_map *map = agent_config_value(key, config);
    for (size_t i = 0; i < map->count && i < REPEAT_SEARCH_MAX; i++)
        if (span_equal_text(name, map->pairs[i].key))
            return !span_equal_text(definition, map->pairs[i].value) &&
                   config_source_has_set(config, key, map->pairs[i].key);
    return false;
}

bool config_set_object(struct agent_config *config, const struct config_key *key,
                       const struct json_value *entry)
{
    BUFFER(text, ENTRY_SIZE_MAX);
    struct json_writer json = json_writer_make(&text, JSON_STYLE_COMPACT);
    struct text_map *map = agent_config_value(key, config);
    if (entry->kind == JSON_IS_NULL) {
        text_map_remove(map, entry->name);
        return true;
    }
    write_value(&json, entry, MASK_NOTHING);
    if (is_repeated(config, key, entry->name, buffer_span(&text)))
        config_note_repeat(config, entry->name);
    config_note_source(config, key, entry->name);
    return !text.failed && text_map_set(map, entry->name, buffer_span(&text));
}

static bool everything_is_secret(struct span name)
{
    (void)name;
    return true;
}

bool config_read_objects(struct agent_config *config, const struct config_key *key,
                         struct span text, struct buffer *error)
{
    struct json_document document;
    if (!json_read(&document, text, everything_is_secret, error))
        return false;
    bool good = !json_find_nul(document.root) ||
                buffer_refuse(error, "it cannot contain a NUL byte; remove \\u0000");
    for (struct json_value *entry = document.root->first; good && entry; entry = entry->next) {
        if (entry->kind == JSON_IS_BOOLEAN) /* the commands true and false, by way of YAML */
            entry->kind = JSON_IS_STRING;
        good = config_set_object(config, key, entry) || buffer_refuse(error, "out of memory");
    }
    json_document_fini(&document);
    return good;
}

static void write_masked(struct json_writer *json, struct span text, enum masking masking)
{
    struct json_document document;
    if (!json_read(&document, text, NULL, IGNORED_ERROR)) {
        json_write_null(json);
        return;
    }
    write_value(json, document.root, masking);
    json_document_fini(&document);
}

void config_append_masked_object(struct buffer *out, const char *text)
{
    struct json_writer json = json_writer_make(out, JSON_STYLE_COMPACT);
    write_masked(&json, span_text(text), MASK_QUERIES);
}

void config_write_redacted(struct json_writer *json, struct span text)
{
    write_masked(json, text, MASK_CREDENTIALS);
}
