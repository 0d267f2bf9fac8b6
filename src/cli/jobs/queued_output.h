/* Standard output and standard error for a command that must never block on them.
 *
 * A watch that waited for a log collector would keep its claim without supervising its job. The
 * descriptors are shared with the job, so they cannot be made non-blocking. Threads write to them
 * instead, and lines wait in a queue for as long as the reader is behind. */
#ifndef CLI_QUEUED_OUTPUT_H
#define CLI_QUEUED_OUTPUT_H

#include "span.h"

enum { QUEUED_OUTPUT_SIZE_MAX = 1024 * 1024 }; /* bytes per queue; further lines are dropped */

/* Starts the threads, and sends the messages of `advise` through the queue. Call it once, in the
 * process that prints. If no thread can be created, writes block as usual. */
void queued_output_start(void);

/* Queues a line for standard output. Unless the reader is already behind, it waits briefly for the
 * write, so that the line precedes the output of a command that is started next. */
void queued_output_print(struct span line);

/* Returns the errno with which a line for standard output was lost, or 0 if none was. */
int queued_output_error(void);

/* Waits briefly, and returns whether nothing is left to write. */
bool queued_output_flush(void);

#endif
