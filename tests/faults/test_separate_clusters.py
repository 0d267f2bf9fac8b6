"""Two clusters must stay separate even if one takes over addresses that the other still tries to reach, and each is
told to join the other."""

import base64
import time

import pytest

import protocol
from agents import BOTH, OURS, SERF

pytestmark = pytest.mark.unsanitized  # it mostly waits for protocol timers

RED, BLUE = (base64.b64encode(bytes([number]) * 32).decode() for number in (1, 2))
OPTIONS = {"profile": "local", "config": {"reconnect_interval": "1s"}}
PROGRAMS = {"ours": (OURS, OURS), "serf": (SERF, SERF), "mixed": (OURS, SERF)}
WRONG_KEY = "[Nn]o installed keys could decrypt the message"
LABEL = bytes([protocol.LABEL, 4]) + b"blue"
WATCH_SECONDS = 5


def three(cluster, color, flags, programs, last_host=None):
    first = cluster.agent(programs[0], f"{color}-1", *flags, **OPTIONS)
    second = cluster.agent(programs[1], f"{color}-2", *flags, join=[first], **OPTIONS)
    third = cluster.agent(programs[0], f"{color}-3", *flags, join=[first], host=last_host,
                          **OPTIONS)
    cluster.healthy_after(agents=[first, second, third])
    return first, second, third


def keep_apart(cluster, red_settings, blue_settings):
    """Two clusters, each with its flags and programs, of which the second takes over an address of
    the first, and each is told to join the other. Returns the agents that are left."""
    *red, lost = three(cluster, "red", *red_settings)
    lost.kill()
    blue = three(cluster, "blue", *blue_settings, last_host=lost.host)
    cluster.wait_failed([lost], red)
    for mine, theirs in ((red, blue), (blue, red)):
        for joiner in mine:
            assert joiner.run("join", theirs[0].address).returncode == 1
    for agent in red:
        agent.wait_log(rf"serf: attempting reconnect to {lost.name} {lost.address}")
    time.sleep(WATCH_SECONDS)

    cluster.healthy_after(agents=red, gone={lost.name: "failed"})
    cluster.healthy_after(agents=blue)
    for agent in (*red, *blue):
        assert not agent.log_lines("EventMember.*: " + ("blue" if agent in red else "red"))
    return red, blue


def test_clusters_with_other_keys_never_mix_though_an_address_changes_hands(cluster, kind):
    red, blue = keep_apart(cluster, ([f"-encrypt={RED}"], PROGRAMS[kind]),
                           ([f"-encrypt={BLUE}"], PROGRAMS[kind][::-1]))
    for agent in (*red, *blue):
        assert agent.log_lines(WRONG_KEY)


@pytest.mark.parametrize("neighbours, encrypted", [
    ("label", True), ("none", False), ("serf", True)],
    ids=["label-one-key", "none-plain", "reference-one-key"])
def test_clusters_with_other_labels_never_mix_though_an_address_changes_hands(
        cluster, request, neighbours, encrypted):
    """A cserf cluster with a label runs next to one with another label, one without a label, or one of Serf agents,
    which have no labels."""
    if neighbours == "serf":
        request.getfixturevalue("hashicorp_serf")
    key = [f"-encrypt={RED}"] if encrypted else []
    programs = PROGRAMS["serf" if neighbours == "serf" else "ours"]
    label = ["-label=blue"] if neighbours == "label" else []
    red, blue = keep_apart(cluster, (["-label=red", *key], PROGRAMS["ours"]),
                           ([*label, *key], programs))
    for asked, shown in ((red[0], "blue" if label else ""), (blue[0], "red")):
        if asked.program is OURS:
            assert asked.log_lines(rf'discarding stream with unacceptable label "{shown}": ')


@pytest.mark.parametrize("program", BOTH, ids=lambda program: program.kind)
def test_labeled_traffic_is_rejected_by_a_cluster_without_a_label(cluster, program):
    """The test plays the labeled cluster: from the router's address, it gossips to an agent without a label and starts
    a push/pull."""
    agent = cluster.agent(program, None, "-disable-compression")
    foreign = protocol.node_state("outsider", cluster.network.gateway)
    request = protocol.push_pull([foreign], protocol.serf_state(statuses={"outsider": 1}), True)
    with protocol.StreamPeer(agent) as stream:
        stream.send(LABEL + request)
        assert protocol.PUSH_PULL not in (stream.read_to_end() or b"")[:1]
    peer = protocol.DatagramPeer(agent, cluster.network.gateway)
    try:
        peer.send(LABEL + protocol.alive("outsider", cluster.network.gateway))
        peer.wait_handled()
    finally:
        peer.close()
    cluster.healthy_after()
    if program is OURS:
        assert agent.log_lines('discarding packet with unacceptable label "blue"')
        assert agent.log_lines('discarding stream with unacceptable label "blue"')
    else:
        # Serf buffers its log until its startup is complete. 0.9.4 takes a label for the unknown message type 244.
        agent.wait_log(r"\[ERR\] memberlist: .*(244|unacceptable label)")
