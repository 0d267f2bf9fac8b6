"""The only network switch restarts, which isolates every machine."""

import pytest


def restart_switch(site, seconds):
    site.network.cut(site.machines.values(), site.machines.values())
    site.wait(seconds)
    site.network.heal()


@pytest.mark.parametrize("seconds", [1, 3])
def test_switch_restarts(compare, seconds):
    compare(restart_switch, seconds)
