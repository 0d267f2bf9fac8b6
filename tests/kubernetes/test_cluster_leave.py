"""A deleted pod leaves gracefully: every member logs it, and the process exits by itself."""

import time

import pytest

from agents import wait_until
from testcluster.flavors import FLAVORS

FIFTY_SECONDS = 150  # on a machine that is busy


def leave(cluster, pod, note):
    began = time.monotonic()
    cluster.terminate([pod])
    for other in cluster.pods:
        other.wait_log(rf"serf: EventMemberLeave: {pod.name} {pod.host}$")
    note("logged by all after seconds:", round(time.monotonic() - began, 1))
    cluster.wait_ended([pod])
    note("deleted after seconds:", round(time.monotonic() - began, 1))
    cluster.all_left([pod])
    wait_until(lambda: {other.members().get(pod.name, {}).get("status") for other in cluster.pods} == {"left"},
               "all answer that it has left")


@pytest.mark.parametrize("flavor", FLAVORS.values(), ids=FLAVORS)
def test_a_deleted_pod_is_left(clusters, record_property, flavor):
    cluster = clusters.make(flavor)
    cluster.create(5)
    cluster.wait_one_cluster()
    for pod in cluster.pods[:3]:  # the first one among them
        leave(cluster, pod, record_property)
    cluster.wait_one_cluster(without_failed=True)
    cluster.assert_no_member_failed()


def test_all_members_of_fifty_see_a_leave(clusters, record_property):
    cluster = clusters.make(FLAVORS["base"])
    cluster.create(50)
    cluster.wait_one_cluster(seconds=FIFTY_SECONDS)
    leave(cluster, cluster.pods[0], record_property)
    cluster.assert_no_member_failed()


def test_all_pods_deleted_at_once_exit_by_themselves(clusters):
    cluster = clusters.make(FLAVORS["base"])
    pods = cluster.create(5)
    cluster.wait_one_cluster()
    cluster.delete(list(pods))
    cluster.all_left(pods)
    cluster.assert_no_member_failed()
