"""Two clusters that formed on either side of a network partition."""

import time

import pytest

from testcluster.flavors import BASE, SEED

pytestmark = pytest.mark.unsanitized  # it mostly waits for protocol timers

APART_SECONDS = 15  # the initial phase of frequent discovery is long over
# Each member repeats discovery about once a minute, and may reach its own side.
MERGE_SECONDS = 400


@pytest.mark.parametrize("flavor", [SEED, BASE], ids=lambda flavor: flavor.name)
def test_the_clusters_merge_when_the_partition_heals(clusters, record_property, flavor):
    cluster = clusters.make(flavor)
    cluster.network.cut_node(1, names_too=False)
    pods = cluster.create(6)
    here = [pod for pod in pods if pod.node == 1]
    there = [pod for pod in pods if pod not in here]
    cluster.wait_one_cluster(here)
    cluster.wait_one_cluster(there)
    time.sleep(APART_SECONDS)
    assert [len(group) for group in cluster.partitions()] == [4, 2]
    cluster.network.heal()
    took = cluster.wait_one_cluster(seconds=MERGE_SECONDS)
    record_property("one cluster after seconds:", round(took, 1))
    cluster.assert_no_member_failed()
