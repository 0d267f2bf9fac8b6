#include "resolver_settings.h"

#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "files.h"
#include "words.h"

enum { FILE_SIZE_MAX = 256 * 1024, NAME_SIZE_MAX = 254 /* with the dot at its end */ };

/* --- servers --- */

/* An address of IPv6 may have the interface behind it: "fe80::1%eth0", "fe80::1%2". */
static bool read_server(struct resolver_server *server, struct span word)
{
    char text[ADDRESS_TEXT_SIZE + IF_NAMESIZE + 1];
    if (word.size == 0 || word.size >= sizeof text)
        return false;
    snprintf(text, sizeof text, "%.*s", SPAN_PRINT(word));
    char *zone = strchr(text, '%');
    if (zone)
        *zone++ = '\0';
    *server = (struct resolver_server){0};
    if (!endpoint_from_text(&server->endpoint, text, 53))
        return false;
    if (zone)
        server->interface = if_nametoindex(zone);
    if (zone && server->interface == 0)
        server->interface = (uint32_t)strtoul(zone, NULL, 10);
    return !zone || server->interface > 0;
}

static void add_server(struct resolver_settings *settings, struct span line)
{
    struct resolver_server server;
    if (settings->server_count < RESOLVER_SERVERS_MAX && read_server(&server, take_word(&line)))
        settings->servers[settings->server_count++] = server;
}

/* --- domains --- */

/* A line without a domain changes nothing. */
static void set_domains(struct resolver_settings *settings, struct span line, size_t maximum)
{
    struct span word = take_word(&line);
    if (word.size > 0)
        buffer_reset(&settings->domains);
    for (size_t i = 0; i < maximum && word.size > 0; i++) {
        buffer_append_span(&settings->domains, word);
        buffer_append_text(&settings->domains, " ");
        word = take_word(&line);
    }
}

/* What follows the first dot of the machine's name; without one, the root. */
static void set_domain_of_machine(struct resolver_settings *settings)
{
    char name[256] = "";
    const char *dot = gethostname(name, sizeof name - 1) == 0 ? strchr(name, '.') : NULL;
    set_domains(settings, span_text(dot && dot[1] ? dot + 1 : "."), 1);
}

/* --- options --- */

static bool option_number(struct span option, const char *name, uint32_t maximum, uint32_t *value)
{
    size_t size = strlen(name);
    uint32_t number = 0;
    if (option.size <= size || memcmp(option.data, name, size) != 0)
        return false;
    for (size_t i = size; i < option.size && option.data[i] >= '0' && option.data[i] <= '9'; i++)
        if (number <= maximum)
            number = number * 10 + (uint32_t)(option.data[i] - '0');
    *value = number < maximum ? number : maximum;
    return true;
}

static void set_options(struct resolver_settings *settings, struct span line)
{
    for (struct span option = take_word(&line); option.size > 0; option = take_word(&line)) {
        if (option_number(option, "ndots:", RESOLVER_NDOTS_MAX, &settings->ndots) ||
            option_number(option, "timeout:", RESOLVER_TRY_SECONDS_MAX, &settings->try_seconds) ||
            option_number(option, "attempts:", RESOLVER_TRIES_MAX, &settings->tries))
            continue;
        settings->rotate |= span_equal_text(option, "rotate");
        settings->use_tcp |= span_equal_text(option, "use-vc");
        settings->single_request |= span_equal_text(option, "single-request") ||
                                    span_equal_text(option, "single-request-reopen");
        settings->no_ipv6 |= span_equal_text(option, "no-aaaa");
        settings->no_bare_tld |= span_equal_text(option, "no-tld-query");
    }
}

/* --- the file --- */

static void read_line(struct resolver_settings *settings, struct span line)
{
    struct span rest = line, keyword = take_word(&rest);
    if (line.size == 0 || keyword.data != line.data) /* a keyword begins its line */
        return;
    if (span_equal_text(keyword, "nameserver"))
        add_server(settings, cut_comment(rest, "#;"));
    else if (span_equal_text(keyword, "options"))
        set_options(settings, rest);
    else if (span_equal_text(keyword, "domain"))
        set_domains(settings, rest, 1);
    else if (span_equal_text(keyword, "search"))
        set_domains(settings, rest, RESOLVER_DOMAINS_MAX);
}

static void read_environment(struct resolver_settings *settings)
{
    const char *domains = getenv("LOCALDOMAIN"), *options = getenv("RES_OPTIONS");
    if (domains)
        buffer_reset(&settings->domains);
    else if (settings->domains.size == 0)
        set_domain_of_machine(settings);
    set_domains(settings, span_text(domains), RESOLVER_DOMAINS_MAX);
    if (options)
        set_options(settings, span_text(options));
}

bool resolver_settings_read(struct resolver_settings *settings, const char *path)
{
    struct span rest, line;
    *settings = (struct resolver_settings){.ndots = 1};
    buffer_init(&settings->domains, FILE_SIZE_MAX);
    BUFFER(text, FILE_SIZE_MAX);
    file_read(path, &text, IGNORED_ERROR);
    rest = buffer_span(&text);
    while (take_line(&rest, &line))
        read_line(settings, line);
    read_environment(settings);
    if (settings->server_count == 0)
        add_server(settings, span_text("127.0.0.1"));
    return !settings->domains.failed;
}

void resolver_settings_fini(struct resolver_settings *settings)
{
    buffer_fini(&settings->domains);
}

/* --- names --- */

static bool has_word(struct span text, struct span wanted)
{
    struct span word = take_word(&text);
    while (word.size > 0 && !same_name(word, wanted))
        word = take_word(&text);
    return word.size > 0;
}

/* "name." or "name.domain.", perhaps with dots around the domain. Not if too long, or there. */
static void add_name(struct buffer *names, struct span name, struct span domain)
{
    char text[NAME_SIZE_MAX + 2];
    if (domain.size > 0 && domain.data[0] == '.')
        domain = span_from(domain, 1);
    if (domain.size > 0 && domain.data[domain.size - 1] == '.')
        domain.size--;
    int size = snprintf(text, sizeof text, "%.*s.%.*s%s", SPAN_PRINT(name), SPAN_PRINT(domain),
                        domain.size > 0 ? "." : "");
    if (size <= NAME_SIZE_MAX && !has_word(buffer_span(names), span_text(text)))
        buffer_printf(names, "%s ", text);
}

void resolver_settings_names(const struct resolver_settings *settings, struct span name,
                             struct buffer *names)
{
    struct span domains = buffer_span(&settings->domains), domain;
    size_t dots = 0;
    for (size_t i = 0; i < name.size; i++)
        dots += name.data[i] == '.';
    bool absolute = name.size > 0 && name.data[name.size - 1] == '.';
    name.size -= absolute;
    if (absolute || dots >= settings->ndots)
        add_name(names, name, SPAN_EMPTY);
    if (absolute)
        return;
    while ((domain = take_word(&domains)).size > 0)
        add_name(names, name, domain);
    if (dots > 0 || !settings->no_bare_tld)
        add_name(names, name, SPAN_EMPTY);
}

/* --- hosts --- */

enum { LINE_SIZE = 8192 }; /* names behind it are passed over */

/* "address name alias ... # comment" */
static bool read_host(struct span line, struct span wanted, struct endpoint *endpoint)
{
    char address[ADDRESS_TEXT_SIZE];
    line = cut_comment(line, "#");
    struct span word = take_word(&line);
    if (word.size == 0 || word.size >= sizeof address || !has_word(line, wanted))
        return false;
    snprintf(address, sizeof address, "%.*s", SPAN_PRINT(word));
    return endpoint_from_text(endpoint, address, 0);
}

static bool is_localhost(struct span name)
{
    const struct span localhost = span_text("localhost");
    struct span end =
        name.size < localhost.size ? name : span_from(name, name.size - localhost.size);
    return same_name(end, localhost) &&
           (name.size == localhost.size || name.data[name.size - localhost.size - 1] == '.');
}

/* Read a line at a time and not kept: lists that block advertisements have 100,000 lines. */
void resolver_hosts_find(const char *path, struct span name, resolver_host_found *found,
                         void *context)
{
    char line[LINE_SIZE];
    struct endpoint endpoint;
    bool any = false, whole = true;
    FILE *file = fopen(path, "re");
    if (name.size > 0 && name.data[name.size - 1] == '.')
        name.size--;
    while (file && fgets(line, sizeof line, file)) {
        struct span text = span_text(line);
        bool begins = whole;
        whole = text.size > 0 && text.data[text.size - 1] == '\n';
        if (begins && read_host(text, name, &endpoint)) {
            found(context, &endpoint);
            any = true;
        }
    }
    if (file)
        fclose(file);
    if (any || !is_localhost(name))
        return;
    endpoint_from_text(&endpoint, "127.0.0.1", 0);
    found(context, &endpoint);
    endpoint_from_text(&endpoint, "::1", 0);
    found(context, &endpoint);
}
