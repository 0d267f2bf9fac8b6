"""What `serf event` and the HTTP API tell a client whose agent has no peer to pass the event to."""

import socket
import subprocess

import pytest

from agents import OURS, TIMEOUT_S, next_host, timeout_after, wait_until
from http_api import Api

JOINING_WAIT_S = 25
HELD_EVENTS_MAX = 2048


def joining_agent(cluster, seed_host):
    """A new member that has failed to reach its seed node."""
    agent = cluster.agent(OURS, "joining", f"-retry-join={seed_host}", "-retry-interval=1s")
    agent.wait_log("Join failed")
    return agent


def test_a_standalone_agent_accepts_an_event_silently(cluster):
    agent = cluster.agent(OURS, "standalone")
    done = agent.run("event", "hello")
    assert (done.returncode, done.stderr) == (0, "")
    agent.terminate()
    assert not agent.log_lines("lost")


def test_the_command_returns_only_when_the_event_has_left_a_joining_agent(cluster):
    seed_host = next_host()
    agent = joining_agent(cluster, seed_host)
    wait_until(lambda: len(agent.log_lines("Join failed")) >= 5, "the seed node has had time to answer")
    command = agent.background("event", "-coalesce=false", "early", stdout=subprocess.DEVNULL)
    agent.wait_log("Received event: user-event: early")
    assert command.poll() is None
    seed = cluster.agent(OURS, "seed", host=seed_host)
    assert command.wait(TIMEOUT_S) == 0
    agent.kill()
    seed.wait_log("messageUserEventType: early")


@pytest.mark.slow
def test_the_command_fails_if_the_agent_does_not_join_and_the_event_stays_queued(cluster):
    seed_host = next_host()
    agent = joining_agent(cluster, seed_host)
    done = agent.run("event", "early", timeout=timeout_after(JOINING_WAIT_S))
    assert done.returncode == 1 and "still queued" in done.stdout + done.stderr
    cluster.agent(OURS, "seed", host=seed_host).wait_log("messageUserEventType: early")


def test_a_short_lived_program_can_wait_for_the_join_send_an_event_over_http_and_leave(cluster):
    seed_host = next_host()
    agent = joining_agent(cluster, seed_host)
    waiting = agent.background("wait", "-alive=2", stdout=subprocess.DEVNULL)
    seed = cluster.agent(OURS, "seed", host=seed_host)
    assert waiting.wait(TIMEOUT_S) == 0
    assert Api(agent).call("POST", "/v1/event/purge", b"x").status == 204
    agent.leave()
    seed.wait_log("messageUserEventType: purge")


def test_an_agent_whose_peers_have_all_failed_accepts_an_event_with_a_warning(cluster):
    peer = cluster.agent(OURS, "peer", profile="local")
    agent = cluster.grow(OURS, "survivor", f"-retry-join={peer.address}", profile="local")
    peer.kill()
    wait_until(lambda: agent.statuses()["peer"] == "failed", "the peer has failed")
    done = agent.run("event", "hello")
    assert done.returncode == 0 and "dispatched" in done.stdout
    assert "out of contact with its cluster" in done.stderr
    agent.terminate()
    assert agent.log_lines("1 user event is lost")


def post_events(agent, batches, size):
    """Pipelines them, because an agent that is still alone after half a minute no longer counts as about to join."""
    request = b"POST /v1/event/burst HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer any\r\nContent-Length: 1\r\n\r\nx"
    with socket.create_connection((agent.host, agent.rpc_port), TIMEOUT_S) as connection, connection.makefile("rb") as responses:
        for _ in range(batches):
            connection.sendall(request * size)
            for _ in range(size):
                assert responses.readline().startswith(b"HTTP/1.1 204")
                while responses.readline().strip():
                    pass


def test_a_joining_agent_answers_429_before_it_could_lose_an_event(cluster):
    agent = joining_agent(cluster, next_host())
    post_events(agent, HELD_EVENTS_MAX // 128, 128)
    assert Api(agent).call("POST", "/v1/event/burst", b"x").status == 429
    agent.interrupt()
    assert agent.log_lines(f"{HELD_EVENTS_MAX} user events are lost")
