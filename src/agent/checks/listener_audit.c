/* Asks the kernel, without connecting. A service that listens where it is published costs one lookup
 * per run. A server opens its listeners one at a time, so a result counts only once two runs
 * in a row agree. */
#include "listener_audit.h"

#include "array.h"
#include "hosts_file.h"
#include "interfaces.h"
#include "listener_lookup.h"
#include "socket_address.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define AUDIT_INTERVAL_NS (5 * NANOSECONDS_PER_S)
#define AUDIT_DELAY_NS    NANOSECONDS_PER_S /* after a change, and before a confirmation */

/* --- one service --- */

struct search {
    int descriptor;
    int error; /* the first errno of a lookup, which voids the results */
    struct endpoint published;
    struct endpoint actual;       /* the first other address with a listener, or unset */
    bool is_checked_as_published; /* a check connects to `published`, and so has the last word */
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
    search->is_checked_as_published |= endpoint_address_equal(address, &search->published);
    if (search->actual.address_size > 0 || endpoint_is_any(address) ||
        !has_listener(search, *address))
        return;
    search->actual = *address;
    search->actual.port = search->published.port;
}

static void try_hosts_of_checks(struct search *search, const struct service_catalog *catalog,
                                const char *service)
{
    for (size_t i = 0; i < catalog->check_count; i++) {
        const struct declared_check *check = &catalog->checks[i];
        struct endpoint host;
        if (!check->service || strcmp(check->service, service) != 0 ||
            check->spec.kind == CHECK_COMMAND || check->spec.port != search->published.port)
            continue;
        if (endpoint_from_text(&host, check->spec.host, 0))
            try_address(search, &host);
        else
            hosts_file_find(HOSTS_FILE, span_text(check->spec.host), try_address, search);
    }
}

/* If the published address is not this machine's own, as in a cloud, connections arrive at one that
 * is, and there is no telling which. */
static bool may_listen_behind_nat(struct search *search)
{
    struct interface_table table;
    if (!interface_table_read(&table, IGNORED_ERROR))
        return true;
    bool is_translated = !interface_table_find(&table, &search->published), found = false;
    for (size_t i = 0; is_translated && !found && i < table.count; i++)
        found = !endpoint_is_loopback(&table.addresses[i].address) &&
                has_listener(search, table.addresses[i].address);
    interface_table_fini(&table);
    return found;
}

static bool is_misplaced(struct search *search, const struct service_catalog *catalog,
                         const char *service)
{
    if (has_listener(search, search->published))
        return false;
    try_address(search, &(struct endpoint){.address = {127, 0, 0, 1}, .address_size = 4});
    try_address(search, &(struct endpoint){.address = {[15] = 1}, .address_size = 16});
    try_hosts_of_checks(search, catalog, service);
    return search->actual.address_size > 0 && !search->is_checked_as_published &&
           !may_listen_behind_nat(search) && search->error == 0;
}

/* --- all services --- */

static void append(struct misplaced_listeners *list, const struct misplaced_listener *item)
{
    array_append(&list->items, &list->count, item, sizeof *item);
}

/* Returns 0 or an errno. */
static int find_misplaced(const struct checks *checks, struct endpoint advertised,
                          struct misplaced_listeners *found)
{
    const struct service_catalog *catalog = checks_catalog(checks);
    int descriptor, error = listener_lookup_open(&descriptor);
    if (error != 0)
        return error;
    for (size_t i = 0; error == 0 && i < catalog->service_count; i++) {
        const struct declared_service *service = &catalog->services[i];
        struct search search = {.descriptor = descriptor, .published = advertised};
        search.published.port = service->port;
        if (service->port != 0 && !service->strict &&
            checks_service_state(checks, service->name) == HEALTH_PASSING &&
            is_misplaced(&search, catalog, service->name)) {
            struct misplaced_listener item = {.actual = search.actual,
                                              .published = search.published};
            snprintf(item.service, sizeof item.service, "%s", service->name);
            append(found, &item);
        }
        error = search.error;
    }
    close(descriptor);
    return error;
}

static bool contains(const struct misplaced_listeners *list, const struct misplaced_listener *item)
{
    for (size_t i = 0; i < list->count; i++)
        if (strcmp(list->items[i].service, item->service) == 0 &&
            endpoint_equal(&list->items[i].actual, &item->actual) &&
            endpoint_equal(&list->items[i].published, &item->published))
            return true;
    return false;
}

static void warn(struct agent_log *log, const struct misplaced_listener *item)
{
    agent_log_printf(log, LOG_LEVEL_WARN,
                     "agent: Service %s listens on %s, but is published at %s, where nothing "
                     "listens. Unless NAT forwards that port, make the service listen there",
                     item->service, ENDPOINT_TEXT(&item->actual), ENDPOINT_TEXT(&item->published));
}

/* Takes ownership of `seen`. */
static void adopt(struct listener_audit *audit, struct misplaced_listeners seen)
{
    struct misplaced_listeners confirmed = {0};
    for (size_t i = 0; i < seen.count; i++) {
        if (!contains(&audit->seen, &seen.items[i]))
            continue;
        append(&confirmed, &seen.items[i]);
        if (!contains(&audit->confirmed, &seen.items[i]))
            warn(audit->config.log, &seen.items[i]);
    }
    free(audit->seen.items);
    free(audit->confirmed.items);
    audit->seen = seen;
    audit->confirmed = confirmed;
}

static bool has_ports(const struct service_catalog *catalog)
{
    for (size_t i = 0; i < catalog->service_count; i++)
        if (catalog->services[i].port != 0)
            return true;
    return false;
}

struct misplaced_listeners listener_audit_look(struct listener_audit *audit)
{
    const struct checks *checks = *audit->config.checks;
    struct endpoint advertised = audit->config.addresses(audit->config.context).advertised;
    struct misplaced_listeners seen = {0};
    if (!audit->is_refused && has_ports(checks_catalog(checks)) && !endpoint_is_any(&advertised) &&
        !endpoint_is_loopback(&advertised))
        audit->is_refused = listener_lookup_is_refusal(find_misplaced(checks, advertised, &seen));
    return seen;
}

static void run(void *context)
{
    struct listener_audit *audit = context;
    bool is_needed = has_ports(checks_catalog(*audit->config.checks));
    const struct misplaced_listeners seen = listener_audit_look(audit);
    adopt(audit, seen);
    uint64_t delay = seen.count > audit->confirmed.count ? AUDIT_DELAY_NS : AUDIT_INTERVAL_NS;
    if (is_needed && !audit->is_refused)
        loop_timer_set(&audit->timer, loop_now() + delay);
}

void listener_audit_schedule(struct listener_audit *audit)
{
    uint64_t due = loop_now() + AUDIT_DELAY_NS;
    const struct timer *timer = &audit->timer.timer;
    if (!audit->is_refused && (!timer_armed(timer) || due < timer->deadline))
        loop_timer_set(&audit->timer, due);
}

bool listener_audit_init(struct listener_audit *audit, const struct listener_audit_config *config)
{
    *audit = (struct listener_audit){.config = *config};
    return loop_timer_init(&audit->timer, config->loop, run, audit);
}

void listener_audit_fini(struct listener_audit *audit)
{
    loop_timer_fini(&audit->timer);
    free(audit->seen.items);
    free(audit->confirmed.items);
}
