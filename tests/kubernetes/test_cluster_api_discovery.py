"""Discovery through an API server that is slow, rejects requests, or returns garbage."""

import pytest

from agents import wait_until
from testcluster.flavors import API

RECOVER_SECONDS = 120
FAULTS = {"refuses": ("status", 403, "Forbidden", "no"),
          "fails": ("status", 500), "hangs": ("hang",), "garbage": ("garbage",),
          "cut short": ("cut",)}


def wait_tries(pods, count=2):
    for pod in pods:
        wait_until(lambda: len(pod.log_lines(r"agent: joining: \[")) >= count,
                   f"{pod} tries")


@pytest.mark.parametrize("family", [4, 6])
def test_pods_find_each_other_at_a_server_that_is_slow(clusters, family):
    cluster = clusters.make(API, family=family)
    cluster.api.misbehave("slow", 3)
    cluster.create(5)
    cluster.wait_one_cluster(seconds=RECOVER_SECONDS)
    cluster.assert_no_member_failed()


@pytest.mark.parametrize("fault", FAULTS)
def test_a_pod_without_an_answer_is_not_ready_and_retries(clusters, fault):
    cluster = clusters.make(API)
    cluster.api.misbehave(*FAULTS[fault])
    cluster.create(5)
    wait_tries(cluster.pods)
    assert [pod.get("/health/ready")[0] for pod in cluster.pods] == [503] * 5
    cluster.api.behave()
    cluster.wait_one_cluster(seconds=RECOVER_SECONDS)
    for pod in cluster.pods:
        cluster.wait_ready(pod)
    cluster.assert_no_member_failed()


def test_a_running_cluster_survives_an_api_server_outage(clusters):
    cluster = clusters.make(API)
    cluster.create(3)
    cluster.wait_one_cluster()
    cluster.api.misbehave("status", 500)
    cluster.delete([cluster.pods[0]])
    cluster.wait_one_cluster(without_failed=True)
    assert all(pod.ready() for pod in cluster.pods)
    cluster.assert_no_member_failed()
