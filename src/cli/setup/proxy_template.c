/* Writes the HAProxy template, for HAProxy 2.6 and later.
 *
 * Users read and edit what -print gives them, so the reasons for the settings are comments in the
 * template itself. docs/haproxy.md has the promises that they keep. */
#include "proxy_template.h"

#include "words.h"

#include <unistd.h>

/* In these texts, ~ stands for the name of the service. */

static const char common_settings[] =
    "# HAProxy in front of the service ~, from `serf setup proxy`. See docs/haproxy.md.\n"
    "global\n"
    "    log stdout format raw daemon\n"
    "    # Fail if another HAProxy has the port, instead of sharing its clients.\n"
    "    noreuseport\n"
    "    # Every process, including an old one, takes memory for each possible descriptor.\n"
    "    fd-hard-limit 100000\n"
    "    # Drop root's privileges, unless an ordinary user has started HAProxy.\n"
    ".if !defined(USER) || streq(\"$USER\",root) || streq(\"$HOME\",/root)\n"
    "    user haproxy\n"
    "    group haproxy\n"
    "    unix-bind user haproxy\n"
    ".endif\n"
    "\n"
    "defaults\n"
    "    log global\n"
    "    option dontlognull\n"
    "    balance roundrobin\n"
    "    # Give up on a dead machine quickly, and try the other instances for up to 20 s. Nothing\n"
    "    # has been sent at that point. The timeout must exceed the round-trip time.\n"
    "    timeout connect 250ms\n"
    "    retries 80\n"
    "    option redispatch 1\n"
    "    # With these probes and tcp-ut, the kernel tells a dead peer from a quiet one.\n"
    "    option tcpka\n"
    "    srvtcpka-idle 2s\n"
    "    srvtcpka-intvl 1s\n"
    "    clitcpka-idle 60s\n"
    "    clitcpka-intvl 10s\n"
    "    clitcpka-cnt 6\n";

static const char tcp_settings[] = "    mode tcp\n"
                                   "    option tcplog\n"
                                   "    # HAProxy allows no more than this.\n"
                                   "    timeout client 24d\n"
                                   "    timeout server 24d\n"
                                   "\n"
                                   "listen ~\n";

static const char tcp_servers[] =
    "    # Each .if omits an instance that has no port.\n"
    "{{each service=~}}\n"
    ".if {{service.port}}\n"
    "    server {{name}}:{{number}} {{host}}:{{service.port}} weight {{service.weight max 256}}"
    " tcp-ut 10s\n"
    ".endif\n"
    "{{end}}\n";

static const char http_settings[] =
    "    mode http\n"
    "    option httplog\n"
    "    timeout http-request 30s\n"
    "    timeout client 30s\n"
    "    timeout client-fin 30s\n"
    "    timeout server 1h\n"
    "    timeout tunnel 1h\n"
    "    option abortonclose\n"
    "    # A pooled connection to a dead machine could be neither detected nor retried.\n"
    "    option http-server-close\n"
    "    http-reuse never\n"
    "    # A reload must not close a connection just as its client sends a request.\n"
    "    option idle-close-on-response\n"
    "\n"
    "frontend ~\n";

static const char http_rules[] =
    "    # Let `timeout http-request` also cover the first 15 kB of the body.\n"
    "    option http-buffer-request\n"
    "    # Many frameworks read X_Real_IP as X-Real-IP, hence the dots.\n"
    "    http-request del-header '^((x.)?forwarded.*|x.real.ip|(x.|true.)?client.ip)$' -m reg\n"
    "    http-request set-header X-Forwarded-For %[src]\n"
    "    http-request set-header X-Real-IP %[src]\n"
    "    http-request set-header X-Forwarded-Proto %[ssl_fc,iif(https,http)]\n"
    "    # After a reload, the old process has outdated servers.\n"
    "    use_backend ~.relay if { stopping }\n"
    "    # If an instance crashes, HAProxy closes a client's reused connection without a "
    "response,\n"
    "    # and many clients then repeat even a POST. Through the relay, they get status 502.\n"
    "    use_backend ~.relay if !{ http_first_req } !METH_GET\n"
    "    default_backend ~\n"
    "\n"
    "# The relay passes a request to the newest process, which logs it. Unless "
    "SERF_PROXY_DIRECTORY\n"
    "# names a directory for its socket, any program on this machine can connect to it.\n"
    "backend ~.relay\n"
    "    http-response set-log-level silent\n";

static const char http_servers[] =
    "    default_backend ~\n"
    "\n"
    "backend ~\n"
    "    # Backups are used only while no other server is up. Each .if omits an instance that has\n"
    "    # no port.\n"
    "    option allbackups\n"
    "{{each service=~}}\n"
    ".if {{service.port}}\n"
    "    server {{name}}:{{number}} {{host}}:{{service.port}} weight {{service.weight max 256}}"
    " check tcp-ut 30s\n"
    ".endif\n"
    "{{end}}\n"
    "{{each fallback=~}}\n"
    ".if {{service.port}}\n"
    "    server {{name}}:backup{{number}} {{host}}:{{service.port}}"
    " weight {{service.weight max 256}} check tcp-ut 30s backup\n"
    ".endif\n"
    "{{end}}\n";

static void write_text(const struct proxy_spec *spec, const char *text, struct buffer *out)
{
    for (struct span rest = span_text(text); rest.size > 0;) {
        buffer_append_span(out, take_field(&rest, "~"));
        if (rest.size > 0)
            buffer_printf(out, "%s", spec->service);
    }
}

/* HTTP/2 is not offered, because a reload refuses the streams that cross its GOAWAY frame, and not
 * every client repeats them. */
static void write_bind(const struct proxy_spec *spec, const struct endpoint *address,
                       struct buffer *out)
{
    buffer_printf(out, "    bind %s%s", ENDPOINT_TEXT(address),
                  address->address_size == 16 ? " v6only" : "");
    if (spec->certificate)
        buffer_printf(out, " ssl crt %s ssl-min-ver TLSv1.2 alpn http/1.1", spec->certificate);
    buffer_printf(out, "\n");
}

/* A single dual-stack socket would report IPv4 clients as ::ffff:10.0.0.5. */
static void write_binds(const struct proxy_spec *spec, struct buffer *out)
{
    const struct endpoint any_ipv4 = {.address_size = 4, .port = spec->listen.port};
    const struct endpoint any_ipv6 = {.address_size = 16, .port = spec->listen.port};
    if (spec->listen.address_size > 0 && !endpoint_equal(&spec->listen, &any_ipv6)) {
        write_bind(spec, &spec->listen, out);
        return;
    }
    write_bind(spec, &any_ipv4, out);
    if (access("/proc/self/net/if_inet6", F_OK) == 0) /* the kernel has IPv6 */
        write_bind(spec, &any_ipv6, out);
}

/* Writes one end of the relay. An abstract socket needs no directory, and its name is as unique as
 * the address that the proxy listens on. */
static void write_relay(const struct proxy_spec *spec, const char *keyword, const char *options,
                        struct buffer *out)
{
    buffer_printf(out,
                  ".if defined(SERF_PROXY_DIRECTORY)\n"
                  "    %s \"unix@${SERF_PROXY_DIRECTORY}/serf-proxy-%u.sock\" %s\n"
                  ".else\n"
                  "    %s abns@serf-proxy-%s-%u %s\n"
                  ".endif\n",
                  keyword, spec->listen.port, options, keyword,
                  spec->listen.address_size > 0 ? ADDRESS_TEXT(&spec->listen) : "any",
                  spec->listen.port, options);
}

void proxy_template_write(const struct proxy_spec *spec, struct buffer *out)
{
    write_text(spec, common_settings, out);
    write_text(spec, spec->tcp ? tcp_settings : http_settings, out);
    write_binds(spec, out);
    if (spec->tcp) {
        write_text(spec, tcp_servers, out);
        return;
    }
    write_text(spec, http_rules, out);
    write_relay(spec, "server newest", "send-proxy-v2", out);
    write_text(spec, "\nfrontend ~.relayed\n", out);
    write_relay(spec, "bind", "accept-proxy mode 600", out);
    write_text(spec, http_servers, out);
}
