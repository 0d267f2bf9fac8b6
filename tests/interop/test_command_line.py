"""Each program's CLI works with either agent. These tests check what a command does to a cluster, and how the two
programs differ on purpose. test_command_table.py compares their output."""

import itertools
import re
import signal
import subprocess

import pytest

from agents import BOTH, OURS, SERF, TIMEOUT_S, next_host, other, run, wait_until

KINDS = pytest.mark.parametrize("program", BOTH, ids=lambda program: program.kind)
MATRIX = pytest.mark.parametrize(
    "agent_kind, command_line", list(itertools.product(BOTH, BOTH)),
    ids=[f"{a.kind}-agent-{c.kind}-command" for a, c in itertools.product(BOTH, BOTH)])


@pytest.fixture(scope="module")
def trio(shared_mixed_cluster):
    """One agent of each implementation, both with tags, and a third that has left. Shared by the tests."""
    ours = shared_mixed_cluster.grow(OURS, "n-ours", "-tag=role=web", "-tag=dc=east")
    ref = shared_mixed_cluster.grow(SERF, "n-ref", "-tag=role=db", join=[ours])
    third = shared_mixed_cluster.grow(SERF, "x-left", join=[ref])
    assert third.interrupt() == 0
    shared_mixed_cluster.wait_left(third)
    return ours, ref


def test_a_role_filter_warns_and_works(trio):
    for agent, command_line in itertools.product(trio, BOTH):
        done = agent.run("members", "-role=db", program=command_line)
        assert done.returncode == 0
        assert "Deprecation warning: 'Role' has been replaced with 'Tags'" in (done.stdout +
                                                                               done.stderr)
        assert "n-ref" in done.stdout and "n-ours" not in done.stdout


def test_a_bad_filter_is_an_error_of_the_command_and_harms_nothing(trio):
    for agent, command_line in itertools.product(trio, BOTH):
        done = agent.run("members", "-name=(", program=command_line)
        assert done.returncode == 1
        assert done.stdout.startswith("Error retrieving members: ")
        done = agent.run("members", "-tag=novalue", program=command_line)
        assert (done.returncode, done.stdout) == (1, "Error: Invalid tag: 'novalue'\n")
        done = agent.run("members", "-format=xml", program=command_line)
        assert done.returncode == 1
        assert done.stdout == "Encoding error: Invalid output format \"xml\"\n"
        assert agent.running and len(agent.members()) == 3


@MATRIX
def test_join_prints_the_same_messages(mixed_cluster, agent_kind, command_line):
    agent = mixed_cluster.agent(agent_kind, "joiner")
    peers = [mixed_cluster.agent(other(agent_kind), f"peer-{i}") for i in range(2)]
    assert agent.join(*peers, program=command_line) == (
        "Successfully joined cluster by contacting 2 nodes.\n")
    mixed_cluster.wait_all_alive()
    # One that answers is enough.
    nobody = next_host()
    assert agent.join(nobody, peers[0], program=command_line) == (
        "Successfully joined cluster by contacting 1 nodes.\n")
    agent.wait_log(rf"\[INFO\] agent: joining: \[{nobody} {peers[0].address}\] replay: false")
    agent.wait_log(r"\[INFO\] agent: joined: 1 nodes")


@MATRIX
def test_leave_waits_and_the_agent_exits_with_0(mixed_cluster, agent_kind,
                                                command_line):
    peer = mixed_cluster.agent(other(agent_kind), "peer")
    agent = mixed_cluster.agent(agent_kind, "leaver", join=[peer])
    mixed_cluster.wait_all_alive()
    assert agent.cli("leave", program=command_line) == "Graceful leave complete\n"
    assert agent.wait_exit() == 0
    mixed_cluster.wait_status("leaver", "left")
    assert agent.log_lines(r"\[INFO\] agent\.ipc: Graceful leave triggered")
    assert mixed_cluster.failures_logged() == []


@MATRIX
def test_force_leave_is_silent_and_turns_failed_into_left(mixed_cluster, agent_kind, command_line):
    agent = mixed_cluster.agent(agent_kind, "agent")
    peer = mixed_cluster.grow(other(agent_kind), "peer", join=[agent])
    victim = mixed_cluster.grow(other(command_line), "victim", join=[agent])
    victim.kill()
    mixed_cluster.wait_status("victim", "failed")
    assert agent.cli("force-leave", "victim", program=command_line) == ""
    mixed_cluster.wait_status("victim", "left")
    for witness in (agent, peer):
        assert witness.log_lines(rf"serf: EventMemberLeave \(forced\): victim {victim.host}$")
    assert agent.cli("force-leave", "-prune", "victim", program=command_line) == ""
    mixed_cluster.wait_members({"agent": "alive", "peer": "alive"})
    assert agent.cli("force-leave", "unknown-node", program=command_line) == ""


class Monitor:
    """A running `serf monitor`, its output in a file."""

    def __init__(self, agent, command_line, level):
        self.path = agent.cluster.new_path(f"monitor-{command_line.kind}", ".log")
        with open(self.path, "wb") as out:
            self.process = agent.background("monitor", f"-log-level={level}", program=command_line, stdout=out,
                                            stderr=subprocess.STDOUT)

    def text(self):
        return self.path.read_text(encoding="utf-8", errors="replace")

    def wait_for(self, pattern):
        wait_until(lambda: (re.search(pattern, self.text()), self.text()),
                   f"the monitor shows /{pattern}/")

    def stop(self):
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGINT)
        return self.process.wait(TIMEOUT_S)


@MATRIX
def test_monitor_shows_the_log_and_the_events(mixed_cluster, agent_kind, command_line):
    agent = mixed_cluster.agent(agent_kind, "watched", log_level="warn")
    monitor = Monitor(agent, command_line, "DEBUG")
    try:
        # Lines from before the monitor come first, at its own level, not the agent's.
        monitor.wait_for(r"(?m)^\d{4}/\d\d/\d\d \d\d:\d\d:\d\d \[INFO\] agent: Serf agent starting$")
        peer = mixed_cluster.agent(other(agent_kind), "newcomer", "-tag=role=web", join=[agent])
        monitor.wait_for(rf"\[INFO\] serf: EventMemberJoin: newcomer {peer.host}")
        monitor.wait_for(r"(?m)^Event Info:\n(\t.*\n)*\tEvent: \"member-join\"")
        agent.cli("tags", "-set=a=b")
        monitor.wait_for(r"\[INFO\] serf: EventMemberUpdate: watched")
        monitor.wait_for(r"(?m)^Event Info:\n(\t.*\n)*\tEvent: \"member-update\"")
    finally:
        status = monitor.stop()
    assert status == 0
    assert agent.running


@MATRIX
def test_monitor_says_when_the_agent_goes_away(mixed_cluster, agent_kind, command_line):
    agent = mixed_cluster.agent(agent_kind, "mortal")
    monitor = Monitor(agent, command_line, "INFO")
    monitor.wait_for("Serf agent starting")
    agent.kill()
    assert monitor.process.wait(TIMEOUT_S) == 1
    assert monitor.text().endswith("Remote side ended the monitor! This usually means that the\n"
                                   "remote side has exited or crashed.\n")


def test_version_and_keygen_have_the_same_format_as_in_serf(hashicorp_serf):
    for program in BOTH:
        lines = run(program, "version").stdout.splitlines()
        assert lines[1] == "Agent Protocol: 5 (Understands back to: 2)"
        assert run(program, "-v").stdout.splitlines() == lines
        keys = {run(program, "keygen").stdout for _ in range(3)}
        assert len(keys) == 3
        assert all(re.fullmatch(r"[A-Za-z0-9+/]{43}=\n", key) for key in keys)


@KINDS
def test_a_key_from_either_keygen_is_accepted_by_the_other(mixed_cluster, program):
    key = run(program, "keygen").stdout.strip()
    first = mixed_cluster.agent(other(program), None, f"-encrypt={key}")
    mixed_cluster.agent(program, None, f"-encrypt={key}", join=[first])
    mixed_cluster.wait_all_alive()


def test_the_help_of_every_command_begins_with_its_usage(hashicorp_serf):
    commands = ("agent", "event", "force-leave", "info", "join", "keygen", "keys", "leave",
                "members", "monitor", "query", "reachability", "rtt", "tags", "version")
    listed = run(OURS, "help").stderr
    assert listed.splitlines()[0] == "Usage: serf [--version] [--help] <command> [<args>]"
    for command in commands:
        assert re.search(rf"(?m)^    {command} +\S", listed), command
        if command == "version":
            continue
        ours, ref = (run(program, command, "-h") for program in BOTH)
        assert ours.stderr.splitlines()[0] == ref.stderr.splitlines()[0]
    # The commands that only cserf has. A later release may add to them.
    for command in ("health", "history", "maint", "render", "rotate-key", "run", "services", "status", "wait", "watch"):
        assert re.search(rf"(?m)^    {command} +\S", listed), command
    assert run(SERF, "help").stderr == re.sub(rf"(?m)^    (?!({'|'.join(commands)}) )\S+ +\S.*\n", "", listed)
