/* Work that may block, such as waiting for a disk, on a thread of its own. Its end comes back as a
 * turn of the loop. */
#ifndef OS_BACKGROUND_H
#define OS_BACKGROUND_H

#include <pthread.h>

#include "loop.h"

/* Starts a thread that gets no signals: these are for the loop's thread. */
bool thread_start(pthread_t *thread, void *(*work)(void *), void *context);

struct background;

/* Runs on the other thread: it may use what `context` leads to, which nobody else touches
 * meanwhile, and nothing of the loop. */
typedef void background_work(void *context);

/* Starts a thread that waits for background_run. NULL when the system has no thread, memory or
 * descriptors to give. */
struct background *background_new(struct loop *loop, background_work *work, loop_callback *done,
                                  void *context);

/* Has the work done once; `done` is called from the loop when it has ended. Not while it goes on. */
void background_run(struct background *background);

/* Waits for the end of the work, at the latest until `deadline` (loop_now's time). True when it has
 * ended: `done` is not called for it. */
bool background_wait(struct background *background, uint64_t deadline);

/* Ends the thread; `done` may call this. False when the work goes on: what `context` leads to stays
 * the other thread's, which calls `abandoned` with it at the end. NULL is ignored. */
bool background_free(struct background *background, background_work *abandoned);

#endif
