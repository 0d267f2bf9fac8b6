"""Two of five machines are partitioned from the others for half a minute."""

import pytest


def cut_off(site):
    site.cut_off("m4", "m5")
    site.wait(30)
    site.reconnect()


@pytest.mark.slow
def test_rack_partition(compare):
    compare(cut_off, members=5, mtu_checks=8)  # Afterward, the missed events are gossiped in large datagrams.
