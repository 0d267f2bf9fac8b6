/* Builds the environment of a handler. */
#include "handler_environment.h"

#include "array.h"
#include "config.h"
#include "utf8.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { TAG_NAME_SIZE_MAX = 64 * 1024 };

/* A later variable replaces an earlier one of the same name. */
struct variables {
    struct text_map map;
    bool failed; /* memory was out */
};

static void add(struct variables *variables, struct span name, struct span value)
{
    variables->failed |= !text_map_set(&variables->map, name, value);
}

static void add_text(struct variables *variables, const char *name, const char *value)
{
    add(variables, span_text(name), span_text(value));
}

static void add_number(struct variables *variables, const char *name, uint64_t number)
{
    char text[24];
    snprintf(text, sizeof(text), "%" PRIu64, number);
    add_text(variables, name, text);
}

/* Upper case, and "_" for what then is no letter, digit or "_" of ASCII. Two letters beyond ASCII
 * have an upper case within it: the dotless i and the long s. */
static void append_variable_name(struct buffer *out, struct span tag)
{
    while (tag.size > 0) {
        size_t size = utf8_size(tag.data, tag.size);
        uint8_t c = tag.data[0];
        if (c >= 'a' && c <= 'z')
            c = (uint8_t)(c - 'a' + 'A');
        else if (size == 2 && tag.data[0] == 0xc4 && tag.data[1] == 0xb1)
            c = 'I';
        else if (size == 2 && tag.data[0] == 0xc5 && tag.data[1] == 0xbf)
            c = 'S';
        else if (!(c >= 'A' && c <= 'Z') && !(c >= '0' && c <= '9'))
            c = '_';
        buffer_append_u8(out, c);
        tag = span_from(tag, size > 0 ? size : 1);
    }
}

static void add_tags(struct variables *variables, const struct text_map *tags)
{
    BUFFER(name, TAG_NAME_SIZE_MAX);
    for (size_t i = 0; i < tags->count; i++) {
        buffer_reset(&name);
        buffer_append_text(&name, "SERF_TAG_");
        append_variable_name(&name, span_text(tags->pairs[i].key));
        add(variables, buffer_span(&name), span_text(tags->pairs[i].value));
    }
}

static const char *find_tag(const struct text_map *tags, const char *key)
{
    for (size_t i = 0; i < tags->count; i++)
        if (strcmp(tags->pairs[i].key, key) == 0)
            return tags->pairs[i].value;
    return "";
}

static void add_inherited(struct variables *variables)
{
    for (char **variable = environ; variable && *variable; variable++) {
        const char *equals = strchr(*variable, '=');
        if (equals && equals > *variable && !agent_config_variable_is_secret(*variable))
            add(variables, span_make(*variable, (size_t)(equals - *variable)),
                span_text(equals + 1));
    }
}

static void fill(struct variables *variables, const struct handler_event *event,
                 const char *self_name, const struct text_map *tags)
{
    add_inherited(variables);
    if (!event)
        return;
    add_text(variables, "SERF_EVENT", handler_event_type_name(event));
    add_text(variables, "SERF_SELF_NAME", self_name);
    add_text(variables, "SERF_SELF_ROLE", find_tag(tags, "role"));
    add_tags(variables, tags);
    if (event->key.subject == EVENT_USER) {
        add(variables, span_text("SERF_USER_EVENT"), buffer_span(&event->name));
        add_number(variables, "SERF_USER_LTIME", event->ltime);
    } else if (event->key.subject == EVENT_QUERY) {
        add(variables, span_text("SERF_QUERY_NAME"), buffer_span(&event->name));
        add_number(variables, "SERF_QUERY_LTIME", event->ltime);
    }
}

static char *append(char *place, const char *text, char end)
{
    size_t size = strlen(text);
    memcpy(place, text, size);
    place[size] = end;
    return place + size + 1;
}

/* The pointers, and behind them what they point to. */
static char **pack(const struct text_map *map)
{
    size_t size = (map->count + 1) * sizeof(char *);
    for (size_t i = 0; i < map->count; i++)
        size += strlen(map->pairs[i].key) + strlen(map->pairs[i].value) + sizeof("=");
    char **packed = malloc(size);
    char *text = packed ? (char *)(packed + map->count + 1) : NULL;
    for (size_t i = 0; packed && i < map->count; i++) {
        packed[i] = text;
        text = append(text, map->pairs[i].key, '=');
        text = append(text, map->pairs[i].value, '\0');
    }
    if (packed)
        packed[map->count] = NULL;
    return packed;
}

char **handler_environment(const struct handler_event *event, const char *self_name,
                           const struct text_map *tags, struct buffer *error)
{
    struct variables variables = {0};
    if (event && event->name.size > 0 && memchr(event->name.data, '\0', event->name.size)) {
        buffer_append_text(error, "exec: environment variable contains NUL");
        return NULL;
    }
    fill(&variables, event, self_name, tags);
    char **packed = variables.failed ? NULL : pack(&variables.map);
    text_map_fini(&variables.map);
    if (!packed)
        buffer_append_text(error, "out of memory");
    return packed;
}
