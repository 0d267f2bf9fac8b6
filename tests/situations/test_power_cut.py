"""A power outage hits all machines. They boot again, some a little later."""

from signal import SIGKILL

import pytest


def power_cut(site):
    site.stop("m1", "m2", "m3", "m4", by=SIGKILL)
    site.wait(2)
    site.start("m3", "m4")
    site.wait(1)
    site.start("m1", "m2")


@pytest.mark.parametrize("snapshots", [False, True], ids=["", "snapshots"])
def test_power_cut(compare, snapshots):
    compare(power_cut, snapshots=snapshots)
