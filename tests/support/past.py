"""Gives a cluster of real agents the user events of a long life."""

import os
import time
from typing import Any

from agents import wait_until
from rpc import RpcClient

WINDOW = 4096
EVICTED_IDS = 131072  # kept while a member is listed as failed
PAYLOAD_SIZE = 400
BATCH = 200
FAST = {"event_bandwidth": 100_000_000}  # settings with which the events take seconds
REPAIR_SECONDS = 11  # the overlay sends a new neighbor the events of the last ten seconds


def send_events(agent: Any, count: int, size: int = PAYLOAD_SIZE) -> None:
    """Sends events named "past", as fast as the agent accepts them."""
    with RpcClient(agent) as client:
        while count > 0:
            batch = [client.send("event", {"Name": "past", "Payload": os.urandom(size // 2).hex(), "Coalesce": False})
                     for _ in range(min(count, BATCH))]
            errors = [client.reader.value()["Error"] for _ in batch]
            assert all(b"queue" in error for error in errors if error), errors
            count -= errors.count(b"")
            if any(errors):
                wait_for_broadcasts([agent])


def wait_for_broadcasts(members: list[Any], seconds: float = 60) -> None:
    wait_until(lambda: all(member.info()["serf"]["event_queue"] == "0" for member in members), "all events are sent", seconds)


def let_events_age(members: list[Any], seconds: float = 60) -> None:
    """Returns when only push/pull can still bring the events to another member."""
    wait_for_broadcasts(members, seconds)
    time.sleep(REPAIR_SECONDS)


def peak_bytes(agent: Any) -> int:
    """Returns the highest resident memory of an agent so far."""
    with open(f"/proc/{agent.process.pid}/status", encoding="ascii") as status:
        return int(status.read().partition("VmHWM:")[2].split()[0]) * 1024
