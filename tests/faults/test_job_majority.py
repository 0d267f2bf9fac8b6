"""With -alive set to a majority, a job never runs twice in a partition, and moves to where it can run."""

import pytest

from agents import OURS
from jobs import Job, Watches
from partitions import SHAPES


@pytest.fixture
def five(cluster, tmp_path):
    """Five members with a job that uses up its stop timeout, which is the worst case."""
    job = Job(tmp_path, "backup")
    for number in range(1, 6):
        cluster.agent(OURS, f"m{number}", join=cluster.agents[:1], profile="local", log_level="info",
                      config={"reconnect_interval": "5s"})
    cluster.wait_all_alive()
    with Watches() as watch:
        yield job, {agent: watch(agent, "-alive=3", "-delay=500ms", "-stop-timeout=1s", *job.flags(agent, "sleep 9"))
                    for agent in cluster.agents}


def preferred(agents):
    name = agents[0].cli("members", "-first", "-key=backup", "-format={{name}}").strip()
    return next(agent for agent in agents if agent.name == name)


@pytest.mark.parametrize("shape", [name if name == "bridge" else pytest.param(name, marks=pytest.mark.slow)
                                   for name in SHAPES if name != "two_majorities"])
def test_a_runner_without_a_majority_stops_before_its_successor_starts(cluster, five, shape):
    job, watches = five
    runner = job.wait_runner([preferred(cluster.agents)])
    majority = SHAPES[shape](cluster.network, runner, [agent for agent in cluster.agents if agent is not runner])
    job.wait_runner(majority, 120)
    assert job.overlaps() == []
    watches[runner].wait_error("(-stop-timeout)")
    cluster.network.heal()
    job.wait_runner([runner], 120)
    assert job.overlaps() == []


@pytest.mark.slow
def test_a_successor_that_is_cut_off_during_a_graceful_handover_does_not_run_beside_the_next(cluster, five):
    job, watches = five
    runner = job.wait_runner([preferred(cluster.agents)])
    watches[runner].process.terminate()
    others = [agent for agent in cluster.agents if agent is not runner]
    successor = job.wait_runner(others)
    cluster.network.cut_both_ways([successor], [agent for agent in cluster.agents if agent is not successor])
    runner.cli("force-leave", "-prune", successor.name)  # so that the others forget its claim
    job.wait_runner([agent for agent in others if agent is not successor], 120)
    assert job.overlaps() == []
