/* Asks this machine's agent by HTTP, like a probe: for images without a shell and curl. */
#include "client_options.h"

#include "address_text.h"
#include "sockets.h"
#include "http_response.h"
#include "loop.h"
#include "resolver.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/time.h>
#include <unistd.h>

enum {
    ANSWER_SIZE_MAX = 64 * 1024,
    DEFAULT_PORT = 7374,
    PATIENCE_S = 5,
};

static const char help[] =
    "Usage: serf health [options]\n\n"
    "  Checks over HTTP whether an agent is ready. The exit status is 0 if it is,\n"
    "  else 1.\n\n"
    "Options:\n\n"
    "  -http-addr=127.0.0.1:7374 HTTP address of the agent; also SERF_HTTP_ADDR.\n"
    "  -live                     Check only whether the agent answers.";

/* Sends the request, and reads the answer. */
static bool exchange(int descriptor, const char *path, struct http_response *answer)
{
    uint8_t bytes[4096];
    ssize_t size;
    uint64_t deadline = loop_now() + PATIENCE_S * UINT64_C(1000000000);
    BUFFER(request, 1024);
    buffer_printf(&request, "GET %s HTTP/1.1\r\nHost: serf\r\nConnection: close\r\n\r\n", path);
    if (send(descriptor, request.data, request.size, MSG_NOSIGNAL) < 0)
        return false;
    do {
        size = recv(descriptor, bytes, sizeof bytes, 0);
        if ((size < 0 && errno != EINTR) || loop_now() > deadline)
            return false;
    } while (size < 0 || (size > 0 && http_response_feed(answer, span_make(bytes, (size_t)size))));
    http_response_end(answer);
    return true;
}

/* Without an answer, the reason is in `error`. */
static void ask(const struct endpoint *to, const char *path, struct http_response *answer,
                struct buffer *error)
{
    const struct timeval patience = {.tv_sec = PATIENCE_S};
    union socket_address address;
    int family = to->address_size == 16 ? AF_INET6 : AF_INET;
    socklen_t size = socket_address_make(&address, family, to);
    int descriptor = socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &patience,
               sizeof patience); /* also connect's */
    setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    errno = 0;
    bool connected = connect(descriptor, &address.any, size) == 0;
    if (!connected || !exchange(descriptor, path, answer)) {
        const struct endpoint local = bound_socket_endpoint(descriptor);
        if (errno == 0 || errno == EAGAIN || errno == EINPROGRESS)
            buffer_printf(error, "no answer in %ds", PATIENCE_S);
        else if (connected)
            stream_error_text(error, "read", &local, to, errno);
        else
            dial_error_text(error, "tcp", to, "connect", errno);
    }
    close(descriptor);
}

static int refuse(const char *reason)
{
    put_text(stdout, "Error asking the agent: ", span_text(reason), "\n");
    return 1;
}

static bool find_address(const char *text, struct endpoint *endpoint, struct buffer *error)
{
    uint16_t port;
    BUFFER(host, HOST_NAME_SIZE_MAX);
    return address_split(text, DEFAULT_PORT, &host, &port, error) &&
           resolve_local(host.size ? buffer_text(&host) : "127.0.0.1", port ? port : DEFAULT_PORT,
                         endpoint, error);
}

static int run(int argc, char **argv)
{
    const char *address = getenv("SERF_HTTP_ADDR");
    bool live = false;
    struct flag flags[] = {{"http-addr", FLAG_STRING, &address, NULL},
                           {"live", FLAG_BOOL, &live, NULL}};
    struct endpoint endpoint;
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    int first = flags_parse(flags, 2, argc, argv, &error);
    if (first < 0) {
        printf("%s\n", help);
        fflush(stdout);
        fprintf(stderr, "%s\n", buffer_text(&error));
        return 1;
    }
    if (first < argc && advice_is_read())
        advise("\"%s\" is ignored: this command takes no arguments, only options", argv[first]);
    if (!find_address(address && *address ? address : "127.0.0.1", &endpoint, &error))
        return refuse(buffer_text(&error));
    SCOPED(http_response_fini) struct http_response answer;
    http_response_init(&answer, ANSWER_SIZE_MAX);
    ask(&endpoint, live ? "/health/live" : "/health/ready", &answer, &error);
    if (error.size > 0 || answer.state != HTTP_RESPONSE_DONE) {
        refuse(error.size > 0 ? buffer_text(&error) : "the answer is no HTTP");
        advise("agents answer over HTTP on the port of http_addr, 7374 by default, if it is set");
        return 1;
    }
    put_lines(stdout, buffer_span(&answer.body));
    return answer.status == 200 ? 0 : 1;
}

const struct command command_health = {"health", "Checks whether an agent is ready", help, run, 0};
