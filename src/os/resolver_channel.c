/* The c-ares channel. c-ares is given only fully qualified names, and its handling of search
 * domains and the hosts file is turned off: it would abort a search at the first domain whose
 * server fails, and it mistakes the search domain "." for a name. */
#include "resolver_channel.h"

#include <assert.h>
#include <limits.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <unistd.h>

#include "list.h"
#include "resolver_timeout.h"
#include "sockets.h"
#include "time_units.h"

#define SETTINGS_FILE  "/etc/resolv.conf"
#define TRY_TIMEOUT_NS (2 * NANOSECONDS_PER_S)
#define TIMEOUT_NS     (10 * NANOSECONDS_PER_S)

enum {
    TRIES = 2,
    ADAPTIVE_VERSION = 0x012000, /* c-ares 1.32, the first that adapts its timeouts */
    DATAGRAM_SIZE_MAX = 1232,    /* the EDNS payload size: fits the minimum IPv6 MTU of 1280 */
};

/* --- sockets --- */

/* c-ares 1.18 cannot store the interface of a link-local name server ("fe80::1%eth0"). It gets
 * these socket functions so that connect_socket can add it. */
static ares_socket_t open_socket(int family, int type, int protocol, void *context)
{
    (void)context;
    int descriptor = socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, protocol);
    if (descriptor >= 0 && type == SOCK_STREAM)
        tcp_set_options(descriptor);
    return descriptor;
}

static int close_socket(ares_socket_t descriptor, void *context)
{
    (void)context;
    return close(descriptor);
}

/* Returns the index of the name server at `address`, or server_count if there is none. */
static size_t find_server(const struct resolver_settings *settings,
                          const union socket_address *address)
{
    struct endpoint endpoint;
    socket_address_read(&endpoint, address);
    for (size_t i = 0; i < settings->server_count; i++)
        if (endpoint_address_equal(&settings->servers[i].endpoint, &endpoint))
            return i;
    return settings->server_count;
}

static uint32_t interface_of(const struct resolver_settings *settings,
                             const union socket_address *address)
{
    size_t index = find_server(settings, address);
    return index < settings->server_count ? settings->servers[index].interface : 0;
}

static int connect_socket(ares_socket_t descriptor, const struct sockaddr *to, ares_socklen_t size,
                          void *context)
{
    union socket_address address = {};
    if (to->sa_family != AF_INET6 || size > sizeof address)
        return connect(descriptor, to, size);
    memcpy(&address, to, size);
    address.v6.sin6_scope_id = interface_of(context, &address);
    return connect(descriptor, &address.any, size);
}

static ares_ssize_t receive(ares_socket_t descriptor, void *data, size_t size, int flags,
                            struct sockaddr *from, ares_socklen_t *from_size, void *context)
{
    (void)context;
    return recvfrom(descriptor, data, size, flags, from, from_size);
}

static ares_ssize_t send_pieces(ares_socket_t descriptor, const struct iovec *pieces, int count,
                                void *context)
{
    struct msghdr message = {.msg_iov = (struct iovec *)pieces, .msg_iovlen = (size_t)count};
    (void)context;
    return sendmsg(descriptor, &message, MSG_NOSIGNAL);
}

/* If the same server address is listed for two interfaces, the first one is used. */
static void set_sockets(ares_channel channel, struct resolver_settings *settings)
{
    static const struct ares_socket_functions functions = {open_socket, close_socket,
                                                           connect_socket, receive, send_pieces};
    ares_set_socket_functions(channel, &functions, settings);
}

/* --- the loop --- */

/* The loop's watch on one of c-ares's sockets. */
struct ares_watch {
    struct ares_watch *next;
    struct resolver_context *context;
    struct loop_watch watch;
};

/* c-ares does not tell which server has answered, but it connects each socket to one. */
static void note_server(struct resolver_context *context, int descriptor)
{
    union socket_address address = {};
    socklen_t size = sizeof address;
    if (getpeername(descriptor, &address.any, &size) == 0)
        context->last_server = find_server(&context->channel->settings, &address);
}

static void on_ready(void *data)
{
    struct ares_watch *watch = data;
    struct resolver_context *context = watch->context;
    int descriptor = watch->watch.descriptor, ready = watch->watch.ready;
    if (ready & LOOP_READ)
        note_server(context, descriptor);
    ares_process_fd(context->ares, ready & LOOP_READ ? descriptor : ARES_SOCKET_BAD,
                    ready & LOOP_WRITE ? descriptor : ARES_SOCKET_BAD);
    resolver_context_update(context);
}

static struct ares_watch *watch_new(struct resolver_context *context, int descriptor)
{
    struct ares_watch *watch = calloc(1, sizeof *watch);
    if (!watch)
        return NULL;
    watch->context = context;
    if (!loop_watch_init(&watch->watch, context->channel->loop, descriptor, on_ready, watch)) {
        free(watch);
        return NULL;
    }
    watch->next = context->watches;
    context->watches = watch;
    return watch;
}

/* Called when c-ares changes the events that it waits for. If memory for a watch runs out, the
 * query times out. */
static void on_socket_state(void *data, ares_socket_t descriptor, int readable, int writable)
{
    struct resolver_context *context = data;
    struct ares_watch **place = &context->watches;
    while (*place && (*place)->watch.descriptor != descriptor)
        place = &(*place)->next;
    struct ares_watch *watch = *place;
    if (readable || writable) {
        if (watch || (watch = watch_new(context, descriptor)))
            loop_watch_set(&watch->watch, (readable ? LOOP_READ : 0) | (writable ? LOOP_WRITE : 0));
    } else if (watch) {
        *place = watch->next;
        loop_watch_fini(&watch->watch);
        free(watch);
    }
}

/* c-ares counts its initializations without a lock, and library users may run several loops. */
static pthread_mutex_t library_lock = PTHREAD_MUTEX_INITIALIZER;

static int library_init(void)
{
    pthread_mutex_lock(&library_lock);
    int status = ares_library_init(ARES_LIB_INIT_ALL);
    pthread_mutex_unlock(&library_lock);
    return status;
}

static void library_cleanup(void)
{
    pthread_mutex_lock(&library_lock);
    ares_library_cleanup();
    pthread_mutex_unlock(&library_lock);
}

static uint64_t try_timeout(const struct resolver_channel *channel)
{
    if (channel->config.try_timeout > 0)
        return channel->config.try_timeout;
    return channel->settings.try_seconds > 0 ? channel->settings.try_seconds * NANOSECONDS_PER_S
                                             : TRY_TIMEOUT_NS;
}

static uint32_t tries(const struct resolver_channel *channel)
{
    if (channel->config.tries > 0)
        return channel->config.tries;
    return channel->settings.tries > 0 ? channel->settings.tries : TRIES;
}

/* --- contexts --- */

static int set_servers(struct resolver_context *context)
{
    struct resolver_channel *channel = context->channel;
    const struct resolver_settings *settings = &channel->settings;
    struct ares_addr_port_node nodes[RESOLVER_SERVERS_MAX] = {};
    set_sockets(context->ares, &channel->settings);
    if (channel->config.servers)
        return ares_set_servers_ports_csv(context->ares, channel->config.servers);
    for (size_t i = 0; i < settings->server_count; i++) {
        size_t place = (channel->first_server + i) % settings->server_count;
        const struct endpoint *server = &settings->servers[place].endpoint;
        nodes[i].next = i + 1 < settings->server_count ? &nodes[i + 1] : NULL;
        nodes[i].family = server->address_size == 4 ? AF_INET : AF_INET6;
        memcpy(&nodes[i].addr, server->address, server->address_size);
        nodes[i].udp_port = nodes[i].tcp_port = server->port;
    }
    return ares_set_servers_ports(context->ares, nodes);
}

/* Sets up c-ares with DNS as its only source and without search domains; resolver.c handles both. */
static int init_ares(struct resolver_context *context)
{
    const struct resolver_channel *channel = context->channel;
    const struct resolver_settings *settings = &channel->settings;
    static char lookups[] = "b";
    struct ares_options options = {
        .flags = ARES_FLAG_EDNS | (settings->use_tcp ? ARES_FLAG_USEVC : 0),
        .ednspsz = DATAGRAM_SIZE_MAX,
        .timeout = (int)(try_timeout(channel) / NANOSECONDS_PER_MS),
        .tries = (int)tries(channel),
        .lookups = lookups,
        .sock_state_cb = on_socket_state,
        .sock_state_cb_data = context,
    };
    int mask = ARES_OPT_FLAGS | ARES_OPT_EDNSPSZ | ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES |
               ARES_OPT_NDOTS | ARES_OPT_DOMAINS | ARES_OPT_LOOKUPS | ARES_OPT_SOCK_STATE_CB |
               (settings->rotate ? ARES_OPT_ROTATE : ARES_OPT_NOROTATE);
#ifdef ARES_OPT_MAXTIMEOUTMS
    options.maxtimeout = INT_MAX; /* the default would cut a longer timeout to 5 s */
    mask |= ARES_OPT_MAXTIMEOUTMS;
#endif
    return ares_init_options(&context->ares, &options, mask);
}

static void on_ares_timer(void *data)
{
    struct resolver_context *context = data;
    ares_process_fd(context->ares, ARES_SOCKET_BAD, ARES_SOCKET_BAD);
    resolver_context_update(context);
}

static void context_free(struct resolver_context *context)
{
    if (context->ares)
        ares_destroy(context->ares);
    assert(context->query_count == 0 && !context->watches);
    loop_timer_fini(&context->timer);
    LIST_REMOVE(context);
    context->channel->context_count--;
    free(context);
}

static int add_context(struct resolver_channel *channel)
{
    struct resolver_context *context = malloc(sizeof *context);
    if (!context)
        return ARES_ENOMEM;
    *context = (struct resolver_context){.channel = channel};
    if (!loop_timer_init(&context->timer, channel->loop, on_ares_timer, context)) {
        free(context);
        return ARES_ENOMEM;
    }
    LIST_ADD(channel->contexts, context);
    channel->context_count++;
    int status = init_ares(context);
    if (status == ARES_SUCCESS)
        status = set_servers(context);
    if (status != ARES_SUCCESS)
        context_free(context);
    return status;
}

static bool adapts_timeouts(void)
{
    int version;
    ares_version(&version);
    return version >= ADAPTIVE_VERSION;
}

int resolver_channel_begin_query(struct resolver_channel *channel,
                                 struct resolver_context **context)
{
    assert(channel->is_open);
    if (channel->context_count < (adapts_timeouts() ? RESOLVER_CONTEXTS_MAX : 1)) {
        int status = add_context(channel);
        if (status != ARES_SUCCESS)
            return status;
    }
    *context = channel->contexts;
    (*context)->query_count++;
    return ARES_SUCCESS;
}

void resolver_context_end_query(struct resolver_context *context, bool has_slow_server)
{
    assert(context->query_count > 0);
    context->query_count--;
    if (!has_slow_server)
        return;
    context->has_slow_server = true;
    context->channel->first_server = context->last_server;
    context->channel->settings.rotate = false;
}

void resolver_context_update(struct resolver_context *context)
{
    struct resolver_channel *channel = context->channel;
    if (context->query_count == 0) {
        loop_timer_cancel(&context->timer);
        if (adapts_timeouts() || context->has_slow_server)
            context_free(context);
        resolver_channel_update(channel);
        return;
    }
    /* The extra millisecond ensures that c-ares finds the timeout expired. */
    loop_timer_set(&context->timer,
                   loop_now() + resolver_next_timeout(context->ares) + NANOSECONDS_PER_MS);
}

/* --- the channel --- */

static void close_channel(struct resolver_channel *channel)
{
    if (!channel->is_open)
        return;
    resolver_settings_fini(&channel->settings);
    library_cleanup();
    channel->is_open = false;
}

int resolver_channel_open(struct resolver_channel *channel)
{
    if (channel->is_open)
        return ARES_SUCCESS;
    int status = library_init();
    if (status != ARES_SUCCESS)
        return status;
    channel->is_open = true;
    channel->first_server = 0;
    const char *file = channel->config.settings_file;
    if (resolver_settings_read(&channel->settings, file ? file : SETTINGS_FILE))
        return ARES_SUCCESS;
    close_channel(channel);
    return ARES_ENOMEM;
}

void resolver_channel_update(struct resolver_channel *channel)
{
    bool has_queries = channel->contexts && channel->contexts->query_count > 0;
    if (!has_queries && channel->lookup_count == 0)
        resolver_channel_fini(channel);
}

uint64_t resolver_channel_lookup_timeout(const struct resolver_channel *channel)
{
    /* resolv.conf may allow the servers more time than our default for a lookup. */
    uint64_t needed = (uint64_t)channel->settings.try_seconds * tries(channel) * NANOSECONDS_PER_S;
    if (channel->config.timeout > 0)
        return channel->config.timeout;
    return needed > TIMEOUT_NS ? needed : TIMEOUT_NS;
}

void resolver_channel_init(struct resolver_channel *channel, struct loop *loop,
                           const struct resolver_config *config)
{
    *channel = (struct resolver_channel){.loop = loop};
    if (config)
        channel->config = *config;
}

void resolver_channel_fini(struct resolver_channel *channel)
{
    for (struct resolver_context *context = channel->contexts, *next; context; context = next) {
        next = context->next;
        context_free(context);
    }
    close_channel(channel);
}
