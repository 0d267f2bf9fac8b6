"""The README's lines for Python, with a task every second."""

import sys
from hashlib import sha256

import pytest

from agents import OURS, timeout_after, wait_until
from deployment import replaced
from manual import code_block
from task_ledger import replica_of

pytestmark = pytest.mark.unsanitized

STOP_TIMEOUT_S = 20  # which a new cluster waits for


def test_the_scheduler_stays_when_a_preferred_replica_is_added_and_moves_when_it_is_drained(cluster, deployment):
    example = replaced(code_block("../README.md", "cserf.connect()"), 'minute="*/5"', 'second="*"')
    deployment.write("app.py", f"""
import signal, cserf
from apscheduler.schedulers.background import BackgroundScheduler
from cachetools import TTLCache
from shop import consume_one as send_report
render_home = str
{example}
signal.pause()
""")

    def add(name):
        agent = cluster.grow(OURS, name, join=cluster.agents[:1])
        deployment.start_beside(agent, (sys.executable, "app.py"))
        wait_until(lambda: "job:scheduler" in agent.members()[name]["tags"], f"{name} is a candidate")
        return agent
    first, preferred = sorted(("web-1", "web-2"), key=lambda name: sha256(f"scheduler\n{name}".encode()).digest())
    ledger, agent = deployment.ledger, add(first)
    ledger.wait_runner(tasks=1, seconds=timeout_after(STOP_TIMEOUT_S))
    add(preferred)
    assert replica_of(ledger.wait_runner(tasks=6)) == first
    agent.cli("maint", "-enable")
    ledger.wait_runner(other_than=[first], tasks=1)
    ledger.assert_no_overlap()
