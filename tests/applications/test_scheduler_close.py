"""What close() does to the programs in examples/schedulers, when one of their tasks or a signal handler calls it."""

import sys

import pytest

from agents import OURS, wait_until
from deployment import replaced
from node_packages import link_node_packages
from scheduler_examples import EVERY_SECOND, example

pytestmark = [pytest.mark.unsanitized, pytest.mark.slow]

SHOP = "from shop import send_reminders, send_report"
THREADS = """
import asyncio, shop, signal
def close():
    cluster.close()
    shop.record("closed")
signal.signal(signal.SIGTERM, lambda *_: close())
"""
COROUTINES = """
import async_shop, shop, signal
def close():
    CLUSTER.close()
    shop.record("closed")
async def aclose():
    await CLUSTER.aclose()
    shop.record("closed")
"""
SERVE = """
async def serve():
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, lambda: HANDLER)
    async with lifespan(app):
        await asyncio.Event().wait()
asyncio.run(serve())
"""


def python(deployment, task):
    tasks = f"def send_report(): {task}\nsend_reminders = shop.send_reminders"
    source = replaced(replaced(example("job_per_task.py"), SHOP, THREADS + tasks), 'minute="*/5"', EVERY_SECOND)
    deployment.write("app.py", source + "while True: signal.pause()\n")
    return sys.executable, "app.py"


def fastapi(deployment, task, handler="None"):
    tasks = f"async def send_report(): {task}\nsend_reminders = async_shop.send_reminders"
    source = replaced(replaced(example("fastapi_scheduler.py"), SHOP, COROUTINES + tasks), 'minute="*/5"', EVERY_SECOND)
    source = replaced(source, "        yield", "        globals()['CLUSTER'] = cluster\n        yield")
    deployment.write("app.py", source + SERVE.replace("HANDLER", handler))
    return sys.executable, "app.py"


def node_cron(deployment, task):
    link_node_packages(deployment.directory, "node-cron")
    tasks = f"""
        import {{ appendFileSync }} from "node:fs";
        import * as shop from "./shop.mjs";
        const close = async () => {{
          await cluster.close();
          appendFileSync("ledger", "web-0/0 closed\\n");
        }};
        const sendReminders = shop.sendReminders;
        const sendReport = async () => {{ {task} }};"""
    source = replaced(example("node-cron.mjs"), 'import { sendReminders, sendReport } from "./shop.mjs";', tasks)
    source = replaced(source, "await cluster.close();\n  process.exit();", "await close();")
    deployment.write("app.mjs", replaced(source, "*/5 * * * *", "* * * * * *"))
    return "node", "app.mjs"


def start(cluster, deployment, command):
    (deployment.directory / "reminders").mkdir()
    return deployment.start_beside(cluster.agent(OURS, "web-0"), command)


def steps(deployment):
    return [step for _, step in deployment.ledger.entries()]


def wait_step(deployment, step):
    wait_until(lambda: (step in steps(deployment), steps(deployment)), f"the ledger has {step!r}")


CLOSING_TASKS = {
    "a job per task": lambda deployment: python(deployment, "close()"),
    "FastAPI, blocking": lambda deployment: fastapi(deployment, "close()"),
    "FastAPI, awaiting": lambda deployment: fastapi(deployment, "await aclose()"),
    "node-cron": lambda deployment: node_cron(deployment, "await close();"),
}


@pytest.mark.parametrize("recipe", CLOSING_TASKS)
def test_a_task_that_closes_the_cluster_does_not_wait_an_hour_for_itself(cluster, deployment, recipe):
    replica = start(cluster, deployment, CLOSING_TASKS[recipe](deployment))
    wait_step(deployment, "closed")
    wait_until(lambda: not any(value.startswith("running") for value in replica.agent.members()["web-0"]["tags"].values()),
               "the jobs are handed over")


CLOSING_HANDLERS = {
    "a job per task": lambda deployment: python(deployment, "shop.send_report()"),
    "FastAPI": lambda deployment: fastapi(deployment, "await async_shop.send_report()", "asyncio.ensure_future(aclose())"),
    "node-cron": lambda deployment: node_cron(deployment, "await shop.sendReport();"),
}


@pytest.mark.parametrize("recipe", CLOSING_HANDLERS)
def test_a_signal_handler_that_closes_the_cluster_waits_for_a_long_task(cluster, deployment, recipe):
    deployment.write("hold", "")
    replica = start(cluster, deployment, CLOSING_HANDLERS[recipe](deployment))
    wait_step(deployment, "begin")
    replica.process.terminate()
    wait_until(lambda: "Waiting for job" in replica.log(), "close() has outlasted the stop timeout")
    (deployment.directory / "hold").unlink()
    wait_step(deployment, "closed")
    assert steps(deployment) == ["begin", "end", "closed"] and "may run twice" not in replica.log()


def test_a_signal_handler_that_blocks_the_loop_of_a_task_does_not_wait_an_hour_for_it(cluster, deployment):
    deployment.write("hold", "")
    replica = start(cluster, deployment, fastapi(deployment, "await async_shop.send_report()", "close()"))
    wait_step(deployment, "begin")
    replica.process.terminate()
    wait_step(deployment, "closed")
    assert "use `await aclose()`" in replica.log()
