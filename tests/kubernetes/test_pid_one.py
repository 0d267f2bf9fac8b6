"""The program as PID 1 of a container."""

import os
import shutil
import signal
import subprocess

import pytest

from agents import OURS, TIMEOUT_S, environment, wait_until

PID_NAMESPACE = ["unshare", "--pid", "--fork", "--mount-proc", "--kill-child"]


@pytest.fixture
def first_of(cluster):
    """Starts words as process 1 of a PID namespace; returns the process outside and the log."""
    if not shutil.which("unshare") or subprocess.run([*PID_NAMESPACE, "true"], capture_output=True,
                                                     check=False).returncode != 0:
        pytest.skip("no PID namespace can be made here")

    started = []

    def start(*words):
        log = cluster.directory / "log"
        with open(log, "wb") as output:
            process = subprocess.Popen([*PID_NAMESPACE, *words], stdin=subprocess.DEVNULL,
                                       stdout=output, stderr=output, env=environment())
        started.append(process)
        return process, log
    yield start
    for process in started:
        process.kill()
        process.wait()


def child_of(process):
    with open(f"/proc/{process.pid}/task/{process.pid}/children", encoding="ascii") as file:
        return next(iter(file.read().split()), None)


def open_for_writing(path):
    """A descriptor once a process reads the pipe, else None."""
    try:
        return os.open(path, os.O_WRONLY | os.O_NONBLOCK)
    except OSError:
        return None


def test_a_signal_during_the_start_is_not_lost(cluster, first_of):
    """Startup blocks while reading its configuration from a pipe. SIGTERM arrives, and then the configuration. The
    kernel drops signals to PID 1 that have no handler."""
    pipe = cluster.directory / "slow.json"
    os.mkfifo(pipe)
    process, log = first_of(OURS.path, "agent", "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:7399",
                            f"-config-file={pipe}")
    writer = wait_until(lambda: open_for_writing(pipe), "the agent reads its configuration")
    agent = wait_until(lambda: child_of(process), "the agent is process 1 of its namespace")
    os.kill(int(agent), signal.SIGTERM)
    os.write(writer, b'{"leave_on_terminate": true}')
    os.close(writer)
    try:
        process.wait(75)
    except subprocess.TimeoutExpired:
        process.kill()
        raise AssertionError(f"it runs on:\n{log.read_text()}") from None
    assert "Caught signal: terminated" in log.read_text()


@pytest.fixture
def agent(cluster):
    return cluster.agent(OURS, "web-1", profile="local")


@pytest.mark.parametrize("words", [
    ["wait", "-alive=9"], ["watch"], ["monitor"], ["query", "-timeout=60s", "unanswered"],
    ["render", "/dev/null", "/dev/stdout"]], ids=lambda words: words[0])
def test_a_command_ends_with_its_pod(agent, first_of, words):
    process, log = first_of(OURS.path, words[0], f"-rpc-addr={agent.rpc_address}", *words[1:])
    agent.wait_log("agent.ipc: Accepted client: ")
    os.kill(int(wait_until(lambda: child_of(process), "it is process 1")), signal.SIGTERM)
    assert process.wait(TIMEOUT_S) == (0 if words[0] == "render" else 128 + signal.SIGTERM), log.read_text()


@pytest.mark.parametrize("command", ["render", "watch"])
def test_a_command_reaps_the_orphans_of_its_scripts(agent, first_of, tmp_path, command):
    """As `haproxy -D`, which puts itself into the background."""
    ended, template = tmp_path / "ended", tmp_path / "template"
    template.write_text("{{each}}{{tag.version}}{{end}}", encoding="ascii")
    script = f"(setsid sh -c 'echo $$ >> {ended}' &)"
    words = {"render": [f"-run={script}", "-interval=0s", template, tmp_path / "file"],
             "watch": [f"-exec={script}"]}[command]
    process, log = first_of(OURS.path, command, f"-rpc-addr={agent.rpc_address}", *words)
    agent.wait_log("agent.ipc: Accepted client: ")
    first = int(wait_until(lambda: child_of(process), "it is process 1"))
    for version in range(3):
        agent.cli("tags", f"-set=version={version}")
        wait_until(lambda: ended.exists() and len(ended.read_text().split()) > version,
                   f"a script ran: {log.read_text()}")
    with open(f"/proc/{first}/task/{first}/children", encoding="ascii") as file:
        wait_until(lambda: file.seek(0) == 0 and len(file.read().split()) == 1,
                   "only the command itself is left")
