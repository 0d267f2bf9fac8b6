/* Splits the URL of a check into its parts (RFC 3986), and formats them for a request. */
#include "check_url.h"

#include "address_text.h"
#include "words.h"

#include <stdio.h>

static const struct scheme {
    const char *prefix;
    uint16_t default_port;
} schemes[] = {
    [CHECK_TCP] = {"tcp://", 0},
    [CHECK_HTTP] = {"http://", 80},
    [CHECK_HTTPS] = {"https://", 443},
};

static const char spaces[] = " \t\r\n", digits[] = "0123456789";

/* Removes and returns everything before the first of `delimiters`. */
static struct span take_until(struct span *text, const char *delimiters)
{
    struct span taken = cut_comment(*text, delimiters);
    *text = span_from(*text, taken.size);
    return taken;
}

/* Recognizes "8080", ":8080", "localhost:5432" and "[::1]:80/ready". */
static bool is_bare_address(struct span word)
{
    struct span authority = cut_comment(word, "/?");
    struct span host = span_trim_end(authority, digits);
    if (host.size == authority.size || cut_comment(host, "=$;|&'\"`").size < host.size)
        return false;
    return span_ends_with(host, ":") || (host.size == 0 && authority.size == word.size);
}

bool check_looks_like_url(struct span text)
{
    struct span word = take_word(&text), rest = word;
    struct span scheme = take_until(&rest, ":=$;|&'\"`");
    if (span_starts_with(rest, "://"))
        return true;
    return is_bare_address(word) || (same_name(scheme, span_text("tcp")) && rest.size > 0) ||
           (span_starts_with(scheme, "http") && span_starts_with(rest, ":"));
}

/* --- parsing --- */

static bool parse_scheme(struct span *text, struct check_url *url, struct buffer *error)
{
    for (enum check_kind kind = CHECK_TCP; kind <= CHECK_HTTPS; kind++) {
        struct span prefix = span_text(schemes[kind].prefix);
        if (text->size >= prefix.size && same_letters(text->data, prefix.data, prefix.size)) {
            url->kind = kind;
            *text = span_from(*text, prefix.size);
            return true;
        }
    }
    if (is_bare_address(*text) && !span_contains(*text, "@"))
        return buffer_refuse(error, "an address needs a scheme; write tcp://HOST:PORT or "
                                    "http://HOST:PORT/PATH");
    return buffer_refuse(
        error,
        "a URL must start with tcp://, http:// or https://; for other protocols, use a command");
}

static bool is_host(struct span host)
{
    if (bare_address_is_v6(host))
        return true;
    for (size_t i = 0; i < host.size; i++)
        if (host.data[i] > '~' || byte_is_one_of(host.data[i], "!\"$%&'()*+,;<=>\\^`{|}"))
            return false;
    return host.size <= HOST_NAME_SIZE_MAX;
}

/* No error quotes the address: if a password has an unescaped "/", part of it ends up here. */
static bool parse_address(struct span text, struct check_url *url, struct buffer *error)
{
    const struct scheme *scheme = &schemes[url->kind];
    struct address_parts parts;
    if (!address_cut(text, &parts, IGNORED_ERROR) || !is_host(parts.host))
        return buffer_refuse(error,
                             "its host is not a valid name or IP address; write "
                             "%sHOST:PORT, with brackets around an IPv6 address",
                             scheme->prefix);
    url->port = scheme->default_port;
    if (parts.port.size > 0 &&
        (port_from_text(parts.port, &url->port) != PORT_GOOD || url->port == 0))
        return buffer_refuse(error, "its port is not a number from 1 to 65535");
    if (parts.host.size == 0)
        return buffer_refuse(error, "a host is missing; write %s127.0.0.1:%.*s", scheme->prefix,
                             SPAN_PRINT(parts.port.size > 0 ? parts.port : span_text("PORT")));
    if (url->port == 0)
        return buffer_refuse(error, "a port is missing; write tcp://%.*s:PORT",
                             SPAN_PRINT(span_trim_end(text, ":")));
    struct span host = cut_comment(parts.host, "%");
    snprintf(url->host, sizeof url->host, "%.*s", SPAN_PRINT(host));
    return true;
}

bool check_url_parse(struct span text, struct check_url *url, struct buffer *error)
{
    *url = (struct check_url){};
    text = span_trim(text, spaces);
    if (!parse_scheme(&text, url, error))
        return false;
    if (text.size > CHECK_URL_SIZE_MAX)
        return buffer_refuse(error, "its URL is longer than %d bytes", CHECK_URL_SIZE_MAX);
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] <= ' ' || text.data[i] == 0x7f)
            return buffer_refuse(error, "its URL contains a space or a control character; "
                                        "percent-encode it, as in %%20");
    struct span authority = take_until(&text, "/?#");
    url->path = take_until(&text, "?#");
    url->query = take_until(&text, "#");
    const uint8_t *at = authority.size > 0 ? memrchr(authority.data, '@', authority.size) : NULL;
    if (at) {
        url->userinfo = span_make(authority.data, (size_t)(at - authority.data));
        authority = span_from(authority, url->userinfo.size + 1);
    }
    if (at && url->kind == CHECK_TCP)
        return buffer_refuse(error, "a TCP check cannot send credentials; remove them");
    return parse_address(authority, url, error);
}

/* --- formatting --- */

static void append_encoded(struct buffer *out, struct span text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] > '~')
            buffer_printf(out, "%%%02X", text.data[i]);
        else
            buffer_append_u8(out, text.data[i]);
}

void check_url_append_target(const struct check_url *url, struct buffer *out)
{
    size_t start = out->size;
    struct span rest = url->path;
    while (rest.size > 0) {
        rest = span_from(rest, 1);
        struct span segment = take_until(&rest, "/");
        bool parent = span_equal_text(segment, "..");
        bool dots = parent || span_equal_text(segment, ".");
        if (parent && out->size > start) {
            const uint8_t *slash = memrchr(out->data + start, '/', out->size - start);
            buffer_truncate(out, slash ? (size_t)(slash - out->data) : start);
        }
        if (!dots || rest.size == 0)
            buffer_append_u8(out, '/');
        if (!dots)
            append_encoded(out, segment);
    }
    if (out->size == start)
        buffer_append_u8(out, '/');
    append_encoded(out, url->query);
}

void check_url_append_authority(const struct check_url *url, struct buffer *out)
{
    buffer_printf(out, strchr(url->host, ':') ? "[%s]" : "%s", url->host);
    if (url->port != schemes[url->kind].default_port)
        buffer_printf(out, ":%u", url->port);
}

void check_url_append_credentials(const struct check_url *url, struct buffer *out)
{
    const struct span text = url->userinfo;
    for (size_t i = 0; i < text.size; i++) {
        bool escape = text.data[i] == '%' && i + 2 < text.size &&
                      digit_value(text.data[i + 1]) < 16 && digit_value(text.data[i + 2]) < 16;
        buffer_append_u8(out, escape ? (uint8_t)(digit_value(text.data[i + 1]) << 4 |
                                                 digit_value(text.data[i + 2]))
                                     : text.data[i]);
        i += escape ? 2 : 0;
    }
    if (!span_contains(text, ":"))
        buffer_append_u8(out, ':');
}
