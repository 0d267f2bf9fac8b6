/* The context that the SWIM layer and the Serf layer of one member share.
 *
 * Both layers run on one clock, draw from one random source, keep their timers in one heap and
 * their effects in one queue, and store members in one table. That is what makes a run
 * deterministic and keeps a member's record at 32 bytes. The Serf layer owns the context and lends
 * it to the SWIM layer, whose own state is private (swim.h). */
#ifndef SWIM_CORE_H
#define SWIM_CORE_H

#include "member_table.h"
#include "outbox.h"
#include "swim_config.h"
#include "timer_heap.h"

/* Timer kinds below this value belong to the SWIM layer and go to swim_fire. The Serf layer numbers
 * its own kinds from here. */
enum { TIMER_SERF = 32 };

/* Classes of log lines that a peer can trigger. Each class is rate limited separately, so that a
 * flood of one kind does not hide the others. */
enum limited_log {
    LIMITED_PACKET,
    LIMITED_MESSAGE,
    LIMITED_MEMBER,
    LIMITED_CONFLICT,
    LIMITED_STREAM,
    LIMITED_LIMIT,
    LIMITED_QUEUE,
    LIMITED_USER_MESSAGE,
    LIMITED_REACHABILITY,
    LIMITED_KINDS,
};

struct log_limiter {
    uint64_t window_start;
    uint32_t logged, suppressed; /* lines in this window */
};

struct core {
    uint64_t now;   /* monotonic nanoseconds; only the owner of the context advances it */
    uint64_t epoch; /* the value of `now` at core_init */
    uint64_t wall_clock_offset; /* the wall clock minus `now`; wraps around */
    struct timer_heap timers;
    struct random random;
    struct outbox outbox;
    struct intern_pool *pool; /* borrowed; may be shared by all members in a process */
    struct member_table table;
    uint32_t self;            /* the local member's slot in the table; set by swim_new */
    enum log_level log_level; /* lines below this level are not even formatted */
    struct log_limiter log_limiters[LIMITED_KINDS];
};

/* Initializes the context in place; it must not move afterwards. `seed` has RANDOM_SEED_SIZE bytes.
 * Returns false if memory runs out, and then core_fini must not be called. */
bool core_init(struct core *core, const struct swim_config *config, struct intern_pool *pool,
               const uint8_t *seed, uint64_t now);

/* Releases the context. Both layers must have been freed first. */
void core_fini(struct core *core);

/* Says that the wall clock now shows `time`, in Unix nanoseconds. Until then it equals `now`. */
static inline void core_set_wall_clock(struct core *core, uint64_t time)
{
    core->wall_clock_offset = time - core->now;
}

/* Converts a time of the core's clock to Unix nanoseconds. The wall clock may step at any moment,
 * so no timeout may depend on it. */
static inline uint64_t core_wall_clock(const struct core *core, uint64_t time)
{
    return time + core->wall_clock_offset;
}

/* Returns the number of members that are alive or suspect, not counting the local one. */
uint32_t core_other_live_count(const struct core *core);

/* Stores up to `wanted` random alive members in `picked`, and returns how many. It never picks the
 * local member, a suspect, or `except`, which may be MEMBER_NONE. */
uint32_t core_pick_alive(struct core *core, uint32_t wanted, uint32_t *picked, uint32_t except);

/* Returns another member that is alive at this address and port, or MEMBER_NONE. Takes time linear
 * in the number of members. */
uint32_t core_alive_member_at(const struct core *core, const struct endpoint *address);

/* Returns the nanoseconds since the member last changed state, with a resolution of about 67 ms. */
uint64_t core_member_age(const struct core *core, uint32_t member);

/* Records that the member last changed state `age` nanoseconds ago. */
void core_set_member_age(struct core *core, uint32_t member, uint64_t age);

/* Counts one log line against the rate limit of its class, and returns false if the line must be
 * dropped. The first line that passes again is preceded by a count of the dropped ones. */
bool core_log_allowed(struct core *core, enum limited_log kind, enum log_level level);

/* Logs a printf-style line. The arguments are not evaluated if the level is disabled. */
#define core_log(core, level, ...)                                                                 \
    do {                                                                                           \
        if ((level) >= (core)->log_level)                                                          \
            outbox_log(&(core)->outbox, (level), __VA_ARGS__);                                     \
    } while (0)

/* Like core_log, but rate limited. Use it for every line that a peer can trigger. */
#define core_log_limited(core, kind, level, ...)                                                   \
    do {                                                                                           \
        if ((level) >= (core)->log_level && core_log_allowed(core, kind, level))                   \
            outbox_log(&(core)->outbox, (level), __VA_ARGS__);                                     \
    } while (0)

#endif
