/* Writes to standard output without blocking the event loop; log_output.h explains how. */
#include "log_output.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "background.h"

enum { WRITER_PIPE_SIZE = 1024 * 1024, RETRY_MS = 100, HUNG_DISK_S = 10, FULL_DISK_S = 2 };

/* The writer thread. Its state is static because a process has one standard output, and because a
 * hung disk can keep the thread alive until the process exits. */
static struct {
    pthread_t thread;
    int from, to;     /* the read end of the pipe, and the real output */
    atomic_int error; /* errno while writes fail, as on a full disk; otherwise 0 */
} writer;

static void *copy_to_output(void *context)
{
    char bytes[PIPE_BUF];
    for (ssize_t size; (size = read(writer.from, bytes, sizeof bytes)) != 0;)
        for (ssize_t written = 0; written < size;) {
            ssize_t n = write(writer.to, bytes + written, (size_t)(size - written));
            writer.error = n < 0 ? errno : 0;
            written += n > 0 ? n : 0;
            if (n < 0)
                poll(NULL, 0, RETRY_MS);
        }
    return context;
}

static void start_writer(struct log_output *output)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0)
        return;
    fcntl(ends[1], F_SETPIPE_SZ, WRITER_PIPE_SIZE);
    writer.from = ends[0];
    writer.to = output->descriptor;
    output->has_writer = thread_start(&writer.thread, copy_to_output, NULL);
    if (output->has_writer) {
        output->descriptor = ends[1];
        return;
    }
    close(ends[0]);
    close(ends[1]);
}

void log_output_init(struct log_output *output, int descriptor, size_t partial_max)
{
    struct stat status = {};
    fstat(descriptor, &status);
    *output = (struct log_output){.descriptor = descriptor, .is_socket = S_ISSOCK(status.st_mode)};
    buffer_init(&output->partial, partial_max);
    if (S_ISREG(status.st_mode) || isatty(descriptor))
        start_writer(output);
}

void log_output_fini(struct log_output *output)
{
    struct timespec until = {.tv_sec = time(NULL) + (writer.error ? FULL_DISK_S : HUNG_DISK_S)};
    buffer_fini(&output->partial);
    if (!output->has_writer)
        return;
    close(output->descriptor);
    if (pthread_timedjoin_np(writer.thread, NULL, &until) == 0)
        close(writer.from);
}

static void end_by_sigpipe(struct log_output *output)
{
    output->descriptor = -1;
    signal(SIGPIPE, SIG_DFL);
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGPIPE);
    sigprocmask(SIG_UNBLOCK, &set, NULL);
    raise(SIGPIPE);
}

static bool wait_writable(const struct log_output *output, int wait_ms)
{
    struct pollfd ready = {.fd = output->descriptor, .events = POLLOUT};
    int polled;
    do
        polled = poll(&ready, 1, wait_ms);
    while (polled < 0 && errno == EINTR);
    return polled > 0;
}

size_t log_output_write(struct log_output *output, struct span bytes, int wait_ms)
{
    size_t written = 0;
    while (written < bytes.size) {
        if (output->descriptor < 0)
            return bytes.size;
        if (!wait_writable(output, wait_ms)) {
            output->error = output->has_writer ? writer.error : 0;
            break;
        }
        size_t piece = bytes.size - written;
        if (piece > PIPE_BUF)
            piece = PIPE_BUF;
        ssize_t n = output->is_socket ? send(output->descriptor, bytes.data + written, piece,
                                             MSG_DONTWAIT | MSG_NOSIGNAL)
                                      : write(output->descriptor, bytes.data + written, piece);
        if (n >= 0)
            written += (size_t)n;
        else if (errno == EAGAIN)
            break;
        else if (errno == EPIPE)
            end_by_sigpipe(output);
        else if (errno == EBADF)
            return bytes.size;
        else if (errno != EINTR) {
            output->error = errno;
            break;
        }
    }
    return written;
}

bool log_output_finish(struct log_output *output)
{
    if (output->partial.size > 0)
        buffer_consume(&output->partial,
                       log_output_write(output, buffer_span(&output->partial), 0));
    return output->partial.size == 0;
}
