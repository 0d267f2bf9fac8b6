"""Datagrams that wait for ARP fill the send buffer. The agent must say that it drops the others."""

import re
import subprocess

import pytest

import protocol
from agents import OURS, wait_until
from http_endpoints import Http

WARNING = "The UDP send buffer was full"


@pytest.fixture
def empty_segment(private_network):
    """A network inside the test's namespace on which no other machine answers."""
    subprocess.run(["ip", "-batch", "-"], text=True, check=True,
                   input="link add name seg0 type veth peer name seg1\naddress add 10.75.0.1/24 dev seg0\n"
                         "link set seg0 up\nlink set seg1 up\n")
    yield
    subprocess.run(["ip", "link", "delete", "seg0"], check=True)


def test_dropped_datagrams_are_counted_and_logged_once(empty_segment, cluster):
    agent = cluster.agent(OURS, "a", "-http-addr=10.75.0.1", host="10.75.0.1", log_level="info")

    def dropped():
        return int(re.search(r"(?m)^serf_memberlist_udp_dropped_packets_total (\d+)", Http(agent, 7374).ask("/metrics")[1])[1])

    def drops_more_than(count):
        agent.cli("tags", f"-set=n={next(serial)}")
        return dropped() > count

    serial = iter(range(1000))
    assert dropped() == 0 and not agent.log_lines(WARNING)
    protocol.exchange(agent, protocol.push_pull([protocol.node_state(f"m{n}", f"10.75.0.{n}") for n in range(2, 100)]))
    for _ in range(2):
        before = dropped()
        wait_until(lambda: drops_more_than(before), "the agent drops datagrams")
    assert len(agent.log_lines(WARNING)) == 1
