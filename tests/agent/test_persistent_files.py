"""The keyring, tags and snapshot files and the log, on disks that disappear for a while or hang."""

import base64
import json
import shutil
import subprocess
from pathlib import Path

import pytest

from agents import AGREE_SECONDS, OURS, next_port, timeout_after, wait_until
from http_endpoints import Http

pytestmark = pytest.mark.unsanitized  # it preloads a library

OLD, NEW = (base64.b64encode(bytes(range(start, start + 16))).decode() for start in (0, 50))
LIMIT_BYTES = 3000


class Disk:
    """A disk with one directory per file, and an fsync that the test can block."""

    def __init__(self, directory):
        self.held, self.held_log, self.held_snapshot = (directory / f"held{what}" for what in ("", "-log", "-snapshot"))
        self.paths = {name: directory / name / "file" for name in ("keyring", "tags", "snapshot")}
        for path in self.paths.values():
            path.parent.mkdir()
        self.paths["keyring"].write_text(json.dumps([OLD]), encoding="ascii")
        self.flags = [f"-keyring-file={self.paths['keyring']}", f"-tags-file={self.paths['tags']}",
                      f"-snapshot={self.paths['snapshot']}"]

    def lose(self):
        for path in self.paths.values():
            shutil.rmtree(path.parent)

    def bring_back(self):
        for path in self.paths.values():
            path.parent.mkdir()

    def saved(self, name):
        return json.loads(self.paths[name].read_text()) if self.paths[name].exists() else None


@pytest.fixture
def disk(tmp_path):
    return Disk(tmp_path)


def start_two(cluster, disk, **variables):
    """Returns the agent that has the files, its HTTP client, and a peer with the same key."""
    peer = cluster.agent(OURS, "peer", f"-encrypt={OLD}")
    agent = cluster.prepare(OURS, "saver", *disk.flags, join=[peer])
    web = Http(agent, next_port())
    agent.extra.append(f"-http-addr={web.address}")
    agent.variables = variables
    agent.start()
    cluster.wait_all_alive()
    return agent, web, peer


@pytest.fixture
def two_on_a_disk_that_can_be_held(cluster, disk, tmp_path):
    library = tmp_path / "held_disk.so"
    subprocess.run(["gcc", "-shared", "-fPIC", "-o", library,
                    Path(__file__).with_name("held_disk.c")], check=True)
    yield start_two(cluster, disk, LD_PRELOAD=str(library), HELD_DISK=str(disk.held),
                    HELD_LOG=str(disk.held_log), HELD_SNAPSHOT=str(disk.held_snapshot))
    for held in (disk.held, disk.held_log, disk.held_snapshot):
        held.unlink(missing_ok=True)


def unsaved(web):
    return {dict(sample.labels)["file"] for sample in web.page()["serf_unsaved"].samples
            if sample.value}


def test_unsaved_changes_are_reported_and_saved_when_the_directory_returns(cluster, disk):
    agent, web, peer = start_two(cluster, disk)
    assert unsaved(web) == set() and web.ask("/health/ready")[:2] == (200, "ready\n")
    disk.lose()
    refused = agent.run("tags", "-set=role=db")
    assert refused.returncode == 1 and "Failed to write tags file: " in refused.stdout
    refused = peer.run("keys", f"-install={NEW}")
    assert refused.returncode == 1 and "Failed to write keyring file: " in refused.stdout
    wait_until(lambda: (unsaved(web) == set(disk.paths), unsaved(web)),
               "all three files are unsaved")
    status, text, _ = web.ask("/health/ready")
    assert status == 200 and text.startswith("ready\nthe keyring file could not be saved: open ")
    assert len(text.splitlines()) == 4
    findings = [found["what"] for found in web.json("/v1/findings")["findings"] if found["kind"] == "file-unsaved"]
    assert [what.partition(" could not ")[0] for what in findings] == ["The keyring file", "The tags file", "The snapshot"]
    agent.wait_log(r"\[ERR\] agent: The keyring file lacks the latest keys: .*Do not restart")

    disk.bring_back()
    wait_until(lambda: (unsaved(web) == set(), unsaved(web)), "all is saved", timeout_after(30))  # the snapshot's retry
    assert disk.saved("keyring") == [OLD, NEW] and disk.saved("tags") == {}
    assert f"alive: peer {peer.address}\n" in disk.paths["snapshot"].read_text()
    for words in ("The keyring file is complete again", "The tags file is complete again",
                  "Snapshot is being kept again"):
        assert len(agent.log_lines(words)) == 1
    assert web.ask("/health/ready")[:2] == (200, "ready\n")


def test_an_unsaved_maintenance_file_is_reported_wherever_the_others_are(cluster, disk):
    agent, web, _ = start_two(cluster, disk)
    disk.lose()
    agent.run("maint", "-enable")
    wait_until(lambda: ("maintenance" in unsaved(web), unsaved(web)), "the metric has the file")
    assert "\nthe maintenance file could not be saved: " in web.ask("/health/ready")[1]
    assert " the maintenance file could not be saved: " in agent.cli("status").partition("\nFiles")[2]
    status = json.loads(agent.cli("status", "-format=json"))
    assert "maintenance" in status["unsaved"]
    assert ("maintenance", status["unsaved"]["maintenance"]) in [
        (finding.get("file"), finding.get("reason")) for finding in status["findings"]]


def test_a_hung_disk_does_not_block_gossip(
        cluster, disk, two_on_a_disk_that_can_be_held):
    agent, web, peer = two_on_a_disk_that_can_be_held
    disk.held.touch()
    refused = peer.run("keys", f"-install={NEW}")
    assert refused.returncode == 1 and "the disk is too slow" in refused.stdout
    with agent.background("tags", "-set=role=db", stdout=subprocess.DEVNULL) as waiting:
        wait_until(lambda: (unsaved(web) >= {"keyring"}, unsaved(web)),
                   "the keyring file lacks a key")
        assert agent.statuses() == peer.statuses() == {"saver": "alive", "peer": "alive"}
        assert waiting.poll() is None and "role" not in agent.members()["saver"]["tags"]
        disk.held.unlink()
        assert waiting.wait(AGREE_SECONDS) == 0
    assert disk.saved("tags") == {"role": "db"}
    wait_until(lambda: (disk.saved("keyring") == [OLD, NEW], disk.saved("keyring")),
               "the new key is in the file")
    disk.held.touch()
    peer.cli("keys", f"-install={NEW}")  # again: now there is nothing to wait for
    assert cluster.failures_logged() == []


def test_a_log_on_a_hung_disk_blocks_nothing_and_is_complete_later(
        cluster, disk, two_on_a_disk_that_can_be_held):
    agent, _, peer = two_on_a_disk_that_can_be_held
    disk.held_log.touch()
    mark = agent.log_mark()
    for number in range(3):
        peer.cli("event", "-coalesce=false", f"deploy-{number}")
        assert agent.statuses() == {"saver": "alive", "peer": "alive"}
    assert not agent.log_lines("deploy-", mark)
    disk.held_log.unlink()
    agent.wait_log("user-event: deploy-2", since=mark)
    assert len(agent.log_lines("user-event: deploy-", mark)) == 3


def test_a_snapshot_on_a_hung_disk_blocks_nothing_and_is_complete_later(
        cluster, disk, two_on_a_disk_that_can_be_held):
    agent, web, peer = two_on_a_disk_that_can_be_held
    disk.held_snapshot.touch()
    peer.cli("event", "-coalesce=false", "deploy")
    agent.wait_log("serf: The snapshot lags behind, because the disk does not answer; move snapshot_path")
    late = cluster.agent(OURS, "late", f"-encrypt={OLD}", join=[agent])
    cluster.wait_all_alive()
    assert unsaved(web) == {"snapshot"}
    disk.held_snapshot.unlink()
    wait_until(lambda: f"alive: late {late.address}\n" in disk.paths["snapshot"].read_text(),
               "the snapshot has the member that came meanwhile")
    assert cluster.failures_logged() == []


def test_changes_that_come_faster_than_the_disk_are_all_saved(cluster, disk,
                                                              two_on_a_disk_that_can_be_held):
    agent, _, _ = two_on_a_disk_that_can_be_held
    disk.held.touch()
    waiting = [agent.background("tags", f"-set=t{number}=1", stdout=subprocess.DEVNULL) for number in range(10)]
    wait_until(lambda: len(agent.log_lines("Accepted client")) >= len(waiting),
               "all have asked")
    disk.held.unlink()
    assert [client.wait(AGREE_SECONDS) for client in waiting] == [0] * 10
    wanted = {f"t{number}": "1" for number in range(10)}
    assert disk.saved("tags") == agent.members()["saver"]["tags"] == wanted


def test_shutdown_waits_for_pending_writes(cluster, disk, two_on_a_disk_that_can_be_held):
    agent, _, peer = two_on_a_disk_that_can_be_held
    disk.held.touch()
    peer.run("keys", f"-install={NEW}")
    agent.left = True
    agent.process.terminate()
    agent.wait_log("agent: requesting serf shutdown")
    disk.held.unlink()
    agent.wait_exit()
    assert disk.saved("keyring") == [OLD, NEW]


def test_shutdown_gives_up_on_a_hung_disk_and_logs_what_is_lost(
        cluster, disk, two_on_a_disk_that_can_be_held):
    agent, _, peer = two_on_a_disk_that_can_be_held
    disk.held.touch()
    peer.run("keys", f"-install={NEW}")
    agent.left = True
    agent.process.terminate()
    agent.wait_exit()
    assert agent.log_lines(r"\[ERR\] agent: The keyring file lacks the latest keys: the disk does "
                           r"not answer\. Before this agent starts again, copy the keyring file")
    assert [path.name for path in disk.paths["keyring"].parent.iterdir()] == ["file"]


def test_a_file_size_limit_does_not_kill_the_agent(cluster, disk):
    """The limit applies to the log, too. Its lines wait until there is space."""
    agent = cluster.prepare(OURS, "limited", *disk.flags)
    agent.launcher = ["prlimit", f"--fsize={LIMIT_BYTES}"]
    agent.start()
    agent.launcher = []
    for _ in range(LIMIT_BYTES // len("2026/01/01 00:00:00 [INFO] agent.ipc: Accepted client: ")):
        agent.members()
    assert agent.log_path.stat().st_size == LIMIT_BYTES
    agent.cli("tags", "-set=role=db")
    assert disk.saved("tags") == {"role": "db"}
    with open(agent.log_path, "w", encoding="ascii"):
        agent.members()
    agent.wait_log("agent.ipc: Accepted client: ")
    assert not agent.log_lines("dropped here")


def test_a_join_with_the_wrong_key_names_the_fix(cluster):
    contact = cluster.agent(OURS, "contact", f"-encrypt={NEW}")
    for key, remedy in ((f"-encrypt={OLD}", "install and use it with serf keys"),
                        ("-log-level=info", "set encrypt_key or keyring_file")):
        refused = cluster.agent(OURS, None, key).run("join", contact.address)
        assert refused.returncode == 1 and remedy in refused.stdout
