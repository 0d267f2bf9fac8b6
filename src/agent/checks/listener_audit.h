/* Finds services that pass their checks, but do not listen at the address that is published for them.
 *
 * Many servers listen only on 127.0.0.1 by default, and a check there passes while every client is
 * refused. The kernel's table of listeners does not show NAT, so this is only a warning, and the
 * service stays published. A member that advertises a loopback address has no remote clients, and is
 * not examined. Nor is a strict service, which has a check that connects to the published address. */
#ifndef CHECKS_LISTENER_AUDIT_H
#define CHECKS_LISTENER_AUDIT_H

#include "misplaced_listener.h"
#include "service_checks.h"

/* Everything is borrowed. */
struct listener_audit_config {
    struct loop *loop;
    struct agent_log *log;
    struct checks *const *checks; /* a reload replaces them */
    void *context;
    struct member_addresses (*addresses)(void *context);
};

struct listener_audit {
    struct listener_audit_config config;
    struct loop_timer timer;
    bool is_refused; /* the kernel does not allow lookups */
    /* What the last run found, and the part of it that the run before found too. Both are owned. */
    struct misplaced_listeners seen, confirmed;
};

/* Returns false if memory runs out. Nothing runs until listener_audit_schedule is called. */
bool listener_audit_init(struct listener_audit *audit, const struct listener_audit_config *config);
/* Accepts a zeroed struct. */
void listener_audit_fini(struct listener_audit *audit);

/* Runs the audit within a second, and then every few seconds for as long as any service has a port.
 * Call it when the services or their states have changed. Each new result is logged once. */
void listener_audit_schedule(struct listener_audit *audit);

/* Returns what is misplaced right now, without waiting for a confirmation. The caller frees `items`. */
struct misplaced_listeners listener_audit_look(struct listener_audit *audit);

#endif
