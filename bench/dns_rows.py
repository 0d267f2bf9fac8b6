"""The rows about DNS. Serf has no DNS server, so the baseline is dnsmasq with the same records."""

import contextlib
import ipaddress
import re
import statistics
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from clusters import Agent
from processes import cpu_seconds
from row import Row
from traffic import PEER_PORT, Traffic, address_of, exchange
# These are in tests/support, which `clusters` has put on the path.
import protocol  # type: ignore
from agents import listening, wait_until  # type: ignore
from dns_client import PORT, PTR, ask  # type: ignore
from name_server import A, SRV  # type: ignore

HOST = "127.0.0.1"
DNSMASQ_PORT = 5300
PEERS = 999
DATABASES = 3
BACKGROUND_RATE = 5_000  # queries per second
DNSPERF_SECONDS = 120


@dataclass
class Question:
    what: str
    name: str
    type_name: str
    type: int
    records: int


QUESTIONS = [
    Question("by tag, 3 matches", "db.role.tag.serf", "A", A, DATABASES),
    Question("by tag, 333 matches", "dc0.dc.tag.serf", "A", A, PEERS // 3),
    Question("by service, 3 matches", "db.service.serf", "A", A, DATABASES),
    Question("by service, SRV", "_db._tcp.service.serf", "SRV", SRV, DATABASES),
    Question("PTR", ipaddress.ip_address(address_of(PEERS // 2)).reverse_pointer, "PTR", PTR, 1),
]


def role_of(number: int) -> str:
    return "db" if number < DATABASES else "web"


@contextlib.contextmanager
def cserf(bench: Any) -> Iterator[int]:
    """Runs an agent that knows the members, and yields its process ID."""
    nodes = [protocol.node_state(f"member-{number}", address_of(number), port=PEER_PORT, meta=b"\xff" + protocol.pack(
        {"role": role_of(number), "dc": f"dc{number % 3}", f"svc:{role_of(number)}": "8080:passing"}))
        for number in range(PEERS)]
    agent = Agent(bench.directory, bench.programs[0], "dns", f"-dns-addr={HOST}")
    try:
        agent.start()
        exchange(agent, protocol.push_pull(nodes, protocol.serf_state()))
        yield agent.process.pid
    finally:
        agent.end()


@contextlib.contextmanager
def dnsmasq(directory: Path) -> Iterator[int]:
    """Runs dnsmasq with the same records, and yields its process ID."""
    hosts = directory / "hosts"
    hosts.write_text("".join(
        f"{address_of(number)} member-{number}.node.serf {role_of(number)}.role.tag.serf dc{number % 3}.dc.tag.serf "
        f"{role_of(number)}.service.serf\n" for number in range(PEERS)), "ascii")
    services = [f"--srv-host=_{role_of(number)}._tcp.service.serf,member-{number}.node.serf,8080,0,1"
                for number in range(PEERS)]
    with subprocess.Popen(["/usr/sbin/dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts",
                           f"--addn-hosts={hosts}", "--local=/serf/", "--edns-packet-max=4096", "--bind-interfaces",
                           f"--listen-address={HOST}", f"--port={DNSMASQ_PORT}", *services],
                          stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as server:
        try:
            wait_until(lambda: listening(HOST, DNSMASQ_PORT), "dnsmasq listens")
            yield server.pid
        finally:
            server.kill()


def dnsperf(directory: Path, port: int, question: Question, *options: str) -> list[str]:
    """Returns the command that repeats one question. It offers 4,096 bytes with EDNS."""
    path = directory / f"{question.name}.queries"
    path.write_text(f"{question.name} {question.type_name}\n", "ascii")
    return ["dnsperf", "-s", HOST, "-p", str(port), "-e", "-d", str(path), *options]


def send(command: list[str], count: int) -> float:
    """Sends `count` queries, all of which must be answered. Returns their average latency in seconds."""
    report = subprocess.run([*command, "-n", str(count)], stdout=subprocess.PIPE, text=True, check=True,
                            timeout=DNSPERF_SECONDS).stdout
    latency = re.search(r"Average Latency \(s\):\s+(\S+)", report)
    assert latency and f"NOERROR {count} " in report, report
    return float(latency[1])


def latency_under_load(directory: Path, port: int, count: int) -> float:
    load = dnsperf(directory, port, QUESTIONS[0], "-Q", str(BACKGROUND_RATE), "-l", str(DNSPERF_SECONDS))
    with subprocess.Popen(load, stdout=subprocess.DEVNULL) as background:
        try:
            return send(dnsperf(directory, port, QUESTIONS[2], "-q", "1"), count)
        finally:
            background.kill()


def dns_rows(bench: Any) -> Iterator[Row]:
    count, directory = bench.scale.dns_queries, bench.directory
    with Traffic("peers", PEER_PORT), cserf(bench) as ours, dnsmasq(directory) as baseline:
        servers = {PORT: ours, DNSMASQ_PORT: baseline}

        def has_records(question: Question) -> bool:
            return all(len(ask(HOST, question.name, question.type, tcp=True, port=port).texts) == question.records
                       for port in servers)

        def microseconds(port: int, question: Question) -> float:
            before = cpu_seconds(servers[port])
            send(dnsperf(directory, port, question, "-q", "20"), count)
            return float((cpu_seconds(servers[port]) - before) * 1e6 / count)

        wait_until(lambda: all(map(has_records, QUESTIONS)), "both servers have all records")
        for question in QUESTIONS:
            runs = [[microseconds(port, question) for port in servers] for _ in range(bench.scale.runs)]
            cost, baseline_cost = map(statistics.median, zip(*runs))
            yield Row(f"CPU for a DNS query {question.what} (against dnsmasq)", cost, baseline_cost, "us", ratio=1)
        latency, baseline_latency = (latency_under_load(directory, port, count // 10) * 1e3 for port in servers)
        yield Row("DNS lookup under load (against dnsmasq)", latency, baseline_latency, "ms", limit=1)
