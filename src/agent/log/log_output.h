/* Non-blocking writes to standard output.
 *
 * An agent that blocks on its log stops answering probes, and the cluster declares it failed. But
 * standard output is shared with other processes, so O_NONBLOCK cannot be set on it. Instead:
 * - a pipe is written in pieces of PIPE_BUF bytes, which never block once poll(2) reports it
 *   writable;
 * - a socket is written with MSG_DONTWAIT;
 * - a file or terminal, which can block without warning, is written by a thread that is fed through
 *   a pipe. */
#ifndef LOG_LOG_OUTPUT_H
#define LOG_LOG_OUTPUT_H

#include "buffer.h"

struct log_output {
    int descriptor; /* the borrowed output, or the pipe to the writer thread */
    bool is_socket, has_writer;
    struct buffer partial; /* the unwritten remainder of a partially written line */
    int error;             /* errno of the last failed write, or 0; the owner clears it */
};

/* Prepares to write to `descriptor`. `partial_max` limits the size of `partial`. */
void log_output_init(struct log_output *output, int descriptor, size_t partial_max);
void log_output_fini(struct log_output *output);

/* Writes as much as possible, waiting at most `wait_ms` for each piece, and returns the number of
 * bytes written. A closed descriptor discards everything. Other errors, such as a full disk, are
 * treated as temporary. If the reader is gone, the process exits on SIGPIPE. */
size_t log_output_write(struct log_output *output, struct span bytes, int wait_ms);

/* Tries to write the remainder of a partial line, without blocking. Nothing else may be written
 * until this returns true. */
bool log_output_finish(struct log_output *output);

#endif
