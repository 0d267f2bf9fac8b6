/* How a deploy gets from the agent's sandbox to root.
 *
 *     agent -> handle-deploy -> request-deploy -> socket -> serve-deploy -> release script
 *              as the agent's user                          as root, in serf-deploy@NAME.service
 *
 * systemd listens on one socket per service, and starts one serve-deploy at a time, so two scripts of a
 * service never overlap. A request is one packet with a version, and nothing else crosses the boundary.
 * The response is one packet: DEPLOYED, or the reason for the failure. A script that has started runs to
 * its end even if the agent is restarted, because half a release is worse than an unreported one. */
#include "drained_run.h"
#include "duration.h"
#include "files.h"
#include "installed_agent.h"
#include "loop.h"
#include "process_group.h"
#include "release_script.h"
#include "release_version.h"
#include "unix_socket.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define DEPLOYED           "deployed"
#define DRAIN_DELAY_NS     (5 * NANOSECONDS_PER_S)
#define REQUEST_TIMEOUT_NS (10 * NANOSECONDS_PER_S)
#define STOP_GRACE_NS      (10 * NANOSECONDS_PER_S)

enum { LISTENER = 3 /* as in sd_listen_fds(3) */, PACKET_SIZE_MAX = 512 };

static bool check_version(struct span version, struct buffer *error)
{
    return release_version_is_valid(version) ||
           buffer_refuse(error, "invalid version: " RELEASE_VERSION_RULE);
}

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

bool deploy_handle(const struct setup_options *options, struct buffer *error)
{
    const char *name = options->name;
    char payload[PACKET_SIZE_MAX];
    if (!getenv(ROLLOUT_VARIABLE))
        return buffer_refuse(error,
                             "this query is not part of a rollout, and would drain every instance "
                             "at once; use \"serf deploy %s VERSION\"",
                             name);
    struct span version =
        span_trim_end(span_make(payload, fread(payload, 1, sizeof payload, stdin)), "\r\n");
    if (!check_version(version, error))
        return false;
    const struct client_options client_options = {.address = AGENT_ADDRESS, .auth_key = ""};
    const struct drained_run run = {
        .options = &client_options,
        .service = name,
        .command = FORMATTED("exec serf setup request-deploy %s %.*s", name, SPAN_PRINT(version)),
        .delay = DRAIN_DELAY_NS,
        .wait = options->wait};
    SCOPED(client_close) struct rpc_client *client = client_options_connect(&client_options);
    if (client && drained_run(&run, &client) == 0)
        return true;
    printf(
        "To read the release script's output, run this on %s: sudo journalctl -eu serf-deploy@%s\n",
        text_or_empty(getenv("SERF_SELF_NAME")), name);
    return false;
}

bool deploy_request(const struct setup_options *options, struct buffer *error)
{
    char response[PACKET_SIZE_MAX] = "";
    int server =
        unix_socket_connect(FORMATTED("/run/serf-deploy/%s.sock", options->name), SOCK_SEQPACKET);
    if (server < 0)
        return buffer_refuse(error, "cannot connect to serf-deploy@%s.socket: %s", options->name,
                             strerror(errno));
    if (send(server, options->argument, strlen(options->argument), MSG_NOSIGNAL) >= 0)
        receive(server, response, RPC_WAIT);
    close(server);
    return strcmp(response, DEPLOYED) == 0 ||
           buffer_refuse(error, "%s",
                         *response ? response
                                   : "the release script's unit was busy with an earlier version, "
                                     "was stopped, or could not start");
}

/* --- as root --- */

static bool run_script(const struct setup_options *options, char *version, struct buffer *error)
{
    /* Without INVOCATION_ID, Podman moves a container out of this unit, whose processes systemd kills. */
    static const char *const hidden[] = {"LISTEN_FDS", "LISTEN_PID", "LISTEN_FDNAMES",
                                         "INVOCATION_ID", "OPTIONS"};
    char *const program[] = {(char *)options->script, version, NULL};
    struct process_group group = {0};
    if (!options->script)
        return buffer_refuse(
            error, "there is no -deploy in the OPTIONS of " CONFIG_DIRECTORY "/deploy-%s.conf",
            options->name);
    if (!release_script_check(options->script, error))
        return false;
    for (size_t i = 0; i < sizeof hidden / sizeof *hidden; i++)
        unsetenv(hidden[i]);
    fprintf(stderr, "Running %s %s\n", options->script, version);
    if (!process_group_start(
            &group, &(struct process_group_options){.program = program, .output = STDOUT_FILENO}))
        return buffer_refuse(error, "cannot start a process: %s", strerror(errno));
    if (!process_group_wait(&group, loop_now() + (uint64_t)options->timeout)) {
        process_group_stop(&group, STOP_GRACE_NS);
        return buffer_refuse(
            error,
            "%s was stopped after %s; if it needs longer, raise -timeout of serf setup service",
            options->script, DURATION_TEXT(options->timeout));
    }
    process_group_release(&group);
    return group.status == 0 ||
           buffer_refuse(error, "%s exited with status %d", options->script, group.status);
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
    bool good = check_version(receive(client, version, deadline), error);
    /* If the handler has gone while this unit was starting, so has the drain. */
    if (good && poll(&(struct pollfd){.fd = client}, 1, 0) != 0)
        good = buffer_refuse(error, "the request for %s was withdrawn", version);
    good = good && run_script(options, version, error);
    const char *response = good ? DEPLOYED : buffer_text(error);
    send(client, response, strlen(response), MSG_NOSIGNAL | MSG_DONTWAIT);
    close(client);
    return good;
}
