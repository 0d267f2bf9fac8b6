/* Protocol detection from the first bytes of a connection. */
#include "foreign_protocol.h"

#include "unit_test.h"

#define NAME_OF(literal)                                                                           \
    foreign_protocol_name(foreign_protocol_of(span_make(literal, sizeof(literal) - 1)))

TEST(the_first_bytes_identify_the_protocol)
{
    assert_string_equal(NAME_OF("GET / HTTP/1.1\r\n"), "HTTP");
    assert_string_equal(NAME_OF("PROPFIND /"), "HTTP");
    assert_string_equal(NAME_OF("HTTP/1.1 400 Bad Request"), "HTTP");
    assert_string_equal(NAME_OF("\x16\x03\x01\x02\x00\x01"), "TLS");
    assert_string_equal(NAME_OF("\x15\x03\x03\x00\x02\x02\x46"), "TLS");
    assert_string_equal(NAME_OF("SSH-2.0-OpenSSH_9.2"), "SSH");
    assert_string_equal(NAME_OF("\x82\xa7"
                                "Command\xa9handshake"),
                        "Serf's RPC");
    assert_string_equal(NAME_OF("\x06\x83\xa5Nodes"), "gossip");
    assert_string_equal(NAME_OF("\xf4\x03lab\x06\x83"), "gossip");
}

TEST(other_bytes_are_an_unknown_protocol)
{
    assert_null(NAME_OF(""));
    assert_null(NAME_OF("G"));
    assert_null(NAME_OF("NOSUCHMETHODHASEVERBEENSEEN /"));
    assert_null(NAME_OF("\x06"));
    assert_null(NAME_OF("-ERR unknown command"));
}
