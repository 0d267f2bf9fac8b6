/* The grace period in which a command waits for a local agent to start. */
#include "later_clock.h"
#include "scripted_agent.h"

#include <poll.h>

#include "client_options.h"
#include "time_units.h"

static struct script script;
static int listener; /* bound, so the port refuses connections until listen() */
static bool starts;  /* whether the agent starts during the command's first pause */
static unsigned pauses;

int __real_poll(struct pollfd *entries, nfds_t count, int timeout);
int __wrap_poll(struct pollfd *entries, nfds_t count, int timeout);

/* A poll without descriptors is a sleep. It advances the clock by a second and may start the
 * agent. */
int __wrap_poll(struct pollfd *entries, nfds_t count, int timeout)
{
    if (count > 0)
        return __real_poll(entries, count, timeout);
    clock_stands_at += NANOSECONDS_PER_S;
    if (pauses++ == 0 && starts) {
        assert_int_equal(listen(listener, 1), 0);
        script.child = fork();
        if (script.child == 0)
            play(listener, &script);
    }
    return 0;
}

static struct rpc_client *connect_to_port(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    pauses = 0;
    clock_stop();
    listener = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(listener, (struct sockaddr *)&address, size), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&address, &size), 0);
    snprintf(script.address, sizeof script.address, "127.0.0.1:%u", ntohs(address.sin_port));
    const struct client_options options = {
        .address = script.address, .auth_key = "", .json_output = true};
    struct rpc_client *client = client_options_connect(&options);
    close(listener);
    return client;
}

TEST(connect_retries_while_a_local_agent_starts)
{
    script_init(&script);
    say_header(&script, "", 1);
    starts = true;
    struct rpc_client *client = connect_to_port();
    assert_non_null(client);
    assert_int_equal(pauses, 1);
    rpc_client_free(client);
    script_end(&script);
}

TEST(connect_gives_up_after_one_second)
{
    starts = false;
    assert_null(connect_to_port());
    assert_int_equal(pauses, 1);
}
