#include "unit_test.h"

#include "subnet.h"

static struct subnet parsed(const char *text, uint16_t *port)
{
    struct subnet subnet;
    *port = 1;
    assert_true(subnet_is_meant(span_text(text)));
    if (!subnet_read(span_text(text), &subnet, port, IGNORED_ERROR))
        fail_msg("%s", text);
    return subnet;
}

static bool contains(const char *text, const char *address)
{
    uint16_t port;
    struct subnet subnet = parsed(text, &port);
    struct endpoint endpoint;
    assert_true(endpoint_from_text(&endpoint, address, 7946));
    return subnet_contains(&subnet, &endpoint);
}

TEST(a_subnet_may_have_a_port_brackets_and_host_bits)
{
    static const struct {
        const char *text, *subnet;
        uint16_t port;
    } cases[] = {
        {"10.1.0.0/24", "10.1.0.0/24", 1},         {"10.1.0.0/24:8000", "10.1.0.0/24", 8000},
        {"10.1.7.5/22", "10.1.4.0/22", 1},         {" \"10.1.0.0/24\"\r\n", "10.1.0.0/24", 1},
        {"fd00:1::/64", "fd00:1::/64", 1},         {"[fd00:1::/64]", "fd00:1::/64", 1},
        {"fd00:1::/64:8000", "fd00:1::/64", 8000}, {"[fd00:1::5/64]:http", "fd00:1::/64", 80},
        {"0.0.0.0/0:0", "0.0.0.0/0", 0},           {"fd00::1/128", "fd00::1/128", 1},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        uint16_t port;
        struct subnet subnet = parsed(cases[i].text, &port);
        assert_string_equal(SUBNET_TEXT(&subnet), cases[i].subnet);
        assert_int_equal(port, cases[i].port);
    }
}

TEST(an_invalid_subnet_is_rejected_with_the_reason)
{
    static const struct {
        const char *text, *reason;
    } cases[] = {
        {"10.1.0.0/33", "from 0 to 32"},
        {"fd00::/129", "from 0 to 128"},
        {"10.1.0.0/", "invalid prefix length"},
        {"10.1.0.0/-0", "invalid prefix length"},
        {"10.1.0.0/65560", "invalid prefix length"},
        {"10.1.0.0/255.255.255.0", "invalid prefix length"},
        {"10.1.0.0/24:65536", "invalid port"},
        {"10.1.0.0:8000/24", "expected one subnet"},
        {"10.1.0.0/24,10.2.0.0/24", "expected one subnet"},
        {"10.1/16", "expected one subnet"},
        {"web.example/24", "expected one subnet"},
        {"[fd00::/64", "expected one subnet"},
        {"[fd00::]/64", "expected one subnet"},
        {"/24", "expected one subnet"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct subnet subnet;
        uint16_t port;
        BUFFER(error, 256);
        assert_false(subnet_read(span_text(cases[i].text), &subnet, &port, &error));
        if (!strstr(buffer_text(&error), cases[i].text) ||
            !strstr(buffer_text(&error), cases[i].reason))
            fail_msg("%s: %s", cases[i].text, buffer_text(&error));
    }
}

TEST(an_address_or_a_url_is_not_taken_for_a_subnet)
{
    assert_false(subnet_is_meant(span_text("10.1.0.5:7946")));
    assert_false(subnet_is_meant(span_text("http://10.1.0.5:7946/")));
    assert_false(subnet_is_meant(SPAN_EMPTY));
}

TEST(a_subnet_contains_the_addresses_with_its_prefix_and_family)
{
    assert_true(contains("10.1.4.0/22", "10.1.7.255"));
    assert_false(contains("10.1.4.0/22", "10.1.8.0"));
    assert_false(contains("10.1.4.0/22", "10.1.3.255"));
    assert_true(contains("0.0.0.0/0", "192.0.2.1"));
    assert_false(contains("0.0.0.0/0", "fd00::1"));
    assert_false(contains("fd00::1/128", "10.0.0.1"));
    assert_true(contains("fd00:1::/64", "fd00:1::5"));
    assert_false(contains("fd00:1::/64", "fd00:1:0:1::5"));
    assert_false(subnet_contains(&(struct subnet){}, &(struct endpoint){}));
}
