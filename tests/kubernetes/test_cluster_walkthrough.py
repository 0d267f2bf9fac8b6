"""The original walkthrough: a Service, a replication controller, and scaling."""

import pytest

from testcluster.flavors import BASE, SEED

pytestmark = pytest.mark.unsanitized  # it mostly waits for protocol timers

SCALE_SECONDS = 150  # for fifty on a machine that is busy


def wait_joins_logged(cluster, pod, others):
    for other in others:
        pod.wait_log(rf"serf: EventMemberJoin: {other.name} {other.host}$")


@pytest.mark.parametrize("flavor", [SEED, BASE], ids=lambda flavor: flavor.name)
def test_one_pod_becomes_five_then_fifty_then_three(clusters, record_property, flavor):
    cluster = clusters.make(flavor)
    first = cluster.create()[0]
    cluster.wait_one_cluster()
    for count in (5, 50):
        cluster.scale(count)
        took = cluster.wait_one_cluster(seconds=SCALE_SECONDS)
        record_property(f"{count} are one cluster after seconds:", round(took, 1))
        wait_joins_logged(cluster, first, cluster.pods[1:])
        wait_joins_logged(cluster, cluster.pods[-1], cluster.pods[:-1])
    leaving = cluster.scale(3)
    assert len(leaving) == 47 and first in cluster.pods
    cluster.all_left(leaving)
    cluster.wait_one_cluster(without_failed=True)
    for pod in leaving:
        first.wait_log(rf"serf: EventMemberLeave: {pod.name} {pod.host}$")
    cluster.assert_no_member_failed()


def test_the_log_is_that_of_the_walk_through(clusters):
    cluster = clusters.make(SEED)
    first = cluster.create()[0]
    first.wait_started()
    fifth = cluster.scale(5)[-1]
    cluster.wait_one_cluster()
    for pod in (first, fifth):
        lines = pod.log().splitlines()
        start = lines.index(f"serf: starting args(agent -config-dir {cluster.configuration} -retry-join "
                            f"{cluster.network.service})")
        assert lines[0] == lines[start - 1] == "=" * 70
        pod.wait_log(r"\[INFO\] agent: Joining cluster\.\.\.\(replay: false\)$")
        pod.wait_log(rf"\[INFO\] agent: joining: \[{cluster.network.service}\] replay: false$")
        pod.wait_log(r"\[INFO\] agent: Join completed\. Synced with \d+ initial agents$")
        pod.wait_log(r"\[INFO\] agent: Received event: member-join$")
        wait_joins_logged(cluster, pod, [other for other in cluster.pods if other is not pod])
    cluster.assert_no_member_failed()
