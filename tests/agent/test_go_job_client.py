"""The Go client in docs/jobs.md follows each of the page's rules."""

import shutil
import signal
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest

from agents import OURS, TIMEOUT_S, BackgroundCommand, environment
from jobs import Job
from manual import code_block

pytestmark = [pytest.mark.slow, pytest.mark.unsanitized]


@pytest.fixture
def program(tmp_path):
    if not shutil.which("go"):
        pytest.skip("go is not installed: tools/install-packages slow-test")
    (tmp_path / "job.go").write_text(code_block("jobs.md", "func RunJob"), "utf-8")
    shutil.copy(Path(__file__).with_name("client_drivers") / "job_driver.go", tmp_path)
    for command in ["vet"], ["build", "-o", "driver"]:
        subprocess.run(["go", *command, "job.go", "job_driver.go"], cwd=tmp_path, check=True)
    return tmp_path / "driver"


def test_the_manuals_client_never_overlaps_and_reports_its_failures(program, cluster, tmp_path):
    job = Job(tmp_path, "backup")
    (job.directory / "fail-once").touch()
    other = cluster.agent(OURS, "db-1")
    preferred = cluster.grow(OURS, "db-2", join=[other])
    with ExitStack() as stack:
        def start(agent):
            return stack.enter_context(BackgroundCommand([program, job.directory, agent.name],
                                                         env=environment(SERF_RPC_ADDR=agent.rpc_address)))
        start(other)
        other.wait_log("has failed, .*: the queue is down")
        job.wait_runner([other])
        workers = [start(preferred) for _ in range(2)]
        job.wait_runner([preferred])  # after a stop record

        preferred.process.send_signal(signal.SIGSTOP)
        job.wait_runner([other])  # after silence
        preferred.process.send_signal(signal.SIGCONT)
        job.wait_runner([preferred])

        preferred.kill()
        job.wait_runner([other])  # after the end of the stream
        preferred.start()
        job.wait_runner([preferred])

        for worker in workers:
            worker.terminate()
        assert [worker.wait(TIMEOUT_S) for worker in workers] == [0, 0]
        job.wait_runner([other])
    assert job.overlaps() == []
    assert len(other.log_lines("has failed, and restarts") + preferred.log_lines("has failed, and restarts")) == 1
