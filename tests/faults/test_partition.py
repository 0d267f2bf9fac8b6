"""One-way and two-way network partitions between the halves of a cluster, and how they heal.

Once gossip to dead members has stopped, healing takes up to two reconnect intervals: the first push/pull tells each
side that it is considered failed, and the second carries the refutations. The interval is 5 s here instead of 30."""

import pytest

from partitions import halves, wait_until_each_half_is_alone

pytestmark = pytest.mark.unsanitized  # it mostly waits for protocol timers


def test_a_full_partition_heals(cluster, kind):
    left, right = halves(cluster, kind)
    cluster.network.cut_both_ways(left, right)
    wait_until_each_half_is_alone(cluster, left, right)
    cluster.network.heal()
    cluster.healthy_after()


def test_a_one_way_partition_heals(cluster, kind):
    left, right = halves(cluster, kind)
    cluster.network.cut(left, right)
    wait_until_each_half_is_alone(cluster, left, right)
    cluster.network.heal()
    cluster.healthy_after()


def test_tcp_fallback_covers_one_way_udp_loss(cluster, kind):
    left, right = halves(cluster, kind)
    cluster.network.cut_datagrams(left, right)
    for agent in cluster.agents:
        agent.wait_log(r"\[WARN\] memberlist: Was able to connect to ")
    cluster.network.heal()
    cluster.healthy_after()
    assert cluster.failures_logged() == []
