"""`serf wait` returns as soon as the cluster is there, and no earlier."""

import signal
import socket
import subprocess
import time

import pytest

from agents import OURS, TIMEOUT_S, run


def start_waiting(agent, *flags):
    return agent.background("wait", *flags, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def test_it_waits_for_an_agent_that_starts_and_for_its_members(cluster):
    first = cluster.prepare(OURS, "web-1", "-tag=role=web", profile="local")
    waiting = start_waiting(first, "-alive=2", "-tag", "role=web", "-timeout=1m")
    first.start()
    other = cluster.agent(OURS, "db-1", "-tag=role=db", profile="local", join=[first])
    assert first.cli("wait", "-alive=2") == "2 members are alive\n"
    assert waiting.poll() is None
    cluster.agent(OURS, "web-2", "-tag=role=web", profile="local", join=[other])
    assert waiting.communicate(timeout=60)[0] == "2 members are alive\n"
    assert waiting.returncode == 0


def test_it_retries_after_a_closed_connection(cluster):
    """A port forward closes connections like this while its agent is not listening yet."""
    agent = cluster.prepare(OURS, "web-1", profile="local")
    host, port = agent.rpc_address.rsplit(":", 1)
    with socket.create_server((host, int(port))) as forwarder:
        forwarder.settimeout(TIMEOUT_S)
        waiting = start_waiting(agent)
        for read in (False, True):
            peer, _ = forwarder.accept()
            with peer:
                if read:
                    peer.recv(4096)
    agent.start()
    assert waiting.communicate(timeout=60) == ("1 member is alive\n", "")


def test_the_timeout_also_applies_to_a_hung_agent(cluster):
    agent = cluster.agent(OURS, "web-1", profile="local")
    connected = start_waiting(agent, "-alive=2", "-timeout=3s")
    agent.process.send_signal(signal.SIGSTOP)
    try:
        began = time.monotonic()
        done = agent.run("wait", "-timeout=1s")
        assert 1 <= time.monotonic() - began < 30  # and not the usual minute
        assert done.returncode == 1 and "after 1s: no answer from" in done.stdout
        assert "no answer from" in connected.communicate(timeout=TIMEOUT_S)[0]
        waiting = start_waiting(agent)
    finally:
        agent.process.send_signal(signal.SIGCONT)
    assert waiting.communicate(timeout=60)[0] == "1 member is alive\n"


def test_a_port_that_closes_is_explained(cluster):
    agent = cluster.agent(OURS, "web-1", profile="local")
    wrong = f"-rpc-addr={agent.address}"
    done = agent.run("wait", "-timeout=3s", wrong)
    assert done.returncode == 1 and "client closed" in done.stdout
    assert done.stderr.count("as the gossip port") == 1
    with start_waiting(agent, "-timeout=0", wrong) as waiting:
        try:
            assert "as the gossip port" in waiting.stderr.readline()
            with pytest.raises(subprocess.TimeoutExpired):
                waiting.wait(timeout=0.5)
        finally:
            waiting.terminate()


def test_a_timeout_reports_what_is_missing(cluster):
    agent = cluster.agent(OURS, "web-1", profile="local")
    done = agent.run("wait", "-alive=3", "-timeout=5s")
    assert (done.returncode, done.stdout) == (
        1, "Error waiting for members: 1 of 3 members are alive after 5s\n")
    done = run(OURS, "wait", "-rpc-addr=127.0.0.1:1", "-timeout=300ms")
    assert done.returncode == 1 and "connection refused" in done.stdout


def test_a_permanent_error_fails_immediately(cluster):
    agent = cluster.prepare(OURS, "web-1", config={"rpc_auth": "sesame"}, profile="local")
    agent.extra.append(f"-http-addr={agent.host}")
    agent.start()
    for flags, reason in (([], "Authentication required"), (["-rpc-auth=x"], "Invalid"),
                          ([f"-rpc-addr={agent.host}:7374"], "client closed"), (["-tag=("], "")):
        done = agent.run("wait", "-timeout=0", *flags)
        assert done.returncode == 1 and reason in done.stdout
    assert agent.run("wait", "3").returncode == 1
