"""Both languages in one cluster, under faults. Each scenario must end without a stale read or a doubled run."""

import signal

import pytest

from agents import OURS
from client_apps import DRIVERS, OTHER, restart
from faultcluster import HEALED_SECONDS, FaultCluster
from localcluster.namespaces import NamespacesImpossible
from network import FaultyNetwork

SETTINGS = {"profile": "local", "config": {"reconnect_interval": "2s"}}
# Only one language stands for each of the first two, so that every fault can hit a runner in both.
JOBS = ["python", "node", "shared"]
KEYS = [f"{language}/web-{number}" for language in DRIVERS for number in (1, 2, 3)]


@pytest.fixture(scope="module")
def network(private_network, built):
    try:
        return FaultyNetwork()
    except NamespacesImpossible as impossible:
        pytest.skip(f"no network of namespaces can be made here: {impossible}")


@pytest.fixture
def cluster(tmp_path, network, record_property):
    started = FaultCluster(tmp_path, network, record_property)
    yield started
    network.heal()
    started.dispose()
    network.clear()


class Scenario:
    """Three members, each with a worker in each language. Every worker writes a key of its own, and reads all keys."""

    def __init__(self, cluster, apps):
        self.cluster, self.apps = cluster, apps
        for number in 1, 2, 3:
            cluster.grow(OURS, f"web-{number}", join=cluster.agents[:1], **SETTINGS)
        for agent in cluster.agents:
            for language in DRIVERS:
                self.start_worker(language, agent)
        self.judge()

    def start_worker(self, language, agent):
        worker = self.apps.start(language, agent)
        worker.job(language, "run", alive=2)
        worker.job("shared", alive=2)

    def workers(self, *agents):
        return [app for app in self.apps.running() if app.agent.name in [agent.name for agent in agents]]

    def others(self, agent):
        return [other for other in self.cluster.running() if other.name != agent.name]

    def agent_of(self, app):
        return next(agent for agent in self.cluster.running() if agent.name == app.agent.name)

    def write(self):
        for app in self.apps.running():
            self.apps.write(f"{app.language}/{app.agent.name}", through=app)

    def judge(self):
        self.cluster.wait_all_alive(HEALED_SECONDS)
        for job in JOBS:
            self.apps.wait_runner(job)
        self.apps.warm(*KEYS)
        self.apps.wait_fresh()
        assert (self.apps.stale_reads(), self.apps.doubled_runs()) == ([], [])

    def carry_on_without(self, agent):
        """The agent's workers stop caching, the jobs move, and all workers keep writing."""
        self.write()
        for app in self.workers(agent):
            app.wait_status(active=False)
        for job in JOBS:
            self.apps.wait_runner(job, among=self.workers(*self.others(agent)))
        self.apps.stale_reads()  # refills the caches
        self.write()
        assert self.apps.stale_reads(self.workers(agent)) == []

    def killed_worker(self, runner):
        runner.kill()
        self.write()
        self.start_worker(runner.language, runner.agent)

    def killed_agent(self, runner):
        agent = self.agent_of(runner)
        agent.kill()
        self.carry_on_without(agent)
        restart(agent, *self.others(agent))

    def hung_agent(self, runner):
        agent = self.agent_of(runner)
        agent.process.send_signal(signal.SIGSTOP)
        try:
            self.carry_on_without(agent)
        finally:
            agent.process.send_signal(signal.SIGCONT)

    def partition(self, runner):
        agent = self.agent_of(runner)
        self.cluster.network.cut_both_ways([agent], self.others(agent))
        self.carry_on_without(agent)
        self.cluster.network.heal()

    def rolling_restart(self, runner):
        """Restarts every agent. The workers in the runner's language are replaced too, and the others stay."""
        for agent in self.cluster.running():
            self.write()
            worker = next(app for app in self.workers(agent) if app.language == runner.language)
            worker("close")
            worker.kill()
            agent.interrupt()
            self.write()
            self.start_worker(worker.language, restart(agent, *self.others(agent)))
            self.judge()

    def run(self, fault, job):
        getattr(self, fault)(self.apps.wait_runner(job))
        self.judge()


FAULTS = ["killed_worker", "killed_agent", "hung_agent", "partition", "rolling_restart"]


def test_killed_workers_and_a_killed_agent_cause_no_stale_read_and_no_doubled_run(cluster, apps):
    scenario = Scenario(cluster, apps)
    scenario.run("killed_worker", "python")
    scenario.run("killed_worker", "node")
    scenario.run("killed_agent", "shared")


@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS[1:])
def test_a_fault_at_the_runner_causes_no_stale_read_and_no_doubled_run(cluster, apps, fault, language):
    Scenario(cluster, apps).run(fault, language)


@pytest.mark.slow
def test_all_faults_in_a_row_cause_no_stale_read_and_no_doubled_run(cluster, apps):
    scenario = Scenario(cluster, apps)
    for fault in FAULTS:
        scenario.run(fault, "shared")


@pytest.mark.parametrize("joiner", ["sender", "reader"])
def test_an_idle_sender_repairs_what_its_crashed_agent_had_accepted(cluster, apps, language, joiner):
    for number in 1, 2:  # If the reader's agent noticed the crash, its own reset would hide the loss.
        cluster.grow(OURS, f"web-{number}", join=cluster.agents[:1], config={"suspicion_time": "1h"})
    agent, neighbor = cluster.agents
    sender, reader = apps.start(language, agent), apps.start(OTHER[language], neighbor)
    apps.warm("home")
    cluster.network.cut_both_ways([agent], [neighbor])
    apps.write("home", through=sender)
    assert sender("flush")
    agent.kill()
    assert apps.stale_reads([reader]) == [(reader.name, "home")]
    agent = restart(agent)
    sender.wait_note("reset", "restart")
    assert sender("flush")
    cluster.network.heal()
    if joiner == "sender":
        agent.keep_joining(neighbor)
    else:
        neighbor.keep_joining(agent)
    apps.wait_fresh()


def test_an_unreachable_peer_owns_its_keys_but_gets_no_traffic(apps, language, cluster):
    for number in 1, 2, 3:
        cluster.grow(OURS, f"web-{number}", join=cluster.agents[:1], config={"failover_time": "500ms", "suspicion_time": "1h"})
    app, keys = apps.start(language, cluster.agents[0]), [f"customer-{number}" for number in range(12)]
    owners = [app.agent.cli("members", "-first", f"-key={key}", "-format={{name}}").strip() for key in keys]
    assert len(set(owners)) == 3
    cluster.network.cut_both_ways(cluster.agents[:2], cluster.agents[2:])
    app.wait("peers", {}, until=lambda peers: peers["available"] == ["web-1", "web-2"])
    peers = app("peers", {}, keys)
    assert peers["all"][2]["unreachable"]
    assert peers["owners"] == owners
    assert peers["owns"] == [key for key, owner in zip(keys, owners) if owner == "web-1"]
