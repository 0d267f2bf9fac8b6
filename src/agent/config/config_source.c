/* Tracks the origin of each value, for error messages and for -check-config.
 *
 * A value often turns out to be wrong long after it was read, so every value and every list element
 * records where it was set. If memory runs out, errors just omit the origin. */
#include "config_internal.h"

#include "saved_text.h"
#include "duration.h"
#include "json_writer.h"
#include "log_redact.h"

#include <fnmatch.h>
#include <stdlib.h>

enum { VALUE_SIZE_MAX = 4096, OVERRIDES_MAX = 16 };

/* --- formatting values as JSON --- */

static const char masked[] = "\"(secret)\"";

/* The report puts a space after each comma and colon, which is not one of the JSON writer's styles,
 * so it uses the writer only for the strings. */
static void append_list(struct buffer *out, const struct text_list *list)
{
    buffer_append_u8(out, '[');
    for (size_t i = 0; i < list->count; i++) {
        buffer_append_text(out, i > 0 ? ", " : "");
        json_append_string(out, span_text(list->values[i]));
    }
    buffer_append_u8(out, ']');
}

static void append_map(struct buffer *out, const struct text_map *map, const struct config_key *key)
{
    buffer_append_u8(out, '{');
    for (size_t i = 0; i < map->count; i++) {
        buffer_append_text(out, i > 0 ? ", " : "");
        json_append_string(out, span_text(map->pairs[i].key));
        buffer_append_text(out, ": ");
        if (key->objects)
            config_append_masked_object(out, map->pairs[i].value);
        else
            json_append_string(out, span_text(map->pairs[i].value));
    }
    buffer_append_u8(out, '}');
}

static void append_value(struct buffer *out, const struct config_key *key,
                         const struct agent_config *config)
{
    const void *value = agent_config_value(key, config);
    switch (key->type) {
    case CONFIG_STRING:
        if (key->secret && *(char *const *)value)
            buffer_append_text(out, masked);
        else
            json_append_string(out, span_text(text_or_empty(*(char *const *)value)));
        break;
    case CONFIG_BOOL:
        buffer_append_text(out, *(const bool *)value ? "true" : "false");
        break;
    case CONFIG_INTEGER:
        buffer_printf(out, "%lld", (long long)*(const int64_t *)value);
        break;
    case CONFIG_DURATION:
        buffer_printf(out, "\"%s\"", DURATION_TEXT(*(const int64_t *)value));
        break;
    case CONFIG_LIST:
        append_list(out, value);
        break;
    case CONFIG_MAP:
        append_map(out, value, key);
        break;
    case CONFIG_SECTION:
        break;
    }
}

/* --- origins --- */

static void source_fini(struct config_source *source)
{
    free(source->origin);
    free(source->element);
}

void config_forget_sources(struct agent_config *config, const struct config_key *key)
{
    struct config_sources *sources = config->sources ? &config->sources[key - config_keys] : NULL;
    for (size_t i = 0; sources && i < sources->count; i++)
        source_fini(&sources->items[i]);
    if (!sources)
        return;
    free(sources->items);
    *sources = (struct config_sources){NULL, 0};
}

static const char *file_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

static bool is_file_of_setup(const char *name)
{
    return strcmp(name, "cluster.json") == 0 || fnmatch("service-*.json", name, 0) == 0 ||
           fnmatch("proxy-*.json", name, 0) == 0;
}

/* A later file usually overrides an earlier one on purpose. The files of `serf setup` are the exception,
 * because the user has not chosen their place in the order. */
static void note_override(struct agent_config *config, const struct config_key *key,
                          struct span element)
{
    const struct config_sources *sources = &config->sources[key - config_keys];
    const char *name = file_name(config->origin);
    if (key->type == CONFIG_LIST || key->empty_is_value || !is_file_of_setup(name) ||
        config->repeats.count >= OVERRIDES_MAX)
        return;
    size_t i = sources->count;
    while (i > 0 && !span_equal_text(element, sources->items[i - 1].element))
        i--;
    if (i == 0 || strcmp(file_name(sources->items[i - 1].origin), name) == 0)
        return;
    BUFFER(line, VALUE_SIZE_MAX);
    buffer_append_text(&line, "Warning: ");
    buffer_append_quoted(&line, element.size > 0 ? element : span_text(key->name));
    buffer_printf(&line,
                  " in %s is ignored, because %s is read later and replaces it; make the "
                  "change in that file instead",
                  sources->items[i - 1].origin, config->origin);
    text_list_append(&config->repeats, buffer_span(&line));
}

void config_note_source(struct agent_config *config, const struct config_key *key,
                        struct span element)
{
    if (!config->origin)
        return;
    if (!config->sources)
        config->sources = calloc(config_key_count, sizeof(*config->sources));
    if (!config->sources)
        return;
    note_override(config, key, element);
    if (key->type != CONFIG_LIST && key->type != CONFIG_MAP)
        config_forget_sources(config, key);
    struct config_sources *sources = &config->sources[key - config_keys];
    struct config_source *items =
        realloc(sources->items, (sources->count + 1) * sizeof(*sources->items));
    if (!items)
        return;
    sources->items = items;
    struct config_source source = {strdup(config->origin), config->line, span_copy_text(element)};
    if (source.origin && source.element)
        items[sources->count++] = source;
    else
        source_fini(&source);
}

void agent_config_append_source(const struct config_key *key, const struct agent_config *config,
                                struct buffer *out)
{
    const struct config_sources *sources =
        config->sources ? &config->sources[key - config_keys] : NULL;
    if (!sources || sources->count == 0)
        buffer_append_text(out, "default");
    for (size_t i = 0; sources && i < sources->count; i++)
        if (i == 0 || strcmp(sources->items[i].origin, sources->items[i - 1].origin) != 0)
            buffer_printf(out, "%s%s", i > 0 ? ", " : "", sources->items[i].origin);
}

/* Returns where the value, or this element of it, was last set, or NULL for a default. */
static const struct config_source *find_source(const struct agent_config *config,
                                               const struct config_key *key, const char *element)
{
    const struct config_sources *sources =
        config->sources ? &config->sources[key - config_keys] : NULL;
    size_t i = sources ? sources->count : 0;
    while (i > 0 && element && strcmp(sources->items[i - 1].element, element) != 0)
        i--;
    return i > 0 ? &sources->items[i - 1] : NULL;
}

bool config_source_has_set(const struct agent_config *config, const struct config_key *key,
                           const char *element)
{
    const struct config_source *source = find_source(config, key, element);
    return source && config->origin && strcmp(source->origin, config->origin) == 0;
}

#define WHOLE_VALUE "\n" /* the `element` under which config_note_set records the origin */

void config_note_set(struct agent_config *config, const struct config_key *key)
{
    if (key->empty_is_value)
        config_note_source(config, key, span_text(WHOLE_VALUE));
}

bool config_is_set(const struct agent_config *config, const struct config_key *key)
{
    return find_source(config, key, key->empty_is_value ? WHOLE_VALUE : NULL) != NULL;
}

enum origin { FROM_FILE, FROM_VARIABLE, FROM_FLAG }; /* in order of precedence */

static enum origin origin_of(const struct config_source *source)
{
    if (!source || source->line > 0)
        return FROM_FILE;
    return strncmp(source->origin, "flag ", 5) == 0 ? FROM_FLAG : FROM_VARIABLE;
}

bool config_role_is_replaced(const struct agent_config *config)
{
    enum origin role = origin_of(find_source(config, agent_config_key("role"), NULL));
    enum origin tag = origin_of(find_source(config, agent_config_key("tags"), "role"));
    return tag > role && (tag == FROM_VARIABLE || role == FROM_VARIABLE);
}

/* Appends the value unless the message already contains it. For a list or a map, the caller quotes
 * the element. */
static void append_missing_value(struct buffer *out, const struct agent_config *config,
                                 const struct config_key *key)
{
    BUFFER(value, VALUE_SIZE_MAX);
    if (!key->secret && key->type != CONFIG_LIST && key->type != CONFIG_MAP)
        append_value(&value, key, config);
    struct span bare = saved_value(buffer_span(&value));
    char *text = bare.size > 0 ? span_copy_text(bare) : NULL;
    if (text && *text && !strcasestr(buffer_text(out), text))
        buffer_printf(out, " (it is %s)", buffer_text(&value));
    if (text && strncmp(text, "~/", 2) == 0)
        buffer_append_text(out, "; ~ is expanded only by shells, so write the whole path");
    free(text);
}

bool agent_config_append_origin(struct buffer *out, const struct agent_config *config,
                                const char *name, const char *element)
{
    const struct config_key *key = agent_config_key(name);
    const struct config_source *source = find_source(config, key, element);
    if (!source)
        return false;
    if (strcmp(source->origin, "role") == 0)
        return agent_config_append_origin(out, config, "role", NULL);
    if (source->line > 0)
        buffer_printf(out, "; from: %s in %s, line %zu", name, source->origin, source->line);
    else
        buffer_printf(out, "; from: %s", source->origin);
    append_missing_value(out, config, key);
    return false;
}

bool agent_config_copy_text(struct agent_config *to, const struct agent_config *from,
                            const char *name)
{
    const struct config_key *key = agent_config_key(name);
    const struct config_source *source = find_source(from, key, NULL);
    const char *value = *(char *const *)agent_config_value(key, from);
    char **copy = agent_config_value(key, to);
    if (source) {
        to->origin = source->origin;
        to->line = source->line;
        config_note_source(to, key, SPAN_EMPTY);
        to->origin = NULL;
    }
    *copy = value ? strdup(value) : NULL;
    return *copy || !value;
}

/* --- -check-config --- */

void agent_config_report(const struct agent_config *config, struct buffer *out)
{
    BUFFER(value, CONFIG_REPORT_SIZE_MAX);
    for (size_t i = 0; i < config_key_count; i++) {
        if (config_keys[i].type == CONFIG_SECTION)
            continue;
        buffer_reset(&value);
        append_value(&value, &config_keys[i], config);
        buffer_printf(out, "%-26s %-24s  ", config_keys[i].name, buffer_text(&value));
        agent_config_append_source(&config_keys[i], config, out);
        buffer_append_u8(out, '\n');
    }
}

static void write_setting(struct json_writer *json, const struct config_key *key,
                          const struct agent_config *config)
{
    BUFFER(value, CONFIG_REPORT_SIZE_MAX);
    BUFFER(origin, CONFIG_REPORT_SIZE_MAX);
    append_value(&value, key, config);
    agent_config_append_source(key, config, &origin);
    json_key(json, key->name);
    json_begin_object(json);
    json_key(json, "value");
    config_write_redacted(json, buffer_span(&value));
    if (find_source(config, key, NULL))
        json_field_string(json, "origin", buffer_span(&origin));
    else
        json_field_null(json, "origin");
    json_end_object(json);
}

void agent_config_report_json(const struct agent_config *config, const char *error,
                              struct buffer *out)
{
    BUFFER(redacted, CONFIG_REPORT_SIZE_MAX);
    struct json_writer json = json_writer_make(out, JSON_STYLE_INDENTED);
    json_begin_object(&json);
    json_field_bool(&json, "valid", !error);
    if (error)
        json_field_string(&json, "error", log_redact_urls(span_text(error), &redacted));
    if (config) {
        json_key(&json, "settings");
        json_begin_object(&json);
        for (size_t i = 0; i < config_key_count; i++)
            if (config_keys[i].type != CONFIG_SECTION)
                write_setting(&json, &config_keys[i], config);
        json_end_object(&json);
    }
    json_end_object(&json);
    buffer_append_u8(out, '\n');
}
