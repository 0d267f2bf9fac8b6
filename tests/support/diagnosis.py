"""Reads an agent's findings and history, and starts the agents that the tests of findings observe."""

import json
import re

from agents import OURS, next_port, wait_until
from http_endpoints import Http
BUSY_MACHINE = ("slow", "paused")


def wait_output(agent, pattern, *command):
    """Waits until the output of a command matches, and returns it."""
    def matches():
        output = agent.run(*command).stdout
        return re.search(pattern, output) and output, output
    return wait_until(matches, f"{pattern} in serf {' '.join(command)}")


def entries(agent, event):
    history = json.loads(agent.cli("history", "-format=json"))["history"]
    return [entry for entry in history if entry["event"] == event]


def observer(cluster, **options):
    agent = cluster.prepare(OURS, "lb-1", profile="local", **options)
    web = Http(agent, next_port())
    agent.extra.append(f"-http-addr={web.address}")
    return agent.start(), web


def member(cluster, name, seed, **config):
    return cluster.agent(OURS, name, profile="local", config={"retry_join": [seed.address], **config})


def findings(agent):
    found = json.loads(agent.cli("status", "-format=json"))["findings"]
    return [finding for finding in found if finding["kind"] not in BUSY_MACHINE]
