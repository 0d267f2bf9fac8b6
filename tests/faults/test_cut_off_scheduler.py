"""The remedy for a machine that is cut off, outside Kubernetes: a job whose own service checks the database."""

import json
import subprocess
import sys
import time
from types import SimpleNamespace

import pytest

from agents import OURS, REPOSITORY, timeout_after, wait_until
from jobs import Job, Workers

pytestmark = [pytest.mark.slow, pytest.mark.unsanitized]

STOP_TIMEOUT_S = 5  # the default after a failed check
TASK_S = 3
FAILOVER_S = 40
PARAMETERS = "service=scheduler"
DATABASE = """
import socket
listener = socket.create_server(("", 5432))
while True:
    listener.accept()[0].close()
"""


@pytest.fixture
def database(network):
    host = network.new_address()
    with subprocess.Popen([*network.launcher(host), sys.executable, "-c", DATABASE]) as process:
        yield SimpleNamespace(host=host)
        process.kill()


@pytest.fixture
def pods(cluster, database):
    example = (REPOSITORY / "examples/jobs/check-database.json").read_text("utf-8")
    settings = json.loads(example.replace("db.example", database.host))
    pods = [cluster.prepare(OURS, f"web-{number}", log_level="info") for number in range(3)]
    for pod in pods:
        pod.config = {**settings, "retry_watch": True, "retry_join": [pods[0].address]}
        pod.start()
    cluster.wait_all_alive()
    return pods


@pytest.fixture
def jobs(cluster, pods):
    """Each pod runs one, because the names are those of shards."""
    candidates = [Job(cluster.directory, f"task-{number}") for number in range(12)]
    jobs = [next(job for job in candidates if job.owner(pods) is pod) for pod in pods]
    with Workers() as start_worker:
        for pod in pods:
            start_worker(pod, jobs, PARAMETERS, TASK_S)
        for job, pod in zip(jobs, pods):
            job.wait_runner([pod])
        yield jobs


def test_the_jobs_of_a_node_that_is_cut_off_move_to_the_minority_that_reaches_the_database(cluster, database, pods, jobs):
    connected, *on_the_node = pods
    cluster.network.cut_both_ways(on_the_node, [connected, database])
    for job in jobs:
        job.wait_runner([connected], timeout_after(FAILOVER_S))
    assert [job.overlaps() for job in jobs] == [[], [], []]

    cluster.network.heal()
    cluster.healthy_after()
    time.sleep(STOP_TIMEOUT_S + 10)  # for a returning pod that is still waiting to start a job
    assert [len(job.runners()) for job in jobs] == [1, 1, 1]
    assert [job.overlaps() for job in jobs] == [[], [], []]


def test_the_jobs_stop_while_the_database_is_down_and_resume_afterward(cluster, database, pods, jobs):
    cluster.network.cut_both_ways(pods, [database])
    wait_until(lambda: not any(job.runners() for job in jobs), "no job runs")
    cluster.network.heal()
    for job in jobs:
        job.wait_runner(pods)
    assert [job.overlaps() for job in jobs] == [[], [], []]


def test_both_sides_run_the_jobs_if_only_gossip_is_cut(cluster, pods, jobs):
    cluster.network.cut_both_ways(pods[:1], pods[1:])
    wait_until(lambda: all(len(job.runners()) == 2 for job in jobs), "each side has a runner", timeout_after(FAILOVER_S))
