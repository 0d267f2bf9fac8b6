/* Fills in haproxy.cfg.in, the template for HAProxy 2.6 and later.
 *
 * Users read and edit what -print gives them, so the reasons for the settings are comments in the
 * template itself. docs/haproxy.md has the promises that they keep.
 *
 * That file has three layers. This one resolves the lines @if NAME, @else and @end, and placeholders
 * such as @service@. `serf render` then fills in the double braces, and HAProxy evaluates .if. */
#include "proxy_template.h"

#include "embedded_templates.h"
#include "files.h"
#include "member_template.h"
#include "saved_text.h"
#include "subnet.h"
#include "system_command.h"
#include "words.h"

#include <unistd.h>

/* --- the options --- */

static bool append_subnet(struct span word, struct buffer *out, struct buffer *error)
{
    struct subnet subnet = {};
    uint16_t port = 0;
    bool is_address = word.size < ADDRESS_TEXT_SIZE &&
                      endpoint_from_text(&subnet.address, FORMATTED("%.*s", SPAN_PRINT(word)), 0);
    if (is_address) {
        subnet.prefix_length = (uint8_t)(8 * subnet.address.address_size);
    } else if (!subnet_is_meant(word) || !subnet_read(word, &subnet, &port, IGNORED_ERROR) ||
               port != 0) {
        buffer_append_text(error, "invalid -trust ");
        buffer_append_quoted(error, word);
        return buffer_refuse(error, ": expected an IP address, or a subnet such as 10.0.0.0/24");
    }
    if (subnet.prefix_length == 0)
        return buffer_refuse(error,
                             "-trust=%s would let every visitor forge an address; list only the "
                             "proxies in front of this one",
                             SUBNET_TEXT(&subnet));
    return buffer_printf(out, "%s%s", out->size > 0 ? "," : "", SUBNET_TEXT(&subnet)) ||
           buffer_refuse(error, "-trust takes up to %d KiB of subnets", PROXY_TRUST_SIZE_MAX >> 10);
}

/* A CDN publishes its subnets one to a line, so the contents of such a file are a valid list. */
static bool read_trust(const struct text_list *lists, struct buffer *out, struct buffer *error)
{
    for (size_t i = 0; i < lists->count; i++) {
        size_t size_before = out->size;
        for (struct span rest = secret_text(span_text(lists->values[i])); rest.size > 0;) {
            struct span word = take_field(&rest, ", \t\r\n");
            if (word.size > 0 && !append_subnet(word, out, error))
                return false;
        }
        if (out->size == size_before)
            return buffer_refuse(error, "-trust is empty; expected IP addresses or subnets");
    }
    return true;
}

bool proxy_spec_check(const struct proxy_spec *spec, struct buffer *error)
{
    BUFFER(subnets, PROXY_TRUST_SIZE_MAX);
    bool needs_http = spec->sticky || spec->trust.count > 0;
    if (spec->tcp && spec->certificate)
        return buffer_refuse(error, "-cert cannot be combined with -tcp, which passes TLS through");
    if (spec->tcp && needs_http)
        return buffer_refuse(error, "-sticky and -trust cannot be combined with -tcp, because they "
                                    "use HTTP headers");
    if (spec->own_template && (spec->tcp || spec->certificate || needs_http))
        return buffer_refuse(error, "-template cannot be combined with -cert, -sticky, -tcp or "
                                    "-trust; pass those to -print when you create the template");
    return read_trust(&spec->trust, &subnets, error);
}

void proxy_spec_write_trust(const struct proxy_spec *spec, struct buffer *out)
{
    BUFFER(subnets, PROXY_TRUST_SIZE_MAX);
    out->failed |= !read_trust(&spec->trust, &subnets, IGNORED_ERROR);
    buffer_append_span(out, buffer_span(&subnets));
}

/* --- filling in a file --- */

/* An array of these ends with a zeroed one. */
struct placeholder {
    const char *name;
    const char *values; /* separated by commas; the line is repeated for each */
};

/* Replaces one kind of placeholder in a line, which is appended once for each value. */
static void replace_in_line(struct span line, const struct placeholder *placeholder,
                            struct buffer *out)
{
    struct span values = span_text(placeholder->values);
    do {
        struct span value = take_field(&values, ",");
        for (struct span rest = line; rest.size > 0;) {
            if (span_cut_start(rest, placeholder->name, &rest)) {
                buffer_append_span(out, value);
            } else {
                buffer_append_u8(out, rest.data[0]);
                rest = span_from(rest, 1);
            }
        }
        buffer_append_u8(out, '\n');
    } while (values.size > 0 && span_contains(line, placeholder->name));
}

/* Appends the lines whose conditions are all among the space-separated `features`. */
static void select_lines(struct span text, const char *features, struct buffer *out)
{
    unsigned skipping = 0; /* one bit for each open @if; the innermost is the lowest */
    for (struct span line, feature; take_line(&text, &line);) {
        if (span_cut_start(line, "@if ", &feature))
            skipping = skipping << 1 | !words_include(features, feature);
        else if (span_equal_text(line, "@else"))
            skipping ^= 1;
        else if (span_equal_text(line, "@end"))
            skipping >>= 1;
        else if (!skipping)
            buffer_printf(out, "%.*s\n", SPAN_PRINT(line));
    }
}

static void fill_in(const char *file, const char *features, const struct placeholder *placeholders,
                    struct buffer *out)
{
    BUFFER(text, TEMPLATE_SIZE_MAX);
    select_lines(span_text(file), features, &text);
    for (; placeholders->name && !text.failed; placeholders++) {
        struct buffer replaced = {.maximum = TEMPLATE_SIZE_MAX};
        for (struct span rest = buffer_span(&text), line; take_line(&rest, &line);)
            replace_in_line(line, placeholders, &replaced);
        buffer_fini(&text);
        text = replaced;
    }
    out->failed |= text.failed;
    buffer_append_span(out, buffer_span(&text));
}

/* --- the templates --- */

/* A single dual-stack socket would report IPv4 clients as ::ffff:10.0.0.5. */
static void write_addresses(const struct endpoint *listen, char text[FORMATTED_SIZE])
{
    const struct endpoint any_ipv6 = {.address_size = 16, .port = listen->port};
    if (listen->address_size > 0 && !endpoint_equal(listen, &any_ipv6))
        format_into(text, "%s%s", ENDPOINT_TEXT(listen),
                    listen->address_size == 16 ? " v6only" : "");
    else if (access("/proc/self/net/if_inet6", F_OK) == 0) /* the kernel has IPv6 */
        format_into(text, "0.0.0.0:%u,[::]:%u v6only", listen->port, listen->port);
    else
        format_into(text, "0.0.0.0:%u", listen->port);
}

/* HAProxy searches the subnets of one ACL line in a tree, but tries the lines one after another. It
 * allows 64 words in a line. */
static void group_subnets(struct buffer *subnets)
{
    enum { SUBNETS_PER_LINE = 50 };
    for (size_t i = 0, count = 0; i < subnets->size; i++)
        if (subnets->data[i] == ',' && ++count % SUBNETS_PER_LINE != 0)
            subnets->data[i] = ' ';
}

static void write_shipped(const struct proxy_spec *spec, struct buffer *out)
{
    char addresses[FORMATTED_SIZE];
    BUFFER(subnets, PROXY_TRUST_SIZE_MAX);
    write_addresses(&spec->listen, addresses);
    proxy_spec_write_trust(spec, &subnets);
    group_subnets(&subnets);
    const struct placeholder placeholders[] = {
        {"@service@", spec->service},
        {"@address@", addresses},
        {"@host@", spec->listen.address_size > 0 ? ADDRESS_TEXT(&spec->listen) : "any"},
        {"@port@", FORMATTED("%u", spec->listen.port)},
        {"@subnets@", buffer_text(&subnets)},
        {"@certificate@", spec->certificate}, /* last, because a path can contain @ */
        {}};
    fill_in(haproxy_cfg_in,
            FORMATTED("%s%s%s%s", spec->tcp ? "tcp" : "http", spec->certificate ? " cert" : "",
                      spec->trust.count > 0 ? " trust" : "", spec->sticky ? " sticky" : ""),
            placeholders, out);
    out->failed |= subnets.failed;
}

static bool read_own(const char *path, struct buffer *out, struct buffer *error)
{
    BUFFER(text, TEMPLATE_SIZE_MAX);
    size_t start = error->size;
    if (!file_read(path, &text, error))
        return false;
    if (!saved_text_accept(&text, error))
        return buffer_introduce(error, start, "%s: ", path);
    for (struct span rest = buffer_span(&text), line; take_line(&rest, &line);)
        buffer_printf(out, "%.*s\n", SPAN_PRINT(span_trim_end(line, "\r")));
    return true;
}

bool proxy_template_write(const struct proxy_spec *spec, struct buffer *out, struct buffer *error)
{
    if (!spec->own_template)
        write_shipped(spec, out);
    else if (!read_own(spec->own_template, out, error))
        return false;
    return !out->failed || buffer_refuse(error, "the template is too large");
}

void proxy_template_add_stats(const char *socket, unsigned uid, struct buffer *out)
{
    const struct placeholder placeholders[] = {
        {"@uid@", FORMATTED("%u", uid)}, {"@socket@", socket}, {}};
    fill_in(haproxy_stats_cfg_in, "", placeholders, out);
}
