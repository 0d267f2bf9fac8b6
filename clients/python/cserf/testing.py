"""A cluster of several members in memory, for an application's tests.

    with MemoryCluster() as members:
        first, second = create_app(members.connect("web-1")), create_app(members.connect("web-2"))
        members.stop(members.runner("consumer"))

It has the agent's default size limits. It has no latency, partitions or health checks.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Mapping

from ._cluster import Cluster
from ._memory import CRASH_MARGIN_S, Member, Network
from ._threads import lock

__all__ = ["MemoryCluster"]


class MemoryCluster:
    """An invalidation has reached every cache when invalidate() returns. Callbacks and jobs still run in the background."""

    def __init__(self) -> None:
        self._network = Network()
        self._clusters: list[Cluster] = []

    def connect(self, name: str, *, tags: Mapping[str, str] | None = None, services: Mapping[str, int] | None = None) -> Cluster:
        """Returns what cserf.connect() would on the member `name`. The first call for a name starts that member, with
        these tags and the ports of these healthy services. Each further call stands for another of its processes."""
        with lock:
            member = self._network.members.get(name)
            if member and (tags or services):
                raise ValueError(f"the member {name!r} is running already; give its tags and services in the first call")
            self._clusters.append(Cluster(member or Member(self._network, name, tags, services)))
            return self._clusters[-1]

    def runner(self, job: str, timeout: float = 10) -> str:
        """Waits until the job runs, and returns the name of its member. Raises TimeoutError after `timeout` seconds."""
        def find() -> list[str]:
            return [each.member.name for each in self._network.jobs.get(job, ()) if each.role == "running"]

        with lock:
            if not self._network.changed.wait_for(find, timeout):
                raise TimeoutError(f"the job {job!r} has no runner after {timeout:g} s")
            return find()[0]

    def stop(self, name: str, timeout: float = 10) -> None:
        """Shuts a member's agent down. Its jobs move once their work has returned, and its processes then have no agent.
        Raises TimeoutError if that takes more than `timeout` seconds."""
        def working() -> list[str]:
            return [each.job for each in member.candidates() if each.role != "standby"]

        network = self._network
        with lock:
            member = self._member(name)
            member.is_leaving = True
            network.assign_jobs()
            if not network.changed.wait_for(lambda: not working(), timeout):
                raise TimeoutError(f"the job {working()[0]!r} on {name!r} has not stopped after {timeout:g} s")
            member.exit()

    def crash(self, name: str, timeout: float = 10) -> None:
        """Kills a member's agent, and leaves its processes running. Their work is told to stop, and async work is canceled
        after its stop timeout. Each job moves once its work has returned, or else 1.5 seconds after that timeout, and then
        runs twice. Raises TimeoutError if that takes more than `timeout` seconds."""
        with lock:
            member, crashed_at = self._member(name), time.monotonic()
            member.exit()
            for candidate in sorted(member.candidates(), key=lambda each: each.stop_timeout):
                limit = candidate.stop_timeout + CRASH_MARGIN_S
                remaining = crashed_at + min(limit, timeout) - time.monotonic()
                if not self._network.changed.wait_for(lambda: not candidate.is_open, remaining) and limit > timeout:
                    raise TimeoutError(f"the job {candidate.job!r} on {name!r} has not stopped after {timeout:g} s")
                candidate.close()

    def close(self) -> None:
        """Closes all that connect() has returned."""
        for cluster in self._clusters:
            cluster.close()

    async def arunner(self, job: str, timeout: float = 10) -> str:
        return await asyncio.to_thread(self.runner, job, timeout)

    async def astop(self, name: str, timeout: float = 10) -> None:
        await asyncio.to_thread(self.stop, name, timeout)

    async def acrash(self, name: str, timeout: float = 10) -> None:
        await asyncio.to_thread(self.crash, name, timeout)

    async def aclose(self) -> None:
        await asyncio.gather(*(cluster.aclose() for cluster in self._clusters))

    def __enter__(self) -> MemoryCluster:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    async def __aenter__(self) -> MemoryCluster:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.aclose()

    def _member(self, name: str) -> Member:
        if not (member := self._network.members.get(name)):
            raise ValueError(f"no running member is named {name!r}")
        return member
