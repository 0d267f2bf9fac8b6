/* Resolves a redirect's Location against the request that got it (RFC 3986, 5.2). */
#include "check_redirects.h"

#include "words.h"

#include <stdio.h>
#include <strings.h>

bool check_redirects_init(struct check_redirects *redirects, const struct check_spec *spec)
{
    struct check_url *server = &redirects->server;
    *redirects = (struct check_redirects){.server = {.kind = spec->kind, .port = spec->port},
                                          .request = {.maximum = CHECK_REQUEST_SIZE_MAX}};
    snprintf(server->host, sizeof server->host, "%s", spec->host);
    if (!check_url_parse(span_text(spec->claimed_origin), &redirects->claimed, IGNORED_ERROR))
        redirects->claimed = *server;
    return buffer_append_span(&redirects->request, buffer_span(&spec->request));
}

void check_redirects_fini(struct check_redirects *redirects)
{
    buffer_wipe(&redirects->request);
}

/* `target` is that of the request, and starts with a slash. */
static void append_absolute(struct buffer *out, const struct check_url *base, struct span target,
                            struct span location)
{
    bool has_scheme = span_contains(cut_comment(location, "/?#"), ":");
    if (!has_scheme)
        buffer_append_text(out, base->kind == CHECK_HTTPS ? "https:" : "http:");
    if (!has_scheme && !span_starts_with(location, "//")) {
        buffer_append_text(out, "//");
        check_url_append_authority(base, out);
        struct span path = cut_comment(target, "?");
        while (cut_comment(location, "?#").size > 0 && !span_ends_with(path, "/"))
            path.size--;
        if (!span_starts_with(location, "/"))
            buffer_append_span(out, path);
    }
    buffer_append_span(out, location);
}

/* Servers mix the two. nginx, for example, combines the name in Host with the port it listens on. */
static bool is_same_server(const struct check_redirects *redirects, const struct check_url *url)
{
    const struct check_url *server = &redirects->server, *claimed = &redirects->claimed;
    return (url->kind == server->kind || url->kind == claimed->kind) &&
           (url->port == server->port || url->port == claimed->port) &&
           (strcasecmp(url->host, server->host) == 0 || strcasecmp(url->host, claimed->host) == 0);
}

static bool is_redirect(const struct http_response *response)
{
    unsigned status = response->status;
    return response->location.size > 0 &&
           ((status >= 301 && status <= 303) || status == 307 || status == 308);
}

bool check_redirects_follow(struct check_redirects *redirects, const struct http_response *response)
{
    SECRET_BUFFER(location, CHECK_REQUEST_SIZE_MAX);
    SECRET_BUFFER(next, CHECK_REQUEST_SIZE_MAX);
    struct check_url url;
    if (!is_redirect(response))
        return false;
    struct span rest = buffer_span(&redirects->request);
    struct span method = take_word(&rest);
    struct span target = take_word(&rest);
    if (!span_equal_text(method, "GET") && !span_equal_text(method, "HEAD"))
        return false;
    append_absolute(&location, &redirects->claimed, target, buffer_span(&response->location));
    if (location.failed || !check_url_parse(buffer_span(&location), &url, IGNORED_ERROR) ||
        !is_same_server(redirects, &url))
        return false;
    if (++redirects->count > CHECK_REDIRECTS_MAX)
        return false;
    buffer_printf(&next, "%.*s ", SPAN_PRINT(method));
    check_url_append_target(&url, &next);
    buffer_append_span(&next, rest);
    buffer_reset(&redirects->request);
    return !next.failed && buffer_append_span(&redirects->request, buffer_span(&next));
}
