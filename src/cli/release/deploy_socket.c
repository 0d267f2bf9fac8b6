/* How a deploy gets from the agent's sandbox to root.
 *
 *     agent -> handle-deploy -> request-deploy -> socket -> serve-deploy -> release script
 *              as the agent's user                          as root, in serf-deploy@NAME.service
 *
 * systemd listens on one socket per service, and starts one serve-deploy at a time, so two scripts of a
 * service never overlap. A request is one packet with a version, and nothing else crosses the boundary.
 * The response has two packets: DEPLOYED or the reason for the failure, and then any lines for the user
 * (script_output.h). A script that has started runs to its end even if the agent is restarted, because
 * half a release is worse than an unreported one. A marker file keeps the instance drained until then. */
#include "disk_flush.h"
#include "installed_agent.h"
#include "loop.h"
#include "release_script.h"
#include "release_version.h"
#include "script_run.h"
#include "unix_socket.h"
#include "words.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define DEPLOYED               "deployed"
#define REQUEST_TIMEOUT_NS     (10 * NANOSECONDS_PER_S)
#define FLUSH_TIMEOUT_NS       (3 * NANOSECONDS_PER_MINUTE)
#define OTHER_FLUSH_TIMEOUT_NS (20 * NANOSECONDS_PER_S)

enum { LISTENER = 3 /* as in sd_listen_fds(3) */, PACKET_SIZE_MAX = 1024 };

/* Returns the next packet, which is also a C string, or the empty span if there is none. */
static struct span receive(int peer, char packet[PACKET_SIZE_MAX], uint64_t deadline)
{
    ssize_t size = rpc_wait_for(peer, POLLIN, deadline) == 0
                       ? recv(peer, packet, PACKET_SIZE_MAX - 1, MSG_DONTWAIT)
                       : 0;
    struct span received = span_make(packet, size > 0 ? (size_t)size : 0);
    packet[received.size] = '\0';
    return received;
}

/* --- as the agent's user --- */

bool deploy_request(const struct setup_options *options, struct buffer *error)
{
    char response[PACKET_SIZE_MAX] = "", lines[PACKET_SIZE_MAX];
    int server =
        unix_socket_connect(FORMATTED("/run/serf-deploy/%s.sock", options->name), SOCK_SEQPACKET);
    if (server < 0)
        return buffer_refuse(error, "cannot connect to serf-deploy@%s.socket: %s", options->name,
                             strerror(errno));
    if (send(server, options->argument, strlen(options->argument), MSG_NOSIGNAL) >= 0)
        receive(server, response, RPC_WAIT);
    if (*response)
        put_lines(stdout, receive(server, lines, loop_now() + REQUEST_TIMEOUT_NS));
    close(server);
    return strcmp(response, DEPLOYED) == 0 ||
           buffer_refuse(error, "%s",
                         *response ? response
                                   : "the release script's unit was busy with an earlier version, "
                                     "was stopped, or could not start");
}

/* --- as root --- */

static bool flush_release(const char *script, struct script_output *output, struct buffer *error)
{
    const struct disk_flush flush = {.mounts = "/proc/self/mounts",
                                     .script = script,
                                     .timeout = FLUSH_TIMEOUT_NS,
                                     .other_timeout = OTHER_FLUSH_TIMEOUT_NS};
    BUFFER(warnings, CLI_ERROR_SIZE_MAX);
    if (!disk_flush(&flush, &warnings, error))
        return buffer_introduce(error, 0, "the release script succeeded, but ");
    put_lines(stderr, buffer_span(&warnings));
    for (struct span text = buffer_span(&warnings), line; take_line(&text, &line);)
        script_output_add_notice(output, line);
    return true;
}

static bool check_request(const struct setup_options *options, struct span version,
                          struct buffer *error)
{
    if (!release_request_check(options->name, version, error))
        return false;
    if (!options->script)
        return buffer_refuse(error, "there is no -deploy in the OPTIONS of " DEPLOY_OPTIONS_FORMAT,
                             options->name);
    return release_script_check(options->script, error);
}

/* The marker comes first. If the handler is still there after that, so is its drain, which the agent
 * now keeps. Outside the shipped unit, the marker has no directory. */
static bool install(const struct setup_options *options, int client, const char *version,
                    struct script_output *output, struct buffer *error)
{
    const char *marker = FORMATTED(SCRIPT_MARKER_FORMAT, options->name);
    bool good;
    /* With this, a drain that the script begins, as before a reboot, belongs to the turn. */
    if (setenv(ROLLOUT_VARIABLE, "1", 1) != 0)
        return buffer_refuse(error, "out of memory");
    if (mknod(marker, S_IFREG | 0644, 0) != 0 && errno != ENOENT && errno != EEXIST)
        return buffer_refuse(error, "cannot create %s: %s", marker, strerror(errno));
    if (poll(&(struct pollfd){.fd = client}, 1, 0) != 0)
        good = buffer_refuse(error, "the request for %s was withdrawn", version);
    else
        good = script_run(options->script, version, options->timeout, output, error);
    if (good)
        good = flush_release(options->script, output, error);
    unlink(marker);
    return good;
}

static void respond(int client, const char *result, const struct buffer *lines)
{
    send(client, result, strlen(result), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (lines->size > 0)
        send(client, lines->data, lines->size, MSG_NOSIGNAL | MSG_DONTWAIT);
    shutdown(client, SHUT_WR); /* A flush that hangs has inherited the descriptor. */
}

bool deploy_serve(const struct setup_options *options, struct buffer *error)
{
    char version[PACKET_SIZE_MAX];
    uint64_t deadline = loop_now() + REQUEST_TIMEOUT_NS;
    int client = rpc_wait_for(LISTENER, POLLIN, deadline) == 0
                     ? accept4(LISTENER, NULL, NULL, SOCK_CLOEXEC)
                     : -1;
    if (client < 0)
        return buffer_refuse(error, "there is no request; use \"serf deploy %s VERSION\"",
                             options->name);
    close(LISTENER);
    SCOPED(script_output_fini) struct script_output output = script_output_make();
    bool good = check_request(options, receive(client, version, deadline), error);
    if (good)
        good = install(options, client, version, &output, error);
    if (good)
        respond(client, DEPLOYED, &output.notices);
    else
        respond(client, buffer_text(error), &output.last_lines);
    close(client);
    return good;
}
