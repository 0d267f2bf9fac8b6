/* What an entry of a list of addresses to join means. */
#include "unit_test.h"

#include "serf.h"

#include <stdio.h>

enum { PORT = 7946 };

static void means(const char *text, enum resolve_kind kind, const char *name, int port)
{
    struct join_address address;
    struct buffer error;
    buffer_init(&error, 1024);
    if (!join_address_read(span_text(text), PORT, &address, &error))
        fail_msg("%s: %s", text, buffer_text(&error));
    assert_int_equal(address.kind, kind);
    if (!span_equal_text(address.name, name))
        fail_msg("%s: %.*s is not %s", text, SPAN_PRINT(address.name), name);
    assert_int_equal(address.port, port);
    buffer_fini(&error);
}

static void refuses(const char *text, const char *reason)
{
    struct join_address address;
    struct buffer error;
    buffer_init(&error, 1024);
    assert_false(join_address_read(span_text(text), PORT, &address, &error));
    assert_string_equal(buffer_text(&error), reason);
    buffer_fini(&error);
}

TEST(a_host_is_written_as_in_every_option)
{
    means("10.0.0.1", RESOLVE_HOST, "10.0.0.1", PORT);
    means("10.0.0.1:1", RESOLVE_HOST, "10.0.0.1", 1);
    means("10.0.0.1:", RESOLVE_HOST, "10.0.0.1", PORT);
    means(" host.example:1\n", RESOLVE_HOST, "host.example", 1);
    means("::1", RESOLVE_HOST, "::1", PORT);
    means("[::1]", RESOLVE_HOST, "::1", PORT);
    means("[::1]:1", RESOLVE_HOST, "::1", 1);
    means("fd00::1%eth0", RESOLVE_HOST, "fd00::1%eth0", PORT);
}

TEST(a_bare_ipv6_address_is_taken_whole)
{
    means("fd00::5:7946", RESOLVE_HOST, "fd00::5:7946", PORT);
}

TEST(a_link_local_address_is_refused_with_the_reason)
{
    static const char *const texts[] = {"fe80::1", "[fe80::1]:7946", "febf::1%eth0", "n1/fe80::1"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct join_address address;
        struct buffer error;
        buffer_init(&error, 1024);
        assert_false(join_address_read(span_text(texts[i]), PORT, &address, &error));
        assert_non_null(strstr(buffer_text(&error), "::1"));
        assert_non_null(strstr(buffer_text(&error), " is link-local, "));
        buffer_fini(&error);
    }
}

TEST(the_name_of_a_member_may_stand_before_its_address)
{
    means("n1/10.0.0.1:1", RESOLVE_HOST, "10.0.0.1", 1);
    means("a:b/::1", RESOLVE_HOST, "::1", PORT);
    refuses("/10.0.0.1", "empty node name provided");
    refuses("n1/", "no host is named");
}

TEST(the_name_of_a_port_is_for_the_host_to_look_up)
{
    means("n1/h:http", RESOLVE_ADDRESS, "h:http", PORT);
    means("[::1]:http", RESOLVE_ADDRESS, "[::1]:http", PORT);
}

TEST(services_and_providers_have_a_prefix)
{
    means("srv+_serf._tcp.example", RESOLVE_SERVICE, "_serf._tcp.example", PORT);
    means(" srv+serf ", RESOLVE_SERVICE, "serf", PORT);
    means("provider=k8s a=b:c/d", RESOLVE_PROVIDER, "provider=k8s a=b:c/d", PORT);
    means("namespace=a provider=k8s", RESOLVE_PROVIDER, "namespace=a provider=k8s", PORT);
    means("\"provider\" = k8s", RESOLVE_PROVIDER, "\"provider\" = k8s", PORT);
    refuses("srv+", "no host is named");
}

TEST(what_names_no_host_is_refused_with_the_reason)
{
    char name[300];
    refuses("", "no host is named");
    refuses(":7946", "no host is named");
    refuses("h:65536", "address h:65536: invalid port; a port is a number from 0 to 65535");
    refuses(":http", "no host is named");
    refuses("http://h:1/", "address http://h:1/: too many colons in address; leave out http:// and "
                           "write h:1");
    refuses("1.2.3.4:5:6", "address 1.2.3.4:5:6: too many colons in address; write host:port, and "
                           "an IPv6 address in brackets");
    snprintf(name, sizeof name, "%0253d.", 0);
    means(name, RESOLVE_HOST, name, PORT);
    snprintf(name, sizeof name, "%0254d", 0);
    refuses(name, "a host name has at most 253 characters");
}
