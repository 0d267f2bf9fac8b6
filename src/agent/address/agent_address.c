/* Resolves and validates the address settings. If `bind` is a wildcard, `interface` chooses the
 * address. Otherwise the interface must have the address that `bind` names, or one in its
 * subnet. */
#include "agent_address.h"

#include "address_text.h"
#include "config_address.h"
#include "interfaces.h"
#include "sockets.h"

static bool apply_interface(struct agent_addresses *addresses, const char *interface,
                            const struct interface_table *table, struct buffer *error)
{
    uint16_t port = addresses->bind.port;
    if (!endpoint_is_any(&addresses->bind)) {
        if (interface_has_address(table, interface, &addresses->bind))
            return true;
        return buffer_refuse(error, "Interface '%s' has no '%s' address", interface,
                             ADDRESS_TEXT(&addresses->bind));
    }
    if (!interface_has_address(table, interface, NULL)) {
        buffer_printf(error, "Interface '%s' has no addresses", interface);
        if (strchr(interface, ':'))
            buffer_printf(
                error,
                ", because no address has this label; set interface to %.*s, or bind to an address",
                (int)strcspn(interface, ":"), interface);
        return false;
    }
    if (!interface_first_address(table, interface, &addresses->bind))
        return buffer_refuse(
            error,
            "Failed to find usable address for interface '%s': it has only link-local "
            "addresses; give it another address, or use another interface",
            interface);
    addresses->bind.port = port;
    addresses->chose_interface = true;
    return true;
}

static bool use_interface(struct agent_addresses *addresses, const char *interface,
                          struct buffer *error)
{
    struct interface_table table;
    size_t start = error->size;
    if (!interface_table_read(&table, error))
        return buffer_introduce(error, start, "Failed to get interface addresses: ");
    bool ok = apply_interface(addresses, interface, &table, error);
    interface_table_fini(&table);
    return ok;
}

/* The next two functions resolve `text`, the value of the setting `key`: "bind" or "advertise". */

static bool resolve_setting(const struct agent_config *config, const char *key, const char *text,
                            struct endpoint *endpoint, struct buffer *error)
{
    BUFFER(reason, 1024);
    bool ok = config_address_resolve(text, DEFAULT_BIND_PORT, endpoint, &reason);
    if (ok && address_is_link_local(endpoint))
        ok = buffer_refuse(&reason, "%s%s", text, link_local_reason);
    if (!ok && interface_exists(text)) {
        buffer_printf(
            error, "Invalid %s address: %.*s is a network interface; set interface to it instead",
            key, (int)strcspn(text, ":"), text);
        agent_config_append_origin(error, config, key, NULL);
    } else if (!ok) {
        buffer_printf(error, "Invalid %s address: %s", key, buffer_text(&reason));
        error->code = reason.code;
        agent_config_explain_address_error(error, config, key);
    }
    return ok;
}

/* `endpoint` has the default port. If its address is in the subnet already, it stays. */
static bool resolve_subnet(const struct agent_config *config, const char *key, const char *text,
                           const char *interface, struct subnet *subnet, struct endpoint *endpoint,
                           struct buffer *error)
{
    size_t start = error->size;
    bool ok = subnet_read(span_text(text), subnet, &endpoint->port, error);
    if (ok && address_is_link_local(&subnet->address))
        ok = buffer_refuse(error, "%s%s", text, link_local_reason);
    if (ok && ((!endpoint_is_any(endpoint) && subnet_contains(subnet, endpoint)) ||
               subnet_address_find(subnet, interface, endpoint, error)))
        return true;
    buffer_introduce(error, start, "Invalid %s address: ", key);
    return agent_config_append_origin(error, config, key, NULL);
}

static bool find_bind(struct agent_addresses *addresses, const struct agent_config *config,
                      struct buffer *error)
{
    const char *text = text_or_empty(config->bind);
    addresses->bind.port = DEFAULT_BIND_PORT;
    if (subnet_is_meant(span_text(text)))
        return resolve_subnet(config, "bind", text, config->interface, &addresses->bind_subnet,
                              &addresses->bind, error);
    if (!resolve_setting(config, "bind", text, &addresses->bind, error))
        return false;
    return !config->interface || use_interface(addresses, config->interface, error) ||
           agent_config_append_origin(error, config, "interface", NULL);
}

static bool find_advertise(struct agent_addresses *addresses, const struct agent_config *config,
                           struct buffer *error)
{
    const char *text = config->advertise;
    if (subnet_is_meant(span_text(text))) {
        addresses->advertise = addresses->bind; /* no NAT is involved, so the port is the same */
        return resolve_subnet(config, "advertise", text, NULL, &addresses->advertise_subnet,
                              &addresses->advertise, error);
    }
    if (!resolve_setting(config, "advertise", text, &addresses->advertise, error))
        return false;
    if (!endpoint_is_any(&addresses->advertise))
        return true;
    buffer_printf(error,
                  "Invalid advertise address: %s is not an address that other members can reach",
                  text);
    return agent_config_append_origin(error, config, "advertise", NULL);
}

bool agent_addresses_find(struct agent_addresses *addresses, const struct agent_config *config,
                          struct buffer *error)
{
    *addresses = (struct agent_addresses){};
    return find_bind(addresses, config, error) &&
           (!config->advertise || find_advertise(addresses, config, error));
}

static void warn_if_name_is_loopback(const struct agent_config *config, const char *key,
                                     const char *text, const struct endpoint *endpoint,
                                     config_notice *notice, void *context)
{
    struct address_parts parts;
    struct endpoint numeric;
    BUFFER(line, 4096);
    if (endpoint_is_loopback(endpoint) && address_cut(span_text(text), &parts, &line) &&
        !address_numeric(parts.host, 0, &numeric) && !span_starts_with(parts.host, "localhost")) {
        buffer_printf(
            &line,
            "Warning: %.*s is %s here, which other machines can't reach; correct its line "
            "in /etc/hosts, or set %s to an address",
            SPAN_PRINT(parts.host), ADDRESS_TEXT(endpoint), key);
        agent_config_append_origin(&line, config, key, NULL);
        notice(context, buffer_text(&line));
    }
}

void agent_addresses_notices(const struct agent_addresses *addresses,
                             const struct agent_config *config, config_notice *notice,
                             void *context)
{
    if (addresses->advertise.address_size == 0)
        warn_if_name_is_loopback(config, "bind", text_or_empty(config->bind), &addresses->bind,
                                 notice, context);
    else
        warn_if_name_is_loopback(config, "advertise", config->advertise, &addresses->advertise,
                                 notice, context);
}

bool agent_addresses_are_automatic(const struct agent_addresses *addresses)
{
    return addresses->advertise.address_size == 0 && endpoint_is_any(&addresses->bind);
}
