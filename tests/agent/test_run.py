"""`serf run`, against today's agent and that of the last release. test_jobs.py covers the supervision itself."""

import contextlib
import subprocess

import pytest

from agents import OURS, environment, next_host, run, wait_until
from jobs import Job, Watches
from previous import previous_release

ARGUMENTS = ["two words", "", "it's", '"$HOME"', "`id`;*", "back\\slash", "new\nline", "größe", "--", "-v", "-h", "-alive=9"]


@pytest.fixture(params=["current", "last release"])
def program(request):
    return OURS if request.param == "current" else previous_release()


@contextlib.contextmanager
def running(agent, *words):
    with subprocess.Popen([OURS.path, "run", f"-rpc-addr={agent.rpc_address}", *words], env=environment()) as process:
        try:
            yield process
        finally:
            process.terminate()


def members(cluster, program, *roles):
    for number, role in enumerate(roles, 1):
        cluster.grow(program, f"db-{number}", f"-tag=role={role}", profile="local", join=cluster.agents[:1])
    return cluster.agents


@pytest.mark.parametrize("option", ["-delay=0", "-if-owner"])
def test_arguments_reach_the_command_unchanged(cluster, tmp_path, option):
    script, seen = tmp_path / "the job=1", tmp_path / "seen"
    script.write_text(f"#!/bin/sh\nprintf '%s\\0' \"$@\" >{seen}.new; mv {seen}.new {seen}; exec sleep 1000\n")
    script.chmod(0o755)
    with running(cluster.agent(OURS), "backup", option, "--", script, *ARGUMENTS):
        wait_until(seen.exists, "the job runs")
    assert seen.read_text("utf-8").split("\0")[:-1] == ARGUMENTS


def test_it_is_the_same_job_as_a_watch_with_that_key(cluster, program, tmp_path):
    other, owner = members(cluster, program, "db", "db")
    job = Job(tmp_path, "backup")
    with Watches() as watch:
        watch(other, *job.flags(other), program=program)
        job.wait_runner([other])
        with running(owner, "-stop-timeout=7s", "backup", "--", "sh", "-c", job.flags(owner)[1].removeprefix("-run=")) as process:
            job.wait_runner([owner])
            assert owner.members()[owner.name]["tags"]["job:backup"] == "running:7"
        job.wait_runner([other])
    assert process.returncode == 0 and job.overlaps() == []


def test_if_owner_runs_on_the_member_that_members_first_names(cluster, program):
    agents = members(cluster, program, "db", "spare", "db")
    for filters, owner in (([], "db-2"), (["-tag=role=db"], "db-1")):
        assert agents[0].cli("members", "-first", "-key=backup", *filters, "-format={{name}}") == f"{owner}\n"
        for agent in agents:
            done = agent.run("run", "-if-owner", "backup", *filters, "--", "sh", "-c", "echo ran; exit 7", program=OURS)
            assert (done.returncode, done.stdout, done.stderr) == ((7, "ran\n", "") if agent.name == owner else (0, "", ""))
    agents[1].leave()
    cluster.wait_left(agents[1])
    assert agents[0].run("run", "-if-owner", "backup", "--", "/nonexistent", program=OURS).returncode == 127


def test_if_owner_fails_if_the_job_has_no_owner(cluster):
    alone, joining = cluster.agent(OURS), cluster.agent(OURS, None, f"-retry-join={next_host()}")
    for agent, option, reason in ((joining, "-alive=1", "has not joined"), (alone, "-service=web", "no live member"),
                                  (alone, "-alive=2", "requires 2 members"), (alone, "-tag=a=(", "regex")):
        done = agent.run("run", "-if-owner", option, "backup", "--", "echo", "ran")
        assert (done.returncode, done.stdout) == (1, "") and reason in done.stderr


@pytest.mark.parametrize("words, reason", [
    ([], "NAME -- COMMAND"), (["backup"], "NAME -- COMMAND"), (["backup", "true"], "NAME -- COMMAND"),
    (["--", "sleep", "1"], "NAME -- COMMAND"), (["", "--", "true"], "NAME -- COMMAND"), (["a", "--"], "NAME -- COMMAND"),
    (["a", "b", "--", "true"], "NAME -- COMMAND"), (["a", "--", "-alive=2", "true"], "put options before"),
    (["a", "-alive=0", "--", "true"], "at least 1"), (["a", "-service=", "--", "true"], "Invalid -service"),
    (["a", "-if-owner", "-delay=1s", "--", "true"], "do not apply"), (["a", "--", "echo", "'" * 40000], "longer than")])
def test_arguments_that_cannot_work_are_rejected(words, reason):
    done = run(OURS, "run", *words)
    assert done.returncode == 1 and reason in done.stderr
