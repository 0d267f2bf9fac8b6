"""Both charts are upgraded from the last release and rolled back on a real Kubernetes, without a split or a lost event.

An extra pod of the last release, the observer, stays in the cluster throughout and sends numbered events. Every member
answers each of them with an event of its own, so the observer's log shows delivery in both directions, even for pods
that are gone."""

import collections
import json
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from agents import wait_until
from chart import CHART
from containers import require_image, version
from manifests import DIRECTORY, containers_of, must, unpack
from real import cluster
from real.namespace import Namespace
from sidecar import running_chart
from testrunner.released import accepted

pytestmark = [pytest.mark.artifact("image"), pytest.mark.unsharded]

RELEASE = accepted()[0]  # the commit of the last one
IMAGE, RELEASED_IMAGE = f"cserf:{version()}", f"cserf:{version(RELEASE)}"
APPLICATION = {"name": "shop", "image": RELEASED_IMAGE, "command": ["/bin/sh", "-c", "trap exit TERM; sleep 9999 & wait"]}
# An answer has the address of its sender, because a StatefulSet reuses names.
SETTINGS = {"event_handlers": ['user=case $SERF_USER_EVENT in ping-*) '
                               'serf event -coalesce=false "$SERF_AGENT_ADVERTISE-got-$SERF_USER_EVENT" ;; esac']}
SENDER = "until [ -e /dev/shm/stop ]; do serf event -coalesce=false ping-$((++n)); sleep 0.5; done; touch /dev/shm/stopped"


@pytest.fixture(scope="module")
def kubernetes(tmp_path_factory, private_network):
    cluster.require()
    require_image(RELEASED_IMAGE, "tools/build-released images")
    with cluster.running(tmp_path_factory.mktemp("kubernetes"), [IMAGE, RELEASED_IMAGE]) as started:
        yield started


def in_observer(namespace, script):
    return namespace.must("exec", "observer", "--container=serf", "--", "sh", "-c", script)


def add_observer(namespace, workload):
    pod = namespace.get(workload)["spec"]["template"]
    if workload.startswith("statefulset/"):
        pod["spec"].setdefault("volumes", []).append({"name": "snapshot", "emptyDir": {}})
    namespace.create({"apiVersion": "v1", "kind": "Pod", **pod, "metadata": {**pod["metadata"], "name": "observer"}})


Observed = collections.namedtuple("Observed", "sent due answered")


def observe(namespace):
    """Returns how many events were sent, and for each member's address the first that it must answer and those it has."""
    sent, due, answered = 0, {}, collections.defaultdict(list)
    for line in namespace.must("logs", "observer", "--container=serf").splitlines():
        if match := re.search(r"EventMemberJoin: \S+ (\S+)", line):
            due.setdefault(match[1], sent + 1)
        elif match := re.search(r"Received event: user-event: ping-(\d+)$", line):
            sent = int(match[1])
        elif match := re.search(r"Received event: user-event: (\S+)-got-ping-(\d+)$", line):
            answered[match[1]].append(int(match[2]))
    return Observed(sent, due, answered)


def check_that_no_event_was_lost(namespace, replicas):
    """Each pod has answered every event from its join until it shut down, and only one pod at a time was away."""
    running = namespace.wait_one_cluster().values()

    def complete():
        seen = observe(namespace)
        missing = {}
        for address, first in seen.due.items():
            last = seen.sent if address in running else max([first, *seen.answered[address]])
            missing[address] = set(range(first, last + 1)) - set(seen.answered[address])
        return not any(missing.values()) and seen, missing
    seen = wait_until(complete, "every member has answered every event")
    assert len(seen.due) == 3 * replicas + 1
    assert all(len(numbers) == len(set(numbers)) for numbers in seen.answered.values()), "an event was delivered twice"
    answers = collections.Counter(number for numbers in seen.answered.values() for number in numbers)
    assert min(answers[number] for number in range(1, seen.sent + 1)) >= replicas  # with the observer's own
    return seen.sent, sum(answers.values())


def check_upgrade_and_rollback(namespace, workload, upgrade, roll_back):
    """Returns the number of events and of answers."""
    namespace.wait_rolled_out(workload)
    add_observer(namespace, workload)
    replicas = len(namespace.wait_one_cluster()) - 1
    in_observer(namespace, f"({SENDER}) </dev/null >/dev/null 2>&1 &")
    wait_until(lambda: observe(namespace).sent > 1, "the observer sends events")
    for step, image in ((upgrade, IMAGE), (roll_back, RELEASED_IMAGE)):
        step()
        namespace.wait_rolled_out(workload)
        namespace.wait_one_cluster()
        pods = [pod for name, pod in namespace.pods().items() if name != "observer"]
        assert [each["image"] for _, each in containers_of(pods) if each["name"] == "serf"] == [image] * replicas
        sent = observe(namespace).sent
        wait_until(lambda sent=sent: observe(namespace).sent > sent + 1, "the newest pod has been sent an event")
    in_observer(namespace, "touch /dev/shm/stop; until [ -e /dev/shm/stopped ]; do sleep 0.1; done")
    assert not namespace.events("observer", "Failed")
    return check_that_no_event_was_lost(namespace, replicas)


def with_helm(namespace, workload, old, new, values):
    namespace.helm("install", "serf", old, "--values=-", input=json.dumps(values))
    return check_upgrade_and_rollback(
        namespace, workload, lambda: namespace.helm("upgrade", "serf", new, "--values=-", input=json.dumps(values)),
        lambda: namespace.helm("rollback", "serf"))


def rendered_for_another_namespace(namespace, workload, old, new, values):
    """The last release was rendered without a namespace, and the upgrade is rendered with one."""
    def apply(chart, *words):
        done = namespace.cluster.run("helm", "template", "serf", chart, "--skip-tests", "--values=-", *words,
                                     input=json.dumps(values))
        assert done.returncode == 0, done.stderr
        namespace.must("apply", "--filename=-", input=done.stdout)
    apply(old)
    return check_upgrade_and_rollback(namespace, workload, lambda: apply(new, f"--namespace={namespace.name}"),
                                      lambda: apply(old))


def run_scenario(kubernetes, released, directory, name):
    chart, _, way = name.partition("-")
    if chart == "sidecar":
        namespace, workload = Namespace(kubernetes, name, "baseline", "app=shop"), "deployment/shop"
        old = running_chart(directory / "old", APPLICATION, released / "helm/cserf-sidecar")
        new = running_chart(directory / "new", APPLICATION)
        values = {"cserf-sidecar": {"settings": SETTINGS}}
    else:
        kubernetes.add_volumes()
        namespace, workload = Namespace(kubernetes, name), f"{chart}/serf"
        old, new = released / "helm/serf", CHART
        kind = {"deployment": "Deployment", "statefulset": "StatefulSet"}[chart]
        values = {"kind": kind, "settings": SETTINGS}
    if way == "helm":
        return with_helm(namespace, workload, old, new, values)
    return rendered_for_another_namespace(namespace, workload, old, new, values)


SCENARIOS = ("statefulset-helm", "deployment-helm", "sidecar-helm", "statefulset-piped", "sidecar-piped")


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    return unpack(RELEASE, tmp_path_factory.mktemp("released"), "kubernetes") / "kubernetes"


@pytest.fixture(scope="module")
def upgrades(kubernetes, released, tmp_path_factory):
    """{scenario: its future}. Several run at the same time, because a rollout mostly waits for minReadySeconds."""
    with ThreadPoolExecutor(3) as pool:
        yield {name: pool.submit(run_scenario, kubernetes, released, tmp_path_factory.mktemp(name), name) for name in SCENARIOS}


@pytest.mark.slow
@pytest.mark.parametrize("scenario", SCENARIOS)
def test_upgrade_and_rollback_lose_no_event_and_keep_one_cluster(upgrades, scenario, record_property):
    record_property("events and answers:", upgrades[scenario].result())


@pytest.mark.slow
def test_the_api_server_accepts_an_upgrade_and_a_rollback_of_the_statefulset_overlay(kubernetes, released):
    """A volume claim template is immutable. The API server decides this, so the StatefulSet needs no pods."""
    namespace = Namespace(kubernetes, "overlay")
    for directory in (released, DIRECTORY, released):
        manifests = must("kubectl", "kustomize", directory / "overlays/statefulset")
        assert "replicas: 3" in manifests
        namespace.must("apply", "--filename=-", input=manifests.replace("replicas: 3", "replicas: 0"))
