"""The README's lines for Python, with a long task and one that is due every second."""

import contextlib
import sys
import time
from hashlib import sha256

import pytest

from agents import OURS, TIMEOUT_S, wait_until
from deployment import replaced
from http_api import Api
from manual import code_block
from task_ledger import TaskLedger, replica_of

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


def test_the_scheduler_stays_in_a_scale_up_and_moves_while_its_long_task_finishes(cluster, deployment):
    def add(name):
        agent = cluster.grow(OURS, name, join=cluster.agents[:1])
        replica = deployment.start_beside(agent, (sys.executable, "app.py"))
        wait_until(lambda: "job:scheduler" in agent.members()[name]["tags"], f"{name} is a candidate")
        return replica
    tasks = 'second="*"); scheduler.add_job(shop.send_reminders, "cron", second="*"'
    example = replaced(code_block("../README.md", "cserf.connect()"), 'minute="*/5"', tasks)
    deployment.write("app.py", APPLICATION.format(example=example))
    deployment.write("hold", "")
    (deployment.directory / "reminders").mkdir()
    reports, reminders = deployment.ledger, TaskLedger(deployment.directory / "reminders")
    name, preferred = sorted(("web-1", "web-2"), key=lambda name: sha256(f"scheduler\n{name}".encode()).digest())
    old = add(name)
    runner = reminders.wait_runner(tasks=1)
    new = add(preferred)
    assert reminders.wait_runner(tasks=6) == runner

    old.agent.cli("maint", "-enable")
    assert replica_of(reminders.wait_runner(other_than=[name])) == preferred
    reminders.assert_no_overlap()
    new.kill()  # Only the old replica's task is left to invalidate the page.
    old.process.terminate()
    time.sleep(HOLD_S)
    with contextlib.closing(Api(new.agent).watch("?event=invalidate:pages")) as watcher:
        (deployment.directory / "hold").unlink()
        while watcher.next("user")["payload"] != "report":
            pass
    assert old.process.wait(TIMEOUT_S) == 0
    assert [runner, "end"] in reports.entries()
    assert "Stopped all jobs" not in old.log() and "may run twice" not in old.log()
