"""Signals that arrive while the agent is starting have the same effect as later."""

import json
import os
import signal
import socket

import pytest

from agents import GOSSIP_PORT, OURS, next_host, wait_until


@pytest.fixture
def silent_seed():
    """An address that accepts connections and never answers, so a join keeps waiting for it."""
    with socket.create_server((next_host(), GOSSIP_PORT)) as server:
        yield server.getsockname()[0]


@pytest.mark.parametrize("number, config", [(signal.SIGINT, {}), (signal.SIGTERM, {"leave_on_terminate": True})],
                         ids=["INT", "TERM"])
def test_a_signal_while_join_waits_for_a_second_seed_leaves(cluster, silent_seed, number, config):
    seed = cluster.agent(OURS, "seed")
    agent = cluster.prepare(OURS, "joiner", f"-join={seed.address}", f"-join={silent_seed}", config=config).spawn()
    cluster.wait_status("joiner", "alive", agents=[seed])
    agent.process.send_signal(number)
    assert agent.wait_exit() == 0
    assert "Join completed" not in agent.log()
    cluster.wait_status("joiner", "left", agents=[seed])


@pytest.mark.parametrize("number, config, status", [
    (signal.SIGINT, {}, 0), (signal.SIGTERM, {"leave_on_terminate": True}, 0),
    (signal.SIGINT, {"skip_leave_on_interrupt": True}, 1), (signal.SIGTERM, {}, 1),
], ids=["INT", "TERM that leaves", "INT that does not leave", "TERM"])
def test_a_signal_before_any_seed_has_answered_gives_the_usual_status(cluster, silent_seed, number, config, status):
    agent = cluster.prepare(OURS, "joiner", f"-join={silent_seed}", config=config).spawn()
    agent.wait_log("Joining cluster")
    agent.process.send_signal(number)
    assert agent.wait_exit() == status


def test_a_hangup_while_the_configuration_is_read_is_a_reload_after_the_start(cluster, tmp_path):
    pipe = tmp_path / "slow.json"
    os.mkfifo(pipe)
    agent = cluster.prepare(OURS, "slow", f"-config-file={pipe}").spawn()

    def open_pipe():
        try:
            return os.open(pipe, os.O_WRONLY | os.O_NONBLOCK)
        except OSError:
            return None
    with os.fdopen(wait_until(open_pipe, "the agent reads its configuration"), "w") as writer:
        agent.process.send_signal(signal.SIGHUP)
        json.dump({}, writer)
    agent.wait_log("Reloading configuration")
    assert agent.running
