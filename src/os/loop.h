/* The event loop: one thread, file descriptors, timers and work put off.
 *
 * It wraps a libevent base. A turn of the loop is, in this order: ready file descriptors, deferred
 * work, due timers, and the work that finishes a turn (such as sending what was collected). So
 * sockets are always read before timers expire.
 *
 * Structs are embedded in their owners and their fields are private. A loop belongs to one thread.
 * Every callback may arm, cancel or finish anything, itself included. */
#ifndef OS_LOOP_H
#define OS_LOOP_H

#include "timer_heap.h"

struct event;
struct loop;

typedef void loop_callback(void *context);

/* NULL when memory or file descriptors are out. */
struct loop *loop_new(void);

/* Also frees connections that still send their last bytes. Timers and watches must be finished. */
void loop_free(struct loop *loop);

/* Runs until loop_stop, or until there is nothing left to wait for. */
void loop_run(struct loop *loop);

/* One turn: waits for something to happen when `wait` is set, otherwise does what is ready now. A
 * turn that was left unfinished is finished first, and nothing is then waited for. */
void loop_turn(struct loop *loop, bool wait);

/* Makes loop_run return after the present turn. */
void loop_stop(struct loop *loop);

/* Nanoseconds of CLOCK_MONOTONIC. */
uint64_t loop_now(void);

/* For poll(2): milliseconds until `deadline` and no less, 0 when it has passed, -1 for TIMER_NEVER. */
int loop_milliseconds_until(uint64_t deadline);

/* --- inside another event loop --- */

/* A descriptor for the poll of another event loop, level-triggered or edge-triggered. It is
 * readable when a turn of this loop has something to do. loop_free closes it. -1 if descriptors
 * are out. Call this before anything is watched, and loop_arm before each wait. */
int loop_descriptor(struct loop *loop);

/* Has the descriptor wake its waiter in time for the next timer, and at once for work put off. */
void loop_arm(struct loop *loop);

/* What the loop's connections share (connection.c). NULL at first; freed with the loop. */
void **loop_connections(struct loop *loop);

/* --- timers --- */

/* One-shot, never early. */
struct loop_timer {
    struct timer timer;
    struct loop *loop;
    loop_callback *callback;
    void *context;
};

/* False when memory is out; afterwards setting can't fail. */
bool loop_timer_init(struct loop_timer *timer, struct loop *loop, loop_callback *callback,
                     void *context);
void loop_timer_fini(struct loop_timer *timer);

/* Arms or moves it, in loop_now's time. The past fires in the next turn, TIMER_NEVER cancels. */
void loop_timer_set(struct loop_timer *timer, uint64_t deadline);
void loop_timer_cancel(struct loop_timer *timer);

/* --- work put off --- */

struct loop_task {
    struct loop_task *next,
        **link; /* of the list it waits in; link is NULL when it waits in none */
    struct loop *loop;
    loop_callback *callback;
    void *context;
};

void loop_task_init(struct loop_task *task, struct loop *loop, loop_callback *callback,
                    void *context);
/* Takes it out of its list, if it waits in one; also how a task is finished. */
void loop_task_cancel(struct loop_task *task);

/* Runs the task once, from the loop, after the sockets have been looked at again. */
void loop_defer(struct loop_task *task);
/* Runs the task once, at the end of the present turn, before the loop sleeps. */
void loop_finish_turn(struct loop_task *task);
/* Runs the task when the loop is freed: for things that outlive their owner. */
void loop_on_free(struct loop_task *task);

/* --- file descriptors --- */

enum {
    LOOP_READ = 1,
    LOOP_WRITE = 2,
};

struct loop_watch {
    struct event *event; /* owned */
    struct loop *loop;
    int descriptor;
    int wanted;
    int ready; /* for the callback: LOOP_READ, LOOP_WRITE or both */
    loop_callback *callback;
    void *context;
};

/* The descriptor stays open, and the caller's, until loop_watch_fini. False when memory is out. */
bool loop_watch_init(struct loop_watch *watch, struct loop *loop, int descriptor,
                     loop_callback *callback, void *context);
void loop_watch_fini(struct loop_watch *watch);

/* Level-triggered: LOOP_READ, LOOP_WRITE, both, or 0. False when the system refused. */
bool loop_watch_set(struct loop_watch *watch, int wanted);

#endif
