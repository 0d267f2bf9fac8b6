/* The settings behind the opaque struct cserf_config, as cserf_member_new reads them. */
#ifndef LIB_LIB_CONFIG_H
#define LIB_LIB_CONFIG_H

#include "endpoint.h"
#include "keyring.h"
#include "node_timing.h"
#include "subnet.h"
#include "text_map.h"

#include <cserf/member.h>

enum {
    CONFIG_TAGS_MAX = 256, /* more tags cannot fit in the 512 bytes of metadata */
    BIND_PORT_DEFAULT = 7946,
};

struct cserf_config {
    char *name, *label, *snapshot_path;          /* owned; NULL for the default */
    struct endpoint bind, advertise;             /* address_size is 0 for the default */
    struct subnet bind_subnet, advertise_subnet; /* if set, the endpoint has only the port */
    bool rejoin_after_leave, retry_watch;
    enum cserf_profile profile;
    struct node_timing timing;
    struct text_map tags;    /* at most CONFIG_TAGS_MAX, unless `error` is set */
    struct keyring *keyring; /* owned; NULL if there are no keys */
    uint32_t coalesce_period_ms, coalesce_quiet_ms;
    cserf_event_callback *on_event;
    void *event_context;
    enum cserf_log_level log_level;
    cserf_log_callback *on_log;
    void *log_context;
    cserf_gap_callback *on_gap;
    void *gap_context;
    cserf_dropped_callback *on_dropped;
    void *dropped_context;
    cserf_reachability_callback *on_reachability;
    void *reachability_context;
    cserf_keys_callback *on_keys;
    void *keys_context;
    struct cserf_error error; /* the first error from a setter */
};

/* Gets the addresses to bind and advertise, with each subnet replaced by this machine's current
 * address in it. Returns false with the reason in `error` if there is none. */
bool lib_config_addresses(const struct cserf_config *config, struct endpoint *bind,
                          struct endpoint *advertise, struct buffer *error);

/* Returns a keyring with the same keys, or NULL if memory runs out. */
struct keyring *keyring_copy(const struct keyring *keyring);

#endif
