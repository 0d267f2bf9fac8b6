"""Both charts and both kustomizations are upgraded from the last release, rotate their key, and are rolled back on a real
Kubernetes, without a split or a lost event. A new installation has a key, and keeps it if it goes back to the last release.

An extra pod of the first version, the observer, stays in the cluster throughout and sends numbered events.
Every member answers each of them with an event of its own, so the observer's log shows delivery in both directions,
even for pods that are gone."""

import collections
import itertools
import json
import re
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from agents import wait_until
from chart import CHART
from containers import require_image, version
from key_life import new_key
from manifests import DIRECTORY, containers_of, must, pod_of, unpack
from real import cluster
from real.namespace import Namespace
from sidecar import running_chart, shop_deployment, write_application
from sidecar_routes import SHORT_WAITS, SHORT_WAITS_PATCH
from testrunner.released import accepted

pytestmark = [pytest.mark.artifact("image"), pytest.mark.unsharded, pytest.mark.heavy]

RELEASE = accepted()[0]  # the commit of the last one
IMAGE, RELEASED_IMAGE = f"cserf:{version()}", f"cserf:{version(RELEASE)}"
APPLICATION = {"name": "shop", "image": RELEASED_IMAGE, "command": ["/bin/sh", "-c", "trap exit TERM; sleep 9999 & wait"]}
# An answer has the address of its sender, because a StatefulSet reuses names.
SETTINGS = {"event_handlers": ['user=case $SERF_USER_EVENT in ping-*) '
                               'serf event -coalesce=false "$SERF_AGENT_ADVERTISE-got-$SERF_USER_EVENT" ;; esac']}
VARIABLE = "SERF_AGENT_ENCRYPT_KEY"
ROTATION_JOB = "rotate-now"
BASE_WAITS_PATCH = {"target": {"kind": "CronJob"}, "patch": json.dumps([
    {"op": "add", "path": "/spec/jobTemplate/spec/template/spec/containers/0/command/-", "value": f"-{name}={value}"}
    for name, value in SHORT_WAITS.items()])}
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
        if match := re.search(rf"EventMemberJoin: (?!{ROTATION_JOB})\S+ (\S+)", line):
            due.setdefault(match[1], sent + 1)
        elif match := re.search(r"Received event: user-event: ping-(\d+)$", line):
            sent = int(match[1])
        elif match := re.search(r"Received event: user-event: (\S+)-got-ping-(\d+)$", line):
            answered[match[1]].append(int(match[2]))
    return Observed(sent, due, {address: answered[address] for address in due})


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


def rotate_key(namespace):
    def keys():
        return re.findall(r"\S{43}=", namespace.serf("observer", "keys", "-list"))
    old, = keys()
    namespace.must("create", "job", ROTATION_JOB, f"--from={namespace.must('get', 'cronjob', '--output=name').strip()}")
    namespace.must("wait", "--for=condition=complete", f"job/{ROTATION_JOB}", "--timeout=150s")
    assert "failed" not in namespace.get("job", ROTATION_JOB)["status"]
    new, = keys()
    assert new != old


def check_upgrade_and_rollback(namespace, workload, encrypted, upgrade, roll_back, images=(IMAGE, RELEASED_IMAGE)):
    """Returns the number of events and of answers. `images` are those of the agents after each of the two steps. A key is
    rotated after the step that leads to this release."""
    namespace.wait_rolled_out(workload)
    add_observer(namespace, workload)
    replicas = len(namespace.wait_one_cluster()) - 1
    in_observer(namespace, f"({SENDER}) </dev/null >/dev/null 2>&1 &")
    wait_until(lambda: observe(namespace).sent > 1, "the observer sends events")
    for step, image in zip((upgrade, roll_back), images):
        step()
        namespace.wait_rolled_out(workload)
        namespace.wait_one_cluster()
        pods = [pod for name, pod in namespace.pods().items() if name != "observer"]
        assert [each["image"] for _, each in containers_of(pods) if each["name"] == "serf"] == [image] * replicas
        assert all(f"Encrypted: {json.dumps(encrypted)}" in namespace.must("logs", pod, "--container=serf")
                   for pod in namespace.pods())
        if encrypted and image == IMAGE:
            rotate_key(namespace)
        sent = observe(namespace).sent
        wait_until(lambda sent=sent: observe(namespace).sent > sent + 1, "the newest pod has been sent an event")
    in_observer(namespace, "touch /dev/shm/stop; until [ -e /dev/shm/stopped ]; do sleep 0.1; done")
    assert not namespace.events("observer", "Failed")
    return check_that_no_event_was_lost(namespace, replicas)


class Scenario:
    """`key` is "plaintext", "own" or "generated" for a cluster of the last release, and "new" for one that starts on this
    release."""

    def __init__(self, kubernetes, released, directory, name):
        self.subject, self.tool, self.key = name.split("-")
        self.released, self.directory, self.is_sidecar = released, directory, self.subject == "sidecar"
        if self.is_sidecar:
            self.namespace, self.workload = Namespace(kubernetes, name, "baseline", "app=shop"), "deployment/shop"
        else:
            if self.subject == "statefulset":
                kubernetes.add_volumes()
            self.namespace, self.workload = Namespace(kubernetes, name), f"{self.subject}/serf"

    def run(self):
        install, *steps = getattr(self, f"with_{self.tool}")()
        install()
        return check_upgrade_and_rollback(self.namespace, self.workload, self.key != "plaintext", *steps,
                                          (RELEASED_IMAGE, IMAGE) if self.key == "new" else (IMAGE, RELEASED_IMAGE))

    def charts(self):
        if not self.is_sidecar:
            return self.released / "helm/serf", CHART
        return (running_chart(self.directory / "old", APPLICATION, self.released / "helm/cserf-sidecar"),
                running_chart(self.directory / "new", APPLICATION))

    def values(self, secret=None, rotates=False, **settings):
        encryption = {"rotation": {"enabled": True, **SHORT_WAITS}} if rotates and self.key != "plaintext" else {}
        values = {"settings": {**SETTINGS, **settings}, "encryption": encryption}
        if self.is_sidecar:
            variables = [{"name": VARIABLE, "valueFrom": {"secretKeyRef": {"name": secret, "key": VARIABLE}}}] if secret else []
            return json.dumps({"cserf-sidecar": {**values, "extraEnv": variables}})
        kind = {"deployment": "Deployment", "statefulset": "StatefulSet"}[self.subject]
        return json.dumps({**values, "kind": kind, "encryption": {**encryption, "keyringSecret": secret or ""}})

    def create_key(self):
        """Creates a Secret of the user's own, and returns its name."""
        if self.is_sidecar:
            self.namespace.must("create", "secret", "generic", "shop-serf-sidecar-secrets",
                                f"--from-literal={VARIABLE}={new_key()}")
            return "shop-serf-sidecar-secrets"
        self.namespace.create_keyring()
        return "serf-keyring"

    def with_helm(self):
        def upgrade(chart, values):
            self.namespace.helm("upgrade", "--install", "serf", chart, "--values=-", input=values)
        old, new = self.charts()
        secret = self.create_key() if self.key == "own" else None
        before = self.values(encryption="disabled") if self.key == "plaintext" else self.values(secret)
        to_old, to_new = partial(upgrade, old, before), partial(upgrade, new, self.values(secret, rotates=True))
        if self.key == "new":
            return partial(upgrade, new, self.values()), to_old, to_new
        return to_old, to_new, partial(self.namespace.helm, "rollback", "serf")

    def with_template(self):
        def apply(chart, values):
            manifests = self.namespace.helm("template", "serf", chart, "--skip-tests", "--values=-", input=values)
            self.namespace.must("apply", "--filename=-", input=manifests)
            return manifests

        def install():
            """The pods wait, until the command in the manifests has created their Secret."""
            command, = re.findall("kubectl create secret .*", apply(new, self.values()))
            wait_until(lambda: "not found" in self.namespace.must("get", "events"), "a pod waits for the Secret")
            assert {pod["status"]["phase"] for pod in self.namespace.pods().values()} == {"Pending"}
            done = self.namespace.cluster.run("sh", "-c", f"{command} --namespace={self.namespace.name}")
            assert done.returncode == 0, done.stderr
        old, new = self.charts()
        if self.key == "new":
            return install, partial(apply, old, self.values()), partial(apply, new, self.values(rotates=True))
        secret = self.create_key()
        to_old = partial(apply, old, self.values(secret))
        return to_old, partial(apply, new, self.values(secret, rotates=True)), to_old

    def kustomization(self, name, source):
        literals = [f"SERF_AGENT_EVENT_HANDLERS={SETTINGS['event_handlers'][0]}"]
        if self.key == "plaintext":
            literals.append("SERF_AGENT_ENCRYPTION=disabled")
        item = shop_deployment()
        item["spec"].update(replicas=2, minReadySeconds=5)
        pod_of(item)["spec"]["containers"] = [APPLICATION]
        if self.is_sidecar:
            fields = {"components": ["kubernetes/components/app-sidecar"],
                      "configMapGenerator": [{"name": "shop-serf-sidecar-settings", "literals": literals}]}
        else:
            fields = {"resources": ["kubernetes/base"], "components": [],
                      "configMapGenerator": [{"name": "serf-settings", "behavior": "merge", "literals": literals}]}
        if source == DIRECTORY and self.key != "plaintext":
            fields["components"].append(f"kubernetes/components/{'sidecar-' * self.is_sidecar}key-rotation")
            fields["patches"] = [SHORT_WAITS_PATCH if self.is_sidecar else BASE_WAITS_PATCH]
        path = write_application(self.directory / name, "shop", [item], **fields)
        (path / "kubernetes").symlink_to(source)
        return partial(self.namespace.must, "apply", "-k", path)

    def with_kustomize(self):
        if self.key != "plaintext":
            self.create_key()
        old = self.kustomization("old", self.released)
        return old, self.kustomization("new", DIRECTORY), old


WAYS = ("helm-generated", "helm-new", "helm-plaintext", "template-own", "template-new", "kustomize-own", "kustomize-plaintext")
SCENARIOS = (*map("-".join, itertools.product(("deployment", "sidecar"), WAYS)), "statefulset-helm-own", "sidecar-helm-own")


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    return unpack(RELEASE, tmp_path_factory.mktemp("released"), "kubernetes") / "kubernetes"


@pytest.fixture(scope="module")
def upgrades(request, kubernetes, released, tmp_path_factory):
    """{scenario: its future} for the selected scenarios. Several run at the same time, because a rollout mostly waits."""
    def run(directory, name):
        scenario = Scenario(kubernetes, released, directory, name)
        result = scenario.run()
        kubernetes.run("kubectl", "delete", "namespace", name, "--wait=false")
        return result
    names = [item.callspec.params["scenario"] for item in request.session.items
             if item.module is request.module and "upgrades" in item.fixturenames]
    with ThreadPoolExecutor(3) as pool:
        yield {name: pool.submit(run, tmp_path_factory.mktemp(name), name) for name in names}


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
