"""The chart refuses an upgrade whose pods could not gossip with the running ones, and allows the documented steps."""

import pytest

from chart import CHART, CHOICE, DISABLED, KEYRING
from kube_objects import members_policy, settings
from manifests import must, parse, require_tools, tool
from tool_server import ServerWithObjects

PLAIN_IN, PLAIN_OUT = (f"settings.encrypt_verify_{way}=false" for way in ("incoming", "outgoing"))
GENERATED, RECREATE = "encryption.autoGenerate=true", "updateStrategy.type=Recreate"


@pytest.fixture(scope="module", autouse=True)
def tools():
    require_tools()


@pytest.fixture(scope="module")
def upgrade(tmp_path_factory):
    """Unless the old values name a key, the running cluster has none."""
    server = ServerWithObjects(tmp_path_factory.mktemp("server"))

    def run(old, new, rendered_for="default", deleted_kind=None, change=lambda workload, pod: None):
        server.running = []
        installed = parse(must("helm", "template", "my", CHART, f"--set={old}", *server.helm, f"--namespace={rendered_for}",
                               "--skip-tests", *([] if "encryption." in old else [f"--set={DISABLED}"])))
        (workload,) = [item for item in installed if item["apiVersion"] == "apps/v1"]
        pod = {"metadata": {"name": "member", "labels": dict(workload["spec"]["template"]["metadata"]["labels"])},
               "status": {"phase": "Running"}}
        change(workload, pod)
        pods = [{"apiVersion": "v1", "kind": "Pod", "spec": workload["spec"]["template"]["spec"], **each}
                for each in ({"metadata": {"name": "unlabeled"}, "status": {"phase": "Running"}}, pod)]
        server.running = [*(item for item in installed if item["kind"] != deleted_kind), *pods]
        return tool("helm", "template", "my", CHART, "--is-upgrade", f"--set={new}", *server.helm)
    yield run
    server.stop()


@pytest.mark.parametrize("old, new, fix", [
    ("", "gossip.port=8000", "gossip.previousPort=7946"),
    (f"kind=DaemonSet,{KEYRING},gossip.port=8000", f"kind=DaemonSet,{KEYRING},gossip.previousPort=9000",
     "gossip.previousPort=8000"),
    ("", "label=other", "label_mode"),
    ("", "settings.label_mode=accept", "label_mode"),
    ("", KEYRING, "encrypt_verify_incoming"),
    (KEYRING, f"{KEYRING},{PLAIN_IN},{PLAIN_OUT}", "encrypt_verify_incoming"),
    (KEYRING, DISABLED, "encrypt_verify_incoming"),
])
def test_an_upgrade_that_would_stall_is_refused_with_the_fix(upgrade, old, new, fix):
    done = upgrade(old, new)
    assert done.returncode != 0 and fix in done.stderr, done.stderr


@pytest.mark.parametrize("steps", [
    ["", "gossip.port=8000,gossip.previousPort=7946", "gossip.port=8000"],
    ["", "settings.label_mode=send", "settings.label_mode=accept", "settings.label_mode=accept,label=b",
     "settings.label_mode=send,label=b", "label=b"],
    ["", f"{KEYRING},{PLAIN_IN},{PLAIN_OUT}", f"{KEYRING},{PLAIN_IN}", KEYRING],
    ["", "replicas=0", f"gossip.port=8000,label=b,{KEYRING}"],
    ["", "updateStrategy.type=Recreate,gossip.port=8000"],
], ids=["port", "label", "encryption", "scaled to zero", "recreate"])
def test_the_documented_steps_are_allowed(upgrade, steps):
    for old, new in zip(steps, steps[1:]):
        done = upgrade(old, new)
        assert done.returncode == 0, (old, new, done.stderr)


@pytest.mark.parametrize("old, new, kind", [
    (GENERATED, "replicas=5", "deployment"), (f"{GENERATED},{RECREATE}", f"{RECREATE},replicas=5", "deployment"),
    (GENERATED, "extraEnvFrom[0].secretRef.name=more", "deployment"), ("encryption.keyringSecret=own", "", "deployment"),
    (f"{GENERATED},kind=StatefulSet,replicas=1", "kind=StatefulSet,replicas=1", "statefulset"),
    (f"{GENERATED},kind=DaemonSet", "kind=DaemonSet,replicas=0", "daemonset")])
def test_no_key_is_generated_while_pods_run_with_another(upgrade, old, new, kind):
    done = upgrade(old, f"{GENERATED},{new}", deleted_kind="Secret")
    assert done.returncode != 0
    assert f"exec {kind}/my-serf -c serf -- sh -c 'cat $SERF_AGENT_KEYRING_FILE'" in done.stderr, done.stderr


@pytest.mark.parametrize("old, new", [("", f"{PLAIN_IN},{PLAIN_OUT}"), (GENERATED, "replicas=0"), (f"{GENERATED},replicas=0", ""),
                                      ("encryption.keyringSecret=own", RECREATE)])
def test_a_key_is_generated_if_no_pod_keeps_running_with_another(upgrade, old, new):
    done = upgrade(old, f"{GENERATED},{new}", deleted_kind="Secret")
    assert "kind: Secret" in done.stdout, done.stderr


DELETING = {"deletionTimestamp": "2027-01-01T00:00:00Z"}
WITHOUT_A_KEY = {
    "the pod waits for its Secret": lambda workload, pod: pod["status"].update(phase="Pending"),
    "the pod is terminating": lambda workload, pod: pod["metadata"].update(DELETING),
    "the release is being uninstalled": lambda workload, pod: workload["metadata"].update(DELETING),
    "the pod is another release's": lambda workload, pod: pod["metadata"]["labels"].update({"app.kubernetes.io/instance": "b"})}


@pytest.mark.parametrize("situation", WITHOUT_A_KEY)
def test_a_key_is_generated_if_the_workload_has_no_pod_that_runs_and_stays(upgrade, situation):
    done = upgrade(GENERATED, GENERATED, deleted_kind="Secret", change=WITHOUT_A_KEY[situation])
    assert "kind: Secret" in done.stdout, done.stderr


def test_an_upgrade_keeps_a_generated_key(upgrade):
    done = upgrade(GENERATED, f"{GENERATED},replicas=5")
    assert done.returncode == 0 and "kind: Secret" not in done.stdout, done.stderr


@pytest.mark.parametrize("old, new, allowed", [
    ("", "", True), ("", "label=$(CSERF_NAMESPACE)/my-serf", True), ("", "label=prod/my-serf", False),
    ("label=prod/my-serf", "label=prod/my-serf", True), ("label=prod/my-serf", "", False)])
def test_the_upgrade_of_a_copy_from_another_namespace_is_judged_by_the_label_of_its_pods(upgrade, old, new, allowed):
    done = upgrade(old, new, rendered_for="prod")
    assert done.returncode == 0 if allowed else "label_mode" in done.stderr, done.stderr


@pytest.mark.parametrize("more", ["", "discovery=api", "settings.retry_join={a,b}", "settings.retry_join=a"])
def test_the_previous_port_is_a_seed_and_is_allowed_by_the_policy(more):
    def objects(*words):
        return parse(must("helm", "template", "my", CHART, CHOICE, "--set=gossip.port=8000", f"--set={more}", *words))
    during = objects("--set=gossip.previousPort=7946")
    assert settings(during)["SERF_AGENT_RETRY_JOIN"] == settings(objects())["SERF_AGENT_RETRY_JOIN"] + "\nmy-serf-members:7946"
    for direction in ("ingress", "egress"):
        assert [entry["port"] for entry in members_policy(during)["spec"][direction][0]["ports"]] == [8000, 8000, 7946, 7946]
