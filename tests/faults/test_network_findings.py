"""`serf status` names a real network fault and the member that has it, and stops when the fault does.

tests/cluster/test_path_checks.c covers many more variants in virtual time. These tests check the whole way from the
kernel to the wording."""

import json
import os
import re
import socket
import subprocess
import threading
from contextlib import closing, suppress

import pytest

import protocol
from agents import OURS, SERF, wait_until
from diagnosis import wait_output
from many_sites import SITES

NETWORK_KINDS = {"udp-blocked", "tcp-blocked", "mtu-black-hole", "indirect-only", "packet-loss",
                 "advertise-unreachable", "address-family", "not-listed"}
SECONDS = 150


def findings(agent):
    listed = json.loads(agent.run("status", "-format=json").stdout)["findings"]
    return [finding for finding in listed if finding["kind"] in NETWORK_KINDS]


def wait_for(agent, kind, subject):
    """Returns the text of the agent's only finding about the network."""
    found = wait_until(lambda: findings(agent), f"{agent} reports {kind}", SECONDS)
    assert [(finding["kind"], finding["members"]) for finding in found] == [(kind, [subject.name])], found
    return found[0]["what"]


def wait_for_none(agents):
    def none():
        left = [finding["what"] for agent in agents for finding in findings(agent)]
        return not left, left
    wait_until(none, "no findings about the network", SECONDS)


def grow(cluster, *programs):
    for program in programs:
        cluster.grow(program, f"n{len(cluster.agents) + 1}", join=cluster.agents[:1], profile="local")
    return list(cluster.agents)


def in_host(cluster, host, *command):
    subprocess.run([*cluster.network.launcher(host), *command], check=True)


def test_blocked_tcp(cluster, network):
    agents = first, _, third = grow(cluster, OURS, OURS, OURS)
    network.drop(f"ip saddr {third.host} meta l4proto tcp", f"ip daddr {third.host} meta l4proto tcp")
    assert wait_for(third, "tcp-blocked", third) == \
        "UDP works for n3, but TCP does not: connections to other members fail (timeout)"
    assert all(finding["members"] == ["n3"] for finding in findings(first))
    network.heal()
    wait_for_none(agents)


@pytest.mark.slow
def test_tcp_that_connects_but_carries_no_data(cluster, network):
    first, second = grow(cluster, OURS, OURS)
    network.drop(f"ip daddr {second.host} tcp dport 7946 tcp flags & psh == psh")
    assert "are accepted, but get no answer" in wait_for(first, "tcp-blocked", second)
    assert "another program answers on its TCP port" in " ".join(first.run("status").stdout.split())
    network.heal()
    wait_for_none([first, second])


@pytest.mark.slow
def test_a_serf_agent_that_rejects_inbound_tcp(cluster, network, hashicorp_serf):
    first, second = grow(cluster, OURS, SERF)
    network.drop(f"ip daddr {second.host} tcp dport 7946", verdict="reject with tcp reset")
    assert "connection refused" in wait_for(first, "tcp-blocked", second)
    second.interrupt()
    wait_for_none([first])


@pytest.mark.parametrize("program", [OURS, pytest.param(SERF, marks=pytest.mark.slow)], ids=["ours", "serf"])
def test_an_mtu_black_hole(cluster, network, program, request):
    if program is SERF:
        request.getfixturevalue("hashicorp_serf")
    first, second, third = grow(cluster, OURS, OURS, program)
    network.drop(f"ip daddr {third.host} meta length > 1300")

    def send_until_reported():
        for _ in range(3):
            first.cli("event", "-coalesce=false", "large", os.urandom(220).hex())
        first.cli("query", "-timeout=100ms", "large", os.urandom(400).hex())
        return findings(first)
    wait_until(send_until_reported, "a finding", SECONDS)
    assert wait_for(first, "mtu-black-hole", third) == \
        "n3 loses large packets, but not small ones: datagrams of 1371 bytes from n1 are not answered"
    network.heal()
    wait_for_none([first, second])


def test_a_one_way_partition(cluster, network):
    agents = first, second, third = grow(cluster, OURS, OURS, OURS)
    network.cut([first], [third])
    assert wait_for(first, "indirect-only", third).startswith("n3 is reachable only through other members")
    assert wait_for(third, "indirect-only", first).startswith("n1 is reachable only through other members")
    assert not findings(second)
    summary = " ".join(second.run("status", "-all").stdout.split())
    assert summary.count("is reachable only through other members") == 1, summary
    network.heal()
    wait_for_none(agents)


@pytest.mark.slow
def test_packet_loss_on_one_member(cluster, network):
    agents = first, _, _, fourth = grow(cluster, OURS, OURS, OURS, OURS)
    network.drop(f"ip daddr {fourth.host} numgen random mod 100 < 30")
    for agent in (fourth, first):
        assert 12 <= int(re.match(r"n4 loses (\d+)% of probes", wait_for(agent, "packet-loss", fourth))[1]) <= 60
    network.heal()
    wait_for_none(agents)


def test_a_wrong_advertise(cluster):
    first, second = grow(cluster, OURS, OURS)
    wrong = cluster.agent(OURS, "wrong", "-advertise=10.4.200.1:7946", join=[first], profile="local")
    assert wait_for(first, "advertise-unreachable", wrong) == \
        f"wrong is unreachable: it advertises 10.4.200.1:7946, but its packets come from {wrong.address}"
    assert "it advertises 10.4.200.1:7946, but nothing arrives there" in wait_for(wrong, "advertise-unreachable", wrong)
    summary = " ".join(second.run("status", "-all").stdout.split())
    assert summary.count("it advertises 10.4.200.1:7946") == 1, summary
    wrong.kill()
    cluster.agent(OURS, "wrong", host=wrong.host, join=[first], profile="local")
    wait_for_none([first, second])


@pytest.mark.slow
def test_a_port_mapping_is_healthy_and_one_without_udp_is_not_a_wrong_advertise(cluster, network):
    first, second = grow(cluster, OURS, OURS)
    host = network.new_address()
    mapping = f"""table ip mapping {{ chain in {{ type nat hook prerouting priority -100;
        meta l4proto {{ tcp, udp }} th dport 17946 dnat to {host}:7946; }}; }}"""
    in_host(cluster, host, "nft", mapping)
    mapped = cluster.agent(OURS, "mapped", f"-advertise={host}:17946", host=host, join=[first], profile="local")
    cluster.wait_all_alive()
    network.drop(f"ip daddr {host} udp dport 17946")
    for agent in (first, mapped):
        assert wait_for(agent, "udp-blocked", mapped).startswith("mapped is reachable over TCP, but not over UDP")
    network.heal()
    wait_for_none([first, second, mapped])


def dual_stack_host(cluster):
    host = cluster.network.new_address()
    try:
        socket.socket(socket.AF_INET6).close()
        in_host(cluster, host, "ip", "address", "add", "fd00::3/128", "dev", "lo", "nodad")
    except (OSError, subprocess.CalledProcessError):
        pytest.skip("this machine has no IPv6")
    return host


def test_members_in_different_address_families(cluster):
    """All three share one machine, which has both families. Only n3 listens on both."""
    host = dual_stack_host(cluster)
    agents = []
    for number, flags in enumerate([[], [], ["-bind=[::]:7003", "-advertise=[fd00::3]:7003"]], 1):
        agents.append(cluster.agent(OURS, f"n{number}", *flags, host=host, port=7000 + number, rpc_port=7370 + number,
                                    join=agents[:1], profile="local"))
    for agent in agents:
        assert wait_for(agent, "address-family", agents[2]).startswith("n3 advertises IPv6, and other members IPv4")


@pytest.mark.slow
def test_members_that_each_listen_on_one_address_family(cluster):
    host = dual_stack_host(cluster)
    first = cluster.agent(OURS, "n1", host=host, profile="local")
    second = cluster.agent(OURS, "n2", "-bind=[fd00::3]:7002", host=host, rpc_port=7372, join=[first], profile="local")
    for agent in (first, second):
        assert wait_for(agent, "address-family", second).startswith("n2 advertises IPv6, and other members IPv4")
    second.kill()
    cluster.wait_failed([second], [first])
    wait_for(first, "address-family", second)  # n1 cannot send to it, and so cannot tell whether it runs


class RefusingServer:
    """Behaves like a memberlist whose delegates reject every other member, as Nomad's servers do: it answers pings and
    push/pulls, but lists only itself."""

    def __init__(self, host):
        self.host = host
        self.datagrams = protocol.ProbedPeer(host)
        self.listener = socket.create_server((host, protocol.PORT))
        self.thread = threading.Thread(target=self._serve, daemon=True)
        self.thread.start()

    def _serve(self):
        with suppress(OSError):
            while True:
                with self.listener.accept()[0] as connection:
                    connection.recv(65536)
                    connection.sendall(protocol.push_pull([protocol.node_state("server", self.host)]))
                    connection.recv(65536)

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.thread.join()
        self.listener.close()
        self.datagrams.close()


def test_peers_that_refuse_this_member(cluster, network):
    agent = cluster.agent(OURS, "n1", profile="local", config={"enable_compression": False})
    with closing(RefusingServer(network.gateway)):
        agent.join(network.gateway)
        assert wait_for(agent, "not-listed", agent).startswith("No other member lists n1")
    wait_for_none([agent])


def test_a_program_that_refuses_a_member_with_large_tags_is_named(cluster, network):
    agent = cluster.agent(OURS, "n1", profile="local", config={"enable_compression": False, "services": dict.fromkeys(SITES, 80)})
    with closing(RefusingServer(network.gateway)):
        agent.join(network.gateway)
        status = wait_output(agent, "server cannot see the services of n1", "status")
        assert "merge delegate" in status and "No other member lists" not in status
