"""Two clusters that came into being on both sides of a broken network."""

import time

import pytest

from testcluster.flavors import BASE, SEED

APART_SECONDS = 15  # members have long stopped to make sure that they found everybody
# Each looks once a minute or so, and may meet its own side.
MERGE_SECONDS = 400


@pytest.mark.parametrize("flavor", [SEED, BASE], ids=lambda flavor: flavor.name)
def test_they_find_each_other_when_it_is_whole_again(clusters, record_property, flavor):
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
