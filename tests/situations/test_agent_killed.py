"""The kernel kills an agent, and the service manager starts it again. One that is not up in three seconds fails."""

from signal import SIGKILL

import pytest

from measure import JOINED_SECONDS


def kill(site, after):
    site.restart("m3", by=SIGKILL, after=after)
    if after == 0:
        site.wait(JOINED_SECONDS + 1)  # or the situation would be over before any event is due at m3


@pytest.mark.parametrize("after, snapshots", [(0, False), (2.5, False), (2.5, True)], ids=["0s", "2.5s", "2.5s-snapshot"])
def test_agent_killed(compare, after, snapshots):
    compare(kill, after, snapshots=snapshots)
