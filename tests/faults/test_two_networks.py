"""Machines with a second address, such as a VPN's: which one an agent uses, and how it recovers from the wrong one."""

import subprocess
import time

import pytest

import protocol
from agents import OURS, wait_until
from diagnosis import entries, findings
from faultcluster import HostedAgent
from localcluster.pods import gateway_of

pytestmark = pytest.mark.unsanitized  # it mostly waits for protocol timers

MOVED = "The address of this machine is "
WATCH_SECONDS = 5  # longer than an agent needs to move, or to confirm a duplicate name


class Machine:
    """A machine of the faulty network, whose first address `host` is on eth0."""

    def __init__(self, cluster, name):
        self.cluster, self.name, self.host = cluster, name, cluster.network.new_address()
        self.second = self.host.replace("10.4.", "10.99.", 1)

    def ip(self, *commands):
        subprocess.run([*self.cluster.network.launcher(self.host), "ip", "-batch", "-"], check=True, text=True,
                       input="".join(f"{command}\n" for command in commands))

    def add_vpn(self, default_route=False, reachable=False):
        """Adds the address `second`. Other machines have a route to it only if it is `reachable`."""
        self.ip("link add vpn0 type veth peer name vpn0-end", "link set vpn0-end up", "link set vpn0 up",
                f"address add {self.second}/32 dev vpn0")
        if default_route:
            self.ip(f"route add 10.4.0.0/16 via {gateway_of(self.host)} dev eth0 onlink",
                    "route replace default dev vpn0")
        if reachable:
            subprocess.run(["ip", "route", "add", self.second, "via", self.host, "onlink", "dev",
                            f"pod{self.cluster.network.hosts[self.host].index}"], check=True)

    def route_here(self, address):
        """Gives other machines a route to the address that does not depend on `host`."""
        subprocess.run(["ip", "route", "add", address, "dev", f"pod{self.cluster.network.hosts[self.host].index}"], check=True)

    def lose_address(self):
        self.ip(f"address del {self.host}/32 dev eth0")

    def regain_address(self):
        self.ip(f"address add {self.host}/32 dev eth0", f"route replace default via {gateway_of(self.host)} dev eth0 onlink")

    def start(self, *flags, seeds=()):
        """Starts an agent that listens on all addresses, unless the flags say otherwise."""
        agent = HostedAgent(self.cluster, OURS, self.name, "-bind=0.0.0.0", *flags,
                            *(f"-retry-join={seed}" for seed in seeds), host=self.host, profile="local")
        self.cluster.agents.append(agent)
        return agent.start()


def wait_listed(observer, name, address):
    def listed():
        entry = observer.members().get(name, {})
        return (entry.get("addr"), entry.get("status")) == (f"{address}:7946", "alive"), entry
    wait_until(listed, f"{observer} lists {name} as alive at {address}")


@pytest.fixture
def peer(cluster):
    return cluster.agent(OURS, "peer", profile="local")


@pytest.fixture
def machine(cluster):
    return Machine(cluster, "web")


def test_a_wrong_address_on_every_machine_is_named_with_the_setting_that_corrects_it(cluster):
    machines = [Machine(cluster, name) for name in ("a", "b")]
    for machine in machines:
        machine.add_vpn(default_route=True)
    first, second = machines
    # The seed node is a name, so the warning has to wait until it is resolved.
    agents = [first.start(), second.start(seeds=[f"missing.invalid|{first.host}"])]
    cause = f"advertises {second.second}, but its route to the seed node {first.host} leaves from {second.host}"
    agents[1].wait_log(f"Warning: this agent {cause}; .* set bind to {second.host} ")
    wait_until(lambda: any(cause in finding["what"] for finding in findings(agents[1])), "serf status names the address")
    assert len(agents[1].log_lines("Warning: this agent")) == 1

    for agent in agents:
        agent.terminate()
    agents = [machine.start("-bind=10.4.0.0/16", seeds=[first.host]) for machine in machines]
    cluster.healthy_after()
    assert not findings(agents[1]) and not agents[1].log_lines("Warning")


def test_an_agent_that_its_peers_reach_does_not_blame_its_address_for_a_member_that_keeps_failing(cluster, peer, machine):
    machine.add_vpn(default_route=True, reachable=True)
    agent = machine.start("-disable-compression", seeds=[peer.host])
    agent.wait_log("Warning: this agent advertises")
    wait_listed(peer, "web", machine.second)
    for incarnation in 1, 2:
        protocol.exchange(agent, protocol.push_pull([protocol.node_state("silent", "127.0.0.9", incarnation)]))
        wait_until(lambda: len(entries(agent, "member-failed")) == incarnation, "the silent member fails")
    wait_until(lambda: findings(agent), "the failure is reported")
    assert not [finding for finding in findings(agent) if "web seems unreachable" in finding["what"]]


def test_an_agent_returns_from_a_fallback_when_its_address_is_back(cluster, peer, machine):
    machine.add_vpn()
    agent = machine.start(seeds=[peer.host])
    cluster.healthy_after()
    machine.lose_address()
    agent.wait_log(MOVED + machine.second)
    machine.regain_address()
    agent.wait_log(MOVED + machine.host)
    cluster.healthy_after()
    wait_until(lambda: not findings(peer) and not findings(agent), "no finding remains")


def test_an_agent_stays_on_a_working_fallback_when_its_interface_gets_an_unrelated_address(cluster, peer, machine):
    machine.add_vpn()
    agent = machine.start(seeds=[peer.host])
    cluster.healthy_after()
    machine.ip("address add 169.254.7.7/32 dev eth0",  # keeps the interface's routes
               f"route replace default via {gateway_of(machine.host)} dev eth0 onlink src {machine.second}")
    machine.route_here(machine.second)
    machine.lose_address()
    wait_listed(peer, "web", machine.second)
    machine.ip("address add 192.168.77.5/24 dev eth0")
    time.sleep(WATCH_SECONDS)
    assert len(agent.log_lines(MOVED)) == 1


def test_an_agent_leaves_a_useless_fallback_when_its_interface_gets_an_address_in_another_subnet(cluster, peer, machine):
    machine.add_vpn()
    agent = machine.start(seeds=[peer.host])
    cluster.healthy_after()
    machine.lose_address()
    agent.wait_log(MOVED + machine.second)
    lease = machine.host.replace("10.4.", "10.98.", 1)
    machine.route_here(lease)
    machine.ip(f"address add {lease}/32 dev eth0", f"route replace default via {gateway_of(machine.host)} dev eth0 onlink")
    wait_listed(peer, "web", lease)


@pytest.mark.parametrize("has_seeds", [True, False], ids=["with seed nodes", "as the seed node"])
def test_an_agent_moves_to_the_right_address_when_it_arrives_late(cluster, peer, machine, has_seeds):
    machine.add_vpn()
    machine.lose_address()
    agent = machine.start(seeds=[peer.host] if has_seeds else [])
    wait_listed(agent, "web", machine.second)
    machine.regain_address()
    if not has_seeds:
        peer.keep_joining(agent)
    cluster.healthy_after()


@pytest.mark.parametrize("is_alone", [False, True], ids=["reachable", "alone"])
def test_an_agent_does_not_move_because_a_vpn_takes_the_default_route(cluster, peer, machine, is_alone):
    agent = machine.start(seeds=[] if is_alone else [peer.host])
    if not is_alone:
        cluster.healthy_after()
    machine.add_vpn(reachable=True)
    machine.ip(f"route replace 10.4.0.0/16 via {gateway_of(machine.host)} dev eth0 onlink src {machine.second}",
               "route replace default dev vpn0")
    time.sleep(WATCH_SECONDS)
    assert not agent.log_lines(MOVED)


def test_a_restart_at_the_other_address_is_a_change_of_address_and_no_duplicate(cluster, peer, machine):
    """The agent answers at both addresses, and its packets still come from the old one."""
    machine.add_vpn(reachable=True)
    agent = machine.start(seeds=[peer.host])
    cluster.healthy_after()
    wait_until(lambda: any(entry["name"] == "web" for entry in entries(peer, "member-join")), "the join is recorded")
    agent.kill()
    machine.start("-advertise=10.99.0.0/16", seeds=[peer.host])
    wait_listed(peer, "web", machine.second)
    time.sleep(WATCH_SECONDS)
    assert not findings(peer)
    change = f"{machine.host}:7946 -> {machine.second}:7946"
    assert f"web changed its address: {change}\n" in peer.cli("history")
    assert [(entry["name"], entry["detail"]) for entry in entries(peer, "member-move")] == [("web", change)]
