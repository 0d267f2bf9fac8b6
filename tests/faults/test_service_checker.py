"""Checks jobs, owners, DNS and watch streams of real agents under random faults.

- A job that requires a majority never runs twice, even if it is slow to stop and all agents and watches restart in a
  random order. The other jobs do only around such restarts, network faults and pauses.
- During a partition, every job runs on a member that reaches a majority.
- After each fault, all members agree with the truth on the owners, on DNS and in their watch streams, and each job
  runs exactly on the best candidate.

CHECKER_SEEDS="3 4 5" and CHECKER_SECONDS=300 choose other runs. A seed fixes the faults, but not their timing."""

import contextlib
import hashlib
import http.client
import os
import random
import signal
import threading
import time

import pytest

import dns_client
from agents import OURS, Agent, wait_until
from faultcluster import HEALED_SECONDS, HostedAgent
from http_api import Api
from jobs import Job, Watches
from partitions import SHAPES
from restarts import restart_agent, restart_in_order, restart_watch

SEEDS = [int(seed) for seed in os.environ.get("CHECKER_SEEDS", "1 2").split()]
FAULT_SECONDS = int(os.environ.get("CHECKER_SECONDS", "180"))
MEMBERS = 5
JOBS = {"any": [], "quorum": ["-alive=3"], "slow": ["-alive=3", "-stop-timeout=15s"], "web": ["-service=web"]}
STOP_SECONDS = {"slow": 12}
KEYS = ("k1", "k2", "k3")
NETWORK_FAULTS = (*SHAPES, "random-links", "blip")
PROCESS_FAULTS = ("kill", "terminate", "interrupt", "reboot", "rolling", "pause", "watch-term", "watch-kill",
                  "worker-kill", "health", "maintenance", "restart-all")


class ReachableAgent(HostedAgent):
    """Serves its HTTP API to the router, whose own traffic no fault affects."""

    rpc_address = Agent.rpc_address


class Member:
    """A machine across the restarts of its agent. It has the service "web", and is a candidate for every job."""

    def __init__(self, experiment, name, host, seeds):
        cluster = experiment.cluster
        self.experiment, self.name, self.host, self.seeds = experiment, name, host, seeds
        self.snapshot, self.outage = cluster.new_path(name, ".snapshot"), cluster.new_path(name, ".down")
        self.agent, self.watches, self.drained, self.streamed = None, {}, False, {}

    @property
    def healthy(self):
        return not self.drained and not self.outage.exists()

    def start(self):
        self.start_agent()
        self.start_watches()

    def start_agent(self):
        check = {"command": f"test ! -e {self.outage}", "interval": "1s", "timeout": "10s"}
        self.agent = self.experiment.cluster.agent(
            OURS, self.name, host=self.host, log_level="info",
            config={"snapshot_path": str(self.snapshot), "retry_join": self.seeds, "dns_addr": self.host,
                    "services": {"web": {"port": 80, "check": check}}})

    def start_watch(self, key):
        flags = self.experiment.jobs[key].flags(self.agent, f"sleep {STOP_SECONDS.get(key, 1)}")
        self.watches[key] = self.experiment.watch(self.agent, *JOBS[key], *flags)

    def start_watches(self):
        for key in JOBS:
            if key not in self.watches:
                self.start_watch(key)

    def stop_watch(self, key, how):
        watch = self.watches.pop(key)
        if how == "worker-kill":
            os.kill(watch.worker(), signal.SIGKILL)
        else:
            watch.process.send_signal(signal.SIGKILL if how == "watch-kill" else signal.SIGTERM)
        watch.process.wait(60)

    def replay(self, record):
        if record["event"] == "members":
            self.streamed = {member["name"]: member["ip"] for member in record["members"]}
        elif record["event"] == "member-up":
            self.streamed = {**self.streamed, record["member"]["name"]: record["member"]["ip"]}
        elif record["event"] == "member-down":
            self.streamed = {name: ip for name, ip in self.streamed.items() if name != record["name"]}

    def follow_stream(self):
        """Keeps `streamed` up to date as an application would, across reconnects."""
        last_id = None
        while not self.experiment.finished.wait(0.3):
            with contextlib.suppress(OSError, AssertionError, http.client.HTTPException):
                with contextlib.closing(Api(self.agent).watch("?service=web", last_id)) as watcher:
                    while True:
                        self.replay(watcher.next())
                        last_id = watcher.last_id


def owner(key, members):
    return max(members, key=lambda member: hashlib.sha256(f"{key}\n{member.name}".encode()).digest())


class Experiment:
    def __init__(self, cluster, watch, seed):
        self.cluster, self.watch, self.random = cluster, watch, random.Random(seed)
        self.jobs = {key: Job(cluster.directory, key) for key in JOBS}
        self.faults, self.finished = [], threading.Event()
        self.excused = dict.fromkeys(JOBS, 0)  # overlaps that the faults so far allow
        cluster.agent_type = ReachableAgent
        hosts = [cluster.network.new_address() for _ in range(MEMBERS)]
        self.members = [Member(self, f"m{number}", host, hosts[:3]) for number, host in enumerate(hosts, 1)]

    # --- the truth ---

    def runner(self, key):
        return owner(key, [member for member in self.members if (member.healthy if key == "web" else not member.drained)])

    def errors_of(self, member):
        healthy = [each for each in self.members if each.healthy]
        api = Api(member.agent)
        with contextlib.closing(api.connection):
            for key in KEYS:
                answer = api.ok("GET", f"/v1/owner/{key}?service=web")
                if (answer["member_list"], (answer["owner"] or {}).get("name")) != ("usable", owner(key, healthy).name):
                    yield f"{member.name} answers {answer}"
        if sorted(addresses := dns_client.ask(member.host, "web.service.serf").texts) != sorted(
                each.host for each in healthy):
            yield f"the DNS server of {member.name} answers {addresses}"
        if member.streamed != {each.name: each.host for each in healthy}:
            yield f"the watch stream of {member.name} shows {member.streamed}"

    def errors(self):
        self.cluster.assert_no_process_died()
        assert all(watch.process.poll() is None for member in self.members for watch in member.watches.values())
        for key, job in self.jobs.items():
            if (runners := job.runners()) != [self.runner(key).name]:
                yield f"the job {key} runs on {runners}"
        for member in self.members:
            yield from self.errors_of(member)

    def settle(self, may_overlap):
        wait_until(lambda: (not (error := next(self.errors(), None)), error),
                   f"everything is true again after {self.faults}", HEALED_SECONDS)
        for key, job in self.jobs.items():
            if may_overlap and "-alive=3" not in JOBS[key]:
                self.excused[key] = len(job.overlaps())
            assert len(job.overlaps()) == self.excused[key], f"the job {key} ran twice after {self.faults}"

    # --- faults ---

    def restart(self, member, how, seconds):
        if how == "reboot":
            for key in JOBS:
                member.stop_watch(key, "watch-term")
        getattr(member.agent, "interrupt" if how == "reboot" else how)()
        time.sleep(seconds)
        member.start()

    def restart_all(self):
        """Restarts every agent, and every watch of the slow job, in a random order."""
        stops = (signal.SIGINT, signal.SIGTERM, signal.SIGKILL)
        restarts = [restart for member in self.members for restart in (
            restart_agent(member, self.random.choice(stops)), restart_watch(member, "slow", self.random.choice(stops)))]
        self.random.shuffle(restarts)
        restart_in_order(restarts, self.random.choice((0, 0.3, 1)))

    def toggle(self, member, fault):
        """At most one member is in each of the two states, so every job always has a candidate."""
        if fault == "health":
            member = next((each for each in self.members if each.outage.exists()), member)
            (member.outage.unlink if member.outage.exists() else member.outage.touch)()
        else:
            member = next((each for each in self.members if each.drained), member)
            member.drained = not member.drained
            member.agent.run("maint", "-enable" if member.drained else "-disable")  # it may not be gossiped yet

    def disturb_process(self, fault, key):
        member, seconds = self.runner(key), self.random.choice((0, 1, 3, 12))
        if fault in ("health", "maintenance"):
            self.toggle(member, fault)
        elif fault == "pause":
            member.agent.stop()
            time.sleep(seconds + 2)
            member.agent.resume()
        elif fault == "restart-all":
            self.restart_all()
        elif fault == "rolling":
            for each in self.members:
                self.restart(each, "terminate", 0)
                time.sleep(min(seconds, 3))
        elif fault in ("watch-term", "watch-kill", "worker-kill"):
            member.stop_watch(key, fault)
            time.sleep(seconds)
            member.start_watches()
        else:
            self.restart(member, fault, seconds)

    def break_network(self, fault):
        """Returns the agents that reach a majority, or None if that is not known."""
        victim = self.runner("quorum").agent
        others = [member.agent for member in self.members if member.agent is not victim]
        self.random.shuffle(others)
        if fault != "random-links":
            return SHAPES["isolation" if fault == "blip" else fault](self.cluster.network, victim, others)
        links = [(source, target) for source in [victim, *others] for target in [victim, *others] if source is not target]
        for source, target in self.random.sample(links, len(links) // 2):
            self.cluster.network.cut([source], [target])
        return None

    def wait_for_runners(self, majority):
        """A job without -alive may instead stay on a member that the majority still lists as alive."""
        self.jobs["quorum"].wait_runner(majority, HEALED_SECONDS)
        wait_until(lambda: all(job.runners() for job in self.jobs.values()),
                   f"every job runs during {self.faults}", HEALED_SECONDS)

    def disturb_network(self, fault):
        """In half of the cases, the runner's side also gets a fault of a process, such as a graceful handover."""
        process_fault = self.random.choice(PROCESS_FAULTS) if self.random.random() < 0.5 else None
        majority = self.break_network(fault)
        if process_fault:
            self.faults.append(f"with {process_fault}")
            time.sleep(self.random.uniform(0, 8))
            self.disturb_process(process_fault, "quorum")
        if majority and fault != "blip" and not process_fault:
            self.wait_for_runners(majority)
        time.sleep(self.random.uniform(1, 6 if fault == "blip" else 20))
        self.cluster.network.heal()

    def run(self):
        for member in self.members:
            member.start()
            threading.Thread(target=member.follow_stream, daemon=True).start()
        self.settle(may_overlap=True)  # the seed nodes may at first form separate clusters
        end, deck = time.monotonic() + FAULT_SECONDS, ["restart-all"]  # which a short run must not miss
        while time.monotonic() < end:
            deck = deck or self.random.sample(NETWORK_FAULTS + PROCESS_FAULTS, len(NETWORK_FAULTS + PROCESS_FAULTS))
            self.faults.append(fault := deck.pop())
            if fault in NETWORK_FAULTS:
                self.disturb_network(fault)
            else:
                self.disturb_process(fault, self.random.choice(list(JOBS)))
            self.settle(may_overlap=fault in (*NETWORK_FAULTS, "pause", "restart-all"))


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_jobs_owners_dns_and_watch_streams_stay_right_under_random_faults(cluster, seed):
    with Watches() as watch:
        experiment = Experiment(cluster, watch, seed)
        try:
            experiment.run()
        finally:
            experiment.finished.set()
            cluster.network.heal()
    cluster.note("faults:", ", ".join(experiment.faults))
