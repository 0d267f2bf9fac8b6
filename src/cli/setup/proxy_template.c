/* Writes the HAProxy template. docs/haproxy.md explains its settings. */
#include "proxy_template.h"

void proxy_template_write(const struct proxy_spec *spec, struct buffer *out)
{
    buffer_printf(out,
                  "listen %s\n    mode %s\n    timeout connect 250ms\n    timeout client 1h\n"
                  "    timeout server 1h\n    retries 80\n    option redispatch 1\n",
                  spec->service, spec->tcp ? "tcp" : "http");
    buffer_printf(out, "    bind %s:%u",
                  spec->listen.address_size ? ADDRESS_TEXT(&spec->listen) : "", spec->listen.port);
    if (spec->certificate)
        buffer_printf(out, " ssl crt %s", spec->certificate);
    buffer_printf(
        out,
        "\n{{each service=%s}}\n    server {{name}} {{host}}:{{service.port}} check\n{{end}}\n",
        spec->service);
}
