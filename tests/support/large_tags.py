"""Machines whose tags exceed 512 bytes."""

import hashlib
import json
from pathlib import Path
from typing import Any

from agents import Agent
from rpc import RpcClient

STAMP = "1798714116000"


def site_names(count: int) -> list[str]:
    return [f"customer-portal-{number:04}" for number in range(count)]


def commit_of(site: str) -> str:
    return hashlib.sha1(site.encode()).hexdigest()


def services_of(count: int) -> dict[str, int]:
    return {site + suffix: port + number for number, site in enumerate(site_names(count))
            for suffix, port in (("", 18000), ("-proxy", 19000))}


def deployed_sites(snapshot: Path, count: int) -> dict[str, Any]:
    """Writes the state of a machine after a complete deploy of each site, and returns its configuration."""
    versions = {}
    for site in site_names(count):
        versions |= {site: commit_of(site), f"stamp:{site}": STAMP, f"complete:{site}": commit_of(site)}
    Path(f"{snapshot}.versions").write_text(json.dumps(versions), "utf-8")
    return {"snapshot_path": str(snapshot), "services": services_of(count)}


def hold(agent: Agent, key: str, value: str) -> RpcClient:
    """Holds a tag until the returned client is closed, or the test ends."""
    client: RpcClient = agent.cluster.cleanup.enter_context(RpcClient(agent))
    client.call("tags", {"Tags": {key: value}, "Hold": True})
    return client


def fill_tags(agent: Agent) -> list[RpcClient]:
    """Leaves 512 of the 8,192 bytes for the agent's other tags, and returns the clients that hold the rest.

    Only jobs and services may take that much. These tags name no role, so they show up as neither."""
    sizes = [512] * 14 + [510]  # the header of a map with so many entries takes the other two bytes
    overhead = len("job:filler-00") + 4
    return [hold(agent, f"job:filler-{number:02}", "x" * (size - overhead)) for number, size in enumerate(sizes)]
