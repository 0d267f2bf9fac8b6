"""A job that is slow to stop never runs twice, in whatever order agents and watches restart.

These are the orders of routine operations. tests/faults/test_service_checker.py adds random ones."""

import itertools
import time
from signal import SIGCONT, SIGINT, SIGKILL, SIGSTOP, SIGTERM

import pytest

from agents import OURS, TIMEOUT_S, next_host, wait_until
from jobs import Job, Watches
from restarts import one_after_another, restart_agent, restart_in_order, restart_watch

KEY = "backup"
MAJORITY = "-alive=2"
# Takes long enough for all other processes to restart, unless the test is over.
DRAIN = "touch draining; for _ in $(seq 24); do [ -e over ] || sleep 0.5; done"


class Machine:
    def __init__(self, cluster, name, host, seeds, job, watch, flags):
        self.cluster, self.name, self.host, self.job, self.watch, self.flags = cluster, name, host, job, watch, flags
        self.config = {"retry_join": seeds, "snapshot_path": str(cluster.new_path(name, ".snapshot"))}
        self.watches = {}
        self.start_agent()

    def start_agent(self):
        self.agent = self.cluster.agent(OURS, self.name, host=self.host, config=self.config, log_level="info")

    def start_watch(self, key):
        self.watches[key] = self.watch(self.agent, "-stop-timeout=20s", *self.flags, *self.job.flags(self.agent, DRAIN))


@pytest.fixture
def job(tmp_path):
    return Job(tmp_path, KEY)


@pytest.fixture
def start(cluster, job):
    """Starts three machines, and returns them once the first one runs the job."""
    def start_with(*flags):
        hosts = [next_host() for _ in range(3)]
        machines = [Machine(cluster, name, host, hosts, job, watch, flags)
                    for name, host in zip(("db-2", "db-1", "db-3"), hosts)]  # in the order of their rank
        cluster.wait_all_alive()
        machines[0].start_watch(KEY)
        wait_until(lambda: all(f"job:{KEY}" in each.agent.members()["db-2"]["tags"] for each in machines),
                   "all members know the best candidate")
        for machine in machines[1:]:
            machine.start_watch(KEY)
        job.wait_runner([machines[0].agent])
        for machine in machines[1:]:
            machine.watches[KEY].wait("not-first")
        return machines

    with Watches() as watch:
        yield start_with
        (job.directory / "over").touch()


def assert_job_returns_without_overlap(job, machines, old_watch):
    wait_until(lambda: "not-first" in old_watch.lines()[old_watch.lines().index("first"):], "the job has stopped")
    (job.directory / "over").touch()
    job.wait_runner([machines[0].agent])
    assert job.overlaps() == []


# What happens on each machine, as restarts that begin together.
PROCEDURES = {
    "agent-then-watch": lambda agent, watch: [one_after_another(agent, watch)],
    "watch-then-agent": lambda agent, watch: [one_after_another(watch, agent)],
    "both-at-once": lambda agent, watch: [watch, agent],
    "only-agents": lambda agent, watch: [agent],
}
# The order of the machines, of which 0 is the runner, and the seconds between them.
ORDERS = {"together": ((0, 1, 2), 0), "runner-first": ((0, 1, 2), 1), "runner-second": ((1, 0, 2), 1),
          "runner-last": ((1, 2, 0), 1)}
# For the agent and the watch. After a SIGKILL, the watch's worker process still stops the job.
SIGNALS = {"graceful": (SIGINT, SIGTERM), "killed": (SIGKILL, SIGKILL)}
QUICK = ("agent-then-watch", "together", "graceful")


def restart_all(machines, procedure, order, signals):
    (positions, pause), (for_agent, for_watch) = ORDERS[order], SIGNALS[signals]
    restarts = [PROCEDURES[procedure](restart_agent(machines[each], for_agent),
                                      restart_watch(machines[each], KEY, for_watch)) for each in positions]
    restart_in_order(itertools.chain(*restarts), pause / len(restarts[0]))


@pytest.mark.parametrize("procedure, order, signals", [
    case if case == QUICK else pytest.param(*case, marks=pytest.mark.slow)
    for case in itertools.product(PROCEDURES, ORDERS, SIGNALS)])
def test_a_majority_job_never_runs_twice_whatever_restarts(start, job, procedure, order, signals):
    machines = start(MAJORITY)
    old_watch = machines[0].watches[KEY]
    restart_all(machines, procedure, order, signals)
    assert_job_returns_without_overlap(job, machines, old_watch)


def test_a_watch_that_restarts_before_its_agent_is_started_again(cluster, job):
    """Guards restart_watch, without which such a machine would silently stop being a candidate in the tests above."""
    with Watches() as watch:
        machine = Machine(cluster, "db-1", next_host(), [], job, watch, [])
        (job.directory / "over").touch()
        machine.start_watch(KEY)
        old_watch = machine.watches[KEY]

        def start_agent_after_an_error():
            while machine.watches[KEY] is old_watch or not machine.watches[KEY].lines():
                yield
            machine.start_agent()

        job.wait_runner([machine.agent])
        machine.agent.kill()
        restart_in_order([start_agent_after_an_error(), restart_watch(machine, KEY, SIGTERM)], 0)
        assert machine.watches[KEY].lines()[0] in ("first", "not-first")


@pytest.mark.slow
def test_a_majority_job_never_runs_twice_if_its_tag_cannot_be_restored(start, job):
    machines = start(MAJORITY)
    old_watch, runner = machines[0].watches[KEY], machines[0]
    runner.config["services"] = {f"{number:062}": 80 for number in range(102)}  # These leave 14 of the 8,192 bytes.
    restart_in_order([one_after_another(restart_agent(machine, SIGKILL), restart_watch(machine, KEY, SIGTERM))
                      for machine in machines], 0)
    assert old_watch.process.wait(TIMEOUT_S) == 0
    job.wait_runner([machine.agent for machine in machines[1:]])
    assert job.overlaps() == []


def test_a_job_that_is_still_stopping_is_claimed_again_on_a_restarted_agent(cluster, job):
    machine = Machine(cluster, "db-1", next_host(), [], job, None, [])
    with Watches() as watch:
        leader = watch(machine.agent, "-delay=0", "-stop-timeout=1h",
                       *job.flags(machine.agent, "until [ -e over ]; do sleep 0.1; done"))
        try:
            job.wait_runner([machine.agent])
            for _ in range(2):
                restart_in_order([restart_agent(machine, SIGKILL)], 0)
                wait_until(lambda: machine.agent.members()["db-1"]["tags"] == {f"job:{KEY}": "running:3600"},
                           "the claim is back")
            assert leader.lines()[-1] == "first"
        finally:
            (job.directory / "over").touch()
        leader.wait("first", "not-first", "first")


@pytest.mark.slow
def test_a_majority_job_is_not_interrupted_by_short_stalls_of_the_only_other_voter(start, job):
    runner, voter, absent = start(MAJORITY)
    absent.agent.leave()
    for _ in range(4):
        voter.agent.process.send_signal(SIGSTOP)
        time.sleep(2.5)  # long enough for the runner's agent to suspect it, and half as long as the lease
        voter.agent.process.send_signal(SIGCONT)
        time.sleep(4)
    assert job.runners() == [runner.name] and not (job.directory / "draining").exists()
