"""A site is a private network of machines, each with an agent, and the actions that a situation performs on them.

A situation is a function that takes a site and calls its methods. compare.py runs it with cserf and with HashiCorp Serf
at the same time. The site records the true state of each machine (`Machine.happened`), observe.py records what each
machine sees, and measure.py compares the two. The actions also tell `Site.findings` which faults are real."""

import itertools
import signal
import subprocess
import threading
import time
from types import SimpleNamespace

from agents import LOGS_FLOW, OURS, wait_until
from faultcluster import FaultCluster, HostedAgent
from findings_checker import FindingsChecker, over_rpc
from findings_truth import CUT, LARGE_DROPPED, LOSSY, TCP_DROPPED, UDP_DROPPED
from localcluster import kernel
from localcluster.pods import gateway_of
from measure import AWAY, DOWN, GONE, LEFT, UP, is_right
from network import FaultyNetwork
from observe import Observer, now
from rpc import RpcClient

SEEDS = 3  # the maximum number of seed nodes per agent
# The rules of `Site.firewall`, and the fault that each one causes.
FIREWALL_RULES = {"accept": None, "drop": CUT, "reject with icmpx port-unreachable": CUT,
                  "meta l4proto udp drop": UDP_DROPPED, "meta l4proto tcp drop": TCP_DROPPED,
                  "meta l4proto udp meta length > 1000 drop": LARGE_DROPPED}


class SiteNetwork(FaultyNetwork):
    """Reports its faults to the checker `findings`."""

    def __init__(self, findings):
        self.findings, self._faults = findings, []
        super().__init__()
        self._nft("table ip traffic {",
                  "chain forward { type filter hook forward priority -10; counter; }", "}")

    def cut(self, sources, targets, what="cut"):
        names = [[machine.name for machine in group] for group in (sources, targets)]
        self._faults.append(self.findings.begin(CUT if what == "cut" else UDP_DROPPED, *names))
        super().cut(sources, targets, what)

    def storm(self, **strength):
        self._faults.append(self.findings.begin(LOSSY))
        return super().storm(**strength)

    def heal(self):
        super().heal()
        self.findings.end(*self._faults)

    def bytes_sent(self):
        """Returns the bytes sent between machines since the situation began."""
        listing = subprocess.run(["nft", "list", "chain", "ip", "traffic", "forward"], text=True, capture_output=True,
                                 check=True).stdout
        return int(listing.split(" bytes ")[1].split()[0])

    def set_aside(self, match):
        """Leaves the packets that an nftables expression matches out of `bytes_sent`, and counts them separately."""
        self._nft("add counter ip traffic aside", f"insert rule ip traffic forward {match} counter name aside accept")

    def packets_set_aside(self):
        listing = subprocess.run(["nft", "list", "counter", "ip", "traffic", "aside"], text=True, capture_output=True,
                                 check=True).stdout
        return int(listing.split("packets ")[1].split()[0])

    def client(self, address):
        """An RPC client of the agent at that address."""
        kernel.enter(self._pods[address], kernel.CLONE_NEWNET)  # this thread only
        try:
            return RpcClient(SimpleNamespace(host="127.0.0.1", rpc_port=7373))
        finally:
            kernel.enter(self._router, kernel.CLONE_NEWNET)

    def change_address(self, old):
        """Gives the machine a new address, as after a DHCP lease expires, and returns it."""
        network, number = old.rsplit(".", 1)
        new = f"{network}.{253 - int(number)}"
        host = self.hosts[new] = self.hosts.pop(old)
        self._pods[new] = self._pods.pop(old)
        host.name = host.address = new
        subprocess.run([*self.launcher(new), "ip", "-batch", "-"], check=True, text=True,
                       input=f"addr add {new}/32 dev eth0\naddr del {old}/32 dev eth0\n")
        self._ip([f"route add {new}/32 dev pod{host.index}", f"route del {old}/32 dev pod{host.index}"])
        return new

    def translate(self, outer, inner):
        """Replaces a machine's address with `inner`, and translates between the two for all other machines."""
        wire = f"pod{self.hosts[outer].index}"
        subprocess.run([*self.launcher(outer), "ip", "-batch", "-"], check=True, text=True,
                       input=f"addr add {inner}/32 dev eth0\naddr del {outer}/32 dev eth0\n")
        self._ip([f"route add {inner}/32 dev {wire}"])
        self._nft("table ip translation {",
                  "chain prerouting { type nat hook prerouting priority -100;",
                  f"iifname != {wire} ip daddr {outer} dnat to {inner}; }}",
                  f"chain postrouting {{ type nat hook postrouting priority 100; ip saddr {inner} snat to {outer}; }}", "}")


class PlainAgent(HostedAgent):
    """An agent that picks its own address, as in most deployments."""

    def arguments(self):
        return [word for word in super().arguments() if not word.startswith("-bind=")]


class Machine:
    """`host` is the machine's address. `is_clone` means that peers should not list it."""

    def __init__(self, site, name, cluster="home", address=None, is_clone=False):
        self.name, self.cluster, self.is_clone = name, cluster, is_clone
        self.host = address or site.network.new_address()
        self.snapshots = site.snapshots
        self.directory = site.agents.new_path(name, "")
        self.directory.mkdir()
        self.observer = Observer(self.directory, lambda: site.network.client(self.host))
        self.agent, self.flags = None, []
        self.firewall_faults, self.without_address = [], None
        self.happened = []  # (time, state of measure.py, address)

    @property
    def state(self):
        return self.happened[-1][1] if self.happened else None

    def becomes(self, state):
        self.happened.append((now(), state, self.host))


class Site:
    """Machines are called m1, m2 and so on. Agents run `program`; the initial ones run `before`.

    Each action returns when it is complete. Throughout, the machine `deployer` sends one user event per second."""

    def __init__(self, directory, program, before=None, snapshots=False, deployer="m1", flags=()):
        self.program, self.before = program, before or program
        self.snapshots, self.deployer, self.flags = snapshots, deployer, list(flags)
        self.findings = FindingsChecker()
        self.network = SiteNetwork(self.findings)
        self.agents = FaultCluster(directory, self.network, lambda *_: None)
        self.agents.agent_type = PlainAgent
        self.machines = {}  # by name; a copy of m3 is m3'
        self.former = []  # machines that were replaced
        self.deploys = []  # (time, event, cluster)
        self.last_change = self.end = None
        self.begun, self.bytes_before = now(), 0
        self._serial, self._deploying = itertools.count(1), threading.Event()
        self._sending = threading.Lock()
        threading.Thread(target=self._deploy, daemon=True).start()

    # --- agents ---

    def add(self, *names, **about):
        """Adds machines without starting agents."""
        for name in names:
            self.machines[name] = Machine(self, name, **about)

    def start(self, *names, program=None, flags=(), wait=True, state=UP):
        """Starts agents at the same time, on new machines where there are none of that name."""
        self.add(*[name for name in names if name not in self.machines])
        for name in names:
            machine = self.machines[name]
            machine.flags = list(flags) or machine.flags
            words = [f"-event-handler={machine.observer.handler}", *self.flags, *machine.flags]
            words += [f"-retry-join={seed.host}" for seed in self._seeds(machine)]
            if machine.snapshots:
                words.append(f"-snapshot={machine.directory / 'snapshot'}")
            machine.agent = self.agents.prepare(program or self.program, machine.name, *words, host=machine.host)
            machine.agent.spawn()
            self._watch_findings(machine)
            machine.becomes(state)
        for name in names if wait else ():
            agent = self.machines[name].agent
            wait_until(lambda: LOGS_FLOW in agent.log() or not agent.running, f"{agent} has started")

    def _watch_findings(self, machine):
        source = over_rpc(lambda: self.network.client(machine.host)) if machine.agent.program == OURS else None
        self.findings.watch(machine.agent, source, cluster=machine.cluster)

    def _seeds(self, machine):
        known = [other for other in self.machines.values()
                 if other.cluster == machine.cluster and other.happened and not other.is_clone]
        return [other for other in known[:SEEDS + 1] if other is not machine][:SEEDS]

    def grow(self, count):
        """Adds machines one at a time, waiting until all agents list each. They run the program `before`."""
        for _ in range(count):
            self.start(f"m{len(self.machines) + 1}", program=self.before)
            self.wait_until_right()

    def wait_until_right(self):
        wait_until(lambda: is_right(self), "all agents list each other")

    def stop(self, *names, by=signal.SIGTERM):
        """Stops these agents at the same time. SIGINT causes a graceful leave."""
        for name in names:
            machine = self.machines[name]
            machine.becomes(LEFT if by == signal.SIGINT else DOWN)
            machine.agent.killed, machine.agent.left = by == signal.SIGKILL, by == signal.SIGINT
            machine.agent.process.send_signal(by)
        for name in names:
            self.machines[name].agent.wait_exit()

    def restart(self, *names, by=signal.SIGTERM, after=0, **options):
        """Restarts agents, the given number of seconds after they have exited."""
        self.stop(*names, by=by)
        self.wait(after)
        self.start(*names, **options)

    def suspend(self, *names):
        for name in names:
            self.machines[name].becomes(AWAY)
            self.machines[name].agent.stop()

    def resume(self, *names):
        for name in names:
            self.machines[name].agent.resume()
            self.machines[name].becomes(UP)

    def command(self, name, *words):
        """`serf WORDS` on that machine."""
        self.machines[name].agent.cli(*words)

    def wait(self, seconds):
        time.sleep(seconds)

    # --- machines and their network ---

    def destroy(self, name):
        """The machine is gone with its address. A later `start` makes a new one of that name."""
        machine = self.machines.pop(name)
        self.former.append(machine)
        if machine.state != LEFT:
            machine.becomes(DOWN)
        self.network.remove_host(machine.host)
        machine.agent.kill()

    def hand_over(self, name, new_name, cluster):
        """Gives the machine, whose agent has exited, to another cluster. It keeps its address."""
        machine = self.machines.pop(name)
        self.former.append(machine)
        machine.observer.close()
        self.add(new_name, cluster=cluster, address=machine.host)

    def clone(self, name):
        """Starts a copy of the machine at another address. Its agent has the same name."""
        copy = self.machines[f"{name}'"] = Machine(self, name, is_clone=True)
        copy.flags = self.machines[name].flags
        self.start(f"{name}'", wait=False)

    def change_address(self, name):
        """The machine gets another address, and its agent runs on."""
        machine = self.machines[name]
        unreachable = self.findings.begin(CUT, [name])
        machine.host = self.network.change_address(machine.host)
        self.findings.end(unreachable)
        machine.becomes(UP)

    def take_address(self, name):
        """The machine has no address until `give_address`."""
        self.machines[name].without_address = self.findings.begin(CUT, [name])
        self.run(name, "ip", "addr", "del", f"{self.machines[name].host}/32", "dev", "eth0")

    def give_address(self, name):
        address = self.machines[name].host
        self.run(name, "ip", "-batch", "-", text=f"addr add {address}/32 dev eth0\n"
                                                 f"route replace default via {gateway_of(address)} dev eth0 onlink\n")
        self.findings.end(self.machines[name].without_address)

    def add_vpn(self, name):
        """Gives the machine a second private address, which no other machine can reach."""
        self.run(name, "ip", "-batch", "-", text="link add vpn0 type veth peer name vpn0-end\nlink set vpn0-end up\n"
                                                 "addr add 100.100.7.3/32 dev vpn0\nlink set vpn0 up\n")

    def put_behind_nat(self, name):
        """The machine's address moves to the router, and the machine gets one that only the router knows."""
        self.network.translate(self.machines[name].host, "192.168.1.2")

    def run(self, name, *words, text=None):
        """A command on that machine."""
        launcher = self.network.launcher(self.machines[name].host)
        return subprocess.run([*launcher, *words], input=text, text=True, check=True, capture_output=True).stdout

    def firewall(self, name, rule):
        """Applies one of FIREWALL_RULES to the machine's incoming packets. Peers should still list it as alive."""
        machine, fault = self.machines[name], FIREWALL_RULES[rule]
        replaced, machine.firewall_faults = machine.firewall_faults, [self.findings.begin(fault, [name])] if fault else []
        self.run(name, "nft", "-f", "-", text=f"""
table inet wall
delete table inet wall
table inet wall {{
    chain input {{
        type filter hook input priority 0
        iifname != "lo" {rule}
    }}
}}
""")
        self.findings.end(*replaced)

    def cut_off(self, *names):
        """Partitions these machines from the rest, until `reconnect`."""
        inside = [self.machines[name] for name in names]
        outside = [machine for machine in self.machines.values() if machine not in inside]
        for machine in inside:
            machine.becomes(AWAY)
        self.network.cut_both_ways(inside, outside)

    def reconnect(self):
        self.network.heal()
        for machine in self.machines.values():
            if machine.state == AWAY:
                machine.becomes(UP)

    # --- events, and the end ---

    def deploy(self, name):
        """One user event from that machine, as `serf event` sends it."""
        machine, event, sent = self.machines[name], f"deploy-{next(self._serial)}", now()
        with self.network.client(machine.host) as client:
            client.call("event", {"Name": event, "Payload": b"", "Coalesce": True})
        self.deploys.append((sent, event, machine.cluster))

    def _deploy(self):
        while self.end is None:
            time.sleep(1)
            with self._sending:
                if self._deploying.is_set():
                    try:
                        self.deploy(self.deployer)
                    except (KeyError, OSError, EOFError):
                        pass  # no agent can send one now

    def begin(self):
        """Starts measuring, once the initial machines are up."""
        self.begun, self.bytes_before = now(), self.network.bytes_sent()
        self._deploying.set()

    def is_over(self):
        """Ends the situation. Agents that are not running now should be listed as failed."""
        self.last_change = now()
        for machine in self.everyone():
            if machine.state == DOWN:
                machine.happened[-1] = (machine.happened[-1][0], GONE, machine.host)

    def stop_events(self):
        """Waits for an event that is being sent, which would otherwise get no time to arrive and count as lost."""
        with self._sending:
            self._deploying.clear()

    def finish(self):
        self.end = now()
        for machine in self.everyone():
            machine.observer.close()

    def everyone(self):
        return [*self.former, *self.machines.values()]

    def close(self):
        self.end = self.end or now()
        self.findings.close()
        self.agents.dispose()
