"""Sidecars on a real Kubernetes are encrypted, rotated and firewalled as docs/sidecar.md says, by all three routes.

Every namespace has the `restricted` profile. The tests judge by members, events and a job, because the pods of a split
cluster are all ready."""

import base64
import json
import re
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from agents import OURS, timeout_after, wait_until
from containers import version
from key_life import KeyLife, new_key
from ledger import APPLICATION, Ledger
from manifests import parse, require_tools
from real import cluster, policies
from real.namespace import Namespace
from sidecar import SELECTED, example_text, recipe, recipe_path, write_application
from sidecar_routes import KEYRING, KEYRING_SECRET, REPLICAS, ROUTES, VARIABLE, VARIABLE_SECRET, Kustomize, LibraryChart

pytestmark = [pytest.mark.artifact("image"), pytest.mark.unsharded, pytest.mark.heavy]

IMAGE = f"cserf:{version()}"
WORKLOAD, PODS = "deployment/shop", "app=shop"
LEDGER_HOST = "10.2.0.1"  # the test's own end of its link to the control plane
SERVE = "touch /tmp/ready; busybox httpd -p 8080 -h /tmp\n"
JOIN_RETRY_S = 30
SEED_WAIT_S = 90  # longer than a seed node waits for the others before it becomes ready alone


def container(script, **variables):
    return {"name": "shop", "image": IMAGE, "command": ["/bin/sh", "-c", script.replace("$", "$$")],
            "env": [{"name": name, "value": value} for name, value in variables.items()],
            "resources": {"requests": {"cpu": "100m"}},
            "securityContext": {"runAsNonRoot": True, "allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]},
                                "seccompProfile": {"type": "RuntimeDefault"}}}


SERVER = container(f"{SERVE}trap exit TERM; sleep 9999 & wait")


@pytest.fixture(scope="module")
def kubernetes(tmp_path_factory, private_network):
    cluster.require()
    require_tools("promtool")
    with cluster.running(tmp_path_factory.mktemp("kubernetes"), [IMAGE]) as started:
        yield started


def set_secret(namespace, name, data):
    namespace.must("apply", "--filename=-", input=json.dumps({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": name},
        "data": {entry: base64.b64encode(text.encode()).decode() for entry, text in data.items()}}))


def alive_members(namespace):
    return namespace.serf(WORKLOAD, "members").count(" alive ")


def wait_alive_members(namespace, count):
    wait_until(lambda: ((seen := alive_members(namespace)) == count, seen), f"{count} members are alive",
               timeout_after(JOIN_RETRY_S))


def wait_received(namespace, event):
    for pod in namespace.pods():
        wait_until(lambda pod=pod: f"user-event: {event}\n" in namespace.must("logs", pod, "--container=serf"),
                   f"{pod} has received {event}")


# --- the keyring ---


class RealApplication:
    """The application of key_life.py."""

    def __init__(self, namespace, route, ledger, directory):
        self.namespace, self.route, self.directory = namespace, route, directory
        self.container = container(SERVE + APPLICATION.read_text("utf-8"), LEDGER=ledger.address)
        self.container["env"].append({"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}})

    def set_secret(self, name, data):
        set_secret(self.namespace, name, data)

    def delete_secret(self, name):
        self.namespace.must("delete", "secret", name)

    def wait_replaced(self, pods):
        self.namespace.wait_rolled_out(WORKLOAD)
        for pod in pods:
            self.namespace.must("wait", "--for=delete", f"pod/{pod}", "--timeout=150s")

    def deploy(self, key, settings):
        old = self.namespace.pods()
        self.route(self.directory, self.container, key, settings).deploy(self.namespace)
        self.wait_replaced(old)

    def restart(self):
        old = self.namespace.pods()
        self.namespace.must("rollout", "restart", WORKLOAD)
        self.wait_replaced(old)

    def replace_pod(self):
        self.namespace.must("delete", "pod", min(self.namespace.pods()))
        self.namespace.wait_rolled_out(WORKLOAD)

    def addresses(self):
        return {name: pod["status"]["podIP"] for name, pod in self.namespace.pods().items()}

    def fetch(self, pod, path):
        return self.namespace.fetch(pod, path)

    def serf(self, *words):
        return self.namespace.serf(WORKLOAD, *words)


@pytest.fixture(scope="module")
def lives(request, kubernetes, tmp_path_factory):
    """{route: its future} for the selected routes. They run at the same time, because a rollout mostly waits."""
    def live(route, directory):
        namespace = Namespace(kubernetes, f"life-{route.__name__.lower()}", selector=PODS)
        with Ledger(LEDGER_HOST) as ledger:
            KeyLife(RealApplication(namespace, route, ledger, directory), ledger, directory).run()
            namespace.must("delete", WORKLOAD, "--cascade=foreground")
            return ledger.summary()
    routes = [item.callspec.params["route"] for item in request.session.items if "lives" in item.fixturenames]
    with ThreadPoolExecutor(len(routes)) as pool:
        return {route: pool.submit(live, route, tmp_path_factory.mktemp(route.__name__)) for route in routes}


@pytest.mark.slow
@pytest.mark.parametrize("route", ROUTES)
def test_the_life_of_a_key_loses_no_event_and_never_runs_the_job_twice(lives, route, record_property):
    record_property("the key's life had", lives[route].result())


@pytest.fixture
def ledger(kubernetes):
    with Ledger(LEDGER_HOST) as started:
        yield started


def life_in(namespace, route, ledger, directory):
    return KeyLife(RealApplication(namespace, route, ledger, directory), ledger, directory)


def delete_workload(namespace):
    """Waits for the pods, which need the ledger in order to stop."""
    namespace.must("delete", WORKLOAD, "--cascade=foreground")


@pytest.mark.parametrize("route, name", [(Kustomize, "shop-key-rotation"), (LibraryChart, "serf-sidecar-shop-key-rotation")])
def test_the_cron_job_rotates_the_key_without_a_rollout(namespaces, ledger, tmp_path, route, name):
    namespace = namespaces(f"rotation-{route.__name__.lower()}", selector=PODS)
    life = life_in(namespace, route, ledger, tmp_path)
    life.start_encrypted("OLD")
    pods = namespace.wait_one_cluster()
    assert set(namespace.members(min(pods))) == set(pods)

    application = route(tmp_path, life.application.container, VARIABLE)
    application.add_rotation()
    application.deploy(namespace)
    namespace.must("create", "job", "rotate-now", f"--from=cronjob/{name}")
    namespace.must("wait", "--for=condition=complete", "job/rotate-now", "--timeout=150s")
    assert "failed" not in namespace.get("job", "rotate-now")["status"]
    assert namespace.wait_one_cluster() == pods
    life.keys["NEW"] = base64.b64decode(namespace.get("secret", VARIABLE_SECRET)["data"]["SERF_AGENT_ENCRYPT_KEY"]).decode()
    assert life.keys["NEW"] != life.keys["OLD"]
    life.check_keys("NEW")
    life.application.replace_pod()
    ledger.check(namespace.pods())
    delete_workload(namespace)


def test_a_drain_needs_no_flag_and_loses_nothing(namespaces, ledger, tmp_path, request):
    namespace = namespaces("drain", selector=PODS)
    life = life_in(namespace, Kustomize, ledger, tmp_path)
    life.start_encrypted("OLD")
    name, pod = namespace.pods().popitem()
    node = pod["spec"]["nodeName"]
    request.addfinalizer(lambda: namespace.must("uncordon", node))
    namespace.must("drain", node, f"--pod-selector={PODS}")
    namespace.wait_rolled_out(WORKLOAD)
    assert name not in namespace.pods()
    life.check()
    life.check_keys("OLD")
    delete_workload(namespace)


@pytest.mark.slow
def test_the_readiness_probe_stops_a_rollout_with_a_wrong_key_until_the_secret_is_repaired(namespaces, tmp_path):
    namespace = namespaces("wrong-key", selector=PODS)
    right, wrong = ({"keyring.json": json.dumps([new_key()])} for _ in range(2))
    set_secret(namespace, KEYRING_SECRET, right)
    application = Kustomize(tmp_path, SERVER, KEYRING)
    application.extend(components=[recipe_path("readiness")])
    application.deploy(namespace)
    namespace.wait_rolled_out(WORKLOAD)
    old = set(namespace.wait_one_cluster())

    set_secret(namespace, KEYRING_SECRET, wrong)
    namespace.must("rollout", "restart", WORKLOAD)
    new, = wait_until(lambda: set(namespace.pods()) - old, "the rollout starts a pod")
    namespace.must("wait", "--for=jsonpath={.status.phase}=Running", f"pod/{new}", "--timeout=150s")
    time.sleep(SEED_WAIT_S)
    assert set(namespace.pods()) == {*old, new}
    assert namespace.get(WORKLOAD)["status"]["readyReplicas"] == REPLICAS

    set_secret(namespace, KEYRING_SECRET, right)
    namespace.must("delete", "pod", new)
    namespace.wait_rolled_out(WORKLOAD)
    assert old.isdisjoint(namespace.wait_one_cluster())


def test_the_recipe_for_the_host_network_joins_the_pods_and_admits_only_the_application_s_user(namespaces, kubernetes, tmp_path):
    namespace = namespaces("host-network", standard="privileged", selector=PODS)
    key, node = new_key(), kubernetes.nodes[0]
    set_secret(namespace, VARIABLE_SECRET, {"SERF_AGENT_ENCRYPT_KEY": key})
    application = Kustomize(tmp_path, {**SERVER, "securityContext": {"runAsUser": 10001}}, VARIABLE)
    application.use_host_network()
    application.extend(components=[recipe_path("host-network")])
    application.deploy(namespace)
    namespace.wait_rolled_out("daemonset/shop")

    listening = kubernetes.run_on(node, "ss", "--listening", "--tcp", "--numeric")
    assert set(re.findall(r"\S+:737[34]\b", listening)) == {"127.0.0.1:7373", "127.0.0.1:7374"}
    listed = kubernetes.run_on(node, "sh", "-c", f"setpriv --reuid=10002 /proc/self/fd/3 keys -list 3<{OURS.path} 2>&1 || true")
    assert "rpc_users" in listed and key not in listed
    namespace.must("exec", min(namespace.wait_one_cluster()), "--container=shop", "--", "serf", "event", "from-the-application")
    wait_received(namespace, "from-the-application")
    namespace.must("delete", "daemonset/shop", "--cascade=foreground")  # A drain would refuse its pods.


@pytest.mark.slow
def test_with_a_spare_key_one_rollout_rotates_the_key_or_restores_the_previous_one(namespaces, ledger, tmp_path):
    namespace = namespaces("spare-key", selector=PODS)
    life_in(namespace, Kustomize, ledger, tmp_path).run_with_spare_key()
    delete_workload(namespace)


def test_no_pod_starts_without_a_key_and_a_job_joins_with_it(namespaces, tmp_path):
    namespace = namespaces("late-secret", selector=PODS)
    Kustomize(tmp_path, SERVER, VARIABLE).deploy(namespace)

    def refusals():
        logs = [namespace.kubectl("logs", pod, "--container=serf").stdout for pod in namespace.pods()]
        return len(logs) == REPLICAS and all("there is no key" in log for log in logs) and logs
    log, *_ = wait_until(refusals, "the agents refuse to start", timeout_after(20))
    assert {pod["status"]["phase"] for pod in namespace.pods().values()} == {"Pending"}

    created = namespace.cluster.run("sh", "-c", re.search("kubectl .*", log)[0])
    assert created.returncode == 0, created.stderr
    namespace.wait_rolled_out(WORKLOAD)
    pod = min(namespace.wait_one_cluster())
    assert "Encrypted: true" in namespace.must("logs", pod, "--container=serf")
    assert "SERF_AGENT_ENCRYPT_KEY" not in namespace.must("exec", pod, "--container=shop", "--", "env")

    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "refresh", "labels": SELECTED}, "spec": {"template": {
        "spec": {"restartPolicy": "Never", "containers": [container("serf wait -service=web && serf event refreshed")]}}}}
    namespace.must("apply", "-k", write_application(tmp_path / "job", "shop", [job]))
    namespace.must("wait", "--for=condition=complete", "job/refresh", "--timeout=150s")
    wait_received(namespace, "refreshed")


def test_the_example_s_settings_make_one_cluster_of_two_namespaces(namespaces, tmp_path):
    east, west = (namespaces(name, selector=PODS) for name in ("east", "west"))
    variables = "\n".join(recipe("machines")["configMapGenerator"][0]["literals"])
    variables = variables.replace("10.0.0.11", "serf-sidecar-shop-members.west")
    values = example_text("sidecar/values/machines.yaml").replace("10.0.0.11", "shop-serf-sidecar-members.east")
    keyring = {"keyring.json": json.dumps([new_key()])}
    for namespace, route, settings in (
            (east, Kustomize, re.findall(r"SERF_AGENT_(\w+)=(.*)", variables)),
            (west, LibraryChart, parse(values.replace("RELEASE", "shop"))[0]["cserf-sidecar"]["settings"])):
        set_secret(namespace, KEYRING_SECRET, keyring)
        route(tmp_path, SERVER, KEYRING, settings).deploy(namespace)
        namespace.wait_rolled_out(WORKLOAD)
    for namespace in (east, west):
        wait_alive_members(namespace, 2 * REPLICAS)
    east.serf(WORKLOAD, "event", "from-east")
    wait_received(west, "from-east")


# --- network policies ---

OWN_POLICIES = {
    "default-deny": {"podSelector": {"matchExpressions": [{"key": "outsider", "operator": "DoesNotExist"}]},
                     "policyTypes": ["Ingress", "Egress"]},
    "ingress-only": {"podSelector": {"matchLabels": {"app": "shop"}}, "policyTypes": ["Ingress"],
                     "ingress": [{"ports": [{"port": 8080}]}]}}


def open_paths(namespace):
    """Returns which connections succeed between a pod of the application and one that no policy restricts."""
    def connects(source, target, port):
        address = namespace.get("pod", target)["status"]["podIP"]
        return namespace.must("exec", source, "--container=shop", "--", "sh", "-c",
                              f"nc -w 3 {address} {port} </dev/null >/dev/null; echo $?") == "0\n"
    pod = min(namespace.pods())
    paths = {"requests in": ("outsider", pod, 8080), "requests out": (pod, "outsider", 8080),
             "gossip in": ("outsider", pod, 7946)}
    return {name for name, path in paths.items() if connects(*path)}


@pytest.mark.parametrize("route", ROUTES)
@pytest.mark.parametrize("own, paths", [("default-deny", set()), ("ingress-only", {"requests in", "requests out"})],
                         ids=list(OWN_POLICIES))
def test_the_policy_for_gossip_joins_isolated_pods_and_changes_nothing_else(namespaces, tmp_path, request, route, own, paths):
    namespace = namespaces(f"{own}-{route.__name__.lower()}", selector=PODS)
    namespace.create({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": own},
                      "spec": OWN_POLICIES[own]})
    request.addfinalizer(lambda: policies.lift(namespace.cluster))
    policies.enforce(namespace)
    route(tmp_path, SERVER).deploy(namespace)
    namespace.wait_rolled_out(WORKLOAD)
    namespace.create({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "outsider", "labels": {"outsider": "true"}},
                      "spec": {"containers": [SERVER]}})
    namespace.must("wait", "--for=condition=ready", "pod/outsider", "--timeout=150s")
    policies.enforce(namespace)
    assert open_paths(namespace) == paths and alive_members(namespace) == 1

    route(tmp_path, SERVER, allowed=OWN_POLICIES[own]["policyTypes"]).deploy(namespace)
    namespace.wait_rolled_out(WORKLOAD)
    policies.enforce(namespace)
    wait_alive_members(namespace, REPLICAS)
    pod = min(namespace.wait_one_cluster())
    assert "Successfully contacted all live nodes" in namespace.serf(pod, "reachability")  # which needs UDP
    namespace.serf(pod, "event", "allowed")
    wait_received(namespace, "allowed")
    assert open_paths(namespace) == paths


SCHEDULER = container(f"{SERVE}exec serf run scheduler -- sh -c 'echo job started; trap \"echo job stopped; exit\" TERM; "
                      "sleep 9999 & wait'")
ANSWERS_S, SILENCE_S, PROBE_S = 30, 180, 10  # A lone agent stops its jobs if the API server answers, and then falls silent.


def history_of_the_job(namespace):
    pod, = namespace.pods()
    return re.findall(r"(?m)^job (\w+)$", namespace.kubectl("logs", pod, "--container=shop").stdout)


def reaches_the_api_server(namespace):
    pod, = namespace.pods()
    return namespace.must("exec", pod, "--container=shop", "--", "sh", "-c",
                          "nc -w 3 $KUBERNETES_SERVICE_HOST 443 </dev/null >/dev/null; echo $?") == "0\n"


@pytest.mark.slow
def test_the_job_of_a_single_replica_goes_on_when_the_egress_policy_is_turned_on(namespaces, kubernetes, tmp_path, request):
    """The policy takes effect only after the new pod has started, as on k3s. Both routes share the long wait."""
    routes = {namespaces(f"egress-{route.__name__.lower()}", selector=PODS): route for route in (Kustomize, LibraryChart)}

    def deploy(**options):
        for namespace, route in routes.items():
            route(tmp_path, SCHEDULER, replicas=1, **options).deploy(namespace)
        for namespace in routes:
            namespace.wait_rolled_out(WORKLOAD)

    deploy()
    for namespace in routes:
        wait_until(lambda namespace=namespace: history_of_the_job(namespace), "the job starts", timeout_after(JOIN_RETRY_S))
        assert reaches_the_api_server(namespace)
    time.sleep(ANSWERS_S + 2 * PROBE_S)

    deploy(allowed=["Egress"])
    request.addfinalizer(lambda: policies.lift(kubernetes))
    policies.enforce(*routes)
    time.sleep(SILENCE_S + 3 * PROBE_S)
    assert not any(map(reaches_the_api_server, routes))
    assert list(map(history_of_the_job, routes)) == [["started"], ["started"]]
