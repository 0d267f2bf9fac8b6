"""Clusters of cserf and Consul for the failover rows, behind one interface. Each machine has an agent and a web service
of its own name with an HTTP check, and is an instance of a shared service without one. One more agent has no service, and
answers the client's DNS queries."""

import contextlib
import socket
import subprocess
import tempfile
import threading
from dataclasses import dataclass
from typing import Any, Iterator

from clusters import Agent
from consul_cluster import DNS_PORT, HTTP_PORT, consul_agents
# These are in tests/support, which `clusters` has put on the path.
import dns_client  # type: ignore
from agents import next_host  # type: ignore

SERVICE_PORT = 8080
SHARED_SERVICE = "shared"


class Service:
    """A web server in a thread. To the kernel and to a check, closing its listener is the same as a crash."""

    def __init__(self, name: str) -> None:
        self.name, self.host = name, next_host()
        self.url = f"http://{self.host}:{SERVICE_PORT}/"
        self.responsive = threading.Event()
        self.responsive.set()
        self.start()

    def start(self) -> None:
        self.listener = socket.create_server((self.host, SERVICE_PORT))
        threading.Thread(target=self.serve, args=(self.listener,), daemon=True).start()

    def crash(self) -> None:
        with self.listener, contextlib.suppress(OSError):
            self.listener.shutdown(socket.SHUT_RDWR)  # close() alone would leave it to the blocked accept()

    def serve(self, listener: socket.socket) -> None:
        while listener.fileno() >= 0:
            with contextlib.suppress(OSError), listener.accept()[0] as connection:
                self.responsive.wait()
                connection.recv(4096)
                connection.sendall(b"HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n")


@dataclass
class Machine:
    service: Service
    agent: subprocess.Popen[bytes]
    job_command: list[str]  # followed by a shell command, it runs that on one machine at a time

    def cut_link(self) -> None:
        """Drops every packet from and to the machine's address. Otherwise the kernel would still refuse connections."""
        host = self.service.host
        rules = f"""table ip crashed {{
            chain input {{ type filter hook input priority 0; ip saddr {host} drop; ip daddr {host} drop; }}
        }}"""
        subprocess.run(["nft", "--file", "-"], input=rules, text=True, check=True)


@dataclass
class Site:
    machines: list[Machine]
    dns_host: str
    dns_port: int
    domain: str

    def resolves(self, service: Service) -> bool | None:
        """Returns None if the server gives no valid answer, which must not count as the end of an outage."""
        try:
            answer = dns_client.ask(self.dns_host, f"{service.name}.service.{self.domain}", port=self.dns_port)
        except OSError:
            return None
        return bool(answer.texts) if answer.result in (0, 3) else None  # NOERROR, NXDOMAIN

    def omits(self, machine: Machine) -> bool:
        """Returns whether the shared service has other instances, but not this one. Over UDP, Consul lists only three."""
        try:
            answer = dns_client.ask(self.dns_host, f"{SHARED_SERVICE}.service.{self.domain}", port=self.dns_port, tcp=True)
        except OSError:
            return False
        return bool(answer.texts) and machine.service.host not in answer.texts


@contextlib.contextmanager
def services(count: int) -> Iterator[list[Service]]:
    started = [Service(f"s{number}") for number in range(count)]
    try:
        yield started
    finally:
        for service in started:
            service.crash()


@contextlib.contextmanager
def cserf_site(bench: Any, settings: dict[str, object], check: dict[str, Any], *job_options: str) -> Iterator[Site]:
    program, count, dns_host = bench.programs[0], bench.scale.failover_machines, next_host()
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory(dir=bench.directory))

        def start(name: str, host: str, **config: object) -> Any:
            agent = Agent(directory, program, name, host=host, config={**settings, **config})
            stack.callback(agent.end)
            return agent.start()

        start("client", dns_host, dns_addr=dns_host)
        machines = []
        for service in stack.enter_context(services(count)):
            declared = {service.name: {"port": SERVICE_PORT, "check": {"url": service.url, **check}}, SHARED_SERVICE: 80}
            agent = start(service.name, service.host, start_join=[dns_host], services=declared)
            job = [program.path, "run", f"-rpc-addr={agent.rpc_address}", f"-alive={(count + 1) // 2 + 1}", *job_options,
                   "job", "--", "sh", "-c"]
            machines.append(Machine(service, agent.process, job))
        yield Site(machines, dns_host, dns_client.PORT, "serf")


@contextlib.contextmanager
def consul_site(bench: Any, program: str, interval: str, timeout: str) -> Iterator[Site]:
    dns_host = next_host()
    with services(bench.scale.failover_machines) as started:
        clients: dict[str, dict[str, object]] = {
            service.host: {"services": [{"name": service.name, "port": SERVICE_PORT,
                                         "check": {"http": service.url, "interval": interval, "timeout": timeout}},
                                        {"name": SHARED_SERVICE, "port": 80}]}
            for service in started}
        with consul_agents(program, {**clients, dns_host: {}}) as agents:
            yield Site([Machine(service, agents[service.host], [program, "lock", f"-http-addr={service.host}:{HTTP_PORT}", "job"])
                        for service in started], dns_host, DNS_PORT, "consul")
