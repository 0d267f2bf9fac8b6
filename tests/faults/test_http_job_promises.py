"""The promises about jobs in docs/jobs.md, with real agents, default timings and random faults. The workers hold file
locks while they work, so the kernel judges the overlaps. JOB_SEED selects other faults."""

import os
import random
import time

import pytest

from agents import OURS, timeout_after, wait_until
from jobs import Job, Workers
from partitions import SHAPES

STOP_SECONDS = 4  # longer than the delay, so that a successor that does not wait overlaps
SEED = int(os.environ.get("JOB_SEED", 1))
ROUNDS = [1, pytest.param(4, marks=pytest.mark.slow)]


class Application:
    """Replicas with two workers each. The methods that take an agent are the faults."""

    def __init__(self, cluster, start_worker, parameters, replicas, seed):
        self.cluster, self.start_worker, self.parameters = cluster, start_worker, parameters
        self.random = random.Random(seed)
        self.jobs = [Job(cluster.directory, f"shard-{number}") for number in range(6)]
        self.workers = {}
        for _ in range(replicas):
            self.scale_up()
        self.settle()

    def new_worker(self, agent):
        return self.start_worker(agent, self.jobs, self.parameters, STOP_SECONDS)

    def pause(self, longest):
        time.sleep(self.random.uniform(0, longest))

    def scale_up(self, _=None):
        name = f"web-{len(self.cluster.agents)}"
        config = {"snapshot_path": str(self.cluster.directory / f"{name}.snapshot"), "rejoin_after_leave": True,
                  "retry_join": [peer.address for peer in self.workers]}
        agent = self.cluster.agent(OURS, name, config=config, log_level="info")
        self.workers[agent] = [self.new_worker(agent) for _ in range(2)]

    def scale_down(self, agent):
        for worker in self.workers.pop(agent):
            worker.terminate()
        assert agent.interrupt() == 0

    def kill_worker(self, agent):
        self.workers[agent].pop(0).kill()
        self.workers[agent].append(self.new_worker(agent))

    def crash_agent(self, agent):
        agent.kill()
        self.pause(self.random.choice([0, 0, 12]))
        agent.start()

    def restart_agent(self, agent):
        agent.terminate()
        agent.start()

    def hang_agent(self, agent):
        agent.stop()
        time.sleep(self.random.choice([3.2, 5, 16]))
        agent.resume()

    def maintain(self, agent):
        agent.cli("maint", "-enable")
        self.pause(8)
        agent.cli("maint", "-disable")

    def partition(self, agent):
        shape = self.random.choice(sorted(SHAPES))
        SHAPES[shape](self.cluster.network, agent, [other for other in self.workers if other is not agent])
        time.sleep(self.random.uniform(14, 22))
        self.cluster.network.heal()

    def assert_no_overlap(self):
        assert {job.key: job.overlaps() for job in self.jobs if job.overlaps()} == {}

    def settle(self):
        for job in self.jobs:
            job.wait_runner([job.owner(self.workers)], timeout_after(35))
        self.assert_no_overlap()

    def suffer(self, faults):
        for fault in self.random.sample(faults, len(faults)):
            victim = self.random.choice(self.jobs).wait_runner(list(self.workers), timeout_after(35))
            print(time.strftime("%X"), fault.__name__, victim.name)
            fault(victim)
            self.pause(6)
            self.assert_no_overlap()
        self.settle()


@pytest.mark.parametrize("rounds", ROUNDS)
def test_runners_never_overlap_through_scaling_and_the_faults_of_workers_and_agents(cluster, rounds):
    with Workers() as workers:
        app = Application(cluster, workers, "", 3, SEED + rounds)
        for _ in range(rounds):
            app.suffer([app.scale_up, app.scale_down, app.kill_worker, app.crash_agent, app.restart_agent, app.hang_agent,
                        app.maintain])


@pytest.mark.parametrize("rounds", ROUNDS)
def test_with_alive_runners_never_overlap_in_a_partition_either(cluster, rounds):
    with Workers() as workers:
        app = Application(cluster, workers, "alive=3", 5, SEED + rounds)
        for _ in range(rounds):
            app.suffer([app.partition, app.crash_agent, app.hang_agent])


def test_without_alive_both_sides_of_a_partition_run_the_job(cluster):
    with Workers() as workers:
        app = Application(cluster, workers, "", 2, SEED)
        cluster.network.cut_both_ways(cluster.agents[:1], cluster.agents[1:])
        wait_until(lambda: all(len(job.runners()) == 2 for job in app.jobs), "both members run every job", timeout_after(15))
        assert all(job.overlaps() for job in app.jobs)
