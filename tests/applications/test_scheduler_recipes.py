"""The manual's recipes for APScheduler and node-cron, with a task every second."""

import re
import time

import pytest

from agents import TIMEOUT_S, timeout_after, wait_until
from deployment import GUNICORN, UVICORN, replaced
from manual import code_block
from node_packages import link_node_packages
from task_ledger import replica_of

pytestmark = pytest.mark.unsanitized

PAGE = "schedulers.md"
# Long enough for a successor to begin a task, if the job were handed over too early. The stop timeout is far longer.
HOLD_S = 5
STOP_TIMEOUT_S = 15
WSGI_APPLICATION = "app = lambda environment, start_response: []\n"


def apscheduler(deployment):
    recipe = replaced(code_block(PAGE, "# scheduler.py"), 'minute="*/5"', 'second="*"')
    recipe = replaced(recipe, "run_scheduler)", f"run_scheduler, stop_timeout={STOP_TIMEOUT_S})")
    deployment.write("app.py", recipe + WSGI_APPLICATION)
    return GUNICORN


def apscheduler_in_fastapi(deployment):
    recipe = replaced(code_block(PAGE, "reports:app"), 'minute="*/5"', 'second="*"')
    recipe = replaced(recipe, "run_scheduler)", f"run_scheduler, stop_timeout={STOP_TIMEOUT_S})")
    deployment.write("asgi.py", replaced(recipe, "from shop", "from async_shop") + "app.router.lifespan_context = lifespan\n")
    return UVICORN


def node_cron(deployment):
    """The recipe replaces the consumer of the Express application."""
    link_node_packages(deployment.directory, "express", "lru-cache", "node-cron")
    express = code_block("client-libraries.md", "// node app.mjs")
    application, count = re.subn(r'(?s)cluster\.job\("consumer".*?\n}\);\n', "", express)
    assert count == 1
    recipe = replaced(code_block(PAGE, "// app.mjs: a scheduler"), "*/5 * * * *", "* * * * * *")
    deployment.write("app.mjs", application + replaced(recipe, "\n});", f"\n}}, {{ stopTimeout: {STOP_TIMEOUT_S * 1000} }});"))
    return "node", "app.mjs"


@pytest.mark.parametrize("recipe", [apscheduler, apscheduler_in_fastapi, node_cron])
def test_a_scheduler_finishes_its_task_before_it_moves_and_can_move_back(deployment, recipe):
    ledger = deployment.ledger

    def during_a_task(action):
        deployment.write("hold", "")
        wait_until(lambda: ledger.entries()[-1][1] == "begin", "a task is running")
        action()
        time.sleep(HOLD_S)
        (deployment.directory / "hold").unlink()
    replicas = deployment.start(recipe(deployment))
    first = deployment.replicas[replica_of(ledger.wait_runner(tasks=2, seconds=timeout_after(STOP_TIMEOUT_S)))]
    second, = set(replicas) - {first}
    during_a_task(lambda: first.agent.cli("maint", "-enable"))
    ledger.wait_runner(other_than=[first.agent.name], tasks=2)
    during_a_task(second.process.terminate)
    ledger.wait_runner(other_than=[second.agent.name], tasks=2)
    ledger.assert_no_overlap()
    assert second.process.wait(TIMEOUT_S) == 0
