/* Runs a handler's script for one event, logs how it went, and answers a query with the output. */
#ifndef HANDLERS_HANDLER_PROCESS_H
#define HANDLERS_HANDLER_PROCESS_H

#include "event_handlers.h"
#include "handler_queue.h"
#include "invoke.h"

/* What all handler processes share. The owner may change `hide_failed_output` while they run. */
struct handler_context {
    struct event_handlers_config config;
    bool hide_failed_output; /* see struct event_handlers_settings */
};

struct handler_process {
    struct handler_process *next, **link; /* the owner's */
    const struct handler_context *shared;
    struct handler *handler;
    struct handler_event *event; /* a reference */
    char *script;                /* owned, since a reload may take the handler away */
    struct invocation *invocation;
    uint64_t time_limit;
    uint64_t began;
    uint64_t report_at;      /* when the log says next that it hangs: the owner's */
    bool requested_shutdown; /* of the agent: the owner's */
    void (*ended)(void *context, struct handler_process *process);
    void *context;
};

/* Takes the run's event over; `config` is borrowed. `ended` comes from the loop when the script is
 * over, and frees. NULL when it can't be started, which the log then says. Or `*shortage` is the
 * system's error number: there is no room for another process now, and the event is still the run's.
 */
struct handler_process *handler_process_start(
    const struct handler_context *shared, const struct handler_run *run, uint64_t time_limit,
    void (*ended)(void *context, struct handler_process *process), void *context, int *shortage);

/* A script that runs is left to itself: it can still write. */
void handler_process_free(struct handler_process *process);

#endif
