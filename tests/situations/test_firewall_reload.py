"""A firewall is reloaded, and refuses everything from others until it has its rules again."""

import pytest


def reload(site, rule, seconds):
    site.firewall("m3", rule)
    site.wait(seconds)
    site.firewall("m3", "accept")


# A member that refuses connections for three seconds has failed.
@pytest.mark.parametrize("rule, seconds", [("drop", 2), ("drop", 4), ("reject with icmpx port-unreachable", 2.5)],
                         ids=["drop-2", "drop-4", "reject-2.5"])
def test_firewall_reload(compare, rule, seconds):
    compare(reload, rule, seconds)
