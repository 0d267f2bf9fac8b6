/* Parses resolv.conf, and expands a name with its search list. */
#include "resolver_settings.h"

#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "files.h"
#include "words.h"

enum { FILE_SIZE_MAX = 256 * 1024, NAME_SIZE_MAX = 254 /* including the trailing dot */ };

/* --- servers --- */

/* Reads a name server's address. An IPv6 address may have a zone: "fe80::1%eth0" or "fe80::1%2". */
static bool read_server(struct resolver_server *server, struct span word)
{
    char text[ADDRESS_TEXT_SIZE + IF_NAMESIZE + 1];
    if (word.size == 0 || word.size >= sizeof text)
        return false;
    snprintf(text, sizeof text, "%.*s", SPAN_PRINT(word));
    char *zone = strchr(text, '%');
    if (zone)
        *zone++ = '\0';
    *server = (struct resolver_server){};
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

/* Replaces the search list with up to `maximum` domains. An empty line changes nothing. */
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

/* Uses the part of the host name after its first dot, or the root if there is none. */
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
    if (line.size == 0 || keyword.data != line.data) /* a keyword must start in the first column */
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

/* Appends "name." or "name.domain.", unless it is too long or already listed. Dots around `domain`
 * are ignored. */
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
