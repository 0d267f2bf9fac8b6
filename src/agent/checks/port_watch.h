/* Notices when a service starts or stops listening, for the setting `watch_ports`.
 *
 * It watches the published port of each service that has checks, and the ports that those checks
 * connect to. What it reports is only a hint: it cannot see a port behind NAT, and a listener may
 * belong to another program.
 *
 * A one-shot listener, such as a loop around `nc -l`, closes after each connection, including that of
 * a check. To report that would start another check, which finds the port closed. So the watch learns
 * from each run whether the listener outlasts it, and ignores the brief gaps of one that does not. */
#ifndef CHECKS_PORT_WATCH_H
#define CHECKS_PORT_WATCH_H

#include "log.h"
#include "loop.h"
#include "service_catalog.h"

/* Either may be unset or a wildcard. Their ports are ignored. */
struct member_addresses {
    struct endpoint advertised, bound;
};

struct port_watch_config {
    struct loop *loop;
    struct agent_log *log;
    bool is_fast; /* polls ten times a second, instead of five */
    void *context;
    /* Called before each poll, because the addresses can change. */
    struct member_addresses (*addresses)(void *context);
    /* Reports that one of the service's listeners has appeared or disappeared. It is not called for
     * what the first poll finds, and must not free the watch. */
    void (*changed)(void *context, const char *service, bool listening);
};

struct port_watch;

/* Polls from the next turn of the loop, unless there is no port to watch. If the kernel refuses the
 * lookups, it logs one warning and stops. `catalog` must outlive the watch. Returns NULL if memory
 * runs out. */
struct port_watch *port_watch_new(const struct port_watch_config *config,
                                  const struct service_catalog *catalog);
/* Accepts NULL. */
void port_watch_free(struct port_watch *watch);

/* Completes a reload, so that no change is missed and no warning repeated. `old` may report changes
 * one last time, and is not freed. */
void port_watch_take_over(struct port_watch *fresh, struct port_watch *old);

/* Announce each run of a service's check that connects to `port`, or with 0 of one that is a command. A
 * run that is canceled needs no end. */
void port_watch_begin_run(struct port_watch *watch, const char *service, uint16_t port);
void port_watch_end_run(struct port_watch *watch, const char *service, uint16_t port);

/* Returns whether the last poll found a listener on any port of the service. */
bool port_watch_is_listening(const struct port_watch *watch, const char *service);

#endif
