"""Machines whose tags exceed 512 bytes, and the peers that keep them from doing so."""

import hashlib
import json
import os
from pathlib import Path
from typing import Any

import pytest

from agents import SERF, Agent, wait_until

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


def limit_to_512_bytes(agent: Agent) -> Agent:
    """Adds a member that is not known to accept more, and returns it."""
    if not os.path.exists(SERF.path):
        pytest.skip("HashiCorp Serf is not installed")
    peer: Agent = agent.cluster.agent(SERF, "hashicorp", join=[agent])
    wait_until(lambda: all(peer.name in each.members() for each in agent.cluster.running()), "all members know it")
    return peer
