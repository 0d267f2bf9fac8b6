"""The example of an async consumer without a web server, and how it ends."""

import sys

import pytest

import servers
from agents import TIMEOUT_S, wait_until
from deployment import replaced

pytestmark = pytest.mark.unsanitized

LOOP = "    while not stopping.is_set():\n"
LOG_STOP = """\
    told = asyncio.ensure_future(stopping.wait())
    told.add_done_callback(lambda _: print("told to stop", flush=True))
"""


def start(deployment, *messages):
    (deployment.directory / "queue").mkdir()
    for message in messages:
        deployment.write(f"queue/{message}", "")
    source = replaced(servers.example("asyncio_worker.py"), "from shop", "from queue_shop")
    deployment.write("app.py", replaced(source, LOOP, LOG_STOP + LOOP))
    replica, = deployment.start((sys.executable, "app.py"), count=1)
    wait_until(deployment.ledger.entries, "the job runs")
    return replica


def test_the_worker_finishes_its_message_at_sigterm_and_takes_no_other(deployment):
    deployment.write("hold", "")
    replica = start(deployment, "first", "second")
    replica.process.terminate()
    wait_until(lambda: "told to stop" in replica.log(), "the job is told to stop")
    (deployment.directory / "hold").unlink()
    assert replica.process.wait(TIMEOUT_S) == 0
    assert [step for _, step in deployment.ledger.entries()] == ["begin", "first"]
    assert (deployment.directory / "queue/second").exists()


def test_the_worker_stops_while_its_queue_is_empty(deployment):
    replica = start(deployment)
    replica.stop()
    assert {step for _, step in deployment.ledger.entries()} == {"empty"}
    assert "Waiting for job" not in replica.log()
