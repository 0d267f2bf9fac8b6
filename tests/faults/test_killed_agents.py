"""Agents that are killed, and that come back at the same address."""

import time

import pytest

from agents import OURS

pytestmark = pytest.mark.unsanitized  # it mostly waits for protocol timers

# Longer than a probe round of four members and the shortest suspicion together.
WATCH_SECONDS = 9


def test_a_killed_agent_is_failed_everywhere(cluster, kind):
    *others, victim = cluster.four(kind)
    victim.kill()
    cluster.gone[victim.name] = "failed"
    cluster.healthy_after()
    for agent in others:
        assert agent.log_lines(rf"serf: EventMemberFailed: {victim.name} {victim.host}$")


def test_an_immediate_restart_causes_no_failure(cluster, kind):
    first, *_, victim = cluster.four(kind)
    victim.kill()
    cluster.agent(victim.program, victim.name, join=[first], host=victim.host)
    cluster.healthy_after()
    time.sleep(WATCH_SECONDS)
    cluster.healthy_after()
    assert cluster.failures_logged(victim.name) == []


def test_a_suspicion_lasts_as_long_as_configured(cluster):
    """An agent with a long suspicion time still waits when another one, which began later, has given up."""
    patient, usual = cluster.agent(OURS, "patient", config={"suspicion_time": "1h"}), cluster.agent(OURS, "usual")
    first, second = [cluster.agent(OURS, f"victim-of-{agent.name}", join=[agent]) for agent in (patient, usual)]
    first.kill()
    patient.wait_log(f"memberlist: Suspect {first.name} has failed")
    second.kill()
    usual.wait_log(f"serf: EventMemberFailed: {second.name} ")
    assert patient.members()[first.name]["status"] == "alive"


def test_an_agent_that_failed_comes_back(cluster, kind):
    first, *others, victim = cluster.four(kind, profile="local")
    victim.kill()
    cluster.wait_failed([victim], [first, *others])
    cluster.agent(victim.program, victim.name, join=[first], host=victim.host, profile="local")
    cluster.healthy_after()
