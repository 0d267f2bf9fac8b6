/* A blocking client of HAProxy's stats socket, which closes the connection after each answer. */
#include "running_haproxy.h"

#include "files.h"
#include "haproxy_answers.h"
#include "loop.h"
#include "member_template.h"
#include "proxy_configuration.h"
#include "proxy_paths.h"
#include "unix_socket.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define ANSWER_TIMEOUT_NS (3 * NANOSECONDS_PER_S)

/* Returns 0 or an errno. */
static int exchange(int connection, const char *line, struct buffer *answer)
{
    uint64_t deadline = loop_now() + ANSWER_TIMEOUT_NS;
    struct pollfd readable = {.fd = connection, .events = POLLIN};
    char chunk[16384];
    if (send(connection, line, strlen(line), MSG_NOSIGNAL) < 0)
        return errno;
    while (poll(&readable, 1, loop_milliseconds_until(deadline)) > 0) {
        ssize_t size = read(connection, chunk, sizeof chunk);
        if (size < 0)
            return errno;
        if (size == 0)
            return answer->size > 0 ? 0 : ECONNRESET;
        if (!buffer_append(answer, chunk, (size_t)size))
            return EMSGSIZE;
    }
    return ETIMEDOUT;
}

bool haproxy_ask(const char *name, const char *command, struct buffer *answer, struct buffer *error)
{
    buffer_reset(answer);
    int connection = unix_socket_connect(PROXY_STATS_SOCKET(name), SOCK_STREAM);
    int problem = connection < 0 ? errno : exchange(connection, FORMATTED("%s\n", command), answer);
    if (connection >= 0)
        close(connection);
    return problem == 0 ||
           buffer_refuse(error, "HAProxy does not answer (%s); run systemctl restart %s",
                         strerror(problem), PROXY_UNIT(name));
}

static bool configuration_contains(const char *name, const char *text)
{
    BUFFER(contents, RENDERED_SIZE_MAX);
    return file_read(PROXY_CURRENT_CONFIGURATION(name), &contents, IGNORED_ERROR) &&
           span_contains(buffer_span(&contents), text);
}

bool haproxy_can_be_asked(const char *name)
{
    return configuration_contains(name, PROXY_STATS_SOCKET(name));
}

/* The value is cut off well within the limit of FORMATTED. */
#define FIELD_TEXT(info, name) field_text(buffer_span(info), name, (char[FIELD_SIZE]){})
enum { FIELD_SIZE = 64 };

static const char *field_text(struct span info, const char *name, char text[FIELD_SIZE])
{
    struct span value = haproxy_field(info, name);
    snprintf(text, FIELD_SIZE, "%.*s", SPAN_PRINT(value));
    return text;
}

bool haproxy_find_worker(const char *name, struct haproxy_worker *worker, struct buffer *error)
{
    BUFFER(info, HAPROXY_ANSWER_SIZE_MAX);
    *worker = (struct haproxy_worker){};
    if (!haproxy_ask(name, "show info", &info, error))
        return false;
    worker->process = strtol(FIELD_TEXT(&info, "Pid"), NULL, 10);
    worker->uptime_s = strtol(FIELD_TEXT(&info, "Uptime_sec"), NULL, 10);
    worker->is_current = configuration_contains(
        name, FORMATTED("\n" PROXY_CHECKSUM_KEYWORD " %s\n", FIELD_TEXT(&info, "description")));
    return true;
}
