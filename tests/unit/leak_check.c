/* Counts heap blocks and open file descriptors before and after each test, fixtures included.
 *
 * Libraries allocate a few things permanently on first use. A test that appears to leak is
 * therefore run again, and fails only if it leaks every time. */
#include "leak_check.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <malloc.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define DESCRIPTORS_MAX 1024
#define RUNS            3   /* a test fails if it still leaks in the last of these */
#define PAUSES_MAX      100 /* of one millisecond each, while waiting for other threads */

/* These sanitizers bring their own allocator. GCC and Clang announce them differently. */
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define SANITIZER_ALLOCATES 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define SANITIZER_ALLOCATES 1
#endif
#endif

/* Heap blocks and bytes currently allocated. */
static atomic_long live_blocks, live_bytes;
static thread_local alignas(16) bool uncounted; /* aligned for mold, as in system_error.c */

#ifdef SANITIZER_ALLOCATES

int __sanitizer_install_malloc_and_free_hooks(void (*after_malloc)(const volatile void *, size_t),
                                              void (*before_free)(const volatile void *));

static void count_allocation(const volatile void *block, size_t size)
{
    if (!block || uncounted)
        return;
    live_blocks++;
    live_bytes += (long)size;
}

static void count_release(const volatile void *block)
{
    if (!block)
        return;
    live_blocks--;
    live_bytes -= (long)malloc_usable_size((void *)(uintptr_t)block);
}

__attribute__((constructor)) static void count_blocks(void)
{
    __sanitizer_install_malloc_and_free_hooks(count_allocation, count_release);
}

#else

/* Without a sanitizer, replace malloc and forward to glibc's internal entry points. */
void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *block, size_t size);
void *__libc_memalign(size_t alignment, size_t size);
void __libc_free(void *block);

static void *counted(void *block)
{
    if (block && !uncounted) {
        live_blocks++;
        live_bytes += (long)malloc_usable_size(block);
    }
    return block;
}

void *malloc(size_t size)
{
    return counted(__libc_malloc(size));
}

void *calloc(size_t count, size_t size)
{
    return counted(__libc_calloc(count, size));
}

void *memalign(size_t alignment, size_t size);

void *memalign(size_t alignment, size_t size)
{
    return counted(__libc_memalign(alignment, size));
}

void *aligned_alloc(size_t alignment, size_t size)
{
    return memalign(alignment, size);
}

int posix_memalign(void **block, size_t alignment, size_t size)
{
    void *found = memalign(alignment, size);
    if (!found)
        return ENOMEM;
    *block = found;
    return 0;
}

void *realloc(void *block, size_t size)
{
    if (!block)
        return malloc(size);
    long before = (long)malloc_usable_size(block);
    void *moved = __libc_realloc(block, size);
    if (moved)
        live_bytes += (long)malloc_usable_size(moved) - before;
    if (size > 0)
        return moved;
    live_blocks--;
    live_bytes -= before;
    return moved;
}

void free(void *block)
{
    if (block) {
        live_blocks--;
        live_bytes -= (long)malloc_usable_size(block);
    }
    __libc_free(block);
}

#endif

/* glibc never frees a value that was once in the environment, so setenv is not counted. */
int __wrap_setenv(const char *name, const char *value, int overwrite);
int __real_setenv(const char *name, const char *value, int overwrite);

int __wrap_setenv(const char *name, const char *value, int overwrite)
{
    uncounted = true;
    int status = __real_setenv(name, value, overwrite);
    uncounted = false;
    return status;
}

struct resources {
    long blocks;
    bool descriptors[DESCRIPTORS_MAX];
};

struct guarded_test {
    const struct CMUnitTest *test;
    struct resources before;
    void *first_state;
    bool completed;
};

static struct guarded_test *guarded_tests;
static size_t next_test; /* cmocka runs all of them, in order */
static struct guarded_test *current;

long memory_in_use(void)
{
    return live_bytes;
}

static void count_resources(struct resources *resources)
{
    memset(resources, 0, sizeof(*resources));
    DIR *directory = opendir("/proc/self/fd");
    if (directory) {
        for (const struct dirent *entry; (entry = readdir(directory));) {
            long descriptor = strtol(entry->d_name, NULL, 10);
            if (entry->d_name[0] != '.' && descriptor != dirfd(directory) &&
                descriptor < DESCRIPTORS_MAX)
                resources->descriptors[descriptor] = true;
        }
        closedir(directory);
    }
    resources->blocks = live_blocks;
}

static int set_up(void **state)
{
    current = &guarded_tests[next_test++];
    /* TAP names a test only when it ends, and tools/run-tests must also name one that aborts. */
    if (getenv("CMOCKA_MESSAGE_OUTPUT"))
        print_error("# running %s\n", current->test->name);
    current->completed = false;
    current->first_state = *state;
    count_resources(&current->before);
    return current->test->setup_func ? current->test->setup_func(state) : 0;
}

static void run(void **state)
{
    current->test->test_func(state);
    current->completed = true;
}

static void (*deferred_cleanup)(void);

void leak_check_defer(void (*cleanup)(void))
{
    deferred_cleanup = cleanup;
}

static int end(void **state)
{
    int status = current->test->teardown_func ? current->test->teardown_func(state) : 0;
    if (deferred_cleanup)
        deferred_cleanup();
    deferred_cleanup = NULL;
    return status;
}

static bool holds_more(const struct resources *now, const struct resources *before)
{
    bool more = now->blocks > before->blocks;
    for (int i = 0; i < DESCRIPTORS_MAX; i++)
        more = more || (now->descriptors[i] && !before->descriptors[i]);
    return more;
}

/* Waits briefly before reporting a leak, because a detached thread may still be cleaning up. */
static bool has_leaked(struct resources *now)
{
    const struct timespec pause = {.tv_nsec = 1000000};
    count_resources(now);
    for (int i = 0; i < PAUSES_MAX && holds_more(now, &current->before); i++) {
        nanosleep(&pause, NULL);
        count_resources(now);
    }
    return holds_more(now, &current->before);
}

static void report(const struct resources *now)
{
    const char *name = current->test->name;
    if (now->blocks > current->before.blocks)
        print_error("%s leaves %ld blocks of memory\n", name, now->blocks - current->before.blocks);
    for (int i = 0; i < DESCRIPTORS_MAX; i++) {
        char link[64], target[PATH_MAX] = "";
        if (!now->descriptors[i] || current->before.descriptors[i])
            continue;
        snprintf(link, sizeof(link), "/proc/self/fd/%d", i);
        if (readlink(link, target, sizeof(target) - 1) >= 0)
            print_error("%s leaves descriptor %d open: %s\n", name, i, target);
    }
}

static int tear_down(void **state)
{
    struct resources now;
    int status = end(state);
    if (!current->completed) /* a failed or skipped test cannot have cleaned up */
        return status;
    for (int runs = 1; !status && has_leaked(&now); runs++) {
        if (runs == RUNS) {
            report(&now);
            return -1;
        }
        *state = current->first_state;
        count_resources(&current->before);
        if (current->test->setup_func && current->test->setup_func(state))
            return -1;
        current->test->test_func(state);
        status = end(state);
    }
    return status;
}

int leak_check_run_tests(const char *group_name, const struct CMUnitTest *tests, size_t count,
                         CMFixtureFunction group_setup, CMFixtureFunction group_teardown)
{
    struct CMUnitTest *wrapped = calloc(count, sizeof(*wrapped));
    guarded_tests = calloc(count, sizeof(*guarded_tests));
    if (!wrapped || !guarded_tests)
        abort();
    next_test = 0;
    for (size_t i = 0; i < count; i++) {
        guarded_tests[i].test = &tests[i];
        wrapped[i] = (struct CMUnitTest){.name = tests[i].name,
                                         .test_func = run,
                                         .setup_func = set_up,
                                         .teardown_func = tear_down,
                                         .initial_state = tests[i].initial_state};
    }
    int status = _cmocka_run_group_tests(group_name, wrapped, count, group_setup, group_teardown);
    free(wrapped);
    free(guarded_tests);
    return status;
}
