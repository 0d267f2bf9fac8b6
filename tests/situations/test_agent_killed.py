"""The kernel kills an agent, and the service manager starts it again. One that is not up in three seconds fails."""

from signal import SIGKILL

import pytest


def kill(site, after):
    site.restart("m3", by=SIGKILL, after=after)


@pytest.mark.parametrize("after, snapshots", [(0, False), (2.5, False), (2.5, True)], ids=["0s", "2.5s", "2.5s-snapshot"])
def test_agent_killed(compare, after, snapshots):
    compare(kill, after, snapshots=snapshots)
