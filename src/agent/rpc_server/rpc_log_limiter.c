/* The count of suppressed lines is reported from a timer, because no further line may follow the
 * end of a flood. */
#include "rpc_log_limiter.h"

#include "log_text.h"
#include "plural.h"

#include <inttypes.h>

static void log_line(struct rpc_log_limiter *limiter, enum log_level level, struct span text)
{
    bool before = *limiter->logging;
    *limiter->logging = true;
    agent_log_write(limiter->log, level, text);
    *limiter->logging = before;
    loop_timer_set(&limiter->timer, loop_now() + RPC_LIMITED_LOG_PERIOD_NS);
}

static void timer_due(void *context)
{
    struct rpc_log_limiter *limiter = context;
    if (limiter->suppressed == 0)
        return;
    if (limiter->suppressed > 1)
        buffer_printf(&limiter->text, " (and %" PRIu64 " more such %s since the last one)",
                      limiter->suppressed - 1, plural(limiter->suppressed - 1, "line", "lines"));
    limiter->suppressed = 0;
    log_line(limiter, limiter->level, buffer_span(&limiter->text));
}

bool rpc_log_limiter_init(struct rpc_log_limiter *limiter, struct loop *loop, struct agent_log *log,
                          bool *logging)
{
    *limiter = (struct rpc_log_limiter){.log = log, .logging = logging};
    buffer_init(&limiter->text, RPC_LIMITED_LOG_SIZE_MAX + 128);
    return loop_timer_init(&limiter->timer, loop, timer_due, limiter);
}

void rpc_log_limiter_fini(struct rpc_log_limiter *limiter)
{
    loop_timer_fini(&limiter->timer);
    buffer_fini(&limiter->text);
}

void rpc_log_limited(struct rpc_log_limiter *limiter, enum log_level level, const char *format, ...)
{
    char text[RPC_LIMITED_LOG_SIZE_MAX];
    va_list arguments;
    va_start(arguments, format);
    struct span line = span_make(text, log_text_format(text, sizeof text, format, arguments));
    va_end(arguments);
    if (!timer_armed(&limiter->timer.timer)) {
        log_line(limiter, level, line);
        return;
    }
    limiter->suppressed++;
    limiter->level = level;
    buffer_reset(&limiter->text);
    buffer_append_span(&limiter->text, line);
}
