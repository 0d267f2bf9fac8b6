"""Behind any common wrapper, a worker gets SIGTERM without delay, and can finish the task that it is running."""

import os
import shutil
import sys
import time
from pathlib import Path

import pytest

from agents import OURS, wait_until
from jobs import Watches
from namespace import NEEDS_ROOT, can_switch_user

# The task has a process group of its own, in which it also leaves an orphan. It ends when the test says so.
WORKER = f"""#!/bin/sh
exec {sys.executable} -IS - <<'END'
import pathlib, signal, subprocess
signal.signal(signal.SIGTERM, lambda *_: pathlib.Path("terminated").touch())
task = "(sleep 100 &); touch started; until [ -e finish ]; do sleep 0.1; done"
pathlib.Path("status").write_text(str(subprocess.call(task, shell=True, start_new_session=True)))
END
"""
LOGGED = "#!/bin/bash\nexec > >(tee -a log) 2>&1\nexec timeout 1h ./worker\n"
# Stays in the job's own group until the task is done, so a SIGTERM that waits for that group never arrives.
BYSTANDER = "(trap '' TERM; touch ready; until [ -e status ]; do sleep 0.1; done) & until [ -e ready ]; do sleep 0.1; done"

WRAPPERS = {
    "none": "./worker",
    "timeout": "timeout 1h ./worker",
    "tee and timeout": "./logged",
    "tee between two timeouts": "timeout 2h ./logged",
    "flock": "flock lock ./worker",
    "setsid": "setsid -w ./worker",
    "pipeline": "./worker | cat",
    "pipeline that reads to the end": "timeout 1h ./worker | (trap '' TERM; cat)",
    "timeout beside a daemon": f"setsid -f sleep 100; {BYSTANDER}; timeout 1h ./worker",
    "su": f"{BYSTANDER}; su -s /bin/sh -c './worker; true' nobody",
    "runuser": f"{BYSTANDER}; runuser -s /bin/sh -c './worker; true' nobody",
    "runuser -u": "runuser -u nobody -- sh -c './worker; true'",
}


@pytest.fixture(scope="module")
def agent(shared_cluster):
    return shared_cluster.agent(OURS, "db-1", profile="local")


@pytest.fixture
def stop_job(agent, tmp_path):
    """Starts a job, asks its watch to exit, and returns the watch once the worker has got SIGTERM."""
    def start_and_stop(command):
        leader = watch(agent, "-delay=0", "-stop-timeout=10m", f"-run=cd {tmp_path}; {command}; true")
        wait_until((tmp_path / "started").exists, "the task has started")
        leader.process.terminate()
        wait_until((tmp_path / "terminated").exists, "the worker gets SIGTERM")
        return leader

    tmp_path.chmod(0o777)  # su starts a new session only for a user other than root
    for name, text in ("worker", WORKER), ("logged", LOGGED):
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    with Watches() as watch:
        yield start_and_stop
        (tmp_path / "finish").touch()


@pytest.mark.parametrize("wrapper", WRAPPERS)
def test_a_wrapped_worker_gets_sigterm_and_finishes_its_task(stop_job, tmp_path, wrapper):
    program = wrapper.split()[0]
    if program in ("su", "runuser") and not (can_switch_user() and shutil.which(program)):
        pytest.skip(NEEDS_ROOT)
    leader = stop_job(WRAPPERS[wrapper])
    time.sleep(0.3)  # gives a wrong signal the chance to reach the task
    (tmp_path / "finish").touch()
    leader.wait("first", "not-first")
    assert (tmp_path / "status").read_text() == "0"


def test_a_slow_stop_does_not_keep_scanning_the_process_table(stop_job):
    leader = stop_job("setsid -w sh -c 'trap \"touch terminated\" TERM; touch started; "
                      "until [ -e finish ]; do sleep 0.1; done'")
    counters = Path(f"/proc/{leader.worker()}/io")
    if not os.access(counters, os.R_OK):
        pytest.skip("the kernel has no I/O accounting")

    def reads_nothing():
        before = counters.read_text()
        time.sleep(1)
        return counters.read_text() == before
    wait_until(reads_nothing, "the watch reads nothing for a second")
