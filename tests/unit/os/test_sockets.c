/* Failures to bind or resolve carry an error code next to their message. */
#include "unit_test.h"

#include "resolver.h"
#include "sockets.h"

#include <errno.h>
#include <unistd.h>

TEST(binding_a_port_twice_reports_address_in_use)
{
    BUFFER(error, 256);
    struct endpoint address;
    int family;
    assert_true(endpoint_from_text(&address, "127.0.0.1", 0));
    int first = bound_socket_open(SOCK_DGRAM, &address, &family, &error);
    assert_true(first >= 0);
    assert_int_equal(error.code, ERROR_UNSPECIFIED);
    address = bound_socket_endpoint(first);
    assert_int_equal(bound_socket_open(SOCK_DGRAM, &address, &family, &error), -1);
    assert_int_equal(error.code, ERROR_ADDRESS_IN_USE);
    close(first);
}

TEST(the_code_survives_added_context_until_the_buffer_is_reset)
{
    BUFFER(error, 256);
    listen_error_text(&error, "tcp", &(struct endpoint){.port = 1}, "bind", EADDRNOTAVAIL);
    buffer_introduce(&error, 0, "Failed to start: ");
    assert_int_equal(error.code, ERROR_ADDRESS_NOT_LOCAL);
    buffer_reset(&error);
    assert_int_equal(error.code, ERROR_UNSPECIFIED);
    listen_error_text(&error, "tcp", &(struct endpoint){.port = 1}, "bind", EACCES);
    assert_int_equal(error.code, ERROR_PRIVILEGED_PORT);
    listen_error_text(&error, "tcp", &(struct endpoint){.port = 1024}, "bind", EACCES);
    assert_int_equal(error.code, ERROR_LISTEN_FAILED);
}

/* Neither is a valid host name, so no name server is asked. */
TEST(a_failed_lookup_reports_its_cause)
{
    BUFFER(error, 256);
    struct endpoint address;
    assert_false(resolve_local("${HOST}", 1, &address, &error));
    assert_int_equal(error.code, ERROR_HOST_NOT_FOUND);
    assert_false(resolve_local("*", 1, &address, &error));
    assert_int_equal(error.code, ERROR_HOST_IS_ASTERISK);
}
