/* Generic access to settings through their rows in the key table: setting, comparing, resetting and
 * freeing values of any type. */

#include "config_internal.h"

#include "saved_text.h"

#include <stdlib.h>

enum { VALUE_SIZE_MAX = sizeof(struct text_map) };

static bool replace_text(char **text, struct span value)
{
    char *copy = span_copy_text(value);
    if (!copy)
        return false;
    free(*text);
    *text = copy;
    return true;
}

void *agent_config_value(const struct config_key *key, const struct agent_config *config)
{
    return (char *)(uintptr_t)config + key->offset;
}

bool config_set_string(struct agent_config *config, const struct config_key *key, const char *value)
{
    struct span text = span_text(value);
    if (key->secret)
        text = secret_text(text);
    else if (key->word)
        text = saved_value(text);
    if (text.size == 0)
        return true;
    config_note_source(config, key, SPAN_EMPTY);
    return replace_text(agent_config_value(key, config), text);
}

bool config_append_element(struct agent_config *config, const struct config_key *key,
                           struct span value)
{
    config_note_source(config, key, value);
    return text_list_append(agent_config_value(key, config), value);
}

bool config_set_pair(struct agent_config *config, const struct config_key *key, struct span name,
                     struct span value)
{
    if (key->objects)
        return config_set_object(
            config, key, &(struct json_value){.kind = JSON_IS_STRING, .name = name, .text = value});
    config_note_source(config, key, name);
    return text_map_set(agent_config_value(key, config), name, value);
}

void config_set_bool(struct agent_config *config, const struct config_key *key, bool value)
{
    config_note_source(config, key, SPAN_EMPTY);
    *(bool *)agent_config_value(key, config) = value;
}

void config_set_number(struct agent_config *config, const struct config_key *key, int64_t value)
{
    if (value == 0 && !key->zero_is_value)
        return;
    config_note_source(config, key, SPAN_EMPTY);
    *(int64_t *)agent_config_value(key, config) = value;
}

bool agent_config_differs(const struct config_key *key, const struct agent_config *a,
                          const struct agent_config *b)
{
    const void *x = agent_config_value(key, a), *y = agent_config_value(key, b);
    switch (key->type) {
    case CONFIG_STRING:
        return strcmp(text_or_empty(*(char *const *)x), text_or_empty(*(char *const *)y)) != 0;
    case CONFIG_BOOL:
        return *(const bool *)x != *(const bool *)y;
    case CONFIG_INTEGER:
    case CONFIG_DURATION:
        return *(const int64_t *)x != *(const int64_t *)y;
    case CONFIG_LIST:
        return !text_list_equal(x, y);
    case CONFIG_MAP:
        return !text_map_equal(x, y);
    case CONFIG_SECTION:
        break;
    }
    return false;
}

static void free_value(struct agent_config *config, const struct config_key *key)
{
    void *value = agent_config_value(key, config);
    if (key->type == CONFIG_STRING)
        free(*(char **)value);
    else if (key->type == CONFIG_LIST)
        text_list_fini(value);
    else if (key->type == CONFIG_MAP)
        text_map_fini(value);
}

static const size_t value_sizes[] = {
    [CONFIG_STRING] = sizeof(char *),
    [CONFIG_BOOL] = sizeof(bool),
    [CONFIG_INTEGER] = sizeof(int64_t),
    [CONFIG_DURATION] = sizeof(int64_t),
    [CONFIG_LIST] = sizeof(struct text_list),
    [CONFIG_MAP] = sizeof(struct text_map),
    [CONFIG_SECTION] = 0,
};

static void set_initial_number(struct agent_config *config, const struct config_key *key)
{
    if (key->type == CONFIG_BOOL)
        *(bool *)agent_config_value(key, config) = key->initial != 0;
    else if (key->type == CONFIG_INTEGER || key->type == CONFIG_DURATION)
        *(int64_t *)agent_config_value(key, config) = key->initial;
}

void agent_config_init(struct agent_config *config)
{
    *config = (struct agent_config){};
    for (size_t i = 0; i < config_key_count; i++)
        set_initial_number(config, &config_keys[i]);
}

bool config_set_initial_texts(struct agent_config *config)
{
    for (size_t i = 0; i < config_key_count; i++) {
        const struct config_key *key = &config_keys[i];
        if (key->initial_text &&
            !replace_text(agent_config_value(key, config), span_text(key->initial_text)))
            return false;
    }
    return true;
}

bool config_reset(struct agent_config *config, const struct config_key *key)
{
    char *text = key->initial_text ? strdup(key->initial_text) : NULL;
    if (key->initial_text && !text)
        return false;
    free_value(config, key);
    memset(agent_config_value(key, config), 0, value_sizes[key->type]);
    set_initial_number(config, key);
    if (text)
        *(char **)agent_config_value(key, config) = text;
    config_forget_sources(config, key);
    config_note_source(config, key, SPAN_EMPTY);
    return true;
}

void agent_config_exchange_applied(struct agent_config *config, struct agent_config *fresh)
{
    for (size_t i = 0; i < config_key_count; i++) {
        const struct config_key *key = &config_keys[i];
        uint8_t before[VALUE_SIZE_MAX];
        size_t size = key->reload == RELOAD_APPLIES ? value_sizes[key->type] : 0;
        memcpy(before, agent_config_value(key, config), size);
        memcpy(agent_config_value(key, config), agent_config_value(key, fresh), size);
        memcpy(agent_config_value(key, fresh), before, size);
    }
    config->expects_services = fresh->expects_services;
    config->expects_jobs = fresh->expects_jobs;
}

void agent_config_fini(struct agent_config *config)
{
    for (size_t i = 0; i < config_key_count; i++) {
        free_value(config, &config_keys[i]);
        config_forget_sources(config, &config_keys[i]);
    }
    free(config->sources);
    free(config->trailing_text);
    text_list_fini(&config->repeats);
    memset(config, 0, sizeof(*config));
}

void config_duration_error(struct buffer *error, const char *text)
{
    const char *number = text + (*text == '-' || *text == '+');
    bool bare = *number && strspn(number, "0123456789.") == strlen(number);
    buffer_printf(error,
                  "time: %s duration \"%s\"; expected a number and a unit, such as 30s or 1m30s",
                  bare ? "missing unit in" : "invalid", text);
}
