/* Kubernetes sets variables in every container for each Service of the namespace, and a Service may
 * be called "serf-agent" or "serf-agent-bind". Such variables are ignored. Variables are looked up
 * key by key, since an environment has no order: SERF_AGENT_TAGS comes before single tags. */

#include "config_internal.h"

#include "duration.h"
#include "endpoint.h"
#include "files.h"
#include "saved_text.h"
#include "words.h"

#include <ctype.h>
#include <errno.h>
#include <regex.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define PREFIX     "SERF_AGENT_"
#define TAG_PREFIX PREFIX "TAG_"
#define FILE_END   "_FILE"

enum { PREFIX_SIZE = sizeof(PREFIX) - 1, NAME_SIZE_MAX = 64, UNKNOWN_NAMED_MAX = 16 };

/* --- names --- */

static struct span name_of(const char *variable)
{
    return span_make(variable, strcspn(variable, "="));
}

static void variable_name(const struct config_key *key, const char *end, char name[NAME_SIZE_MAX])
{
    BUFFER(text, NAME_SIZE_MAX - 1);
    buffer_append_text(&text, PREFIX);
    for (const char *p = key->name; *p; p++)
        buffer_append_u8(&text, *p == '.' ? '_' : (uint8_t)toupper((unsigned char)*p));
    buffer_append_text(&text, end);
    memcpy(name, buffer_text(&text), text.size + 1);
}

static const char *find(char *const *environment, const char *name)
{
    for (; *environment; environment++) {
        struct span present = name_of(*environment);
        if (span_equal_text(present, name) && (*environment)[present.size] == '=')
            return *environment + present.size + 1;
    }
    return NULL;
}

/* Whether Kubernetes sets such a variable for a Service, or Docker for a link named serf_agent. */
static bool is_of_a_service(const char *variable)
{
    static const char forms[] = "^[^=]*_SERVICE_(HOST=|PORT[=_])|"
                                "^[^=]*_PORT=(tcp|udp|sctp)://|"
                                "^[^=]*_PORT_[0-9]+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?=|"
                                "^" PREFIX "(ENV_|NAME=/)";
    regex_t expression;
    if (regcomp(&expression, forms, REG_EXTENDED | REG_NOSUB) != 0)
        return false;
    bool matches = regexec(&expression, variable, 0, NULL, 0) == 0;
    regfree(&expression);
    return matches;
}

/* --- values --- */

static bool refuse(struct buffer *error, const char *name, const char *expected, const char *value)
{
    buffer_printf(error, "Error in the environment: %s: expected %s, got ", name, expected);
    buffer_append_quoted(error, span_text(value));
    return false;
}

static bool set_bool(struct agent_config *config, const struct config_key *key, const char *name,
                     const char *value, struct buffer *error)
{
    static const char *const words[] = {"false", "true", "0", "1"};
    for (size_t i = 0; i < 4; i++) {
        if (strcasecmp(value, words[i]) != 0)
            continue;
        config_set_bool(config, key, i % 2 == 1);
        return true;
    }
    return refuse(error, name, "true or false", value);
}

static bool set_integer(struct agent_config *config, const struct config_key *key, const char *name,
                        const char *value, struct buffer *error)
{
    char *end;
    errno = 0;
    long long number = strtoll(value, &end, 10);
    if (*end || isspace((unsigned char)*value) || errno != 0)
        return refuse(error, name, "a whole number", value);
    config_set_number(config, key, number);
    return true;
}

static bool set_duration(struct agent_config *config, const struct config_key *key,
                         const char *name, const char *value, struct buffer *error)
{
    int64_t duration;
    if (!duration_parse(value, &duration)) {
        buffer_printf(error, "Error in the environment: %s: ", name);
        config_duration_error(error, value);
        return false;
    }
    config_set_number(config, key, duration);
    return true;
}

/* Kubernetes passes IPv6 addresses without brackets; some would be refused as unclear. */
static bool set_address(struct agent_config *config, const struct config_key *key,
                        const char *value)
{
    struct endpoint endpoint;
    char bracketed[ADDRESS_TEXT_SIZE + 2];
    if (!strchr(value, ':') || !endpoint_from_text(&endpoint, value, 0))
        return config_set_string(config, key, value);
    snprintf(bracketed, sizeof(bracketed), "[%s]", value);
    return config_set_string(config, key, bracketed);
}

/* Accepts a JSON object, or lines of "name=value". No error quotes the value, which may contain
 * credentials. */
static bool set_objects(struct agent_config *config, const struct config_key *key, const char *name,
                        const char *value, struct buffer *error)
{
    struct span text = saved_value(span_text(value));
    size_t start = error->size;
    bool formed = true;
    bool good = span_starts_with(text, "{") ? config_read_objects(config, key, text, error)
                                            : config_set_pair_lines(config, key, value, &formed);
    if (!formed)
        buffer_append_text(error, "expected a JSON object, or lines of the form name=value");
    return (good && formed) ||
           buffer_introduce(error, start, "Error in the environment: %s: ", name);
}

static bool set_value(struct agent_config *config, const struct config_key *key, const char *name,
                      const char *value, struct buffer *error)
{
    bool formed;
    config_note_set(config, key);
    switch (key->type) {
    case CONFIG_STRING:
        return strcmp(key->name, "advertise") == 0 ? set_address(config, key, value)
                                                   : config_set_string(config, key, value);
    case CONFIG_BOOL:
        return set_bool(config, key, name, value, error);
    case CONFIG_INTEGER: /* zero is no value: it leaves the default */
        return config_reset(config, key) && set_integer(config, key, name, value, error);
    case CONFIG_DURATION:
        return config_reset(config, key) && set_duration(config, key, name, value, error);
    case CONFIG_LIST:
        return config_append_lines(config, key, value);
    case CONFIG_MAP:
        if (key->objects)
            return set_objects(config, key, name, value, error);
        return config_set_pair_lines(config, key, value, &formed) &&
               (formed || refuse(error, name, "lines of the form key=value", value));
    case CONFIG_SECTION:
        break;
    }
    return true;
}

/* --- secrets --- */

static bool check_secret(const char *name, const char *path, struct buffer *text,
                         struct buffer *error)
{
    size_t start = error->size;
    if (!saved_text_accept(text, error))
        return buffer_introduce(error, start, "Error in the environment: %s: '%s': ", name, path);
    return secret_text(buffer_span(text)).size > 0 ||
           buffer_refuse(
               error,
               "Error in the environment: %s: '%s' is empty; the file must contain just the value",
               name, path);
}

static bool set_from_file(struct agent_config *config, const struct config_key *key,
                          const char *name, const char *path, struct buffer *error)
{
    size_t start = error->size;
    SECRET_BUFFER(text, CONFIG_SECRET_SIZE_MAX);
    if (!file_read(path, &text, error))
        return buffer_introduce(error, start, "Error in the environment: %s: ", name);
    return check_secret(name, path, &text, error) &&
           config_set_string(config, key, buffer_text(&text));
}

const char *agent_config_variable_of_file(char *const *environment, const struct config_key *key)
{
    char name[NAME_SIZE_MAX];
    variable_name(key, key->secret ? FILE_END : "", name);
    return find(environment, name);
}

static bool read_secret_file(struct agent_config *config, const struct config_key *key,
                             char *const *environment, const char *value, struct buffer *error)
{
    char name[NAME_SIZE_MAX];
    variable_name(key, FILE_END, name);
    struct span bare = saved_value(span_text(find(environment, name)));
    if (bare.size == 0)
        return true;
    if (!value || secret_text(span_text(value)).size == 0) {
        config->origin = name;
        char *path = span_copy_text(bare);
        bool good = path && set_from_file(config, key, name, path, error);
        free(path);
        config->origin = NULL;
        return good;
    }
    return buffer_refuse(error,
                         "Error in the environment: %s and %.*s are both set; remove one of them",
                         name, (int)(strlen(name) - strlen(FILE_END)), name);
}

/* Whether the variable is the key's flag in the form of a key, "SERF_AGENT_ENCRYPT". */
static bool is_flag_of(struct span variable, const struct config_key *key)
{
    size_t size = key->flag ? strlen(key->flag) : 0;
    if (size == 0 || !span_starts_with(variable, PREFIX) || variable.size < PREFIX_SIZE + size)
        return false;
    struct span rest = span_from(variable, PREFIX_SIZE);
    for (size_t i = 0; i < size; i++)
        if (rest.data[i] != (key->flag[i] == '-' ? '_' : toupper((unsigned char)key->flag[i])))
            return false;
    rest = span_from(rest, size);
    return rest.size == 0 || (key->secret && span_equal_text(rest, FILE_END));
}

bool agent_config_variable_is_secret(const char *variable)
{
    char name[NAME_SIZE_MAX];
    for (size_t i = 0; i < config_key_count; i++) {
        if (!config_keys[i].secret)
            continue;
        variable_name(&config_keys[i], "", name);
        if (span_equal_text(name_of(variable), name) ||
            is_flag_of(name_of(variable), &config_keys[i]))
            return true;
    }
    return false;
}

/* --- all of it --- */

/* Files of variables and templates often leave quotes and newlines around a value. */
static bool read_value(struct agent_config *config, const struct config_key *key, const char *name,
                       const char *value, struct buffer *error)
{
    bool single = key->type != CONFIG_LIST && key->type != CONFIG_MAP && !key->secret;
    struct span text = key->secret ? secret_text(span_text(value))
                       : single    ? saved_value(span_text(value))
                                   : span_text(value);
    char *copy = span_copy_text(text);
    bool good =
        copy && (*copy ? set_value(config, key, name, copy, error) : config_reset(config, key));
    free(copy);
    return good;
}

static bool read_key(struct agent_config *config, const struct config_key *key,
                     char *const *environment, struct buffer *error)
{
    char name[NAME_SIZE_MAX];
    variable_name(key, "", name);
    const char *value = find(environment, name);
    config->origin = name;
    bool good = !value || read_value(config, key, name, value, error);
    if (good && key->secret)
        good = read_secret_file(config, key, environment, value, error);
    config->origin = NULL;
    return good;
}

static bool is_tag(const char *variable)
{
    struct span name = name_of(variable);
    return span_starts_with(name, TAG_PREFIX) && name.size > sizeof(TAG_PREFIX) - 1 &&
           variable[name.size] == '=' && !is_of_a_service(variable);
}

/* An empty value sets none: a pod may lack the label that the value was to come from. */
static bool set_tag(struct agent_config *config, struct span tag, struct span value)
{
    if (value.size > 0)
        return config_set_pair(config, agent_config_key("tags"), tag, value);
    text_map_remove(&config->tags, tag);
    return true;
}

static bool read_tag(struct agent_config *config, const char *variable)
{
    struct span name = name_of(variable);
    char *text = span_copy_text(name);
    if (!text)
        return false;
    config->origin = text;
    BUFFER(tag, name.size);
    for (const char *p = text + sizeof(TAG_PREFIX) - 1; *p; p++)
        buffer_append_u8(&tag, (uint8_t)tolower((unsigned char)*p));
    bool good = !tag.failed && set_tag(config, buffer_span(&tag),
                                       saved_value(span_text(variable + name.size + 1)));
    config->origin = NULL;
    free(text);
    return good;
}

/* The pod that rotates the key shares the members' ConfigMap, and must not pass for one of them. Its
 * manifest cannot know their tags in order to clear them, so it lists its own in SERF_ONLY_TAGS. */
static bool is_wanted_tag(char *const *environment, const char *variable)
{
    const char *only = find(environment, "SERF_ONLY_TAGS");
    struct span tag;
    return !only ||
           (span_cut_start(name_of(variable), TAG_PREFIX, &tag) && words_include(only, tag));
}

bool agent_config_read_environment(struct agent_config *config, char *const *environment,
                                   struct buffer *error)
{
    for (size_t i = 0; i < config_key_count; i++)
        if (config_keys[i].type != CONFIG_SECTION &&
            !read_key(config, &config_keys[i], environment, error))
            return false;
    for (char *const *variable = environment; *variable; variable++)
        if (is_tag(*variable) && is_wanted_tag(environment, *variable) &&
            !read_tag(config, *variable))
            return false;
    return true;
}

/* --- what means nothing --- */

static bool is_known(struct span variable)
{
    char name[NAME_SIZE_MAX];
    for (size_t i = 0; i < config_key_count; i++) {
        if (config_keys[i].type == CONFIG_SECTION)
            continue;
        variable_name(&config_keys[i], "", name);
        if (span_equal_text(variable, name))
            return true;
        variable_name(&config_keys[i], FILE_END, name);
        if (config_keys[i].secret && span_equal_text(variable, name))
            return true;
    }
    return false;
}

/* Flags and keys often have different names: a key that is meant to encrypt must not be missed. */
static void append_unknown(struct buffer *out, struct span variable)
{
    char name[NAME_SIZE_MAX];
    buffer_printf(out, "%s%.*s", out->size > 0 ? ", " : "", SPAN_PRINT(variable));
    for (size_t i = 0; i < config_key_count; i++) {
        if (!is_flag_of(variable, &config_keys[i]))
            continue;
        variable_name(&config_keys[i], span_ends_with(variable, FILE_END) ? FILE_END : "", name);
        buffer_printf(out, " (-%s is %s)", config_keys[i].flag, name);
        return;
    }
    bool opposite;
    const struct config_key *meant = config_key_meant(span_from(variable, PREFIX_SIZE), &opposite);
    if (!meant)
        return;
    variable_name(meant, "", name);
    buffer_printf(out, " (use %s%s)", name, opposite ? ", which has the opposite meaning" : "");
}

void agent_config_environment_notices(char *const *environment, config_notice *notice,
                                      void *context)
{
    size_t count = 0;
    BUFFER(text, 16 * 1024);
    for (; *environment; environment++) {
        struct span name = name_of(*environment);
        if (!span_starts_with(name, PREFIX) || name.size == PREFIX_SIZE || is_known(name) ||
            is_tag(*environment) || is_of_a_service(*environment))
            continue;
        if (count++ < UNKNOWN_NAMED_MAX)
            append_unknown(&text, name);
    }
    if (count > UNKNOWN_NAMED_MAX)
        buffer_printf(&text, " and %zu more", count - UNKNOWN_NAMED_MAX);
    BUFFER(line, 20 * 1024);
    buffer_printf(&line,
                  "Warning: unknown in the environment: %s; variables have the form %sKEY, where "
                  "KEY is the name of a setting in upper case",
                  buffer_text(&text), PREFIX);
    if (count > 0)
        notice(context, buffer_text(&line));
}

bool agent_config_variable_is_loggable(const char *variable)
{
    char name[NAME_SIZE_MAX];
    for (size_t i = 0; i < config_key_count; i++) {
        variable_name(&config_keys[i], "", name);
        if (span_equal_text(name_of(variable), name))
            return !config_keys[i].secret && !config_keys[i].commands;
    }
    return span_starts_with(name_of(variable), TAG_PREFIX);
}
