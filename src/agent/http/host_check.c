/* Collects the machine's names and compares Host headers with them. Names are never resolved here:
 * under DNS rebinding the attacker's name resolves to this machine too. */
#include "host_check.h"

#include "endpoint.h"
#include "files.h"
#include "words.h"

#include <stdio.h>
#include <unistd.h>

enum { NAME_SIZE_MAX = 255, FILE_SIZE_MAX = 16 * 1024 * 1024 };

/* Removes the first line from `text` and returns it without its comment. */
static struct span take_config_line(struct span *text)
{
    struct span line = take_field(text, "\n");
    return take_field(&line, "#;");
}

static bool parse_address(struct span text, struct endpoint *address)
{
    char copy[NAME_SIZE_MAX + 1];
    snprintf(copy, sizeof copy, "%.*s", SPAN_PRINT(text));
    return endpoint_from_text(address, copy, 0);
}

/* --- the machine's names --- */

static bool add_name(struct text_list *names, struct span name)
{
    return names->count >= LOCAL_NAMES_MAX || text_list_append(names, name);
}

static bool add_in_domain(struct text_list *names, struct span label, struct span domain)
{
    char name[NAME_SIZE_MAX + 1];
    snprintf(name, sizeof name, "%.*s.%.*s", SPAN_PRINT(label), SPAN_PRINT(domain));
    return add_name(names, span_text(name));
}

static bool add_search_domains(struct text_list *names, struct span host_name, struct span line)
{
    struct span keyword = take_word(&line);
    if (!span_equal_text(keyword, "search") && !span_equal_text(keyword, "domain"))
        return true;
    for (struct span domain; (domain = take_word(&line)).size > 0;)
        if (!add_in_domain(names, host_name, domain) ||
            !add_in_domain(names, span_text("localhost"), domain))
            return false;
    return true;
}

static bool add_hosts_entry(struct text_list *names, struct span host_name, struct span line)
{
    struct endpoint address;
    bool local = parse_address(take_word(&line), &address) && endpoint_is_loopback(&address);
    for (struct span rest = line, name; !local && (name = take_word(&rest)).size > 0;)
        local = same_name(name, host_name);
    for (struct span name; local && (name = take_word(&line)).size > 0;)
        if (!add_name(names, name))
            return false;
    return true;
}

bool local_names_collect(struct text_list *names, struct span host_name, struct span resolv_conf,
                         struct span hosts)
{
    bool ok = add_name(names, host_name);
    while (ok && resolv_conf.size > 0)
        ok = add_search_domains(names, host_name, take_config_line(&resolv_conf));
    while (ok && hosts.size > 0 && names->count < LOCAL_NAMES_MAX)
        ok = add_hosts_entry(names, host_name, take_config_line(&hosts));
    return ok;
}

bool local_names_read(struct text_list *names)
{
    char host_name[NAME_SIZE_MAX + 1] = "";
    BUFFER(resolv_conf, FILE_SIZE_MAX);
    BUFFER(hosts, FILE_SIZE_MAX);
    gethostname(host_name, sizeof host_name - 1);
    file_read("/etc/resolv.conf", &resolv_conf, IGNORED_ERROR);
    file_read("/etc/hosts", &hosts, IGNORED_ERROR);
    return local_names_collect(names, span_text(host_name), buffer_span(&resolv_conf),
                               buffer_span(&hosts));
}

/* --- the check --- */

static bool is_listed(const struct text_list *names, struct span name)
{
    for (size_t i = 0; i < names->count; i++)
        if (same_name(span_trim(span_text(names->values[i]), "."), name))
            return true;
    return false;
}

/* Returns whether `name`, which contains a dot, is "localhost.LABEL" or is under ".localhost". */
static bool is_localhost(struct span name)
{
    const struct span localhost = span_text("localhost");
    bool starts_so = false;
    struct span label = SPAN_EMPTY;
    size_t labels = 0;
    for (; name.size > 0; labels++) {
        label = take_field(&name, ".");
        if (labels == 0)
            starts_so = same_name(label, localhost);
    }
    return (starts_so && labels == 2) || same_name(label, localhost);
}

bool host_is_allowed(struct span host, const struct text_list *local_names,
                     const struct text_list *configured)
{
    struct endpoint address;
    if (host.size == 0 || host.data[0] == '[' || !memchr(host.data, '.', host.size))
        return true;
    struct span name = span_trim(take_field(&host, ":"), ".");
    return parse_address(name, &address) || is_localhost(name) || is_listed(local_names, name) ||
           is_listed(configured, name);
}
