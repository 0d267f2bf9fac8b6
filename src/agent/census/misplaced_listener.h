/* The results of listener_audit.h, as the reports see them. */
#ifndef AGENT_MISPLACED_LISTENER_H
#define AGENT_MISPLACED_LISTENER_H

#include "endpoint.h"
#include "json_writer.h"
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

static inline void misplaced_listener_write(const struct misplaced_listener *listener,
                                            struct json_writer *json)
{
    json_begin_object(json);
    json_field_text(json, "service", listener->service);
    json_field_text(json, "actual", ENDPOINT_TEXT(&listener->actual));
    json_field_text(json, "published", ENDPOINT_TEXT(&listener->published));
    json_end_object(json);
}

#endif
