"""A member that joins its own cluster again does not miss events that are in flight."""

import json
import signal
import socket

from agents import GOSSIP_PORT, OURS, next_host, wait_until

EVENTS = [f"event-{number}" for number in range(60)]


def wait_events(agent):
    def heard():
        log = agent.log()
        missing = [event for event in EVENTS if f"Received event: user-event: {event}\n" not in log]
        return not missing, f"{agent} misses {missing}"
    wait_until(heard, f"{agent} has heard all events")


def three(cluster):
    first = cluster.agent(OURS, "first", config={"retry_interval": "30s"})
    for name in ("second", "third"):
        cluster.grow(OURS, name, join=[first])
    return cluster.agents


def test_a_join_misses_no_event(cluster):
    first, second, third = three(cluster)
    for event in EVENTS:
        second.cli("event", event)
        first.join(third)
    wait_events(first)


def test_a_reload_that_changes_the_join_policy_misses_no_event(cluster):
    first, second, third = three(cluster)
    path = next(word.split("=", 1)[1] for word in first.process.args
                if word.startswith("-config-file="))
    for number, event in enumerate(EVENTS):
        second.cli("event", event)
        with open(path, "w", encoding="utf-8") as file:
            json.dump({"retry_join": [third.address], "retry_interval": f"{30 + number}s"}, file)
        first.process.send_signal(signal.SIGHUP)
        first.wait_log(r"retry_join has changed", since=0)
    wait_events(first)


def test_a_member_that_leaves_during_a_join_is_not_marked_failed(cluster):
    with socket.create_server((next_host(), GOSSIP_PORT)) as silent:
        agent = cluster.prepare(OURS, "joiner", f"-join={silent.getsockname()[0]}").spawn()
        agent.wait_log("Joining cluster")
        wait_until(lambda: agent.run("leave").returncode == 0, "the agent takes the command")
        assert agent.wait_exit() == 0


def test_sighup_during_the_first_join_reloads_afterwards(cluster):
    first = cluster.agent(OURS, "first", profile="local")
    with socket.create_server((next_host(), GOSSIP_PORT)) as silent:
        agent = cluster.prepare(OURS, "joiner", f"-join={silent.getsockname()[0]}", f"-join={first.address}",
                                profile="local").spawn()
        agent.wait_log("Joining cluster")
        agent.process.send_signal(signal.SIGHUP)
        agent.wait_log("Join completed")
        agent.wait_log("Reloading configuration")
    assert agent.running
