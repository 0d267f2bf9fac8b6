#include "rpc_dial.h"

#include "unit_test.h"

#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

static struct rpc_open_failure dial_fails(const char *address)
{
    struct rpc_open_failure failure;
    BUFFER(error, 1024);
    assert_int_equal(rpc_dial(address, RPC_WAIT, &failure, &error), -1);
    assert_true(error.size > 0);
    return failure;
}

/* Binds a loopback port without listening on it, and writes its address to `text`. */
static int bind_loopback(char text[32])
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    int descriptor = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_true(descriptor >= 0);
    assert_int_equal(bind(descriptor, (struct sockaddr *)&address, size), 0);
    assert_int_equal(getsockname(descriptor, (struct sockaddr *)&address, &size), 0);
    snprintf(text, 32, "127.0.0.1:%u", ntohs(address.sin_port));
    return descriptor;
}

TEST(a_malformed_address_is_not_worth_retrying)
{
    assert_int_equal(dial_fails("localhost").code, RPC_OPEN_MISSING_PORT);
    assert_int_equal(dial_fails("[::1]7373").code, RPC_OPEN_MISSING_PORT);
    assert_int_equal(dial_fails("none").code, RPC_OPEN_BAD_ADDRESS);
    assert_int_equal(dial_fails("unix:").code, RPC_OPEN_BAD_ADDRESS);
    assert_false(dial_fails("localhost").may_recover);
    /* The message quotes the address, which must not influence the classification. */
    assert_false(dial_fails("a: connect: b").may_recover);
}

TEST(a_refused_connection_succeeds_once_the_port_listens)
{
    char address[32];
    int listener = bind_loopback(address);
    struct rpc_open_failure failure = dial_fails(address);
    assert_int_equal(failure.code, RPC_OPEN_CONNECTION_REFUSED);
    assert_true(failure.local && failure.may_recover);

    assert_int_equal(listen(listener, 1), 0);
    int descriptor = rpc_dial(address, RPC_WAIT, &failure, IGNORED_ERROR);
    assert_true(descriptor >= 0);
    assert_int_equal(failure.code, RPC_OPEN_OK);
    close(descriptor);
    close(listener);
}

TEST(a_missing_unix_socket_may_appear_later)
{
    struct rpc_open_failure failure = dial_fails("unix:/nonexistent/serf.sock");
    assert_int_equal(failure.code, RPC_OPEN_NO_SOCKET);
    assert_true(failure.local && failure.may_recover);
}
