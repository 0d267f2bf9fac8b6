/* The event loop, on epoll. It uses no event library, because we need to control the order: after a
 * stall, a probe's timeout and its ack can be ready together, and the ack must be handled first.
 * It also keeps libcserf from clashing with the event library of the program that embeds it.
 *
 * A timerfd in the epoll set expires with the next timer, and is reprogrammed only when that
 * deadline changes. An outer loop therefore needs nothing but the epoll descriptor.
 *
 * The set holds descriptors and not pointers, because a callback may free a watch whose event has
 * yet to be handled. */
#include "loop.h"

#include "list.h"
#include "time_units.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#define WAKE_EXPIRED 0 /* the timerfd has fired; reprogramming it also clears it */
#define LONG_PAST    1 /* a deadline that is always due */

struct loop {
    int epoll;
    struct loop_watch **watches; /* by descriptor, whether or not they are in the epoll set */
    struct epoll_event *events;  /* large enough for one wait to return every ready descriptor */
    size_t capacity;             /* of both arrays */
    int watch_count;             /* in the epoll set */
    int wake_descriptor;         /* a timerfd */
    uint64_t wake_deadline;      /* the timerfd's deadline, or WAKE_EXPIRED */
    struct timer_heap timers;
    uint32_t timer_count; /* initialized timers; each has a place reserved in the heap */
    struct loop_task *deferred, *finishing, *on_free;
    struct loop_task *batch; /* the tasks that run_tasks has yet to run */
    struct loop_task *on_yield, *yield_batch;
    uint64_t slice_end; /* TIMER_NEVER outside a turn, and while it yields */
    bool stopped, disowned;
    void *connections;
};

uint64_t loop_now(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * NANOSECONDS_PER_S + (uint64_t)now.tv_nsec;
}

int loop_milliseconds_until(uint64_t deadline)
{
    uint64_t now = loop_now();
    if (deadline == TIMER_NEVER)
        return -1;
    if (now >= deadline)
        return 0;
    uint64_t left = (deadline - now - 1) / NANOSECONDS_PER_MS + 1;
    return left < INT_MAX ? (int)left : INT_MAX;
}

/* Grows both arrays to cover `descriptor`. Returns false if memory runs out. */
static bool reserve(struct loop *loop, int descriptor)
{
    if (descriptor < 0 || (size_t)descriptor < loop->capacity)
        return true;
    size_t capacity = 2 * ((size_t)descriptor + 1);
    struct epoll_event *events = realloc(loop->events, capacity * sizeof *events);
    if (!events)
        return false;
    loop->events = events;
    struct loop_watch **watches = realloc(loop->watches, capacity * sizeof(struct loop_watch *));
    if (!watches)
        return false;
    loop->watches = watches;
    while (loop->capacity < capacity)
        watches[loop->capacity++] = NULL;
    return true;
}

static bool update_epoll(const struct loop *loop, int operation, int descriptor, int wanted)
{
    if (loop->disowned) /* the set is the parent's */
        return false;
    struct epoll_event event = {};
    event.data.fd = descriptor;
    event.events = (wanted & LOOP_READ ? EPOLLIN : 0u) | (wanted & LOOP_WRITE ? EPOLLOUT : 0u);
    return epoll_ctl(loop->epoll, operation, descriptor, &event) == 0;
}

struct loop *loop_new(void)
{
    struct loop *loop = calloc(1, sizeof *loop);
    if (!loop)
        return NULL;
    timer_heap_init(&loop->timers);
    loop->wake_deadline = loop->slice_end = TIMER_NEVER;
    loop->epoll = epoll_create1(EPOLL_CLOEXEC);
    loop->wake_descriptor = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    if (loop->epoll < 0 || loop->wake_descriptor < 0 || !reserve(loop, loop->wake_descriptor) ||
        !update_epoll(loop, EPOLL_CTL_ADD, loop->wake_descriptor, LOOP_READ)) {
        loop_free(loop);
        return NULL;
    }
    return loop;
}

/* Tasks move to a batch before they run, so that those queued meanwhile wait for the next time. The
 * move also reverses the list, which is newest first. */
static void move_tasks(struct loop_task **list, struct loop_task **batch)
{
    struct loop_task *task;
    while ((task = *list)) {
        LIST_REMOVE(task);
        LIST_ADD(*batch, task);
    }
}

void loop_yield(struct loop *loop)
{
    if (!loop->on_yield || loop_now() < loop->slice_end)
        return;
    loop->slice_end = TIMER_NEVER;
    move_tasks(&loop->on_yield, &loop->yield_batch);
    struct loop_task *task;
    while ((task = loop->yield_batch)) {
        loop_task_cancel(task);
        if (!loop->disowned)
            task->callback(task->context);
    }
    loop->slice_end = loop_now() + LOOP_SLICE_NS;
}

/* Runs the tasks in the order in which they were queued. */
static void run_tasks(struct loop *loop, struct loop_task **list)
{
    struct loop_task *task;
    move_tasks(list, &loop->batch);
    while ((task = loop->batch)) {
        loop_task_cancel(task);
        if (!loop->disowned || list == &loop->on_free)
            task->callback(task->context);
        loop_yield(loop);
    }
}

void loop_free(struct loop *loop)
{
    if (!loop)
        return;
    run_tasks(loop, &loop->on_free);
    if (loop->wake_descriptor >= 0)
        close(loop->wake_descriptor);
    if (loop->epoll >= 0)
        close(loop->epoll);
    free(loop->watches);
    free(loop->events);
    free(loop->connections);
    timer_heap_fini(&loop->timers);
    free(loop);
}

/* A child that was forked in a callback may never return from it, and until then nothing can be
 * freed. So the sockets are released here. Their numbers stay in use until their owners close them,
 * as copies of the epoll descriptor, on which all input and output fails. */
void loop_disown(struct loop *loop)
{
    loop->disowned = true;
    for (size_t descriptor = 0; descriptor < loop->capacity; descriptor++)
        if (loop->watches[descriptor])
            dup3(loop->epoll, (int)descriptor, O_CLOEXEC);
}

bool loop_is_disowned(const struct loop *loop)
{
    return loop->disowned;
}

void **loop_connections(struct loop *loop)
{
    return &loop->connections;
}

/* --- a turn --- */

static void set_wake(struct loop *loop, uint64_t deadline)
{
    if (deadline == loop->wake_deadline)
        return;
    loop->wake_deadline = deadline;
    struct itimerspec when = {}; /* zero disarms the timerfd */
    if (deadline != TIMER_NEVER) {
        uint64_t due = deadline > 0 ? deadline : 1;
        when.it_value.tv_sec = (time_t)(due / NANOSECONDS_PER_S);
        when.it_value.tv_nsec = (long)(due % NANOSECONDS_PER_S);
    }
    int status = timerfd_settime(loop->wake_descriptor, TFD_TIMER_ABSTIME, &when, NULL);
    assert(status == 0);
    (void)status;
}

static void arm_wake(struct loop *loop)
{
    set_wake(loop, timer_heap_next(&loop->timers));
}

/* Returns true if the only event left is our own timerfd, and that is disarmed. */
static bool has_nothing_to_wait_for(const struct loop *loop)
{
    return !loop->deferred && !loop->finishing && loop->wake_deadline == TIMER_NEVER &&
           loop->watch_count == 0;
}

static struct loop_watch *find_watch(const struct loop *loop, int descriptor)
{
    return (size_t)descriptor < loop->capacity ? loop->watches[descriptor] : NULL;
}

/* An error or a hangup is discovered by whichever operation the owner is waiting for. */
static int readiness_of(uint32_t events)
{
    if (events & (EPOLLERR | EPOLLHUP))
        return LOOP_READ | LOOP_WRITE;
    return (events & EPOLLIN ? LOOP_READ : 0) | (events & EPOLLOUT ? LOOP_WRITE : 0);
}

/* Marks the watches that are ready, and returns the number of events. SIGCONT interrupts the wait,
 * which must then be repeated so that no timer fires before the sockets have been read. */
static int poll_watches(struct loop *loop, bool wait)
{
    int count;
    do
        count = epoll_wait(loop->epoll, loop->events, loop->watch_count + 1, wait ? -1 : 0);
    while (count < 0 && errno == EINTR);
    for (int i = 0; i < count; i++) {
        struct loop_watch *watch = find_watch(loop, loop->events[i].data.fd);
        if (watch)
            watch->pending = readiness_of(loop->events[i].events);
        else if (loop->events[i].data.fd == loop->wake_descriptor)
            loop->wake_deadline = WAKE_EXPIRED;
    }
    return count;
}

/* A callback may close a descriptor and reuse its number. The new watch is not marked, so it does
 * not receive the event of the old one. */
static void run_watches(struct loop *loop, bool wait)
{
    int count = poll_watches(loop, wait);
    loop->slice_end = loop_now() + LOOP_SLICE_NS;
    for (int i = 0; i < count && !loop->disowned; i++) {
        struct loop_watch *watch = find_watch(loop, loop->events[i].data.fd);
        if (!watch)
            continue;
        watch->ready = watch->pending & watch->wanted;
        watch->pending = 0;
        if (watch->ready)
            watch->callback(watch->context);
        loop_yield(loop);
    }
}

/* Fires the timers that were armed before this call and are due. A timer that rearms itself for
 * "now" waits for the next turn, so it cannot starve the sockets. There is no yield between timers:
 * each datagram rearms the timer of its node, which could then be put off in every turn. */
static void fire_timers(struct loop *loop)
{
    uint64_t now = loop_now();
    uint64_t newest = loop->timers.next_order;
    struct timer *timer;
    while (!loop->disowned && (timer = timer_heap_expire(&loop->timers, now))) {
        if (timer->order >= newest) {
            timer_set(&loop->timers, timer, timer->deadline);
            return;
        }
        struct loop_timer *due =
            (struct loop_timer *)((char *)timer - offsetof(struct loop_timer, timer));
        due->callback(due->context);
    }
}

/* Runs one turn. Returns false if there is nothing left to wait for. */
static bool turn(struct loop *loop, bool wait)
{
    arm_wake(loop);
    bool idle = has_nothing_to_wait_for(loop);
    if (!idle)
        run_watches(loop, wait && !loop->deferred && !loop->finishing);
    run_tasks(loop, &loop->deferred);
    fire_timers(loop);
    run_tasks(loop, &loop->finishing);
    loop->slice_end = TIMER_NEVER;
    return !idle;
}

void loop_turn(struct loop *loop, bool wait)
{
    bool unfinished = loop->finishing != NULL;
    run_tasks(loop, &loop->finishing);
    turn(loop, wait && !unfinished);
}

void loop_run(struct loop *loop)
{
    loop->stopped = false;
    run_tasks(loop, &loop->finishing);
    while (!loop->stopped && turn(loop, true)) {
    }
}

void loop_stop(struct loop *loop)
{
    loop->stopped = true;
}

/* --- embedding in another event loop --- */

int loop_descriptor(const struct loop *loop)
{
    return loop->epoll;
}

/* Data that a turn left unread in a socket causes no new edge in an edge-triggered outer loop, so
 * the timerfd has to wake it. */
void loop_arm(struct loop *loop)
{
    struct pollfd rest = {.fd = loop->epoll, .events = POLLIN};
    arm_wake(loop);
    if (loop->deferred || loop->finishing || poll(&rest, 1, 0) > 0)
        set_wake(loop, LONG_PAST);
}

/* --- timers --- */

bool loop_timer_init(struct loop_timer *timer, struct loop *loop, loop_callback *callback,
                     void *context)
{
    *timer = (struct loop_timer){.callback = callback, .context = context};
    if (!timer_heap_reserve(&loop->timers, loop->timer_count + 1 - loop->timers.count))
        return false;
    loop->timer_count++;
    timer->loop = loop;
    return true;
}

void loop_timer_fini(struct loop_timer *timer)
{
    if (!timer->loop)
        return;
    loop_timer_cancel(timer);
    timer->loop->timer_count--;
    timer->loop = NULL;
}

void loop_timer_set(struct loop_timer *timer, uint64_t deadline)
{
    assert(timer->loop);
    if (deadline == TIMER_NEVER) {
        loop_timer_cancel(timer);
        return;
    }
    /* Past deadlines are moved up to now. Otherwise a timer that is always overdue would keep
     * overtaking the timers that have become due since. */
    uint64_t now = loop_now();
    bool placed = timer_set(&timer->loop->timers, &timer->timer, deadline > now ? deadline : now);
    assert(placed);
    (void)placed;
}

void loop_timer_cancel(struct loop_timer *timer)
{
    if (timer_armed(&timer->timer))
        timer_cancel(&timer->loop->timers, &timer->timer);
}

/* --- tasks --- */

void loop_task_init(struct loop_task *task, struct loop *loop, loop_callback *callback,
                    void *context)
{
    *task = (struct loop_task){.loop = loop, .callback = callback, .context = context};
}

void loop_task_cancel(struct loop_task *task)
{
    if (!task->link)
        return;
    LIST_REMOVE(task);
    task->next = NULL;
    task->link = NULL;
}

static void enqueue(struct loop_task **list, struct loop_task *task)
{
    assert(task->callback);
    if (!task->link)
        LIST_ADD(*list, task);
}

void loop_defer(struct loop_task *task)
{
    enqueue(&task->loop->deferred, task);
}

void loop_finish_turn(struct loop_task *task)
{
    enqueue(&task->loop->finishing, task);
}

void loop_on_yield(struct loop_task *task)
{
    enqueue(&task->loop->on_yield, task);
}

void loop_on_free(struct loop_task *task)
{
    enqueue(&task->loop->on_free, task);
}

/* --- descriptors --- */

bool loop_watch_init(struct loop_watch *watch, struct loop *loop, int descriptor,
                     loop_callback *callback, void *context)
{
    *watch =
        (struct loop_watch){.descriptor = descriptor, .callback = callback, .context = context};
    if (!reserve(loop, descriptor))
        return false;
    watch->loop = loop;
    if (descriptor >= 0)
        loop->watches[descriptor] = watch;
    return true;
}

static void remove_watch(struct loop_watch *watch)
{
    if (!watch->wanted)
        return;
    struct loop *loop = watch->loop;
    update_epoll(loop, EPOLL_CTL_DEL, watch->descriptor, 0);
    loop->watch_count--;
    watch->wanted = watch->pending = 0;
}

void loop_watch_fini(struct loop_watch *watch)
{
    remove_watch(watch);
    if (watch->loop && watch->descriptor >= 0)
        watch->loop->watches[watch->descriptor] = NULL;
    watch->loop = NULL;
}

bool loop_watch_set(struct loop_watch *watch, int wanted)
{
    assert((wanted & ~(LOOP_READ | LOOP_WRITE)) == 0);
    if (wanted == watch->wanted)
        return true;
    struct loop *loop = watch->loop;
    if (!loop)
        return false;
    int operation = watch->wanted ? EPOLL_CTL_MOD : EPOLL_CTL_ADD;
    if (!wanted || !update_epoll(loop, operation, watch->descriptor, wanted)) {
        remove_watch(watch);
        return !wanted;
    }
    loop->watch_count += operation == EPOLL_CTL_ADD;
    watch->wanted = wanted;
    return true;
}
