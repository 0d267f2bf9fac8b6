/* The timers of one state machine, in a min-heap ordered by deadline.
 *
 * A timer is embedded in the object that it belongs to, and the heap holds only pointers. A zeroed
 * timer is not armed. Times are nanoseconds on a monotonic clock that the driver supplies. Timers
 * with equal deadlines fire in the order in which they were set, which keeps simulations
 * deterministic. */
#ifndef BASE_TIMER_HEAP_H
#define BASE_TIMER_HEAP_H

#include <stdint.h>

#define TIMER_NEVER UINT64_MAX

struct timer {
    uint64_t deadline;
    uint64_t order;    /* sequence number from timer_set, to break ties */
    uint32_t position; /* 1-based index in the heap; 0 if not armed */
    uint32_t kind;     /* set by the owner, to identify the action and the containing struct */
};

struct timer_heap {
    struct timer **timers; /* owned array of borrowed timers */
    uint32_t count;
    uint32_t capacity;
    uint64_t next_order;
};

void timer_heap_init(struct timer_heap *heap);
void timer_heap_fini(struct timer_heap *heap);

/* Reserves capacity for `more` timers in addition to those that are armed. Returns false if memory
 * runs out. Reserve before a change that arms a new timer, so that the change cannot fail
 * halfway. */
bool timer_heap_reserve(struct timer_heap *heap, uint32_t more);

/* Arms the timer, or changes its deadline. Returns false if memory runs out, which cannot happen
 * after a reserve or if the timer is already armed. */
bool timer_set(struct timer_heap *heap, struct timer *timer, uint64_t deadline);
/* Disarms the timer. Does nothing if it is not armed. */
void timer_cancel(struct timer_heap *heap, struct timer *timer);
/* Disarms all timers. */
void timer_heap_clear(struct timer_heap *heap);

static inline bool timer_armed(const struct timer *timer)
{
    return timer->position != 0;
}

/* Returns the earliest deadline, or TIMER_NEVER if no timer is armed. */
uint64_t timer_heap_next(const struct timer_heap *heap);

/* Disarms and returns the earliest timer that is due at `now`, or NULL if none is due. */
struct timer *timer_heap_expire(struct timer_heap *heap, uint64_t now);

#endif
