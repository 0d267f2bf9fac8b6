"""A partition that outlasts all gossip about it, including gossip to dead members. Only reconnecting can heal it."""

import time

import pytest

from partitions import GOSSIP_TO_THE_DEAD_SECONDS, halves, wait_until_each_half_is_alone

pytestmark = pytest.mark.unsanitized  # it mostly waits for protocol timers


@pytest.mark.parametrize("kind", ["ours", "mixed"], indirect=True)
def test_a_long_partition_heals_by_reconnecting(cluster, kind):
    left, right = halves(cluster, kind)
    cluster.network.cut_both_ways(left, right)
    wait_until_each_half_is_alone(cluster, left, right)
    time.sleep(GOSSIP_TO_THE_DEAD_SECONDS + 2)
    cluster.network.heal()
    cluster.healthy_after()
