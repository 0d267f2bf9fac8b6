"""Runs examples/pod-proxy on a real Kubernetes cluster, and counts failed and delayed requests.

Three steady streams of requests start in a client's pod: through its proxy, through the Service, and through the
control, which is the same HAProxy on a headless Service. The figures that the tests record are those of
docs/performance.md."""

import contextlib
import errno
import json
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection, HTTPException

import pytest

from agents import wait_until
from containers import require_image, version
from dns_client import ask
from localcluster import kernel
from name_server import SERVFAIL
from pod_proxy import control_config
from real import cluster
from real.namespace import Namespace
from real.reader import Reader
from steady_requests import SteadyRequests, request

pytestmark = [pytest.mark.artifact("image"), pytest.mark.unsharded, pytest.mark.heavy]

PROXY_IMAGE = "cserf-haproxy:example"
LOCALHOST = "127.0.0.1"
CONTROL = "127.0.0.2"
PORT = 8080
REQUESTS_PER_S = 50
REQUEST_TIMEOUT_S = 5
DELAYED_S = 0.2
BLOCK_GOSSIP = """table ip gossip {
    chain input { type filter hook input priority 0; th dport 7946 drop; th sport 7946 drop; }
}"""


@pytest.fixture(scope="module", name="namespace")
def _namespace(tmp_path_factory, private_network):
    cluster.require()
    require_image(PROXY_IMAGE, f"tools/podman-build --tag {PROXY_IMAGE} examples/pod-proxy")
    with cluster.running(tmp_path_factory.mktemp("kubernetes"), [f"cserf:{version()}", PROXY_IMAGE]) as started:
        namespace = Namespace(started, "failover")
        reader = Reader(namespace, "examples/pod-proxy/README.md", tmp_path_factory.mktemp("reader"))
        first = reader.commands.index("kubectl apply -k examples/pod-proxy")
        for command in reader.commands[first - 1:first + 4]:  # from the key's Secret
            reader.run(command)
        add_control(namespace)
        yield namespace


def add_control(namespace):
    """Gives each client a copy of its proxy's container, so that both have the same image and resources."""
    namespace.must("expose", "deployment/web", "--name=web-pods", "--cluster-ip=None", f"--port={PORT}")
    namespace.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "control"},
                      "data": {"haproxy.cfg": control_config().replace(f"bind {LOCALHOST}", f"bind {CONTROL}")}})
    pod = namespace.get("deployment/client")["spec"]["template"]["spec"]
    proxy, = (container for container in pod["initContainers"] if container["name"] == "haproxy")
    pod["initContainers"].append({**json.loads(json.dumps(proxy).replace(LOCALHOST, CONTROL)), "name": "control",
                                  "volumeMounts": [{"name": "control", "mountPath": "/config"}]})
    pod["volumes"].append({"name": "control", "configMap": {"name": "control"}})
    namespace.must("patch", "deployment/client", "--type=merge", "--patch", json.dumps({"spec": {"template": {"spec": pod}}}))
    namespace.wait_rolled_out("deployment/client")


class ClientPod:
    """Runs functions in the network namespace of one of the example's clients."""

    def __init__(self, namespace, name, network):
        self.namespace, self.name, self.network = namespace, name, network
        self.routes = {"proxy": LOCALHOST, "control": CONTROL, "Service": namespace.get("service", "web")["spec"]["clusterIP"]}

    def _enter(self):
        """Moves the calling thread, so the main thread must not call it."""
        kernel.enter(self.network.fileno(), kernel.CLONE_NEWNET)

    def call(self, function, *arguments, **options):
        with ThreadPoolExecutor(1, initializer=self._enter) as thread:
            return thread.submit(function, *arguments, **options).result()

    def lookup(self):
        return self.call(ask, LOCALHOST, "web.service.serf")

    def load(self, route):
        """Each request has a new connection, so that the Service picks a pod for each one, as the proxy does."""
        def send(_):
            self._enter()
            with contextlib.closing(HTTPConnection(self.routes[route], PORT, timeout=REQUEST_TIMEOUT_S)) as connection:
                status, body = request(connection, "GET")
            if status != 200:
                raise HTTPException(status)
            return body.strip()
        return SteadyRequests(send, REQUESTS_PER_S)

    def wget_results(self):
        """Returns what the example's own client has printed: a pod's name for each request, or an error."""
        return self.namespace.must("logs", self.name, "--container=client").splitlines()


@contextlib.contextmanager
def client_pod(namespace, not_on=None):
    """Yields a client once its sidecar and the Service both have all pods."""
    name, pod = next(each for each in namespace.pods("app=client").items() if each[1]["spec"]["nodeName"] != not_on)
    with namespace.cluster.open_network_of_pod(pod) as network:
        client = ClientPod(namespace, name, network)
        everywhere = set(web_pods(namespace).values())
        wait_until(lambda: set(client.lookup().texts) == ready_endpoints(namespace) == everywhere, "all pods are in service", 240)
        yield client


def web_pods(namespace, not_on=None):
    return {name: pod["status"]["podIP"] for name, pod in namespace.pods("app=web").items() if pod["spec"]["nodeName"] != not_on}


def ready_endpoints(namespace):
    slices = namespace.get("endpointslices", "--selector=kubernetes.io/service-name=web")["items"]
    return {endpoint["addresses"][0] for each in slices for endpoint in each["endpoints"] or []
            if endpoint["conditions"]["ready"]}


def port_is_taken():
    """Unlike a connection, this check takes no place in the server's backlog."""
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((LOCALHOST, PORT))
        except OSError as error:
            assert error.errno == errno.EADDRINUSE, error
            return True
    return False


def wait_listener_closed(network):
    """Moves the calling thread into a pod's network. Returns the two times between which its server stopped listening."""
    with network:
        kernel.enter(network.fileno(), kernel.CLONE_NEWNET)
    checks = []

    def closed():
        checks.append(time.monotonic())
        return not port_is_taken()
    wait_until(closed, "the old pod stops listening", 450)
    return checks[-2], time.monotonic()


def wait_served_by(load, pods):
    """Waits until 100 requests in a row have been served by exactly these pods."""
    first = len(load.results)

    def served():
        latest = load.results[first:][-100:]
        bodies = {result.body for result in latest}
        return len(latest) == 100 and bodies == set(pods), (bodies, load.errors())
    wait_until(served, f"requests are served by {sorted(pods)}", 240)


def summary(load, began, ended):
    results = [result for result in load.results if began <= result.started <= ended]
    failed = [result for result in results if result.error]
    delayed = [result for result in results if not result.error and result.seconds > DELAYED_S]
    early = [result for result in delayed if result.started < began + 1]
    return (f"{len(results)} sent in {ended - began:.1f} s, {len(failed)} failed, {len(delayed)} delayed "
            f"({len(early)} in the first second); the slowest took {max(result.seconds for result in results):.2f} s")


@pytest.mark.parametrize("node", ["node-1", "node-2", "node-3"])
def test_a_lost_node_fails_requests_through_the_service_but_none_through_either_proxy(namespace, node, record_property):
    pods, survivors = web_pods(namespace), web_pods(namespace, not_on=node)
    assert len(survivors) < len(pods)
    with client_pod(namespace, not_on=node) as client, contextlib.ExitStack() as outage:
        with client.load("proxy") as proxy, client.load("control") as control, client.load("Service") as service:
            for load in (control, service, proxy):
                wait_served_by(load, pods)
            with proxy.paused(), control.paused(), service.paused():
                outage.callback(namespace.cluster.set_connected, node, True)
                namespace.cluster.set_connected(node, False)
                began = time.monotonic()
            wait_until(lambda: set(client.lookup().texts) == set(survivors.values()), "DNS drops the pods")
            record_property("seconds until the sidecar's DNS dropped the pods:", round(time.monotonic() - began, 2))
            assert ready_endpoints(namespace) == set(pods.values())
            wait_served_by(proxy, survivors)
            printed = len(client.wget_results())  # by now, a request that wget had in flight has ended
            wait_served_by(control, survivors)
            wait_served_by(service, survivors)
        ended = max(result.started for result in service.results if result.error)
        record_property("through the proxy:", summary(proxy, began, ended))
        record_property("through the control:", summary(control, began, ended))
        record_property("through the Service:", summary(service, began, ended))
        assert not proxy.errors()
        assert not control.errors()
        assert set(client.wget_results()[printed:]) == set(survivors)
        log = namespace.must("logs", client.name, "--container=serf")
        assert all(f"{name} is unreachable" in log for name in set(pods) - set(survivors))


def test_a_rolling_update_fails_no_request_through_the_proxy(namespace):
    with client_pod(namespace) as client, client.load("proxy") as proxy:
        namespace.must("rollout", "restart", "deployment/web")
        namespace.wait_rolled_out("deployment/web")
        wait_served_by(proxy, web_pods(namespace))
    assert not proxy.errors()


def test_the_container_of_the_proxy_may_bind_port_80(namespace):
    assert namespace.must("exec", "deployment/client", "--container=haproxy", "--",
                          "cat", "/proc/sys/net/ipv4/ip_unprivileged_port_start") == "0\n"


def test_a_rolling_update_that_begins_as_a_firewall_blocks_gossip_fails_only_the_backlogs(namespace, record_property):
    """Until the sidecar is isolated, it lists pods that are gone, and only the Service knows the new ones. Without
    gossip there is no drain, so a server that stops resets the connections that it has not accepted yet."""
    with client_pod(namespace) as client, contextlib.ExitStack() as firewall:
        with client.load("proxy") as proxy:
            client.call(subprocess.run, ["nft", "--file=-"], input=BLOCK_GOSSIP, text=True, check=True)
            firewall.callback(client.call, subprocess.run, ["nft", "delete", "table", "ip", "gossip"], check=True)
            began = time.monotonic()
            # All pods are replaced at once, so that they are gone before the sidecar has given up on them.
            namespace.must("patch", "deployment/web",
                           "--patch", '{"spec": {"strategy": {"rollingUpdate": {"maxSurge": "100%"}}}}')
            old = [namespace.cluster.open_network_of_pod(pod) for pod in namespace.pods("app=web").values()]
            with ThreadPoolExecutor(len(old)) as threads:
                watchers = [threads.submit(wait_listener_closed, network) for network in old]
                namespace.must("rollout", "restart", "deployment/web")
                sent_before = proxy.sent
                closings = [watcher.result() for watcher in watchers]
                assert proxy.sent > sent_before
            namespace.wait_rolled_out("deployment/web")
            wait_served_by(proxy, web_pods(namespace))
            record_property("old pods that the sidecar listed after the Service took over:", len(client.lookup().texts))
            wait_until(lambda: client.lookup().result == SERVFAIL, "the sidecar is isolated", 450)
            wait_served_by(proxy, web_pods(namespace))
        record_property("through the proxy:", summary(proxy, began, time.monotonic()))
        in_flight = [result for result in proxy.results
                     if any(result.started < latest and result.started + result.seconds > earliest
                            for earliest, latest in closings)]
        record_property("requests in flight when a server stopped:", len(in_flight))
        assert set(proxy.errors()) <= {repr(HTTPException(502))}
        assert not [result for result in proxy.results if result.error and result not in in_flight], closings
