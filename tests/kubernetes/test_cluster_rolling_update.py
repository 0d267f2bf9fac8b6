"""A rolling update replaces all pods without any member being marked failed."""

import pytest

from testcluster.flavors import FLAVORS

pytestmark = pytest.mark.unsanitized  # it mostly waits for protocol timers

REPLICAS = 10


@pytest.mark.parametrize("flavor", FLAVORS.values(), ids=FLAVORS)
def test_a_rolling_update_causes_no_failure(clusters, flavor):
    cluster = clusters.make(flavor)
    old = cluster.create(REPLICAS)
    cluster.wait_one_cluster()
    cluster.roll()
    assert not set(old) & set(cluster.pods) and len(cluster.pods) == REPLICAS
    cluster.wait_one_cluster(without_failed=True)
    cluster.all_left(old)
    cluster.assert_no_member_failed()
