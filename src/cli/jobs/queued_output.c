/* One queue and writer thread per destination (see queued_output.h). The state is static, because a
 * reader can keep a thread blocked until the process exits. */
#include "queued_output.h"

#include "advice.h"
#include "background.h"
#include "buffer.h"
#include "time_units.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <unistd.h>

/* Well within JOB_LEASE_SLACK_NS. */
#define WRITE_WAIT_NS (100 * NANOSECONDS_PER_MS)

struct queue {
    int descriptor;
    bool has_thread;
    pthread_mutex_t lock; /* guards the fields below */
    pthread_cond_t changed;
    struct buffer lines; /* a line stays here until it is written */
    size_t required;     /* the size of `lines` up to its last line for standard output */
};

static struct queue output, separate_errors;
/* With a common destination, one queue keeps the lines of both streams in order. */
static struct queue *errors = &output;
static atomic_int output_error;

/* Returns 0 or an errno. The job may have made the descriptor non-blocking. */
static int write_fully(int descriptor, struct span bytes)
{
    while (bytes.size > 0) {
        ssize_t size = write(descriptor, bytes.data, bytes.size);
        if (size >= 0)
            bytes = span_from(bytes, (size_t)size);
        else if (errno == EAGAIN)
            poll(&(struct pollfd){.fd = descriptor, .events = POLLOUT}, 1, -1);
        else if (errno != EINTR)
            return errno;
    }
    return 0;
}

/* A pipe does not interleave a write of up to PIPE_BUF bytes with the job's output. */
static size_t copy_first_line(const struct buffer *lines, uint8_t line[PIPE_BUF])
{
    size_t size = lines->size < PIPE_BUF ? lines->size : PIPE_BUF;
    const uint8_t *end = memccpy(line, lines->data, '\n', size);
    return end ? (size_t)(end - line) : size;
}

static void *write_lines(void *context)
{
    struct queue *queue = context;
    uint8_t line[PIPE_BUF];
    pthread_mutex_lock(&queue->lock);
    for (;;) {
        while (queue->lines.size == 0)
            pthread_cond_wait(&queue->changed, &queue->lock);
        size_t size = copy_first_line(&queue->lines, line);
        pthread_mutex_unlock(&queue->lock);
        int error = write_fully(queue->descriptor, span_make(line, size));
        pthread_mutex_lock(&queue->lock);
        if (queue->required > 0) {
            queue->required -= size;
            if (error != 0)
                output_error = error;
        }
        buffer_consume(&queue->lines, size);
        pthread_cond_broadcast(&queue->changed);
    }
    return NULL;
}

static void queue_start(struct queue *queue, int descriptor)
{
    pthread_condattr_t monotonic;
    pthread_t thread;
    queue->descriptor = descriptor;
    buffer_init(&queue->lines, QUEUED_OUTPUT_SIZE_MAX);
    pthread_mutex_init(&queue->lock, NULL);
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&queue->changed, &monotonic);
    pthread_condattr_destroy(&monotonic);
    queue->has_thread = thread_start(&thread, write_lines, queue);
}

static bool queue_flush(struct queue *queue)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    uint64_t nanoseconds = (uint64_t)until.tv_nsec + WRITE_WAIT_NS;
    until.tv_sec += (time_t)(nanoseconds / NANOSECONDS_PER_S);
    until.tv_nsec = (long)(nanoseconds % NANOSECONDS_PER_S);
    pthread_mutex_lock(&queue->lock);
    for (int error = 0; queue->lines.size > 0 && error == 0;)
        error = pthread_cond_timedwait(&queue->changed, &queue->lock, &until);
    bool is_empty = queue->lines.size == 0;
    pthread_mutex_unlock(&queue->lock);
    return is_empty;
}

/* Returns 0, or an errno if the line is already known to be lost. */
static int queue_add(struct queue *queue, struct span line, bool is_required)
{
    if (!queue->has_thread)
        return write_fully(queue->descriptor, line);
    pthread_mutex_lock(&queue->lock);
    bool was_empty = queue->lines.size == 0;
    bool fits = buffer_append_span(&queue->lines, line);
    if (is_required)
        queue->required = queue->lines.size;
    pthread_cond_broadcast(&queue->changed);
    pthread_mutex_unlock(&queue->lock);
    if (was_empty)
        queue_flush(queue);
    return fits ? 0 : ENOBUFS;
}

static void print_advice(struct span line)
{
    static bool has_dropped;
    const char *notice = "serf: messages were dropped, because standard error was not read\n";
    has_dropped = (has_dropped && queue_add(errors, span_text(notice), false) == ENOBUFS) ||
                  queue_add(errors, line, false) == ENOBUFS;
}

void queued_output_start(void)
{
    struct stat first, second;
    queue_start(&output, STDOUT_FILENO);
    if (fstat(STDOUT_FILENO, &first) != 0 || fstat(STDERR_FILENO, &second) != 0 ||
        first.st_dev != second.st_dev || first.st_ino != second.st_ino) {
        errors = &separate_errors;
        queue_start(errors, STDERR_FILENO);
    }
    advice_redirect(print_advice);
}

void queued_output_print(struct span line)
{
    int error = queue_add(&output, line, true);
    if (error != 0)
        output_error = error;
}

int queued_output_error(void)
{
    return output_error;
}

bool queued_output_flush(void)
{
    return queue_flush(&output) && queue_flush(errors);
}
