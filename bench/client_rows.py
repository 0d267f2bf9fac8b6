"""The rows about the client libraries: how long an invalidation takes from one process to the cache of another. The
baseline is publish and subscribe through one Redis server, with the same language's usual client. Also what a cache
hit costs, against the usual library for a local cache."""

import contextlib
import select
import statistics
import subprocess
import sys
import time
from typing import Any, Callable, Iterator

from api_rows import TIMEOUT_SECONDS, percentile_99
from latency_rows import quiet_agents
from row import Row, Skipped
# These are in tests/support, which `clusters` has put on the path.
from agents import REPOSITORY, environment, listening, wait_until  # type: ignore
from node_packages import packages_problem  # type: ignore

MEMBERS = 3
PAUSE_SECONDS = 0.01  # between two invalidations
WARM_UP = 100  # invalidations that are not counted
REDIS_HOST, REDIS_PORT = "127.0.0.1", 6379
REPLICAS = {"Python": [sys.executable, "bench/cache_replica.py"], "Node.js": ["node", "bench/cache_replica.cjs"]}
HITS = {"Python": [sys.executable, "bench/cache_hits.py"], "Node.js": ["node", "bench/cache_hits.cjs"]}


def start(stack: contextlib.ExitStack, *command: str) -> subprocess.Popen[bytes]:
    process = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0,
                                                   cwd=REPOSITORY, env=environment(PYTHONPATH="clients/python")))
    stack.callback(process.kill)
    return process


def start_redis(stack: contextlib.ExitStack, bench: Any) -> None:
    start(stack, "redis-server", "--bind", REDIS_HOST, "--port", str(REDIS_PORT), "--save", "", "--dir", str(bench.directory))
    wait_until(lambda: listening(REDIS_HOST, REDIS_PORT), "redis-server listens")


def read_line(process: subprocess.Popen[bytes]) -> bytes:
    assert process.stdout and select.select([process.stdout], [], [], TIMEOUT_SECONDS)[0], f"{process.args!r} prints nothing"
    return process.stdout.readline()


def start_pair(stack: contextlib.ExitStack, language: str, backend: str, addresses: list[str]) -> Callable[[], float]:
    """Starts two replicas. Returns a function that times one invalidation, in milliseconds."""
    receiver = start(stack, *REPLICAS[language], backend, addresses[-1], "receive")
    assert read_line(receiver) == b"ready\n"
    sender = start(stack, *REPLICAS[language], backend, addresses[0], "send")
    assert read_line(sender) == b"ready\n"

    def measure() -> float:
        assert sender.stdin
        time.sleep(PAUSE_SECONDS)
        sender.stdin.write(b"\n")
        return int(read_line(receiver)) / 1e6
    return measure


def invalidation_row(bench: Any, language: str) -> Row:
    with quiet_agents(bench, MEMBERS) as members, contextlib.ExitStack() as stack:
        start_redis(stack, bench)
        with_cserf = start_pair(stack, language, "cserf", [member.rpc_address for member in members])
        with_redis = start_pair(stack, language, "redis", [f"{REDIS_HOST}:{REDIS_PORT}"])
        times = [(with_cserf(), with_redis()) for _ in range(WARM_UP + bench.scale.rpc_calls)]
    ours, theirs = (list(column) for column in zip(*times[WARM_UP:]))
    return Row(f"invalidation in {language}, median (against Redis)", statistics.median(ours), statistics.median(theirs), "ms",
               ratio=3, note=f"p99 {percentile_99(ours):.2f} ms; with Redis, {percentile_99(theirs):.2f} ms")


def hit_row(bench: Any, language: str, baseline: str, ratio: int) -> Row:
    with quiet_agents(bench, MEMBERS) as members:
        output = subprocess.run([*HITS[language], members[0].rpc_address], stdout=subprocess.PIPE, text=True, check=True,
                                cwd=REPOSITORY, env=environment(PYTHONPATH="clients/python")).stdout
    rounds = [map(float, line.split()) for line in output.splitlines()[1:]]  # The first one fills the caches.
    ours, theirs = (statistics.median(column) for column in zip(*rounds))
    return Row(f"cache hit in {language} (against {baseline})", ours, theirs, "ns", ratio=ratio)


def require_node_packages() -> None:
    if problem := packages_problem():
        raise Skipped(problem)


def cache_hit_rows(bench: Any) -> Iterator[Row]:
    yield hit_row(bench, "Python", "cachetools.cached", ratio=1)
    require_node_packages()
    yield hit_row(bench, "Node.js", "lru-cache's fetch", ratio=2)


def client_rows(bench: Any) -> Iterator[Row]:
    yield invalidation_row(bench, "Python")
    require_node_packages()
    yield invalidation_row(bench, "Node.js")
