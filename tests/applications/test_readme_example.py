"""The README's lines for Python, with a task that is due every second, and takes as long as the test holds it."""

import contextlib
import sys
import time
from hashlib import sha256

import pytest

from agents import OURS, TIMEOUT_S, wait_until
from deployment import replaced
from http_api import Api
from manual import code_block
from task_ledger import replica_of

pytestmark = pytest.mark.unsanitized

HOLD_S = 7  # longer than the client would wait before it complains
APPLICATION = """
import signal, sys, cserf, shop
from apscheduler.schedulers.background import BackgroundScheduler
from cachetools import TTLCache

def send_report():
    shop.send_report()
    pages.invalidate("report")

render_home = str
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
{example}
signal.pause()
"""


def test_the_scheduler_stays_in_a_scale_up_and_moves_once_its_long_task_has_finished(cluster, deployment):
    def add(name):
        agent = cluster.grow(OURS, name, join=cluster.agents[:1])
        replica = deployment.start_beside(agent, (sys.executable, "app.py"))
        wait_until(lambda: "job:report" in agent.members()[name]["tags"], f"{name} is a candidate")
        return replica
    example = replaced(code_block("../README.md", "cserf.connect()"), 'minute="*/5"', 'second="*"')
    deployment.write("app.py", APPLICATION.format(example=example))
    reports = deployment.ledger
    name, preferred = sorted(("web-1", "web-2"), key=lambda name: sha256(f"report\n{name}".encode()).digest())
    old = add(name)
    runner = reports.wait_runner(tasks=1)
    new = add(preferred)
    assert reports.wait_runner(tasks=4) == runner

    deployment.write("hold", "")
    wait_until(lambda: reports.entries()[-1] == [runner, "begin"], "a report is running")
    old.agent.cli("maint", "-enable")
    old.process.terminate()
    time.sleep(HOLD_S)
    assert reports.entries()[-1] == [runner, "begin"]
    with contextlib.closing(Api(new.agent).watch("?event=invalidate:pages")) as watcher:
        (deployment.directory / "hold").unlink()
        while watcher.next("user")["payload"] != "report":
            pass
    assert old.process.wait(TIMEOUT_S) == 0
    assert replica_of(reports.wait_runner(other_than=[name], tasks=1)) == preferred
    reports.assert_no_overlap()
    assert "may run twice" not in old.log()
