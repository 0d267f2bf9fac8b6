/* Maintenance mode (`serf maint`): which of the local services, or the whole machine, an operator
 * has taken out of rotation, and why.
 *
 * The state is kept in a small file next to the snapshot or the tags file, and is loaded before the
 * member first announces itself. Unlike a change of tags, a change here takes effect even if it
 * cannot be saved, because a broken disk is a good reason for maintenance.
 *
 * An entry with the reason RPC_MAINTENANCE_TERMINATING is temporary: it drains a pod that is
 * shutting down, and must not outlive the process even though the pod's volume does. */
#ifndef AGENT_MAINTENANCE_H
#define AGENT_MAINTENANCE_H

#include "check_status.h"
#include "config.h"
#include "json_writer.h"
#include "state_file.h"

enum {
    MAINTENANCE_REASON_SIZE_MAX = 200,
    /* With the longest names and reasons, their file is then nearly full. */
    MAINTENANCE_ENTRIES_MAX = 160,
};

struct maintenance_config {
    struct loop *loop;
    struct agent_log *log;
    void *context;
    /* Broadcasts the current state, and then calls `done`, which may be NULL. */
    void (*publish)(void *context, node_done *done, void *done_context);
};

struct maintenance {
    struct maintenance_config config;
    /* An entry outlives its service, so that one that is missing from the configuration for a while
     * does not come back in rotation. */
    struct maintenance_entry entries[MAINTENANCE_ENTRIES_MAX];
    size_t count;
    char *path;              /* owned; NULL if the state lasts only until the agent exits */
    struct state_file *file; /* NULL without a path, and with -check-config */
};

/* Loads the saved state into a zeroed struct, which must not move afterward. Returns false with the
 * reason in `error`. Call maintenance_fini in either case. */
bool maintenance_init(struct maintenance *maintenance, const struct maintenance_config *config,
                      const struct agent_config *settings, struct buffer *error);

/* Waits for unsaved changes until `deadline` (loop_now time). Accepts a zeroed struct. */
void maintenance_fini(struct maintenance *maintenance, uint64_t deadline);

/* Returns the entry of a service, or of the machine if `service` is empty, or NULL. */
const struct maintenance_entry *maintenance_find(const struct maintenance *maintenance,
                                                 struct span service);

/* Switches maintenance on or off for a service, or for the machine if `service` is empty. Enabling
 * it again replaces the reason, unless the new one is empty. A temporary entry never replaces a
 * lasting one, and always yields to one. `done` is called once the change is saved and broadcast,
 * or has failed; that may be before this returns. Starting or ending a temporary drain does not
 * depend on the file, so it works while the disk is full or stalled. */
void maintenance_set(struct maintenance *maintenance, struct span service, bool enable,
                     struct span reason, node_done *done, void *context);

/* Marks the entry of `service` as part of a rollout's turn, if it is temporary. The mark survives
 * another temporary drain, such as that of the reboot which the turn has scheduled. */
void maintenance_mark_in_turn(struct maintenance *maintenance, struct span service);

/* Adds such an entry, unless the service has a lasting one. It does not broadcast the change. */
void maintenance_restore_turn(struct maintenance *maintenance, struct span service);

/* Returns whether such an entry drains the service, or the whole machine. */
bool maintenance_is_in_turn(const struct maintenance *maintenance, struct span service);

/* Writes an array of objects with "service" (empty for the machine), "reason" and "since". */
void maintenance_write_json(const struct maintenance *maintenance, struct json_writer *json);

#endif
