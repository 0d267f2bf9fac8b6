"""Pod names are never reused, so departed members are reaped after the timeouts."""

import pytest

from agents import wait_until
from testcluster.flavors import BASE

pytestmark = pytest.mark.unsanitized  # it mostly waits for protocol timers

ROLLS = 20
FORGET_SECONDS = 5  # reaping runs every 15 s


def test_after_many_rollouts_the_table_shrinks_again(clusters, record_property):
    """Observed from a long-lived member, because new members do not learn of those that left earlier."""
    timeouts = {f"SERF_AGENT_{name}_TIMEOUT": f"{FORGET_SECONDS}s"
                for name in ("RECONNECT", "TOMBSTONE")}
    cluster = clusters.make(BASE.with_settings(**timeouts))
    witness = cluster.create()[0]
    rolled = cluster.create(2)
    cluster.wait_one_cluster()
    seen, largest = set(), 0
    for _ in range(ROLLS):
        rolled = cluster.roll(rolled)
        table = witness.members()
        seen |= set(table)
        largest = max(largest, len(table))
    record_property("members at most:", largest)
    assert len(seen) > largest > len(cluster.pods)  # they joined and left, and some were already reaped
    expected = {pod.name for pod in cluster.pods}

    def shrunk():
        table = set(witness.members())
        return table == expected, sorted(table)
    wait_until(shrunk, f"the table is {sorted(expected)}")
    assert len(witness.log_lines("serf: EventMemberReap: ")) == 2 * ROLLS
    cluster.assert_no_member_failed()
