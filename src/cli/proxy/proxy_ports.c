/* Compares the addresses of this machine's proxies with those of its services. */
#include "proxy_ports.h"

#include "address_text.h"
#include "files.h"
#include "proxy_paths.h"
#include "socket_address.h"
#include "words.h"

#include <glob.h>
#include <unistd.h>

/* Returns whether a proxy gets the connections to this port at the member's address. One on loopback
 * does not, so it can share its port number with a database. */
static bool takes_port(const struct setup *setup, const struct endpoint *listen, uint16_t port)
{
    const struct endpoint member = gossip_address(setup->self);
    return listen->port == port &&
           (endpoint_is_any(listen) || endpoint_address_equal(listen, &member));
}

/* A proxy is itself a service, named NAME-proxy. */
static bool is_proxy(struct span service)
{
    if (!span_ends_with(service, "-proxy"))
        return false;
    service.size -= strlen("-proxy");
    return access(PROXY_SERVICE_FILE(FORMATTED("%.*s", SPAN_PRINT(service))), F_OK) == 0;
}

bool proxy_ports_admit_proxy(struct setup *setup, bool has_port)
{
    const struct proxy_spec *spec = &setup->options->proxy;
    struct member_health health = member_health_of(setup->self);
    for (struct service service; member_health_next_service(&health, &service);) {
        if (!takes_port(setup, &spec->listen, service.port) || is_proxy(service.name))
            continue;
        if (!has_port || service_name_equal(service.name, span_text(spec->service)))
            return buffer_refuse(setup->error,
                                 "the service %.*s has port %u on this machine; choose another "
                                 "port for the proxy with -listen",
                                 SPAN_PRINT(service.name), service.port);
    }
    return true;
}

/* The rendered configuration also reflects edited options and a template of the user's. */
static bool configuration_takes_port(const struct setup *setup, const char *proxy, uint16_t port)
{
    BUFFER(text, CHANGE_FILE_SIZE_MAX);
    struct endpoint listen;
    file_read(PROXY_CONFIG_FILE(proxy), &text, IGNORED_ERROR);
    for (struct span rest = buffer_span(&text), line; take_line(&rest, &line);)
        if (span_equal_text(take_word(&line), "bind") &&
            address_numeric(span_trim_start(take_word(&line), "*"), 0, &listen) &&
            takes_port(setup, &listen, port))
            return true;
    return false;
}

bool proxy_ports_admit_service(struct setup *setup, uint16_t port)
{
    const char *name = setup->options->name;
    SCOPED(globfree) glob_t files = {};
    glob(PROXY_OPTIONS_FILE("*"), 0, NULL, &files);
    for (size_t i = 0; port != 0 && i < files.gl_pathc; i++) {
        struct span file = span_text(files.gl_pathv[i] + strlen(CONFIG_DIRECTORY "/proxy-"));
        file.size -= strlen(".conf");
        const char *proxy = FORMATTED("%.*s", SPAN_PRINT(file));
        if (!configuration_takes_port(setup, proxy, port))
            continue;
        if (setup->options->script || access(PROXY_OPTIONS_FILE(name), F_OK) == 0)
            return buffer_refuse(setup->error,
                                 "the proxy for %s has port %u on this machine; give the service "
                                 "another port, or move the proxy with -listen",
                                 proxy, port);
        buffer_printf(&setup->report,
                      "Warning: port %u belongs to the proxy for %s, so %s cannot listen there.\n",
                      port, proxy, name);
    }
    return true;
}
