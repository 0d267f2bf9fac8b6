/* A service that listens where it is published costs one lookup (see listener_place.h). */
#include "listener_place.h"

#include "files.h"
#include "hosts_file.h"
#include "interfaces.h"
#include "listener_lookup.h"
#include "socket_address.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define ROUTE_LOCALNET_FORMAT "/proc/sys/net/ipv4/conf/%s/route_localnet"

struct search {
    int descriptor;
    int error; /* the first errno of a lookup, which voids the results */
    struct endpoint published;
    struct endpoint actual; /* the first other address with a listener, or unset */
    size_t found;           /* how many of the tried addresses have one */
};

static bool has_listener(struct search *search, struct endpoint address)
{
    bool listening = false;
    address.port = search->published.port;
    if (search->error == 0)
        search->error = listener_lookup(search->descriptor, &address, &listening);
    return listening;
}

static void try_address(void *context, const struct endpoint *address)
{
    struct search *search = context;
    if (!has_listener(search, *address))
        return;
    search->found++;
    if (search->actual.address_size == 0) {
        search->actual = *address;
        search->actual.port = search->published.port;
    }
}

/* Returns whether one of the service's checks connects to its port at an address without a local
 * listener, such as the published one, a container's or a database's. Any listener that was found
 * elsewhere is then not the service, or is reached through NAT, and that check has the last word. */
static bool try_hosts_of_checks(struct search *search, const struct service_catalog *catalog,
                                const char *service)
{
    for (size_t i = 0; i < catalog->check_count; i++) {
        const struct declared_check *check = &catalog->checks[i];
        size_t before = search->found;
        struct endpoint host;
        if (!check->service || strcmp(check->service, service) != 0 ||
            check->spec.kind == CHECK_COMMAND || check->spec.port != search->published.port)
            continue;
        if (!endpoint_from_text(&host, check->spec.host, 0))
            hosts_file_find(HOSTS_FILE, span_text(check->spec.host), try_address, search);
        else if (endpoint_is_any(&host))
            continue;
        else
            try_address(search, &host);
        if (search->found == before)
            return true;
    }
    return false;
}

/* If the published address is not this machine's own, as in a cloud, connections arrive at one that
 * is, and there is no telling which. */
static bool may_listen_behind_nat(struct search *search, const struct interface_table *table)
{
    if (interface_table_find(table, &search->published))
        return false;
    for (size_t i = 0; i < table->count; i++)
        if (!endpoint_is_loopback(&table->addresses[i].address) &&
            has_listener(search, table->addresses[i].address))
            return true;
    return false;
}

static bool routes_to_loopback(const char *interface)
{
    char path[sizeof ROUTE_LOCALNET_FORMAT + IF_NAMESIZE];
    BUFFER(value, 16);
    snprintf(path, sizeof path, ROUTE_LOCALNET_FORMAT, interface);
    return file_read(path, &value, IGNORED_ERROR) && span_starts_with(buffer_span(&value), "1");
}

/* kube-proxy sets route_localnet on its node for other reasons, and pods inherit that. */
static bool may_forward_to_loopback(const struct search *search,
                                    const struct interface_table *table)
{
    const struct interface_address *own = interface_table_find(table, &search->published);
    if (search->actual.address_size != 4 || !endpoint_is_loopback(&search->actual) ||
        getenv("KUBERNETES_SERVICE_HOST"))
        return false;
    return routes_to_loopback("all") || (own && routes_to_loopback(own->interface));
}

static enum listener_place find_place(struct search *search, const struct service_catalog *catalog,
                                      const char *service)
{
    SCOPED(interface_table_fini) struct interface_table table = {};
    if (has_listener(search, search->published))
        return LISTENER_IN_PLACE;
    try_address(search, &(struct endpoint){.address = {127, 0, 0, 1}, .address_size = 4});
    try_address(search, &(struct endpoint){.address = {[15] = 1}, .address_size = 16});
    bool is_checked_elsewhere = try_hosts_of_checks(search, catalog, service);
    if (search->found == 0)
        return LISTENER_UNSEEN;
    if (is_checked_elsewhere || !interface_table_read(&table, IGNORED_ERROR) ||
        may_listen_behind_nat(search, &table))
        return LISTENER_IN_PLACE;
    return may_forward_to_loopback(search, &table) ? LISTENER_DOUBTFUL : LISTENER_MISPLACED;
}

enum listener_place listener_place_find(const struct service_catalog *catalog, const char *service,
                                        struct endpoint published, struct endpoint *actual)
{
    struct search search = {.published = published};
    *actual = (struct endpoint){};
    if (endpoint_is_any(&published) || endpoint_is_loopback(&published) ||
        listener_lookup_open(&search.descriptor) != 0)
        return LISTENER_IN_PLACE;
    enum listener_place place = find_place(&search, catalog, service);
    close(search.descriptor);
    if (search.error != 0)
        return LISTENER_IN_PLACE;
    if (place >= LISTENER_DOUBTFUL)
        *actual = search.actual;
    return place;
}
