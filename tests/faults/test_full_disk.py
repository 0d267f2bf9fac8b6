"""A full disk under the tags file, the keyring file, the snapshot and the log."""

import base64
import json
import os
import re
import subprocess

import pytest

from agents import OURS, run, timeout_after, wait_until
from localcluster import kernel

DISK_BYTES = 64 * 1024
DISK_INODES = 64
PAGE_BYTES = 4096
KEYS = [base64.b64encode(bytes(range(start, start + 16))).decode() for start in (0, 50)]


class Disk:
    def __init__(self, directory):
        self.directory = directory
        self.ballast = directory / "ballast"

    def fill(self):
        """Fills the disk to the last byte."""
        with open(self.ballast, "ab", buffering=0) as file:
            for size in (4096, 1):
                try:
                    while True:
                        file.write(bytes(size))
                except OSError:
                    pass

    def use_up_inodes(self):
        """Then not even an empty file or a socket can be created, as on a full XFS."""
        with pytest.raises(OSError, match="No space left"):
            for number in range(DISK_INODES):
                (self.directory / f"ballast{number}").touch()

    def free_space(self):
        for path in self.directory.glob("ballast*"):
            path.unlink()


@pytest.fixture(scope="module")
def private_mounts():
    try:
        kernel.unshare(kernel.CLONE_NEWNS)
    except OSError as error:
        pytest.skip(f"no mount namespace can be made here: {error}")
    if not kernel.make_mounts_private():
        pytest.skip("mounts can't be made private here, as in a chroot")


@pytest.fixture
def disk(private_mounts, tmp_path):
    directory = tmp_path / "disk"
    directory.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES},nr_inodes={DISK_INODES}", "disk", directory], check=True)
    yield Disk(directory)
    subprocess.run(["umount", "--lazy", directory], check=True)


def test_tags_that_cannot_be_saved_are_rejected_and_the_old_ones_stay(cluster, disk):
    path = disk.directory / "tags.json"
    peer = cluster.agent(OURS, "peer")
    agent = cluster.agent(OURS, "tagged", f"-tags-file={path}", join=[peer])
    agent.cli("tags", "-set", "role=web")
    disk.fill()
    refused = agent.run("tags", "-set", "role=" + "x" * 300)
    reason = f"Failed to write tags file: write {path}: no space left on device"
    assert refused.returncode == 1 and reason in refused.stdout + refused.stderr
    agent.wait_log(r"\[ERR\] agent: " + reason)
    assert json.loads(path.read_text()) == {"role": "web"}
    assert sorted(os.listdir(disk.directory)) == ["ballast", "tags.json"]
    cluster.healthy_after()
    assert agent.members()["tagged"]["tags"] == {"role": "web"}

    disk.free_space()
    agent.cli("tags", "-set", "role=db")
    assert json.loads(path.read_text()) == {"role": "db"}
    wait_until(lambda: peer.members()["tagged"]["tags"] == {"role": "db"}, "the peer knows")
    cluster.healthy_after()


def test_keys_that_cannot_be_saved_are_reported_and_the_old_file_stays(cluster, disk):
    old, new = KEYS
    paths = [disk.directory / "keys.json", cluster.new_path("peer", ".keys")]
    for path in paths:
        path.write_text(json.dumps([old]), encoding="ascii")
    agent = cluster.agent(OURS, "full", f"-keyring-file={paths[0]}")
    peer = cluster.agent(OURS, "peer", f"-keyring-file={paths[1]}", join=[agent])
    cluster.healthy_after()
    disk.fill()
    refused = peer.run("keys", f"-install={new}")
    assert refused.returncode == 1
    assert re.search(rf"failed: +full +Failed to write keyring file: write {paths[0]}: "
                     "no space left on device", refused.stdout)
    assert json.loads(paths[0].read_text()) == [old]
    assert sorted(os.listdir(disk.directory)) == ["ballast", "keys.json"]
    cluster.healthy_after()

    disk.free_space()
    peer.cli("keys", f"-install={new}")
    assert json.loads(paths[0].read_text()) == [old, new]
    assert json.loads(paths[1].read_text()) == [old, new]
    cluster.healthy_after()


def test_a_key_rotated_on_a_full_disk_is_saved_when_space_is_freed(cluster, disk):
    """Otherwise the member would be locked out after its next restart."""
    old, new = KEYS
    path = disk.directory / "keys.json"
    path.write_text(json.dumps([old]), encoding="ascii")
    agent = cluster.agent(OURS, "full", f"-keyring-file={path}")
    peer = cluster.agent(OURS, "peer", f"-encrypt={old}", join=[agent])
    cluster.healthy_after()
    disk.fill()
    for change in (f"-install={new}", f"-use={new}", f"-remove={old}"):
        peer.run("keys", change)
    agent.wait_log(r"\[ERR\] agent: The keyring file lacks the latest keys: ")
    assert json.loads(path.read_text()) == [old]
    disk.free_space()
    wait_until(lambda: json.loads(path.read_text()) == [new], "the key is saved")
    assert agent.interrupt() == 0
    again = cluster.agent(OURS, "full", f"-keyring-file={path}", host=agent.host, join=[peer])
    cluster.healthy_after(agents=[peer, again])


def test_a_full_disk_rejects_tag_changes_and_delays_saving_keys(cluster, disk):
    """Rejected tags stay rejected. A key takes effect immediately, so its file is saved later."""
    old, new = KEYS
    paths = {name: disk.directory / f"{name}.json" for name in ("keyring", "tags")}
    paths["keyring"].write_text(json.dumps([old]), encoding="ascii")
    files = [f"-{name}-file={path}" for name, path in paths.items()]
    agent = cluster.agent(OURS, "full", *files)
    peer = cluster.agent(OURS, "peer", f"-encrypt={old}", join=[agent])
    agent.cli("tags", "-set", "role=web")
    disk.fill()
    for command in ((agent, "tags", "-set", "role=" + "x" * 300), (peer, "keys", f"-install={new}"),
                    (agent, "tags", "-set", "zone=" + "y" * 300)):
        assert command[0].run(*command[1:]).returncode == 1
    assert (json.loads(paths["keyring"].read_text()), json.loads(paths["tags"].read_text())) == ([old], {"role": "web"})
    assert agent.members()["full"]["tags"] == {"role": "web"}

    disk.free_space()
    wait_until(lambda: json.loads(paths["keyring"].read_text()) == [old, new], "the key is saved")
    assert json.loads(paths["tags"].read_text()) == {"role": "web"}
    agent.wait_log("agent: The keyring file is complete again: ")
    assert agent.interrupt() == 0
    again = cluster.agent(OURS, "full", *files, host=agent.host, join=[peer])
    assert again.members()["full"]["tags"] == {"role": "web"}
    peer.cli("keys", f"-use={new}")
    cluster.healthy_after(agents=[peer, again])


def test_bind_mounted_files_are_saved(cluster, disk, tmp_path):
    """A file that is mounted into a container cannot be replaced by a rename, so it is written in place."""
    old, new = KEYS
    files = {name: disk.directory / name for name in ("keyring", "tags", "snapshot")}
    mounted = {name: tmp_path / f"{name}.mounted" for name in files}
    for name, path in files.items():
        path.write_text({"keyring": json.dumps([old]), "tags": "{}", "snapshot": ""}[name])
        mounted[name].touch()
        subprocess.run(["mount", "--bind", path, mounted[name]], check=True)
    agent = cluster.agent(OURS, "container", f"-keyring-file={mounted['keyring']}",
                          f"-tags-file={mounted['tags']}", f"-snapshot={mounted['snapshot']}")
    peer = cluster.agent(OURS, "peer", f"-encrypt={old}", join=[agent])
    cluster.healthy_after()
    wait_until(lambda: f"alive: peer {peer.address}\n" in files["snapshot"].read_text(),
               "the peer is recorded")
    disk.fill()
    peer.cli("keys", f"-install={new}")
    agent.cli("tags", "-set=role=db")
    assert json.loads(files["keyring"].read_text()) == [old, new]
    assert json.loads(files["tags"].read_text()) == {"role": "db"}


@pytest.mark.parametrize("kind, contents, change", [
    ("keyring", [KEYS[0]], ["keys", f"-install={KEYS[1]}"]), ("tags", {"role": "web"}, ["tags", "-set=role=db"])],
                         ids=["keyring", "tags"])
def test_a_file_that_is_mounted_read_only_is_reported_as_such(cluster, tmp_path, private_mounts,
                                                              kind, contents, change):
    path = tmp_path / "kept.json"
    path.write_text(json.dumps(contents), encoding="ascii")
    subprocess.run(["mount", "--bind", path, path], check=True)
    subprocess.run(["mount", "-o", "remount,bind,ro", path], check=True)
    agent = cluster.agent(OURS, "container", f"-{kind}-file={path}")
    refused = agent.run(*change)
    assert refused.returncode == 1
    assert f"Failed to write {kind} file: open {path}: read-only file system" in refused.stdout
    assert json.loads(path.read_text()) == contents


def test_a_snapshot_on_a_full_disk_causes_a_warning_and_is_complete_later(cluster, disk):
    path = disk.directory / "snapshot"
    agent = cluster.agent(OURS, "saver", f"-snapshot={path}")
    peer = cluster.agent(OURS, "peer", join=[agent])
    wait_until(lambda: f"alive: peer {peer.address}\n" in path.read_text(),
               "the peer is recorded")
    with open(path, "ab", buffering=0) as file:  # what comes next does not fit the last page
        file.write(b"#" * (PAGE_BYTES - 2 - path.stat().st_size) + b"\n")
    disk.fill()
    third = cluster.agent(OURS, "third", join=[peer])
    agent.wait_log(rf"\[ERR\] serf: Failed to update snapshot: write {path}: "
                   r"no space left on device; trying again in 30s$")
    cluster.healthy_after()
    assert len(agent.log_lines("Failed to update snapshot")) == 1

    disk.free_space()
    agent.wait_log("serf: Snapshot is being kept again$", timeout_after(30))
    for other in (peer, third):
        assert f"alive: {other.name} {other.address}\n" in path.read_text()
    agent.kill()
    again = cluster.agent(OURS, "saver", f"-snapshot={path}", host=agent.host)
    again.wait_log("serf: Re-joined to previously known node: ")
    cluster.healthy_after()


def test_a_leave_is_recorded_although_the_disk_was_full_before(cluster, disk):
    path = disk.directory / "snapshot"
    peer = cluster.agent(OURS, "peer")
    agent = cluster.agent(OURS, "saver", f"-snapshot={path}", join=[peer])
    wait_until(lambda: f"alive: peer {peer.address}\n" in path.read_text(),
               "the peer is recorded")
    with open(path, "ab", buffering=0) as file:
        file.write(b"#" * (PAGE_BYTES - 2 - path.stat().st_size) + b"\n")
    disk.fill()
    cluster.agent(OURS, "third", join=[peer])
    agent.wait_log(r"\[ERR\] serf: Failed to update snapshot: ")
    disk.free_space()
    assert agent.leave() == 0
    assert "alive: " not in path.read_text().rpartition("leave\n")[2]


def test_a_leave_on_a_full_disk_prevents_a_rejoin_and_repeats_no_event(cluster, disk, tmp_path):
    path, runs = disk.directory / "snapshot", tmp_path / "runs"
    options = [f"-snapshot={path}", f"-event-handler=user=cat >> {runs}"]
    peer = cluster.agent(OURS, "peer")
    agent = cluster.agent(OURS, "keeper", *options, join=[peer])
    wait_until(lambda: f"alive: peer {peer.address}\n" in path.read_text(), "the peer is recorded")
    with open(path, "ab", buffering=0) as file:
        file.write(b"#" * (PAGE_BYTES - 2 - path.stat().st_size) + b"\n")
    disk.fill()
    peer.cli("event", "-until-complete", "-coalesce=false", "deploy", "before")
    assert agent.interrupt() == 0
    assert "alive: " not in path.read_text().rpartition("leave\n")[2]
    cluster.agent(OURS, "keeper", *options, host=agent.host, join=[peer])
    cluster.healthy_after()
    peer.cli("event", "-until-complete", "-coalesce=false", "deploy", "after")
    assert runs.read_text().split() == ["before", "after"]


def test_a_log_on_a_full_disk_blocks_nothing_and_is_complete_later(cluster, disk):
    peer = cluster.agent(OURS, "peer")
    agent = cluster.prepare(OURS, "logger", join=[peer])
    agent.log_path = disk.directory / "agent.log"
    agent.start()
    cluster.healthy_after()
    disk.fill()
    # Each command is a line: two pages of them, more than what was left of the last page.
    lines = 2 * 4096 // len("2026/01/01 00:00:00 [INFO] agent.ipc: Accepted client: ")
    before = agent.log_mark()
    for _ in range(lines):
        agent.members()
    cluster.healthy_after()
    assert len(agent.log_lines("Accepted client: ", before)) < lines
    disk.free_space()
    wait_until(lambda: len(agent.log_lines("Accepted client: ", before)) >= lines, "all lines are there")
    assert not agent.log_lines("dropped here")
    cluster.healthy_after()
    assert cluster.failures_logged() == []


def test_after_a_deploy_on_a_full_disk_a_restarted_agent_does_not_claim_the_earlier_version(cluster, disk):
    config = {"tags_file": str(disk.directory / "tags.json"), "services": {"web": 80},
              "event_handlers": [f"query:deploy-web=grep -q v1 || cat /dev/zero >{disk.directory}/download; true"]}
    agent = cluster.agent(OURS, "a", config=config)
    agent.cli("deploy", "-min-healthy=0", "-settle=0", "web", "v1")
    disk.fill()
    agent.cli("deploy", "-min-healthy=0", "-settle=0", "web", "v2")
    agent.kill()
    assert cluster.agent(OURS, "a", config=config).members()["a"]["tags"].get("serf:version:web") in (None, "v2")


@pytest.mark.slow
def test_an_agent_starts_without_space_for_its_snapshot_and_the_copy_of_its_keys(cluster, disk, tmp_path):
    source, keys, snapshot = tmp_path / "source", disk.directory / "keys", disk.directory / "snapshot"
    source.write_text(json.dumps(KEYS), encoding="ascii")
    peer = cluster.agent(OURS, "peer", f"-encrypt={KEYS[0]}")
    disk.use_up_inodes()
    agent = cluster.agent(OURS, "full", join=[peer],
                          config={"keyring_source": str(source), "keyring_file": str(keys), "snapshot_path": str(snapshot)})
    wait_until(lambda: agent.run("status", "-format=json").stdout.count('"file-unsaved"') == 2, "both files are reported")
    disk.free_space()
    wait_until(lambda: agent.run("status", "-check").returncode == 0, "both are saved", timeout_after(30))
    assert json.loads(keys.read_text()) == KEYS and f"alive: peer {peer.address}\n" in snapshot.read_text()


@pytest.mark.slow
@pytest.mark.parametrize("users, mode", [([], 0o600), (["application:0"], 0o606)])
def test_an_agent_starts_without_space_for_its_socket_and_creates_it_later(cluster, disk, users, mode):
    address = f"-rpc-addr=unix:{disk.directory}/rpc.sock"
    peer = cluster.agent(OURS, "peer")
    disk.use_up_inodes()
    agent = cluster.prepare(OURS, "full", address, join=[peer], config={"rpc_users": users})
    agent.spawn()
    wait_until(lambda: '"socket-missing"' in peer.run("status", "-all", "-format=json").stdout, "a peer shows the finding")
    disk.free_space()
    wait_until(lambda: run(OURS, "status", address, "-check").returncode == 0, "the socket works, and the finding is gone")
    assert (disk.directory / "rpc.sock").stat().st_mode & 0o777 == mode

    disk.use_up_inodes()
    for path, reason in (("rpc.sock", "address already in use"), ("gone/rpc.sock", "no such file or directory")):
        other = cluster.prepare(OURS, "other", f"-rpc-addr=unix:{disk.directory}/{path}")
        other.spawn()
        assert other.wait_exit() == 1 and other.log_lines(reason)
    assert agent.interrupt() == 0 and not (disk.directory / "rpc.sock").exists()
