"""`serf watch` reports each membership change: as text, as JSON, or to a command."""

import itertools
import json
import re
import signal
import subprocess

import pytest

from agents import OURS, TIMEOUT_S, timeout_after, wait_until


class Watch:
    """A running `serf watch`, its output in a file."""

    def __init__(self, agent, *flags):
        self.path = agent.cluster.new_path("watch", ".out")
        with open(self.path, "wb") as out:
            self.process = agent.background("watch", *flags, stdout=out, stderr=subprocess.STDOUT)

    def lines(self):
        return self.path.read_text("utf-8").splitlines()

    def wait_line(self, pattern):
        wait_until(lambda: (any(re.search(pattern, line) for line in self.lines()), self.lines()),
                   f"serf watch shows /{pattern}/")

    def stop(self):
        self.process.send_signal(signal.SIGINT)
        return self.process.wait(TIMEOUT_S)


@pytest.fixture
def agent(cluster):
    return cluster.agent(OURS, "web-1", profile="local")


def watches(agent, *flags):
    """Starts watches, and waits for a first change to prove that their streams are open."""
    watch = Watch(agent, *flags)

    def begun():
        agent.cli("tags", f"-set=n={len(watch.lines())}{begun.tries}")
        begun.tries += 1
        return watch.lines()
    begun.tries = 0
    wait_until(begun, "serf watch has begun")
    return watch


def test_each_change_is_a_line(cluster, agent):
    watch = watches(agent)
    other = cluster.agent(OURS, "web-2", "-tag=role=web", profile="local", join=[agent])
    watch.wait_line(rf"^\S+ \S+  member-join  web-2  {other.host}:7946  role=web$")
    other.leave()
    watch.wait_line("  member-leave  web-2  ")
    assert watch.stop() == 0


def test_json_is_an_object_a_line(cluster, agent):
    watch = watches(agent, "-format=json")
    other = cluster.agent(OURS, "web-2", "-tag=role=web", profile="local", join=[agent])
    watch.wait_line('member-join.*"web-2"')
    joined = [entry for entry in map(json.loads, watch.lines()) if entry["name"] == "web-2"][0]
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ", joined.pop("time"))
    assert joined == {"event": "member-join", "name": "web-2", "addr": other.address, "port": 7946,
                      "status": "alive", "tags": {"role": "web"}}
    assert watch.stop() == 0


@pytest.mark.sanitized_in_ci
def test_a_command_gets_what_an_event_handler_gets(cluster, agent):
    watch = watches(agent, "-exec=while read -r line; do echo \"$SERF_EVENT|$line\"; done; exit 3")
    other = cluster.agent(OURS, "web-2", "-tag=role=web", profile="local", join=[agent])
    watch.wait_line(rf"^member-join\|web-2\t{other.host}\tweb\trole=web$")
    watch.wait_line("the command failed for member-join, with status 3")
    assert watch.stop() == 0


def test_a_command_gets_an_ipv6_address_without_brackets(cluster):
    agent = cluster.agent(OURS, "web-6", host="::1", profile="local")
    watch = watches(agent, "-exec=while read -r line; do echo \"$SERF_EVENT|$line\"; done")
    watch.wait_line(r"\|web-6\t::1\t")
    assert watch.stop() == 0


@pytest.mark.sanitized_in_ci
def test_it_continues_after_its_agent_restarts(cluster, agent):
    watch = watches(agent)
    agent.kill()
    watch.wait_line("waiting for the agent")
    agent.start()
    wait_until(lambda: agent.cli("tags", f"-set=later={len(watch.lines())}") and
               any("later=" in line for line in watch.lines()), "serf watch goes on")
    assert watch.stop() == 0


@pytest.mark.parametrize("command", ["monitor", "watch"])
def test_a_stream_ends_when_its_output_cannot_be_written(agent, command):
    changes = itertools.count()
    with open("/dev/full", "wb") as full, agent.background(command, stdout=full, stderr=subprocess.PIPE, text=True) as running:
        def ended():
            agent.cli("tags", f"-set=n={next(changes)}")
            return running.poll() is not None
        try:
            wait_until(ended, f"serf {command} ends after a change that it can't show")
        finally:
            running.kill()
        assert "cannot write to standard output: No space left on device" in running.stderr.read()
    assert running.returncode == 1


def test_service_shows_healthy_members_and_the_change_that_ends_that(cluster):
    agent = cluster.agent(OURS, "web-1", "-tag=svc:web=80:passing", profile="local")
    watch = watches(agent, "-service=web")
    cluster.agent(OURS, "db-1", profile="local", join=[agent])
    agent.cli("tags", "-set=svc:web=80:failing")
    watch.wait_line("member-update  web-1 .*80:failing")
    cluster.agent(OURS, "web-2", "-tag=svc:web=80:passing", profile="local", join=[agent])
    watch.wait_line("member-join  web-2")
    assert watch.stop() == 0 and not [line for line in watch.lines() if "db-1" in line]


@pytest.mark.parametrize("how", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL], ids=lambda how: how.name)
def test_a_command_that_hangs_ends_with_the_watch(agent, tmp_path, how):
    watch = watches(agent, f"-exec=exec 9>{tmp_path}/lock; flock 9; sleep 1000 & echo running; wait")
    watch.process.send_signal(how)
    watch.process.wait(TIMEOUT_S)
    assert subprocess.run(["flock", "-w", "10", tmp_path / "lock", "true"]).returncode == 0


@pytest.mark.slow
def test_a_command_that_hangs_is_killed_after_a_minute_except_with_first_or_without_a_limit(agent):
    hangs = "-exec=echo $SERF_EVENT; sleep 1000"
    first, unlimited, limited = (watches(agent, *flags, hangs) for flags in (["-first"], ["-command-timeout=0"], []))
    agent.cli("tags", "-set=role=db")
    wait_until(lambda: limited.lines().count("member-update") == 2, "the next change is handled", timeout_after(60))
    assert ["was killed after 1m0s" in "".join(watch.lines()) for watch in (first, unlimited, limited)] == [False, False, True]
