"""Pods that die without leaving and come back at new addresses."""

import pytest

from agents import OURS, SERF, wait_until
from testcluster.flavors import BASE, FLAVORS, SEED, STATEFUL

pytestmark = pytest.mark.unsanitized  # it mostly waits for protocol timers

RETURN_SECONDS = 150  # reconnects are 30 s apart, push/pulls as well, and one may miss
SERF_SECONDS = 200  # Serf needs about 60 s to accept a name that it has marked failed


@pytest.mark.parametrize("addresses", ["new", "exchanged"])
@pytest.mark.parametrize("flavor", FLAVORS.values(), ids=FLAVORS)
def test_all_killed_at_once_and_started_again_are_one_cluster(clusters, record_property, flavor,
                                                              addresses):
    cluster = clusters.make(flavor)
    cluster.create(5)
    cluster.wait_one_cluster()
    old = list(cluster.pods)
    cluster.vanish(old)
    again = {"addresses": [pod.host for pod in old[1:] + old[:1]]} if addresses == "exchanged" else {}
    cluster.create(5, **again)
    if flavor.stable_names:
        assert {pod.name for pod in old} == {pod.name for pod in cluster.pods}
    took = cluster.wait_one_cluster(seconds=RETURN_SECONDS)
    record_property("one cluster after seconds:", round(took, 1))


def test_a_new_pod_gets_the_address_of_one_that_has_just_crashed(clusters):
    """For a few seconds, both are listed as alive at that address. That is no finding."""
    cluster = clusters.make(BASE)
    victim = cluster.create(4)[2]
    cluster.wait_one_cluster()
    cluster.vanish([victim])
    cluster.create(addresses=[victim.host])
    cluster.wait_one_cluster()


def held(cluster, name, status):
    def all_do():
        seen = {pod.name: pod.members().get(name, {}).get("status") for pod in cluster.pods}
        return set(seen.values()) == {status}, seen
    wait_until(all_do, f"everybody holds {name} {status}", RETURN_SECONDS)


@pytest.mark.parametrize("state", ["alive", "failed"])
@pytest.mark.parametrize("flavor", [SEED, STATEFUL], ids=lambda flavor: flavor.name)
def test_a_name_moves_to_a_new_address(clusters, record_property, flavor, state):
    cluster = clusters.make(flavor)
    cluster.create(5)
    cluster.wait_one_cluster()
    victim = cluster.pods[2]
    cluster.vanish([victim])
    if state == "failed":
        held(cluster, victim.name, "failed")
    reborn = cluster.create(names=[victim.name])[0]
    assert reborn.host != victim.host
    record_property("moved after seconds:", round(cluster.wait_one_cluster(without_failed=True), 1))


@pytest.mark.parametrize("state", ["alive", "failed"])
def test_a_name_moves_to_a_new_address_among_serf_peers(clusters, hashicorp_serf, record_property, state):
    cluster = clusters.make(SEED)
    for program in (OURS, SERF, SERF, SERF):  # one at a time, or they may form separate clusters
        cluster.create(program=program)
        cluster.wait_one_cluster(seconds=SERF_SECONDS)
    victim = cluster.create()[0]
    cluster.wait_one_cluster(seconds=SERF_SECONDS)
    cluster.vanish([victim])
    if state == "failed":
        held(cluster, victim.name, "failed")
    cluster.create(names=[victim.name])
    took = cluster.wait_one_cluster(seconds=SERF_SECONDS, without_failed=True)
    record_property("moved after seconds:", round(took, 1))
