/* The event loop: descriptor watches, timers and deferred tasks on one thread.
 *
 * One iteration is called a turn. It runs, in this order, the callbacks of ready descriptors,
 * deferred tasks, due timers, and end-of-turn tasks such as flushing batched writes. Sockets are
 * thus always read before timers fire.
 *
 * A turn serves everything that is ready, which can be thousands of requests. Work that cannot wait
 * that long, such as answering a probe, also runs in the middle of a long turn; see loop_yield.
 *
 * Timers, tasks and watches are embedded in their owners, and their fields are private. A loop
 * belongs to one thread. Any callback may arm, cancel or finalize anything, including itself. */
#ifndef OS_LOOP_H
#define OS_LOOP_H

#include "time_units.h"
#include "timer_heap.h"

#define LOOP_SLICE_NS (2 * NANOSECONDS_PER_MS) /* see loop_yield */

struct loop;

typedef void loop_callback(void *context);

/* Returns NULL if memory or descriptors run out. */
struct loop *loop_new(void);

/* Frees the loop, and any closed connections that are still flushing. All timers and watches must
 * have been finalized. NULL is ignored. */
void loop_free(struct loop *loop);

/* Prepares a forked child's copy of the loop for being freed. The parent shares its epoll set,
 * sockets and files, and has its threads. From now on, whatever is freed must only release memory and
 * close descriptors, and the loop must not run. The sockets of all watches are released at once, and
 * if a callback calls this, the turn makes no further callback. */
void loop_disown(struct loop *loop);
bool loop_is_disowned(const struct loop *loop);

/* Runs until loop_stop, or until there is nothing left to wait for. */
void loop_run(struct loop *loop);

/* Runs one turn. If `wait` is set, blocks until something happens; otherwise handles only what is
 * ready. End-of-turn tasks that were queued outside the loop run first, and if there were any, the
 * turn does not block. */
void loop_turn(struct loop *loop, bool wait);

/* Makes loop_run return after the current turn. */
void loop_stop(struct loop *loop);

/* Returns CLOCK_MONOTONIC in nanoseconds. All deadlines use this clock. */
uint64_t loop_now(void);

/* Returns a timeout for poll(2): the milliseconds until `deadline`, rounded up. It is 0 if the
 * deadline has passed, and -1 for TIMER_NEVER. */
int loop_milliseconds_until(uint64_t deadline);

/* --- embedding in another event loop --- */

/* Returns a descriptor that another event loop can poll, level-triggered or edge-triggered. It is
 * readable when a turn of this loop has work to do. loop_free closes it. Call loop_arm before each
 * wait. */
int loop_descriptor(const struct loop *loop);

/* Makes that descriptor become readable when the next timer is due, or immediately if work is
 * pending. */
void loop_arm(struct loop *loop);

/* Returns the slot for state that the loop's connections share (connection.c). It starts as NULL,
 * and loop_free passes it to free. */
void **loop_connections(struct loop *loop);

/* --- timers --- */

/* A one-shot timer. It never fires early. */
struct loop_timer {
    struct timer timer;
    struct loop *loop;
    loop_callback *callback;
    void *context;
};

/* Returns false if memory runs out. It reserves all that the timer needs, so arming cannot fail. */
bool loop_timer_init(struct loop_timer *timer, struct loop *loop, loop_callback *callback,
                     void *context);
void loop_timer_fini(struct loop_timer *timer);

/* Arms or reschedules the timer. A deadline in the past fires in the next turn, and TIMER_NEVER
 * cancels it. */
void loop_timer_set(struct loop_timer *timer, uint64_t deadline);
void loop_timer_cancel(struct loop_timer *timer);

/* --- tasks --- */

/* A callback that can be queued to run later. Queueing a task that is already queued does nothing.
 * Tasks run in the order in which they were queued. */
struct loop_task {
    struct loop_task *next, **link; /* `link` is NULL while the task is not queued */
    struct loop *loop;
    loop_callback *callback;
    void *context;
};

void loop_task_init(struct loop_task *task, struct loop *loop, loop_callback *callback,
                    void *context);
/* Dequeues the task if it is queued. A task needs no other cleanup. */
void loop_task_cancel(struct loop_task *task);

/* Runs the task once, after the next poll of the descriptors. */
void loop_defer(struct loop_task *task);
/* Runs the task once, at the end of the current turn and before the loop sleeps. */
void loop_finish_turn(struct loop_task *task);
/* Runs the task once, when a long turn next yields. It does not keep the loop awake. */
void loop_on_yield(struct loop_task *task);
/* Runs those tasks if the turn has kept them waiting for LOOP_SLICE_NS. The loop calls this after each
 * watch and task. A callback that serves many requests calls it between them, at a point where it
 * is safe for datagrams to be delivered. Outside a turn, it does nothing. */
void loop_yield(struct loop *loop);
/* Runs the task when the loop is freed. This is for objects that outlive their owner. */
void loop_on_free(struct loop_task *task);

/* --- file descriptors --- */

enum {
    LOOP_READ = 1,
    LOOP_WRITE = 2,
};

struct loop_watch {
    struct loop *loop; /* NULL unless the watch is initialized */
    int descriptor;
    int wanted;
    int pending; /* what this turn has polled, until the callback runs */
    int ready;   /* for the callback: LOOP_READ, LOOP_WRITE or both */
    loop_callback *callback;
    void *context;
};

/* Prepares a watch that waits for nothing yet. The caller owns the descriptor, and must keep it
 * open until loop_watch_fini. A descriptor can have only one watch. Returns false if memory runs
 * out. */
bool loop_watch_init(struct loop_watch *watch, struct loop *loop, int descriptor,
                     loop_callback *callback, void *context);
void loop_watch_fini(struct loop_watch *watch);

/* Sets the events to wait for, level-triggered: LOOP_READ, LOOP_WRITE, both, or 0. Returns false if
 * the kernel refuses; the watch then waits for nothing. */
bool loop_watch_set(struct loop_watch *watch, int wanted);

#endif
