"""Agents for the benchmark, and who of them knows whom.

Agents and flags are those of the interop tests. Who knows whom is read from the logs: both programs
write a line the moment a member joins, leaves or fails in their view (`EventMemberJoin: NAME`), and
no coalescing delays it. So the reader can be one process that wakes up now and then, instead of a
client for every agent on the processors that are being measured."""

import base64
import contextlib
import os
import re
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests" / "support"))

import agents  # noqa: E402
import rpc  # noqa: E402
from processes import cpu_seconds  # noqa: E402

KEY = bytes(range(32))  # as in gossip_traffic.c
EVENT = re.compile(rb"serf: EventMember(Join|Leave|Failed|Reap): (\S+)")
JOIN = b"EventMemberJoin"
LOOK_SECONDS = 0.02      # between two looks at the logs
LOOK_SHARE = 10          # and at least so many times the CPU time of a look
READ_SIZE = 1 << 20
REJOIN_SECONDS = 3       # how long settle() leaves convergence to gossip


class Agent(agents.Agent):
    """An agent that ends with the benchmark's process namespace, and is started without a fork of
    the whole interpreter. It has a key, as every recommended installation does."""

    has_key = True

    def __init__(self, directory, program, name, *extra, **options):
        self.directory = Path(directory)
        super().__init__(self, program, name, *extra, log_level=None, **options)

    def new_path(self, stem, suffix):
        return self.directory / f"{stem}{suffix}"

    def arguments(self):
        return super().arguments() + [f"-encrypt={base64.b64encode(KEY).decode()}"] * self.has_key

    def spawn(self):
        with open(self.log_path, "ab" if self.process else "wb") as log:
            self.process = subprocess.Popen([self.program.path, *self.arguments()],
                                            stdin=subprocess.DEVNULL, stdout=log,
                                            stderr=subprocess.STDOUT, env=agents.environment())
        return self

    @property
    def cpu_seconds(self):
        return cpu_seconds(self.process.pid)

    def end(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()
        self.log_path.unlink(missing_ok=True)


class LogReader:
    """What the agents' logs say about the members, read bit by bit. Lines are only counted until
    somebody asks what they say: a thousand agents write a million of them while they start."""

    def __init__(self, watched):
        self.agents = watched
        self.files = [os.open(agent.log_path, os.O_RDONLY) for agent in watched]
        self.unread = [[b""] for _ in watched]
        self.joins = [0] * len(watched)
        self.states = [{} for _ in watched]  # name: the last event about it, in what was read

    def look(self):
        for index, file in enumerate(self.files):
            while data := os.read(file, READ_SIZE):
                begun = self.unread[index][-1][1 - len(JOIN):]  # perhaps a word
                self.joins[index] += (begun + data).count(JOIN)
                self.unread[index].append(data)

    def events(self, index):
        """The last event about each member that the agent logged, by name."""
        whole, newline, rest = b"".join(self.unread[index]).rpartition(b"\n")
        self.unread[index] = [rest]
        if newline:
            self.states[index].update((name, event) for event, name in EVENT.findall(whole))
        return self.states[index]

    def wait(self, condition, seconds):
        """Seconds from now until condition(self) holds; None when it does not in time."""
        start = time.monotonic()
        while True:
            before, spent = time.monotonic(), time.process_time()
            self.look()
            if condition(self):
                return before - start
            if time.monotonic() - start >= seconds:
                return None
            time.sleep(max(LOOK_SECONDS, LOOK_SHARE * (time.process_time() - spent)))

    def known(self, index):
        return sum(event == b"Join" for event in self.events(index).values())

    def event(self, index, member):
        """The last event that agent logged about the member, or None."""
        return self.events(index).get(member.name.encode())

    def all_know(self, count):
        return all(joins >= count for joins in self.joins) and all(
            self.known(index) == count for index in range(len(self.agents)))

    def close(self):
        for file in self.files:
            os.close(file)


@contextlib.contextmanager
def before_others():
    """What is started inside comes at once: the agents that are there already, and busy, don't take
    the time that this program needs. The new processes have the usual priority."""
    try:
        os.sched_setscheduler(0, os.SCHED_OTHER | os.SCHED_RESET_ON_FORK, os.sched_param(0))
        os.setpriority(os.PRIO_PROCESS, 0, -15)
    except PermissionError:
        pass  # only root has priority to give
    try:
        yield
    finally:
        os.setpriority(os.PRIO_PROCESS, 0, 0)


class Cluster:
    """Many agents of one program. The first is there before the others, which start at once and
    join it. They have loopback addresses, or those of a `subnet` such as 10.78.0."""

    def __init__(self, directory, program, count, profile="lan", config=None, subnet=None):
        self.program = program
        hosts = [subnet and f"{subnet}.{number + 1}" for number in range(count)]
        first = Agent(directory, program, "member-000", host=hosts[0], profile=profile, config=config)
        self.agents = [first] + [
            Agent(directory, program, f"member-{number:03}", f"-join={first.address}",
                  host=hosts[number], profile=profile, config=config) for number in range(1, count)]
        self.reader = None
        self.started = None
        self.restarts = 0

    def __enter__(self):
        self.agents[0].start()
        self.started = time.monotonic()
        with before_others():
            for agent in self.agents[1:]:
                agent.spawn()
        self.reader = LogReader(self.agents)
        return self

    def __exit__(self, *_):
        if self.reader:
            self.reader.close()
        for agent in self.agents:
            if agent.process is not None:
                agent.process.kill()
        for agent in self.agents:
            agent.end()

    def restart_failed_joins(self):
        """An agent exits if its join times out, as it can while hundreds share the processors. The
        cluster would then never be complete, so it is restarted, as a service manager would."""
        for agent in self.agents:
            if agent.process.poll() is not None:
                assert agent.process.returncode == 1, f"{agent} crashed:\n{agent.log()[-2000:]}"
                agent.spawn()
                self.restarts += 1

    def wait_agreement(self, seconds):
        """Seconds since the start until all know all, or None."""
        def agreed(reader):
            self.restart_failed_joins()
            return reader.all_know(len(self.agents))

        spent = time.monotonic() - self.started
        waited = self.reader.wait(agreed, max(0, seconds - spent))
        return None if waited is None else spent + waited

    def settle(self, seconds):
        """Waits for convergence where it is a precondition and not the measurement. Returns whether
        the cluster converged in time. An agent that missed a join is made to join again, because
        its next push/pull can be a minute away."""
        count, deadline = len(self.agents), time.monotonic() + seconds
        while self.reader.wait(lambda reader: reader.all_know(count), REJOIN_SECONDS) is None:
            if time.monotonic() > deadline:
                return False
            for index, agent in enumerate(self.agents[1:], 1):
                if self.reader.known(index) < count and agents.listening(agent.host, agent.rpc_port):
                    with rpc.RpcClient(agent) as client:
                        client.call("join", {"Existing": [self.agents[0].address], "Replay": False})
        return True

    def cpu_seconds(self):
        return sum(agent.cpu_seconds for agent in self.agents)
