"""A cluster on the faulty network, and the health assertion that ends every fault test."""

import signal
import time

from agents import OURS, SERF, Agent, Cluster, wait_until

# Timeouts, not expected times. Agents usually converge in seconds, but a Serf agent that gossip missed needs two
# push/pulls or a reconnect (each 30 s apart), possibly on a busy machine.
HEALED_SECONDS = 150
KINDS = {"ours": [OURS] * 4, "serf": [SERF] * 4,
         "mixed": [OURS, SERF, OURS, SERF]}


class HostedAgent(Agent):
    """An agent on a machine of its own. Pass `host` to reuse an existing machine."""

    def __init__(self, cluster, program, name, *extra, host=None, **options):
        host = host or cluster.network.new_address()
        super().__init__(cluster, program, name, *extra, host=host, **options)
        self.launcher = cluster.network.launcher(host)
        self.stopped = False

    @property
    def rpc_address(self):
        return f"127.0.0.1:{self.rpc_port}"

    def stop(self):
        self.stopped = True
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.stopped = False
        self.process.send_signal(signal.SIGCONT)

    def logged_failures(self):
        return self.log_lines("EventMemberFailed: ")

    def dispose(self):
        if self.running and self.stopped:
            self.resume()  # so that it can handle the SIGTERM
        super().dispose()


class FaultCluster(Cluster):
    agent_type = HostedAgent

    def __init__(self, directory, network, note):
        super().__init__(directory)
        self.network, self.note = network, note
        self.gone = {}  # {name: the status that it must have in every table}

    def four(self, kind, **options):
        """Four agents that know each other; KINDS says of which programs."""
        for number, program in enumerate(KINDS[kind], 1):
            self.grow(program, f"{program.kind}-{number}", join=self.agents[:1], **options)
        return list(self.agents)

    def should_run(self):
        return [agent for agent in self.agents
                if agent.process and not agent.killed and agent.exit_status is None]

    def assert_no_process_died(self):
        dead = [f"{agent} ended with status {agent.process.returncode}"
                for agent in self.should_run() if not agent.running]
        assert not dead, dead

    def healthy_after(self, agents=None, gone=None, seconds=HEALED_SECONDS):
        """Waits until the cluster is healthy. Every agent that the test has not stopped (or each of `agents`) must run
        and respond. It must list all of them as alive at their addresses, those in `gone` with the given status, and no
        others. A long wait is shown with the test's result."""
        began = time.monotonic()
        agents = self.should_run() if agents is None else agents
        gone = self.gone if gone is None else gone
        wanted = {**{agent.name: f"alive {agent.address}" for agent in agents}, **gone}

        def agreed():
            self.assert_no_process_died()
            for agent in agents:
                seen = {name: entry["status"] if name in gone else
                        f"{entry['status']} {entry['addr']}"
                        for name, entry in agent.members().items()}
                if seen != wanted:
                    return False, f"{agent} has {seen}"
            return True
        wait_until(agreed, f"all agents list {wanted}", seconds)
        took = time.monotonic() - began
        if took > 1:
            self.note("all agree after seconds:", round(took, 1))

    def wait_failed(self, members, agents):
        """All of `agents` list these members as failed."""
        for member in members:
            self.wait_status(member.name, "failed", HEALED_SECONDS, agents)
