/* Binds the node's sockets and chooses the address to advertise.
 *
 * TCP is bound first, and UDP then takes the same port. With port 0, the kernel picks a port that
 * is free for TCP but may be in use for UDP, so binding is retried a few times. */
#include "sockets.h"
#include "interfaces.h"
#include "node_internal.h"

enum { BIND_TRIES = 10 }; /* with port 0 (memberlist specification, 9.3) */

static const char no_private_address[] =
    "Failed to create memberlist: failed to get final advertise address: "
    "no private IP address found, and explicit IP not provided";

static bool bind_text(const struct node_config *config, struct endpoint *address,
                      struct buffer *error)
{
    const char *text = config->bind_address ? config->bind_address : "";
    *address = (struct endpoint){.port = config->bind_port};
    if (text[0] == '\0' || endpoint_from_text(address, text, config->bind_port))
        return true;
    return buffer_refuse(error, "\"%s\" is not a numeric address", text);
}

/* Appends `reason` to `error` in the context that memberlist gives it, and passes its code on. */
static void wrap(struct buffer *error, const char *what, const struct node_config *config,
                 uint16_t port, struct buffer *reason)
{
    error->code = reason->code != ERROR_UNSPECIFIED ? reason->code : ERROR_LISTEN_FAILED;
    buffer_printf(error,
                  "Failed to create memberlist: could not set up network transport: failed to "
                  "obtain an address: failed to start %s listener on \"%s\" port %u: %s",
                  what, config->bind_address ? config->bind_address : "", port,
                  buffer_text(reason));
}

static bool open_listener(struct node *node, const struct endpoint *address, struct buffer *reason)
{
    struct listener_callbacks callbacks = node_listener_callbacks;
    callbacks.context = node;
    node->listener = listener_new(node->loop, address, &callbacks, reason);
    return node->listener != NULL;
}

static bool open_udp(struct node *node, const struct endpoint *address, struct buffer *reason)
{
    struct udp_callbacks callbacks = node_udp_callbacks;
    callbacks.context = node;
    node->udp = udp_new(node->loop, address, &callbacks, reason);
    if (!node->udp)
        return false;
    udp_serve_on_yield(node->udp); /* so that busy clients cannot delay an ack */
    return true;
}

/* Makes one attempt. On failure, leaves neither socket open. */
static bool open_both(struct node *node, const struct node_config *config, struct buffer *error)
{
    struct endpoint address;
    BUFFER(reason, 512);
    bool done = false;
    if (!bind_text(config, &address, &reason) || !open_listener(node, &address, &reason)) {
        wrap(error, "TCP", config, config->bind_port, &reason);
    } else {
        node->bound = listener_bound(node->listener);
        address.port = node->bound.port;
        done = open_udp(node, &address, &reason);
        if (!done) {
            wrap(error, "UDP", config, address.port, &reason);
            listener_free(node->listener);
            node->listener = NULL;
        }
    }
    return done;
}

static bool open_sockets(struct node *node, const struct node_config *config, struct buffer *error)
{
    unsigned tries = config->bind_port == 0 ? BIND_TRIES : 1;
    while (!open_both(node, config, error)) {
        if (--tries == 0)
            return false;
        node_log(node, LOG_LEVEL_DEBUG, "memberlist: Got bind error: %s", buffer_text(error));
        buffer_reset(error);
    }
    if (config->bind_port == 0)
        node_log(node, LOG_LEVEL_DEBUG, "memberlist: Using dynamic bind port %u", node->bound.port);
    return true;
}

bool node_rebind(struct node *node, const struct endpoint *address, struct buffer *error)
{
    struct endpoint bound = *address;
    struct listener *listener = node->listener;
    struct udp *udp = node->udp;
    bound.port = node->bound.port;
    if (!open_listener(node, &bound, error)) {
        node->listener = listener;
        return false;
    }
    if (!open_udp(node, &bound, error)) {
        listener_free(node->listener);
        node->listener = listener;
        node->udp = udp;
        return false;
    }
    listener_free(listener);
    node->earlier_drops += udp_counters(udp)->dropped;
    udp_free(udp);
    node->bound = bound;
    return true;
}

static void warn_if_public(struct node *node, bool encrypted)
{
    if (address_is_public(&node->advertised) && !encrypted)
        node_log(node, LOG_LEVEL_WARN, "memberlist: Binding to public address without encryption!");
}

void node_advertise(struct node *node, const struct endpoint *address)
{
    struct serf_stats stats;
    uint16_t port = node->advertised.port;
    node->advertised = *address;
    node->advertised.port = port;
    serf_stats(node_serf(node), &stats);
    warn_if_public(node, stats.encrypted);
    serf_set_address(node_core(node), loop_now(), &node->advertised);
}

static bool find_private_address(struct endpoint *address, struct buffer *error)
{
    struct interface_table table;
    size_t start = error->size;
    bool read = interface_table_read(&table, error);
    bool found = read && private_address_choose(&table, address);
    if (!read)
        buffer_introduce(error, start,
                         "Failed to create memberlist: failed to get final advertise address: "
                         "failed to get interface addresses: ");
    if (read && !found) {
        buffer_append_text(error, no_private_address);
        error->code = ERROR_NO_PRIVATE_ADDRESS;
    }
    interface_table_fini(&table);
    return found;
}

/* Chooses the address to advertise (memberlist specification, 9.4). */
static bool choose_advertise(struct node *node, const struct node_config *config,
                             struct swim_config *swim, struct buffer *error)
{
    if (swim->advertise.address_size == 0) {
        swim->advertise = node->bound;
        if (endpoint_is_any(&node->bound) && !find_private_address(&swim->advertise, error))
            return false;
        swim->advertise.port = node->bound.port;
        swim->advertise_mapped =
            config->bind_address && strcmp(config->bind_address, "0.0.0.0") == 0;
    }
    if (swim->advertise.port == 0)
        swim->advertise.port = node->bound.port;
    node->advertised = swim->advertise;
    warn_if_public(node, keyring_count(swim->keyring) > 0);
    return true;
}

static bool check_address(struct node *node, const struct node_config *config, struct buffer *error)
{
    BUFFER(reason, 512);
    bool good =
        bind_text(config, &node->bound, &reason) && bound_socket_check(&node->bound, &reason);
    if (!good)
        wrap(error, "TCP", config, config->bind_port, &reason);
    if (node->bound.port == 0) /* a real start would get a free port; any port will do here */
        node->bound.port = 1;
    return good;
}

bool node_bind(struct node *node, const struct node_config *config, struct serf_config *serf,
               struct buffer *error)
{
    bool bound =
        config->check_only ? check_address(node, config, error) : open_sockets(node, config, error);
    if (!bound)
        return false;
    serf->swim.bind_port = node->bound.port;
    return choose_advertise(node, config, &serf->swim, error);
}
