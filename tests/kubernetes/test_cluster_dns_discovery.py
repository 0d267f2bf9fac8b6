"""Discovery through a DNS server that is slow, truncates its answers, has no records or has wrong ones."""

import pytest

from agents import wait_until
from testcluster.flavors import BASE
from testcluster.cluster_dns import GOSSIP_PORT_NAME, srv_name

RECOVER_SECONDS = 120
NOBODY = ["10.2.1.240", "10.2.2.240"]  # no pod ever has them


def wait_tries(pods, count=3):
    """Waits until each pod has made this many discovery attempts."""
    for pod in pods:
        wait_until(lambda: len(pod.log_lines(r"agent: joining: \[")) >= count,
                   f"{pod} tries")


@pytest.mark.parametrize("name", [srv_name(BASE.members), f"_{GOSSIP_PORT_NAME}._tcp.serf-members"],
                         ids=["whole", "short"])
def test_srv_records_lead_to_the_members(clusters, name):
    cluster = clusters.make(BASE.with_settings(SERF_AGENT_RETRY_JOIN=f"srv+{name}"), records=True)
    cluster.create(5)
    cluster.wait_one_cluster()
    cluster.assert_no_member_failed()


@pytest.mark.parametrize("mode,more", [
    ("slow", {"seconds": 3}), ("truncated", {})], ids=["slow", "truncated"])
def test_slow_answers_and_answers_over_tcp_are_used(clusters, mode, more):
    cluster = clusters.make(BASE, odd_names=True)
    cluster.names.behave(mode, **more)
    cluster.create(5)
    cluster.wait_one_cluster(seconds=RECOVER_SECONDS)
    cluster.assert_no_member_failed()


@pytest.mark.parametrize("mode", ["refusing", "silent"])
def test_a_pod_without_an_answer_is_not_ready(clusters, mode):
    """Otherwise a rollout during a DNS outage would replace the cluster with isolated pods."""
    cluster = clusters.make(BASE, odd_names=True)
    cluster.names.behave(mode)
    cluster.create(5)
    wait_tries(cluster.pods)
    assert [pod.get("/health/ready")[0] for pod in cluster.pods] == [503] * 5
    assert [pod.get("/health/live")[0] for pod in cluster.pods] == [200] * 5
    cluster.names.behave("right")
    cluster.wait_one_cluster(seconds=RECOVER_SECONDS)
    for pod in cluster.pods:
        cluster.wait_ready(pod)
    cluster.assert_no_member_failed()


@pytest.mark.parametrize("mode,more", [
    ("empty", {}), ("wrong", {"addresses": NOBODY}), ("slow", {"seconds": 30})],
    ids=["empty", "wrong", "too slow"])
def test_a_wrong_answer_is_retried(clusters, mode, more):
    cluster = clusters.make(BASE, odd_names=True)
    cluster.names.behave(mode, **more)
    cluster.create(5)
    wait_tries(cluster.pods)
    assert max(len(pod.alive()) for pod in cluster.pods) <= 1
    cluster.names.behave("right")
    cluster.wait_one_cluster(seconds=RECOVER_SECONDS)
    cluster.assert_no_member_failed()


def test_a_running_cluster_survives_a_dns_outage(clusters):
    cluster = clusters.make(BASE, odd_names=True)
    cluster.create(3)
    cluster.wait_one_cluster()
    cluster.names.behave("silent")
    cluster.delete([cluster.pods[0]])
    cluster.wait_one_cluster(without_failed=True)
    assert all(pod.ready() for pod in cluster.pods)
    cluster.assert_no_member_failed()


def test_foreign_nodes_in_a_wrong_answer_are_not_joined(clusters):
    """Their addresses are reachable, but they have a different label."""
    cluster = clusters.make(BASE, odd_names=True)
    foreign_nodes = cluster.create(3, flavor=BASE.with_settings(SERF_AGENT_LABEL="other/serf"))
    cluster.wait_one_cluster(foreign_nodes)
    cluster.names.behave("wrong", addresses=[pod.host for pod in foreign_nodes])
    mine = cluster.create(5)
    wait_tries(mine)
    cluster.set_endpoints(mine)
    cluster.names.behave("right")
    cluster.wait_one_cluster(mine, seconds=RECOVER_SECONDS)
    cluster.wait_one_cluster(foreign_nodes)
    for pod in foreign_nodes + mine:
        ours = {other.name for other in (mine if pod in mine else foreign_nodes)}
        assert set(pod.members()) == ours
    cluster.assert_no_member_failed()
