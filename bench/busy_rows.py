"""The rows about the client libraries in a process that is never idle, beside Redis in the same run.

Each measurement starts a busy replica and an idle one, beside different agents. Their argument is a JSON object with
the settings in `start_replica`. A replica prints a line of JSON when it is ready, and starts to work at the first line
of its input. The sender's messages are *stamps*: the monotonic clock's time in nanoseconds. After `seconds`, a replica
prints the stamps that it has sent, and how many items of work it has done. It answers each further line with the time
at which each stamp has arrived. A clear of the cache arrives as the empty stamp."""

import contextlib
import json
import selectors
import socket
import statistics
import subprocess
import sys
import time
from typing import Any, Callable, Iterator, NamedTuple

from api_rows import TIMEOUT_SECONDS, percentile_99
from client_rows import MEMBERS, REDIS_HOST, REDIS_PORT, require_node_packages, start, start_redis
from latency_rows import quiet_agents
from row import Row

PROCESSES = {"a busy Python worker": [sys.executable, "bench/busy_replica.py"],
             "a saturated Node.js server": ["node", "bench/busy_replica.cjs"]}
OPERATIONS = ("invalidate", "send", "ask", "subscribe")  # The busy replica receives the last, and sends the others.
RATES = (20, 200)  # per second
CONNECTIONS = 50  # to the server, each with one request in flight
REQUEST = b"GET / HTTP/1.1\r\nHost: shop\r\n\r\n"
SETTLE_SECONDS = 0.5  # for the subscriptions to reach the agents
DRAIN_SECONDS = 10  # after which a message counts as lost

Replica = subprocess.Popen[bytes]


class Result(NamedTuple):
    delays: list[float]  # in milliseconds, in the order of sending; a lost message counts with the time waited for it
    lost: int
    items: int

    def describe(self, seconds: float) -> str:
        quarter = max(1, len(self.delays) // 4)
        first, last = statistics.median(self.delays[:quarter]), statistics.median(self.delays[-quarter:])
        return (f"p99 {percentile_99(self.delays):.1f} ms, from {first:.1f} ms in the first quarter to {last:.1f} in the last, "
                f"{len(self.delays) / seconds:.0f} sent and {self.items / seconds:.0f} items per second, {self.lost} lost")


def delays_of(stamps: list[str], arrivals: dict[str, Any], now_ns: int) -> tuple[list[float], int]:
    """Returns the delays, and how many stamps have not arrived. A clear stands for all earlier ones."""
    cleared = int(arrivals.get("", 0))
    times = [int(arrivals.get(stamp, cleared if cleared > int(stamp) else 0)) for stamp in stamps]
    return [((arrived or now_ns) - int(stamp)) / 1e6 for stamp, arrived in zip(stamps, times)], times.count(0)


def read_json(replica: Replica) -> Any:
    assert replica.stdout
    line = replica.stdout.readline()
    assert line, f"{replica.args!r} has exited"
    return json.loads(line)


def prompt(*replicas: Replica) -> None:
    for replica in replicas:
        assert replica.stdin
        replica.stdin.write(b"\n")


def saturate(port: int, begin: Callable[[], None], seconds: float) -> None:
    """Calls `begin` once the server has accepted every connection, which takes it a while, and goes on for `seconds`."""
    with contextlib.ExitStack() as stack:
        selector = stack.enter_context(selectors.DefaultSelector())
        unanswered = {stack.enter_context(socket.create_connection(("127.0.0.1", port))) for _ in range(CONNECTIONS)}
        for connection in unanswered:
            connection.sendall(REQUEST)
            selector.register(connection, selectors.EVENT_READ, connection)
        end = time.monotonic() + TIMEOUT_SECONDS
        while time.monotonic() < end:
            for key, _ in selector.select(end - time.monotonic()):
                response = key.data.recv(65536)
                assert response, "the server has closed a connection"
                if response.endswith(b"done"):
                    key.data.sendall(REQUEST)
                if unanswered == {key.data}:
                    begin()
                    end = time.monotonic() + seconds
                unanswered.discard(key.data)
        assert not unanswered, "the server has not answered on every connection"


def measure(command: list[str], backend: str, members: list[Any], operation: str, rate: int, seconds: float) -> Result:
    def start_replica(member: Any, is_busy: bool) -> Replica:
        address = member.rpc_address if backend == "cserf" else f"{REDIS_HOST}:{REDIS_PORT}"
        settings = {"backend": backend, "address": address, "peer": members[-1].name, "operation": operation, "rate": rate,
                    "seconds": seconds, "is_busy": is_busy, "is_sender": is_busy != (operation == "subscribe")}
        return start(stack, *command, json.dumps(settings))

    with contextlib.ExitStack() as stack:
        busy, idle = start_replica(members[0], True), start_replica(members[-1], False)
        port = read_json(busy).get("port")
        read_json(idle)
        time.sleep(SETTLE_SECONDS)
        if port:
            saturate(port, lambda: prompt(busy, idle), seconds)
        else:
            prompt(busy, idle)
        done = read_json(busy)
        stamps = done["stamps"] + read_json(idle)["stamps"]
        receiver = busy if operation in ("ask", "subscribe") else idle
        deadline = time.monotonic() + DRAIN_SECONDS
        while True:
            prompt(receiver)
            delays, lost = delays_of(stamps, read_json(receiver), time.monotonic_ns())
            if not lost or time.monotonic() > deadline:
                break
            time.sleep(0.2)
    return Result(delays, lost, done["items"])


def rows_of(bench: Any, process: str) -> Iterator[Row]:
    seconds = bench.scale.busy_seconds
    with quiet_agents(bench, MEMBERS) as members, contextlib.ExitStack() as stack:
        start_redis(stack, bench)
        for operation in OPERATIONS:
            for rate in RATES:
                ours, theirs = (measure(PROCESSES[process], backend, members, operation, rate, seconds)
                                for backend in ("cserf", "redis"))
                target = {"ratio": 2, "target": "2"} if operation == "invalidate" else {}
                yield Row(f"{operation} in {process}, {rate} per second, median (against Redis)",
                          statistics.median(ours.delays), statistics.median(theirs.delays), "ms", **target,
                          ours_cut=2 * ours.lost >= len(ours.delays), reference_cut=2 * theirs.lost >= len(theirs.delays),
                          note=f"{ours.describe(seconds)}; with Redis, {theirs.describe(seconds)}")


def busy_rows(bench: Any) -> Iterator[Row]:
    python, node = PROCESSES
    yield from rows_of(bench, python)
    require_node_packages()
    yield from rows_of(bench, node)
