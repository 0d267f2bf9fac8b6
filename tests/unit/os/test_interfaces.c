#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include "unit_test.h"

#include "interfaces.h"

static struct endpoint address(const char *text)
{
    struct endpoint endpoint;
    assert_true(endpoint_from_text(&endpoint, text, 0));
    return endpoint;
}

static struct interface_address entry(const char *interface, const char *text, uint8_t length,
                                      bool up, bool default_route)
{
    struct interface_address result = {.address = address(text),
                                       .prefix_length = length,
                                       .up = up,
                                       .default_route = default_route};
    snprintf(result.interface, sizeof result.interface, "%s", interface);
    snprintf(result.label, sizeof result.label, "%s", interface);
    return result;
}

static const char *chosen(struct interface_address *entries, size_t count)
{
    static char text[ADDRESS_TEXT_SIZE];
    struct interface_table table = {entries, count};
    struct endpoint choice;
    if (!private_address_choose(&table, &choice))
        return "none";
    return endpoint_address_text(&choice, text);
}

TEST(the_interface_of_the_default_route_comes_first)
{
    struct interface_address entries[] = {
        entry("lo", "127.0.0.1", 8, true, false),
        entry("docker0", "172.17.0.1", 16, true, false),
        entry("eth0", "fd00::2", 64, true, true),
        entry("eth0", "192.168.1.5", 24, true, true),
    };
    assert_string_equal(chosen(entries, 4), "192.168.1.5");
}

TEST(ipv4_comes_before_ipv6_and_the_larger_network_before_the_smaller)
{
    struct interface_address entries[] = {
        entry("a", "fd00::2", 7, true, false),
        entry("b", "192.168.1.5", 24, true, false),
        entry("c", "10.0.0.5", 8, true, false),
        entry("d", "10.0.0.6", 8, true, false),
    };
    assert_string_equal(chosen(entries, 4), "10.0.0.5");
    assert_string_equal(chosen(entries, 2), "192.168.1.5");
    assert_string_equal(chosen(entries, 1), "fd00::2");
}

TEST(public_unforwardable_and_downed_addresses_are_passed_over)
{
    struct interface_address entries[] = {
        entry("lo", "127.0.0.1", 8, true, false),     entry("eth0", "8.8.8.8", 24, true, true),
        entry("eth0", "169.254.7.7", 16, true, true), entry("eth0", "fe80::1", 64, true, true),
        entry("eth0", "192.0.2.2", 24, true, true),   entry("eth1", "10.0.0.1", 8, false, false),
    };
    assert_string_equal(chosen(entries, 6), "none");
}

TEST(a_bridge_to_containers_comes_after_every_address_that_leads_to_other_machines)
{
    struct interface_address entries[] = {
        entry("docker0", "172.17.0.1", 16, true, false),
        entry("br-0123456789ab", "172.18.0.1", 16, true, false),
        entry("eth0", "10.77.0.5", 24, true, false),
    };
    assert_string_equal(chosen(entries, 3), "10.77.0.5");
    entries[2] = entry("eth0", "8.8.8.8", 24, true, true);
    assert_string_equal(chosen(entries, 3), "8.8.8.8");
    assert_string_equal(chosen(entries, 2), "172.17.0.1");
    entries[2] = entry("br-lan", "192.168.1.1", 24, true, false);
    assert_string_equal(chosen(entries, 3), "192.168.1.1");
}

TEST(private_is_what_rfc_6890_lists)
{
    const char *inside[] = {"10.255.0.1",  "100.64.0.1", "100.127.255.255", "172.31.0.1",
                            "192.168.0.9", "198.19.0.1", "240.0.0.1",       "127.0.0.1",
                            "::1",         "fd12::1",    "fe80::1",         "64:ff9b::1"};
    const char *outside[] = {"8.8.8.8",    "11.0.0.1",  "100.128.0.1", "172.32.0.1",
                             "198.20.0.1", "223.0.0.1", "2600::1",     "::2"};
    struct endpoint endpoint;
    for (size_t i = 0; i < sizeof inside / sizeof *inside; i++) {
        endpoint = address(inside[i]);
        assert_true(address_is_private(&endpoint));
    }
    for (size_t i = 0; i < sizeof outside / sizeof *outside; i++) {
        endpoint = address(outside[i]);
        assert_false(address_is_private(&endpoint));
    }
}

TEST(an_interface_gives_its_first_address_that_is_not_link_local)
{
    struct interface_address entries[] = {
        entry("eth0", "169.254.1.1", 16, true, false),
        entry("eth1", "10.0.0.1", 8, true, false),
        entry("eth0", "10.0.0.2", 8, true, false),
    };
    struct interface_table table = {entries, 3};
    struct endpoint found, wanted = address("10.0.0.2"), other = address("10.0.0.1");
    assert_true(interface_first_address(&table, "eth0", &found));
    assert_true(endpoint_equal(&found, &wanted));
    assert_true(interface_has_address(&table, "eth0", &wanted));
    assert_false(interface_has_address(&table, "eth0", &other));
    assert_true(interface_has_address(&table, "eth0", NULL));
    assert_false(interface_has_address(&table, "eth2", NULL));
    assert_false(interface_first_address(&table, "eth2", &found));
}

TEST(an_address_with_a_label_belongs_to_its_interface)
{
    struct interface_address entries[] = {
        entry("eth0", "10.0.0.1", 8, true, false),
        entry("eth0", "10.0.0.2", 8, true, false),
    };
    snprintf(entries[1].label, sizeof entries[1].label, "eth0:1");
    struct interface_table table = {entries, 2};
    struct endpoint found, labelled = address("10.0.0.2");
    assert_true(interface_has_address(&table, "eth0", &labelled));
    assert_true(interface_first_address(&table, "eth0:1", &found));
    assert_true(endpoint_equal(&found, &labelled));
    assert_false(interface_has_address(&table, "eth0:2", NULL));
}

static const char ipv4_routes[] =
    "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT    \n"
    "wlan0\t00000000\t0101A8C0\t0003\t0\t0\t600\t00000000\t0\t0\t0  \n"
    "eth0\t00000000\t010200C0\t0003\t0\t0\t100\t00000000\t0\t0\t0  \n"
    "tun0\t00000000\t00000000\t0001\t0\t0\t0\t00000080\t0\t0\t0  \n"
    "down0\t00000000\t010200C0\t0002\t0\t0\t1\t00000000\t0\t0\t0  \n"
    "eth1\t000200C0\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0  \n";

static const char ipv6_routes[] =
    "fd000000000000000000000000000000 40 00000000000000000000000000000000 00 "
    "00000000000000000000000000000000 00000100 00000001 00000000 00000001     eth5\n"
    "00000000000000000000000000000000 00 00000000000000000000000000000000 00 "
    "fd000000000000000000000000000001 00000400 00000002 00000000 00000003     eth6\n"
    "00000000000000000000000000000000 00 00000000000000000000000000000000 00 "
    "00000000000000000000000000000000 ffffffff 00000001 00000000 00200200       lo\n";

TEST(the_default_route_with_the_lowest_metric_names_the_interface)
{
    char interface[IF_NAMESIZE];
    assert_true(default_route_interface(span_text(ipv4_routes), span_text(ipv6_routes), interface));
    assert_string_equal(interface, "eth0");
    assert_true(default_route_interface(SPAN_EMPTY, span_text(ipv6_routes), interface));
    assert_string_equal(interface, "eth6");
    assert_false(default_route_interface(SPAN_EMPTY, SPAN_EMPTY, interface));
    assert_false(default_route_interface(span_text("a 0 0"), span_text("\n\n x"), interface));
}

TEST(the_machine_has_a_loopback_interface)
{
    struct interface_table table;
    struct buffer error;
    struct endpoint loopback = address("127.0.0.1");
    buffer_init(&error, 256);
    assert_true(interface_table_read(&table, &error));
    assert_true(interface_has_address(&table, "lo", &loopback));
    assert_true(interface_exists("lo"));
    assert_false(interface_exists("no-such-one"));
    interface_table_fini(&table);
    buffer_fini(&error);
}

static const char *chosen_in(const char *text, const char *interface)
{
    static char result[ADDRESS_TEXT_SIZE];
    struct interface_address entries[] = {
        entry("lo", "127.0.0.1", 8, true, false),    entry("cni0", "10.42.0.1", 16, true, false),
        entry("eth1", "10.1.0.9", 32, true, false),  entry("eth1", "10.1.0.5", 24, true, false),
        entry("eth1", "10.1.0.6", 24, true, false),  entry("eth1", "fd00:1::5", 64, true, false),
        entry("eth2", "10.2.0.5", 24, false, false),
    };
    struct interface_table table = {entries, sizeof entries / sizeof *entries};
    struct subnet subnet;
    struct endpoint choice;
    uint16_t port;
    assert_true(subnet_read(span_text(text), &subnet, &port, IGNORED_ERROR));
    if (!subnet_address_choose(&table, &subnet, interface, &choice))
        return "none";
    return endpoint_address_text(&choice, result);
}

TEST(a_subnet_matches_addresses_of_interfaces_that_are_up)
{
    assert_string_equal(chosen_in("fd00:1::/64", NULL), "fd00:1::5");
    assert_string_equal(chosen_in("10.2.0.0/24", NULL), "none");
    assert_string_equal(chosen_in("10.0.0.0/8", "cni0"), "10.42.0.1");
    assert_string_equal(chosen_in("10.1.0.0/24", "cni0"), "none");
}

TEST(among_several_matches_bridges_and_floating_addresses_come_last)
{
    assert_string_equal(chosen_in("10.0.0.0/8", NULL), "10.1.0.5");
    assert_string_equal(chosen_in("10.1.0.6/24", NULL), "10.1.0.6");
}

/* A subnet selects the older of the two addresses, and the other choices select the newer. */
static void assert_older_is(size_t older, struct interface_address first,
                            struct interface_address second)
{
    struct interface_address entries[] = {first, second};
    const struct interface_table table = {entries, 2};
    const struct subnet subnet = {address("fd00::"), 64};
    struct endpoint choice;
    assert_true(subnet_address_choose(&table, &subnet, NULL, &choice));
    assert_true(endpoint_equal(&choice, &entries[older].address));
    assert_true(private_address_choose(&table, &choice));
    assert_true(endpoint_equal(&choice, &entries[1 - older].address));
    assert_true(interface_first_address(&table, "eth0", &choice));
    assert_true(endpoint_equal(&choice, &entries[1 - older].address));
}

TEST(the_order_of_ipv6_addresses_matters_only_if_their_ages_are_equal)
{
    struct interface_address low = entry("eth0", "fd00::5", 64, true, true);
    struct interface_address high = entry("eth0", "fd00::99", 64, true, true);
    assert_older_is(1, low, high);
    assert_older_is(1, high, low);
    low.created++;
    assert_older_is(1, low, high);
    assert_older_is(0, high, low);
}

TEST(loopback_matches_only_its_own_subnet)
{
    assert_string_equal(chosen_in("0.0.0.0/0", NULL), "10.1.0.5");
    assert_string_equal(chosen_in("127.0.0.0/8", NULL), "127.0.0.1");
}

TEST(global_ipv6_addresses_are_public_even_if_serf_counts_them_as_private)
{
    static const char *const public[] = {"2001:470::5", "2002:808:808::1", "2a00::1", "8.8.8.8"};
    static const char *const private[] = {"fd00::1", "::1", "10.0.0.1", "100.100.7.3"};
    for (size_t i = 0; i < 4; i++) {
        struct endpoint first = address(public[i]), second = address(private[i]);
        assert_true(address_is_public(&first));
        assert_false(address_is_public(&second));
    }
}
