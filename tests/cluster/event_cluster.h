/* Helpers for cluster tests in which members keep snapshots and send user events. Host N is named
 * "n" and N + 1. A NULL configuration selects recording(). */
#ifndef TESTS_EVENT_CLUSTER_H
#define TESTS_EVENT_CLUSTER_H

#include "unit_test.h"

#include "serf_message.h"
#include "virtual_network.h"

#include <stdio.h>

static inline struct serf_config recording(void)
{
    struct serf_config config = network_config();
    config.record = true;
    return config;
}

static inline struct host *start(struct network *network, uint32_t number,
                                 const struct serf_config *config)
{
    struct serf_config usual = recording();
    char name[16];
    snprintf(name, sizeof name, "n%u", number + 1);
    return network_start(network, number, name, config ? config : &usual);
}

static inline void join(struct network *network, struct host *host, uint32_t contact)
{
    char address[24];
    snprintf(address, sizeof address, "10.0.0.%u", contact + 1);
    host_join(network, host, address);
}

static inline struct network *cluster(uint32_t size, const struct serf_config *config)
{
    struct network *network = network_new(size);
    for (uint32_t i = 0; i < size; i++) {
        struct host *host = start(network, i, config);
        if (i > 0)
            join(network, host, 0);
    }
    network_run(network, SECONDS(10));
    assert_true(network_agrees(network));
    return network;
}

static inline void send_as(struct network *network, struct host *host, const char *name,
                           const char *payload, bool coalesce)
{
    BUFFER(error, 256);
    assert_true(serf_user_event(host->serf, network->now, span_text(name), span_text(payload),
                                coalesce, &error));
    host_drain(network, host);
}

static inline void send_event(struct network *network, struct host *host, const char *name)
{
    send_as(network, host, name, "", false);
}

static inline void send_many(struct network *network, struct host *host, const char *name,
                             uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        char payload[16];
        snprintf(payload, sizeof payload, "%u", i);
        send_as(network, host, name, payload, false);
        network_run(network, 2 * NANOSECONDS_PER_MS);
    }
    network_run(network, SECONDS(1));
}

static inline void deploy(struct network *network, struct host *host, const char *version)
{
    send_as(network, host, "deploy", version, true);
    network_run(network, SECONDS(2));
}

static inline void host_hears(struct network *network, struct host *host,
                              const struct user_event_message *event)
{
    BUFFER(datagram, 128);
    buffer_append_u8(&datagram, MESSAGE_USER);
    serf_message_write(&datagram, SERF_USER_EVENT, &user_event_structure, event);
    host_deliver(network, host, buffer_span(&datagram));
}

/* Counts the deliveries to all instances of the host whose name and payload start with `text`. */
static inline uint32_t runs(struct host *host, const char *text)
{
    char line[64];
    uint32_t count = 0;
    int size = snprintf(line, sizeof line, "user %s", text);
    for (const char *at = buffer_text(&host->events); *at; at = strchr(at, '\n') + 1)
        count += strncmp(at, line, (size_t)size) == 0;
    return count;
}

/* Separates the hosts from `first` on from the others. */
static inline void partition(struct network *network, uint32_t first)
{
    for (uint32_t a = 0; a < first; a++)
        for (uint32_t b = first; b < network->host_count; b++)
            network_cut(network, &network->hosts[a], &network->hosts[b], true, true);
}

static inline void heal(struct network *network)
{
    network_heal(network);
    network_run(network, SECONDS(120));
    assert_true(network_agrees(network));
}

static inline void kill_host(struct network *network, struct host *host, bool compacted)
{
    if (compacted) {
        buffer_reset(&host->snapshot);
        assert_true(serf_write_snapshot(host->serf, &host->snapshot));
    }
    network_kill(network, host);
}

static inline void restart(struct network *network, struct host *host, bool compacted)
{
    kill_host(network, host, compacted);
    start(network, host->number, NULL);
    network_run(network, SECONDS(3));
}

#endif
