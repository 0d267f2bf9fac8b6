/* Rate limiting for log lines that an RPC client can trigger at will. The first line is logged
 * immediately. After that, one line per second is logged: the most recent, with the number of lines
 * suppressed. */
#ifndef AGENT_RPC_LOG_LIMITER_H
#define AGENT_RPC_LOG_LIMITER_H

#include "log.h"
#include "loop.h"
#include "time_units.h"

enum { RPC_LIMITED_LOG_SIZE_MAX = 1024 };

#define RPC_LIMITED_LOG_PERIOD_NS NANOSECONDS_PER_S

struct rpc_log_limiter {
    struct agent_log *log;
    struct loop_timer timer; /* armed for one period after each logged line */
    struct buffer text;      /* the most recent suppressed line */
    enum log_level level;
    uint64_t suppressed;
    bool *logging; /* set while a line is being logged */
};

/* Returns false if memory runs out. `*logging` is true while a line is being logged. The server
 * uses it to avoid warning about a monitor that is too slow for that very line, which would never
 * end. */
bool rpc_log_limiter_init(struct rpc_log_limiter *limiter, struct loop *loop, struct agent_log *log,
                          bool *logging);
/* Also accepts a zeroed limiter that was never initialized. */
void rpc_log_limiter_fini(struct rpc_log_limiter *limiter);

void rpc_log_limited(struct rpc_log_limiter *limiter, enum log_level level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
