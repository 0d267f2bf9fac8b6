"""Jobs without options never overlap while the agents and the clients go from the last release to this one and back.

Each member has a Python worker, a Node.js worker and a `serf run`, which belongs to the same release as the workers."""

import subprocess
import sys

import pytest

from agents import OURS, REPOSITORY, BackgroundCommand, environment, next_host, timeout_after, wait_until
from node_packages import require_node
from previous import COMMIT, previous_release

pytestmark = [pytest.mark.slow, pytest.mark.unsanitized]  # The last release has to be built.

# Each job takes three seconds to stop, which is longer than the delay of its successor.
PYTHON = """
import os, signal, sys, threading, time
sys.path.insert(0, sys.argv[1] + "/python")
import cserf

def note(job, word):
    with open(job, "a") as ledger:
        ledger.write(f"{word} {os.environ['MEMBER']}\\n")

def work(job, stopping):
    note(job, "begin")
    stopping.wait()
    time.sleep(3)
    note(job, "end")

exiting = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: exiting.set())
with cserf.connect() as cluster:
    for job in "python", "python-1":
        cluster.job(job, lambda stopping, job=job: work(job, stopping))
    exiting.wait()
"""
NODE = """
const { appendFileSync } = require("node:fs");
const timers = require("node:timers/promises");
require(`${process.argv[1]}/node`).connect().then((cluster) => {
  for (const job of ["node", "node-1"]) {
    const note = (word) => appendFileSync(job, `${word} ${process.env.MEMBER}\\n`);
    cluster.job(job, { start: () => note("begin"), stop: () => timers.setTimeout(3000).then(() => note("end")) });
  }
  process.on("SIGTERM", () => cluster.close().then(() => process.exit()));
});
setInterval(() => {}, 1000);
"""
SHELL = "sleep 1000 & trap 'sleep 3; echo end $MEMBER >>shell; exit' TERM; echo begin $MEMBER >>shell; wait"
JOBS = ["python", "python-1", "node", "node-1", "shell"]


class Member:
    def __init__(self, cluster, name, host, seeds):
        self.cluster, self.name, self.host = cluster, name, host
        self.config = {"retry_join": seeds, "snapshot_path": str(cluster.new_path(name, ".snapshot"))}
        self.agent, self.workers = None, []

    def replace_agent(self, program, _):
        assert not self.agent or self.agent.interrupt() == 0
        self.agent = self.cluster.agent(program, self.name, host=self.host, config=self.config, log_level="info")

    def replace_clients(self, program, clients):
        for worker in self.workers:
            worker.terminate()
        for worker in self.workers:
            worker.stop()
        variables = environment(SERF_RPC_ADDR=self.agent.rpc_address, MEMBER=self.name)
        self.workers = [BackgroundCommand(command, cwd=self.cluster.directory, env=variables) for command in (
            [sys.executable, "-B", "-c", PYTHON, clients], ["node", "-e", NODE, clients],
            [program.path, "run", "shell", "--", "sh", "-c", SHELL])]
        for worker in self.workers:
            self.cluster.cleanup.callback(worker.stop)


STEPS = (Member.replace_agent, Member.replace_clients)


def runner(directory, job):
    """Returns the member that is working on the job, or None. Fails if two have ever been."""
    entries = [line.split() for line in (directory / job).read_text().splitlines()] if (directory / job).exists() else []
    assert all(word == ("begin", "end")[number % 2] for number, (word, _) in enumerate(entries)), f"{job} overlaps: {entries}"
    return entries[-1][1] if len(entries) % 2 else None


def wait_runners(directory, other_than=None):
    def all_run():
        runners = {job: runner(directory, job) for job in JOBS}
        return all(name not in (None, other_than) for name in runners.values()), runners
    wait_until(all_run, f"every job runs, and not on {other_than}", timeout_after(10))


@pytest.mark.parametrize("steps", [STEPS, STEPS[::-1]], ids=["agents first", "clients first"])
def test_no_job_overlaps_in_a_rolling_upgrade_or_a_rollback(cluster, tmp_path, steps):
    require_node()
    old, new = (previous_release(), tmp_path / "clients"), (OURS, REPOSITORY / "clients")
    archive = subprocess.run(["git", "-C", REPOSITORY, "archive", COMMIT, "clients"], capture_output=True, check=True).stdout
    subprocess.run(["tar", "-x", "-C", tmp_path], input=archive, check=True)
    hosts = [next_host() for _ in range(3)]
    members = [Member(cluster, f"web-{number}", host, hosts) for number, host in enumerate(hosts)]
    for member in members:
        member.replace_agent(*old)
        member.replace_clients(*old)
    wait_runners(tmp_path)

    for release, order in (new, steps), (old, reversed(steps)):
        for step in order:
            for member in members:
                step(member, *release)
                cluster.wait_all_alive()
                wait_runners(tmp_path)
                member.agent.cli("maint", "-enable")  # so that the jobs also move in each mix
                wait_runners(tmp_path, other_than=member.name)
                member.agent.cli("maint", "-disable")
    wait_runners(tmp_path)
