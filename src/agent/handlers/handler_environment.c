/* Builds the environment of a handler.
 *
 * This runs on the event loop for every handler, and a Kubernetes pod can inherit 10,000 variables
 * from service links. So variables are only appended, and one sort at the end finds duplicates. */
#include "handler_environment.h"

#include "array.h"
#include "config.h"
#include "time_units.h"
#include "utf8.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    TAG_NAME_SIZE_MAX = 64 * 1024,
    ENVIRONMENT_SIZE_MAX = 64 * 1024 * 1024, /* far more than execve(2) accepts */
};

/* One "NAME=value" in the text of struct variables. */
struct variable {
    size_t offset, name_size;
    size_t size; /* with the terminating NUL */
};

/* A later variable replaces an earlier one of the same name. */
struct variables {
    struct buffer text;     /* all of them, in the order in which they were added */
    struct variable *items; /* owned */
    size_t count;
    bool failed; /* memory ran out */
};

static void add(struct variables *variables, struct span name, struct span value)
{
    struct variable added = {.offset = variables->text.size,
                             .name_size = name.size,
                             .size = name.size + value.size + sizeof "="};
    buffer_append_span(&variables->text, name);
    buffer_append_u8(&variables->text, '=');
    buffer_append_span(&variables->text, value);
    buffer_append_u8(&variables->text, '\0');
    variables->failed |= variables->text.failed ||
                         !array_append(&variables->items, &variables->count, &added, sizeof added);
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

/* Converts a tag name as Serf does: to upper case, with "_" for every character that is then not an
 * ASCII letter or digit. Two non-ASCII letters have an ASCII upper case: the dotless i and the long
 * s. */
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

/* An unknown age is empty, which also hides a value that the agent has inherited from a handler. */
static void add_age(struct variables *variables, uint64_t age)
{
    if (age == EVENT_AGE_UNKNOWN)
        add_text(variables, "SERF_USER_AGE", "");
    else
        add_number(variables, "SERF_USER_AGE", age / NANOSECONDS_PER_S);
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
        add_age(variables, handler_event_age(event));
    } else if (event->key.subject == EVENT_QUERY) {
        add(variables, span_text("SERF_QUERY_NAME"), buffer_span(&event->name));
        add_number(variables, "SERF_QUERY_LTIME", event->ltime);
        if (event->is_turn)
            add_text(variables, "SERF_ROLLOUT", "1");
    }
}

static int compare_names(const struct variable *a, const struct variable *b, const uint8_t *text)
{
    return span_compare(span_make(text + a->offset, a->name_size),
                        span_make(text + b->offset, b->name_size));
}

/* Orders by name, and variables of the same name by when they were added. */
static int compare_variables(const void *left, const void *right, void *text)
{
    const struct variable *a = left, *b = right;
    int order = compare_names(a, b, text);
    return order != 0 ? order : (a->offset > b->offset) - (a->offset < b->offset);
}

/* Returns one block with the array of pointers followed by the strings, or NULL. */
static char **pack(struct variables *variables)
{
    size_t count = variables->count, packed_count = 0;
    uint8_t *text = variables->text.data;
    char **packed = malloc((count + 1) * sizeof *packed + variables->text.size);
    if (!packed)
        return NULL;
    if (count > 0)
        qsort_r(variables->items, count, sizeof *variables->items, compare_variables, text);
    char *place = (char *)(packed + count + 1);
    for (size_t i = 0; i < count; i++) {
        const struct variable *variable = &variables->items[i];
        if (i + 1 < count && compare_names(variable, variable + 1, text) == 0)
            continue;
        packed[packed_count++] = memcpy(place, text + variable->offset, variable->size);
        place += variable->size;
    }
    packed[packed_count] = NULL;
    return packed;
}

char **handler_environment(const struct handler_event *event, const char *self_name,
                           const struct text_map *tags, struct buffer *error)
{
    struct variables variables = {.text.maximum = ENVIRONMENT_SIZE_MAX};
    if (event && event->name.size > 0 && memchr(event->name.data, '\0', event->name.size)) {
        buffer_append_text(error, "exec: environment variable contains NUL");
        return NULL;
    }
    fill(&variables, event, self_name, tags);
    char **packed = variables.failed ? NULL : pack(&variables);
    buffer_fini(&variables.text);
    free(variables.items);
    if (!packed)
        buffer_append_text(error, "out of memory");
    return packed;
}
