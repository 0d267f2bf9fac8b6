"""An operator stops an agent with Ctrl-C, so that it leaves, and starts it again."""

from signal import SIGINT

import pytest


def leave_and_return(site, after):
    site.restart("m3", by=SIGINT, after=after)


@pytest.mark.parametrize("after, snapshots", [(0, False), (3, True)], ids=["0s", "3s-snapshot"])
def test_leave_and_return(compare, after, snapshots):
    compare(leave_and_return, after, snapshots=snapshots)
