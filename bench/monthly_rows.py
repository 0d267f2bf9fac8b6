"""The rows about what an idle member sends and receives in a month, for those who pay for traffic.

The clusters run side by side, and a firewall counter for each tells their packets apart."""

import contextlib
import json
import subprocess
import time
from typing import Any, Callable, Iterator

from clusters import Cluster
from row import Row

MEMBERS = 5
MONTH_SECONDS = 30 * 24 * 60 * 60
GIGABYTE = 1e9
TABLE = "monthly"
SETTINGS: dict[str, tuple[str, dict[str, str]]] = {
    "the defaults": ("lan", {}), "profile wan": ("wan", {}),
    "failover_time 5s": ("lan", {"failover_time": "5s"}), "failover_time 500ms": ("lan", {"failover_time": "500ms"})}


def nft(*words: str) -> str:
    return subprocess.run(["nft", *words], stdout=subprocess.PIPE, text=True, check=True).stdout


def bytes_of_each(clusters: list[Cluster], seconds: float) -> list[int]:
    """Returns the size of each cluster's packets in that time."""
    return bytes_during([", ".join(agent.host for agent in cluster.agents) for cluster in clusters], lambda: time.sleep(seconds))


def bytes_during(clusters: list[str], action: Callable[[], None]) -> list[int]:
    """Takes each cluster's addresses in the syntax of nft, and returns the size of its packets, with IP headers. One end of a
    TCP stream may be 127.0.0.1."""
    commands = [f"add table ip {TABLE}", f"add chain ip {TABLE} sent {{ type filter hook output priority 0; }}"]
    for number, hosts in enumerate(clusters):
        commands.append(f"add counter ip {TABLE} cluster{number}")
        commands += [f"add rule ip {TABLE} sent ip {end} {{ {hosts} }} counter name cluster{number} accept"
                     for end in ("daddr", "saddr")]
    nft("; ".join(commands))
    try:
        action()
        listed = json.loads(nft("--json", f"list counters table ip {TABLE}"))["nftables"]
    finally:
        nft(f"delete table ip {TABLE}")
    counted = {item["counter"]["name"]: item["counter"]["bytes"] for item in listed if "counter" in item}
    return [counted[f"cluster{number}"] for number in range(len(clusters))]


def monthly_rows(bench: Any) -> Iterator[Row]:
    clusters: dict[str, Cluster] = {}
    with contextlib.ExitStack() as stack:
        for name, (profile, config) in SETTINGS.items():
            directory = bench.directory / f"monthly-{len(clusters)}"
            directory.mkdir()
            clusters[name] = stack.enter_context(Cluster(directory, bench.programs[0], MEMBERS, profile, config))
            assert clusters[name].settle(bench.cutoff(bench.scale.settle_cutoff)), "the cluster did not converge"
        time.sleep(bench.scale.idle_seconds)
        totals = bytes_of_each(list(clusters.values()), bench.scale.monthly_seconds)
    for name, total in zip(clusters, totals):  # One member sends each packet, and another receives it.
        yield Row(f"sent and received in 30 days by one of {MEMBERS} idle members, {name}",
                  2 * total / MEMBERS * MONTH_SECONDS / bench.scale.monthly_seconds / GIGABYTE, None, "GB")
