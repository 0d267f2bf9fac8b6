"""An autoscaler ends half of the machines at the same time. Agents leave, or are killed with their machines."""

from signal import SIGINT, SIGKILL

import pytest


def scale_down(site, by):
    site.stop("m5", "m6", "m7", "m8", by=by)


# When the last of four failures is known depends on the random order of probes, in both programs: for cserf it is
# 9 to 19 s in nine of ten plays. So one play of some ten is worse than Serf's by chance.
@pytest.mark.parametrize("by, plays", [(SIGINT, 2), (SIGKILL, 5)], ids=["", "spot-instances"])
def test_scale_down(compare, by, runs):
    compare(scale_down, by, members=8, runs=runs)
