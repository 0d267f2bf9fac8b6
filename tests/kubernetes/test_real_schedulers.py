"""A scheduler with no options on a real Kubernetes, in the scenarios of `make bench-lease`.

That target counts skipped runs, which depend on the machine's speed. These tests check where the job runs."""

import pytest

from agents import wait_until
from real import cluster
from scheduling import scenarios
from scheduling.application import ARCHIVES, TIMEOUT_S, Application

pytestmark = [pytest.mark.artifact("image"), pytest.mark.unsharded, pytest.mark.heavy]


@pytest.fixture(scope="module")
def kubernetes(tmp_path_factory, private_network):
    cluster.require()
    if not all(archive.exists() for archive in ARCHIVES):
        pytest.skip("the image archives are missing: make image tutorial-image")
    with cluster.running(tmp_path_factory.mktemp("kubernetes"), []) as started:
        for archive in ARCHIVES:
            started.load(archive)
        yield started


@pytest.fixture
def application(kubernetes, tmp_path):
    print("The ledger and the logs of the pods are in", tmp_path)
    with Application(kubernetes, tmp_path, ["cserf"]) as made:
        yield made


@pytest.mark.parametrize("scenario", [scenarios.scale_up, scenarios.bad_release, scenarios.api_outage])
def test_a_healthy_runner_keeps_its_jobs(application, scenario):
    for job, outcome in scenario(application)["cserf"].items():
        assert (outcome.starts, outcome.longest_gap) == (0, 0), job


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
def test_a_rollout_neither_doubles_a_run_nor_interrupts_the_long_task(application, kind):
    for job, outcome in scenarios.rollout(application, 3, kind)["cserf"].items():
        assert outcome.starts > 0 and (outcome.doubled, outcome.interrupted) == (0, 0), job


def test_a_runner_whose_node_is_cut_off_stops_before_its_successor_starts(application):
    for job, outcome in scenarios.cut_off_node(application)["cserf"].items():
        assert outcome.starts > 0 and outcome.doubled == 0, job


def test_a_pod_finishes_its_long_task_and_leaves_within_the_default_grace_period(application):
    job = scenarios.JOBS[0]
    application.deploy(2, [job])
    namespace = application.namespace
    pods = namespace.wait_one_cluster().keys()
    [task] = wait_until(lambda: application.ledger.unfinished("cserf", job), "the long task is running")
    runner = task.pod  # The long task has a job of its own, which may run in either pod.
    [peer] = pods - {runner}
    assert namespace.get("pod", runner)["spec"]["terminationGracePeriodSeconds"] == 30
    namespace.must("delete", "pod", runner)
    wait_until(lambda: namespace.members(peer)[runner]["status"] in ("left", "failed"), "the pod is gone", TIMEOUT_S)
    assert namespace.events(peer, "Leave", runner) and not namespace.events(peer, "Failed")
    assert task not in application.ledger.unfinished("cserf", job)
