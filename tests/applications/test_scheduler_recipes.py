"""The programs in examples/schedulers. Their report is due every second too, and takes as long as the test holds it."""

import contextlib
import sqlite3
import sys
import time
from hashlib import sha256

import pytest

from agents import OURS, TIMEOUT_S, wait_until
from deployment import GUNICORN, UVICORN, replaced
from node_packages import link_node_packages
from scheduler_examples import EVERY_SECOND, example
from servers import require_modules
from task_ledger import TaskLedger, replica_of

pytestmark = pytest.mark.unsanitized

HOLD_S = 7  # longer than the five seconds that a job gets after a failure
WSGI_APPLICATION = "app = lambda environment, start_response: []\n"
PROGRAM = (sys.executable, "-c", "import signal, sys; signal.signal(signal.SIGTERM, lambda *_: sys.exit()); "
                                 "import app; signal.pause()")


@pytest.fixture
def reminders(deployment):
    (deployment.directory / "reminders").mkdir()
    return TaskLedger(deployment.directory / "reminders")


def nightly(deployment):
    write_nightly(deployment, f"send_report, {EVERY_SECOND}", reminders=EVERY_SECOND)
    return GUNICORN, ["reminders", "report"]


def job_per_task(deployment):
    deployment.write("app.py", replaced(example("job_per_task.py"), 'minute="*/5"', EVERY_SECOND) + WSGI_APPLICATION)
    return GUNICORN, ["reminders", "report"]


def fastapi(deployment):
    source = replaced(example("fastapi_scheduler.py"), 'minute="*/5"', EVERY_SECOND)
    deployment.write("asgi.py", replaced(source, "from shop", "from async_shop"))
    return UVICORN, ["reminders", "report"]


def node_cron(deployment):
    link_node_packages(deployment.directory, "node-cron")
    deployment.write("app.mjs", replaced(example("node-cron.mjs"), "*/5 * * * *", "* * * * * *"))
    return ("node", "app.mjs"), ["reminders", "report"]


@pytest.mark.parametrize("recipe", [job_per_task, fastapi, node_cron, pytest.param(nightly, marks=pytest.mark.slow)])
def test_a_scheduler_stays_in_a_scale_up_and_a_move_neither_cuts_its_long_task_nor_pauses_the_other(
        cluster, deployment, reminders, recipe):
    reports, (command, jobs) = deployment.ledger, recipe(deployment)

    def move_during_a_report(runner, action):
        def steps():
            return [step for worker, step in reports.entries() if replica_of(worker) == runner.agent.name]
        busy = reports.wait_runner(other_than={*names} - {runner.agent.name}, tasks=2)
        deployment.write("hold", "")
        wait_until(lambda: steps()[-1] == "begin", "a report is running")
        action()
        # An old uvicorn stops its workers one at a time, so another one of them may take over at first.
        reminders.wait_runner(other_than=[busy])
        time.sleep(HOLD_S)
        assert steps()[-1] == "begin"
        (deployment.directory / "hold").unlink()
        wait_until(lambda: steps()[-1] == "end", "the report has finished")

    # The second replica would take the first job if that were not sticky.
    names = sorted(("web-0", "web-1"), key=lambda name: sha256(f"{jobs[0]}\n{name}".encode()).digest())
    first = deployment.start_beside(cluster.agent(OURS, names[0]), command)
    runner = reminders.wait_runner(tasks=2)
    reports.wait_runner(tasks=1)
    second = deployment.start_beside(cluster.grow(OURS, names[1], join=[first.agent]), command)
    wait_until(lambda: all(f"job:{job}" in first.agent.members()[names[1]]["tags"] for job in jobs), "the new candidate is known")
    assert reminders.wait_runner(tasks=5) == runner

    move_during_a_report(first, lambda: first.agent.cli("maint", "-enable"))
    first.agent.cli("maint", "-disable")
    move_during_a_report(second, second.process.terminate)
    assert second.process.wait(TIMEOUT_S) == 0
    assert "may run twice" not in first.log() + second.log()
    reminders.assert_no_overlap()
    reports.wait_runner(other_than=[second.agent.name], tasks=1)
    reports.assert_no_overlap()


# --- the schedule in a database ---


def write_nightly(deployment, report, reminders=None, imports=""):
    """`report` is a task and its schedule. The reminders have a job only if they have a schedule."""
    require_modules("sqlalchemy")
    source = replaced(example("nightly.py"), "send_report, hour=3", report)
    source = replaced(source, "cluster = ", f"{imports}\ncluster = ")
    source = replaced(source, "minute=30", reminders) if reminders else replaced(source, 'cluster.job("reminders"', "# ")
    deployment.write("app.py", source + WSGI_APPLICATION)


def daily(due):
    return "hour={0.tm_hour}, minute={0.tm_min}, second={0.tm_sec}".format(time.localtime(due))


def execute(deployment, statement):
    path = deployment.directory / "shop.db"
    with contextlib.closing(sqlite3.connect(path, isolation_level=None, timeout=TIMEOUT_S)) as database:
        return database.execute(statement).fetchall()


def wait_stored(deployment, *times):
    def stored():
        with contextlib.suppress(sqlite3.OperationalError):  # The table does not exist yet.
            found = sorted(due for due, in execute(deployment, "SELECT next_run_time FROM report_schedule"))
            return found == sorted(times), found
        return False
    wait_until(stored, f"the next runs are at {times}")


def runs(ledger):
    return [step for _, step in ledger.entries()].count("begin")


@pytest.mark.slow
@pytest.mark.parametrize("has_moved", [False, True])
def test_a_missed_run_is_made_up_once_even_if_its_function_has_moved(cluster, deployment, has_moved):
    def release(module, next_run):
        for old in deployment.directory.glob("*_tasks.py"):
            old.unlink()
        deployment.write(f"{module}.py", "import shop\ndef report():\n    shop.send_report()\n")
        write_nightly(deployment, f"report, {daily(due)}", imports=f"from {module} import report")
        replica = deployment.start_beside(agent, PROGRAM)
        wait_stored(deployment, next_run)
        return replica
    agent, due = cluster.agent(OURS, "web-0"), int(time.time()) - 60
    tomorrow = due + 24 * 3600
    release("old_tasks", tomorrow).kill()
    execute(deployment, f"UPDATE report_schedule SET next_run_time = {due}")  # as if the job had stopped just before
    assert runs(deployment.ledger) == 0
    for _ in range(2):
        replica = release("new_tasks" if has_moved else "old_tasks", tomorrow)
        wait_until(lambda: agent.members()["web-0"]["tags"].get("job:report", "").startswith("running"), "the job is claimed")
        time.sleep(HOLD_S)
        replica.stop()
        assert runs(deployment.ledger) == 1


@pytest.mark.slow
def test_a_changed_schedule_replaces_the_stored_one(cluster, deployment):
    agent, soon = cluster.agent(OURS, "web-0"), int(time.time()) + 3600
    for due in soon, soon + 3600:
        write_nightly(deployment, f"send_report, {daily(due)}")
        replica = deployment.start_beside(agent, PROGRAM)
        wait_stored(deployment, due)
        replica.stop()


OUTAGES = {
    "no writes": ("CREATE TRIGGER outage BEFORE UPDATE ON report_schedule BEGIN SELECT RAISE(FAIL, 'read-only'); END",
                  "DROP TRIGGER outage"),
    # This one begins just after a run has started, and ends APScheduler's thread.
    "no record of a run": ("CREATE TRIGGER outage BEFORE UPDATE ON report_schedule WHEN NEW.next_run_time != OLD.next_run_time "
                           "BEGIN SELECT RAISE(FAIL, 'read-only'); END", "DROP TRIGGER outage"),
    "no reads": ("ALTER TABLE report_schedule RENAME job_state TO hidden",
                 "ALTER TABLE report_schedule RENAME hidden TO job_state"),
}


@pytest.mark.slow
@pytest.mark.parametrize("outage", OUTAGES)
def test_the_job_fails_while_its_database_does_and_runs_again_afterward(deployment, outage):
    begin, end = OUTAGES[outage]
    write_nightly(deployment, 'send_report, second="*/3"')
    replica, = deployment.start(PROGRAM, count=1)
    deployment.ledger.wait_runner(tasks=1)
    execute(deployment, begin)
    wait_until(lambda: "Job 'report' has failed" in replica.log(), "the job has failed")
    execute(deployment, end)
    deployment.ledger.wait_runner(tasks=2)


@pytest.mark.slow
def test_no_run_starts_that_the_database_cannot_record(deployment):
    """It would be repeated after the outage."""
    write_nightly(deployment, 'send_report, second="*/10"')
    replica, = deployment.start(PROGRAM, count=1)
    deployment.ledger.wait_runner(tasks=1)
    wait_until(lambda: execute(deployment, "SELECT next_run_time FROM report_schedule")[0][0] > time.time(), "it is recorded")
    execute(deployment, OUTAGES["no writes"][0])
    before = runs(deployment.ledger)
    wait_until(lambda: "Job 'report' has failed" in replica.log(), "the job has failed")
    assert runs(deployment.ledger) == before
