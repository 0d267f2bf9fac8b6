"""The rows about events and queries under steady traffic. The baseline is a message broker: one NATS server, with as
many publishers and subscribers as cserf has members. The same code sends and times the messages of both."""

import contextlib
import random
import re
import select
import shutil
import socket
import statistics
import subprocess
import time
from dataclasses import dataclass
from typing import Any, Callable, Iterator

from api_rows import HEADERS, TIMEOUT_SECONDS, connect, percentile_99, watch
from clusters import Agent
from row import Row
# This is in tests/support, which `clusters` has put on the path.
from agents import listening, wait_until  # type: ignore

MEMBERS = 15
RATES = (20, 200, 1_000)
FLOOD_MEMBERS, FLOOD_RATE, FLOOD_BATCH = 5, 20_000, 20
RAISED_BANDWIDTH = 100_000_000
DRAIN_SECONDS = 3
NATS_ADDRESS = ("127.0.0.1", 4222)
READ_SIZE = 1 << 16
# A payload has 100 bytes, and starts with its number between two marks.
NUMBERED = re.compile(rb"Q(\d{8})Q")
NUMBERED_SIZE = 10


def payload(number: int) -> bytes:
    return b"Q%08dQ" % number + random.randbytes(45).hex().encode()


def read_until(client: socket.socket, pattern: bytes) -> re.Match[bytes]:
    received = b""
    while not (found := re.search(pattern, received)):
        more = client.recv(READ_SIZE)
        assert more, f"a connection was closed after {received!r}"
        received += more
    return found


@dataclass
class Bus:
    """One sender and one receiver for each member. `round_trip` asks the last member from the first."""
    senders: list[socket.socket]
    receivers: list[socket.socket]
    publish: Callable[[bytes], bytes]
    round_trip: Callable[["Bus"], None]


def post(path: bytes, body: bytes) -> bytes:
    return b"POST /v1/" + path + HEADERS + b"Content-Length: %d\r\n\r\n" % len(body) + body


def query_round_trip(bus: Bus) -> None:
    bus.senders[0].sendall(post(b"query/q?node=member-%d" % (len(bus.senders) - 1), b""))
    query = read_until(bus.receivers[-1], rb'"event":"query","id":"([^"]+)"')[1]
    bus.senders[-1].sendall(post(b"response/" + query, b"ok"))
    read_until(bus.senders[0], rb'(?s)"ok".*\r\n0\r\n\r\n')
    read_until(bus.senders[-1], rb"204 No Content")


@contextlib.contextmanager
def quiet_agents(bench: Any, count: int, **settings: int) -> Iterator[list[Agent]]:
    """Yields a converged cluster. Its agents log no line per event, as NATS does not."""
    with contextlib.ExitStack() as stack:
        members: list[Agent] = []
        for number in range(count):
            config: dict[str, Any] = {"log_level": "warn", "retry_join": [first.address for first in members[:1]], **settings}
            members.append(Agent(bench.directory, bench.programs[0], f"member-{number}", config=config))
            stack.callback(members[-1].end)
            members[-1].start()
        wait_until(lambda: all(len(member.members()) == count for member in members),
                   "the cluster converges")
        time.sleep(DRAIN_SECONDS)
        yield members


@contextlib.contextmanager
def cserf_bus(bench: Any, count: int, **settings: int) -> Iterator[Bus]:
    with quiet_agents(bench, count, **settings) as members, contextlib.ExitStack() as stack:
        yield Bus([stack.enter_context(connect(member)) for member in members],
                  [stack.enter_context(watch(member)) for member in members],
                  lambda body: post(b"event/e", body), query_round_trip)


def request_round_trip(bus: Bus) -> None:
    bus.senders[0].sendall(b"PUB q reply 0\r\n\r\n")
    read_until(bus.receivers[-1], b"MSG q")
    bus.senders[-1].sendall(b"PUB reply 2\r\nok\r\n")
    read_until(bus.senders[0], b"MSG reply")


def nats_client(subjects: list[bytes]) -> socket.socket:
    client = socket.create_connection(NATS_ADDRESS, TIMEOUT_SECONDS)
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    subscriptions = b"".join(b"SUB %s %d\r\n" % (subject, number) for number, subject in enumerate(subjects))
    client.sendall(b'CONNECT {"verbose":false}\r\n' + subscriptions + b"PING\r\n")
    read_until(client, b"PONG")
    return client


@contextlib.contextmanager
def nats_bus(count: int) -> Iterator[Bus]:
    program = shutil.which("nats-server") or "/usr/sbin/nats-server"
    with contextlib.ExitStack() as stack:
        server = stack.enter_context(subprocess.Popen([program, "-a", NATS_ADDRESS[0], "-p", str(NATS_ADDRESS[1])],
                                                      stderr=subprocess.DEVNULL))
        stack.callback(server.kill)
        wait_until(lambda: listening(*NATS_ADDRESS), "nats-server listens")
        yield Bus([stack.enter_context(nats_client([b"reply"] if n == 0 else [])) for n in range(count)],
                  [stack.enter_context(nats_client([b"e", b"q"] if n == count - 1 else [b"e"])) for n in range(count)],
                  lambda body: b"PUB e %d\r\n%s\r\n" % (len(body), body), request_round_trip)


@dataclass
class Deliveries:
    milliseconds: list[float]  # from the send to each receiver that has read the event
    expected: int              # including the events that were refused
    refused: int               # events that were answered with status 429
    seconds: float             # from the first send to the last delivery

    def require_all(self) -> list[float]:
        assert len(self.milliseconds) == self.expected, f"{len(self.milliseconds)} of {self.expected} deliveries arrived"
        return self.milliseconds


def steady_traffic(bus: Bus, rate: int, seconds: float, batch: int = 1) -> Deliveries:
    """Sends `batch` events at a time from random members, as a Poisson process that does not wait for deliveries."""
    clients = {client.fileno(): client for client in bus.senders + bus.receivers}
    unparsed = {client.fileno(): b"" for client in bus.receivers}
    count = int(rate * seconds)
    expected = count * len(bus.receivers)
    bodies = [b"".join(bus.publish(payload(number + n)) for n in range(batch)) for number in range(0, count, batch)]
    refused = 0
    sent_at: list[float] = []
    times: list[float] = []
    with select.epoll() as ready:
        for descriptor in clients:
            ready.register(descriptor, select.EPOLLIN)
        due = start = last = time.monotonic()
        while len(times) < expected and (now := time.monotonic()) < max(due, last) + DRAIN_SECONDS:
            is_sending = len(sent_at) < len(bodies)
            if is_sending and due <= now:
                sent_at.append(now)
                random.choice(bus.senders).sendall(bodies[len(sent_at) - 1])
                due += random.expovariate(rate / batch)
            if not (readable := ready.poll(0)):  # its timeout has whole milliseconds only
                select.select([ready], [], [], max(0, due - time.monotonic()) if is_sending else 0.1)
            for descriptor, _ in readable:
                data = clients[descriptor].recv(READ_SIZE)
                assert data, "a connection was closed"
                if descriptor in unparsed:
                    data, arrived = unparsed[descriptor] + data, time.monotonic()
                    numbers = NUMBERED.findall(data)
                    times += [(arrived - sent_at[int(number) // batch]) * 1e3 for number in numbers]
                    unparsed[descriptor] = data[1 - NUMBERED_SIZE:]
                    last = arrived if numbers else last
                else:
                    refused += data.count(b"HTTP/1.1 429")
    return Deliveries(times, expected, refused, last - start)


def round_trip_milliseconds(bus: Bus, count: int) -> float:
    times = []
    for _ in range(count):
        start = time.monotonic()
        bus.round_trip(bus)
        times.append((time.monotonic() - start) * 1e3)
    return statistics.median(times)


def flood_row(bench: Any) -> Row:
    with cserf_bus(bench, FLOOD_MEMBERS, event_bandwidth=RAISED_BANDWIDTH) as bus:
        flood = steady_traffic(bus, FLOOD_RATE, bench.scale.event_seconds, FLOOD_BATCH)
    share = 100 * len(flood.milliseconds) / flood.expected
    rate = len(flood.milliseconds) / FLOOD_MEMBERS / flood.seconds
    return Row(f"delivered of {FLOOD_RATE:,} events a second, {FLOOD_MEMBERS} nodes", share, None, "%", target="100 %",
               met=share == 100 and rate >= 0.95 * FLOOD_RATE,
               note=f"{rate:,.0f} a second to each watcher, median {statistics.median(flood.milliseconds):.1f} ms; "
                    f"{flood.refused:,} events refused; event_bandwidth is {RAISED_BANDWIDTH:,}")


def latency_rows(bench: Any) -> Iterator[Row]:
    random.seed(1)
    with cserf_bus(bench, MEMBERS) as cserf, nats_bus(MEMBERS) as nats:
        # First, because responses to events may be left unread.
        ours, theirs = (round_trip_milliseconds(bus, bench.scale.rpc_calls) for bus in (cserf, nats))
        yield Row(f"query to one of {MEMBERS} nodes, median (against NATS)", ours, theirs, "ms", limit=0.5)
        for rate in RATES:
            times: tuple[list[float], list[float]] = [], []
            for _ in range(bench.scale.runs):
                for bus, column in zip((cserf, nats), times):
                    column += steady_traffic(bus, rate, 2).require_all()
            what = f"{rate:,} events a second to {MEMBERS} watchers"
            ours, theirs = (statistics.median(column) for column in times)
            if rate < RATES[-1]:
                yield Row(f"{what}, median (against NATS)", ours, theirs, "ms", ratio=1.5)
            else:
                yield Row(f"{what}, median (against NATS)", ours, theirs, "ms", limit=5)  # as for the p99
            ours, theirs = map(percentile_99, times)
            yield Row(f"{what}, p99 (against NATS)", ours, theirs, "ms", limit=5)
    yield flood_row(bench)
