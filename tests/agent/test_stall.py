"""Stalls, refutations and failed handlers show in the log and the metrics, so that operators can find out why a member
is flapping."""

import signal

from agents import OURS, wait_until
from http_endpoints import start

STOOD_STILL = r"\[WARN\] memberlist: This process stalled for [1-9]\d*\.?\d*m?s, so others may"


def test_a_stalled_agent_logs_the_stall_and_refutes(cluster):
    agent, web = start(cluster)
    cluster.agent(OURS, "other", profile="local", join=[agent])
    cluster.wait_all_alive()
    agent.process.send_signal(signal.SIGSTOP)
    cluster.wait_status(agent.name, "failed", agents=[cluster.agents[1]])
    agent.process.send_signal(signal.SIGCONT)
    agent.wait_log(STOOD_STILL)
    cluster.wait_all_alive()
    page = web.page()
    assert page["serf_agent_standstill_seconds"].value("_count") >= 1
    assert page["serf_memberlist_refutations_total"].value() >= 1
    assert page["serf_agent_log_lines_dropped_total"].value() == 0


def test_a_handler_that_fails_is_counted(cluster):
    agent, web = start(cluster, "-event-handler=user:bad=exit 3", "-event-handler=user:good=true")
    agent.cli("event", "good")
    agent.cli("event", "bad")
    wait_until(lambda: web.page()["serf_agent_handler_failures_total"].value() == 1,
               "the failure is counted")
