/* How a command reaches its agent. */
#include "later_clock.h"
#include "scripted_agent.h"

#include <poll.h>

#include "client_options.h"

static struct script script;
static int listener; /* its port is taken, but refuses connections until it listens */
static bool starts;  /* the agent, during the first pause of the command */
static unsigned pauses;

int __real_poll(struct pollfd *entries, nfds_t count, int timeout);
int __wrap_poll(struct pollfd *entries, nfds_t count, int timeout);

/* A poll for nothing is a pause: time passes in it, and an agent may start. */
int __wrap_poll(struct pollfd *entries, nfds_t count, int timeout)
{
    if (count > 0)
        return __real_poll(entries, count, timeout);
    clock_offset_s++;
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

TEST(an_agent_that_has_just_been_started_is_waited_for)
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

TEST(an_agent_that_does_not_start_is_given_up_after_a_second)
{
    starts = false;
    assert_null(connect_to_port());
    assert_in_range(pauses, 1, 2);
}
