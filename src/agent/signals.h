/* Delivers SIGINT, SIGTERM and SIGHUP to the event loop.
 *
 * They are read from a signalfd, which also reports the sender. The agent needs that to recognize
 * an event handler that asks it to stop. */
#ifndef AGENT_SIGNALS_H
#define AGENT_SIGNALS_H

#include "loop.h"

#include <sys/types.h>

/* Blocks the signals that must wait for the event loop. Call it first thing; calling it again is
 * harmless.
 *
 * SIGHUP is always blocked, so that an early reload does not kill the agent. SIGINT and SIGTERM are
 * blocked only in PID 1, where the kernel would discard them. In any other process they keep their
 * default action for now, so that Ctrl-C can interrupt a blocked read of the configuration. */
void signals_block_for_startup(void);

/* `sender` is 0 if the signal came from the terminal or from another PID namespace. */
typedef void signal_callback(void *context, int number, pid_t sender);

struct signal_watch {
    struct loop_watch watch;
    signal_callback *callback;
    void *context;
};

/* Blocks the three signals and delivers them to `callback`, including any that are pending. Also
 * ignores SIGPIPE, SIGUSR1 and SIGUSR2. Returns false if memory or descriptors run out. */
bool signal_watch_init(struct signal_watch *signals, struct loop *loop, signal_callback *callback,
                       void *context);

/* Accepts a zeroed watch. The signals stay blocked, so a late one cannot change the exit status. */
void signal_watch_fini(struct signal_watch *signals);

#endif
