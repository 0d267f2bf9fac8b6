"""Gives a cluster the departed members that scaling and rolling updates leave behind.

They never run. Each agent is told by push/pull that they have joined, and by gossip that they have left."""

import random
import socket
import time
from collections import Counter

from clusters import Cluster
from traffic import PEER_PORT, Traffic, address_of, exchange, seal
import protocol  # type: ignore

SUFFIX_LETTERS = "bcdfghjklmnpqrstvwxz2456789"  # Kubernetes draws the names of pods from these.
REPLICAS = 50
MERGE_SECONDS = 60
LEAVES_PER_DATAGRAM, PAUSE_SECONDS = 16, 0.02


def pod_names(count: int) -> list[str]:
    """Returns the names of a Deployment's pods through many updates. They compress less well than numbered names."""
    dice = random.Random(1)
    hashes = ["".join(dice.choices(SUFFIX_LETTERS, k=10)) for _ in range(0, count, REPLICAS)]
    return [f"web-{hashes[number // REPLICAS]}-{''.join(dice.choices(SUFFIX_LETTERS, k=5))}" for number in range(count)]


def add(cluster: Cluster, count: int) -> None:
    """Their addresses answer pings meanwhile, or the first agents would declare some of them failed before they leave."""
    with Traffic("peers", PEER_PORT):
        join_and_leave(cluster, count)


def join_and_leave(cluster: Cluster, count: int) -> None:
    """An agent merges the members before the intents, so the push/pull makes them `leaving`."""
    names = pod_names(count)
    nodes = [protocol.node_state(name, address_of(number), port=PEER_PORT) for number, name in enumerate(names)]
    request = protocol.push_pull(nodes, protocol.serf_state(statuses=dict.fromkeys(names, 1), left=names))
    leaves = [protocol.compound(*(protocol.dead(name, accuser=name) for name in names[first:first + LEAVES_PER_DATAGRAM]))
              for first in range(0, count, LEAVES_PER_DATAGRAM)]
    for agent in cluster.agents:
        exchange(agent, request)
    # cserf probes members that are said to have left, so on a busy machine it may already list some as left.
    reader, size = cluster.reader, len(cluster.agents)
    waited = reader.wait(lambda _: all(len(reader.events(index)) == size + count for index in range(size)), MERGE_SECONDS)
    assert waited is not None, f"some have not joined the {size} agents of {cluster.program.path}"
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        for datagram in leaves:
            for agent in cluster.agents:
                sender.sendto(seal(datagram), (agent.host, protocol.PORT))
            time.sleep(PAUSE_SECONDS)


def check(cluster: Cluster, count: int) -> None:
    for agent in cluster.agents:
        listed = Counter(agent.statuses().values())
        assert listed == {"alive": len(cluster.agents), "left": count}, f"{agent} lists {dict(listed)}"
