"""Without a stop timeout, a planned move waits for the work. tests/unit/agent/jobs/test_planned_moves.c has the bounds."""

import json
import os
import signal
import time

import pytest

from agents import OURS, TIMEOUT_S, timeout_after, wait_until
from http_api import Api
from jobs import Job

# Longer than the default stop timeout plus its margin, and than a lease that is not renewed.
TASK_S = 8
UNTIL_OVER = "touch stopping; until [ -e over ]; do sleep 0.1; done"
KILLED = "did not exit within 5s"


@pytest.fixture
def job(tmp_path):
    job = Job(tmp_path, "backup")
    yield job
    (job.directory / "over").touch()
    assert job.overlaps() == []


@pytest.fixture
def serf_run(cluster, job):
    """Starts a `serf run` whose job ends after SIGTERM only when the test says so. Its `log` has its standard error."""
    def start(agent, *flags):
        log = cluster.new_path("run", ".err")
        with open(log, "wb") as stderr:
            process = agent.background("run", *flags, job.key, "--", "sh", "-c",
                                       job.flags(agent, UNTIL_OVER)[1].removeprefix("-run="), stderr=stderr)
        process.log = log.read_text
        return process
    return start


def wait_log(process, text):
    wait_until(lambda: (text in process.log(), process.log()), f"it says {text}", timeout_after(5))


def wait_status(agent, runner):
    def shown():
        jobs = json.loads(agent.cli("status", "-format=json"))["jobs"]
        return [(each["summary"], each["runners"]) for each in jobs] == [(f"stopping on {runner.name}", [runner.name])], jobs
    wait_until(shown, "the status says what the job waits for")


def add_standby(cluster, runner, stand):
    standby = cluster.grow(OURS, join=[runner])
    candidate = stand(standby)
    wait_until(lambda: runner.members()[standby.name]["tags"].get("job:backup") == "standby:5", "the standby is known")
    return standby, candidate


MOVES = {
    "drain": lambda agent, command: agent.cli("maint", "-enable"),
    "sigterm": lambda agent, command: command.terminate(),
    "shutdown": lambda agent, command: agent.process.send_signal(signal.SIGINT),
}


@pytest.mark.parametrize("move, alive", [("drain", 1), ("sigterm", 1), ("shutdown", 1), ("drain", 2)])
def test_serf_run_lets_its_job_finish_and_the_successor_waits(cluster, job, serf_run, move, alive):
    runner = cluster.agent(OURS)
    cluster.grow(OURS, join=[runner])
    command = serf_run(runner, f"-alive={alive}")
    job.wait_runner([runner], timeout_after(10))
    successor, _ = add_standby(cluster, runner, lambda agent: serf_run(agent, f"-alive={alive}"))
    MOVES[move](runner, command)
    wait_log(command, f"waiting up to {'a minute' if move == 'shutdown' else 'an hour'} for the job to finish its work")
    wait_status(successor, runner)
    time.sleep(TASK_S * alive)
    assert job.runners() == [runner.name]
    (job.directory / "over").touch()
    job.wait_runner([successor])
    assert "killed" not in command.log()
    if move == "shutdown":
        assert runner.wait_exit() == 0


def test_serf_run_reports_that_a_shutdown_shortens_its_wait(cluster, job, serf_run):
    agent = cluster.agent(OURS)
    command = serf_run(agent, "-delay=0")
    job.wait_runner([agent])
    MOVES["sigterm"](agent, command)
    wait_log(command, "waiting up to an hour")
    MOVES["shutdown"](agent, command)
    wait_log(command, "waiting up to a minute")
    (job.directory / "over").touch()
    assert agent.wait_exit() == 0
    assert command.log().count("waiting up to") == 2


def test_a_second_ctrl_c_kills_the_job_and_a_second_sigterm_does_not(cluster, job, serf_run):
    agent = cluster.agent(OURS)
    command = serf_run(agent, "-delay=0")
    job.wait_runner([agent])
    command.send_signal(signal.SIGINT)
    wait_log(command, "press Ctrl-C again to kill it")
    command.terminate()
    time.sleep(1)
    assert job.runners() == [agent.name]
    command.send_signal(signal.SIGINT)
    assert command.wait(TIMEOUT_S) == 0
    assert job.runners() == [] and KILLED not in command.log()


TROUBLES = {
    "failing check": lambda agent, command: agent.cli("tags", "-set=svc:web=80:failing"),
    "crashed agent": lambda agent, command: agent.kill(),
    "killed command": lambda agent, command: os.kill(command.pid, signal.SIGKILL),
}


@pytest.mark.parametrize("trouble", TROUBLES)
def test_trouble_ends_the_wait_of_serf_run_after_five_seconds(cluster, job, serf_run, trouble):
    agent = cluster.agent(OURS, None, "-tag=svc:web=80:passing")
    command = serf_run(agent, "-delay=0", "-service=web")
    job.wait_runner([agent])
    agent.cli("maint", "-enable")
    wait_log(command, "waiting up to an hour")
    TROUBLES[trouble](agent, command)
    wait_log(command, KILLED)
    assert job.runners() == []


def test_a_task_finishes_if_its_service_returns_within_five_seconds(cluster, job, serf_run):
    agent = cluster.agent(OURS, None, "-tag=svc:web=80:passing")
    command = serf_run(agent, "-delay=0", "-service=web")
    stream = Api(agent).stand("report?service=web")
    stream.next("start")
    job.wait_runner([agent])
    agent.cli("tags", "-set=svc:web=80:failing")
    assert stream.next("stop")["timeout"] == 5
    wait_until((job.directory / "stopping").exists, "the job is told to stop")
    agent.cli("tags", "-set=svc:web=80:passing")
    assert stream.next("stop")["timeout"] > 3500
    for _ in range(2 * TASK_S):
        stream.next("heartbeat")
    assert job.runners() == [agent.name] and KILLED not in command.log()
    stream.close()


@pytest.mark.parametrize("reason, is_cut_short", [("disk swap", True), ("terminating", False)])
def test_a_drain_of_the_service_hides_its_failure_only_if_it_is_for_a_restart(cluster, job, serf_run, reason, is_cut_short):
    healthy = cluster.directory / "healthy"
    healthy.touch()
    check = {"command": f"test -e {healthy}", "interval": "200ms"}
    agent = cluster.agent(OURS, config={"services": {"web": {"check": check}}})
    command = serf_run(agent, "-delay=0", "-service=web")
    stream = Api(agent).stand("report?service=web")
    stream.next("start")
    job.wait_runner([agent])
    agent.cli("maint", "-enable", "-service=web", f"-reason={reason}")
    assert stream.next("stop")["timeout"] == 3600
    healthy.unlink()
    if is_cut_short:
        assert stream.next("stop")["timeout"] == 5
        wait_log(command, KILLED)
    else:
        assert [stream.next()["event"] for _ in range(2 * TASK_S)] == ["heartbeat"] * 2 * TASK_S
        assert job.runners() == [agent.name]
    stream.close()


def test_the_second_runner_of_a_shard_is_killed_after_five_seconds_when_two_sides_meet(cluster, job, serf_run):
    agents = [cluster.agent(OURS), cluster.agent(OURS)]
    commands = {agent: serf_run(agent, "-delay=0", "-sticky=false") for agent in agents}
    wait_until(lambda: len(job.runners()) == 2, "each side runs the job")
    (job.directory / "overlaps").unlink()
    agents[0].join(agents[1])
    winner = job.wait_runner([job.owner(agents)], timeout_after(5))
    del commands[winner]
    wait_log(*commands.values(), KILLED)
    wait_until(lambda: winner.members()[winner.name]["tags"]["job:backup"] == "running:5", "the winner's tag is back to normal")


def test_a_stop_timeout_that_is_given_also_limits_a_planned_move_of_serf_run(cluster, job, serf_run):
    agent = cluster.agent(OURS)
    command = serf_run(agent, "-delay=0", "-stop-timeout=5s")
    job.wait_runner([agent])
    command.terminate()
    assert command.wait(timeout_after(5)) == 0
    assert KILLED in command.log()


def test_the_agent_keeps_the_job_for_a_drained_client_until_it_closes(cluster):
    runner = cluster.agent(OURS)
    stream = Api(runner).stand("backup")
    stream.next("start")
    successor, waiting = add_standby(cluster, runner, lambda agent: Api(agent).stand("backup"))
    runner.cli("maint", "-enable")
    assert stream.next("stop")["timeout"] == 3600
    runner.wait_log('Job "backup" is waiting up to 1h0m0s for its client to finish the work')
    wait_status(successor, runner)
    for _ in range(2 * TASK_S):
        stream.next("heartbeat")
    assert not successor.log_lines("starts on this member")
    stream.close()
    waiting.next("start")
    assert not runner.log_lines(r"WARN.*Job")
