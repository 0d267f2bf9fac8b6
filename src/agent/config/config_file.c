/* Decodes a JSON configuration file. As in Serf, types are strict: a quoted number is an error
 * rather than something to convert. Each error gives the line, what was expected there, and a
 * fix. */

#include "config_internal.h"

#include "duration.h"
#include "json_reader.h"
#include "readable_text.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum { UNKNOWN_KEYS_NAMED_MAX = 16 };

/* --- errors --- */

static const char *const expectations[] = {
    [CONFIG_STRING] = "a string in double quotes",
    [CONFIG_BOOL] = "true or false without quotes",
    [CONFIG_INTEGER] = "a whole number without quotes",
    [CONFIG_DURATION] = "a duration in double quotes, such as \"30s\"",
    [CONFIG_LIST] = "a list of strings, such as [\"one\", \"two\"]",
    [CONFIG_MAP] = "an object of strings, such as {\"key\": \"value\"}",
    [CONFIG_SECTION] = "an object",
};

static const char *expected_form(const struct config_key *key)
{
    if (key->counts)
        return "an object of numbers without quotes, such as " EXPECT_SERVICES_EXAMPLE;
    return key->objects ? "an object with a key for each name" : expectations[key->type];
}

static bool refuse(struct buffer *error, const struct config_key *key,
                   const struct json_value *value)
{
    buffer_printf(error, "line %zu: '%s' expected %s, got ", value->line, key->name,
                  expected_form(key));
    if (key->secret || (key->commands && value->kind == JSON_IS_STRING))
        buffer_append_text(error, key->secret ? "another type of value" : "a string");
    else
        json_describe(error, value);
    if (key->objects && !key->counts)
        buffer_append_text(error, "; write a service and its check as " SERVICES_EXAMPLE);
    return false;
}

static bool out_of_memory(struct buffer *error)
{
    return buffer_refuse(error, "out of memory");
}

/* --- values --- */

static bool decode_duration(struct agent_config *config, const struct config_key *key,
                            const struct json_value *value, struct buffer *error)
{
    const char *text = (const char *)value->text.data;
    int64_t duration = 0;
    if (*text && !duration_parse(text, &duration)) {
        buffer_printf(error, "line %zu: '%s' can't be used: ", value->line, key->name);
        config_duration_error(error, text);
        return false;
    }
    config_set_number(config, key, duration);
    return true;
}

/* As in Serf, a null element is skipped. */
static bool decode_list(struct agent_config *config, const struct config_key *key,
                        const struct json_value *list, struct buffer *error)
{
    for (const struct json_value *v = list->first; v; v = v->next)
        if (v->kind != JSON_IS_STRING && v->kind != JSON_IS_NULL)
            return refuse(error, key, v);
    for (const struct json_value *v = list->first; v; v = v->next) {
        config->line = v->line;
        if (v->kind == JSON_IS_STRING && !config_append(config, key, v->text))
            return out_of_memory(error);
    }
    return true;
}

static bool name_tag(struct buffer *error, struct span name)
{
    buffer_append_text(error, " for ");
    buffer_append_quoted(error, name);
    return false;
}

static bool is_valid_entry(const struct config_key *key, enum json_kind kind)
{
    if (key->counts)
        return kind == JSON_IS_NUMBER || kind == JSON_IS_NULL;
    return key->objects || kind == JSON_IS_STRING || kind == JSON_IS_NULL;
}

/* As in Serf, a null value is the empty string. */
static bool decode_map(struct agent_config *config, const struct config_key *key,
                       const struct json_value *map, struct buffer *error)
{
    for (const struct json_value *v = map->first; v; v = v->next)
        if (!is_valid_entry(key, v->kind))
            return refuse(error, key, v) || name_tag(error, v->name);
    for (const struct json_value *v = map->first; v; v = v->next) {
        config->line = v->line;
        struct span text = v->kind == JSON_IS_NULL ? SPAN_EMPTY : v->text;
        if (key->objects ? !config_set_object(config, key, v)
                         : !config_set_pair(config, key, v->name, text))
            return out_of_memory(error);
    }
    return true;
}

static const enum json_kind kinds[] = {
    [CONFIG_STRING] = JSON_IS_STRING,  [CONFIG_BOOL] = JSON_IS_BOOLEAN,
    [CONFIG_INTEGER] = JSON_IS_NUMBER, [CONFIG_DURATION] = JSON_IS_STRING,
    [CONFIG_LIST] = JSON_IS_LIST,      [CONFIG_MAP] = JSON_IS_OBJECT,
    [CONFIG_SECTION] = JSON_IS_OBJECT,
};

static bool decode_value(struct agent_config *config, const struct config_key *key,
                         const struct json_value *value, struct buffer *error)
{
    int64_t number = 0;
    if (value->kind != kinds[key->type] ||
        (key->type == CONFIG_INTEGER && !json_whole_number(value, &number)))
        return refuse(error, key, value);
    const struct json_value *nul = key->type == CONFIG_SECTION ? NULL : json_find_nul(value);
    if (nul)
        return buffer_refuse(error, "line %zu: '%s' cannot contain a NUL byte; remove \\u0000",
                             nul->line, key->name);
    config->line = value->line;
    config_note_set(config, key);
    switch (key->type) {
    case CONFIG_STRING:
        return config_set_string(config, key, (const char *)value->text.data) ||
               out_of_memory(error);
    case CONFIG_BOOL:
        config_set_bool(config, key, span_equal_text(value->text, "true"));
        break;
    case CONFIG_INTEGER:
        config_set_number(config, key, number);
        break;
    case CONFIG_DURATION:
        return decode_duration(config, key, value, error);
    case CONFIG_LIST:
        return decode_list(config, key, value, error);
    case CONFIG_MAP:
        return decode_map(config, key, value, error);
    case CONFIG_SECTION: /* decode_object recurses into it */
        break;
    }
    return true;
}

/* --- names --- */

/* Looks up a key, ignoring case. `section` is the enclosing object's key, or NULL at the top
 * level. */
static const struct config_key *find_key(const struct config_key *section, struct span name)
{
    size_t prefix = section ? strlen(section->name) + 1 : 0;
    for (size_t i = 0; i < config_key_count; i++) {
        const char *known = config_keys[i].name;
        if (section && (strncmp(known, section->name, prefix - 1) != 0 || known[prefix - 1] != '.'))
            continue;
        if (!strchr(known + prefix, '.') && strlen(known + prefix) == name.size &&
            strncasecmp(known + prefix, (const char *)name.data, name.size) == 0)
            return &config_keys[i];
    }
    return NULL;
}

static bool is_secret(struct span name)
{
    const struct config_key *key = find_key(NULL, name);
    return key && (key->secret || key->commands);
}

/* Compares two names, ignoring case and word separators. */
static bool are_alike(struct span written, const char *name)
{
    size_t i = 0;
    for (; *name; name++) {
        if (!isalnum((unsigned char)*name))
            continue;
        while (i < written.size && !isalnum(written.data[i]))
            i++;
        if (i == written.size || tolower(written.data[i++]) != tolower((unsigned char)*name))
            return false;
    }
    return i == written.size;
}

const struct config_key *config_key_meant(struct span written, bool *opposite)
{
    static const struct {
        const char *written, *key;
        bool opposite;
    } others[] = {
        {"bind_addr", "bind", false},
        {"advertise_addr", "advertise", false},
        {"rpc_auth_key", "rpc_auth", false},
        {"leave_on_term", "leave_on_terminate", false},
        {"leave_on_interrupt", "skip_leave_on_interrupt", true},
    };
    *opposite = false;
    for (size_t i = 0; i < config_key_count; i++) {
        const struct config_key *key = &config_keys[i];
        bool named = are_alike(written, key->name);
        *opposite = !named && key->flag_is_opposite;
        if (named || (key->flag && are_alike(written, key->flag)))
            return key;
    }
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        *opposite = others[i].opposite;
        if (are_alike(written, others[i].written))
            return agent_config_key(others[i].key);
    }
    return NULL;
}

struct unknown {
    const struct config_key *section; /* the enclosing section, or NULL */
    const struct json_value *value;
};

static void append_name(struct buffer *out, const struct unknown *unknown)
{
    if (unknown->section)
        buffer_printf(out, "%s.", unknown->section->name);
    buffer_append_readable(out, unknown->value->name);
}

static int compare_unknown(const void *a, const void *b)
{
    const struct unknown *x = a, *y = b;
    const char *outer_x = x->section ? x->section->name : (const char *)x->value->name.data;
    const char *outer_y = y->section ? y->section->name : (const char *)y->value->name.data;
    int order = strcmp(outer_x, outer_y);
    return order != 0
               ? order
               : strcmp((const char *)x->value->name.data, (const char *)y->value->name.data);
}

static void name_unknown(struct buffer *error, const struct unknown *unknown)
{
    bool opposite;
    const struct config_key *key = config_key_meant(unknown->value->name, &opposite);
    append_name(error, unknown);
    buffer_printf(error, " (line %zu", unknown->value->line);
    if (key)
        buffer_printf(error, ", use %s%s", key->name,
                      opposite ? ", which has the opposite meaning" : "");
    buffer_append_u8(error, ')');
}

static bool refuse_unknown(struct unknown *unknown, size_t count, struct buffer *error)
{
    qsort(unknown, count, sizeof(*unknown), compare_unknown);
    buffer_append_text(error, "has invalid keys: ");
    for (size_t i = 0; i < count && i < UNKNOWN_KEYS_NAMED_MAX; i++) {
        buffer_append_text(error, i > 0 ? ", " : "");
        name_unknown(error, &unknown[i]);
    }
    if (count > UNKNOWN_KEYS_NAMED_MAX)
        buffer_printf(error, " and %zu more", count - UNKNOWN_KEYS_NAMED_MAX);
    for (size_t i = 0; i < count; i++)
        if (are_alike(unknown[i].value->name, "service") ||
            are_alike(unknown[i].value->name, "check"))
            return buffer_refuse(error, "; write a service and its check as " SERVICES_EXAMPLE);
    return buffer_refuse(error, "; correct or remove them");
}

/* Counts the unknown keys of an object and its sections. Also stores them if `unknown` is not
 * NULL. */
static size_t find_unknown(const struct config_key *section, const struct json_value *object,
                           struct unknown *unknown)
{
    size_t count = 0;
    for (const struct json_value *v = object->first; v; v = v->next) {
        const struct config_key *key = find_key(section, v->name);
        if (!key && unknown)
            unknown[count] = (struct unknown){section, v};
        if (!key)
            count++;
        else if (key->type == CONFIG_SECTION && v->kind == JSON_IS_OBJECT)
            count += find_unknown(key, v, unknown ? unknown + count : NULL);
    }
    return count;
}

static bool check_names(const struct json_value *root, struct buffer *error)
{
    size_t count = find_unknown(NULL, root, NULL);
    if (count == 0)
        return true;
    struct unknown *unknown = calloc(count, sizeof(*unknown));
    if (!unknown)
        return out_of_memory(error);
    find_unknown(NULL, root, unknown);
    refuse_unknown(unknown, count, error);
    free(unknown);
    return false;
}

/* --- objects --- */

/* If an object has duplicate keys, the last one wins. */
static bool is_replaced(const struct json_value *member)
{
    for (const struct json_value *v = member->next; v; v = v->next)
        if (span_equal(v->name, member->name))
            return true;
    return false;
}

static bool decode_object(struct agent_config *config, const struct config_key *section,
                          const struct json_value *object, struct buffer *error)
{
    for (const struct json_value *v = object->first; v; v = v->next) {
        const struct config_key *key = find_key(section, v->name);
        if (v->kind == JSON_IS_NULL)
            continue;
        if (is_replaced(v)) {
            if (key->objects && v->first)
                config_note_repeat(config, v->name);
            continue;
        }
        if (!decode_value(config, key, v, error) ||
            (key->type == CONFIG_SECTION && !decode_object(config, key, v, error)))
            return false;
    }
    return true;
}

static bool decode_root(struct agent_config *config, const struct json_value *root,
                        struct buffer *error)
{
    if (root->kind == JSON_IS_NULL)
        return true;
    if (root->kind == JSON_IS_OBJECT)
        return check_names(root, error) && decode_object(config, NULL, root, error);
    buffer_printf(error,
                  "line %zu: expected one object in braces, such as {\"node_name\": \"n1\"}, got ",
                  root->line);
    if (root->kind == JSON_IS_LIST)
        buffer_append_text(error,
                           "a list; if these are encryption keys, pass the file as keyring_file");
    else
        json_describe(error, root);
    return false;
}

/* Detects YAML, TOML and KEY=VALUE files by their leading word. The error does not quote the word,
 * since it could be an encryption key. */
static bool refuse_other_format(struct span text, struct buffer *error)
{
    size_t start = 0, line = 1;
    for (; isspace(text.data[start]); start++)
        line += text.data[start] == '\n';
    size_t end = start;
    while (end < text.size && (isalnum(text.data[end]) || text.data[end] == '_'))
        end++;
    struct span word = span_make(text.data + start, end - start);
    bool other = word.size > 0 && isalpha(word.data[0]) && !span_equal_text(word, "null") &&
                 !span_equal_text(word, "true") && !span_equal_text(word, "false");
    bool yaml = text.size - start > 3 && memcmp(text.data + start, "---", 3) == 0;
    if (other || yaml)
        buffer_printf(error,
                      "line %zu: expected one JSON object in braces, such as {\"node_name\": "
                      "\"n1\"}, got another format; convert the file to JSON",
                      line);
    return other || yaml;
}

bool agent_config_decode(struct agent_config *config, struct span json, struct buffer *error)
{
    struct json_document document;
    if (span_trim(json, " \t\n\v\f\r").size == 0)
        return buffer_refuse(error, "EOF: the file is empty; write {} or remove it");
    if (refuse_other_format(json, error) || !json_read(&document, json, is_secret, error))
        return false;
    bool decoded = decode_root(config, document.root, error);
    if (decoded && document.ignored_line > 0 && !config->trailing_text &&
        asprintf(&config->trailing_text, "%s, line %zu", text_or_empty(config->origin),
                 document.ignored_line) < 0)
        config->trailing_text = NULL;
    config->line = 0;
    json_document_fini(&document);
    return decoded;
}

void agent_config_leave_out_named(struct span json, struct config_texts *texts)
{
    struct json_document document;
    if (!json_read(&document, json, is_secret, IGNORED_ERROR))
        return;
    for (const struct json_value *v = document.root->first; v; v = v->next) {
        const struct config_key *key = find_key(NULL, v->name);
        if (key && key->names_file && v->kind == JSON_IS_STRING && !json_find_nul(v))
            config_texts_leave_out(texts, (const char *)v->text.data);
    }
    json_document_fini(&document);
}
