"""The agents beside the manual's Flask application go from 0.13.0 to this release and back, one at a time and under requests.

Its workers can stand for the job only beside a new agent. Beside an old one, 0.13.0's `serf run` stands for the same job,
so the candidates are on both releases throughout."""

import itertools
import sys
from hashlib import sha256

import pytest

from agents import OURS, environment, next_host, timeout_after
from deployment import GUNICORN, replaced
from manual import code_block
from previous import previous_release
from steady_requests import SteadyRequests
from task_ledger import replica_of

pytestmark = [pytest.mark.slow, pytest.mark.unsanitized]

# In the order of their rank for the job, so the first has to take it from candidates on the other release, in both directions.
NAMES = sorted(("web-1", "web-2", "web-3"), key=lambda name: sha256(f"consumer\n{name}".encode()).digest(), reverse=True)


class Members:
    def __init__(self, deployment, alive):
        self.deployment, self.alive = deployment, alive
        self.hosts = {name: next_host() for name in NAMES}
        self.agents, self.serf_runs = {}, {}

    def start(self, name, program):
        directory = self.deployment.directory
        config = {"retry_join": list(self.hosts.values()), "snapshot_path": str(directory / f"{name}.snapshot")}
        agent = self.agents[name] = self.deployment.cluster.grow(program, name, host=self.hosts[name], config=config)
        if program is not OURS:
            flags = [f"-alive={self.alive}"] if self.alive else []
            self.serf_runs[name] = agent.background("run", *flags, "consumer", "--", sys.executable, directory / "consumer.py",
                                                    program=program, env=environment(SHOP=str(directory), REPLICA=name))

    def replace(self, name, program):
        """`serf run` outlives its agent for a moment, as it does when a package is upgraded."""
        assert self.agents[name].interrupt() == 0
        if name in self.serf_runs:
            self.serf_runs.pop(name).stop()
        self.start(name, program)


@pytest.mark.parametrize("alive", [None, 2], ids=["default", "majority"])
def test_no_request_fails_and_the_job_never_overlaps_through_an_upgrade_and_a_rollback(cluster, deployment, alive):
    old, members, ledger = previous_release("de4d365"), Members(deployment, alive), deployment.ledger
    application = code_block("client-libraries.md", "# gunicorn")
    deployment.write("app.py", replaced(application, ", consume)", f", consume, alive={alive})"))
    deployment.write("home", "first")
    for name in NAMES:
        members.start(name, old)
    replicas = [deployment.start_beside(members.agents[name], GUNICORN) for name in NAMES]
    workers = set().union(*(replica.wait_cached("first") for replica in replicas))

    def wait_runner():
        runner = ledger.wait_runner(other_than=NAMES[1:], tasks=10, seconds=timeout_after(15))
        assert replica_of(runner) == NAMES[0]
        return runner
    assert wait_runner() not in workers

    with SteadyRequests(lambda number: replicas[number % len(replicas)].request("GET", "/pages/home"), 20) as requests:
        for program, (name, replica) in itertools.product((OURS, old), zip(NAMES, replicas)):
            members.replace(name, program)
            assert (wait_runner() in workers) == (program is OURS)
            text = f"{name} runs {program.kind}"
            replica.request("PUT", "/pages/home", text)
            assert set().union(*(each.wait_cached(text) for each in replicas)) == workers
    assert not requests.errors()
    ledger.assert_no_overlap()
    assert not cluster.failures_logged()
