"""Runs the HAProxy configuration of examples/pod-proxy beside a real agent, without Kubernetes.

One more web server stands in for the Service, and a name server for the cluster's DNS.
tests/kubernetes/test_real_failover.py runs the whole example."""

import contextlib
import re
import shutil
import signal
import socket
import subprocess
import time
from http.client import HTTPConnection
from pathlib import Path

import pytest

from agents import OURS, TIMEOUT_S, environment, next_host, timeout_after, wait_until
from dns_client import ask
from name_server import SERVFAIL, NameServer
from namespace import require_nft
from pod_proxy import CONFIG, EXAMPLE, control_config
from steady_requests import HttpClient, SteadyRequests, request
from web_machines import PORT, WebMachine, firewall

pytestmark = pytest.mark.unsanitized

LOCALHOST = "127.0.0.1"
CLUSTER_DNS = "127.0.0.53"
SERVICE = "web.shop.svc.cluster.local"
KEEPALIVE_S = 30
LONG_S = 35  # longer than the keepalives take, and than HAProxy keeps an address by default
GET = b"GET / HTTP/1.1\r\nhost: web\r\n\r\n"


@pytest.fixture(name="machines")
def _machines(cluster, tmp_path):
    """The Service, and two pods."""
    machines = [WebMachine(tmp_path) for _ in range(3)]
    try:
        for machine in machines:
            machine.wait_listening()
        yield machines
    finally:
        for machine in machines:
            machine.crash()


@pytest.fixture(name="names")
def _names(cluster):
    names = NameServer(CLUSTER_DNS)
    yield names
    names.stop()


@pytest.fixture(name="start_proxy")
def _start_proxy(names, tmp_path):
    """Starts HAProxy as its container does, without capabilities."""
    if not shutil.which("haproxy"):
        pytest.skip("haproxy is not installed")
    (tmp_path / "resolv.conf").write_text(f"nameserver {CLUSTER_DNS}\nsearch cluster.local\noptions ndots:5\n", "utf-8")
    script = "mount --bind resolv.conf /etc/resolv.conf; exec setpriv --bounding-set=-all haproxy -db -f haproxy.cfg"
    with contextlib.ExitStack() as stack:
        def start(config=CONFIG, port=PORT):
            (tmp_path / "haproxy.cfg").write_text(config, "utf-8")
            with open(tmp_path / "haproxy.log", "wb") as log:
                haproxy = stack.enter_context(subprocess.Popen(["unshare", "--mount", "sh", "-ec", script], cwd=tmp_path,
                                                               env=environment(POD_NAMESPACE="shop"), stderr=log))
            stack.callback(lambda: print(proxy_log(tmp_path)))
            stack.callback(haproxy.kill)
            listeners = ["ss", "-Htln", "src", f"{LOCALHOST}:{port}"]  # In TCP mode, a probe would be forwarded.
            wait_until(lambda: haproxy.poll() is not None or subprocess.check_output(listeners), "HAProxy listens")
            assert haproxy.poll() is None, proxy_log(tmp_path)
            if SERVICE in names.addresses:
                wait_until(lambda: "web/service administratively READY" in proxy_log(tmp_path), "the Service is resolved")
        yield start


@pytest.fixture(name="load")
def _load(machines, names, start_proxy):
    """Steady requests through the proxy, which starts before the sidecar."""
    names.addresses[SERVICE] = [machines[0].host]
    start_proxy()
    with contextlib.closing(HttpClient(LOCALHOST, PORT)) as client, SteadyRequests(client, 100) as load:
        yield load
    assert not load.errors()


@pytest.fixture(name="connect")
def _connect(names):
    """Sends bytes through the proxy to a Service that the test operates. Returns the client's and the server's socket."""
    names.addresses[SERVICE] = [host := next_host()]
    with socket.create_server((host, PORT)) as listener, contextlib.ExitStack() as stack:
        listener.settimeout(TIMEOUT_S)

        def connect(data):
            client = stack.enter_context(socket.create_connection((LOCALHOST, PORT), TIMEOUT_S))
            client.sendall(data)
            server = stack.enter_context(listener.accept()[0])
            server.settimeout(TIMEOUT_S)
            assert server.recv(4096).splitlines()[0] == data.splitlines()[0]
            return client, server
        yield connect


def proxy_log(directory):
    return (directory / "haproxy.log").read_text("utf-8")


def served_by(port=PORT, timeout=TIMEOUT_S):
    """Sends one request. Returns the address of the machine that answered, or else the status, or "timeout"."""
    with contextlib.closing(HTTPConnection(LOCALHOST, port, timeout=timeout)) as connection:
        try:
            status, body = request(connection, "GET")
        except TimeoutError:
            return "timeout"
    return body.partition(" ")[0] if status == 200 else status


def wait_served_by(load, *machines):
    first, wanted = len(load.results), {machine.host for machine in machines}

    def served():
        hosts = [result.body.partition(" ")[0] for result in load.results[first:][-20:]]
        return len(hosts) == 20 and set(hosts) == wanted, (hosts, load.errors())
    wait_until(served, f"requests are served by {wanted}")


def start_sidecars(cluster, pods, **settings):
    """Returns the client's sidecar, and those of the pods."""
    config = {"failover_time": "500ms", **settings}
    sidecar = cluster.agent(OURS, "client", f"-dns-addr={LOCALHOST}", config=config)
    return sidecar, [cluster.grow(OURS, host=pod.host, join=[sidecar], config={**config, "services": {"web": pod.url}})
                     for pod in pods]


def test_the_proxy_uses_the_pods_instead_of_the_service_and_fails_no_request_when_one_is_lost(cluster, machines, load):
    require_nft()
    service, good, lost = machines
    wait_served_by(load, service)
    start_sidecars(cluster, [good, lost], suspicion_time="1h")
    wait_served_by(load, good, lost)
    with contextlib.ExitStack() as outage:
        with load.paused():
            outage.enter_context(lost.dead())
        wait_served_by(load, good)
        with load.paused():  # so that the pod's return cannot save a request that is waiting for it
            outage.close()


@pytest.mark.slow
@pytest.mark.parametrize("cause", ["the sidecar is down", "the sidecar is isolated", "the sidecar lists no instance"])
def test_the_proxy_falls_back_on_the_service(cluster, machines, load, cause):
    service, *pods = machines
    sidecar, agents = start_sidecars(cluster, pods)
    wait_served_by(load, *pods)
    if cause == "the sidecar is down":
        sidecar.kill()
    elif cause == "the sidecar is isolated":
        for agent in agents:
            agent.kill()
        wait_until(lambda: ask(LOCALHOST, "web.service.serf").result == SERVFAIL, "the sidecar has lost its peers")
    else:
        for agent in agents:
            agent.cli("maint", "-enable")
    wait_served_by(load, service)


@pytest.mark.parametrize("verdict", ["drop", pytest.param("reject with tcp reset", marks=pytest.mark.slow)])
def test_the_service_takes_over_while_the_sidecar_lists_only_pods_that_are_gone(cluster, machines, load, verdict):
    """This happens if gossip is blocked and a rolling update begins. Pods that accept connections again are used again."""
    require_nft()
    service, *pods = machines
    start_sidecars(cluster, pods, suspicion_time="1h")
    wait_served_by(load, *pods)
    with firewall("gossip", "th sport 7946 drop; th dport 7946 drop"):
        with firewall("gone", "; ".join(f"ip daddr {pod.host} tcp dport {PORT} tcp flags == syn {verdict}" for pod in pods)):
            wait_served_by(load, service)
            assert ask(LOCALHOST, "web.service.serf").texts
        wait_until(lambda: served_by() in {pod.host for pod in pods}, "a pod serves again")


def test_the_proxy_starts_and_uses_the_pods_before_the_service_exists(cluster, machines, start_proxy):
    start_proxy()
    start_sidecars(cluster, machines[1:2])
    wait_until(lambda: served_by() == machines[1].host, "the pod serves")


@pytest.mark.slow
def test_the_proxy_follows_a_service_that_is_created_later_and_then_replaced(machines, names, start_proxy):
    start_proxy()
    assert served_by() == 503
    for service in machines[:2]:
        names.addresses[SERVICE] = [service.host]
        wait_until(lambda service=service: served_by() == service.host, "the Service serves", timeout_after(10))


@pytest.mark.slow
def test_the_proxy_keeps_the_address_of_the_service_while_the_dns_of_the_cluster_fails(machines, names, load):
    names.zones["cluster.local"] = SERVFAIL
    time.sleep(LONG_S + 10)  # and then another lookup, with its retries
    wait_served_by(load, machines[0])


@pytest.mark.slow
def test_a_slow_response_a_quiet_stream_and_a_quiet_websocket_survive(start_proxy, connect):
    start_proxy()
    upgrade = b"connection: upgrade\r\nupgrade: websocket\r\n\r\n"
    handshake = GET.removesuffix(b"\r\n") + b"sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\n" + upgrade
    accepted = b"HTTP/1.1 101 Switching Protocols\r\nsec-websocket-accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n" + upgrade
    head = b"HTTP/1.1 200 OK\r\ncontent-length: 4\r\n\r\n"
    slow, stream, websocket = connect(GET), connect(GET), connect(handshake)
    for (client, server), data in ((stream, head), (websocket, accepted)):
        server.sendall(data)
        assert client.recv(4096) == data
    time.sleep(LONG_S)
    for (client, server), data in ((slow, head + b"late"), (stream, b"late"), (websocket, b"\x81\x04late")):
        server.sendall(data)
        assert client.recv(4096) == data


def test_a_request_ends_when_its_client_gives_up(start_proxy, connect):
    """Otherwise, requests to a server that hangs would use up the proxy's connections."""
    start_proxy()
    client, server = connect(GET)
    client.close()
    with contextlib.suppress(ConnectionResetError):
        assert server.recv(4096) == b""


@pytest.mark.slow
def test_a_request_that_waits_for_a_lost_pod_fails_and_is_not_repeated(cluster, machines, names, start_proxy):
    require_nft()
    service, pod, _ = machines
    names.addresses[SERVICE] = [service.host]
    start_proxy()
    start_sidecars(cluster, [pod])
    wait_until(lambda: served_by() == pod.host, "the pod serves")
    with contextlib.closing(HTTPConnection(LOCALHOST, PORT, timeout=timeout_after(KEEPALIVE_S))) as connection:
        connection.request("GET", "/hang")
        wait_until(lambda: pod.log.read_text("utf-8"), "the pod has the request")
        wait_until(lambda: b"unacked" not in subprocess.check_output(["ss", "-tin", "dst", f"{pod.host}:{PORT}"]),
                   "the pod has acknowledged the request")
        with pod.dead():
            assert connection.getresponse().status == 502
    assert not service.log.read_text("utf-8")


def test_the_sysctls_of_the_pod_let_the_proxy_bind_port_80(cluster, machines, start_proxy):
    with contextlib.ExitStack() as stack:
        for name, value in re.findall(r'{name: (net\.\S+), value: "(.*?)"}', (EXAMPLE / "client.yaml").read_text("utf-8")):
            setting = Path("/proc/sys", *name.split("."))  # of the test's own network namespace
            stack.callback(setting.write_text, setting.read_text("ascii"), "ascii")
            setting.write_text(value, "ascii")
        start_proxy(CONFIG.replace(f":{PORT}", ":80"), 80)
    start_sidecars(cluster, machines[1:2])
    wait_until(lambda: served_by(80) == machines[1].host, "the pod serves, on its own port")


def test_tcp_mode_passes_on_the_http2_of_a_grpc_client(start_proxy, connect):
    start_proxy(CONFIG.replace("mode http", "mode tcp"))
    settings = b"\0\0\0\4\0\0\0\0\0"
    client, server = connect(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + settings)
    server.sendall(settings)
    assert client.recv(4096) == settings


@pytest.mark.slow
@pytest.mark.parametrize("source", ["sidecar", "headless Service"])
def test_only_the_sidecar_drops_the_pod_of_a_frozen_node(cluster, machines, names, start_proxy, source):
    _, good, frozen = machines
    names.addresses["web-pods.shop.svc.cluster.local"] = [good.host, frozen.host]
    start_proxy(CONFIG if source == "sidecar" else control_config())
    _, (_, agent) = start_sidecars(cluster, [good, frozen])
    wait_until(lambda: {served_by(), served_by()} == {good.host, frozen.host}, "both pods serve")
    with contextlib.ExitStack() as stack:
        for process in (frozen.server, agent.process):
            process.send_signal(signal.SIGSTOP)
            stack.callback(process.send_signal, signal.SIGCONT)
        if source == "sidecar":
            wait_until(lambda: all(served_by(timeout=1) == good.host for _ in range(20)), "only the other pod gets requests")
        else:
            assert "timeout" in [served_by(timeout=1) for _ in range(20)][-2:]


def test_a_request_in_the_backlog_of_a_server_that_stops_without_a_drain_is_not_repeated(names, start_proxy):
    """The proxy cannot tell it from one that the server has processed."""
    names.addresses[SERVICE] = [host := next_host()]
    start_proxy()
    with socket.create_connection((LOCALHOST, PORT), TIMEOUT_S) as client:
        with socket.create_server((host, PORT)):
            client.sendall(GET)
            queues = ["ss", "-Htn", "state", "established", "src", f"{host}:{PORT}"]
            wait_until(lambda: re.match(rb"[1-9]", subprocess.check_output(queues)), "the request has arrived")
        assert client.recv(4096).startswith(b"HTTP/1.1 502")
