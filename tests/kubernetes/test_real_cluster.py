"""The promises of the manifests on a real Kubernetes: its API server, scheduler, controllers, kubelets and
kube-proxy, and containerd."""

import itertools
import json
import re
import shlex
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from agents import REPOSITORY, timeout_after, wait_until
from containers import podman, version
from key_life import new_key
from manifests import TOOLS, unpack
from real import cluster
from real.findings import PodFindings
from real.namespace import Namespace
from testrunner.released import accepted

pytestmark = [pytest.mark.artifact("image"), pytest.mark.unsharded, pytest.mark.heavy]

BASE = "kubernetes/base"
CHART = "kubernetes/helm/serf"
OVERLAYS = {"api-discovery": "deployment/serf", "daemonset": "daemonset/serf", "encrypted": "deployment/serf",
            "sidecar": "deployment/serf-example", "statefulset": "statefulset/serf"}
KEYRING = "keyring.json"
RELEASE = accepted()[0]  # the commit of the last one
RELEASED_IMAGE = f"cserf:{version(RELEASE)}"


@pytest.fixture(scope="module")
def kubernetes(tmp_path_factory, private_network):
    cluster.require()
    released = podman("image", "exists", RELEASED_IMAGE).returncode == 0
    images = [f"cserf:{version()}", *([RELEASED_IMAGE] if released else [])]
    with cluster.running(tmp_path_factory.mktemp("kubernetes"), images) as started:
        yield started


@pytest.fixture(autouse=True)
def findings(kubernetes):
    """Fails each test in which an agent raises a false alarm."""
    with PodFindings(kubernetes) as checked:
        yield checked


@pytest.fixture(scope="module")
def base(kubernetes):
    """The base, in a namespace with the strictest standard for pods."""
    namespace = Namespace(kubernetes, "base")
    namespace.create_keyring()
    namespace.must("apply", "-k", BASE)
    namespace.wait_rolled_out()
    return namespace


def wait_listed(namespace, count, departed=()):
    """Waits until there are `count` pods, each of which lists them all as alive, and every other member as left. Returns
    their names. A pod that keeps running must not be listed as leaving at any time."""
    leaving = set()

    def agree():
        pods = {name: pod["status"].get("podIP") for name, pod in namespace.pods().items()}
        lists = {name: list(namespace.members(name).values()) if address else [] for name, address in pods.items()}
        leaving.update((viewer, member["name"]) for viewer, members in lists.items() for member in members
                       if member["status"] == "leaving" and member["addr"].startswith(f"{pods.get(member['name'])}:"))
        for viewer, members in lists.items():
            seen = {member["name"]: member["status"] for member in members}
            if seen != {**dict.fromkeys([*seen, *departed], "left"), **dict.fromkeys(pods, "alive")}:
                return False, f"{viewer} lists {seen}, and there are {pods}"
        return len(pods) == count and set(pods), pods
    names = wait_until(agree, f"{count} pods list each other", timeout_after(20))
    assert not [f"{viewer} listed {name} as leaving" for viewer, name in leaving if name in names]
    return names


def scale_to_two_and_back(namespace, scale):
    """Returns the names of the five pods before and after. One of the two others is replaced in between, so that it
    learns of the departures only through a push/pull."""
    before = wait_listed(namespace, 5)
    scale(2)
    staying = wait_listed(namespace, 2, departed=before)
    for pod in before - staying:
        namespace.must("wait", "--for=delete", f"pod/{pod}", "--timeout=150s")
    namespace.must("delete", "pod", max(staying))
    wait_listed(namespace, 2)
    scale(5)
    after = wait_listed(namespace, 5)
    assert set(namespace.wait_one_cluster()) == after
    assert not [line for pod in after for line in namespace.events(pod, "Failed")]
    return before, after


def readme_commands(program):
    return [shlex.split(line) for line in re.findall(rf"(?m)^\$ {program} (.*)", (REPOSITORY / "README.md").read_text("utf-8"))]


def test_the_commands_of_the_readme_start_five_pods_that_scale_down_and_up(kubernetes):
    """They run without a pause, as if pasted. The original example has the same steps, and then reads a pod's log."""
    namespace = Namespace(kubernetes, "readme", "baseline", "name=serf")
    *_, members = [namespace.must(*words) for words in readme_commands("kubectl")]
    assert len(re.findall(r"(?m)^serf-\S+ +\S+ +alive", members)) == 5, members
    pods, service = wait_listed(namespace, 5), namespace.get("service", "serf")["spec"]["clusterIP"]
    for pod in pods:
        log = namespace.must("logs", pod)
        assert f"serf: starting args(agent -config-dir /etc/serf -retry-join {service})" in log
        assert set(re.findall(r"EventMemberJoin: (\S+)", log)) == pods
    before, after = scale_to_two_and_back(namespace, lambda count: namespace.must("scale", "rc", "serf", f"--replicas={count}"))
    assert len(before & after) == 1
    namespace.must("delete", "rc", "serf")


def test_the_helm_command_of_the_readme_installs_an_encrypted_cluster(kubernetes):
    (words,) = readme_commands("helm")
    assert (done := kubernetes.run("helm", *words)).returncode == 0, done.stderr
    shown = kubernetes.run("kubectl", "--namespace=serf", "exec", "deployment/serf", "--",
                           "sh", "-c", "serf wait -alive=3 >/dev/null && serf info -format=json")
    assert shown.returncode == 0, shown.stderr
    assert json.loads(shown.stdout)["serf"]["encrypted"] == "true"
    assert kubernetes.run("helm", "--namespace=serf", "uninstall", "serf").returncode == 0


def test_the_chart_generates_a_key_for_pods_that_wait_for_one_but_not_for_those_that_run(kubernetes):
    namespace = Namespace(kubernetes, "lost-key")
    upgrade = ("upgrade", "serf", CHART, "--set=replicas=1,encryption.autoGenerate=true")
    namespace.helm("install", "serf", CHART, "--set=replicas=1,encryption.keyringSecret=serf-keyring")
    wait_until(namespace.pods, "a pod waits for its Secret")
    namespace.helm(*upgrade)
    namespace.wait_rolled_out()
    namespace.must("delete", "secret", "serf-keyring")
    refused = kubernetes.run("helm", f"--namespace={namespace.name}", *upgrade)
    assert refused.returncode != 0 and "Recover the key from a running pod" in refused.stderr, refused.stderr
    namespace.helm("uninstall", "serf")


def test_the_members_of_the_chart_s_statefulset_are_alive_again_when_they_scale_down_and_up(kubernetes):
    namespace = Namespace(kubernetes, "scaled")
    for _ in range(2):
        kubernetes.add_volumes()

    def scale(count):
        namespace.helm("upgrade", "--install", "serf", CHART, f"--set=kind=StatefulSet,replicas={count}")
    scale(5)
    before, after = scale_to_two_and_back(namespace, scale)
    assert before == after
    namespace.helm("uninstall", "serf")


@pytest.fixture(scope="module")
def overlays(kubernetes):
    """{overlay: its namespace}. All of them are applied before the first one is waited for."""
    made = {}
    for overlay in OVERLAYS:
        made[overlay] = namespace = Namespace(
            kubernetes, overlay, "privileged" if overlay == "daemonset" else "restricted")
        namespace.create_keyring()
        if overlay == "statefulset":
            kubernetes.add_volumes()
        namespace.must("apply", "-k", f"kubernetes/overlays/{overlay}")
    return made


def test_the_base_becomes_one_cluster_with_a_member_on_each_node(base):
    assert len(base.wait_one_cluster()) == 3
    assert base.members_by_node() == [1, 1, 1]


def test_what_was_applied_is_what_the_cluster_has(base):
    """The API server has nothing to correct or to leave out, so a second `apply` changes nothing."""
    done = base.kubectl("diff", "-k", BASE)
    assert done.returncode == 0, done.stdout + done.stderr


def test_members_spread_over_nodes_without_zones(base):
    base.must("scale", "deployment/serf", "--replicas=6")
    base.wait_rolled_out()
    assert base.members_by_node() == [2, 2, 2]
    base.wait_one_cluster()
    base.must("scale", "deployment/serf", "--replicas=3")
    base.wait_one_cluster()


def test_a_deleted_pod_leaves_and_its_replacement_joins(base, record_property):
    deleted, other, _ = sorted(base.wait_one_cluster())
    began = time.monotonic()
    base.must("delete", "pod", deleted)
    record_property("kubectl delete pod took seconds:", round(time.monotonic() - began, 1))
    assert deleted not in base.wait_one_cluster()
    assert base.members(other)[deleted]["status"] == "left"
    assert not base.events(other, "Failed")


def test_a_pod_whose_sandbox_dies_comes_back_at_a_new_address_without_a_leave(base, findings):
    """The kubelet makes a new sandbox for the same pod."""
    before = base.wait_one_cluster()
    name, *others = before
    findings.crash(name)
    base.kill_sandbox(name)

    def is_back():
        address = base.pods()[name]["status"].get("podIP")
        return address not in (None, before[name]), address
    wait_until(is_back, f"{name} has a new address")
    base.wait_rolled_out()
    base.wait_one_cluster()
    assert not [line for other in others for line in base.events(other, "Leave", name)]


def test_the_budget_lets_one_member_go_at_a_time(base):
    def evict(pod):
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
        return base.kubectl("create", f"--raw=/api/v1/namespaces/{base.name}/pods/{pod}/eviction",
                            "--filename=-", input=json.dumps(eviction))
    base.wait_rolled_out()
    first, *others = base.wait_one_cluster()
    base.must("cordon", *base.cluster.nodes)  # a new pod would be ready within a second, and let the next one go
    try:
        assert evict(first).returncode == 0
        for pod in others:
            assert "would violate the pod's disruption budget" in evict(pod).stderr
    finally:
        base.must("uncordon", *base.cluster.nodes)


def test_a_drained_node_has_no_member_and_the_cluster_is_complete(base):
    base.wait_one_cluster()
    drained = next(iter(base.pods().values()))["spec"]["nodeName"]
    base.must("drain", drained, "--ignore-daemonsets", "--timeout=150s")
    base.wait_rolled_out()
    assert len(base.wait_one_cluster()) == 3
    assert drained not in {pod["spec"]["nodeName"] for pod in base.pods().values()}
    base.must("uncordon", drained)


def test_an_installed_key_outlasts_a_restart_of_the_container(base):
    pod, key = min(base.wait_one_cluster()), new_key()
    base.serf(pod, "keys", f"-install={key}")
    base.kubectl("exec", pod, "--container=serf", "--", "kill", "1")
    wait_until(lambda: "Restored keyring with 2 keys" in base.kubectl("logs", pod, "--container=serf").stdout,
               "the agent has restarted with both keys")
    base.wait_one_cluster()
    base.serf(pod, "keys", f"-remove={key}")


def test_a_rolling_update_replaces_all_members_without_a_failure(base):
    before = base.wait_one_cluster()
    base.must("rollout", "restart", "deployment/serf")
    base.wait_rolled_out()
    after = base.wait_one_cluster()
    assert len(after) == 3 and not set(after) & set(before)
    assert base.members_by_node() == [1, 1, 1]
    assert not [line for pod in after for line in base.events(pod, "Failed")]


@pytest.mark.parametrize("overlay", OVERLAYS)
def test_an_overlay_becomes_one_cluster(overlays, overlay):
    overlays[overlay].wait_rolled_out(OVERLAYS[overlay])
    assert len(overlays[overlay].wait_one_cluster()) == 3


def test_the_job_replaces_the_key_of_the_secret_and_of_all_members(overlays):
    """Without the waits for members that are slow or started meanwhile."""
    namespace = overlays["encrypted"]
    namespace.wait_rolled_out()
    job = json.loads(namespace.must("create", "job", "rotate-now", "--from=cronjob/serf-key-rotation",
                                    "--dry-run=client", "--output=json"))
    command = job["spec"]["template"]["spec"]["containers"][0]["command"]
    command[:] = [word for word in command if not word.startswith("-wait")] + ["-wait=1s", "-settle=1s"]
    (old,) = namespace.keys("serf-keyring", KEYRING)
    namespace.create(job)
    namespace.must("wait", "--for=condition=complete", "job/rotate-now", "--timeout=150s")
    (new,) = namespace.keys("serf-keyring", KEYRING)
    listed = namespace.must("exec", "deployment/serf", "--", "serf", "keys", "-list")
    assert new in listed and old not in listed


def test_the_chart_installs_tests_and_upgrades_with_both_versions_of_helm(kubernetes):
    """An upgrade that changes nothing, by the version that did not install, keeps the pods."""
    namespace = Namespace(kubernetes, "chart")

    def helm(*words, program="helm"):
        done = kubernetes.run(program, f"--namespace={namespace.name}", *words)
        assert done.returncode == 0, done.stdout + done.stderr
    helm("install", "my", CHART, "--wait", "--timeout=150s")
    before = namespace.wait_one_cluster()
    helm("test", "my", "--timeout=150s")
    helm("upgrade", "my", CHART, "--wait", "--timeout=150s", program=str(TOOLS / "older/bin/helm"))
    assert namespace.wait_one_cluster() == before


# --- upgrade from the last release, and rollback ---


def check_that_members_were_replaced_one_by_one(namespace, everyone):
    """The observer saw each pod join and leave, and the cluster never had fewer members than it has now."""
    events = re.findall(r"EventMember(Join|Leave|Failed): (\S+)", namespace.must("logs", "observer", "--container=serf"))
    running = set(namespace.pods())
    assert sorted(events) == sorted([*(("Join", name) for name in everyone), *(("Leave", name) for name in everyone - running)])
    sizes = list(itertools.accumulate(1 if kind == "Join" else -1 for kind, _ in events))
    assert min(sizes[len(running) - 1:]) == len(running), events


def check_upgrade_and_rollback(namespace, upgrade, roll_back, secret=None):
    """An extra pod of the last release stays in the cluster throughout, and observes the others."""
    namespace.wait_rolled_out()
    keys = secret and namespace.keys(secret, KEYRING)
    pod = namespace.get("deployment", "serf")["spec"]["template"]
    namespace.create({"apiVersion": "v1", "kind": "Pod", **pod, "metadata": {**pod["metadata"], "name": "observer"}})
    everyone = set(namespace.wait_one_cluster())
    for step, image in ((upgrade, f"cserf:{version()}"), (roll_back, RELEASED_IMAGE)):
        step()
        namespace.wait_rolled_out()
        members = set(namespace.wait_one_cluster())
        assert members & everyone == {"observer"} and len(members) == 4
        everyone |= members
        check_that_members_were_replaced_one_by_one(namespace, everyone)
        replicas = {name: pod for name, pod in namespace.pods().items() if name != "observer"}
        assert {pod["spec"]["containers"][0]["image"] for pod in replicas.values()} == {image}
        assert not [line for name in replicas for line in namespace.events(name, "Failed")]
        if secret:
            assert namespace.keys(secret, KEYRING) == keys
            listed = namespace.must("exec", min(replicas), "--", "serf", "keys", "-list")
            assert re.findall(r"(\S+=) +\[(\d+/\d+)\]", listed) == [(keys[0], "4/4")], listed


def base_with_rollout_undo(namespace, released):
    namespace.must("apply", "-k", released / "overlays/plaintext")
    check_upgrade_and_rollback(namespace, lambda: namespace.must("apply", "-k", "kubernetes/overlays/plaintext"),
                               lambda: namespace.must("rollout", "undo", "deployment/serf"))


def encrypted_with_old_manifests(namespace, released):
    def apply(directory):
        namespace.must("apply", "-k", f"{directory}/overlays/encrypted")
    namespace.create_keyring()
    apply(released)
    check_upgrade_and_rollback(namespace, lambda: apply("kubernetes"), lambda: apply(released), "serf-keyring")


def chart_with_generated_key(namespace, released):
    namespace.helm("install", "serf", released / "helm/serf")
    check_upgrade_and_rollback(namespace, lambda: namespace.helm("upgrade", "serf", CHART, "--reuse-values"),
                               lambda: namespace.helm("rollback", "serf"), "serf-keyring")


UPGRADES = (base_with_rollout_undo, encrypted_with_old_manifests, chart_with_generated_key)


@pytest.fixture(scope="module")
def upgrades(kubernetes, tmp_path_factory):
    """{scenario: its future}. They run at the same time, because a rollout mostly waits for minReadySeconds."""
    if RELEASED_IMAGE not in kubernetes.images:
        pytest.skip(f"there is no image {RELEASED_IMAGE}: tools/build-released images")
    released = unpack(RELEASE, tmp_path_factory.mktemp("released"), "kubernetes") / "kubernetes"
    with ThreadPoolExecutor(len(UPGRADES)) as pool:
        yield {scenario: pool.submit(scenario, Namespace(kubernetes, scenario.__name__.replace("_", "-")), released)
               for scenario in UPGRADES}


@pytest.mark.slow
@pytest.mark.parametrize("scenario", UPGRADES)
def test_upgrade_and_rollback_keep_one_cluster_and_its_key(upgrades, scenario):
    upgrades[scenario].result()
