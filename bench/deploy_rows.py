"""The rows about what one agent pays for a deploy in batches, with the settings of `serf setup` and a strict service."""

import contextlib
import socket
import threading
import time
from typing import Any, Callable, Iterator, NamedTuple

from clusters import Cluster
from processes import loopback_bytes
from row import Row, median_row
# This is in tests/support, which `clusters` has put on the path.
from many_sites import SITES, commit  # type: ignore

SITE, PORT = SITES[0], 8000
DEPLOY_CUTOFF_SECONDS = 600


class Cost(NamedTuple):
    """The duration of some work, and the average agent's CPU time and sent bytes meanwhile."""
    seconds: float
    cpu_seconds: float
    sent: float


@contextlib.contextmanager
def open_port() -> Iterator[None]:
    """One listener on all addresses stands in for the application of every instance."""
    def accept() -> None:
        with contextlib.suppress(OSError):
            while True:
                listener.accept()[0].close()

    with socket.create_server(("", PORT), backlog=socket.SOMAXCONN) as listener:
        thread = threading.Thread(target=accept)
        thread.start()
        try:
            yield
        finally:
            listener.shutdown(socket.SHUT_RDWR)
            thread.join()


@contextlib.contextmanager
def instances(bench: Any, count: int) -> Iterator[Cluster]:
    program = bench.programs[0]
    cluster = Cluster(bench.directory, program, count)
    for agent in cluster.agents:
        handler = f"{program.path} maint -rpc-addr={agent.rpc_address} -service={SITE} -run=true"
        agent.config = {"failover_time": "500ms", "services": {SITE: {"port": PORT, "strict": True}},
                        "snapshot_path": str(bench.directory / f"{agent.name}-of-{count}.snapshot"),
                        "event_handlers": [f"query:deploy-{SITE}={handler}"]}
    with open_port(), cluster:
        cutoff = bench.cutoff(bench.scale.settle_cutoff)
        assert cluster.settle(cutoff), "the cluster did not converge"
        cluster.agents[0].cli("wait", f"-service={SITE}", f"-alive={count}", f"-timeout={cutoff}s", timeout=2 * cutoff)
        time.sleep(bench.scale.quiet_seconds)
        yield cluster


def cost_of(cluster: Cluster, work: Callable[[], object]) -> Cost:
    began, cpu, sent = time.monotonic(), cluster.cpu_seconds(), loopback_bytes()
    work()
    count = len(cluster.agents)
    return Cost(time.monotonic() - began, (cluster.cpu_seconds() - cpu) / count, (loopback_bytes() - sent) / count)


def cost_of_deploy(bench: Any, cluster: Cluster, release: int) -> Cost:
    """Returns the whole cost while the command runs. An idle agent's CPU time varies too much to be subtracted."""
    cost = cost_of(cluster, lambda: cluster.agents[0].cli("deploy", "-batch=25%", SITE, commit(SITE, release),
                                                          timeout=bench.cutoff(DEPLOY_CUTOFF_SECONDS)))
    bench.progress(f"deploy {release + 1} took {cost.seconds:.0f} s")
    time.sleep(bench.scale.quiet_seconds)
    return cost


def deploy_rows(bench: Any) -> Iterator[Row]:
    for count in bench.scale.deploy_instances:
        bench.progress(f"{count} instances")
        with instances(bench, count) as cluster:
            idle = cost_of(cluster, lambda: time.sleep(bench.scale.idle_seconds))
            costs = [cost_of_deploy(bench, cluster, release) for release in range(bench.scale.deploys)]
        where = f"{count} instances"
        yield Row(f"CPU per minute of an idle agent, {where}", idle.cpu_seconds * 60e3 / idle.seconds, None, "ms")
        yield Row(f"bytes a second sent by an idle agent, {where}", idle.sent / idle.seconds, None, "B")
        yield median_row(f"duration of a deploy, {where}", [cost.seconds for cost in costs], unit="s")
        yield median_row(f"CPU of an agent during a deploy, {where}", [cost.cpu_seconds * 1e3 for cost in costs], unit="ms")
        yield median_row(f"traffic of an agent during a deploy, {where}", [cost.sent / 1e3 for cost in costs], unit="KB")
