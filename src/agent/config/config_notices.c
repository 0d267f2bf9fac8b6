/* Warnings about a valid configuration that probably does not do what the user wants. */

#include "address_text.h"
#include "config_internal.h"
#include "duration.h"
#include "handler_program.h"
#include "handler_spec.h"
#include "log.h"
#include "serf.h"
#include "time_units.h"
#include "words.h"

#include <ctype.h>

enum { LINE_SIZE_MAX = 64 * 1024 };

/* How long to wait for the disk of the handlers' programs. A waiting agent answers no probes. */
#define AGENT_WAIT_NS (250 * NANOSECONDS_PER_MS)
#define CHECK_WAIT_NS (5 * NANOSECONDS_PER_S)

struct notices {
    struct agent_config *config;
    config_notice *notice;
    void *context;
};

static void warn(const struct notices *to, const char *key, const char *element, const char *format,
                 ...) __attribute__((format(printf, 4, 5)));

/* Emits a warning, followed by the origin of `key` or of its `element`. With a NULL key, there is
 * no origin. */
static void warn(const struct notices *to, const char *key, const char *element, const char *format,
                 ...)
{
    BUFFER(line, LINE_SIZE_MAX);
    va_list arguments;
    va_start(arguments, format);
    buffer_vprintf(&line, format, arguments);
    va_end(arguments);
    if (key)
        agent_config_append_origin(&line, to->config, key, element);
    to->notice(to->context, buffer_text(&line));
}

/* Converts "retry_interval" to "RetryInterval", as in Serf's warning. */
static void append_camel_case(struct buffer *out, const char *name)
{
    for (const char *p = name; *p; p++)
        if (*p != '_')
            buffer_append_u8(out, p == name || p[-1] == '_' ? (uint8_t)toupper((unsigned char)*p)
                                                            : (uint8_t)*p);
}

static void raise_durations(const struct notices *to)
{
    for (size_t i = 0; i < config_key_count; i++) {
        const struct config_key *key = &config_keys[i];
        int64_t *duration = agent_config_value(key, to->config);
        if (key->raised_to == 0 || *duration >= key->raised_to)
            continue;
        BUFFER(name, LINE_SIZE_MAX);
        append_camel_case(&name, key->name);
        warn(to, key->name, NULL, "Warning: '%s' is too low. Setting to %s", buffer_text(&name),
             DURATION_TEXT(key->raised_to));
        *duration = key->raised_to;
    }
}

/* Warns about what looks like several handlers in one string. The shell would run them as one
 * command, and fail only when the first event arrives. */
static void notice_joined_handler(const struct notices *to, const char *text)
{
    struct handler_spec spec;
    if (!handler_spec_parse(&spec, text, IGNORED_ERROR))
        return;
    const char *next = handler_spec_next(&spec);
    if (next)
        warn(to, "event_handlers", text,
             "Warning: the event handler '%s' is one script; if '%s' is a handler of its own, put "
             "it on its own line of the variable, in its own list element, or in its own "
             "-event-handler",
             text, next);
    handler_spec_fini(&spec);
}

static void notice_joined(const struct notices *to)
{
    for (size_t i = 0; i < to->config->event_handlers.count; i++)
        notice_joined_handler(to, to->config->event_handlers.values[i]);
    for (size_t i = 0; i < to->config->tags.count; i++) {
        const struct text_pair *tag = &to->config->tags.pairs[i];
        if (find_second_tag(tag->value))
            warn(to, "tags", tag->key,
                 "Warning: the tag '%s' has the value '%s'; if '%s' is a tag of its own, put it on "
                 "its own line of the variable, under its own key, or in its own -tag",
                 tag->key, tag->value, find_second_tag(tag->value));
    }
}

/* A handler that looks like several has its own warning, so it gets an empty script. */
static bool append_script(struct text_list *scripts, const char *handler)
{
    struct handler_spec spec;
    if (!handler_spec_parse(&spec, handler, IGNORED_ERROR))
        return false;
    bool good = text_list_append(scripts, span_text(handler_spec_next(&spec) ? "" : spec.script));
    handler_spec_fini(&spec);
    return good;
}

/* This is never an error, because the program may be installed after the agent has started. */
static void notice_programs(const struct notices *to, const char *key,
                            const struct text_list *handlers)
{
    SCOPED(text_list_fini) struct text_list scripts = {};
    SCOPED(text_list_fini) struct text_list faults = {};
    bool is_list = handlers == &to->config->event_handlers;
    for (size_t i = 0; i < handlers->count; i++)
        if (!append_script(&scripts, handlers->values[i]))
            return;
    handler_programs_check(&scripts, to->config->check_only ? CHECK_WAIT_NS : AGENT_WAIT_NS,
                           &faults);
    for (size_t i = 0; i < faults.count; i++)
        if (*faults.values[i] != '\0')
            warn(to, key, is_list ? handlers->values[i] : NULL, "Warning: the event handler %s",
                 faults.values[i]);
}

static void notice_handler_file(void *context, const char *text)
{
    warn(context, "handler_dir", NULL, "%s", text);
}

/* Only collects warnings. Validation has already read the directory successfully. */
static void notice_handler_dir(struct notices *to)
{
    struct text_list handlers = {};
    if (to->config->handler_dir)
        handler_dir_read(to->config->handler_dir, &handlers, notice_handler_file, to,
                         IGNORED_ERROR);
    notice_programs(to, "handler_dir", &handlers);
    text_list_fini(&handlers);
}

/* Returns the start of an unexpanded template placeholder, or NULL. */
static const char *placeholder(const char *text)
{
    static const char *const begins[] = {"{{", "${", "$(", "<%="};
    for (size_t i = 0; text && i < sizeof(begins) / sizeof(begins[0]); i++)
        if (strstr(text, begins[i]))
            return strstr(text, begins[i]);
    return NULL;
}

static void notice_placeholder(const struct notices *to, const char *key, const char *tag,
                               const char *value)
{
    bool shown = !agent_config_key(key)->secret;
    if (placeholder(value))
        warn(to, key, tag,
             "Warning: %s%s%s%s has a placeholder that nothing has replaced%s%s%s; render the "
             "template, or use a literal value",
             key, tag ? " '" : "", text_or_empty(tag), tag ? "'" : "", shown ? ": '" : "",
             shown ? placeholder(value) : "", shown ? "'" : "");
}

static void notice_placeholders(const struct notices *to)
{
    for (size_t i = 0; i < config_key_count; i++)
        if (config_keys[i].type == CONFIG_STRING)
            notice_placeholder(to, config_keys[i].name, NULL,
                               *(char *const *)agent_config_value(&config_keys[i], to->config));
    for (size_t i = 0; i < to->config->tags.count; i++)
        notice_placeholder(to, "tags", to->config->tags.pairs[i].key,
                           to->config->tags.pairs[i].value);
}

/* Non-ASCII bytes are accepted, and left for the name servers to judge. */
static bool can_be_host(struct span name, struct buffer *reason)
{
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        if (c >= 0x80 || isalnum(c) || strchr("._:%[]|", c) || (c == '-' && i > 0))
            continue;
        buffer_printf(reason, "no host name %s ", i == 0 ? "begins with" : "contains");
        buffer_append_quoted(reason, span_make(name.data + i, 1));
        return buffer_append_text(reason, "; write host:port") && false;
    }
    return true;
}

static bool can_be_joined(const char *text, struct buffer *reason)
{
    struct join_address address;
    struct address_parts parts;
    uint16_t port;
    if (!join_address_read(span_text(text), 0, &address, reason))
        return false;
    if (address.kind != RESOLVE_PROVIDER && !can_be_host(address.name, reason))
        return false;
    if (address.kind != RESOLVE_ADDRESS || !address_cut(address.name, &parts, reason))
        return true;
    enum port_text is = address_port(&parts, &port);
    return is == PORT_GOOD || address_refuse_port(address.name, is, reason);
}

/* A malformed seed address is only a warning, since the others may work. An empty one often comes
 * from an unset variable. */
static void notice_addresses(const struct notices *to, const char *key)
{
    const struct text_list *addresses = agent_config_value(agent_config_key(key), to->config);
    BUFFER(place, LINE_SIZE_MAX);
    agent_config_append_origin(&place, to->config, key, NO_ADDRESS);
    if (place.size > 0)
        warn(to, NULL, NULL,
             "Warning: an empty address in %s is ignored; fill in an address, or remove it%s", key,
             buffer_text(&place));
    for (size_t i = 0; i < addresses->count; i++) {
        BUFFER(reason, LINE_SIZE_MAX);
        if (!can_be_joined(addresses->values[i], &reason))
            warn(to, key, addresses->values[i], "Warning: '%s' in %s cannot be joined: %s",
                 addresses->values[i], key, buffer_text(&reason));
    }
}

void config_notice_to_log(void *log, const char *text)
{
    agent_log_alarm(log, LOG_LEVEL_WARN, "%s", text);
}

void agent_config_notices(struct agent_config *config, config_notice *notice, void *context)
{
    struct notices to = {config, notice, context};
    if (config->ignored)
        warn(&to, NULL, NULL,
             "Warning: '%s' is not a flag, so it is ignored with all that follows it; write "
             "-flag=value, and repeat the flag for each value",
             agent_config_quotable_argument(config->ignored));
    if (config->trailing_text) /* caused by an extra closing brace */
        warn(&to, NULL, NULL,
             "Warning: text follows the closing brace of the configuration, and is ignored: write "
             "one object, and remove the extra brace; from: %s",
             config->trailing_text);
    for (size_t i = 0; i < config->repeats.count; i++)
        notice(context, config->repeats.values[i]);
    if (config->role)
        warn(&to, "role", NULL, "Deprecation warning: 'Role' has been replaced with 'Tags'");
    if (strchr(config->node_name, '/'))
        warn(&to, "node_name", NULL,
             "Warning: agents of HashiCorp Serf can't rejoin this one from their snapshots, since "
             "its name contains a '/'");
    notice_placeholders(&to);
    notice_joined(&to);
    notice_programs(&to, "event_handlers", &config->event_handlers);
    notice_handler_dir(&to);
    notice_addresses(&to, "start_join");
    notice_addresses(&to, "retry_join");
    raise_durations(&to);
    if (!(config->encrypt_verify_incoming && config->encrypt_verify_outgoing) &&
        !(config->encrypt_key || config->keyring_file))
        warn(&to,
             config->encrypt_verify_incoming ? "encrypt_verify_outgoing"
                                             : "encrypt_verify_incoming",
             NULL,
             "Warning: 'encrypt_verify_incoming' and 'encrypt_verify_outgoing' have no "
             "effect without an encryption key");
    if (config->rejoin_after_leave && !config->snapshot_path)
        warn(&to, "rejoin_after_leave", NULL,
             "Warning: 'RejoinAfterLeave' enabled without snapshot file");
}
