/* A worker thread that is woken by a semaphore and reports back through an eventfd.
 *
 * A disk can hang forever, so the owner must be able to leave without joining the thread. An atomic
 * state decides which side cleans up. */
#include "background.h"

#include <assert.h>
#include <poll.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum state { IDLE, WORKING, ABANDONED };

struct background {
    pthread_t thread;
    atomic_int state;
    sem_t wake;     /* posted for each job; a post in state IDLE stops the thread */
    int descriptor; /* an eventfd that is readable when a job has completed */
    struct loop_watch watch;
    background_work *work;
    loop_callback *done;
    background_work *abandoned; /* set before the state becomes ABANDONED */
    void *context;
};

bool thread_start(pthread_t *thread, void *(*function)(void *), void *context)
{
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    bool started = pthread_create(thread, NULL, function, context) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return started;
}

static void release(struct background *background)
{
    if (background->descriptor >= 0)
        close(background->descriptor);
    sem_destroy(&background->wake);
    free(background);
}

static void *run_worker(void *argument)
{
    struct background *background = argument;
    for (;;) {
        if (sem_wait(&background->wake) != 0)
            continue;
        if (background->state == IDLE)
            return NULL;
        background->work(background->context);
        if (atomic_exchange(&background->state, IDLE) == ABANDONED)
            break;
        eventfd_write(background->descriptor, 1);
    }
    background->abandoned(background->context);
    release(background);
    return NULL;
}

/* Returns true once for each completed job. */
static bool take_completion(const struct background *background)
{
    eventfd_t count;
    return eventfd_read(background->descriptor, &count) == 0;
}

static void on_ready(void *context)
{
    struct background *background = context;
    if (take_completion(background))
        background->done(background->context);
}

struct background *background_new(struct loop *loop, background_work *work, loop_callback *done,
                                  void *context)
{
    struct background *background = malloc(sizeof *background);
    if (!background)
        return NULL;
    *background = (struct background){.work = work, .done = done, .context = context};
    sem_init(&background->wake, 0, 0);
    background->descriptor = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (background->descriptor >= 0 &&
        loop_watch_init(&background->watch, loop, background->descriptor, on_ready, background) &&
        loop_watch_set(&background->watch, LOOP_READ) &&
        thread_start(&background->thread, run_worker, background))
        return background;
    loop_watch_fini(&background->watch);
    release(background);
    return NULL;
}

void background_run(struct background *background)
{
    assert(background->state == IDLE);
    background->state = WORKING;
    sem_post(&background->wake);
}

bool background_wait(struct background *background, uint64_t deadline)
{
    struct pollfd ready = {.fd = background->descriptor, .events = POLLIN};
    while (poll(&ready, 1, loop_milliseconds_until(deadline)) <= 0 && loop_now() < deadline)
        ;
    return take_completion(background);
}

/* The thread exists only in the parent. A job may have left `context` half changed at the fork. */
static bool free_inherited(struct background *background)
{
    bool is_idle = background->state == IDLE;
    loop_watch_fini(&background->watch);
    release(background);
    return is_idle;
}

bool background_free(struct background *background, background_work *abandoned)
{
    if (!background)
        return true;
    if (loop_is_disowned(background->watch.loop))
        return free_inherited(background);
    pthread_t thread = background->thread;
    int working = WORKING;
    loop_watch_fini(&background->watch);
    background->abandoned = abandoned;
    if (atomic_compare_exchange_strong(&background->state, &working, ABANDONED)) {
        pthread_detach(thread);
        return false;
    }
    sem_post(&background->wake);
    pthread_join(thread, NULL);
    release(background);
    return true;
}
