/* Tests of the address that `serf setup` chooses, on the networks of rented servers. */
#include "unit_test.h"

#include "member_address.h"
#include "words.h"

#include <stdio.h>

/* `machine` has pairs of an interface and an address. eth0 has the default route. */
static void assert_choice(const char *machine, const char *expected)
{
    struct interface_address entries[8];
    struct interface_table table = {entries, 0};
    struct endpoint chosen;
    for (struct span rest = span_text(machine); rest.size > 0; table.count++) {
        struct span name = take_word(&rest);
        struct subnet subnet;
        assert_true(subnet_read(take_word(&rest), &subnet, &(uint16_t){}, IGNORED_ERROR));
        entries[table.count] =
            (struct interface_address){.address = subnet.address,
                                       .prefix_length = subnet.prefix_length,
                                       .up = true,
                                       .default_route = span_equal_text(name, "eth0")};
        snprintf(entries[table.count].interface, IF_NAMESIZE, "%.*s", SPAN_PRINT(name));
    }
    assert_string_equal(member_address_default(&table, &chosen) ? ADDRESS_TEXT(&chosen) : "none",
                        expected);
}

TEST(a_public_address_is_used_if_there_is_no_private_network)
{
    assert_choice("lo 127.0.0.1/8 eth0 2001:db8::1/64 eth0 203.0.113.1/24", "203.0.113.1");
    assert_choice("eth0 169.254.0.2/16 eth0 fe80::1/64 eth0 3fff::1/64", "3fff::1");
    assert_choice("docker0 172.17.0.1/16 eth0 203.0.113.1/32", "203.0.113.1");
    assert_choice("eth1 198.51.100.1/24 eth0 203.0.113.1/24", "203.0.113.1");
    assert_choice("lo 127.0.0.1/8 eth0 fe80::1/64", "none");
}

TEST(a_private_network_of_its_own_comes_before_the_public_interface)
{
    assert_choice("eth0 203.0.113.1/24 eth0 10.19.0.5/16 eth1 10.114.0.2/20", "10.114.0.2");
    assert_choice("eth0 10.19.0.5/16 eth0 203.0.113.1/24 eth1 10.114.0.2/20", "10.114.0.2");
    assert_choice("eth0 203.0.113.1/24 eth0 2001:2::1/64 eth1 10.0.0.2/32", "10.0.0.2");
}

TEST(otherwise_the_private_address_on_the_default_route_stays_the_choice)
{
    assert_choice("eth0 203.0.113.1/24 eth0 192.168.130.5/17 docker0 172.17.0.1/16",
                  "192.168.130.5");
    assert_choice("eth1 10.0.0.2/8 eth0 192.168.1.2/24 eth0 3fff::1/64", "192.168.1.2");
}
