/* The event loop. libevent only polls the descriptors, one round at a time; this file adds timers
 * and tasks. We need to control the order: after a stall, a probe's timeout and its ack can be
 * ready together, and the ack must be handled first.
 *
 * A timerfd wakes libevent for the next timer, and is reprogrammed only when that deadline changes.
 * libevent's precise timers would cost a system call on every wait, and its coarse ones can be
 * milliseconds late.
 *
 * libevent does not expose its epoll descriptor. A loop that is embedded in another therefore keeps
 * a second epoll set of the same descriptors, which only the outer loop waits on. */
#include "loop.h"

#include "list.h"
#include "time_units.h"

#include <assert.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#include <event2/event.h>

#define WAKE_EXPIRED 0 /* the timerfd has fired; reprogramming it also clears it */
#define LONG_PAST    1 /* a deadline that is always due */

struct loop {
    struct event_base *base;
    struct event *wake;     /* watches wake_descriptor for the life of the loop */
    int wake_descriptor;    /* a timerfd */
    uint64_t wake_deadline; /* the timerfd's deadline, or WAKE_EXPIRED */
    struct timer_heap timers;
    uint32_t timer_count; /* initialized timers; each has a place reserved in the heap */
    struct loop_task *deferred, *finishing, *on_free;
    struct loop_task *batch; /* the tasks that run_tasks has yet to run */
    bool stopped;
    int outer_epoll; /* see loop_descriptor; -1 if the loop is not embedded */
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

static void on_wake(evutil_socket_t descriptor, short events, void *context)
{
    (void)descriptor;
    (void)events;
    ((struct loop *)context)->wake_deadline = WAKE_EXPIRED;
}

static struct event_base *base_new(void)
{
    struct event_config *config = event_config_new();
    if (!config)
        return NULL;
    struct event_base *base = NULL;
    if (event_config_set_flag(config, EVENT_BASE_FLAG_NOLOCK | EVENT_BASE_FLAG_NO_CACHE_TIME) == 0)
        base = event_base_new_with_config(config);
    event_config_free(config);
    return base;
}

struct loop *loop_new(void)
{
    struct loop *loop = calloc(1, sizeof *loop);
    if (!loop)
        return NULL;
    timer_heap_init(&loop->timers);
    loop->wake_deadline = TIMER_NEVER;
    loop->outer_epoll = -1;
    loop->wake_descriptor = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    loop->base = base_new();
    if (loop->base && loop->wake_descriptor >= 0)
        loop->wake =
            event_new(loop->base, loop->wake_descriptor, EV_READ | EV_PERSIST, on_wake, loop);
    if (!loop->wake || event_add(loop->wake, NULL) != 0) {
        loop_free(loop);
        return NULL;
    }
    return loop;
}

/* Runs the tasks in the order in which they were queued. They first move to `loop->batch`, so that
 * tasks queued meanwhile wait for the next turn. The move also reverses the list, which is newest
 * first. */
static void run_tasks(struct loop *loop, struct loop_task **list)
{
    struct loop_task *task;
    while ((task = *list)) {
        LIST_REMOVE(task);
        LIST_ADD(loop->batch, task);
    }
    while ((task = loop->batch)) {
        loop_task_cancel(task);
        task->callback(task->context);
    }
}

void loop_free(struct loop *loop)
{
    if (!loop)
        return;
    run_tasks(loop, &loop->on_free);
    if (loop->wake)
        event_free(loop->wake);
    if (loop->base)
        event_base_free(loop->base);
    if (loop->wake_descriptor >= 0)
        close(loop->wake_descriptor);
    if (loop->outer_epoll >= 0)
        close(loop->outer_epoll);
    free(loop->connections);
    timer_heap_fini(&loop->timers);
    free(loop);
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
    struct itimerspec when = {0}; /* zero disarms the timerfd */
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
           event_base_get_num_events(loop->base,
                                     EVENT_BASE_COUNT_ADDED | EVENT_BASE_COUNT_VIRTUAL) <= 1;
}

/* Fires the timers that were armed before this call and are due. A timer that rearms itself for
 * "now" waits for the next turn, so it cannot starve the sockets. */
static void fire_timers(struct loop *loop)
{
    uint64_t now = loop_now();
    uint64_t newest = loop->timers.next_order;
    struct timer *timer;
    while ((timer = timer_heap_expire(&loop->timers, now))) {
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
    int flags = EVLOOP_ONCE;
    if (!wait || loop->deferred || loop->finishing)
        flags |= EVLOOP_NONBLOCK;
    bool idle = has_nothing_to_wait_for(loop);
    if (!idle)
        event_base_loop(loop->base, flags);
    run_tasks(loop, &loop->deferred);
    fire_timers(loop);
    run_tasks(loop, &loop->finishing);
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

static bool update_outer_epoll(struct loop *loop, int descriptor, int wanted, bool is_new)
{
    struct epoll_event event = {.data.fd = descriptor};
    event.events = (wanted & LOOP_READ ? EPOLLIN : 0u) | (wanted & LOOP_WRITE ? EPOLLOUT : 0u);
    int operation = !wanted ? EPOLL_CTL_DEL : is_new ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;
    return loop->outer_epoll < 0 ||
           epoll_ctl(loop->outer_epoll, operation, descriptor, &event) == 0;
}

int loop_descriptor(struct loop *loop)
{
    if (loop->outer_epoll >= 0)
        return loop->outer_epoll;
    loop->outer_epoll = epoll_create1(EPOLL_CLOEXEC);
    if (loop->outer_epoll >= 0 &&
        !update_outer_epoll(loop, loop->wake_descriptor, LOOP_READ, true)) {
        close(loop->outer_epoll);
        loop->outer_epoll = -1;
    }
    return loop->outer_epoll;
}

/* Data that a turn left unread in a socket causes no new edge in an edge-triggered outer loop, so
 * the timerfd has to wake it. */
void loop_arm(struct loop *loop)
{
    struct pollfd rest = {.fd = loop->outer_epoll, .events = POLLIN};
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

void loop_on_free(struct loop_task *task)
{
    enqueue(&task->loop->on_free, task);
}

/* --- descriptors --- */

static void on_ready(evutil_socket_t descriptor, short events, void *context)
{
    struct loop_watch *watch = context;
    (void)descriptor;
    watch->ready =
        watch->wanted & ((events & EV_READ ? LOOP_READ : 0) | (events & EV_WRITE ? LOOP_WRITE : 0));
    watch->callback(watch->context);
}

bool loop_watch_init(struct loop_watch *watch, struct loop *loop, int descriptor,
                     loop_callback *callback, void *context)
{
    *watch = (struct loop_watch){
        .loop = loop, .descriptor = descriptor, .callback = callback, .context = context};
    watch->event = event_new(loop->base, descriptor, EV_READ | EV_PERSIST, on_ready, watch);
    return watch->event != NULL;
}

void loop_watch_fini(struct loop_watch *watch)
{
    if (watch->event && watch->wanted)
        update_outer_epoll(watch->loop, watch->descriptor, 0, false);
    if (watch->event)
        event_free(watch->event);
    watch->event = NULL;
}

bool loop_watch_set(struct loop_watch *watch, int wanted)
{
    assert((wanted & ~(LOOP_READ | LOOP_WRITE)) == 0);
    if (wanted == watch->wanted)
        return true;
    bool is_new = watch->wanted == 0;
    if (!is_new)
        event_del(watch->event);
    watch->wanted = 0;
    bool nested = update_outer_epoll(watch->loop, watch->descriptor, wanted, is_new);
    if (!wanted)
        return true;
    short events = (short)(EV_PERSIST | (wanted & LOOP_READ ? EV_READ : 0) |
                           (wanted & LOOP_WRITE ? EV_WRITE : 0));
    if (!nested ||
        event_assign(watch->event, watch->loop->base, watch->descriptor, events, on_ready, watch) !=
            0 ||
        event_add(watch->event, NULL) != 0) {
        update_outer_epoll(watch->loop, watch->descriptor, 0, false);
        return false;
    }
    watch->wanted = wanted;
    return true;
}
