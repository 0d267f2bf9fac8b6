/* A function that runs on a stack of its own, and can pause. It lets a simulation interleave code
 * that blocks, in an order that depends only on the seed. */
#ifndef TESTS_COROUTINE_H
#define TESTS_COROUTINE_H

struct coroutine;

/* The function starts with the first coroutine_resume. */
struct coroutine *coroutine_new(void (*function)(void));

/* Runs the function until it pauses. If it returns instead, frees the coroutine and returns false. */
bool coroutine_resume(struct coroutine *coroutine);

/* Returns to the caller of coroutine_resume. */
void coroutine_pause(void);

#endif
