"""The rows about service discovery: how long a change of one instance's health takes to reach a watcher on every member.
The baseline is Consul. The same code sends and times the changes of both."""

import contextlib
import json
import select
import socket
import statistics
import time
from dataclasses import dataclass
from typing import Any, Callable, ContextManager, Iterator

from api_rows import HEADERS, TIMEOUT_SECONDS, connect, percentile_99, watch
from clusters import Cluster
from consul_cluster import HEALTHY_INSTANCES, HTTP_PORT, SERVERS, consul_cluster, consul_version, find_consul, healthy_instances
from row import Row, Skipped
# This is in tests/support, which `clusters` has put on the path.
from agents import listening, wait_until  # type: ignore

CHANGE_INTERVAL_SECONDS = 1
BLOCKING_SECONDS = 0.3  # for Consul's blocking queries to reach a server
CONSUL_START_SECONDS = 120
READ_SIZE = 1 << 20


@dataclass
class Registry:
    """Every member has one healthy instance of the service `web`."""
    connect: Callable[[int], socket.socket]
    request: Callable[[bool], bytes]  # makes the instance healthy or unhealthy
    # One waiting watcher per member. The argument is the number of instances that are healthy now.
    watchers: Callable[[int], ContextManager[list[socket.socket]]]
    report: Callable[[bool], bytes]  # what a watcher reads when that has happened


def tags_request(healthy: bool) -> bytes:
    body = json.dumps({"svc:web": "80:passing" if healthy else "80:failing"}).encode()
    return b"PATCH /v1/tags" + HEADERS + b"Content-Length: %d\r\n\r\n" % len(body) + body


@contextlib.contextmanager
def cserf_registry(bench: Any) -> Iterator[Registry]:
    scale = bench.scale
    with Cluster(bench.directory, bench.programs[0], scale.agents) as cluster, contextlib.ExitStack() as stack:
        assert cluster.settle(bench.cutoff(scale.settle_cutoff)), "the cluster did not converge"
        wait_until(lambda: all(listening(agent.host, agent.rpc_port) for agent in cluster.agents),
                   "all agents listen for clients")
        for agent in cluster.agents:
            stack.enter_context(connect(agent)).sendall(tags_request(True))
        time.sleep(scale.quiet_seconds)
        watchers = [stack.enter_context(watch(agent, b"?service=web")) for agent in cluster.agents]
        yield Registry(lambda member: connect(cluster.agents[member]), tags_request, lambda _: contextlib.nullcontext(watchers),
                       lambda healthy: b'"member-up"' if healthy else b'"member-down"')


def check_request(healthy: bool) -> bytes:
    state = b"pass" if healthy else b"fail"
    return b"PUT /v1/agent/check/%s/service:web HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n" % state


def connect_to_consul(host: str) -> socket.socket:
    client = socket.create_connection((host, HTTP_PORT), TIMEOUT_SECONDS)
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return client


@contextlib.contextmanager
def blocking_queries(hosts: list[str], healthy: int) -> Iterator[list[socket.socket]]:
    """A blocking query ends with the first change, so each change needs new ones."""
    def current_index() -> int:
        count, index = healthy_instances(hosts[0])
        return index if count == healthy else 0
    index = wait_until(current_index, "Consul has the last change")
    with contextlib.ExitStack() as stack:
        watchers = [stack.enter_context(connect_to_consul(host)) for host in hosts]
        for watcher in watchers:
            watcher.sendall(f"GET {HEALTHY_INSTANCES}&index={index} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        time.sleep(BLOCKING_SECONDS)
        assert not select.select(watchers, [], [], 0)[0], "a blocking query of Consul returned without a change"
        yield watchers


@contextlib.contextmanager
def consul_registry(bench: Any, program: str) -> Iterator[Registry]:
    with consul_cluster(program, bench.scale.agents, bench.cutoff(CONSUL_START_SECONDS)) as hosts:
        time.sleep(bench.scale.quiet_seconds)
        yield Registry(lambda member: connect_to_consul(hosts[member]), check_request,
                       lambda healthy: blocking_queries(hosts, healthy), lambda _: b"HTTP/1.1 200")


def milliseconds_to_each(sender: socket.socket, request: bytes, watchers: list[socket.socket], report: bytes) -> list[float]:
    waiting = {watcher.fileno(): watcher for watcher in watchers}
    times = []
    with select.epoll() as ready:
        for descriptor in waiting:
            ready.register(descriptor, select.EPOLLIN)
        start = time.monotonic()
        sender.sendall(request)
        while waiting:
            assert time.monotonic() - start < TIMEOUT_SECONDS, f"{len(waiting)} watchers have not seen a change of health"
            for descriptor, _ in ready.poll(1):
                if report in waiting[descriptor].recv(READ_SIZE):
                    times.append((time.monotonic() - start) * 1e3)
                    ready.unregister(waiting.pop(descriptor))
    return times


def change_health(registry: Registry, members: int, changes: int) -> list[float]:
    """One instance after another fails and recovers. Returns the latency of each change to each watcher."""
    times = []
    for change in range(changes):
        due, recovers = time.monotonic() + CHANGE_INTERVAL_SECONDS, change % 2 == 1
        with registry.connect(change // 2 % members) as sender, registry.watchers(members - recovers) as watchers:
            times += milliseconds_to_each(sender, registry.request(recovers), watchers, registry.report(recovers))
            answer = sender.recv(READ_SIZE)
            assert answer.startswith(b"HTTP/1.1 2"), f"a change of health was refused: {answer!r}"
        time.sleep(max(0, due - time.monotonic()))
    return times


def health_rows(bench: Any) -> Iterator[Row]:
    members, changes = bench.scale.agents, bench.scale.health_changes
    what = f"health change to the watchers of {members} nodes"
    with cserf_registry(bench) as registry:
        ours = change_health(registry, members, changes)
    if not (program := find_consul()):
        yield Row(f"{what}, median", statistics.median(ours), None, "ms")
        yield Row(f"{what}, p99", percentile_99(ours), None, "ms")
        raise Skipped("Consul is not installed; it comes from conda-forge if micromamba is, or from the PATH")
    with consul_registry(bench, program) as registry:
        theirs = change_health(registry, members, changes)
    yield Row(f"{what}, median (against Consul)", statistics.median(ours), statistics.median(theirs), "ms")
    yield Row(f"{what}, p99 (against Consul)", percentile_99(ours), percentile_99(theirs), "ms", ratio=1 / 20,
              note=f"{consul_version(program)} with {SERVERS} servers and {members} clients, TTL checks, stale blocking "
                   "queries, raft_multiplier 1 and its data in memory")
