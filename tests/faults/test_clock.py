"""Steps the system clock forward and back under a running agent. HashiCorp Serf makes its system calls directly and
cannot be fooled this way, so it acts as an observer."""

import time

import pytest

from agents import OURS, SERF
from moved_clock import MovedClock

pytestmark = pytest.mark.unsanitized  # it preloads a library

WATCH_SECONDS = 7  # longer than a probe round and the shortest suspicion together
HOUR = 3600


@pytest.mark.parametrize("kind", ["ours", "mixed"], indirect=True)
def test_stepping_the_clock_causes_no_failure(cluster, kind, tmp_path):
    clock = MovedClock(tmp_path)
    others = OURS if kind == "ours" else SERF
    steady = cluster.agent(OURS, "steady")
    cluster.grow(others, "witness", join=[steady])
    moved = cluster.prepare(OURS, "moved", join=[steady])
    moved.variables = clock.variables
    moved.start()
    cluster.healthy_after()
    for offset in (2 * HOUR, -24 * HOUR, 365 * 24 * HOUR, 0):
        clock.set(offset)
        mark = moved.log_mark()
        time.sleep(WATCH_SECONDS if offset else 1)
        moved.cli("join", steady.address)
        line = moved.wait_log(r"agent: joining: ", since=mark)[0]
        assert clock.shows(line), f"{line} is not {offset} s away"
        cluster.healthy_after()
    assert cluster.failures_logged() == []
