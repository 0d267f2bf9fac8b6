"""Pods that start at the same instant form one cluster, for any number of pods and any discovery method.

BED_STARTS is the number of starts per case. `make bed-search N=50` runs many more."""

import os

import pytest

from testcluster.flavors import FLAVORS
from pairwise import pairwise

pytestmark = pytest.mark.unsanitized  # it mostly waits for protocol timers

STARTS = int(os.environ.get("BED_STARTS", "3"))
BOUND_SECONDS = 120
FACTORS = {"flavor": list(FLAVORS), "replicas": [5, 20], "hairpin": [True, False],
           "family": [4, 6]}


def name_of(case):
    return "-".join((case["flavor"], str(case["replicas"]), f"IPv{case['family']}",
                     "hairpin" if case["hairpin"] else "no hairpin"))


def start_again_and_again(cluster, replicas, note, starts=STARTS):
    for _ in range(starts):
        cluster.create(replicas)
        note("one cluster after seconds:", round(cluster.wait_one_cluster(seconds=BOUND_SECONDS), 1))
        cluster.assert_no_member_failed()
        cluster.vanish(list(cluster.pods))


@pytest.mark.parametrize("case", pairwise(FACTORS), ids=name_of)
def test_pods_started_at_once_form_one_cluster(clusters, record_property, case):
    cluster = clusters.make(FLAVORS[case["flavor"]], family=case["family"], hairpin=case["hairpin"])
    start_again_and_again(cluster, case["replicas"], record_property)


@pytest.mark.parametrize("hairpin", [True, False])
def test_negative_dns_caching_does_not_delay_the_cluster(
        clusters, record_property, hairpin):
    """Until the cache expires, the Service with a cluster IP leads to the other pods."""
    cluster = clusters.make(FLAVORS["base"], remember=10 * BOUND_SECONDS, hairpin=hairpin)
    start_again_and_again(cluster, 5, record_property, starts=1)
