"""Job control for the commands that lend their terminal, and the end of a drain when the agent stalls."""

import contextlib
import os
import pty
import select
import signal
import subprocess
import time

import pytest

from agents import OURS, TIMEOUT_S, environment, wait_until

CTRL_C, CTRL_Z = "\x03", "\x1a"
QUESTIONS = "exec </dev/tty; echo asking; read a; echo got-$a; read b; echo got-$b"
MAINT = "maint -service=web -delay=0 -run='. ./questions'"
LENDERS = {"maint": MAINT, "render": "render -once -run='. ./questions' template out",
           "watch": "watch -first -exec='. ./questions'"}
RPC_TIMEOUT_S = 30


@pytest.fixture
def agent(cluster):
    return cluster.agent(OURS, "a", config={"services": {"web": 80}})


def is_drained(agent):
    return agent.members()["a"]["tags"]["svc:web"] == "80:maint"


# --- job control ---


@pytest.fixture
def type_keys(agent, tmp_path):
    """Types into an interactive shell, and waits for a text to appear."""
    (tmp_path / "questions").write_text(QUESTIONS)
    (tmp_path / "template").write_text("text")
    shell, terminal = pty.fork()
    if shell == 0:
        os.chdir(tmp_path)
        os.execvpe("env", ["env", "--default-signal", "bash", "--norc", "--noediting", "-i"],
                   environment(SERF=OURS.path, SERF_RPC_ADDR=agent.rpc_address, HISTFILE="", LC_ALL="C"))

    def exchange(keys, wanted):
        os.write(terminal, keys.encode())
        seen = ""
        while wanted not in seen:
            assert select.select([terminal], [], [], TIMEOUT_S)[0], f"no {wanted} in {seen!r}"
            seen += os.read(terminal, 4096).decode()
        return seen
    yield exchange
    os.close(terminal)
    os.waitpid(shell, 0)


def answer_first_question(type_keys, line):
    type_keys(f"{line}\n", "asking")
    type_keys("one\n", "got-one")


@pytest.mark.parametrize("command", LENDERS.values(), ids=LENDERS)
def test_ctrl_z_returns_to_the_shell_and_fg_to_the_command(type_keys, command):
    answer_first_question(type_keys, f"$SERF {command}")
    type_keys(CTRL_Z, "Stopped")
    type_keys("fg\ntwo\n", "got-two")


def test_a_suspended_run_keeps_its_drain_until_it_is_killed(agent, type_keys):
    answer_first_question(type_keys, f"$SERF {MAINT}")
    assert "the drain stays" in type_keys(CTRL_Z, "Stopped") and is_drained(agent)
    type_keys("kill %1\n", "interrupted by signal")
    assert not is_drained(agent)


def test_a_command_that_asked_in_the_background_gets_the_terminal_after_fg(type_keys):
    answer_first_question(type_keys, f"$SERF {MAINT}")
    type_keys(CTRL_Z, "Stopped")
    type_keys("bg; sleep 0.3; fg\ntwo\n", "out of maintenance")


def test_without_a_shell_to_return_to_the_command_goes_on(type_keys):
    answer_first_question(type_keys, f"exec $SERF {MAINT}")
    type_keys(f"{CTRL_Z}two\n", "got-two")


@pytest.mark.parametrize("job", ["sh -c 'read answer </dev/tty'", "stty -F /dev/tty -echo",
                                 "sh -c 'timeout 1h head -1 /dev/tty; true'"], ids=["read", "echo off", "in another group"])
def test_a_job_that_prompts_is_said_to_wait_for_the_terminal(type_keys, job):
    type_keys(f"$SERF run -delay=0 a -- {job}\n", "the job is stopped, waiting for the terminal")
    assert "the job is stopped" not in type_keys(CTRL_C, "not-first")


def test_a_job_that_prints_or_is_paused_is_not_said_to_wait_for_the_terminal(type_keys):
    job = "echo printed >/dev/tty; (sleep 1.2; kill -CONT $$) & kill -STOP $$; wait"
    assert "the job is stopped" not in type_keys(f"$SERF run -delay=0 a -- sh -c '{job}'\n", "exited with status 0")
    type_keys(CTRL_C, "not-first")


def test_ctrl_c_ends_the_command_and_the_drain(agent, type_keys):
    answer_first_question(type_keys, f"$SERF {MAINT}")
    type_keys(CTRL_C, "status 130")
    assert not is_drained(agent)


# --- a stalled agent ---


@contextlib.contextmanager
def run_that_stalls(agent):
    with subprocess.Popen([OURS.path, "maint", f"-rpc-addr={agent.rpc_address}", "-service=web", "-delay=0",
                           f"-run=kill -STOP {agent.process.pid}"], stderr=subprocess.PIPE, text=True,
                          env=environment()) as process:
        try:
            assert "waiting for the agent" in process.stderr.readline()
            yield process
        finally:
            agent.process.send_signal(signal.SIGCONT)


@pytest.mark.slow
def test_the_drain_ends_after_a_stall_that_outlasts_the_rpc_timeout(agent):
    with run_that_stalls(agent) as process:
        time.sleep(2 * RPC_TIMEOUT_S)
    assert process.returncode == 0 and not is_drained(agent)


def test_the_drain_ends_even_if_the_user_stops_waiting_for_the_agent(agent):
    with run_that_stalls(agent) as process:
        process.send_signal(signal.SIGINT)
        process.communicate(timeout=TIMEOUT_S)
        assert process.returncode == 128 + signal.SIGINT
    wait_until(lambda: not is_drained(agent), "the drain ends")


def test_a_run_does_not_wait_for_an_agent_that_has_exited(agent):
    done = agent.run("maint", "-service=web", "-delay=0", f"-run=kill -KILL {agent.process.pid}")
    agent.kill()
    assert done.returncode == 1 and "Error connecting" in done.stdout
