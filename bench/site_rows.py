"""The rows about machines with twenty sites each, whose tags take several datagrams. HashiCorp Serf cannot have such tags."""

import contextlib
import time
from typing import Any, Iterator

from api_rows import watch
from clusters import Agent, Cluster
from health_rows import milliseconds_to_each
from processes import MEGABYTE, memory
from row import Row, median_row
# These are in tests/support, which `clusters` has put on the path.
from agents import listening, wait_until  # type: ignore
from many_sites import JOBS, SITES, site_settings  # type: ignore
from protocol import pack  # type: ignore
from rpc import RpcClient  # type: ignore

# The agents share the CPUs, and all handle the coalesced event of a drain one second after it.
DRAIN_INTERVAL_SECONDS = 2


def sees_everything(agent: Agent, count: int) -> bool:
    """Returns whether the agent lists every member with all its healthy services, versions, stamps and jobs."""
    keys = {f"serf:{kind}:{site}" for site in SITES for kind in ("version", "stamp")} | {f"job:{job}" for job in JOBS}
    complete = [member for member in agent.members().values() if keys <= member["tags"].keys() and
                sum("passing" in value for value in member["tags"].values()) == 2 * len(SITES)]
    return len(complete) == count


@contextlib.contextmanager
def full_machines(bench: Any, subnet: str | None = None) -> Iterator[Cluster]:
    cluster = Cluster(bench.directory, bench.programs[0], bench.scale.agents, subnet=subnet)
    for agent in cluster.agents:
        agent.config = site_settings(bench.directory / f"{agent.name}.sites")
    with cluster, contextlib.ExitStack() as stack:
        assert cluster.settle(bench.cutoff(bench.scale.settle_cutoff)), "the cluster did not converge"
        for agent in cluster.agents:
            wait_until(lambda: listening(agent.host, agent.rpc_port), f"{agent} listens for clients")
            for job in JOBS:
                role = "running:10" if agent is cluster.agents[0] else "standby:10"
                stack.enter_context(RpcClient(agent)).call("tags", {"Tags": {f"job:{job}": role}, "Hold": True})
        for agent in cluster.agents:
            wait_until(lambda: sees_everything(agent, len(cluster.agents)), f"{agent} has the tags of all members")
        time.sleep(bench.scale.quiet_seconds)
        yield cluster


def idle_rows(cluster: Cluster, seconds: float, where: str) -> Iterator[Row]:
    cpu = cluster.cpu_seconds()
    time.sleep(seconds)
    agent_seconds = seconds * len(cluster.agents)
    yield Row(f"CPU per minute of an idle agent, {where}", (cluster.cpu_seconds() - cpu) * 60e3 / agent_seconds, None, "ms")
    yield median_row(f"resident size of an idle agent, {where}",
                     [memory(agent.process.pid)["Rss"] / MEGABYTE for agent in cluster.agents], unit="MB", limit=12)


def drain_milliseconds(agents: list[Agent], drains: int) -> Iterator[float]:
    """Drains one instance after another, and yields the time until the last watcher has read each drain."""
    site = SITES[-1]
    request = pack({"Command": "maintenance", "Seq": 0}) + pack({"Enable": True, "Reason": "terminating", "Service": site})
    with contextlib.ExitStack() as stack:
        watchers = [stack.enter_context(watch(agent, f"?service={site}".encode())) for agent in agents]
        for agent in agents[:drains]:
            with RpcClient(agent) as client:
                yield max(milliseconds_to_each(client.socket, request, watchers, b'"member-down"'))
                time.sleep(DRAIN_INTERVAL_SECONDS)


def site_rows(bench: Any) -> Iterator[Row]:
    where = f"{bench.scale.agents} nodes with {len(SITES)} sites each"
    with full_machines(bench) as cluster:
        yield from idle_rows(cluster, bench.scale.idle_seconds, where)
        yield median_row(f"drain until all know, {where}", list(drain_milliseconds(cluster.agents, bench.scale.drains)),
                         unit="ms", limit=100)
