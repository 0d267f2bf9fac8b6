"""Across a restart, each handler runs once for a user event, or the exception is reported."""

import base64
import json
import os
import shutil
import signal
import socket
import subprocess
import time

import pytest

import protocol
from agents import OURS, next_host, run, wait_until


class Restarts:
    """A sender, and a member with a snapshot whose handlers append "HANDLER PAYLOAD" to one file."""

    def __init__(self, cluster, directory):
        self.cluster, self.directory = cluster, directory
        self.sender = cluster.agent(OURS, "sender")
        self.agent = None

    def handler(self, name, events="user", then="true"):
        return f"{events}=echo {name} $(cat) >> {self.directory}/runs; {then}"

    def blocking_handler(self, name, events="user"):
        return self.handler(name, events, f"until [ -e {self.directory}/go ]; do sleep 0.1; done")

    def unblock(self):
        (self.directory / "go").touch()

    def start(self, *handlers, leave_timeout="3s"):
        """Uses the settings of the packaged example: a snapshot, and a seed node."""
        self.agent = self.cluster.agent(
            OURS, "member", f"-snapshot={self.directory}/snapshot", f"-retry-join={self.sender.address}",
            *[f"-event-handler={handler}" for handler in handlers],
            host=self.agent and self.agent.host, config={"leave_timeout": leave_timeout})
        self.cluster.wait_all_alive()

    def send(self, *payloads):
        for payload in payloads:
            self.sender.cli("event", "-coalesce=false", "deploy", payload)

    def runs(self):
        path = self.directory / "runs"
        return path.read_text().splitlines() if path.exists() else []

    def runs_by_event(self):
        """Keeps only the order of each event's handlers, because a live event can overtake those that are fetched."""
        return sorted(self.runs(), key=lambda run: run.split()[1])

    def interrupted(self):
        """Returns the events of the urgent findings about interrupted handlers."""
        findings = json.loads(self.agent.cli("status", "-format=json"))["findings"]
        return [found["event"] for found in findings if found["kind"] == "handler-interrupted" and found["urgent"]]

    def wait_for(self, *runs):
        wait_until(lambda: (set(runs) <= set(self.runs()), self.runs()), f"the runs {runs}")


@pytest.fixture
def restarts(cluster, tmp_path):
    made = Restarts(cluster, tmp_path)
    yield made
    made.unblock()


def test_after_a_kill_only_the_interrupted_handler_runs_again(restarts):
    restarts.start(restarts.handler("first"), restarts.blocking_handler("slow"), restarts.handler("last"))
    restarts.send("1", "2")
    restarts.wait_for("slow 1")
    restarts.agent.wait_log("user-event: deploy")
    restarts.agent.kill()
    restarts.unblock()
    # Neither the order of the handlers nor their filters are part of their identity.
    restarts.start(restarts.blocking_handler("slow"), restarts.handler("first", "user:deploy"),
                   restarts.handler("last"))
    restarts.wait_for("last 1", "last 2")
    assert restarts.runs_by_event() == ["first 1", "slow 1", "slow 1", "last 1", "slow 2", "first 2", "last 2"]


def test_a_script_that_is_configured_twice_runs_twice_across_a_kill(restarts):
    handlers = restarts.handler("twice"), restarts.blocking_handler("slow"), restarts.handler("twice")
    restarts.start(*handlers, restarts.handler("last"))
    restarts.send("1")
    restarts.wait_for("slow 1")
    restarts.agent.kill()
    restarts.unblock()
    restarts.start(*handlers, restarts.handler("last"))
    restarts.wait_for("last 1")
    assert restarts.runs() == ["twice 1", "slow 1", "slow 1", "twice 1", "last 1"]


@pytest.mark.parametrize("stop", ["interrupt", "terminate"])
def test_a_graceful_restart_repeats_no_handler_and_misses_no_event(restarts, stop):
    """The packaged service stops the agent with SIGINT, which is a leave. A second signal ends the wait for the handler,
    because with a short leave_timeout, a slow machine would get into the situation of the next test."""
    handlers = restarts.blocking_handler("slow"), restarts.handler("last")
    restarts.start(*handlers, leave_timeout="10m")
    restarts.send("1", "2")
    restarts.wait_for("slow 1")
    restarts.agent.process.send_signal({"interrupt": signal.SIGINT, "terminate": signal.SIGTERM}[stop])
    restarts.agent.wait_log("Waiting for script")
    getattr(restarts.agent, stop)()
    restarts.unblock()
    restarts.send("3")
    restarts.start(*handlers)
    restarts.wait_for("last 1", "last 2", "last 3")
    assert restarts.runs_by_event() == ["slow 1", "last 1", "slow 2", "last 2", "slow 3", "last 3"]
    assert not restarts.agent.log_lines("Missed at least")
    assert restarts.interrupted() == ["deploy"]  # nobody saw "slow 1" finish


def test_other_handlers_overtake_a_stuck_one_at_shutdown_and_are_not_repeated(restarts):
    handlers = restarts.blocking_handler("slow"), restarts.handler("last")
    restarts.start(*handlers)
    restarts.send("1", "2")
    restarts.wait_for("slow 1")
    wait_until(lambda: len(restarts.agent.log_lines("user-event: deploy")) == 2, "both events are queued")
    time.sleep(3.5)  # the handler has to be older than leave_timeout
    restarts.agent.terminate()
    restarts.unblock()
    restarts.start(*handlers)
    restarts.wait_for("slow 2")
    restarts.sender.cli("event", "-until-complete", "-coalesce=false", "deploy", "3")
    assert restarts.runs() == ["slow 1", "last 1", "last 2", "slow 2", "slow 3", "last 3"]
    assert restarts.interrupted() == ["deploy"]


def test_a_handler_that_a_stop_cuts_short_is_reported_once_by_the_next_start(restarts):
    handler = restarts.blocking_handler("slow")
    restarts.start(handler)
    restarts.send("1")
    restarts.wait_for("slow 1")
    restarts.agent.interrupt()
    restarts.unblock()
    restarts.start(handler)
    restarts.agent.wait_log(r"\[ERR\] agent: Script 'echo slow .* was interrupted on the event 'deploy'")
    assert restarts.agent.run("status", "-check").returncode != 0
    restarts.agent.interrupt()
    restarts.send("2")
    restarts.start(handler)
    restarts.wait_for("slow 2")
    assert (restarts.runs(), restarts.interrupted()) == (["slow 1", "slow 2"], [])


def test_a_handler_that_stops_its_agent_is_neither_repeated_nor_reported(restarts):
    handlers = restarts.handler("stop", then=f"kill -TERM $PPID; until [ -e {restarts.directory}/go ]; do sleep 0.1; done")
    restarts.start(handlers)
    restarts.send("1")
    restarts.agent.wait_exit()
    restarts.start(handlers.replace("user=", "user:deploy=", 1), restarts.handler("other", "user:other"))
    restarts.sender.cli("event", "-until-complete", "-coalesce=false", "other", "2")
    assert (restarts.runs(), restarts.interrupted()) == (["stop 1", "other 2"], [])


def test_a_handler_that_kills_its_agent_gets_two_attempts(restarts):
    kill = f"until [ -e {restarts.directory}/go ]; do sleep 0.1; done; rm {restarts.directory}/go; kill -9 $PPID"
    handlers = restarts.handler("first"), restarts.handler("kills", then=kill), restarts.handler("last")
    restarts.start(*handlers)
    restarts.send("1")
    for _ in range(2):
        restarts.agent.killed = True
        restarts.unblock()
        restarts.agent.wait_exit()
        restarts.start(*handlers)
    restarts.wait_for("last 1")
    assert restarts.runs() == ["first 1", "kills 1", "kills 1", "last 1"]
    assert restarts.interrupted() == ["deploy"]


def test_a_handler_is_told_the_age_of_its_event_with_the_time_in_the_queue(restarts):
    handler = (f"user=cd {restarts.directory}; payload=$(cat); echo $SERF_USER_AGE $payload >> runs; "
               "[ $payload != queued ] || { until [ -e sent ]; do sleep 0.1; done; sleep 2; }")
    restarts.start(handler)
    restarts.agent.terminate()
    restarts.send("missed")
    time.sleep(2)  # the event has to age
    restarts.start(handler)
    wait_until(restarts.runs, "the missed event runs")
    restarts.send("queued", "behind")
    (restarts.directory / "sent").touch()  # However long the sending has taken, the last event now waits in the queue.
    wait_until(lambda: len(restarts.runs()) == 3, "the others run")
    ages = {payload: int(age) for age, payload in map(str.split, restarts.runs())}
    assert ages["missed"] >= 2 and ages["queued"] + 1 <= ages["behind"] < 100


# --- power loss ---


@pytest.fixture
def disk(tmp_path):
    """An ext4 file system. A copy of its image has only what has been synced, like a disk after a power loss."""
    def succeeds(*words):
        return subprocess.run(words, cwd=tmp_path, capture_output=True, check=False).returncode == 0
    (tmp_path / "disk").mkdir()
    if not shutil.which("mkfs.ext4") or not (
            succeeds("mkfs.ext4", "-q", "-b", "4096", "image", "16M") and
            succeeds("mount", "-o", "loop,commit=600", "image", "disk")):
        pytest.skip("this needs root, mkfs.ext4 and a loop device")
    yield tmp_path / "disk"
    succeeds("umount", "-l", "disk")


def test_a_finished_handler_is_soon_on_record_on_the_disk(cluster, disk):
    agent = cluster.agent(OURS, "a", f"-snapshot={disk}/snapshot", "-event-handler=user=true", profile="local")
    subprocess.run(["sync", "-f", disk], check=True)
    for _ in range(3):
        agent.cli("event", "-until-complete", "-coalesce=false", "migrate")
    written = (disk / "snapshot").read_bytes()
    last_record = written[:written.rindex(b"event-clock: 3")]
    copy = disk.parent / "after-power-loss"

    def survives():
        shutil.copy(disk.parent / "image", copy)
        subprocess.run(["e2fsck", "-y", "-E", "journal_only", copy], capture_output=True, check=False)
        kept = subprocess.run(["debugfs", "-R", "cat snapshot", copy], capture_output=True, check=False).stdout
        return kept.startswith(last_record), kept
    began = time.monotonic()
    wait_until(survives, "the image has the records")
    assert time.monotonic() - began < 25, "only the kernel's own writeback, after 30 s, has saved them"


# --- undelivered member events ---


def snapshot_with_failures(directory, *names):
    path = directory / "snapshot"
    held = [base64.b64encode(protocol.alive(name, "127.9.9.9")).decode() for name in names]
    path.write_text("".join(f"# member-held: failed {member}\n" for member in held))
    os.utime(path, (time.time() - 60,) * 2)
    return path


@pytest.mark.parametrize("flag", ["-rpc-addr", "-http-addr"])
def test_a_start_that_fails_leaves_the_snapshot_as_it_was(cluster, tmp_path, flag):
    snapshot = snapshot_with_failures(tmp_path, "gone")
    before = snapshot.read_bytes(), snapshot.stat().st_mtime_ns
    flags = f"-snapshot={snapshot}", f"-event-handler=member-failed=cut -f1 >> {tmp_path}/failed"
    host = next_host()
    with socket.create_server((host, 7500)):
        failed = run(OURS, "agent", "-node=a", f"-bind={host}", f"-rpc-addr={host}:7373", *flags, f"{flag}={host}:7500")
    assert failed.returncode == 1 and "address already in use" in failed.stdout + failed.stderr
    assert (snapshot.read_bytes(), snapshot.stat().st_mtime_ns) == before
    cluster.agent(OURS, "a", *flags)
    wait_until(lambda: (tmp_path / "failed").exists() and (tmp_path / "failed").read_text() == "gone\n", "it is delivered")


def test_a_failed_join_keeps_the_failures_whose_handler_has_not_started(cluster, tmp_path):
    snapshot, host = snapshot_with_failures(tmp_path, "first", "second"), next_host()
    handler = f"-event-handler=member-failed=cut -f1 >> {tmp_path}/failed"
    failed = run(OURS, "agent", "-node=a", f"-bind={host}", f"-rpc-addr={host}:7373", f"-snapshot={snapshot}",
                 f"-join={next_host()}", "-leave-timeout=1s", f"{handler}; sleep 60")
    assert failed.returncode == 1
    cluster.agent(OURS, "a", f"-snapshot={snapshot}", handler)
    wait_until(lambda: (tmp_path / "failed").read_text() == "first\nsecond\n", "each failure is delivered once")
