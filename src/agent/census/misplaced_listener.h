/* The results of listener_audit.h, as the reports see them. */
#ifndef AGENT_MISPLACED_LISTENER_H
#define AGENT_MISPLACED_LISTENER_H

#include "endpoint.h"
#include "service_tags.h"

/* A healthy service whose port has a listener on this machine, but none at the published address. */
struct misplaced_listener {
    char service[SERVICE_NAME_SIZE_MAX + 1];
    struct endpoint actual, published;
};

struct misplaced_listeners {
    struct misplaced_listener *items;
    size_t count;
};

#endif
