/* Tests the parsing of HAProxy's answers. tests/machines/test_proxy_units.py has real ones. */
#include "support.h"

#include "haproxy_answers.h"

#include <stdlib.h>

#define HEADER                                                                                     \
    "# "                                                                                           \
    "pxname,last_chk,type,bck,addr,status,check_status,check_duration,econ,wretr,wredis,hrsp_2xx,"

static struct haproxy_server only_server(const char *text)
{
    struct span rows = span_text(text);
    struct haproxy_server server;
    assert_true(haproxy_next_server(span_text(HEADER), &rows, &server));
    assert_false(haproxy_next_server(span_text(HEADER), &rows, &(struct haproxy_server){}));
    return server;
}

TEST(frontends_backups_and_the_relay_are_not_servers)
{
    struct haproxy_server server =
        only_server("web,,0,,10.0.0.1:80,OPEN\n"
                    "web.relay,,2,0,unix,no check\n"
                    "web,,2,1,10.0.0.3:80,DOWN\n"
                    "web,\"a, \"\"b\"\"\",2,0,[fd00::2]:80,no check,,,1,2,4\n"
                    "web,,2\n\n");
    assert_string_equal(ENDPOINT_TEXT(&server.address), "[fd00::2]:80");
    assert_int_equal(server.state, SERVER_UNCHECKED);
    assert_int_equal(server.failures, 7);
}

TEST(a_server_is_down_only_once_haproxy_has_decided_so)
{
    assert_int_equal(only_server("web,,2,0,10.0.0.2:80,UP 1/3,* INI").state, SERVER_PENDING);
    assert_int_equal(only_server("web,,2,0,10.0.0.2:80,UP 2/3,L4TOUT,2000").state, SERVER_UP);
    assert_int_equal(only_server("web,,2,0,10.0.0.2:80,DOWN,* L4TOUT").state, SERVER_DOWN);
    assert_int_equal(only_server("web,,2,0,10.0.0.2:80,DOWN 1/2,L4OK").state, SERVER_DOWN);
}

TEST(a_slow_server_is_down_if_most_connections_fail)
{
    assert_int_equal(only_server("web,,2,0,10.0.0.2:80,UP,L4OK,300,1,80,0,0").state, SERVER_DOWN);
    assert_int_equal(only_server("web,,2,0,10.0.0.2:80,UP,L4OK,300,0,2,0,90").state, SERVER_UP);
    assert_int_equal(only_server("web,,2,0,10.0.0.2:80,UP,L4OK,1,1,80,0,0").state, SERVER_UP);
}

TEST(a_certificates_dates_are_in_utc)
{
    setenv("TZ", "XYZ-9", 1);
    struct span answer = span_text("Status: Used\nnotAfter: Jan  2 00:00:05 1970 GMT\n");
    int64_t seconds = 0;
    assert_true(haproxy_time(haproxy_field(answer, "notAfter"), &seconds));
    assert_int_equal(seconds, 86405);
    assert_false(haproxy_time(haproxy_field(answer, "notBefore"), &seconds));
    assert_false(haproxy_time(haproxy_field(answer, "Status"), &seconds));
    unsetenv("TZ");
}

static bool relay_is_unreachable(const char *rows)
{
    return haproxy_relay_is_unreachable(span_text(HEADER), span_text(rows), "web");
}

TEST(a_users_backend_is_not_taken_for_the_relay)
{
    assert_false(relay_is_unreachable("smtp.relay,,2,0,10.0.0.9:25,no check,,,1,80,0,0"));
    assert_false(relay_is_unreachable("webmail.relay,,2,0,unix,no check,,,1,80,0,0"));
}

TEST(the_relay_is_unreachable_if_it_has_failures_and_no_response)
{
    assert_true(relay_is_unreachable("web.relay,,2,0,unix,no check,,,1,80,0,0"));
    assert_false(relay_is_unreachable("web.relay,,2,0,unix,no check,,,1,80,0,10"));
    assert_false(relay_is_unreachable("web.relay,,2,0,unix,no check,,,0,0,0,0"));
    assert_false(relay_is_unreachable("web,,2,0,10.0.0.2:80,DOWN,,,1,80,0,0"));
}

TEST(only_a_version_below_the_minimum_is_unsupported)
{
    static const char *const cases[][2] = {
        {"HA-Proxy version 1.8.27-493ce0b 2020/11/06\n", "1.8.27"},
        {"HA-Proxy version 2.2.9-2+deb11u6 2023/12/23\nStatus: supported\n", "2.2.9"},
        {"a warning\nHAProxy version 2.5.14 2023/05/02", "2.5.14"},
        {"HAProxy version 2.6.0-a1efc04 2022/05/31\n", ""},
        {"HAProxy version 2.10.1\n", ""},
        {"HAProxy version 3.3-dev1\n", ""},
        {"HAProxy version 10.0.0\n", ""},
        {"haproxy: error while loading shared libraries: liblua5.3.so.0\n", ""},
        {"", ""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_true(
            span_equal_text(haproxy_unsupported_version(span_text(cases[i][0])), cases[i][1]));
}
