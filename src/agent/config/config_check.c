/* Validates a loaded configuration. The checks run in Serf's order and start with Serf's messages,
 * because scripts match the first error. A suggested fix is appended where Serf has none. */
#include "config.h"

#include "address_text.h"
#include "base64.h"
#include "dns_message.h"
#include "duration.h"
#include "resolver.h"
#include "serf.h"
#include "setup_paths.h"
#include "subnet.h"
#include "handler_spec.h"
#include "interfaces.h"
#include "kube_provider.h"

#include <ctype.h>
#include <strings.h>
#include <unistd.h>

enum { ERROR_SIZE_MAX = 64 * 1024, SERVICE_NAME_SIZE_MAX = 253 };

/* --- enumerations --- */

int agent_config_word(const struct agent_config *config, const char *name)
{
    const struct config_key *key = agent_config_key(name);
    const char *text = text_or_empty(*(char *const *)agent_config_value(key, config));
    int place = 0;
    if (!*text)
        return 0;
    while (key->words[place] && (key->any_case ? strcasecmp : strcmp)(key->words[place], text) != 0)
        place++;
    return key->words[place] ? place : -1;
}

enum label_mode agent_config_label_mode(const struct agent_config *config)
{
    return (enum label_mode)agent_config_word(config, "label_mode");
}

bool agent_config_check_word(const struct agent_config *config, const char *name,
                             struct buffer *error)
{
    const struct config_key *key = agent_config_key(name);
    if (agent_config_word(config, name) >= 0)
        return true;
    buffer_append_text(error, key->error_prefix);
    for (const char *p = *(char *const *)agent_config_value(key, config); *p; p++)
        buffer_append_u8(error,
                         (uint8_t)(key->refused_upper_case ? toupper((unsigned char)*p) : *p));
    buffer_append_text(error, key->fix);
    return agent_config_append_origin(error, config, name, NULL);
}

/* --- addresses that cannot be resolved or bound --- */

static const char *address_fix(enum error_code code)
{
    switch (code) {
    case ERROR_HOST_IS_ASTERISK:
        return "; for all addresses of this machine write 0.0.0.0";
    case ERROR_ADDRESS_NOT_LOCAL:
        return "; use an address of this machine (see `ip address`)";
    case ERROR_PRIVILEGED_PORT:
        return "; use a port from 1024 up, or under systemd, add "
               "AmbientCapabilities=CAP_NET_BIND_SERVICE with `systemctl edit serf`";
    case ERROR_MISSING_PORT:
        return "; write host:port";
    case ERROR_HOST_NOT_FOUND:
        return "; correct the name, or use an address";
    case ERROR_DNS_FAILED:
        return "; use an address, or correct the name servers in /etc/resolv.conf";
    default:
        return "";
    }
}

bool agent_config_explain_address_error(struct buffer *error, const struct agent_config *config,
                                        const char *key)
{
    if (error->code == ERROR_ADDRESS_IN_USE)
        buffer_printf(error, "; stop the program that listens there, or use another port in %s",
                      key);
    else if (error->code == ERROR_HOST_IS_PORT && strcmp(key, "advertise") != 0)
        buffer_append_text(error, "; to listen on all addresses, use the host 0.0.0.0");
    else
        buffer_append_text(error, address_fix(error->code));
    return agent_config_append_origin(error, config, key, NULL);
}

/* --- event handlers --- */

static bool check_handler(const struct agent_config *config, const char *text, struct buffer *error)
{
    struct handler_spec spec;
    size_t start = error->size;
    if (handler_spec_parse(&spec, text, error)) {
        handler_spec_fini(&spec);
        return true;
    }
    buffer_introduce(error, start, "Invalid event script: ");
    return agent_config_append_origin(error, config, "event_handlers", text);
}

static bool check_shell(const struct agent_config *config, const char *key, const char *handler,
                        struct buffer *error)
{
    if (access(HANDLER_SHELL, X_OK) == 0)
        return true;
    buffer_printf(error,
                  "Invalid event script: '%s' needs a shell, and there is no %s here that can be "
                  "executed; install one, use an image that has one, or remove the event handlers",
                  handler, HANDLER_SHELL);
    return agent_config_append_origin(error, config, key, handler);
}

static bool check_handler_dir(const struct agent_config *config, struct buffer *error)
{
    struct text_list handlers = {};
    if (!config->handler_dir)
        return true;
    if (!handler_dir_read(config->handler_dir, &handlers, NULL, NULL, error))
        return agent_config_append_origin(error, config, "handler_dir", NULL);
    bool good =
        handlers.count == 0 || check_shell(config, "handler_dir", config->handler_dir, error);
    text_list_fini(&handlers);
    return good;
}

static bool check_handlers(const struct agent_config *config, struct buffer *error)
{
    const struct text_list *handlers = &config->event_handlers;
    for (size_t i = 0; i < handlers->count; i++)
        if (!check_handler(config, handlers->values[i], error))
            return false;
    return handlers->count == 0 ||
           check_shell(config, "event_handlers", handlers->values[0], error);
}

/* --- interfaces --- */

static bool check_interface(const struct agent_config *config, const char *key, const char *label,
                            const char *interface, struct buffer *error)
{
    if (!interface || interface_exists(interface))
        return true;
    buffer_printf(error,
                  "Invalid %snetwork interface: route ip+net: no such network interface: '%s'; `ip "
                  "link` lists the interfaces of this machine",
                  label, interface);
    return agent_config_append_origin(error, config, key, NULL);
}

static bool check_mdns(const struct agent_config *config, struct buffer *error)
{
    if (!config->mdns_interface)
        return true;
    if (!config->discover) {
        buffer_append_text(error, "mDNS interface specified without enabling mDNS discovery; set "
                                  "discover as well, or remove the interface");
        return agent_config_append_origin(error, config, "mdns.interface", NULL);
    }
    if (!check_interface(config, "mdns.interface", "mDNS ", config->mdns_interface, error))
        return false;
    if (config->mdns_disable_ipv4 && config->mdns_disable_ipv6) {
        buffer_append_text(
            error,
            "Invalid mDNS configuration: both IPv4 and IPv6 are disabled; enable at least one");
        agent_config_append_origin(error, config, "mdns.disable_ipv4", NULL);
        return agent_config_append_origin(error, config, "mdns.disable_ipv6", NULL);
    }
    return true;
}

/* --- numbers and durations --- */

static bool is_in_range(const struct config_key *key, int64_t value)
{
    bool any = key->smallest == 0 && key->largest == 0;
    if (!any && key->type == CONFIG_DURATION)
        return duration_check_range(key->name, value, key->smallest, key->largest, IGNORED_ERROR);
    return any || (value >= key->smallest && value <= key->largest);
}

static bool refuse_number(const struct agent_config *config, const struct config_key *key,
                          int64_t value, struct buffer *error)
{
    if (key->type == CONFIG_DURATION)
        duration_check_range(key->name, value, key->smallest, key->largest, error);
    else
        buffer_printf(error, "Invalid %s: %lld; expected a number of %s from %lld to %lld",
                      key->name, (long long)value, key->unit, (long long)key->smallest,
                      (long long)key->largest);
    return agent_config_append_origin(error, config, key->name, NULL);
}

/* Skips `protocol`, which Serf checks later (see agent_config_check_limits). */
static bool check_ranges(const struct agent_config *config, struct buffer *error)
{
    for (size_t i = 0; i < config_key_count; i++) {
        const struct config_key *key = &config_keys[i];
        if ((key->type != CONFIG_INTEGER && key->type != CONFIG_DURATION) ||
            key == agent_config_key("protocol"))
            continue;
        int64_t value = *(const int64_t *)agent_config_value(key, config);
        if (!is_in_range(key, value))
            return refuse_number(config, key, value, error);
    }
    return true;
}

/* --- labels and encryption --- */

static bool check_label(const struct agent_config *config, struct buffer *error)
{
    struct span label = span_text(text_or_empty(config->label));
    if (label.size > LABEL_SIZE_MAX) {
        buffer_append_text(error, "Invalid label: could not use ");
        buffer_append_quoted(error, label);
        buffer_printf(error, " as a label: too long; it has %zu bytes, and the limit is %d",
                      label.size, LABEL_SIZE_MAX);
        return agent_config_append_origin(error, config, "label", NULL);
    }
    if (!agent_config_check_word(config, "label_mode", error))
        return false;
    if (label.size == 0 && config->label_mode) {
        buffer_printf(error,
                      "Invalid label_mode: %s without a label; set label, or remove label_mode",
                      config->label_mode);
        return agent_config_append_origin(error, config, "label_mode", NULL);
    }
    return true;
}

static bool check_verification(const struct agent_config *config, struct buffer *error)
{
    if (config->encrypt_verify_outgoing || !config->encrypt_verify_incoming ||
        !(config->encrypt_key || config->keyring_file))
        return true;
    buffer_append_text(error,
                       "Invalid encrypt_verify_outgoing: false while encrypt_verify_incoming is "
                       "true: members with these settings would reject each other; set both to "
                       "false, or encrypt_verify_outgoing to true");
    return agent_config_append_origin(error, config, "encrypt_verify_outgoing", NULL);
}

static bool check_keyring_source(const struct agent_config *config, struct buffer *error)
{
    if (!config->keyring_source || config->keyring_file)
        return true;
    buffer_append_text(
        error, "Invalid keyring_source: it requires keyring_file; set keyring_file as well");
    return agent_config_append_origin(error, config, "keyring_source", NULL);
}

/* --- join addresses --- */

/* Checks `provider=` and `srv+` addresses. Host names are checked when they are resolved. */
static bool check_address(const struct agent_config *config, const char *key, const char *address,
                          struct buffer *error)
{
    struct kube_provider provider;
    size_t start = error->size;
    if (address_is_settings(span_text(address))) {
        if (kube_provider_parse(&provider, span_text(address), error))
            kube_provider_fini(&provider);
    } else if (strncmp(address, "srv+", 4) == 0 &&
               (!address[4] || strlen(address + 4) > SERVICE_NAME_SIZE_MAX)) {
        buffer_printf(error, "srv+ must be followed by a service name of at most %d bytes",
                      SERVICE_NAME_SIZE_MAX);
    }
    if (error->size == start)
        return true;
    buffer_introduce(error, start, "Invalid %s: %s: ", key, address);
    return agent_config_append_origin(error, config, key, address);
}

static bool check_addresses(const struct agent_config *config, const char *key,
                            struct buffer *error)
{
    const struct text_list *addresses = agent_config_value(agent_config_key(key), config);
    if (addresses->count > JOIN_ADDRESSES_MAX) {
        buffer_printf(error,
                      "Invalid %s: it has %zu addresses, and the limit is %d; use a DNS name that "
                      "resolves to several",
                      key, addresses->count, JOIN_ADDRESSES_MAX);
        return agent_config_append_origin(error, config, key, NULL);
    }
    for (size_t i = 0; i < addresses->count; i++)
        if (!check_address(config, key, addresses->values[i], error))
            return false;
    return true;
}

/* Checks only the syntax. The host is resolved when the server starts. */
static bool check_server(const struct agent_config *config, const char *key, const char *address,
                         struct buffer *error)
{
    size_t start = error->size;
    uint16_t port;
    if (!address)
        return true;
    BUFFER(host, HOST_NAME_SIZE_MAX);
    if (address_split(address, 0, &host, &port, error))
        return true;
    buffer_introduce(error, start, "Invalid %s: ", key);
    return agent_config_append_origin(error, config, key, NULL);
}

/* Like check_server, for the settings that also accept a subnet. */
static bool check_gossip_address(const struct agent_config *config, const char *key,
                                 const char *address, struct buffer *error)
{
    struct span text = span_text(text_or_empty(address));
    struct subnet subnet;
    size_t start = error->size;
    uint16_t port;
    if (!subnet_is_meant(text))
        return check_server(config, key, address, error);
    if (subnet_read(text, &subnet, &port, error))
        return true;
    buffer_introduce(error, start, "Invalid %s: ", key);
    return agent_config_append_origin(error, config, key, NULL);
}

static bool check_allowed_hosts(const struct agent_config *config, struct buffer *error)
{
    for (size_t i = 0; i < config->http_allowed_hosts.count; i++) {
        const char *name = config->http_allowed_hosts.values[i];
        if (!strpbrk(name, "/:*"))
            continue;
        buffer_printf(error,
                      "Invalid http_allowed_hosts: '%s' is not a host name; expected a name such "
                      "as serf.example.com, without a scheme, port or wildcard",
                      name);
        return agent_config_append_origin(error, config, "http_allowed_hosts", name);
    }
    return true;
}

bool agent_config_check(const struct agent_config *config, struct buffer *error)
{
    if (!check_label(config, error) || !agent_config_check_word(config, "encryption", error) ||
        !check_verification(config, error) || !check_keyring_source(config, error))
        return false;
    return check_handlers(config, error) && check_handler_dir(config, error) &&
           check_interface(config, "interface", "", config->interface, error) &&
           check_mdns(config, error) && check_ranges(config, error) &&
           check_addresses(config, "start_join", error) &&
           check_addresses(config, "retry_join", error) &&
           check_server(config, "http_addr", config->http_addr, error) &&
           check_allowed_hosts(config, error) &&
           check_server(config, "dns_addr", config->dns_addr, error);
}

/* --- checks that run later in startup --- */

bool agent_config_check_key(const struct agent_config *config, struct buffer *error)
{
    size_t start = error->size;
    for (struct span list = span_text(config->encrypt_key), text; key_list_next(&list, &text);) {
        SECRET_BUFFER(key, 1024);
        if (base64_read(text, &key, error))
            continue;
        buffer_introduce(error, start, "Invalid encryption key: ");
        buffer_append_text(error, "; `serf keygen` generates a valid one");
        return agent_config_append_origin(error, config, "encrypt_key", NULL);
    }
    return true;
}

/* Setup's copy outlasts the loss of /etc/serf, and goes away only in a purge. Loopback is allowed
 * because a setup that has failed leaves the agent there. */
bool agent_config_check_setup(const struct agent_config *config, const struct endpoint *bind,
                              struct buffer *error)
{
    if (config->keyring_file || config->encrypt_key || config->encryption)
        return true;
    if (!config->has_read_setup_directory || endpoint_is_loopback(bind) ||
        access(SETUP_COPIES CLUSTER_FILE, F_OK) != 0)
        return true;
    return buffer_refuse(error,
                         CLUSTER_FILE " %s, so any host could join this agent, which serf setup "
                                      "has configured with a key. Restore the file with \"sudo cp "
                                      "-p " SETUP_COPIES CLUSTER_FILE " " CONFIG_DIRECTORY "\". To "
                                      "run without a key on purpose, set encryption to disabled",
                         access(CLUSTER_FILE, F_OK) == 0 ? "no longer sets keyring_file"
                                                         : "is missing");
}

bool agent_config_check_limits(const struct agent_config *config, struct buffer *error)
{
    const struct config_key *key = agent_config_key("protocol");
    if (is_in_range(key, config->protocol))
        return true;
    buffer_printf(error, "Protocol version '%lld' too %s. Must be in range: [%lld, %lld]",
                  (long long)config->protocol, config->protocol < key->smallest ? "low" : "high",
                  (long long)key->smallest, (long long)key->largest);
    return agent_config_append_origin(error, config, "protocol", NULL);
}

bool agent_config_check_key_source(const struct agent_config *config, struct buffer *error)
{
    if (!config->encrypt_key || !config->keyring_file)
        return true;
    buffer_append_text(
        error,
        "Encryption key not allowed while using a keyring; remove -encrypt or -keyring-file");
    agent_config_append_origin(error, config, "encrypt_key", NULL);
    return agent_config_append_origin(error, config, "keyring_file", NULL);
}

bool agent_config_dns_domain(const struct agent_config *config, struct dns_name *domain,
                             struct buffer *error)
{
    const char *text = text_or_empty(config->dns_domain);
    if (dns_name_from_text(domain, span_text(text)) && domain->size > 1)
        return true;
    buffer_printf(error,
                  "\"%s\" is not a valid domain; expected a name such as serf or cluster.example",
                  text);
    return agent_config_append_origin(error, config, "dns_domain", NULL);
}

static bool check_key_size(const struct agent_config *config, struct buffer *error)
{
    for (struct span list = span_text(config->encrypt_key), text; key_list_next(&list, &text);) {
        SECRET_BUFFER(key, KEY_SIZE_MAX);
        if (base64_read(text, &key, IGNORED_ERROR) &&
            (key.size == 16 || key.size == 24 || key.size == 32))
            continue;
        buffer_printf(error, "Invalid encryption key: %s", keyring_status_text(KEYRING_BAD_SIZE));
        return agent_config_append_origin(error, config, "encrypt_key", NULL);
    }
    return true;
}

bool agent_config_check_remaining(const struct agent_config *config, struct buffer *error)
{
    struct dns_name domain;
    return agent_config_check_word(config, "log_format", error) &&
           agent_config_check_word(config, "profile", error) &&
           (!config->enable_syslog || agent_config_check_word(config, "syslog_facility", error)) &&
           check_gossip_address(config, "bind", config->bind, error) &&
           check_gossip_address(config, "advertise", config->advertise, error) &&
           agent_config_check_key(config, error) && check_key_size(config, error) &&
           agent_config_check_key_source(config, error) &&
           agent_config_check_limits(config, error) &&
           (!config->dns_addr || agent_config_dns_domain(config, &domain, error));
}
