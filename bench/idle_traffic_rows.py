"""The rows about what an idle member sends, and how that grows with the cluster and with the tags.

Agents on loopback addresses do not compress what they send each other. These agents have other addresses, and the interface
has Ethernet's MTU, so their traffic is as between machines. Larger clusters are simulated."""

import contextlib
import math
import sys
import time
from typing import Any, Iterator

from clusters import ROOT, Cluster
from failover_rows import FAILOVER
from monthly_rows import bytes_of_each
from regions import ip
from row import Row
from site_rows import full_machines
from many_sites import SITES  # type: ignore

sys.path.insert(0, str(ROOT / "tools"))

from sim import engine  # noqa: E402
from sim.scenario import request_for  # noqa: E402

SIMULATOR = ROOT / "build-release" / "sim-engine"
LIMIT = 400  # bytes per second
SIMULATED_SECONDS = 600
UDP_HEADERS, TCP_HEADERS, SEGMENT = 28, 52, 1448  # bytes, with IPv4 and TCP timestamps
ENCRYPTION, STREAM_ENCRYPTION = 29, 34  # bytes added to a datagram, and to the request and the reply of a connection
CONNECTION_PACKETS = 9  # to open and close it, and for the last segment of the request and of the reply


@contextlib.contextmanager
def like_ethernet() -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        ip("address add 10.78.255.254/16 dev lo")
        stack.callback(ip, "address del 10.78.255.254/16 dev lo")
        ip("link set lo mtu 1500 gso_max_segs 1")
        stack.callback(ip, "link set lo mtu 65536 gso_max_segs 65535")
        yield


def measure(bench: Any) -> tuple[list[float], str]:
    """Returns the bytes per second of a member of cserf and of Serf, of cserf with failover_time and of cserf with many
    sites, and the tags of the last. The clusters run side by side."""
    scale = bench.scale
    ours, reference = bench.programs
    clusters: list[Cluster] = []
    with like_ethernet(), contextlib.ExitStack() as stack:
        def start(program: Any, config: dict[str, Any] | None = None) -> Cluster:
            directory = bench.directory / f"traffic-{len(clusters)}"
            directory.mkdir()
            clusters.append(stack.enter_context(Cluster(directory, program, scale.agents, config=config,
                                                        subnet=f"10.78.{len(clusters)}")))
            assert clusters[-1].settle(bench.cutoff(scale.settle_cutoff)), "the cluster did not converge"
            return clusters[-1]

        start(ours)
        start(reference)
        start(ours, FAILOVER)
        clusters.append(stack.enter_context(full_machines(bench, subnet=f"10.78.{len(clusters)}")))
        tags = clusters[-1].agents[0].members()[clusters[-1].agents[-1].name]["tags"]
        time.sleep(2 * scale.idle_seconds)
        totals = bytes_of_each(clusters, scale.traffic_seconds)
    return ([total / scale.agents / scale.traffic_seconds for total in totals],
            "".join(f" {key} {value}" for key, value in tags.items()))


def simulate(members: int, tags: str | None) -> float:
    """Returns the bytes per second of a member. The simulator counts plaintext, so encryption and the headers are estimated."""
    request = request_for("idle", f"members {members}\nat 0s start 1 join nobody\nat 1s start 2..{members} over 1m join once 1\n"
                          f"at 6m every {SIMULATED_SECONDS}s 2 times heal\nrun {361 + SIMULATED_SECONDS}s\n", 1)
    request["scenario"] |= {"swim": {"compress": True}, "tags": tags}
    with engine.Engine(program=SIMULATOR) as simulator:
        before, after = simulator.run(request)["marks"][-2:]
    datagrams, datagram_bytes, stream_bytes, streams = (end - start for start, end in zip(before[2:], after[2:]))
    datagram_bytes += datagrams * ENCRYPTION
    stream_bytes += streams * 2 * STREAM_ENCRYPTION
    segments = streams * CONNECTION_PACKETS + math.ceil(1.5 * stream_bytes / SEGMENT)  # every second one is acknowledged
    total: int = datagram_bytes + datagrams * UDP_HEADERS + stream_bytes + segments * TCP_HEADERS
    return total / members / SIMULATED_SECONDS


def idle_traffic_rows(bench: Any) -> Iterator[Row]:
    what, with_sites, agents = "bytes a second sent by an idle member", f"with {len(SITES)} sites each", bench.scale.agents
    (small, reference, failover, large), tags = measure(bench)
    yield Row(f"{what}, {agents} agents", small, reference, "B", ratio=1)
    yield Row(f"{what}, {agents} agents with failover_time", failover, reference, "B")
    yield Row(f"{what}, {agents} agents {with_sites}", large, None, "B", limit=LIMIT)
    for members in (agents, bench.scale.simulated_members):
        yield Row(f"{what}, {members} simulated", simulate(members, None), None, "B", limit=LIMIT)
        yield Row(f"{what}, {members} simulated {with_sites}", simulate(members, tags), None, "B", limit=LIMIT)
