"""Kubernetes nodes that fail without warning, and then return or are replaced."""

import pytest

from agents import timeout_after
from testcluster.flavors import BASE, SEED

pytestmark = pytest.mark.unsanitized  # it mostly waits for protocol timers

RETURN_SECONDS = 150  # reconnects are 30 s apart, push/pulls as well, and one may miss


@pytest.mark.parametrize("flavor,fault", [(SEED, "bridge"), (BASE, "uplink")],
                         ids=["seed-bridge", "base-uplink"])
def test_a_node_that_was_lost_comes_back(clusters, record_property, flavor, fault):
    """The outage outlasts the suspicion timeout, so each side marks the other failed. If the bridge itself is down, the
    node's pods also lose each other."""
    cluster = clusters.make(flavor)
    cluster.create(6)
    cluster.wait_one_cluster()
    lost = [pod for pod in cluster.pods if pod.node == 1]
    rest = [pod for pod in cluster.pods if pod not in lost]
    assert len(lost) == 2
    (cluster.network.cut_node if fault == "uplink" else cluster.network.unplug_node)(1)
    for pod in rest:
        for gone in lost:
            pod.wait_log(rf"serf: EventMemberFailed: {gone.name} ")
    for pod in lost:
        for gone in rest:  # An isolated member probes up to 8 s apart, and its unconfirmed suspicions last 24 s.
            pod.wait_log(rf"serf: EventMemberFailed: {gone.name} ", timeout_after(4 * 8 + 24))
    cluster.network.heal()
    cluster.network.plug_node(1)
    took = cluster.wait_one_cluster(seconds=RETURN_SECONDS, without_failed=True)
    record_property("one cluster after seconds:", round(took, 1))


def test_a_destroyed_node_is_replaced(clusters):
    """Its pods are recreated elsewhere under new names, and the old names stay failed."""
    cluster = clusters.make(BASE)
    cluster.create(6)
    cluster.wait_one_cluster()
    lost = [pod for pod in cluster.pods if pod.node == 2]
    cluster.vanish(lost)
    cluster.create(len(lost))
    cluster.wait_one_cluster(seconds=RETURN_SECONDS)
    for pod in cluster.pods[:4]:
        for gone in lost:
            pod.wait_log(rf"serf: EventMemberFailed: {gone.name} ")
