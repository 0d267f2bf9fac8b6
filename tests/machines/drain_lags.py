"""Measures how long the running HAProxy of each site takes to drop an instance that is drained, and what that costs.

The machines share the test's clock, so the times in their journals can be compared with what the test sees."""

import collections
import contextlib
import math
import os
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Iterable, Iterator, NamedTuple

from agents import wait_until
from walkthrough import running_servers

DRAIN_S = 5  # of a deploy and of a shutdown; after that, the instance may stop
POLL_INTERVAL_S = 0.2
DRAIN_BEGINS = re.compile(r"(?m)^([\d.]+) .*agent: (?:Service (\S+)|This machine) is in maintenance")


class Lag(NamedTuple):
    site: str
    machine: str
    seconds: float  # an upper bound, because the proxies are polled; infinite if the proxy never followed


def journal_since(machine: Any, began: float, units: str) -> str:
    return machine.must(f"sudo journalctl --sync; sudo journalctl --output=short-unix --since=@{began:.6f} --unit='{units}'")


def reloads_since(machine: Any, began: float) -> dict[str, int]:
    """Returns how often each proxy has been reloaded, and omits those that have not."""
    journal = journal_since(machine, began, "serf-proxy@*")
    return dict(collections.Counter(re.findall(r"Reloading .*HAProxy in front of ([\w-]+)", journal)))


def cpu_seconds(machine: Any) -> float:
    """Returns the CPU time of the machine's processes since its boot, including those that have exited."""
    ticks = 0
    for path in Path(f"/proc/{machine.init}/root/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            ticks += sum(map(int, path.read_bytes().rpartition(b")")[2].split()[11:15]))  # utime to cstime
    return ticks / os.sysconf("SC_CLK_TCK")


class Proxies:
    def __init__(self, machine: Any, sites: Iterable[str]) -> None:
        self.machine, self.began = machine, time.time()
        self.seen: dict[str, list[tuple[float, set[str]]]] = {site: [] for site in sites}  # when, and the servers' addresses

    def poll(self) -> None:
        for site, seen in self.seen.items():
            # A process that a reload is stopping may refuse the connection, or close it without an answer.
            with contextlib.suppress(OSError):
                if servers := running_servers(self.machine, site):
                    seen.append((time.time(), {server.partition(":")[0] for server in servers}))

    def wait_servers(self, machines: Iterable[Any]) -> None:
        expected, began = {machine.address for machine in machines}, time.time()

        def have_them() -> tuple[bool, list[str]]:
            behind = [site for site, seen in self.seen.items() if not seen or seen[-1][0] < began or seen[-1][1] != expected]
            return not behind, behind
        wait_until(have_them, f"every proxy has the servers {expected}")

    def lag(self, site: str, machine: Any, drained: float) -> Lag:
        dropped = (when for when, servers in self.seen[site] if when > drained and machine.address not in servers)
        return Lag(site, machine.name, next(dropped, math.inf) - drained)

    def lags(self, machines: Iterable[Any]) -> list[Lag]:
        """Returns one for each instance that has been drained so far."""
        return [self.lag(site, machine, float(drained)) for machine in machines
                for drained, service in DRAIN_BEGINS.findall(journal_since(machine, self.began, "serf.service"))
                for site in ([service] if service else self.seen)]


@contextlib.contextmanager
def following_proxies(machine: Any, sites: Iterable[str]) -> Iterator[Proxies]:
    proxies, stopping = Proxies(machine, sites), threading.Event()

    def follow() -> None:
        while not stopping.wait(POLL_INTERVAL_S):
            proxies.poll()

    with ThreadPoolExecutor(1) as pool:
        following = pool.submit(follow)
        try:
            yield proxies
        finally:
            stopping.set()
            following.result()
