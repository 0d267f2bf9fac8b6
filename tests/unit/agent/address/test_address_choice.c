#include "unit_test.h"

#include "address_choice.h"

#include <stdio.h>

static struct interface_address addresses[4];
static struct interface_table table = {.addresses = addresses};

static struct address_scope scope;
static struct interface_address primary;

static int set_up(void **state)
{
    (void)state;
    table.count = 0;
    scope = (struct address_scope){};
    return 0;
}

static struct interface_address *add(const char *interface, const char *address, uint8_t prefix)
{
    struct interface_address *entry = &addresses[table.count++];
    *entry = (struct interface_address){.prefix_length = prefix, .up = true};
    snprintf(entry->interface, sizeof entry->interface, "%s", interface);
    snprintf(entry->label, sizeof entry->label, "%s", interface);
    assert_true(endpoint_from_text(&entry->address, address, 0));
    return entry;
}

static void start_with(const char *interface, const char *address)
{
    primary = *add(interface, address, 24);
    table.count--;
}

static void assert_move(const char *current, enum address_move expected, const char *expected_next)
{
    struct endpoint before, next;
    assert_true(endpoint_from_text(&before, current, 7946));
    assert_int_equal(address_choose_next(&table, &scope, &primary, &before, &next), expected);
    if (expected != ADDRESS_STAYS)
        assert_string_equal(ADDRESS_TEXT(&next), expected_next);
}

TEST_F(a_vpn_that_takes_the_default_route_is_used_only_if_the_address_is_unreachable, set_up, NULL)
{
    primary = *add("eth0", "192.168.1.5", 24);
    add("tun0", "10.8.0.2", 24)->default_route = true;
    assert_move("192.168.1.5", ADDRESS_IF_UNREACHABLE, "10.8.0.2");
}

TEST_F(the_address_stays_when_its_interface_gains_another, set_up, NULL)
{
    primary = *add("eth0", "192.168.1.5", 24);
    add("eth0", "192.168.1.6", 24);
    assert_move("192.168.1.5", ADDRESS_STAYS, NULL);
    scope.interface = "eth0";
    assert_move("192.168.1.5", ADDRESS_STAYS, NULL);
}

TEST_F(a_new_lease_is_preferred_to_another_network, set_up, NULL)
{
    start_with("eth0", "192.168.1.5");
    add("eth0", "192.168.1.6", 24);
    add("eth1", "10.8.0.2", 16);
    assert_move("192.168.1.5", ADDRESS_TO_PRIMARY, "192.168.1.6");
    assert_move("10.8.0.2", ADDRESS_TO_PRIMARY, "192.168.1.6");
    assert_move("192.168.1.6", ADDRESS_IF_UNREACHABLE, "10.8.0.2");
}

TEST_F(a_fallback_is_given_up_when_the_primary_address_returns, set_up, NULL)
{
    struct interface_address *wired = add("eth0", "192.168.1.5", 24);
    add("vpn0", "10.8.0.2", 8);
    primary = *wired;
    wired->up = false;
    assert_move("192.168.1.5", ADDRESS_TO_FALLBACK, "10.8.0.2");
    assert_move("10.8.0.2", ADDRESS_STAYS, NULL);
    wired->up = true;
    assert_move("10.8.0.2", ADDRESS_TO_PRIMARY, "192.168.1.5");
}

TEST_F(a_fallback_is_given_up_for_another_subnet_only_if_it_is_unreachable, set_up, NULL)
{
    start_with("eth0", "192.168.1.5");
    add("eth1", "10.8.0.2", 16);
    add("eth0", "192.168.7.5", 24);
    assert_move("10.8.0.2", ADDRESS_IF_UNREACHABLE, "192.168.7.5");
    assert_move("192.168.1.5", ADDRESS_TO_PRIMARY, "192.168.7.5");
}

TEST_F(the_other_family_on_the_same_interface_is_only_a_fallback, set_up, NULL)
{
    start_with("eth0", "192.168.1.5");
    add("eth0", "fd00::5", 64);
    assert_move("192.168.1.5", ADDRESS_TO_FALLBACK, "fd00::5");
    scope.interface = "eth0";
    assert_move("192.168.1.5", ADDRESS_TO_FALLBACK, "fd00::5");
    add("eth0", "192.168.1.6", 24);
    assert_move("fd00::5", ADDRESS_TO_PRIMARY, "192.168.1.6");
}

TEST_F(the_address_never_leaves_its_subnet, set_up, NULL)
{
    start_with("eth0", "192.168.1.5");
    scope.subnet = (struct subnet){primary.address, 24};
    add("eth0", "10.8.0.2", 16);
    assert_move("192.168.1.5", ADDRESS_STAYS, NULL);
    add("eth0", "192.168.1.6", 24);
    assert_move("192.168.1.5", ADDRESS_TO_PRIMARY, "192.168.1.6");
}

TEST_F(the_address_never_changes_to_a_container_bridge, set_up, NULL)
{
    start_with("eth0", "192.168.1.5");
    add("docker0", "172.17.0.1", 16);
    assert_move("192.168.1.5", ADDRESS_STAYS, NULL);
}

TEST_F(a_container_bridge_is_given_up_for_a_real_address, set_up, NULL)
{
    primary = *add("docker0", "172.17.0.1", 16);
    assert_move("172.17.0.1", ADDRESS_STAYS, NULL);
    add("eth0", "192.168.1.5", 24);
    assert_move("172.17.0.1", ADDRESS_OFF_BRIDGE, "192.168.1.5");
    scope.interface = "docker0";
    assert_move("172.17.0.1", ADDRESS_STAYS, NULL);
}
