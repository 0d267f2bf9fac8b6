"""Both charts on a real Kubernetes, under the tools that render, apply and restore them.

`helm template`, kustomize and server-side apply stand in for Argo CD and Flux, and copying the live objects and volumes
stands in for a backup tool. The tests judge by member lists and events, because the pods of a split cluster are all ready."""

import base64
import json
import re
import time

import pytest

from agents import timeout_after, wait_until
from chart import CHART
from containers import version
from key_life import new_key
from manifests import DIRECTORY, must, require_tools, through_kustomize
from manual import sections
from real import cluster, configuration
from sidecar import example, example_text, example_values, running_chart, third_party_chart

pytestmark = [pytest.mark.artifact("image"), pytest.mark.unsharded, pytest.mark.heavy]

IMAGE = f"cserf:{version()}"
APPLICATION = {"name": "shop", "image": IMAGE,
               "command": ["/bin/sh", "-c", "touch /tmp/ready; busybox httpd -p 8080 -h /tmp; trap exit TERM; sleep 9999 & wait"],
               "securityContext": {"runAsNonRoot": True, "allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]},
                                   "seccompProfile": {"type": "RuntimeDefault"}}}
SECRET, KEYRING = "serf-keyring", "keyring.json"
OWN_KEY = example_values("own-key")
STALE = "stale-keyring-source"
STALE_AFTER_S = 300  # The kubelet takes up to 90 s to update a mounted Secret, and the agent allows it three minutes.


@pytest.fixture(scope="module")
def kubernetes(tmp_path_factory, private_network):
    cluster.require()
    require_tools("kustomize")
    with cluster.running(tmp_path_factory.mktemp("kubernetes"), [IMAGE]) as started:
        yield started


def sync(kubernetes, manifests, verb="apply"):
    """Applies the manifests as a GitOps tool does. An object that names no namespace ends up in `default`."""
    done = kubernetes.run("kubectl", verb, "--server-side", "--force-conflicts", "--field-manager=gitops", "--filename=-",
                          input=manifests)
    assert done.returncode == 0, done.stdout + done.stderr


def templated(namespace, chart, values):
    return namespace.helm("template", "serf", chart, "--skip-tests", "--values=-", input=json.dumps(values))


def sync_keyring(namespace, *keys):
    sync(namespace.cluster, json.dumps({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": SECRET, "namespace": namespace.name},
        "data": {KEYRING: base64.b64encode(json.dumps(keys).encode()).decode()}}))


def received(namespace, pod, event):
    return f"Received event: user-event: {event}\n" in namespace.must("logs", pod, "--container=serf")


def check_one_cluster(namespace, workload, event):
    """The pods list only each other as alive, none has seen a failure, and all get an event. Returns {pod: address}."""
    namespace.wait_rolled_out(workload)
    pods = namespace.wait_one_cluster()
    assert len(pods) > 1
    namespace.serf(min(pods), "event", "-coalesce=false", event)
    for pod in pods:
        wait_until(lambda pod=pod: received(namespace, pod, event), f"{pod} has received {event}")
        assert not namespace.events(pod, "Failed")
    return pods


# --- rendering, applying and copying ---


def copy_volume(original, claim):
    """Returns a volume with the contents of the claim's."""
    source = original.get("persistentvolume", claim["spec"]["volumeName"])["spec"]
    (node,) = source["nodeAffinity"]["required"]["nodeSelectorTerms"][0]["matchExpressions"][0]["values"]
    directory = source["local"]["path"]
    original.cluster.run_on(node, "cp", "-a", directory, f"{directory}-copy")
    return configuration.volume(node, f"{directory}-copy")


def restore(original, drill):
    """Copies the live objects and the volumes' contents, without what the API server has assigned to them."""
    items = original.get("secrets,configmaps,serviceaccounts,services,networkpolicies,poddisruptionbudgets,"
                         "persistentvolumeclaims,deployments,statefulsets")["items"]
    for item in items:
        if item["metadata"]["name"] in ("default", "kube-root-ca.crt"):
            continue
        item["metadata"] = {key: value for key, value in item["metadata"].items() if key in ("name", "labels")}
        item.pop("status", None)
        if item["kind"] == "Service" and item["spec"]["clusterIP"] != "None":
            del item["spec"]["clusterIP"], item["spec"]["clusterIPs"]
        if item["kind"] == "PersistentVolumeClaim":
            volume = copy_volume(original, item)
            drill.create(volume)
            item["spec"]["volumeName"] = volume["metadata"]["name"]
        drill.create(item)


def check_that_a_copy_stays_apart(original, drill, workload):
    """A restored snapshot leads the copy to the original's addresses. `serf join` stands in for a reused address, which
    does the same to pods without a snapshot."""
    restore(original, drill)
    copies = check_one_cluster(drill, workload, "before-restart")
    before = original.wait_one_cluster()
    original.must("delete", "pod", max(before), "--wait=false")
    refused = drill.kubectl("exec", max(copies), "--container=serf", "--", "serf", "join", before[min(before)])
    assert refused.returncode != 0 and before[min(before)] in refused.stdout + refused.stderr
    wait_until(lambda: len({pod["status"].get("podIP") for pod in original.pods().values()} - {None, before[max(before)]})
               == len(before), "the deleted pod has been replaced", timeout_after(15))

    pods = {namespace: check_one_cluster(namespace, workload, f"in-{namespace.name}") for namespace in (original, drill)}
    for namespace, other in ((original, drill), (drill, original)):
        for pod in pods[namespace]:
            assert {member["tags"]["namespace"] for member in namespace.members(pod).values()} == {namespace.name}
            assert not received(namespace, pod, f"in-{other.name}")
        statuses = [status for pod in namespace.pods().values()
                    for status in (*pod["status"]["containerStatuses"], *pod["status"].get("initContainerStatuses", []))]
        assert not any(status["restartCount"] for status in statuses)


@pytest.mark.parametrize("name", ["serf", "sidecar"])
def test_a_rendered_chart_does_not_drift_and_its_copy_stays_apart(kubernetes, namespaces, tmp_path, name):
    if name == "serf":
        chart, workload, selector = CHART, "statefulset/serf", "app.kubernetes.io/component=member"
        values = {"kind": "StatefulSet", "minReadySeconds": 0, "encryption": {"keyringSecret": SECRET}}
        kubernetes.add_volumes()
    else:
        chart, workload, selector, values = running_chart(tmp_path, APPLICATION), "deployment/shop", "app=shop", OWN_KEY
    original, drill = (namespaces(f"{name}-{stage}", selector=selector) for stage in ("prod", "drill"))
    sync_keyring(original, new_key())
    original.create_sidecar_key("shop")
    kustomized = through_kustomize(tmp_path, chart, "serf", original.name, values)
    sync(kubernetes, kustomized)
    check_one_cluster(original, workload, "installed")

    def state():
        return original.get(workload)["metadata"]["generation"], {pod["metadata"]["uid"] for pod in original.pods().values()}
    before = state()
    for manifests in (kustomized, templated(original, chart, values)):
        sync(kubernetes, manifests, "diff")
        sync(kubernetes, manifests)
    assert state() == before
    check_that_a_copy_stays_apart(original, drill, workload)


def test_a_chart_that_was_rendered_without_a_namespace_works_in_any(namespaces):
    """Discovery through the API server also needs the role to be bound to this namespace's service account."""
    namespace = namespaces("piped")
    namespace.create_keyring()
    manifests = must("helm", "template", "serf", CHART, "--set=discovery=api,minReadySeconds=0",
                     f"--set=encryption.keyringSecret={SECRET}")
    namespace.must("apply", "--filename=-", input=manifests)
    namespace.must("wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/serf-test", "--timeout=150s")
    check_one_cluster(namespace, "deployment/serf", "installed")


def test_the_example_s_values_add_the_sidecar_to_a_third_party_s_chart(namespaces, tmp_path):
    namespace = namespaces("third-party", selector="app=shop")
    values = example("third-party/helm/values.yaml")
    namespace.create_sidecar_key("shop")
    namespace.helm("install", "shop", third_party_chart(tmp_path, APPLICATION), "--values=-", input=json.dumps(values))
    namespace.must("apply", "--filename=-", input=example_text("third-party/helm/service.yaml"))
    pods = check_one_cluster(namespace, "deployment/shop", "installed")

    def serving():
        return {line.split()[0] for line in namespace.serf(min(pods), "members", "-service=web").splitlines()}
    wait_until(lambda: serving() == set(pods), "all pods offer the service under their names")
    assert "Encrypted: true" in namespace.must("logs", min(pods), "--container=serf")


def test_the_command_of_a_refused_upgrade_recovers_a_generated_key(kubernetes, namespaces, tmp_path):
    namespace = namespaces("lost-secret")
    namespace.helm("install", "serf", CHART, "--set=encryption.autoGenerate=true,minReadySeconds=0")
    check_one_cluster(namespace, "deployment/serf", "installed")
    keys = namespace.keys(SECRET, KEYRING)
    namespace.must("delete", "secret", SECRET)
    upgrade = ["upgrade", "serf", CHART, "--reuse-values", "--set=replicas=5"]
    refused = kubernetes.run("helm", f"--namespace={namespace.name}", *upgrade)
    assert refused.returncode != 0

    recovered = kubernetes.run("sh", "-c", f"cd {tmp_path} && " + re.search("`(kubectl .*?)`", refused.stderr)[1])
    assert recovered.returncode == 0, recovered.stderr
    namespace.helm(*upgrade)
    assert len(check_one_cluster(namespace, "deployment/serf", "recovered")) == 5
    assert namespace.keys(SECRET, KEYRING) == keys


# --- a Secret that a tool manages ---


def reports_stale_source(namespace, pod):
    page = namespace.fetch(pod, "/v1/findings")
    return STALE in [finding["kind"] for finding in json.loads(page)["findings"]]


def wait_reported(namespace, pods, expected):
    def reported(pod):
        time.sleep(2)  # This takes minutes, and each poll starts kubectl.
        return reports_stale_source(namespace, pod)
    for pod in pods:
        wait_until(lambda pod=pod: reported(pod) == expected, f"{pod} reports {STALE}: {expected}", timeout_after(STALE_AFTER_S))


@pytest.mark.slow
def test_an_old_secret_that_is_restored_after_a_rotation_is_reported_before_a_pod_starts_from_it(kubernetes, namespaces):
    namespace, old = namespaces("restored-secret"), new_key()
    sync_keyring(namespace, old)
    encryption = {"keyringSecret": SECRET, "rotation": {"enabled": True, "settle": "1s", "wait": "1s"}}
    sync(kubernetes, templated(namespace, CHART, {"minReadySeconds": 0, "encryption": encryption}))
    pods = check_one_cluster(namespace, "deployment/serf", "installed")
    namespace.must("create", "job", "rotate-now", "--from=cronjob/serf-key-rotation")
    namespace.must("wait", "--for=condition=complete", "job/rotate-now", "--timeout=150s")
    (new,) = namespace.keys(SECRET, KEYRING)
    assert new != old and not any(reports_stale_source(namespace, pod) for pod in pods)

    sync_keyring(namespace, old)
    wait_reported(namespace, pods, True)
    assert check_one_cluster(namespace, "deployment/serf", "reported") == pods
    status = namespace.kubectl("exec", min(pods), "--", "serf", "status", "-check")
    output = status.stdout + namespace.must("logs", min(pods))
    assert status.returncode != 0 and old not in output and new not in output

    assert new in namespace.serf(min(pods), "keys", "-list")  # The manual's fix takes the key from here.
    sync_keyring(namespace, new)
    wait_reported(namespace, pods, False)
    namespace.must("scale", "deployment/serf", "--replicas=5")
    assert len(check_one_cluster(namespace, "deployment/serf", "repaired")) == 5


@pytest.mark.slow
def test_the_manual_s_rotation_at_the_secret_s_source_keeps_one_cluster(kubernetes, namespaces, tmp_path):
    namespace, keys = namespaces("managed-secret"), {"OLD": new_key(), "NEW": new_key()}
    (tmp_path / "kubernetes").symlink_to(DIRECTORY)
    (tmp_path / "my-serf").mkdir()
    (tmp_path / "my-serf/kustomization.yaml").write_text(
        f"namespace: {namespace.name}\nresources: [../kubernetes/base]\n", "utf-8")
    sync_keyring(namespace, keys["OLD"])
    sync(kubernetes, must("kustomize", "build", tmp_path / "my-serf"))
    assert not namespace.get("cronjobs")["items"]
    pods = check_one_cluster(namespace, "deployment/serf", "installed")

    section = sections("encryption.md")["Rotate keys on Kubernetes"]
    for step, names in re.findall(r"(?m)^\| (\d) \| `(\[.*\])`", section):
        sync_keyring(namespace, *(keys[name] for name in json.loads(names)))
        namespace.must("rollout", "restart", "deployment/serf")
        before, pods = pods, check_one_cluster(namespace, "deployment/serf", f"step-{step}")
        assert not before.keys() & pods.keys() and before.keys() & namespace.members(min(pods)).keys()
        assert not any(reports_stale_source(namespace, pod) for pod in pods)
    assert re.findall(r"(\S+=) +\[(\d+/\d+)\]", namespace.serf(min(pods), "keys", "-list")) == [(keys["NEW"], "3/3")]
