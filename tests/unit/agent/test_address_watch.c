#include "unit_test.h"

#include "address_watch.h"

#include <stdio.h>

static struct interface_address addresses[4];
static struct interface_table table = {.addresses = addresses};

static int set_up(void **state)
{
    (void)state;
    table.count = 0;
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

static void assert_choice(const char *interface, const char *advertised, const char *expected)
{
    struct endpoint before;
    assert_true(endpoint_from_text(&before, advertised, 7946));
    struct endpoint after = address_to_advertise(&table, interface, &before);
    assert_string_equal(ADDRESS_TEXT(&after), expected);
}

TEST_F(the_address_stays_when_a_vpn_takes_the_default_route, set_up, NULL)
{
    add("eth0", "192.168.1.5", 24);
    add("tun0", "10.8.0.2", 24)->default_route = true;
    assert_choice(NULL, "192.168.1.5", "192.168.1.5");
}

TEST_F(the_address_stays_when_its_interface_gains_another, set_up, NULL)
{
    add("eth0", "10.8.0.2", 16);
    add("eth0", "192.168.1.5", 24);
    assert_choice(NULL, "192.168.1.5", "192.168.1.5");
    assert_choice("eth0", "192.168.1.5", "192.168.1.5");
}

TEST_F(the_address_changes_when_it_is_gone, set_up, NULL)
{
    add("eth0", "192.168.1.6", 24);
    add("eth1", "10.8.0.2", 16);
    assert_choice(NULL, "192.168.1.5", "10.8.0.2");
    assert_choice("eth0", "192.168.1.5", "192.168.1.6");
}

TEST_F(the_address_changes_when_its_interface_is_down, set_up, NULL)
{
    add("eth0", "192.168.1.5", 24)->up = false;
    add("wlan0", "192.168.2.5", 24);
    assert_choice(NULL, "192.168.1.5", "192.168.2.5");
}

TEST_F(the_address_never_changes_to_a_container_bridge, set_up, NULL)
{
    add("docker0", "172.17.0.1", 16);
    assert_choice(NULL, "192.168.1.5", "192.168.1.5");
}

TEST_F(a_container_bridge_is_given_up_for_a_real_address, set_up, NULL)
{
    add("docker0", "172.17.0.1", 16);
    assert_choice(NULL, "172.17.0.1", "172.17.0.1");
    add("eth0", "192.168.1.5", 24);
    assert_choice(NULL, "172.17.0.1", "192.168.1.5");
    assert_choice("docker0", "172.17.0.1", "172.17.0.1");
}
