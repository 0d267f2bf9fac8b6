"""Pods that give way to others, one after another: nobody is held failed meanwhile."""

import pytest

from testcluster.flavors import FLAVORS

REPLICAS = 10


@pytest.mark.parametrize("flavor", FLAVORS.values(), ids=FLAVORS)
def test_an_update_leaves_nobody_failed(clusters, flavor):
    cluster = clusters.make(flavor)
    old = cluster.create(REPLICAS)
    cluster.wait_one_cluster()
    cluster.roll()
    assert not set(old) & set(cluster.pods) and len(cluster.pods) == REPLICAS
    cluster.wait_one_cluster(without_failed=True)
    cluster.all_left(old)
    cluster.assert_no_member_failed()
