"""Best-effort leaders and jobs: `serf members -first` and `-format`, and `serf watch -first` with and without -run."""

import json
import os
import re
import signal
import subprocess
from hashlib import sha256

import pytest

from agents import OURS, REPOSITORY, SERF, TIMEOUT_S, run, wait_until
from jobs import Watches


def test_all_members_select_the_same_leader(cluster):
    first = cluster.agent(OURS, "db-1", "-tag=role=db", profile="local")
    second = cluster.agent(OURS, "db-2", "-tag=role=db", profile="local", join=[first])
    other = cluster.agent(OURS, "a-web", profile="local", join=[first])
    cluster.wait_all_alive()
    choice = ["members", "-first", "-tag=role=db", "-format={{ip}}"]
    assert [agent.cli(*choice) for agent in (first, second, other)] == [first.host + "\n"] * 3
    first.kill()
    cluster.wait_status("db-1", "failed")
    assert {agent.cli(*choice) for agent in (second, other)} == {second.host + "\n"}
    none = other.run("members", "-first", "-tag=role=cache", "-format={{ip}}")
    assert (none.returncode, none.stdout) == (1, "")
    assert other.cli("members", "-format={{number}}/{{name}}/{{address}}/{{status}}").splitlines() == [
        f"1/a-web/{other.address}/alive", f"2/db-2/{second.address}/alive", f"3/db-1/{first.address}/failed"]


def test_a_wrong_template_is_explained(cluster):
    done = cluster.agent(OURS, "web", profile="local").run("members", "-format={{adress}}")
    assert done.returncode == 1 and "did you mean address" in done.stdout + done.stderr


def test_a_command_runs_when_this_member_gains_and_loses_leadership(cluster, tmp_path):
    second = cluster.agent(OURS, "db-2", "-tag=role=db", profile="local")
    seen = tmp_path / "seen"
    with second.background("watch", "-first", "-tag=role=db", f"-exec=echo $SERF_EVENT >>{seen}") as watch:
        def wait(*events):
            wait_until(lambda: seen.exists() and seen.read_text().split() == list(events), " ".join(events))
        wait("first")
        first = cluster.agent(OURS, "db-1", "-tag=role=db", profile="local", join=[second])
        first.background("watch", "-first", "-tag=role=db", stdout=subprocess.DEVNULL)
        wait("first", "not-first")
        first.kill()
        wait("first", "not-first", "first")
        watch.send_signal(signal.SIGINT)
        assert watch.wait(TIMEOUT_S) == 0


def test_a_backslash_in_a_format_gets_a_hint(cluster):
    done = cluster.agent(OURS, "web", profile="local").run("members", r"-format={{name}}\t{{status}}")
    assert done.stdout == "web\\talive\n" and "{{tab}}" in done.stderr


@pytest.fixture
def watch():
    with Watches() as watches:
        yield watches


@pytest.mark.parametrize("program", [OURS, pytest.param(SERF, marks=pytest.mark.slow)], ids=["cserf", "serf"])
@pytest.mark.parametrize("flags", [[], ["-key=backup"]], ids=["by name", "by key"])
def test_only_members_that_watch_can_lead(cluster, watch, program, flags):
    """db-2 ranks first by name, and also for the key. Its two watches share their member's place."""
    if not os.path.exists(program.path):
        pytest.skip("HashiCorp Serf is not installed")
    preferred = cluster.agent(program, "db-2", profile="local")
    other = cluster.grow(program, "db-3", profile="local", join=[preferred])
    watch(preferred, "-key=another").wait("first")
    fallback = watch(other, *flags)
    fallback.wait("first")
    twins = []
    for _ in range(2):
        twins.append(watch(preferred, *flags))
        twins[-1].wait("first")
    fallback.wait("first", "not-first")
    twins[0].process.terminate()
    twins[0].process.wait(TIMEOUT_S)
    wait_until(lambda: len(preferred.members()["db-2"]["tags"]) == 2, "the other watch has set the tag")
    assert twins[1].lines()[-1] == "first" and twins[1].lines().count("first") == 1
    twins[1].process.terminate()
    fallback.wait("not-first", "first")


def test_the_lead_is_given_up_with_the_agent_and_on_exit(cluster, watch):
    agent = cluster.agent(OURS, "db-1", profile="local")
    leader = watch(agent, "-exec=echo $SERF_EVENT")
    leader.wait("first")
    agent.kill()
    leader.wait("first", "not-first")
    agent.start()
    leader.wait("first", "not-first", "first")
    leader.process.terminate()
    assert leader.process.wait(TIMEOUT_S) == -signal.SIGTERM
    assert leader.lines() == ["first", "not-first"] * 2


def test_a_member_is_not_first_before_it_has_joined(cluster, watch):
    seed = cluster.prepare(OURS, "db-9", profile="local")
    leader = watch(cluster.agent(OURS, "db-1", f"-retry-join={seed.address}", profile="local"), "-format=json",
                   "-delay=0")
    leader.wait_error("until its agent has joined")
    assert [json.loads(line)["event"] for line in leader.lines()] == ["not-first"]
    seed.start()
    wait_until(lambda: json.loads(leader.lines()[-1])["event"] == "first", "it is first after the join")


def test_a_command_for_first_that_hangs_does_not_hold_back_not_first(cluster, watch):
    agent = cluster.agent(OURS, "db-1", "-tag=svc:db=1:passing", profile="local")
    leader = watch(agent, "-service=db", "-exec=echo $SERF_EVENT; [ $SERF_EVENT = not-first ] || sleep 1000")
    leader.wait("first")
    agent.cli("tags", "-set=svc:db=1:failing")
    leader.wait("first", "not-first")


def job(tmp_path, name, stop="sleep 0.5"):
    """A job that is slow to stop, and that records an overlap with any other instance, however that one ended."""
    return (f"-run=exec 9>{tmp_path}/lock; flock -n 9 || echo {name} >>{tmp_path}/overlaps; "
            f"sleep 1000 & trap '{stop}; exit' TERM; echo started; wait")


def is_stopped(tmp_path):
    return subprocess.run(["flock", "-n", tmp_path / "lock", "true"]).returncode == 0


@pytest.mark.parametrize("program", [OURS, pytest.param(SERF, marks=pytest.mark.slow)], ids=["cserf", "serf"])
def test_a_job_moves_between_the_members_that_run_it_without_overlap(cluster, watch, tmp_path, program):
    if not os.path.exists(program.path):
        pytest.skip("HashiCorp Serf is not installed")
    idle = cluster.agent(program, "db-0", profile="local")
    first, second = (cluster.agent(program, name, profile="local", join=[idle]) for name in ("db-1", "db-2"))
    flags = ["-delay=300ms", "-stop-timeout=2s"]
    standby = watch(second, *flags, job(tmp_path, "db-2", "sleep 1.5"))
    standby.wait("first", "started")
    leader = watch(first, *flags, job(tmp_path, "db-1"))
    leader.wait("first", "started")
    assert standby.lines()[-1] == "not-first"
    leader.process.kill()
    standby.wait("not-first", "first", "started")
    wait_until(lambda: not first.members()["db-1"]["tags"], "the candidacy has ended")
    assert not (tmp_path / "overlaps").exists()


@pytest.mark.parametrize("fate", ["leave", pytest.param("kill", marks=pytest.mark.slow),
                                  pytest.param("hang", marks=pytest.mark.slow)])
def test_a_successor_waits_for_the_job_of_a_lost_agent(cluster, watch, tmp_path, fate):
    first = cluster.agent(OURS, "db-1", profile="local")
    second = cluster.agent(OURS, "db-2", profile="local", join=[first])
    flags = ["-delay=300ms", "-stop-timeout=2s"]
    leader = watch(first, *flags, job(tmp_path, "db-1", "sleep 1000"))
    leader.wait("first", "started")
    standby = watch(second, *flags, job(tmp_path, "db-2", "sleep 1.5"))
    standby.wait("not-first")
    if fate == "hang":
        first.process.send_signal(signal.SIGSTOP)
    else:
        getattr(first, fate)()
    try:
        standby.wait("first", "started")
    finally:
        if fate == "hang":
            first.process.send_signal(signal.SIGCONT)
    leader.wait_error("did not exit within 2s")
    if fate == "hang":  # the agent has missed the claim of its successor
        wait_until(lambda: leader.lines().count("started") == 2, "the job returns")
    assert not (tmp_path / "overlaps").exists()


def test_a_job_and_its_candidacy_end_with_the_supervisor(cluster, watch, tmp_path):
    agent = cluster.agent(OURS, "db-1", profile="local", config={"tags_file": str(tmp_path / "tags")})
    leader = watch(agent, "-key=backup", "-delay=0", job(tmp_path, "one"))
    leader.wait("first", "started")
    agent.cli("tags", "-set=a=b", "-delete=job:backup")
    assert agent.members()["db-1"]["tags"] == {"a": "b", "job:backup": "running:5"}
    assert json.loads((tmp_path / "tags").read_text()) == {"a": "b"}
    twin = watch(agent, "-key=backup", "-delay=0", job(tmp_path, "two"))
    twin.wait_error("another client of this agent holds the tag")
    twin.process.terminate()
    assert twin.process.wait(TIMEOUT_S) == 0 and twin.lines() == ["not-first"]
    os.kill(leader.worker(), signal.SIGKILL)
    wait_until(lambda: is_stopped(tmp_path) and agent.members()["db-1"]["tags"] == {"a": "b"}, "both are gone")


def test_a_job_needs_its_quorum_and_is_restarted_with_backoff(cluster, watch):
    agent = cluster.agent(OURS, "db-1", profile="local")
    leader = watch(agent, "-alive=2", "-delay=0", "-run=exit 3")
    leader.wait("not-first")
    other = cluster.agent(OURS, "web-1", profile="local", join=[agent])
    leader.wait_error("exited with status 3; restarting it in 2s")
    other.leave()
    leader.wait("not-first", "first", "not-first")


def test_the_published_formula_gives_the_test_vectors_and_the_owner_that_commands_choose(cluster, watch):
    page, scope = (REPOSITORY / "docs/jobs.md").read_text("utf-8"), {}
    exec(re.search(r"(?s)```python\n(from hashlib.*?)```", page)[1], scope)
    reference = (REPOSITORY / "docs/protocol/serf.md").read_text("utf-8").partition("Owners of keys")[2].partition("\n#")[0]
    vectors = [re.findall("`(.*?)`", line) for line in reference.splitlines() if re.search("`[0-9a-f]{16}`", line)]
    names = ["db-1", "db-2", "db-3"]
    agents = [cluster.agent(OURS, names[0], profile="local")]
    agents += [cluster.agent(OURS, name, profile="local", join=agents[:1]) for name in names[1:]]
    cluster.wait_all_alive()
    assert len(vectors) == 4
    for key, *scores, owner in vectors:
        assert [sha256(f"{key}\n{name}".encode()).hexdigest()[:16] for name in names] == scores
        assert scope["owner"](key, names) == owner
        assert agents[0].cli("members", "-first", f"-key={key}", "-format={{name}}") == owner + "\n"
    watch(agents[1], "-key=backup", "-delay=0").wait("first")
    watch(agents[0], "-key=backup", "-delay=0").wait("not-first")


@pytest.mark.parametrize("flags, words", [
    (["-run=true"], "require -first"), (["-first", "-run=true", "-exec=true"], "cannot be combined"),
    (["-first", "-run=sleep", "10"], "put it in quotes"), (["-first", "-key="], "must not be empty"),
    (["-first", "-alive=0"], "at least 1"), (["-first", "-stop-timeout=2h"], "between 0 and 1h")])
def test_options_that_cannot_work_are_rejected(flags, words):
    done = run(OURS, "watch", *flags)
    assert done.returncode == 1 and words in done.stdout.splitlines()[0]


def test_a_query_that_waits_fails_if_a_named_member_or_no_member_was_asked(cluster):
    agent = cluster.agent(OURS, "web-1", "-event-handler=query=echo done", profile="local")
    for until in "-until-complete", "-until-acks":
        assert agent.run("query", until, "-node=web-1", "deploy").returncode == 0
        for flags, words in [(["-node=typo"], "typo (not a live member)"), (["-tag=role=x"], "no member was asked"),
                             (["-node=web-1", "-node=typo", "-format=json"], "typo (not a live member)")]:
            done = agent.run("query", until, *flags, "deploy")
            assert done.returncode == 1 and words in done.stderr


def test_watch_first_exits_if_the_agent_rejects_its_filter(cluster):
    done = cluster.agent(OURS, "db-1", profile="local").run("watch", "-first", "-tag=role=(")
    assert done.returncode == 1 and "Failed to compile regex" in done.stdout
