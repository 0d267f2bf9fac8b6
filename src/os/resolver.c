/* The resolver. With search domains, one name has several candidates, which are tried in order.
 *
 * A lookup is the caller's request, and ends with its result or its deadline. A DNS query belongs
 * to c-ares, which cannot cancel a single one, so a query can outlive its lookup. Results are
 * always delivered from a loop timer, never from inside c-ares or the caller's own call.
 *
 * A service lookup starts a child lookup for each SRV target, and ends when the last of them
 * does. */
#include "resolver.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

#include <ares_nameser.h>

#include "address_text.h"
#include "array.h"
#include "error_text.h"
#include "hosts_file.h"
#include "list.h"
#include "resolver_channel.h"
#include "sockets.h"
#include "words.h"

enum {
    NAMES_SIZE_MAX = 128 * 1024, /* bytes of all candidate names of one lookup */
    TIMED_OUT = -1,
    UNKNOWN_PORT = -2,
};

struct lookup;

struct dns_query {
    struct resolver_context *context;
    struct lookup *lookup; /* NULL if the lookup has already ended */
};

/* The host that one SRV record points to. */
struct target {
    struct lookup *lookup; /* resolves its addresses; NULL unless that is in progress */
    int status;            /* a c-ares status, or TIMED_OUT */
    uint16_t port, priority;
    uint32_t order; /* random, to shuffle targets of equal priority */
    bool left_out;  /* it had more than RESOLVER_ADDRESSES_MAX addresses */
    size_t count;
    struct endpoint *endpoints; /* owned */
    char host[HOST_NAME_SIZE_MAX + 1];
};

struct lookup {
    struct lookup *next, **link;
    struct resolver *resolver;
    struct dns_query *dns_query; /* the query in flight, or NULL */
    struct loop_timer timer;     /* fires at the deadline, or at once for the next step */
    uint64_t deadline;
    struct lookup *service; /* the parent, if this resolves an SRV target; else NULL */
    struct target *target;  /* that target */
    struct target *targets; /* owned; NULL until a service's SRV records arrive */
    size_t target_count, targets_open;
    bool targets_started;
    bool is_service;          /* it queries SRV records */
    struct span alternatives; /* the "|"-separated rest of `host`, not yet tried */
    struct buffer names;      /* the remaining candidates, fully qualified; the current one first */
    bool ipv6_waits;          /* the AAAA query follows once the A query has ended */
    bool query_soon;
    bool completed;
    bool addresses_left_out, targets_left_out;
    int status; /* a c-ares status, or TIMED_OUT */
    resolver_done *done;
    void *context;
    size_t count;
    struct endpoint *endpoints; /* owned */
    uint16_t port;
    char host[HOST_NAME_SIZE_MAX + 1];
};

struct resolver {
    struct resolver_channel channel;
    struct lookup *lookups;
    enum error_code last_failure; /* of the lookup that was delivered last */
    bool warned;                  /* config.warn has been called */
};

/* --- results --- */

static void lookup_free(struct lookup *lookup)
{
    for (size_t i = 0; i < lookup->target_count; i++) {
        struct target *target = &lookup->targets[i];
        if (target->lookup)
            lookup_free(target->lookup); /* which has no targets of its own */
        free(target->endpoints);
    }
    free(lookup->targets);
    if (lookup->target)
        lookup->target->lookup = NULL;
    LIST_REMOVE(lookup);
    lookup->resolver->channel.lookup_count--;
    if (lookup->dns_query)
        lookup->dns_query->lookup = NULL;
    loop_timer_fini(&lookup->timer);
    buffer_fini(&lookup->names);
    free(lookup->endpoints);
    free(lookup);
}

struct failure {
    const char *text; /* as Go's net package words it */
    enum error_code code;
};

static struct failure failure_of(int status)
{
    switch (status) {
    case TIMED_OUT:
    case ARES_ETIMEOUT:
        return (struct failure){"i/o timeout", ERROR_DNS_FAILED};
    case UNKNOWN_PORT:
        return (struct failure){"unknown port", ERROR_UNSPECIFIED};
    case ARES_ENOTFOUND:
    case ARES_ENODATA:
    case ARES_EBADNAME:
    case ARES_ENONAME:
    case ARES_SUCCESS:
        return (struct failure){"no such host", ERROR_HOST_NOT_FOUND};
    case ARES_ESERVFAIL:
    case ARES_EREFUSED:
    case ARES_EFORMERR:
    case ARES_ENOTIMP:
    case ARES_EBADRESP:
    case ARES_ECONNREFUSED: /* c-ares also reports this once every server has failed */
        return (struct failure){"server misbehaving", ERROR_DNS_FAILED};
    case ARES_ENOMEM:
        return (struct failure){"out of memory", ERROR_UNSPECIFIED};
    default:
        return (struct failure){ares_strerror(status), ERROR_UNSPECIFIED};
    }
}

static bool is_missing(int status)
{
    return status == ARES_ENOTFOUND || status == ARES_ENODATA || status == ARES_EBADNAME;
}

static void complete(struct lookup *lookup, int status)
{
    if (lookup->completed)
        return;
    lookup->completed = true;
    lookup->status = status;
    loop_timer_set(&lookup->timer, 0);
}

/* Schedules the next query. It must not be sent from inside a c-ares callback. */
static void query_soon(struct lookup *lookup)
{
    lookup->query_soon = true;
    loop_timer_set(&lookup->timer, 0);
}

/* Records why a candidate failed. A server failure is more informative than "no such name", so it
 * is kept. */
static void note_failure(struct lookup *lookup, int status)
{
    if (lookup->status == ARES_SUCCESS || is_missing(lookup->status))
        lookup->status = status;
}

/* The current candidate has no records. Moves on to the next one, or fails the lookup. */
static void try_next_name(struct lookup *lookup, int status)
{
    struct span rest = buffer_span(&lookup->names);
    note_failure(lookup, status);
    size_t size = take_word(&rest).size + 1; /* with its trailing space */
    buffer_consume(&lookup->names, size);
    if (lookup->names.size > 0 || lookup->alternatives.size > 0)
        query_soon(lookup);
    else
        complete(lookup, lookup->status);
}

static void add_endpoint(struct lookup *lookup, const struct endpoint *endpoint)
{
    if (lookup->addresses_left_out)
        return;
    /* /etc/hosts can list the same address twice. */
    for (size_t i = 0; i < lookup->count; i++) {
        if (endpoint_equal(&lookup->endpoints[i], endpoint))
            return;
    }
    if (lookup->count == RESOLVER_ADDRESSES_MAX)
        lookup->addresses_left_out = true;
    else /* if memory runs out, the result is merely shorter */
        array_append(&lookup->endpoints, &lookup->count, endpoint, sizeof *endpoint);
}

/* Merges the addresses of a service's targets, in the order of the targets. */
static void merge_targets(struct lookup *lookup)
{
    for (size_t i = 0; i < lookup->target_count; i++)
        for (size_t k = 0; k < lookup->targets[i].count; k++)
            add_endpoint(lookup, &lookup->targets[i].endpoints[k]);
    for (size_t i = 0; i < lookup->target_count; i++)
        lookup->addresses_left_out |= lookup->targets[i].left_out;
}

static bool is_port(const char *host)
{
    uint16_t port;
    return *host != '\0' && port_from_number(span_text(host), &port) == PORT_GOOD;
}

/* Appends why the lookup, or the first of its SRV targets, found no address. Appends nothing on
 * success. */
static void write_error(const struct lookup *lookup, struct buffer *error)
{
    const struct target *failed_target = lookup->targets_started ? lookup->targets : NULL;
    while (failed_target && failed_target < lookup->targets + lookup->target_count &&
           failed_target->count > 0)
        failed_target++;
    if (failed_target && failed_target < lookup->targets + lookup->target_count)
        buffer_printf(error, ERROR_TEXT_LOOKUP "%s: %s", failed_target->host,
                      failure_of(failed_target->lookup ? TIMED_OUT : failed_target->status).text);
    else if (lookup->count == 0)
        buffer_printf(error, ERROR_TEXT_LOOKUP "%s: %s", lookup->host,
                      failure_of(lookup->status).text);
    if (lookup->count == 0 && is_port(lookup->host))
        buffer_printf(error, "; if that is a port, write HOST:%s, such as 127.0.0.1:%s",
                      lookup->host, lookup->host);
}

static void warn_of_limits(const struct lookup *lookup)
{
    struct resolver *resolver = lookup->resolver;
    if (!resolver->channel.config.warn || resolver->warned ||
        (!lookup->addresses_left_out && !lookup->targets_left_out))
        return;
    BUFFER(text, 2 * HOST_NAME_SIZE_MAX);
    buffer_printf(&text, "lookup %s: more than %d %s: the rest is left out", lookup->host,
                  lookup->addresses_left_out ? RESOLVER_ADDRESSES_MAX : RESOLVER_TARGETS_MAX,
                  lookup->addresses_left_out ? "addresses" : "services");
    resolver->warned = !text.failed;
    if (resolver->warned)
        resolver->channel.config.warn(resolver->channel.config.warn_context, buffer_text(&text));
}

static void deliver(struct lookup *lookup)
{
    merge_targets(lookup);
    warn_of_limits(lookup);
    resolver_done *done = lookup->done;
    void *context = lookup->context;
    struct endpoint *endpoints = lookup->endpoints;
    size_t count = lookup->count;
    BUFFER(error, 2 * HOST_NAME_SIZE_MAX);
    write_error(lookup, &error);
    bool failed = count == 0 || error.size > 0;
    struct resolver *resolver = lookup->resolver;
    resolver->last_failure =
        is_port(lookup->host) ? ERROR_HOST_IS_PORT : failure_of(lookup->status).code;
    lookup->endpoints = NULL;
    lookup_free(lookup);
    resolver_channel_update(&resolver->channel);
    done(context, endpoints, count, failed ? buffer_text(&error) : NULL);
    free(endpoints);
}

/* Hands a child lookup's result to its parent. The last child completes the parent. */
static void deliver_target(struct lookup *lookup)
{
    struct lookup *service = lookup->service;
    lookup->target->endpoints = lookup->endpoints;
    lookup->target->count = lookup->count;
    lookup->target->status = lookup->status;
    lookup->target->left_out = lookup->addresses_left_out;
    lookup->endpoints = NULL;
    lookup_free(lookup);
    if (--service->targets_open == 0)
        complete(service, ARES_SUCCESS);
}

/* Frees a query that c-ares has finished. Returns its lookup, or NULL if that has already ended. */
static struct lookup *dns_query_end(struct dns_query *dns_query, int status, int timeouts)
{
    struct lookup *lookup = dns_query->lookup;
    resolver_context_end_query(dns_query->context, timeouts > 0 && status != ARES_ETIMEOUT);
    free(dns_query);
    if (lookup)
        lookup->dns_query = NULL;
    return lookup;
}

static void on_addresses(void *context, int status, int timeouts, struct ares_addrinfo *result)
{
    struct lookup *lookup = dns_query_end(context, status, timeouts);
    if (lookup) {
        for (struct ares_addrinfo_node *node = result ? result->nodes : NULL; node;
             node = node->ai_next) {
            union socket_address address = {};
            struct endpoint endpoint;
            if (node->ai_addrlen > sizeof address)
                continue;
            memcpy(&address, node->ai_addr, node->ai_addrlen);
            if (socket_address_read(&endpoint, &address)) {
                endpoint.port = lookup->port;
                add_endpoint(lookup, &endpoint);
            }
        }
        if (status == ARES_SUCCESS && lookup->count == 0)
            status = ARES_ENODATA;
        if (lookup->ipv6_waits) {
            note_failure(lookup, status);
            query_soon(lookup);
        } else if (lookup->count > 0) {
            complete(lookup, ARES_SUCCESS);
        } else {
            try_next_name(lookup, status);
        }
    }
    if (result)
        ares_freeaddrinfo(result);
}

static int compare_targets(const void *left, const void *right)
{
    const struct target *a = left, *b = right;
    if (a->priority != b->priority)
        return a->priority < b->priority ? -1 : 1;
    return (a->order > b->order) - (a->order < b->order);
}

/* Stores the records' targets in order of preference. Returns false if memory runs out. A target of
 * "." means that the service is not available (RFC 2782). */
static bool read_records(struct lookup *lookup, const struct ares_srv_reply *records)
{
    size_t count = 0, used = 0;
    for (const struct ares_srv_reply *record = records; record; record = record->next)
        count++;
    struct target *targets = calloc(count + 1, sizeof *targets);
    if (!targets)
        return false;
    for (const struct ares_srv_reply *record = records; record; record = record->next) {
        struct target *target = &targets[used];
        size_t size = record->host ? strlen(record->host) : 0;
        if (size == 0 || size > HOST_NAME_SIZE_MAX || strcmp(record->host, ".") == 0)
            continue;
        memcpy(target->host, record->host, size);
        target->priority = record->priority;
        target->port = record->port ? record->port : lookup->port;
        if (getrandom(&target->order, sizeof target->order, 0) != sizeof target->order)
            target->order = (uint32_t)used;
        used++;
    }
    qsort(targets, used, sizeof *targets, compare_targets);
    lookup->targets = targets;
    lookup->target_count = used < RESOLVER_TARGETS_MAX ? used : RESOLVER_TARGETS_MAX;
    lookup->targets_left_out = used > RESOLVER_TARGETS_MAX;
    return true;
}

static void on_records(void *context, int status, int timeouts, unsigned char *message, int size)
{
    struct lookup *lookup = dns_query_end(context, status, timeouts);
    struct ares_srv_reply *records = NULL;
    if (!lookup)
        return;
    if (status == ARES_SUCCESS)
        status = ares_parse_srv_reply(message, size, &records);
    if (status == ARES_SUCCESS && !read_records(lookup, records))
        status = ARES_ENOMEM;
    ares_free_data(records);
    if (status != ARES_SUCCESS)
        try_next_name(lookup, status);
    else if (lookup->target_count == 0)
        complete(lookup, status);
    else
        loop_timer_set(&lookup->timer, 0); /* no query may be sent from inside c-ares */
}

/* --- queries --- */

/* Returns the address family to query next: both at once, unless resolv.conf says otherwise. */
static int next_family(struct lookup *lookup)
{
    const struct resolver_settings *settings = &lookup->resolver->channel.settings;
    bool second = lookup->ipv6_waits;
    lookup->ipv6_waits = settings->single_request && !settings->no_ipv6 && !second;
    return second ? AF_INET6 : settings->no_ipv6 || lookup->ipv6_waits ? AF_INET : AF_UNSPEC;
}

static void send_query(struct lookup *lookup, const char *name)
{
    struct resolver_context *context;
    struct dns_query *dns_query = malloc(sizeof *dns_query);
    struct ares_addrinfo_hints hints = {.ai_socktype = SOCK_STREAM};
    if (!dns_query) {
        complete(lookup, ARES_ENOMEM);
        return;
    }
    int status = resolver_channel_begin_query(&lookup->resolver->channel, &context);
    if (status != ARES_SUCCESS) {
        free(dns_query);
        complete(lookup, status);
        return;
    }
    *dns_query = (struct dns_query){context, lookup};
    lookup->dns_query = dns_query;
    if (lookup->is_service) {
        ares_query(context->ares, name, C_IN, T_SRV, on_records, dns_query);
    } else {
        hints.ai_family = next_family(lookup);
        ares_getaddrinfo(context->ares, name, NULL, &hints, on_addresses, dns_query);
    }
    resolver_context_update(context);
}

static void query_next_name(struct lookup *lookup)
{
    char name[HOST_NAME_SIZE_MAX + 1];
    struct span names = buffer_span(&lookup->names), word = take_word(&names);
    lookup->query_soon = false;
    snprintf(name, sizeof name, "%.*s", SPAN_PRINT(word));
    loop_timer_set(&lookup->timer, lookup->deadline);
    send_query(lookup, name);
}

/* Returns whether DNS could have this name. "*", "${HOST}" and "7946" are configuration mistakes,
 * and a timeout from an unreachable server would hide that. Non-ASCII names are left to the
 * server. */
static bool is_plausible_name(struct span name)
{
    bool numeric = true;
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        bool digit = (c >= '0' && c <= '9') || c == '.';
        bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c >= 0x80;
        if (!digit && !letter && c != '-' && c != '_')
            return false;
        numeric = numeric && digit;
    }
    return !numeric;
}

static void query_name_servers(struct lookup *lookup, struct span name)
{
    struct resolver *resolver = lookup->resolver;
    int status = resolver_channel_open(&resolver->channel);
    if (status != ARES_SUCCESS) {
        complete(lookup, status);
        return;
    }
    if (lookup->deadline == 0)
        lookup->deadline = loop_now() + resolver_channel_lookup_timeout(&resolver->channel);
    if (lookup->service) /* an SRV target is fully qualified, but has no trailing dot */
        buffer_printf(&lookup->names, "%.*s. ", SPAN_PRINT(name));
    else if (is_plausible_name(name))
        resolver_settings_names(&resolver->channel.settings, name, &lookup->names);
    if (lookup->names.size > 0)
        query_next_name(lookup);
    else
        try_next_name(lookup, lookup->names.failed ? ARES_ENOMEM : ARES_ENOTFOUND);
}

static void on_lookup_timer(void *context);

static struct lookup *lookup_new(struct resolver *resolver, struct span host, uint16_t port,
                                 resolver_done *done, void *context)
{
    struct lookup *lookup = calloc(1, sizeof *lookup);
    if (!lookup)
        return NULL;
    if (!loop_timer_init(&lookup->timer, resolver->channel.loop, on_lookup_timer, lookup)) {
        free(lookup);
        return NULL;
    }
    buffer_init(&lookup->names, NAMES_SIZE_MAX);
    lookup->resolver = resolver;
    lookup->port = port;
    lookup->done = done;
    lookup->context = context;
    size_t size = host.size < HOST_NAME_SIZE_MAX ? host.size : HOST_NAME_SIZE_MAX;
    if (size > 0)
        memcpy(lookup->host, host.data, size);
    lookup->alternatives = span_make(lookup->host, size);
    LIST_ADD(resolver->lookups, lookup);
    resolver->channel.lookup_count++;
    return lookup;
}

static bool is_name(struct span host)
{
    for (size_t i = 0; i < host.size; i++)
        if (host.data[i] <= ' ')
            return false;
    return host.size > 0 && host.size <= HOST_NAME_SIZE_MAX;
}

static void on_host(void *context, const struct endpoint *address)
{
    struct lookup *lookup = context;
    struct endpoint endpoint = *address;
    endpoint.port = lookup->port;
    add_endpoint(lookup, &endpoint);
}

/* Resolves numeric addresses and names in the hosts file. Returns false if DNS has to be asked. */
static bool resolve_without_dns(struct lookup *lookup, struct span name)
{
    struct endpoint endpoint;
    if (address_numeric(name, lookup->port, &endpoint) && endpoint.address_size > 0) {
        add_endpoint(lookup, &endpoint);
        if (lookup->count == 0)
            complete(lookup, ARES_ENOMEM);
        return true;
    }
    hosts_file_find(lookup->resolver->channel.config.hosts_file, name, on_host, lookup);
    return lookup->count > 0;
}

/* Starts on the next "|"-separated alternative. */
static void start(struct lookup *lookup)
{
    struct span name = cut_comment(lookup->alternatives, "|");
    lookup->alternatives = span_from(lookup->alternatives, name.size + 1);
    lookup->query_soon = false;
    if (!lookup->is_service && resolve_without_dns(lookup, name))
        complete(lookup, ARES_SUCCESS);
    else if (lookup->resolver->channel.lookup_count > RESOLVER_LOOKUPS_MAX)
        complete(lookup, ARES_ENOMEM);
    else
        query_name_servers(lookup, name);
}

static void start_target(struct lookup *service, struct target *target)
{
    struct lookup *lookup =
        lookup_new(service->resolver, span_text(target->host), target->port, NULL, NULL);
    if (!lookup) {
        target->status = ARES_ENOMEM;
        return;
    }
    lookup->service = service;
    lookup->target = target;
    target->lookup = lookup;
    service->targets_open++;
    lookup->deadline = service->deadline;
    start(lookup);
}

static void start_targets(struct lookup *service)
{
    service->targets_started = true;
    loop_timer_set(&service->timer, service->deadline);
    for (size_t i = 0; i < service->target_count; i++)
        start_target(service, &service->targets[i]);
    if (service->targets_open == 0)
        complete(service, ARES_ENOMEM);
}

static void on_lookup_timer(void *context)
{
    struct lookup *lookup = context;
    if (lookup->target_count > 0 && !lookup->targets_started) {
        start_targets(lookup);
        return;
    }
    if (lookup->query_soon && loop_now() < lookup->deadline) {
        (lookup->names.size > 0 ? query_next_name : start)(lookup);
        return;
    }
    if (!lookup->completed) {
        lookup->completed = true;
        lookup->status = TIMED_OUT;
    }
    if (lookup->service)
        deliver_target(lookup);
    else
        deliver(lookup);
}

bool resolver_lookup(struct resolver *resolver, struct span host, uint16_t port,
                     resolver_done *done, void *context)
{
    assert(done);
    struct lookup *lookup = lookup_new(resolver, host, port, done, context);
    if (!lookup)
        return false;
    if (is_name(host))
        start(lookup);
    else
        complete(lookup, ARES_ENOTFOUND);
    return true;
}

bool resolver_lookup_address(struct resolver *resolver, struct span text, uint16_t default_port,
                             resolver_done *done, void *context)
{
    struct address_parts parts;
    uint16_t port = default_port;
    if (address_cut(text, &parts, IGNORED_ERROR) && address_port(&parts, &port) == PORT_GOOD)
        return resolver_lookup(resolver, parts.host, port, done, context);
    struct lookup *lookup = lookup_new(resolver, text, port, done, context);
    if (lookup)
        complete(lookup, UNKNOWN_PORT);
    return lookup != NULL;
}

bool resolver_lookup_service(struct resolver *resolver, struct span name, uint16_t port,
                             resolver_done *done, void *context)
{
    assert(done);
    struct lookup *lookup = lookup_new(resolver, name, port, done, context);
    if (!lookup)
        return false;
    lookup->is_service = true;
    if (is_name(name))
        start(lookup);
    else
        complete(lookup, ARES_ENOTFOUND);
    return true;
}

struct resolver *resolver_new(struct loop *loop, const struct resolver_config *config)
{
    struct resolver *resolver = calloc(1, sizeof *resolver);
    if (!resolver)
        return NULL;
    resolver_channel_init(&resolver->channel, loop, config);
    if (!resolver->channel.config.hosts_file)
        resolver->channel.config.hosts_file = HOSTS_FILE;
    return resolver;
}

void resolver_free(struct resolver *resolver)
{
    if (!resolver)
        return;
    while (resolver->lookups)
        lookup_free(resolver->lookups);
    resolver_channel_fini(&resolver->channel);
    free(resolver);
}

enum error_code resolver_last_failure(const struct resolver *resolver)
{
    return resolver->last_failure;
}

/* --- blocking lookups --- */

struct waiting {
    bool finished;
    struct endpoint *endpoints;
    size_t count, max;
    struct buffer *error;
};

static void on_waited(void *context, const struct endpoint *endpoints, size_t count,
                      const char *error)
{
    struct waiting *waiting = context;
    waiting->finished = true;
    if (error)
        buffer_append_text(waiting->error, error);
    waiting->count = count < waiting->max ? count : waiting->max;
    for (size_t i = 0; i < waiting->count; i++)
        waiting->endpoints[i] = endpoints[i];
}

size_t resolve_now(const char *host, uint16_t port, struct endpoint *endpoints, size_t max,
                   struct buffer *error)
{
    struct waiting waiting = {.endpoints = endpoints, .max = max, .error = error};
    struct loop *loop = loop_new();
    struct resolver *resolver = loop ? resolver_new(loop, NULL) : NULL;
    if (resolver && resolver_lookup(resolver, span_text(host), port, on_waited, &waiting)) {
        while (!waiting.finished)
            loop_turn(loop, true);
        if (waiting.count == 0)
            error->code = strcmp(host, "*") == 0 ? ERROR_HOST_IS_ASTERISK : resolver->last_failure;
    } else {
        buffer_printf(error, "lookup %s: out of memory", host);
    }
    resolver_free(resolver);
    loop_free(loop);
    return waiting.count;
}

bool resolve_local(const char *host, uint16_t port, struct endpoint *endpoint, struct buffer *error)
{
    struct endpoint endpoints[RESOLVER_ADDRESSES_MAX];
    size_t count = resolve_now(host, port, endpoints, RESOLVER_ADDRESSES_MAX, error), first = 0;
    while (first < count && endpoints[first].address_size != 4)
        first++;
    if (count > 0)
        *endpoint = endpoints[first < count ? first : 0];
    return count > 0;
}
