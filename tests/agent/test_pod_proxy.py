"""Runs the HAProxy configuration of examples/pod-proxy beside a real agent, without Kubernetes.

One more web server stands in for the Service. tests/kubernetes/test_real_failover.py runs the whole example."""

import contextlib
import shutil
import subprocess

import pytest

from agents import OURS, REPOSITORY, environment, listening, wait_until
from dns_client import ask
from name_server import SERVFAIL
from namespace import require_nft
from steady_requests import HttpClient, SteadyRequests
from web_machines import PORT, WebMachine

pytestmark = pytest.mark.unsanitized

LOCALHOST = "127.0.0.1"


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


@pytest.fixture(name="load")
def _load(machines, tmp_path):
    """Steady requests through the proxy, which starts before the sidecar."""
    if not shutil.which("haproxy"):
        pytest.skip("haproxy is not installed")
    (tmp_path / "hosts").write_text(f"{machines[0].host} web.shop.svc\n", "utf-8")
    command = ["unshare", "--mount", "sh", "-ec", 'mount --bind "$0" /etc/hosts; exec haproxy -db -f "$1"',
               tmp_path / "hosts", REPOSITORY / "examples/pod-proxy/haproxy.cfg"]
    with subprocess.Popen(command, env=environment(POD_NAMESPACE="shop")) as haproxy:
        try:
            wait_until(lambda: listening(LOCALHOST, PORT), "HAProxy listens")
            with contextlib.closing(HttpClient(LOCALHOST, PORT)) as client, SteadyRequests(client, 100) as load:
                yield load
        finally:
            haproxy.kill()
    assert not load.errors()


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
