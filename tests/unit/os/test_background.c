#include "background.h"
#include "loop_fixture.h"

#include <pthread.h>
#include <semaphore.h>
#include <unistd.h>

struct job {
    pthread_t thread;
    unsigned worked, done;
};

static void work(void *context)
{
    struct job *job = context;
    usleep(20000);
    job->thread = pthread_self();
    job->worked++;
}

static void on_done(void *context)
{
    struct job *job = context;
    assert_int_equal(job->worked, 1);
    job->done++;
}

static struct background *start(struct loop *loop, background_work *what, loop_callback *done,
                                void *context)
{
    struct background *background = background_new(loop, what, done, context);
    assert_non_null(background);
    background_run(background);
    return background;
}

/* The C library takes it out of the stack of each thread. */
static _Thread_local volatile uint8_t of_the_program[120 * 1024];

static void work_with_much_memory(void *context)
{
    volatile uint8_t paths[64 * 1024];
    for (size_t i = 0; i < sizeof paths; i += 4096)
        paths[i] = 1;
    for (size_t i = 0; i < sizeof of_the_program; i += 4096)
        of_the_program[i] = paths[i % sizeof paths];
    *(unsigned *)context = 1;
}

TEST(memory_of_each_thread_leaves_room_for_the_work)
{
    struct loop *loop = loop_new();
    unsigned worked = 0;
    struct background *background = start(loop, work_with_much_memory, nothing, &worked);
    assert_true(background_wait(background, loop_now() + LOOP_TIMEOUT_NS));
    assert_int_equal(worked, 1);
    assert_true(background_free(background, NULL));
    loop_free(loop);
}

TEST(the_end_of_work_comes_back_through_the_loop)
{
    struct loop *loop = loop_new();
    struct job job = {0};
    struct background *background = start(loop, work, on_done, &job);
    assert_int_equal(job.done, 0);
    assert_true(loop_until(loop, &job.done, 1));
    assert_false(pthread_equal(job.thread, pthread_self()));
    assert_true(background_free(background, NULL));
    loop_free(loop);
}

TEST(work_that_was_waited_for_calls_nobody_back_and_can_be_repeated)
{
    struct loop *loop = loop_new();
    struct job job = {0};
    struct background *background = start(loop, work, on_done, &job);
    assert_true(background_wait(background, loop_now() + LOOP_TIMEOUT_NS));
    assert_int_equal(job.worked, 1);
    background_run(background);
    assert_true(background_wait(background, loop_now() + LOOP_TIMEOUT_NS));
    assert_int_equal(job.worked, 2);
    loop_turn(loop, false);
    assert_int_equal(job.done, 0);
    assert_true(background_free(background, NULL));
    loop_free(loop);
}

struct stuck_job {
    sem_t go_on, cleaned_up;
};

static void wait_to_go_on(void *context)
{
    sem_wait(&((struct stuck_job *)context)->go_on);
}

static void clean_up(void *context)
{
    sem_post(&((struct stuck_job *)context)->cleaned_up);
}

TEST(who_waits_in_vain_goes_away_and_the_thread_cleans_up)
{
    struct loop *loop = loop_new();
    struct stuck_job job;
    sem_init(&job.go_on, 0, 0);
    sem_init(&job.cleaned_up, 0, 0);
    struct background *background = start(loop, wait_to_go_on, NULL, &job);
    assert_false(background_wait(background, loop_now() + 1000000));
    assert_false(background_free(background, clean_up));
    loop_free(loop);
    sem_post(&job.go_on);
    assert_int_equal(sem_wait(&job.cleaned_up), 0);
}
