/* Tests of the search for requests in flight, with real sockets on loopback. */
#include "unit_test.h"

#include "port_connections.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

static void follow_connection(void *address, socklen_t size, const uint16_t *port)
{
    struct sockaddr *generic = address;
    char byte;
    int listener = socket(generic->sa_family, SOCK_STREAM, 0);
    if (bind(listener, generic, size) != 0 && generic->sa_family == AF_INET6)
        skip();
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(getsockname(listener, generic, &size), 0);
    assert_false(port_has_connections(ntohs(*port)));

    int client = socket(generic->sa_family, SOCK_STREAM, 0);
    assert_int_equal(connect(client, generic, size), 0);
    int server = accept(listener, NULL, NULL);
    assert_true(port_has_connections(ntohs(*port)));

    shutdown(client, SHUT_WR);
    assert_int_equal(read(server, &byte, 1), 0);
    assert_true(port_has_connections(ntohs(*port)));

    close(server);
    assert_false(port_has_connections(ntohs(*port)));
    close(client);
    close(listener);
}

TEST(an_ipv4_connection_counts_until_the_server_closes_it)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    follow_connection(&address, sizeof address, &address.sin_port);
}

TEST(an_ipv6_connection_counts_until_the_server_closes_it)
{
    struct sockaddr_in6 address = {.sin6_family = AF_INET6, .sin6_addr = in6addr_loopback};
    follow_connection(&address, sizeof address, &address.sin6_port);
}
