/* A worker thread for blocking work, such as disk I/O. It runs one job at a time and reports
 * completion through the event loop, so the loop itself never waits for the disk. */
#ifndef OS_BACKGROUND_H
#define OS_BACKGROUND_H

#include <pthread.h>

#include "loop.h"

/* Starts a thread with all signals blocked, so that they go to the loop's thread. Returns false if
 * no thread can be created. */
bool thread_start(pthread_t *thread, void *(*work)(void *), void *context);

struct background;

/* Runs on the worker thread. It has exclusive use of `context` while it runs, and must not touch
 * the loop. */
typedef void background_work(void *context);

/* Starts a worker that waits for background_run. Returns NULL if threads, memory or descriptors run
 * out. */
struct background *background_new(struct loop *loop, background_work *work, loop_callback *done,
                                  void *context);

/* Runs `work` once; `done` is then called from the loop. No earlier job may still be running. */
void background_run(struct background *background);

/* Blocks until the job completes, or until `deadline` on the loop_now clock. Returns true if it
 * completed, in which case `done` is not called for it. */
bool background_wait(struct background *background, uint64_t deadline);

/* Stops and frees the worker; `done` may call this. If a job is still running, returns false
 * without waiting: the worker then keeps `context`, and passes it to `abandoned` when the job
 * completes, which is never on a disowned loop. NULL is ignored. */
bool background_free(struct background *background, background_work *abandoned);

#endif
