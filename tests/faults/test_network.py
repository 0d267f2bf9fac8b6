"""Verifies the injected faults themselves, with plain sockets between two machines."""

import subprocess
import sys
from types import SimpleNamespace

import pytest

from agents import TIMEOUT_S, wait_until

pytestmark = pytest.mark.unsanitized  # it mostly waits for protocol timers

COUNT = 1000
# Receives until its standard input closes and nothing is in flight. Its socket buffer must hold everything, because it
# may get no CPU for a while. Only root can set a buffer that large.
RECEIVER = """
import select, socket, sys
SO_RCVBUFFORCE = 33
receiver = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
try:
    receiver.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 1 << 22)
except PermissionError:
    receiver.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 22)
receiver.bind((sys.argv[1], 9999))
print("ready", flush=True)
sources, timeout = [receiver, sys.stdin], None
while ready := select.select(sources, [], [], timeout)[0]:
    if receiver in ready:
        print(int(receiver.recv(100)), flush=True)
    else:
        sources, timeout = [receiver], 1.5
"""
SENDER = f"""
import socket, sys, time
sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
for number in range({COUNT}):
    sender.sendto(b"%d" % number, (sys.argv[1], 9999))
    time.sleep(0.001)
"""


@pytest.fixture
def pair(network):
    return [SimpleNamespace(host=network.new_address()) for _ in range(2)]


def send(network, source, target):
    """Returns the sequence numbers of the datagrams that arrived, in order of arrival."""
    receiver = subprocess.Popen(
        [*network.launcher(target.host), sys.executable, "-c", RECEIVER, target.host],
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    try:
        assert receiver.stdout.readline() == "ready\n"
        subprocess.run([*network.launcher(source.host), sys.executable, "-c", SENDER, target.host],
                       check=True)
        return [int(line) for line in receiver.communicate(timeout=TIMEOUT_S)[0].splitlines()]
    finally:
        receiver.kill()
        receiver.wait()


def test_without_a_fault_everything_arrives_once_and_in_order(network, pair):
    assert send(network, *pair) == list(range(COUNT))


def test_a_cut_is_one_way_and_ends(network, pair):
    there, back = pair
    network.cut_datagrams([there], [back])
    assert send(network, there, back) == []
    assert network.lost_packets() == COUNT
    assert send(network, back, there) == list(range(COUNT))
    network.heal()
    assert send(network, there, back) == list(range(COUNT))


def test_packet_faults_lose_duplicate_and_reorder_until_healed(network, pair):
    network.storm(loss=30, duplication=10)
    came = send(network, *pair)
    lost = COUNT - len(set(came))
    doubled = len(came) - len(set(came))
    overtaken = sum(one > other for one, other in zip(came, came[1:]))
    assert 200 < lost < 400
    assert 30 < doubled < 140
    assert overtaken > 100
    network.heal()
    assert send(network, *pair) == list(range(COUNT))


def test_a_removed_machine_loses_its_link(network, pair):
    network.remove_host(pair[1].host)

    def wires():
        links = subprocess.run(["ip", "-o", "link"], capture_output=True, text=True, check=True).stdout
        return [line for line in links.splitlines() if ": pod" in line]
    wait_until(lambda: (len(wires()) == 1, wires()), "one wire is left")
