/* Tracks which handlers have run for a user event, so that a restart neither repeats nor skips one.
 *
 * The core stores the progress in the snapshot. A run is identified by a checksum of its script and
 * by how many runs of that script the event has had before. It therefore keeps its identity when
 * handlers are reordered, added or given other filters, and a script that is configured twice still
 * runs twice. A script whose command line changes is a new handler.
 *
 * Each attempt at a run is recorded before the script starts, under an ID that is derived from the
 * run's. A script that takes the agent down with it therefore does not run at every start.
 *
 * An event is finished when its last reference is dropped, whatever the reason. */
#ifndef AGENT_HANDLER_PROGRESS_H
#define AGENT_HANDLER_PROGRESS_H

#include "effect.h"

struct handler_event;

enum { HANDLER_ATTEMPTS_MAX = 2 };

/* These correspond to the functions of serf.h. If `finished` is NULL, nothing is tracked. */
struct handler_progress_callbacks {
    void *context;
    bool (*has_run)(void *context, struct event_id event, uint32_t run);
    void (*run_finished)(void *context, struct event_id event, uint32_t run);
    void (*finished)(void *context, struct event_id event, enum event_result result,
                     uint8_t status);
    /* Makes what has been reported survive a crash of the agent or, with `syncs`, of the machine.
     * Called from a task of the loop. */
    void (*save)(void *context, bool syncs);
};

struct handler_progress {
    struct handler_progress_callbacks callbacks;
    uint64_t started_at; /* when the agent started, on the loop_now clock */
    bool unsaved;        /* a run has been recorded since the last save */
    bool suspended;      /* the agent is exiting, so events that are released stay unfinished */
};

/* Starts tracking a user event. `progress` must outlive it. NULL and other events are ignored. */
void handler_progress_track(struct handler_progress *progress, struct handler_event *event);

/* Finishes an EFFECT_USER_EVENT that is not queued, with EVENT_RESULT_NO_HANDLER or _DROPPED. Other
 * effects are ignored. */
void handler_progress_skip(struct handler_progress *progress, const struct effect *event,
                           enum event_result result);

/* Returns how often the script has already run for the event, which is 0 unless the agent has
 * restarted since. */
size_t handler_progress_runs(const struct handler_event *event, const char *script);

/* Records and saves that the script is about to start. Returns false if it must not, because earlier
 * instances of the agent have used up its attempts. */
bool handler_progress_attempt(struct handler_event *event, const char *script);

/* Uses up the attempts of a script that is left running, so that the next instance reports it. */
void handler_progress_abandon(struct handler_event *event, const char *script);

/* Records that the script has exited. Call it before the run's reference is dropped. */
void handler_progress_run_ended(struct handler_event *event, const char *script, uint8_t status);

/* Finishes an event that is about to be freed. */
void handler_progress_released(const struct handler_event *event);

/* Saves the progress if a script has exited. Call it before the next one starts, because that may
 * crash the agent. */
void handler_progress_save(struct handler_progress *progress);

#endif
