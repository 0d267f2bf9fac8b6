"""The network service restarts on a machine that also has a VPN, which the other machines cannot reach."""

import pytest

from scenario import AWAY, UP


def start_with_vpn(site):
    site.add("m5")
    site.add_vpn("m5")
    site.start("m5")
    site.wait_until_right()


def restart_network(site):
    start_with_vpn(site)
    site.take_address("m5")
    site.wait(2)
    site.give_address("m5")


def lose_network(site):
    start_with_vpn(site)
    site.machines["m5"].becomes(AWAY)
    site.take_address("m5")
    site.wait(15)
    site.give_address("m5")
    site.machines["m5"].becomes(UP)


def test_network_restart(compare):
    compare(restart_network)


@pytest.mark.slow
def test_network_outage_beside_a_vpn(compare):
    compare(lose_network)
