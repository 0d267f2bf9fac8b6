"""A scheduler and a cache with no options on a real Kubernetes, while some pods are separated from the others.

In each event, no run is doubled, and no page is stale ten seconds after the event has ended."""

import contextlib
import time

import pytest

from agents import REPOSITORY, wait_until
from containers import require_image, version
from real import cluster
from scheduling.application import TIMEOUT_S, Application
from testrunner.released import accepted

pytestmark = [pytest.mark.artifact("image"), pytest.mark.unsharded, pytest.mark.heavy]

IMAGE, RELEASED_IMAGE = f"cserf:{version()}", f"cserf:{version(accepted()[0])}"
APPLICATION_ARCHIVE = REPOSITORY / "dist/cserf-webapp.tar"
JOB = "scheduler"
CUT_S, API_OUTAGE_S, AFTERMATH_S = 35, 60, 10
PROOF_S = 45  # The API server must have answered for 30 s, and the agent tests it every 10.
REPLACEMENT_S = 360  # until Kubernetes replaces the pods of a node that is cut off


@pytest.fixture(scope="module")
def kubernetes(tmp_path_factory, private_network):
    cluster.require()
    require_image(RELEASED_IMAGE, "tools/build-released images")
    if not APPLICATION_ARCHIVE.exists():
        pytest.skip("the application's image is missing: make tutorial-image")
    with cluster.running(tmp_path_factory.mktemp("kubernetes"), [IMAGE, RELEASED_IMAGE]) as started:
        started.load(APPLICATION_ARCHIVE)
        yield started


@pytest.fixture
def application(kubernetes, tmp_path):
    print("The ledger and the logs of the pods are in", tmp_path)
    with Application(kubernetes, tmp_path, ["cserf"], "cached_pages.py") as made:
        (made.shared / "database").mkdir()
        (made.shared / "database").chmod(0o777)
        yield made


@contextlib.contextmanager
def event(application, moves=True):
    """Ends once the pods are one cluster again."""
    began = time.time()
    yield
    pods = application.namespace.wait_one_cluster()
    judged_from = time.time() + AFTERMATH_S

    def stale_pages():
        counts = {entry.pod: int(entry.what) for entry in reversed(application.ledger.entries("pages", "stale"))
                  if entry.time >= judged_from and entry.pod in pods}
        return len(counts) == len(pods) and counts
    assert not any(wait_until(stale_pages, "every pod has read its pages", TIMEOUT_S).values())
    application.wait_running()
    outcome = application.ledger.outcome("cserf", JOB, began, time.time())
    print(outcome)
    assert outcome.doubled == 0 and (outcome.starts > 0) == moves


@contextlib.contextmanager
def runner_cut_off(application):
    [runner] = application.ledger.runners("cserf", JOB)
    node = application.namespace.pods()[runner]["spec"]["nodeName"]
    application.kubernetes.set_connected(node, False)
    try:
        yield runner
    finally:
        application.kubernetes.set_connected(node, True)


def deploy(application, replicas):
    application.deploy(replicas, [JOB])
    application.wait_candidates(application.namespace.pods())


def test_a_rollout_with_another_key_of_an_application_that_starts_slowly(application):
    deploy(application, 3)
    with event(application):
        application.namespace.must("delete", "secret", "webapp-serf-sidecar-key")
        application.namespace.create_sidecar_key("webapp")
        application.namespace.must("set", "env", application.workload, "--containers=webapp", "STARTUP_S=10")
        application.wait_rolled_out(3)


@pytest.mark.parametrize("per_node", [1, 2])
def test_a_node_with_some_of_the_replicas_is_cut_off(application, per_node):
    deploy(application, 3 * per_node)
    assert application.namespace.members_by_node() == [per_node] * 3
    with event(application), runner_cut_off(application):
        time.sleep(CUT_S)


def test_the_node_with_all_replicas_is_cut_off_until_they_are_replaced(kubernetes, application):
    application.namespace.must("cordon", *list(kubernetes.nodes)[1:])
    try:
        deploy(application, 2)
    finally:
        application.namespace.must("uncordon", *list(kubernetes.nodes)[1:])
    time.sleep(PROOF_S)
    with event(application):
        with runner_cut_off(application) as runner:
            wait_until(lambda: set(application.ledger.runners("cserf", JOB)) - {runner}, "a replacement runs the job",
                       REPLACEMENT_S + TIMEOUT_S)
            time.sleep(AFTERMATH_S)
        application.wait_rolled_out(2)


@pytest.mark.parametrize("replicas", [1, 3])
def test_an_outage_of_the_api_server_moves_nothing(kubernetes, application, replicas):
    deploy(application, replicas)
    with event(application, moves=False), kubernetes.api_server_suspended():
        time.sleep(API_OUTAGE_S)


def test_an_upgrade_from_the_last_release(application):
    deploy(application, 3)
    for image in RELEASED_IMAGE, IMAGE:
        with event(application):
            application.namespace.must("set", "image", application.workload, f"serf={image}")
            application.wait_rolled_out(3)
