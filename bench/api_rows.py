"""The rows about the HTTP API, which HashiCorp Serf does not have."""

import contextlib
import select
import socket
import statistics
import time
from itertools import chain
from typing import Any, Iterator

from clusters import Agent, Cluster
from row import Row
# This is in tests/support, which `clusters` has put on the path.
from agents import listening, wait_until  # type: ignore

PAYLOAD = b"x" * 32
HEADERS = b" HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer none\r\n"
POST = b"POST /v1/event/bench" + HEADERS + b"Content-Length: %d\r\n\r\n" % len(PAYLOAD) + PAYLOAD
ACCEPTED = b"HTTP/1.1 204 No Content\r\n\r\n"
PIPELINE_DEPTH = 100
PAUSE_SECONDS = 0.2  # between two events
TIMEOUT_SECONDS = 10


def connect(agent: Agent) -> socket.socket:
    client = socket.create_connection((agent.host, agent.rpc_port), TIMEOUT_SECONDS)
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return client


def expect_accepted(client: socket.socket, count: int) -> None:
    expected, received = ACCEPTED * count, b""
    while received != expected:
        more = client.recv(len(expected) - len(received))
        received += more
        assert more and expected.startswith(received), f"an event was refused: {received[-len(ACCEPTED):]!r}"


def posts_per_second(agent: Agent, count: int, depth: int) -> float:
    """Sends `depth` requests at a time on one connection."""
    with connect(agent) as client:
        start = time.monotonic()
        for _ in range(count // depth):
            client.sendall(POST * depth)
            expect_accepted(client, depth)
        return count / (time.monotonic() - start)


def throughput_row(bench: Any) -> Row:
    count = bench.scale.rpc_events
    agent = Agent(bench.directory, bench.programs[0], "alone").start()
    try:
        single = posts_per_second(agent, count, 1)
        pipelined = posts_per_second(agent, count, PIPELINE_DEPTH)
        cpu = agent.cpu_seconds / (2 * count)
    finally:
        agent.end()
    return Row("POSTs a second on one connection", single, None, target="10,000 or more", met=single >= 10_000,
               note=f"one at a time; {pipelined:,.0f} if pipelined; {cpu * 1e6:.1f} us of CPU for each, over both")


def watch(agent: Agent, query: bytes = b"") -> socket.socket:
    """Returns a watcher that has read its list of peers."""
    client = connect(agent)
    client.sendall(b"GET /v1/watch" + query + HEADERS + b"\r\n")
    received = b""
    while not received.endswith(b"]}\n\n\r\n"):
        more = client.recv(1 << 20)
        assert more, f"{agent} has closed a watcher: {received!r}"
        received += more
    return client


def milliseconds_to_each(sender: socket.socket, watchers: dict[int, socket.socket], ready: select.epoll) -> list[float]:
    """Pauses, sends one event, and returns the times after which the watchers had read it, in ascending order."""
    times: list[float] = []
    time.sleep(PAUSE_SECONDS)
    start = time.monotonic()
    sender.sendall(POST)
    while len(times) < len(watchers):
        assert time.monotonic() - start < TIMEOUT_SECONDS, f"only {len(times)} watchers have received an event"
        for descriptor, _ in ready.poll(1):
            if b'"event":"user"' in watchers[descriptor].recv(1 << 16):
                times.append((time.monotonic() - start) * 1e3)
    expect_accepted(sender, 1)
    return times


def percentile_99(values: list[float]) -> float:
    return statistics.quantiles(values, n=100, method="inclusive")[98]


def latency_row(bench: Any) -> Row:
    scale = bench.scale
    with Cluster(bench.directory, bench.programs[0], scale.agents) as cluster, contextlib.ExitStack() as stack:
        assert cluster.settle(bench.cutoff(scale.settle_cutoff)), "the cluster did not converge"
        wait_until(lambda: all(listening(agent.host, agent.rpc_port) for agent in cluster.agents),
                   "all agents listen for clients")
        time.sleep(scale.quiet_seconds)
        sender = stack.enter_context(connect(cluster.agents[0]))
        ready = stack.enter_context(select.epoll())
        watchers = {client.fileno(): client for client in (stack.enter_context(watch(agent)) for agent in cluster.agents)}
        for descriptor in watchers:
            ready.register(descriptor, select.EPOLLIN)
        idle = [milliseconds_to_each(sender, watchers, ready) for _ in range(scale.api_events)]
    each, last = list(chain(*idle)), [times[-1] for times in idle]
    return Row(f"POST to the watchers of {scale.agents} nodes, idle: p99", percentile_99(each), None, "ms", limit=10,
               note=f"median {statistics.median(each):.1f} ms; p99 of the last watcher {percentile_99(last):.1f} ms")


def api_rows(bench: Any) -> Iterator[Row]:
    yield throughput_row(bench)
    yield latency_row(bench)
