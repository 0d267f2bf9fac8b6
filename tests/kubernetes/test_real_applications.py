"""Applications with the sidecar on a real Kubernetes, and the commands of the tutorial and of docs/kubernetes.md.

The nodes get the images only from the archives in dist/, as in a user's cluster."""

import contextlib
import itertools
import json
import re
import shutil
import subprocess
import threading
import time
import urllib.request

import pytest

from agents import REPOSITORY, timeout_after, wait_until
from containers import version
from manifests import parse, pod_of
from real import cluster
from real.findings import PodFindings
from real.namespace import POLICY, Namespace
from real.reader import Reader
from sidecar import (SELECTED, SIDECAR_COMPONENT, recipe_path, running_chart, shop_deployment, write_application,
                     write_kustomization)
from task_ledger import TaskLedger, replica_of

pytestmark = [pytest.mark.artifact("image"), pytest.mark.unsharded, pytest.mark.heavy]

IMAGE = f"cserf:{version()}"
ARCHIVE = REPOSITORY / f"dist/cserf-image-{version()}.tar"
WEBAPP_ARCHIVE = REPOSITORY / "dist/cserf-webapp.tar"
WORKERS = 3  # in each pod of that image


@pytest.fixture(scope="module")
def kubernetes(tmp_path_factory, private_network):
    cluster.require()
    if not ARCHIVE.exists() or not WEBAPP_ARCHIVE.exists():
        pytest.skip("the image archives are missing: make image tutorial-image")
    with cluster.running(tmp_path_factory.mktemp("kubernetes"), []) as started:
        started.load(ARCHIVE)
        started.load(WEBAPP_ARCHIVE)
        yield started


@pytest.fixture
def no_false_alarms(kubernetes, namespace):
    """The checker sees all namespaces, and a pod of an earlier test may rightly report what that test did to it."""
    wait_until(lambda: not namespace.get("pods", "--all-namespaces")["items"], "earlier pods are gone", timeout_after(30))
    with PodFindings(kubernetes):
        yield


@pytest.fixture
def namespace(kubernetes, request):
    """Deleted afterward, so that its pods do not slow down the next test."""
    made = Namespace(kubernetes, re.sub("_", "-", request.node.name)[5:45].strip("-"), "baseline")
    yield made
    print(made.kubectl("get", "pods", "--output=wide").stdout)
    print(made.kubectl("get", "events", "--field-selector=type=Warning").stdout)
    kubernetes.run("kubectl", "delete", "namespace", made.name, "--wait=false")


# --- the sidecar ---

# A web server that is ready while a file exists, and keeps running after SIGTERM until it is told to exit.
SERVER = {"name": "web", "image": IMAGE, "command": [
    "/bin/sh", "-c", "busybox httpd -p 8080 -h /tmp; until [ -e /tmp/exit ]; do sleep 0.2; done"]}


def shop(replicas):
    labels = {"app": "shop"}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "shop", "labels": SELECTED}, "spec": {
        "replicas": replicas, "selector": {"matchLabels": labels}, "template": {
            "metadata": {"labels": labels, "annotations": {"cserf/services": "web=http://127.0.0.1:8080/ready"}},
            "spec": {"containers": [SERVER]}}}}


def test_peers_follow_the_application(namespace, tmp_path, record_property):
    namespace.create_sidecar_key()
    namespace.must("apply", "-k", str(write_kustomization(tmp_path, [shop(2)])))
    namespace.wait_rolled_out("deployment/shop")
    pod, peer = namespace.pods("app=shop")

    def expect(what, condition):
        began = time.monotonic()
        wait_until(lambda: (condition(member := namespace.members(peer).get(pod, {})), member), what)
        record_property(f"seconds until {what}:", round(time.monotonic() - began, 1))

    def has_state(state):
        return lambda member: member.get("tags", {}).get("svc:web") == f"8080:{state}"
    wait_until(lambda: has_state("failing")(namespace.members(peer).get(pod, {})), "an application that is not ready is failing")
    for command, state in (("touch", "passing"), ("rm", "failing"), ("touch", "passing")):
        namespace.must("exec", pod, "--container=web", "--", command, "/tmp/ready")
        expect(f"the peer sees {state}", has_state(state))

    namespace.must("delete", "pod", pod, "--wait=false")
    expect("a terminating pod is withdrawn", lambda member: member["status"] == "alive" and (
        "serf:maint" in member["tags"] or has_state("maint")(member)))
    namespace.kubectl("exec", pod, "--container=web", "--", "touch", "/tmp/exit")
    expect("it has left", lambda member: member["status"] == "left")


def test_jobs_finish_and_do_not_block_a_drain(namespace, tmp_path):
    """With the component, and as a copy of the pod in overlays/sidecar, which has a disruption budget."""
    def job(name, template, command, labels):
        container = {"name": "work", "image": IMAGE, "command": ["/bin/sh", "-c", command]}
        return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name, "labels": labels}, "spec": {"template": {
            **template, "spec": {**template["spec"], "restartPolicy": "Never", "containers": [container],
                                 "nodeSelector": {"kubernetes.io/hostname": "node-1"}}}}}
    namespace.create_keyring()
    namespace.create_sidecar_key()
    namespace.must("apply", "-k", "kubernetes/overlays/sidecar")
    example = namespace.get("deployment", "serf-example")["spec"]["template"]
    jobs = [job(f"{way}-{name}", template, command, labels)
            for way, template, labels in (("component", {"spec": {}}, SELECTED), ("copy", example, {}))
            for name, command in (("short", "/app/serf members"), ("long", "trap exit TERM; sleep 600 & wait"))]
    namespace.must("apply", "-k", str(write_kustomization(tmp_path, jobs)))
    namespace.must("wait", "--for=condition=complete", "job/component-short", "job/copy-short", "--timeout=150s")
    namespace.must("wait", "--for=jsonpath={.status.ready}=1", "job/component-long", "job/copy-long", "--timeout=150s")
    namespace.wait_rolled_out("deployment/serf-example")
    try:
        namespace.must("drain", "node-1", "--delete-emptydir-data", "--timeout=150s")
    finally:
        namespace.must("uncordon", "node-1")


def helm(namespace, *words):
    return namespace.cluster.run("helm", f"--namespace={namespace.name}", *words, "--wait", "--timeout=150s")


def test_the_library_chart_forms_a_cluster(namespace, tmp_path):
    done = helm(namespace, "install", "my", running_chart(tmp_path, SERVER))
    assert done.returncode == 0, done.stderr
    pods = namespace.pods("app=shop")
    wait_until(lambda: all(set(namespace.members(pod)) == set(pods) for pod in pods), "the pods know each other")


def test_the_gossip_port_of_a_release_can_change(namespace):
    chart = ["my", "kubernetes/helm/serf", "--set=replicas=2,minReadySeconds=0"]
    assert helm(namespace, "install", *chart).returncode == 0
    assert "gossip.previousPort=7946" in helm(namespace, "upgrade", *chart, "--set=gossip.port=8000").stderr
    done = helm(namespace, "upgrade", *chart, "--set=gossip.port=8000,gossip.previousPort=7946")
    assert done.returncode == 0, done.stderr
    namespace.wait_rolled_out("deployment/my-serf")
    members = namespace.members(next(iter(namespace.wait_one_cluster()))).values()
    assert {member["port"] for member in members if member["status"] == "alive"} == {8000}
    assert not [member for member in members if member["status"] == "failed"]


# --- a namespace that applications share ---

QUOTA = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "team"}, "spec": {"hard": {
    "requests.cpu": "2", "requests.memory": "2Gi", "limits.cpu": "4", "limits.memory": "2Gi"}}}
KEYS = range(40)


def webapp_from_the_example(directory, name, others=(), components=()):
    """The Deployment of examples/sidecar, running two replicas of the tutorial's container."""
    item = json.loads(json.dumps(shop_deployment()).replace("shop", name))
    tutorial = parse((REPOSITORY / "examples/webapp/deployment.yaml").read_text("utf-8"))[0]
    item["spec"]["replicas"] = 2
    pod_of(item)["spec"]["containers"] = pod_of(tutorial)["spec"]["containers"]
    return write_application(directory / name, name, [item, *others], components=[SIDECAR_COMPONENT, *components])


def ask_agent(namespace, pod, *paths):
    """Returns the HTTP API's responses."""
    script = 'for path; do wget -qO- --header "Authorization: Bearer none" "http://127.0.0.1:7373/v1/$path"; echo; done'
    text = namespace.must("exec", pod, "--container=serf", "--", "sh", "-ec", script, "sh", *paths)
    return [json.loads(line) for line in text.splitlines() if line]


def wait_own_cluster(namespace, name):
    """Waits until the application's pods are an encrypted cluster that owns all of its keys. Returns the pods."""
    namespace.wait_rolled_out(f"deployment/{name}")
    pods = namespace.pods(f"app={name}")

    def owners(pod):
        answers = ask_agent(namespace, pod, *(f"owner/{key}?service=web" for key in KEYS))
        return {(answer["owner"] or {}).get("name") for answer in answers}
    for pod in pods:
        wait_until(lambda pod=pod: ((seen := owners(pod)) == set(pods), seen), f"the pods of {name} own its keys")
        assert all(member.startswith(name) for member in namespace.members(pod))
        assert "Encrypted: true" in namespace.must("logs", pod, "--container=serf")
    return pods


def check_invalidations(namespace, pods, pages):
    for pod in pods:
        def seen(pod=pod):
            found = re.findall(r"invalidated: (\S+)", namespace.must("logs", pod, "--container=webapp"))
            return found == pages * WORKERS, found
        wait_until(seen, f"{pod} has invalidated exactly {pages}")


def test_two_applications_share_a_restricted_namespace_with_a_quota(namespace, tmp_path):
    namespace.must("label", "namespace", namespace.name, f"{POLICY}=restricted", "--overwrite")
    namespace.create(QUOTA)
    cron_job = parse((REPOSITORY / "examples/webapp/cronjob.yaml").read_text("utf-8"))[0]
    shop_directory = webapp_from_the_example(tmp_path, "shop", others=[cron_job])
    blog_directory = webapp_from_the_example(tmp_path, "blog", components=[recipe_path("guaranteed")])
    for directory in (shop_directory, blog_directory):
        namespace.must("apply", "-k", directory)

    def refusing():
        agents = [status for pod in namespace.pods("cserf/cluster").values()
                  for status in pod["status"].get("initContainerStatuses", [])]
        return ["terminated" in {**agent["state"], **agent["lastState"]} for agent in agents] == [True] * 4, agents
    wait_until(refusing, "all pods are admitted, and their agents refuse to start without a key", 120)
    for name in ("shop", "blog"):
        namespace.create_sidecar_key(name)
    shop_pods, blog_pods = (wait_own_cluster(namespace, name) for name in ("shop", "blog"))

    def invalidate(pods, page):
        namespace.must("exec", next(iter(pods)), "--container=serf", "--", "serf", "event", "invalidate:pages", page)
    invalidate(blog_pods, "article")
    namespace.must("create", "job", "shop-refresh", "--from=cronjob/refresh")
    namespace.must("wait", "--for=condition=complete", "job/shop-refresh", "--timeout=150s")
    check_invalidations(namespace, shop_pods, ["home"])
    check_invalidations(namespace, blog_pods, ["article"])

    namespace.must("delete", "-k", blog_directory)
    namespace.must("delete", "secret", "blog-serf-sidecar-key")
    namespace.must("rollout", "restart", "deployment/shop")
    new_pods = wait_own_cluster(namespace, "shop")
    assert not new_pods.keys() & shop_pods.keys()
    invalidate(new_pods, "cart")
    check_invalidations(namespace, new_pods, ["cart"])


def test_the_base_runs_under_a_quota(namespace):
    namespace.create(QUOTA)
    namespace.create_keyring()
    namespace.must("apply", "-k", "kubernetes/base")
    wait_until(lambda: len(namespace.pods()) == 3, "all pods are admitted")
    namespace.wait_one_cluster()


# --- the tutorial ---


def follow_tutorial(reader, kubernetes):
    """Returns {command: [output of each time]}. The fixture has built and loaded the images, and cutting a node's
    link stands in for pausing its container."""
    outputs = {}
    for command in reader.commands:
        if "registry.example" in command:  # test_real_publishing.py takes that route.
            continue
        if command.startswith(("docker build ", "kind ")):
            assert all((REPOSITORY / path).exists() for path in re.findall(r"\S+/\S+", command)), command
        elif command.startswith("docker "):
            kubernetes.set_connected(reader.run("echo $NODE"), command.startswith("docker unpause"))
        else:
            outputs.setdefault(command, []).append(reader.run(command))
        if command.startswith("kubectl rollout status") and len(outputs[command]) == 1:
            # A reader takes longer to type the next command than the checks take to pass.
            wait_until(lambda: len(reader.run("kubectl exec deployment/webapp -c serf -- serf members -service=web")
                                   .splitlines()) == 3, "all replicas are healthy")
    return outputs


def test_the_tutorial_runs_as_written(kubernetes, namespace, tmp_path, record_property):
    reader = Reader(namespace, "docs/tutorial.md", tmp_path)
    try:
        outputs = follow_tutorial(reader, kubernetes)
    finally:
        for node in kubernetes.nodes:
            kubernetes.set_connected(node, True)
    runner = reader.run("echo $RUNNER")
    before, after = (set(text.splitlines()) for command in outputs if "/page/home" in command for text in outputs[command])
    assert 0 < len(before) <= WORKERS and 0 < len(after) <= WORKERS and not before & after
    report, failure, takeover = (command for command in outputs if command.startswith("until "))
    assert [outputs[command][0].split()[0] for command in (report, "request $B /report")] == [runner, runner]
    assert " Ready " in outputs["kubectl get node $NODE"][0]
    assert re.match(rf"(?!{runner})webapp-.* ran the report", outputs[takeover][0])
    record_property("seconds until the pod had failed:", round(reader.seconds[failure], 1))


class Invalidator(threading.Thread):
    """Invalidates the pages 0, 1, 2... on the ready pods in turn. Each is retried until it is accepted."""

    def __init__(self, address):
        super().__init__(daemon=True)
        self.address, self.count, self.stopping = address, 0, threading.Event()

    def run(self):
        while not self.stopping.wait(0.1):
            try:
                urllib.request.urlopen(f"http://{self.address()}:8080/invalidate/{self.count}", b"", timeout=5).close()
                self.count += 1
            except OSError:
                continue


@pytest.mark.usefixtures("no_false_alarms")
def test_a_rolling_update_loses_no_invalidation_without_a_reset(kubernetes, namespace, tmp_path, record_property):
    namespace.create_sidecar_key("webapp")
    namespace.must("apply", "-k", "examples/webapp")
    namespace.wait_rolled_out("deployment/webapp")
    followers, ready, turns = {}, [], itertools.count()

    def observe():
        """Starts following the log of each new pod, and updates the addresses that a load balancer would use."""
        pods = {name: pod for name, pod in namespace.pods("app=webapp").items()
                if any(status["ready"] for status in pod["status"].get("containerStatuses", []))}
        ready[:] = [pod["status"]["podIP"] for pod in pods.values()]
        for name in pods.keys() - followers.keys():
            with open(tmp_path / name, "wb") as log:
                followers[name] = subprocess.Popen(["kubectl", f"--namespace={namespace.name}", "logs", "--follow", name,
                                                    "--container=webapp"], stdout=log, env=kubernetes.environment)
        return pods

    def last_runs_of(name):
        """Returns the pages that each worker of a pod has invalidated since it last cleared its cache."""
        runs = {}
        for worker, page in re.findall(r"worker (\d+) (?:reset:|invalidated: (\d*))", (tmp_path / name).read_text("utf-8")):
            runs[worker] = {*runs.get(worker, ()), int(page)} if page else set()
        return list(runs.values())
    old = observe()
    sender = Invalidator(lambda: ready[next(turns) % len(ready)])
    sender.start()
    try:
        namespace.must("rollout", "restart", "deployment/webapp")
        wait_until(lambda: len(pods := observe()) == 3 and not pods.keys() & old.keys(), "all pods are replaced", 150)
        final = sender.count + 10
        wait_until(lambda: sender.count > final, "more invalidations are sent")
        sender.stopping.set()
        sender.join()
        for name in observe():
            wait_until(lambda name=name: sum(sender.count - 1 in run for run in last_runs_of(name)) == WORKERS,
                       f"every worker of {name} has the last invalidation")
    finally:
        sender.stopping.set()
        for process in followers.values():
            process.kill()
            process.wait()
    record_property("invalidations sent:", sender.count)
    assert len(followers) == 6
    for name in followers:
        assert len(last_runs_of(name)) == WORKERS, name
        for last in last_runs_of(name):
            assert last and last == set(range(min(last), max(last) + 1)), name


# --- a job in an application with several workers ---


def deploy_consumer(namespace, directory, alive):
    """Deploys examples/servers/flask_app.py in the tutorial's pods. Returns its ledger, which is on
    the file system that all nodes share."""
    shared = shutil.copytree(REPOSITORY / "tests/applications/programs", directory / "shared")
    source = (REPOSITORY / "examples/servers/flask_app.py").read_text("utf-8")
    source = source.replace(", consume)", f", consume, alive={alive})")
    (shared / "app.py").write_text(source + 'app.get("/ready")(lambda: "ready")\n', "utf-8")
    subprocess.run(["chmod", "-R", "a+rX", shared], check=True)
    ledger = TaskLedger(shared)
    item = parse((REPOSITORY / "examples/webapp/deployment.yaml").read_text("utf-8"))[0]
    pod = pod_of(item)["spec"]
    pod["volumes"] = [{"name": "shared", "hostPath": {"path": str(shared)}}]
    pod["topologySpreadConstraints"][0]["whenUnsatisfiable"] = "DoNotSchedule"
    probe = {"httpGet": {"path": "/ready", "port": "http"}}
    pod["containers"][0].update(
        workingDir="/shared", volumeMounts=[{"name": "shared", "mountPath": "/shared"}],
        env=[{"name": "SHOP", "value": "/shared"}, {"name": "PYTHONPATH", "value": "/srv/webapp"}],
        startupProbe={**probe, "periodSeconds": 2, "failureThreshold": 60}, livenessProbe=probe)
    namespace.create_sidecar_key("webapp")
    namespace.must("apply", "-k", write_application(directory / "webapp", "webapp", [item]))
    return ledger


@contextlib.contextmanager
def lost_node(kubernetes, pod, frozen):
    """Cuts off the pod's node. With `frozen`, the pod also stops working, as in a power failure."""
    node = pod["spec"]["nodeName"]
    statuses = pod["status"]["containerStatuses"] + pod["status"]["initContainerStatuses"]
    with contextlib.ExitStack() as stack:
        for status in statuses if frozen else ():
            task = status["containerID"].removeprefix("containerd://")
            kubernetes.run_on(node, "ctr", "--namespace=k8s.io", "tasks", "pause", task)
            # The kubelet may have replaced the container by then.
            stack.callback(kubernetes.run_on, node, "sh", "-c", f"ctr --namespace=k8s.io tasks resume {task} || true")
        kubernetes.set_connected(node, False)
        stack.callback(kubernetes.set_connected, node, True)
        yield


@pytest.mark.parametrize("alive", [None, 2], ids=["crash", "partition"])
def test_one_worker_runs_the_job_through_a_rollout_a_scale_down_and_a_lost_node(kubernetes, namespaces, tmp_path, alive):
    """With a majority, the lost node's pod keeps running, so it has to stop the job itself."""
    namespace = namespaces("majority" if alive else "consumer", standard="privileged", selector="app=webapp")
    ledger = deploy_consumer(namespace, tmp_path, alive)

    def settled_runner(replicas, other_than=()):
        """Waits for enough tasks that the newest pod, which starts no job in its first seconds, could have taken the job."""
        namespace.wait_rolled_out("deployment/webapp")
        wait_until(lambda: len(namespace.get("pods")["items"]) == replicas, "the old pods are gone")
        runner = ledger.wait_runner(other_than, tasks=30, seconds=timeout_after(20))
        ledger.assert_no_overlap()
        for pod in namespace.pods().values():
            assert [(status["ready"], status["restartCount"]) for status in pod["status"]["containerStatuses"]] == [(True, 0)]
        return runner
    settled_runner(3)
    old_pods = namespace.pods()
    namespace.must("rollout", "restart", "deployment/webapp")
    leaving = replica_of(settled_runner(3, other_than=old_pods))

    namespace.must("annotate", "pod", leaving, "controller.kubernetes.io/pod-deletion-cost=-1")
    namespace.must("scale", "deployment/webapp", "--replicas=2")
    settled_runner(2, other_than=[leaving])
    namespace.must("scale", "deployment/webapp", "--replicas=3")
    runner = settled_runner(3)

    assert namespace.members_by_node() == [1, 1, 1]
    with lost_node(kubernetes, namespace.pods()[replica_of(runner)], frozen=not alive):
        ledger.wait_runner(other_than=[replica_of(runner)], tasks=10, seconds=timeout_after(15))
        ledger.assert_no_overlap(killed=[] if alive else [runner])
    print(len(ledger.entries()) // 2, "tasks, by", *ledger.runners())


# --- docs/kubernetes.md ---

# These need kind or a registry.
NOT_RUN = re.compile(r"docker |kind |make ")


@pytest.mark.slow
def test_the_kubernetes_page_runs_from_top_to_bottom(kubernetes, namespace, tmp_path):
    kubernetes.add_volumes()
    reader = Reader(namespace, "docs/kubernetes.md", tmp_path)
    for command in itertools.filterfalse(NOT_RUN.match, reader.commands):
        reader.run(command)
    assert not namespace.get("deployments,statefulsets,cronjobs,services,secrets,persistentvolumeclaims")["items"]
