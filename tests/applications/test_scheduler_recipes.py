"""The manual's recipes for APScheduler and node-cron, with a task every second."""

import contextlib
import re
import sqlite3
import time
from hashlib import sha256

import pytest

from agents import OURS, TIMEOUT_S, timeout_after, wait_until
from deployment import GUNICORN, UVICORN, replaced
from manual import code_block
from node_packages import link_node_packages
from servers import require_modules
from task_ledger import TaskLedger, replica_of

pytestmark = pytest.mark.unsanitized

PAGE = "schedulers.md"
# Long enough for a successor to begin a task, if the job were handed over too early. The stop timeout is far longer.
HOLD_S = 5
STOP_TIMEOUT_S = 20
WSGI_APPLICATION = "app = lambda environment, start_response: []\n"


def apscheduler(deployment):
    recipe = replaced(code_block(PAGE, "# scheduler.py"), 'minute="*/5"', 'second="*"')
    deployment.write("app.py", recipe + WSGI_APPLICATION)
    return GUNICORN


def apscheduler_in_fastapi(deployment):
    recipe = replaced(code_block(PAGE, "reports:app"), 'minute="*/5"', 'second="*"')
    deployment.write("asgi.py", replaced(recipe, "from shop", "from async_shop") + "app.router.lifespan_context = lifespan\n")
    return UVICORN


def apscheduler_with_a_database(deployment, schedule='second="*"'):
    require_modules("sqlalchemy")
    deployment.write("app.py", replaced(code_block(PAGE, "# nightly.py"), "hour=3", schedule) + WSGI_APPLICATION)
    return GUNICORN


def node_cron(deployment):
    """The recipe replaces the consumer of the Express application."""
    link_node_packages(deployment.directory, "express", "lru-cache", "node-cron")
    express = code_block("client-libraries.md", "// node app.mjs")
    application, count = re.subn(r'(?s)cluster\.job\("consumer".*?\n}\);\n', "", express)
    assert count == 1
    recipe = replaced(code_block(PAGE, "// app.mjs: a scheduler"), "*/5 * * * *", "* * * * * *")
    deployment.write("app.mjs", application + recipe)
    return "node", "app.mjs"


def start_and_scale_up(deployment, command, ledger, jobs=("scheduler",)):
    """Starts a replica, and once it runs the jobs, one that would take them if they were not sticky."""
    cluster = deployment.cluster
    names = sorted(("web-0", "web-1"), key=lambda name: sha256(f"{jobs[0]}\n{name}".encode()).digest())
    first = deployment.start_beside(cluster.agent(OURS, names[0]), command)
    runner = ledger.wait_runner(tasks=2, seconds=timeout_after(STOP_TIMEOUT_S))
    second = deployment.start_beside(cluster.grow(OURS, names[1], join=[first.agent]), command)
    wait_until(lambda: all(f"job:{job}" in first.agent.members()[names[1]]["tags"] for job in jobs), "the new candidate is known")
    assert ledger.wait_runner(tasks=HOLD_S) == runner
    return first, second


@pytest.mark.parametrize("recipe", [apscheduler, apscheduler_in_fastapi, node_cron,
                                    pytest.param(apscheduler_with_a_database, marks=pytest.mark.slow)])
def test_a_scheduler_stays_in_a_scale_up_finishes_its_task_before_it_moves_and_can_move_back(deployment, recipe):
    ledger = deployment.ledger

    def during_a_task(action):
        deployment.write("hold", "")
        wait_until(lambda: ledger.entries()[-1][1] == "begin", "a task is running")
        action()
        time.sleep(HOLD_S)
        (deployment.directory / "hold").unlink()
    first, second = start_and_scale_up(deployment, recipe(deployment), ledger)
    during_a_task(lambda: first.agent.cli("maint", "-enable"))
    ledger.wait_runner(other_than=[first.agent.name], tasks=2)
    during_a_task(second.process.terminate)
    ledger.wait_runner(other_than=[second.agent.name], tasks=2)
    ledger.assert_no_overlap()
    assert second.process.wait(TIMEOUT_S) == 0


@pytest.mark.slow
def test_a_frequent_task_with_a_job_of_its_own_moves_while_a_long_task_is_running(deployment):
    (deployment.directory / "reminders").mkdir()
    reminders, reports = TaskLedger(deployment.directory / "reminders"), deployment.ledger
    deployment.write("app.py", replaced(code_block(PAGE, "# schedulers.py"), 'minute="*/5"', 'second="*"') + WSGI_APPLICATION)
    first, second = start_and_scale_up(deployment, GUNICORN, reports, ("reminders", "report"))
    tags = first.agent.members()[first.agent.name]["tags"]
    assert (tags["job:reminders"], tags["job:report"]) == ("running:3:sticky", f"running:{STOP_TIMEOUT_S}:sticky")
    assert [replica_of(worker) for worker in reminders.runners()] == [first.agent.name]
    deployment.write("hold", "")
    wait_until(lambda: reports.entries()[-1][1] == "begin", "a report is running")
    first.agent.cli("maint", "-enable")
    reminders.wait_runner(other_than=[first.agent.name])
    assert "has not stopped" not in first.log()
    assert [replica_of(worker) for worker in reports.runners()] == [first.agent.name]
    (deployment.directory / "hold").unlink()
    reports.wait_runner(other_than=[first.agent.name])
    reports.assert_no_overlap()


def daily(due):
    return "hour={0.tm_hour}, minute={0.tm_min}, second={0.tm_sec}".format(time.gmtime(due))


def wait_stored(deployment, due):
    def next_runs():
        with contextlib.closing(sqlite3.connect(deployment.directory / "shop.db")) as database:
            with contextlib.suppress(sqlite3.OperationalError):  # The table does not exist yet.
                return database.execute("SELECT next_run_time FROM apscheduler_jobs").fetchall()
        return []
    wait_until(lambda: ((due,) in next_runs(), next_runs()), f"the next run is at {due}", timeout_after(STOP_TIMEOUT_S))


@pytest.mark.slow
@pytest.mark.parametrize("gap", ["crash", "another task"])
def test_the_database_store_makes_up_once_for_a_run_that_was_due_without_a_runner(cluster, deployment, gap):
    """The first release also shows that a changed schedule takes effect. The run is due soon after the second one has
    started, while its scheduler is dead, or is waiting for another task in order to stop."""
    def release(due, other_task=""):
        apscheduler_with_a_database(deployment, daily(due))
        source = (deployment.directory / "app.py").read_text("utf-8")
        deployment.write("app.py", replaced(source, "scheduler.resume()", f"scheduler.resume(){other_task}"))
        replica = deployment.start_beside(agent, GUNICORN)
        wait_stored(deployment, due)
        return replica
    agent, ledger = cluster.agent(OURS, "web-0"), deployment.ledger
    release(int(time.time()) + 3600).stop()
    due = int(time.time()) + STOP_TIMEOUT_S - HOLD_S
    wait_until_due = f"; import time; scheduler.add_job(time.sleep, args=[{due} + 2 - time.time()])"
    replica = release(due, wait_until_due if gap == "another task" else "")
    time.sleep(1)
    if gap == "crash":
        replica.kill()
    else:
        replica.stop()
    time.sleep(max(0, due + 2 - time.time()))
    assert not ledger.entries()

    for _ in range(2):
        replica = release(due + 24 * 3600)
        wait_until(lambda: agent.members()["web-0"]["tags"].get("job:scheduler", "").startswith("running"), "the job is claimed")
        time.sleep(HOLD_S)
        replica.stop()
        assert [step for _, step in ledger.entries()] == ["begin", "end"]
