"""A machine is decommissioned, and its address goes to a member of another cluster."""

from signal import SIGINT, SIGTERM

import pytest


def reuse(site, by, pause):
    site.add("x1", cluster="foreign")
    site.start("x1")
    site.deploy("x1")
    site.wait(6)  # agents retry their seed nodes for the first 5 s
    site.stop("m3", by=by)
    site.wait(pause)
    site.hand_over("m3", "x2", cluster="foreign")
    site.start("x2")
    site.wait(5 + pause)


# Both programs send gossip to a failed member for half a minute. An agent that has its address by then joins them.
@pytest.mark.parametrize("by, pause", [
    pytest.param(SIGINT, 0, id="after-a-leave"),
    pytest.param(SIGTERM, 35, id="after-a-failure", marks=pytest.mark.slow)])
def test_address_reused(compare, by, pause):
    compare(reuse, by, pause)
