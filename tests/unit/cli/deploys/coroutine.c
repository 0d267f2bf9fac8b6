/* Switches stacks with getcontext and setcontext (see coroutine.h). AddressSanitizer warns about
 * swapcontext, and has to be told about each switch. */
#include "coroutine.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <ucontext.h>

enum { STACK_SIZE = 512 * 1024, GUARD_SIZE = 64 * 1024 };

/* These are NULL without the sanitizer. */
__attribute__((weak)) void __sanitizer_start_switch_fiber(void **saved, const void *bottom,
                                                          size_t size);
__attribute__((weak)) void __sanitizer_finish_switch_fiber(void *saved, const void **bottom,
                                                           size_t *size);
__attribute__((weak)) void __asan_unpoison_memory_region(const volatile void *start, size_t size);

struct stack {
    ucontext_t context;
    const void *bottom;
    size_t size;
};

struct coroutine {
    void (*function)(void); /* NULL once it has returned */
    struct stack own, caller;
    void *memory;
};

static struct coroutine *running;

static void arrive_from(struct stack *other, void *saved)
{
    if (__sanitizer_finish_switch_fiber)
        __sanitizer_finish_switch_fiber(saved, &other->bottom, &other->size);
}

static void switch_stacks(struct stack *from, struct stack *to)
{
    volatile bool is_back = false;
    void *saved = NULL;
    getcontext(&from->context);
    if (is_back) {
        arrive_from(to, saved);
        return;
    }
    is_back = true;
    if (__sanitizer_start_switch_fiber)
        __sanitizer_start_switch_fiber(running->function ? &saved : NULL, to->bottom, to->size);
    setcontext(&to->context);
}

static void run(void)
{
    arrive_from(&running->caller, NULL);
    running->function();
    running->function = NULL;
    coroutine_pause();
}

static void prepare_context(ucontext_t *context, void *memory)
{
    getcontext(context);
    context->uc_stack = (stack_t){.ss_sp = memory, .ss_size = STACK_SIZE};
    makecontext(context, run, 0);
}

struct coroutine *coroutine_new(void (*function)(void))
{
    struct coroutine *coroutine = malloc(sizeof *coroutine);
    void *memory =
        mmap(NULL, STACK_SIZE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    assert(coroutine && memory != MAP_FAILED);
    mprotect(memory, GUARD_SIZE, PROT_NONE);
    *coroutine = (struct coroutine){
        .function = function, .own = {.bottom = memory, .size = STACK_SIZE}, .memory = memory};
    prepare_context(&coroutine->own.context, memory);
    return coroutine;
}

bool coroutine_resume(struct coroutine *coroutine)
{
    assert(!running);
    running = coroutine;
    switch_stacks(&coroutine->caller, &coroutine->own);
    running = NULL;
    if (coroutine->function)
        return true;
    if (__asan_unpoison_memory_region) /* Its last frames have never returned. */
        __asan_unpoison_memory_region(coroutine->memory, STACK_SIZE);
    munmap(coroutine->memory, STACK_SIZE);
    free(coroutine);
    return false;
}

void coroutine_pause(void)
{
    switch_stacks(&running->own, &running->caller);
}
