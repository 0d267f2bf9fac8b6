/* The configuration of an embedded member. Setters return nothing, so that a program can call them
 * in a row without checks. cserf_member_new reports the first failure. */

#include <errno.h>
#include <openssl/crypto.h>
#include <stdlib.h>

#include "address_text.h"
#include "base64.h"
#include "duration.h"
#include "interfaces.h"
#include "lib_error.h"
#include "lib_config.h"
#include "saved_text.h"
#include "socket_address.h"

struct cserf_config *cserf_config_new(void)
{
    struct cserf_config *config = calloc(1, sizeof *config);
    if (config)
        config->bind.port = BIND_PORT_DEFAULT;
    return config;
}

void cserf_config_free(struct cserf_config *config)
{
    if (!config)
        return;
    free(config->name);
    free(config->label);
    free(config->snapshot_path);
    text_map_fini(&config->tags);
    keyring_free(config->keyring);
    free(config);
}

static void fail(struct cserf_config *config, enum cserf_code code, const char *text)
{
    if (config->error.code == CSERF_OK)
        lib_fail(&config->error, code, text);
}

/* Records the failure of a parser, before which errno was cleared. Parsers take a buffer that cannot
 * grow for input that is too long. */
static void fail_parsing(struct cserf_config *config, const char *text)
{
    if (errno == ENOMEM)
        fail(config, CSERF_NO_MEMORY, "out of memory");
    else
        fail(config, CSERF_INVALID, text);
}

static void set_text(struct cserf_config *config, char **place, const char *text)
{
    char *copy = text ? strdup(text) : NULL;
    if (text && !copy) {
        fail(config, CSERF_NO_MEMORY, "out of memory");
        return;
    }
    free(*place);
    *place = copy;
}

void cserf_config_set_name(struct cserf_config *config, const char *name)
{
    if (!config)
        return;
    set_text(config, &config->name, name);
}

void cserf_config_set_label(struct cserf_config *config, const char *label)
{
    if (!config)
        return;
    set_text(config, &config->label, label);
}

void cserf_config_set_snapshot(struct cserf_config *config, const char *path,
                               bool rejoin_after_leave)
{
    if (!config)
        return;
    set_text(config, &config->snapshot_path, path);
    config->rejoin_after_leave = rejoin_after_leave;
}

void cserf_config_set_retry_watch(struct cserf_config *config, bool watch)
{
    if (!config)
        return;
    config->retry_watch = watch;
}

void cserf_config_set_profile(struct cserf_config *config, enum cserf_profile profile)
{
    if (!config)
        return;
    if (profile > CSERF_PROFILE_LOCAL)
        fail(config, CSERF_INVALID, "the profile must be CSERF_PROFILE_LAN, _WAN or _LOCAL");
    else
        config->profile = profile;
}

void cserf_config_set_coalescing(struct cserf_config *config, uint32_t period_ms, uint32_t quiet_ms)
{
    if (!config)
        return;
    config->coalesce_period_ms = period_ms;
    config->coalesce_quiet_ms = quiet_ms;
}

void cserf_config_on_event(struct cserf_config *config, cserf_event_callback *callback,
                           void *context)
{
    if (!config)
        return;
    config->on_event = callback;
    config->event_context = context;
}

void cserf_config_on_log(struct cserf_config *config, enum cserf_log_level level,
                         cserf_log_callback *callback, void *context)
{
    if (!config)
        return;
    config->log_level = level > CSERF_LOG_NONE ? CSERF_LOG_NONE : level;
    config->on_log = callback;
    config->log_context = context;
}

void cserf_config_on_gap(struct cserf_config *config, cserf_gap_callback *callback, void *context)
{
    if (!config)
        return;
    config->on_gap = callback;
    config->gap_context = context;
}

void cserf_config_on_dropped(struct cserf_config *config, cserf_dropped_callback *callback,
                             void *context)
{
    if (!config)
        return;
    config->on_dropped = callback;
    config->dropped_context = context;
}

void cserf_config_on_reachability(struct cserf_config *config,
                                  cserf_reachability_callback *callback, void *context)
{
    if (!config)
        return;
    config->on_reachability = callback;
    config->reachability_context = context;
}

void cserf_config_on_keys(struct cserf_config *config, cserf_keys_callback *callback, void *context)
{
    if (!config)
        return;
    config->on_keys = callback;
    config->keys_context = context;
}

/* --- timing --- */

/* Converts a setting to nanoseconds, and records an error if it is out of range. */
static int64_t checked_time(struct cserf_config *config, const char *name, uint32_t time_ms,
                            int64_t smallest, int64_t largest)
{
    int64_t time = time_ms * (int64_t)NANOSECONDS_PER_MS;
    BUFFER(error, CSERF_ERROR_TEXT_SIZE);
    if (!duration_check_range(name, time, smallest, largest, &error))
        fail(config, CSERF_INVALID, buffer_text(&error));
    return time;
}

void cserf_config_set_suspicion_time(struct cserf_config *config, uint32_t time_ms)
{
    if (!config)
        return;
    config->timing.suspicion_time =
        checked_time(config, "suspicion_time", time_ms, 0, SUSPICION_TIME_MAX);
}

void cserf_config_set_failover_time(struct cserf_config *config, uint32_t time_ms)
{
    if (!config)
        return;
    config->timing.failover_time =
        checked_time(config, "failover_time", time_ms, FAILOVER_TIME_MIN, FAILOVER_TIME_MAX);
}

void cserf_config_set_reconnect_timeout(struct cserf_config *config, uint32_t time_ms)
{
    if (!config)
        return;
    config->timing.reconnect_timeout =
        checked_time(config, "reconnect_timeout", time_ms, 0, INT64_MAX);
}

void cserf_config_set_tombstone_timeout(struct cserf_config *config, uint32_t time_ms)
{
    if (!config)
        return;
    config->timing.tombstone_timeout =
        checked_time(config, "tombstone_timeout", time_ms, 0, INT64_MAX);
}

/* --- addresses --- */

/* An IPv6 address without brackets is taken as a whole, even if its last group looks like a
 * port. */
static bool read_endpoint(const char *text, uint16_t port, struct endpoint *endpoint,
                          struct buffer *error)
{
    if (bare_address_read(saved_value(span_text(text)), port, endpoint))
        return true;
    BUFFER(host, 256);
    bool good = address_split(text, port, &host, &port, error);
    *endpoint = (struct endpoint){.port = port};
    if (good && host.size > 0 && !endpoint_from_text(endpoint, buffer_text(&host), port) &&
        !bare_address_read(buffer_span(&host), port, endpoint))
        good = buffer_refuse(
            error, "address %s: the host must be a numeric address, such as 10.0.0.1", text);
    return good;
}

/* Sets an address, or its default if `text` is NULL. If it is invalid, records the error and
 * returns false. */
static bool set_endpoint(struct cserf_config *config, struct endpoint *place, struct subnet *subnet,
                         const char *what, const char *text, uint16_t port)
{
    *place = (struct endpoint){.port = port};
    *subnet = (struct subnet){};
    if (!text)
        return true;
    errno = 0;
    BUFFER(error, 1024);
    buffer_printf(&error, "Invalid %s address: ", what);
    bool good = subnet_is_meant(span_text(text))
                    ? subnet_read(span_text(text), subnet, &place->port, &error)
                    : read_endpoint(text, port, place, &error);
    if (good && (address_is_link_local(place) || address_is_link_local(&subnet->address)))
        good = buffer_refuse(&error, "%s%s", text, link_local_reason);
    if (!good)
        fail_parsing(config, buffer_text(&error));
    return good;
}

void cserf_config_set_bind(struct cserf_config *config, const char *address)
{
    if (!config)
        return;
    set_endpoint(config, &config->bind, &config->bind_subnet, "bind", address, BIND_PORT_DEFAULT);
}

void cserf_config_set_advertise(struct cserf_config *config, const char *address)
{
    if (!config)
        return;
    struct endpoint *place = &config->advertise;
    struct subnet *subnet = &config->advertise_subnet;
    if (set_endpoint(config, place, subnet, "advertise", address, 0) && address &&
        place->address_size == 0 && !subnet_is_set(subnet))
        fail(config, CSERF_INVALID, "the advertise address has a port but no host");
}

static bool find_in_subnet(const struct subnet *subnet, const char *what, struct endpoint *address,
                           struct buffer *error)
{
    size_t start = error->size;
    return !subnet_is_set(subnet) || subnet_address_find(subnet, NULL, address, error) ||
           buffer_introduce(error, start, "Invalid %s address: ", what);
}

bool lib_config_addresses(const struct cserf_config *config, struct endpoint *bind,
                          struct endpoint *advertise, struct buffer *error)
{
    *bind = config->bind;
    *advertise = config->advertise;
    if (!find_in_subnet(&config->bind_subnet, "bind", bind, error))
        return false;
    if (endpoint_is_any(bind) || !subnet_contains(&config->advertise_subnet, bind))
        return find_in_subnet(&config->advertise_subnet, "advertise", advertise, error);
    *advertise = *bind; /* of all matches, only this one is listened on */
    advertise->port = config->advertise.port;
    return true;
}

/* --- tags and keys --- */

void cserf_config_set_tag(struct cserf_config *config, const char *key, const char *value)
{
    if (!config)
        return;
    if (!text_map_set(&config->tags, span_text(key), span_text(value)))
        fail(config, CSERF_NO_MEMORY, "out of memory");
    else if (config->tags.count > CONFIG_TAGS_MAX)
        fail(config, CSERF_INVALID, "more than 256 tags; all tags together must fit in 512 bytes");
}

static enum keyring_status add_key(struct keyring *keyring, struct span key)
{
    /* The agent skips OpenSSL's configuration file, but the program that embeds us may rely on it.
     * So load it before keyring_add would turn it off for the whole process. */
    OPENSSL_init_crypto(OPENSSL_INIT_LOAD_CONFIG, NULL);
    return keyring_add(keyring, key);
}

void cserf_config_add_key(struct cserf_config *config, const char *text)
{
    if (!config)
        return;
    size_t offset;
    if (!config->keyring)
        config->keyring = keyring_new();
    if (!config->keyring) {
        fail(config, CSERF_NO_MEMORY, "out of memory");
        return;
    }
    SECRET_BUFFER(key, 4 * KEY_SIZE_MAX);
    errno = 0;
    if (!base64_decode(secret_text(span_text(text)), &key, &offset)) {
        fail_parsing(config, "a key is not valid base64; `serf keygen` generates a valid one");
    } else {
        enum keyring_status status = add_key(config->keyring, buffer_span(&key));
        if (status != KEYRING_OK)
            fail(config, status == KEYRING_OUT_OF_MEMORY ? CSERF_NO_MEMORY : CSERF_INVALID,
                 keyring_status_text(status));
    }
}

struct keyring *keyring_copy(const struct keyring *keyring)
{
    struct keyring *copy = keyring_new();
    for (size_t i = 0; copy && i < keyring_count(keyring); i++)
        if (keyring_add(copy, keyring_key(keyring, i)) != KEYRING_OK) {
            keyring_free(copy);
            return NULL;
        }
    return copy;
}
