/* A fake monotonic clock that a test can advance or freeze. Link the test with `later_clock`
 * (meson.build), which wraps clock_gettime and timerfd_settime. */
#ifndef UNIT_LATER_CLOCK_H
#define UNIT_LATER_CLOCK_H

#include <stdint.h>
#include <sys/timerfd.h>
#include <time.h>

static time_t clock_offset_s;
static uint64_t clock_stands_at; /* nanoseconds; 0 while the clock runs */

int __real_clock_gettime(clockid_t clock, struct timespec *now);
int __wrap_clock_gettime(clockid_t clock, struct timespec *now);

int __wrap_clock_gettime(clockid_t clock, struct timespec *now)
{
    const uint64_t second = 1000000000;
    if (clock == CLOCK_MONOTONIC && clock_stands_at > 0) {
        *now =
            (struct timespec){(time_t)(clock_stands_at / second), (long)(clock_stands_at % second)};
        return 0;
    }
    int result = __real_clock_gettime(clock, now);
    now->tv_sec += clock_offset_s;
    return result;
}

int __real_timerfd_settime(int descriptor, int flags, const struct itimerspec *when,
                           struct itimerspec *before);
int __wrap_timerfd_settime(int descriptor, int flags, const struct itimerspec *when,
                           struct itimerspec *before);

/* The test can move the clock at any moment, so a waiting event loop polls it every millisecond. */
int __wrap_timerfd_settime(int descriptor, int flags, const struct itimerspec *when,
                           struct itimerspec *before)
{
    struct itimerspec soon = {};
    if (when->it_value.tv_sec > 0 || when->it_value.tv_nsec > 0)
        soon.it_value.tv_nsec = 1000000;
    return __real_timerfd_settime(descriptor, flags & ~TFD_TIMER_ABSTIME, &soon, before);
}

/* Freezes the clock. Advance it with `clock_stands_at += N`. */
static inline void clock_stop(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    clock_stands_at = (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

/* Lets the clock run again. It never goes backwards, so it stays ahead of real time. */
static inline void clock_go_on(void)
{
    struct timespec now;
    uint64_t stood_at = clock_stands_at;
    clock_stands_at = 0;
    clock_gettime(CLOCK_MONOTONIC, &now);
    if (stood_at / 1000000000 >= (uint64_t)now.tv_sec)
        clock_offset_s += (time_t)(stood_at / 1000000000) - now.tv_sec + 1;
}

#endif
