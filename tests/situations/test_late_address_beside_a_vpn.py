"""An agent starts while its machine has only a VPN address, which the other machines cannot reach. The right address
arrives three seconds later."""

from scenario import AWAY, UP


def start_early(site):
    site.add("m5")
    site.add_vpn("m5")
    site.take_address("m5")
    site.start("m5", state=AWAY)
    site.wait(3)
    site.give_address("m5")
    site.machines["m5"].becomes(UP)


def test_late_address_beside_a_vpn(compare):
    compare(start_early)
