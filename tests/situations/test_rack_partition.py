"""Two of five machines lose the network to the others for half a minute."""

import pytest


def cut_off(site):
    site.cut_off("m4", "m5")
    site.wait(30)
    site.reconnect()


@pytest.mark.slow
def test_rack_cut_off(compare):
    compare(cut_off, members=5)
