"""Network partitions of different shapes: around one agent in a cluster of five, and between two halves.

Each function of the first kind breaks the network, and returns the agents that can still exchange packets with a
majority."""

OPTIONS = {"profile": "local", "config": {"reconnect_interval": "5s"}}
GOSSIP_TO_THE_DEAD_SECONDS = 15


def isolation(network, victim, others):
    network.cut_both_ways([victim], others)
    return others


def split(network, victim, others):
    network.cut_both_ways([victim, others[0]], others[1:])
    return others[1:]


def deaf(network, victim, others):
    network.cut(others, [victim])
    return others


def mute(network, victim, others):
    network.cut([victim], others)
    return others


def bridge(network, victim, others):
    """The victim reaches only one member. Indirect probes through that one keep it alive in every list."""
    network.cut_both_ways([victim], others[1:])
    return others


def two_majorities(network, victim, others):
    """Two pairs cannot reach each other, but each has a majority together with the fifth member."""
    network.cut_both_ways([victim, others[0]], others[2:])
    return [victim, *others]


def no_datagrams(network, victim, others):
    """TCP pings keep the victim alive in every list, but gossip does not reach it."""
    network.cut_datagrams([victim], others)
    network.cut_datagrams(others, [victim])
    return others


SHAPES = {shape.__name__: shape for shape in (isolation, split, deaf, mute, bridge, two_majorities, no_datagrams)}


def halves(cluster, kind):
    """In a mixed cluster either half has both kinds."""
    agents = cluster.four(kind, **OPTIONS)
    return agents[:2], agents[2:]


def wait_until_each_half_is_alone(cluster, left, right):
    cluster.wait_failed(right, left)
    cluster.wait_failed(left, right)
