"""Agents that are starved of CPU wait longer for their peers, and a job still fails over among them."""

import signal
import threading
import urllib.request
from contextlib import contextmanager

import pytest

from agents import OURS, wait_until
from jobs import Job, Watches


@contextmanager
def throttled(agents):
    """Emulates a CPU limit that the agents share."""
    ended = threading.Event()

    def throttle():
        while not ended.is_set():
            for which, seconds in ((signal.SIGSTOP, 0.4), (signal.SIGCONT, 0.05)):
                for agent in agents:
                    agent.process.send_signal(which)
                ended.wait(seconds)
    thread = threading.Thread(target=throttle)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


def allowance_of(agent):
    with urllib.request.urlopen(f"http://{agent.host}:7374/metrics", timeout=60) as page:
        line, = (line for line in page if line.startswith(b"serf_memberlist_starvation_allowance_seconds "))
    return float(line.split()[1])


def start(cluster, name):
    return cluster.agent(OURS, name, "-http-addr=:7374", join=cluster.agents[:1], profile="lan")


def test_a_metric_shows_the_allowance_while_the_agent_is_starved(cluster):
    agent = start(cluster, "m1")
    with throttled([agent]):
        wait_until(lambda: 0.4 < allowance_of(agent) <= 8, "the agent counts as starved")
    wait_until(lambda: allowance_of(agent) == 0, "the allowance has ended")


@pytest.mark.slow
def test_a_job_moves_from_an_isolated_runner_without_an_overlap_while_all_agents_are_starved(cluster, tmp_path):
    job = Job(tmp_path, "backup")
    agents = [start(cluster, f"m{number}") for number in range(1, 4)]
    cluster.wait_all_alive()
    preferred = agents[0].cli("members", "-first", "-key=backup", "-format={{name}}").strip()
    with Watches() as watch:
        for agent in agents:
            watch(agent, "-alive=2", "-stop-timeout=1s", *job.flags(agent, "sleep 9"))
        runner = job.wait_runner([agent for agent in agents if agent.name == preferred])
        others = [agent for agent in agents if agent is not runner]
        with throttled(agents):
            wait_until(lambda: all(map(allowance_of, agents)), "all agents count as starved")
            cluster.network.cut_both_ways([runner], others)
            job.wait_runner(others, 120)
        assert job.overlaps() == []
