"""A Consul cluster, the baseline of the health and failover rows. It is set up to be as fast as Consul can be: Raft runs
at its shortest timeouts and writes to memory. In the health rows, checks are pushed and watchers accept stale reads."""

import contextlib
import http.client
import json
import os
import shutil
import socket
import subprocess
import tempfile
from pathlib import Path
from typing import Iterator

from clusters import ROOT
# This is in tests/support, which `clusters` has put on the path.
from agents import next_host, wait_until  # type: ignore

SERVERS = 3
HTTP_PORT = 8500
DNS_PORT = 8600
TIMEOUT_SECONDS = 10
HEALTHY_INSTANCES = "/v1/health/service/web?passing&stale"
SETTINGS = {"disable_update_check": True, "disable_anonymous_signature": True, "disable_host_node_id": True,
            "retry_interval": "1s", "performance": {"raft_multiplier": 1}, "log_level": "err"}
NO_VARIABLES: dict[str, str] = {}  # so that no proxy or CONSUL_ setting of the user applies
SERVER: dict[str, object] = {"server": True, "bootstrap_expect": SERVERS}
CLIENT: dict[str, object] = {"service": {"name": "web", "port": 80, "check": {"ttl": "1h", "status": "passing"}}}


def find_consul() -> str | None:
    return shutil.which("consul", path=f"{ROOT}/build/kubernetes-tools/bin:{os.environ['PATH']}")


def require_isolation() -> None:
    """Consul must not be able to reach anything but loopback addresses."""
    addresses = subprocess.run(["ip", "-oneline", "address"], capture_output=True, text=True, check=True).stdout
    interfaces = {line.split()[1] for line in addresses.splitlines()}
    assert interfaces == {"lo"}, f"Consul runs only in the benchmark's network namespace, but this one has {interfaces}"


def consul_version(program: str) -> str:
    require_isolation()
    done = subprocess.run([program, "version"], capture_output=True, text=True, check=True, env=NO_VARIABLES)
    return done.stdout.splitlines()[0]


def healthy_instances(host: str) -> tuple[int, int]:
    """Returns how many instances of the service this agent lists as healthy, and the index of that result."""
    with contextlib.closing(http.client.HTTPConnection(host, HTTP_PORT, timeout=TIMEOUT_SECONDS)) as connection:
        try:
            connection.request("GET", HEALTHY_INSTANCES)
            response = connection.getresponse()
        except (ConnectionError, socket.timeout):
            return 0, 0
        if response.status != 200:
            return 0, 0
        return len(json.load(response)), int(response.headers["X-Consul-Index"])


@contextlib.contextmanager
def consul_agents(program: str, clients: dict[str, dict[str, object]]) -> Iterator[dict[str, subprocess.Popen[bytes]]]:
    """Starts the servers, and a client at each address with its settings. Yields the processes by address."""
    require_isolation()
    servers, agents = [next_host() for _ in range(SERVERS)], {}
    with contextlib.ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="cserf-bench-", dir="/dev/shm")))
        for number, (host, role) in enumerate({**dict.fromkeys(servers, SERVER), **clients}.items()):
            config = directory / f"{number}.json"
            config.write_text(json.dumps({**SETTINGS, **role, "node_name": f"member-{number}", "bind_addr": host,
                                          "client_addr": host, "data_dir": str(directory / str(number)),
                                          "retry_join": servers}), encoding="utf-8")
            agent = stack.enter_context(subprocess.Popen([program, "agent", f"-config-file={config}"], env=NO_VARIABLES,
                                                         stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                                                         stderr=subprocess.DEVNULL))
            stack.callback(agent.kill)
            agents[host] = agent
        yield agents


@contextlib.contextmanager
def consul_cluster(program: str, clients: int, seconds: float) -> Iterator[list[str]]:
    """Yields the addresses of the client agents, once each lists the healthy instance of every other."""
    hosts = [next_host() for _ in range(clients)]
    with consul_agents(program, dict.fromkeys(hosts, CLIENT)):
        wait_until(lambda: all(healthy_instances(host)[0] == clients for host in hosts), "Consul lists every instance", seconds)
        yield hosts
