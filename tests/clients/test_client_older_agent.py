"""Today's clients with agents of 0.14.0, as when an application is upgraded before its agent.

`make release-check` tests the other direction, by running the released clients with today's agent."""

import pytest

from agents import TIMEOUT_S
from client_apps import OTHER
from previous import previous_release

pytestmark = [pytest.mark.slow, pytest.mark.unsanitized]  # It runs no agent of this build.

RELEASE_0_14 = "c56f87c"


@pytest.fixture
def agent(cluster):
    return cluster.agent(previous_release(RELEASE_0_14), "web-1")


@pytest.fixture
def neighbor(cluster, agent):
    return cluster.grow(agent.program, "web-2", join=[agent])


@pytest.fixture
def pair(apps, language, agent, neighbor):
    return apps.start(language, agent), apps.start(OTHER[language], neighbor)


def test_events_queries_and_peers_work(pair):
    sender, receiver = pair
    receiver("subscribe", "news")
    receiver("answer", "size")
    sender("send", "news", ["hello"])
    receiver.wait_note("news", "hello")
    assert sender("ask", "size", "42", {"nodes": ["web-2"], "timeout": TIMEOUT_S}) == {"web-2": "42 from web-1"}
    assert len(sender("peers", {})["available"]) == 2


def test_no_read_stays_stale_even_if_the_senders_agent_is_down(apps, pair, cluster, agent, neighbor):
    sender, receiver = pair
    apps.warm("home", "about")
    apps.write("home", through=sender)
    apps.wait_fresh()
    assert "about" in receiver("status")["cached"]

    agent.kill()
    apps.write("about", through=sender)
    cluster.agent(agent.program, agent.name, host=agent.host, join=[neighbor])
    apps.wait_fresh()


def test_a_job_is_restarted_after_a_failure_and_handed_over_without_an_overlap(apps, pair, agent):
    runner, successor = pair
    runner.job(behavior="run fails once")
    agent.wait_log("broken run")
    runner.wait("status", until=lambda _: apps.steps() == ["start", "stop", "start"])
    successor.job()
    apps.wait_runner()
    runner("close_job", "scheduler")
    apps.wait_runner(among=[successor])
    assert apps.doubled_runs() == []
