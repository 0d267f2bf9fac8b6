"""An autoscaler terminates half of the machines at once. Their agents either leave or are killed."""

from signal import SIGINT, SIGKILL

import pytest


def scale_down(site, by):
    site.stop("m5", "m6", "m7", "m8", by=by)


@pytest.mark.parametrize("by", [SIGINT, SIGKILL], ids=["", "spot-instances"])
def test_scale_down(compare, by):
    compare(scale_down, by, members=8, runs=2)
