"""An autoscaler terminates half of the machines at once. Their agents either leave or are killed."""

from signal import SIGINT, SIGKILL

import pytest


def scale_down(site, by):
    site.stop("m5", "m6", "m7", "m8", by=by)


# The time to detect the last of four failures depends on the random probe order, in both programs. For cserf it is 9 to
# 19 s in nine of ten runs, so a single run can be worse than Serf's by chance.
@pytest.mark.parametrize("by, runs", [(SIGINT, 2), (SIGKILL, 5)], ids=["", "spot-instances"])
def test_scale_down(compare, by, runs):
    compare(scale_down, by, members=8, runs=runs)
