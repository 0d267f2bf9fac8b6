"""The network for fault tests: each agent has its own network namespace, and a test changes the rules of the router
between them. The router is the test process's namespace, so everything disappears when the process exits.

Only gossip passes the router. An agent's RPC port is on its own loopback interface, where clients are started with
nsenter."""

import errno
import itertools
import socket
import subprocess

from agents import wait_until
from localcluster.namespaces import NamespaceNetwork
from localcluster.pods import Pod, gateway_of
from network_faults import Detour

DISCARD_PORT = 9  # nothing listens there
RULES = """
add table ip faults
delete table ip faults
table ip faults {
    set cut { type ipv4_addr . ipv4_addr; }
    set cut_datagrams { type ipv4_addr . ipv4_addr; }
    counter lost { }
    chain forward {
        type filter hook forward priority 0;
        ip saddr . ip daddr @cut counter name lost drop
        meta l4proto udp ip saddr . ip daddr @cut_datagrams counter name lost drop
    }
}
"""


def _answers(address):
    """Checks that a new link works. It drops packets for a moment, which would hit an agent's first join."""
    with socket.socket() as probe:
        probe.settimeout(0.1)
        return probe.connect_ex((address, DISCARD_PORT)) == errno.ECONNREFUSED


class FaultyNetwork(NamespaceNetwork):
    pod_prefix = "10.4"
    gateway = gateway_of("10.4.0.2")  # the router's own address

    def __init__(self):
        super().__init__()
        self._serial = itertools.count(1)
        self.hosts = {}  # by address: the far end of the link
        self.network_faults = None
        self._run(["nft", "-f", "-"], RULES)

    # --- hosts ---

    def new_address(self):
        """Adds a machine and returns its address. Addresses are never reused."""
        number = next(self._serial)
        address = f"{self.pod_prefix}.{number // 250}.{number % 250 + 2}"
        self.hosts[address] = Pod(number, address, address)
        self.add(self.hosts[address])
        wait_until(lambda: _answers(address), f"the wire to {address} carries packets")
        return address

    def remove_host(self, address):
        """Disconnects a machine for good, as when a pod is deleted. Its processes keep running."""
        self.remove(self.hosts.pop(address))

    # --- faults ---

    def _nft(self, *lines):
        self._run(["nft", "-f", "-"], "\n".join(lines) + "\n")

    def cut(self, sources, targets, what="cut"):
        """Drops all packets, or all datagrams, from one group of agents to the other."""
        pairs = ", ".join(f"{source.host} . {target.host}"
                          for source in sources for target in targets)
        self._nft(f"add element ip faults {what} {{ {pairs} }}")

    def cut_datagrams(self, sources, targets):
        self.cut(sources, targets, "cut_datagrams")

    def drop(self, *matches, verdict="drop"):
        """Drops the packets that fit one of these nftables matches."""
        self._nft(*(f"add rule ip faults forward {match} {verdict}" for match in matches))

    def cut_both_ways(self, some, others):
        self.cut(some, others)
        self.cut(others, some)

    def lost_packets(self):
        """Returns the number of packets dropped since the last `heal`."""
        listing = subprocess.run(["nft", "list", "counter", "ip", "faults", "lost"], text=True,
                                 capture_output=True, check=True).stdout
        return int(listing.split("packets")[1].split()[0])

    def heal(self):
        """Ends every fault."""
        self._run(["nft", "-f", "-"], RULES)
        if self.network_faults:
            self.network_faults.end()
            self.network_faults = None

    def storm(self, **strength):
        """Starts losing, duplicating and reordering packets between machines (network_faults.py)."""
        faults = Detour(f"{self.pod_prefix}.0.0/16")
        faults.begin(**strength)  # If this skips the test, heal() must have nothing to end.
        self.network_faults = faults
        return faults

    def clear(self):
        """Resets the network at the end of a test."""
        self.heal()
        for address in list(self.hosts):
            self.remove_host(address)
