/* Finds likely mistakes in the definitions of services and checks. They are warnings rather than
 * errors, because the guess may be wrong and such a configuration has to start.
 *
 * Most come from the short forms: any string is a command, and any key is a name. */
#include "service_notices.h"

#include "address_text.h"
#include "check_url.h"
#include "duration.h"
#include "interfaces.h"
#include "service_catalog.h"
#include "service_tags.h"
#include "sockets.h"
#include "spec_fields.h"
#include "words.h"

#include <unistd.h>

enum { LINE_SIZE_MAX = 8192 };

struct inspection {
    const struct agent_config *config;
    config_notice *notice;
    void *context;
    const char *setting, *name; /* the entry that is being inspected */
};

static void warn(const struct inspection *at, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static void warn(const struct inspection *at, const char *format, ...)
{
    BUFFER(line, LINE_SIZE_MAX);
    va_list arguments;
    buffer_printf(&line, "Warning: %s ",
                  strcmp(at->setting, "services") == 0 ? "service" : "check");
    buffer_append_quoted(&line, span_text(at->name));
    buffer_append_text(&line, ": ");
    va_start(arguments, format);
    buffer_vprintf(&line, format, arguments);
    va_end(arguments);
    agent_config_append_origin(&line, at->config, at->setting, at->name);
    at->notice(at->context, buffer_text(&line));
}

/* `names` is separated by spaces. */
static bool is_among(struct span name, const char *names)
{
    for (struct span rest = span_text(names), word; (word = take_word(&rest)).size > 0;)
        if (same_name(word, name))
            return true;
    return false;
}

/* Returns the key of `map` that equals `name` in any case, with its value, or NULL. */
static const struct text_pair *find_pair(const struct text_map *map, const char *name)
{
    for (size_t i = 0; i < map->count; i++)
        if (same_name(span_text(map->pairs[i].key), span_text(name)))
            return &map->pairs[i];
    return NULL;
}

/* --- one check --- */

/* Returns the string of a short form, or else the object's string field `key`, or an empty span. */
static struct span text_of(const struct json_value *check, const char *key)
{
    const struct json_value *value = check->kind == JSON_IS_OBJECT ? spec_field(check, key) : check;
    return value && value->kind == JSON_IS_STRING ? value->text : SPAN_EMPTY;
}

static bool read_url(const struct json_value *check, struct check_url *url)
{
    return check && check_url_parse(text_of(check, "url"), url, IGNORED_ERROR);
}

/* Looks at the fields of a service or a check, but not into them. */
static void inspect_fields(const struct inspection *at, const struct json_value *object)
{
    static const char keys[] =
        "port weight strict check checks url command interval timeout method "
        "failure_threshold success_threshold headers body tls_ca_file "
        "tls_server_name tls_skip_verify discovery_only";
    for (struct span rest = span_text(keys), key; (key = take_word(&rest)).size > 0;) {
        size_t count = 0;
        for (const struct json_value *field = object->first; field; field = field->next) {
            if (!same_name(field->name, key))
                continue;
            count++;
            struct span fraction = span_from(field->text, cut_comment(field->text, ".").size + 1);
            if (field->kind == JSON_IS_NUMBER && span_trim(fraction, "0").size > 0)
                warn(at, "the fraction of '%.*s' is ignored; write a whole number",
                     SPAN_PRINT(key));
        }
        if (count > 1)
            warn(at, "'%.*s' is given more than once, and only the last one counts%s",
                 SPAN_PRINT(key),
                 is_among(key, "check url command") ? "; list several checks under \"checks\""
                                                    : "");
    }
}

static bool has_placeholder(struct span text)
{
    return span_contains(text, "${") || span_contains(text, "{{");
}

static void inspect_request(const struct inspection *at, const struct json_value *check,
                            const struct check_url *url)
{
    const struct json_value *headers = spec_field(check, "headers");
    bool placeholder = has_placeholder(text_of(check, "url"));
    for (const struct json_value *each = headers ? headers->first : NULL; each; each = each->next)
        placeholder |= has_placeholder(each->text);
    if (url->kind == CHECK_TCP && (url->path.size > 1 || url->query.size > 0))
        warn(at, "a TCP check only connects, and ignores the path; to request it, write http://");
    if (placeholder)
        warn(at, "its URL or a header has a placeholder that nothing has replaced; render the "
                 "template, or use a literal value");
    if (url->userinfo.size > 0 && headers && spec_field(headers, "Authorization"))
        warn(at, "the Authorization header replaces the credentials in the URL; remove one");
}

/* Recognizes "/health" and "/api/ready". A program may well be installed after the agent, but its
 * top-level directory exists. */
static bool is_request_path(struct span command)
{
    BUFFER(top, LINE_SIZE_MAX);
    struct span path;
    return span_cut_start(command, "/", &path) && cut_comment(path, " $*\"'").size == path.size &&
           buffer_printf(&top, "/%.*s", SPAN_PRINT(cut_comment(path, "/"))) &&
           access(buffer_text(&top), F_OK) != 0;
}

/* Recognizes `ps ax | grep NAME` without either of the usual cures, "[N]AME" and "grep -v grep". */
static bool finds_its_own_grep(struct span command)
{
    struct span words = command;
    return span_equal_text(take_word(&words), "ps") &&
           is_among(take_word(&words), "ax aux auxw auxww axww -aux -ef -efww") &&
           span_contains(command, "grep ") && !span_contains(command, "[") &&
           !span_contains(command, "^") && !span_contains(command, " -v");
}

static void inspect_check(const struct inspection *at, const struct json_value *check)
{
    struct check_url url;
    struct span command = text_of(check, "command"), words = command;
    inspect_fields(at, check);
    if (read_url(check, &url))
        inspect_request(at, check, &url);
    else if (is_request_path(command) || span_equal_text(take_word(&words), "GET"))
        warn(at, "a check that is not a URL runs as a shell command; for an HTTP check, write "
                 "http://127.0.0.1:PORT/PATH");
    else if (finds_its_own_grep(command))
        warn(at, "grep finds itself in the output of ps, so the check passes without the process; "
                 "use pgrep -f");
}

/* --- options in the place of names --- */

/* The keys that say what a check does, and its other keys, both here and in Consul. */
static const char target_keys[] = "url command http tcp args script grpc";
static const char option_keys[] =
    "interval timeout ttl method headers header body name id notes status service_id "
    "failure_threshold success_threshold tls_ca_file tls_server_name tls_skip_verify "
    "discovery_only";

/* "http" and "timeout" are also fine names for checks, so one such name proves nothing. */
static bool is_misplaced_option(struct span name, const struct json_value *value, bool has_target)
{
    int64_t duration;
    if (value->kind == JSON_IS_STRING && duration_parse((const char *)value->text.data, &duration))
        return true;
    return has_target && is_among(name, option_keys) && !check_looks_like_url(value->text) &&
           !spec_field(value, "url") && !spec_field(value, "command");
}

static void inspect_named_checks(const struct inspection *at, const struct json_value *checks)
{
    const struct json_value *option = NULL;
    bool has_target = false;
    for (const struct json_value *check = checks->first; check; check = check->next)
        has_target |= is_among(check->name, target_keys);
    for (const struct json_value *check = checks->first; check; check = check->next) {
        if (!option && service_name_is_valid(check->name) && check->kind != JSON_IS_NULL &&
            is_misplaced_option(check->name, check, has_target))
            option = check;
        inspect_check(at, check);
    }
    if (option)
        warn(at,
             "each key of \"checks\" names a check, so \"%.*s\" is taken for a shell command; for "
             "one check with options, write \"check\": {\"url\": ..., \"interval\": ...}",
             SPAN_PRINT(option->name));
}

/* --- the address of a service --- */

static bool is_host_of(const char *address, struct span host)
{
    struct address_parts parts;
    return address && address_cut(span_text(address), &parts, IGNORED_ERROR) &&
           same_name(parts.host, host);
}

static bool is_own_name(const struct agent_config *config, struct span name)
{
    char host_name[HOST_NAME_SIZE_MAX + 1] = "";
    struct span label = cut_comment(name, ".");
    gethostname(host_name, sizeof host_name - 1);
    return is_among(label, "localhost ip6-localhost") || span_ends_with(name, ".localhost") ||
           same_name(label, cut_comment(span_text(host_name), ".")) ||
           same_name(label, cut_comment(span_text(config->node_name), "."));
}

static bool is_own_address(const struct endpoint *address)
{
    struct interface_table table;
    if (endpoint_is_loopback(address) || endpoint_is_any(address) ||
        !interface_table_read(&table, IGNORED_ERROR))
        return true;
    bool found = false;
    for (size_t i = 0; i < table.count; i++)
        found |= endpoint_address_equal(&table.addresses[i].address, address);
    interface_table_fini(&table);
    return found;
}

static bool is_this_machine(const struct agent_config *config, struct span host)
{
    struct endpoint address;
    return is_host_of(config->bind, host) || is_host_of(config->advertise, host) ||
           (address_numeric(host, 0, &address) ? is_own_address(&address)
                                               : is_own_name(config, host));
}

struct port_checks {
    int64_t port; /* of the service */
    bool local;   /* a check connects to that port on this machine */
    char other_host[HOST_NAME_SIZE_MAX + 1];
};

/* A check of another port on another host is about a dependency, and says nothing. */
static void note_host(const struct inspection *at, const struct json_value *check,
                      struct port_checks *seen)
{
    struct check_url url;
    if (!read_url(check, &url) || url.port != seen->port)
        return;
    if (is_this_machine(at->config, span_text(url.host)))
        seen->local = true;
    else
        memcpy(seen->other_host, url.host, sizeof url.host);
}

static void inspect_address(const struct inspection *at, const struct json_value *service)
{
    const struct json_value *port = spec_field(service, "port");
    const struct json_value *checks = spec_field(service, "checks");
    struct port_checks seen = {};
    struct check_url url;
    if (service->kind == JSON_IS_STRING && read_url(service, &url))
        seen.port = url.port;
    else if (!port || !json_whole_number(port, &seen.port))
        return;
    note_host(at, service->kind == JSON_IS_STRING ? service : spec_field(service, "check"), &seen);
    for (const struct json_value *check = checks ? checks->first : NULL; check; check = check->next)
        note_host(at, check, &seen);
    if (*seen.other_host && !seen.local)
        warn(at,
             "it is checked at %s, but published at this member's address; if that is another "
             "machine or a container, run an agent there, or forward port %d from here and check "
             "127.0.0.1",
             seen.other_host, (int)seen.port);
}

/* --- the settings --- */

static void inspect_service(const struct inspection *at, const struct json_value *service)
{
    const struct json_value *check = spec_field(service, "check");
    const struct json_value *checks = spec_field(service, "checks");
    if (is_among(span_text(at->name), "port weight check checks name url") &&
        (service->kind != JSON_IS_OBJECT || is_among(span_text(at->name), "check checks")))
        warn(at, "each key of \"services\" names a service; write " SERVICES_EXAMPLE);
    if (service->kind == JSON_IS_OBJECT)
        inspect_fields(at, service);
    else
        inspect_check(at, service);
    if (check)
        inspect_check(at, check);
    if (checks)
        inspect_named_checks(at, checks);
    inspect_address(at, service);
    if (!check && !checks && !check_looks_like_url(service->text) &&
        !is_among(span_text(at->name), HEALTH_TAG) && find_pair(&at->config->checks, at->name))
        warn(at, "it always passes, because the top-level check of this name only sets a tag; move "
                 "that check into the service, under \"check\"");
}

static void inspect_machine_check(const struct inspection *at, const struct json_value *check)
{
    const struct agent_config *config = at->config;
    const struct span name = span_text(at->name);
    const struct text_pair *tag = find_pair(&config->tags, at->name);
    bool has_target = false;
    for (size_t i = 0; is_among(name, option_keys) && i < config->checks.count; i++)
        has_target |= is_among(span_text(config->checks.pairs[i].key), target_keys);
    if (is_among(name, "url command") || is_misplaced_option(name, check, has_target))
        warn(at, "each key of \"checks\" names a check and its tag; for one check with options, "
                 "write \"checks\": {\"health\": {\"command\": ..., \"interval\": ...}}");
    if (tag && strcmp(tag->key, at->name) == 0)
        warn(at, "its result replaces the tag of the same name; rename one of them");
    inspect_check(at, check);
}

static void inspect_setting(struct inspection at, const char *setting,
                            void (*inspect)(const struct inspection *, const struct json_value *))
{
    const struct text_map *entries = agent_config_value(agent_config_key(setting), at.config);
    at.setting = setting;
    /* A longer list is rejected anyway. */
    for (size_t i = 0; i < entries->count && i < CHECKS_MAX; i++) {
        struct json_document document;
        if (!json_read(&document, span_text(entries->pairs[i].value), NULL, IGNORED_ERROR))
            continue;
        at.name = entries->pairs[i].key;
        inspect(&at, document.root);
        json_document_fini(&document);
    }
}

void service_notices(const struct agent_config *config, config_notice *notice, void *context)
{
    const struct inspection at = {.config = config, .notice = notice, .context = context};
    inspect_setting(at, "checks", inspect_machine_check);
    inspect_setting(at, "services", inspect_service);
}
