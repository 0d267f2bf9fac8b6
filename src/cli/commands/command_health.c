/* `serf health`: requests the agent's readiness or liveness route over HTTP.
 *
 * It serves as the health check of container images that have neither a shell nor curl. */
#include "client_options.h"

#include "address_text.h"
#include "sockets.h"
#include "http_response.h"
#include "loop.h"
#include "resolver.h"
#include "time_units.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/time.h>
#include <unistd.h>

enum {
    RESPONSE_SIZE_MAX = 64 * 1024,
    DEFAULT_PORT = 7374,
    TIMEOUT_S = 5,
};

static const char help[] =
    "Usage: serf health [options]\n"
    "\n"
    "  Checks over HTTP whether the agent is ready. Exits with status 0 if it is, and\n"
    "  1 otherwise. The agent must have http_addr set.\n"
    "\n"
    "Options:\n"
    "\n"
    "  -http-addr=127.0.0.1:7374 HTTP address of the agent. Overrides SERF_HTTP_ADDR\n"
    "                            and SERF_AGENT_HTTP_ADDR.\n"
    "  -live                     Check liveness only: whether the agent responds.";

/* Sends the request and reads the response until the connection closes. Returns false on a socket
 * error or timeout. */
static bool exchange(int descriptor, const char *path, struct http_response *response)
{
    uint8_t bytes[4096];
    ssize_t size;
    uint64_t deadline = loop_now() + TIMEOUT_S * NANOSECONDS_PER_S;
    BUFFER(request, 1024);
    buffer_printf(&request, "GET %s HTTP/1.1\r\nHost: serf\r\nConnection: close\r\n\r\n", path);
    if (send(descriptor, request.data, request.size, MSG_NOSIGNAL) < 0)
        return false;
    do {
        size = recv(descriptor, bytes, sizeof bytes, 0);
        if ((size < 0 && errno != EINTR) || loop_now() > deadline)
            return false;
    } while (size < 0 ||
             (size > 0 && http_response_feed(response, span_make(bytes, (size_t)size))));
    http_response_end(response);
    return true;
}

/* Performs one GET. If there is no response, the reason is in `error`. */
static void http_get(const struct endpoint *to, const char *path, struct http_response *response,
                     struct buffer *error)
{
    const struct timeval timeout = {.tv_sec = TIMEOUT_S};
    union socket_address address;
    int family = to->address_size == 16 ? AF_INET6 : AF_INET;
    socklen_t size = socket_address_make(&address, family, to);
    int descriptor = socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (descriptor < 0) {
        buffer_printf(error, "cannot create a socket: %s", strerror(errno));
        return;
    }
    setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &timeout,
               sizeof timeout); /* SO_SNDTIMEO also limits connect */
    setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    errno = 0;
    bool connected = connect(descriptor, &address.any, size) == 0;
    if (!connected || !exchange(descriptor, path, response)) {
        const struct endpoint local = bound_socket_endpoint(descriptor);
        if (errno == 0 || errno == EAGAIN || errno == EINPROGRESS)
            buffer_printf(error, "no response within %ds", TIMEOUT_S);
        else if (connected)
            stream_error_text(error, "read", &local, to, errno);
        else
            dial_error_text(error, "tcp", to, "connect", errno);
    }
    close(descriptor);
}

static int print_error(const char *reason)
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
    if (!address) /* An exec probe has the environment of the agent's container. */
        address = getenv("SERF_AGENT_HTTP_ADDR");
    bool live = false;
    struct flag flags[] = {{"http-addr", FLAG_STRING, &address, NULL},
                           {"live", FLAG_BOOL, &live, NULL}};
    struct endpoint endpoint;
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    int first = flags_parse(flags, 2, argc, argv, &error);
    if (first < 0) {
        command_print_flag_error(&command_health, buffer_text(&error));
        return 1;
    }
    if (first < argc && stderr_is_terminal())
        advise("\"%s\" is ignored: this command accepts only options", argv[first]);
    if (!find_address(address && *address ? address : "127.0.0.1", &endpoint, &error))
        return print_error(buffer_text(&error));
    SCOPED(http_response_fini) struct http_response response;
    http_response_init(&response, RESPONSE_SIZE_MAX);
    http_get(&endpoint, live ? "/health/live" : "/health/ready", &response, &error);
    if (error.size > 0 || response.state != HTTP_RESPONSE_DONE) {
        print_error(error.size > 0 ? buffer_text(&error) : "the response is not HTTP");
        advise("the agent serves HTTP only if http_addr is set; its port is 7374 by default");
        return 1;
    }
    put_lines(stdout, buffer_span(&response.body));
    return response.status == 200 ? 0 : 1;
}

const struct command command_health = {"health", "Checks whether an agent is ready", help, run, 0};
