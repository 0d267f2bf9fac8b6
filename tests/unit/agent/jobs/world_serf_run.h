/* `serf run` in the simulated pods of job_world.h.
 *
 * Each command is the real one (leader_watch.h), on a stack of its own. Whatever would block, such as a
 * request to the agent or a wait for the job's process, yields to the world until its next tick. */
#ifndef TESTS_WORLD_SERF_RUN_H
#define TESTS_WORLD_SERF_RUN_H

#include "job_world.h"

/* Runs the client's command for one tick, after starting it if `may_start` and there is none. */
void serf_run_tick(struct client *client, bool may_start);

/* Both do nothing if the client has no command. */
void serf_run_terminate(struct client *client);
void serf_run_kill(struct client *client);

/* Takes the end of a command of the pod's core, which may be a lease's. */
void serf_run_command_done(struct pod *pod);

/* --- from job_world.c --- */

void client_begin_work(struct client *client);
void client_begin_stop(struct client *client);
void client_end_work(struct client *client);
/* Changes a tag, which the agent publishes in its next turn. */
void pod_hold_tag(struct pod *pod, const char *key, const char *value);

#endif
