"""The example release script for tarballs, in a temporary directory and without systemd."""

import os
import signal
import subprocess

import pytest

from agents import REPOSITORY, TIMEOUT_S


class Host:
    def __init__(self, root):
        self.root, self.current = root, root / "web/current/app"
        for name in ("web", "downloads"):
            (root / name).mkdir(0o755)
        script = (REPOSITORY / "examples/release-scripts/tarball").read_text("utf-8")
        self.script = script.replace("/srv/", f"{root}/").replace("-user root", f"-uid {os.getuid()}")

    def archive(self, version):
        return self.root / f"downloads/web-{version}.tar.gz"

    def publish(self, version, text):
        (self.root / "app").write_text(text, "ascii")
        subprocess.run(["tar", "czf", self.archive(version), "--mode=644", "app"], cwd=self.root, check=True)

    def release(self, version, prelude=""):
        script = f"systemctl() {{ :; }}; sync() {{ :; }}; {prelude}\n{self.script}"
        return subprocess.run(["sh", "-c", script, "release", version], capture_output=True, text=True, timeout=TIMEOUT_S,
                              check=False)

    def deploy(self, version, text, prelude=""):
        self.publish(version, text)
        done = self.release(version, prelude)
        assert (done.returncode, done.stdout, self.current.read_text("ascii")) == (0, "", text), done


@pytest.fixture
def host(tmp_path):
    return Host(tmp_path)


def test_a_version_that_is_published_again_replaces_the_whole_release(host):
    host.deploy("main", "first")
    host.current.with_name("stale").touch()
    host.deploy("main", "second")
    assert os.listdir(host.current.parent) == ["app"]


def test_a_rollback_without_its_download_says_that_it_uses_the_kept_copy(host):
    host.deploy("v1", "first")
    host.deploy("v2", "second")
    host.archive("v1").unlink()
    for _ in ("an updated instance", "an untouched one"):
        done = host.release("v1")
        assert done.returncode == 0 and done.stdout.startswith("serf-notice: v1") and host.current.read_text("ascii") == "first"


@pytest.mark.parametrize("version, prelude", [("v404", ""), ("main", ""), ("main", "curl() { : >incoming/archive; return 18; }")],
                         ids=["missing", "corrupt", "broken off"])
def test_a_bad_download_fails_and_leaves_the_running_release(host, version, prelude):
    host.deploy("main", "first")
    host.archive("main").write_bytes(host.archive("main").read_bytes()[:40])
    assert host.release(version, prelude).returncode != 0
    assert host.current.read_text("ascii") == "first" and sorted(os.listdir(host.root / "web")) == ["current", "releases"]


@pytest.mark.parametrize("version, http_status, succeeds", [("main", "000", False), ("main", "503", False),
                                                            ("main", "404", True), ("v1", "503", True)])
def test_an_outage_of_the_server_allows_a_rollback_but_fails_the_running_version(host, version, http_status, succeeds):
    host.deploy("v1", "first")
    host.deploy("main", "second")
    host.script = host.script.replace("url=file://", "url=https://downloads.example")
    assert (host.release(version, f"curl() {{ echo {http_status}; return 22; }}").returncode == 0) == succeeds


def test_the_five_releases_that_were_used_last_are_kept_with_the_running_one(host):
    releases = host.root / "web/releases"
    for number in range(1, 8):
        (releases / f"v{number}").mkdir(parents=True)
        os.utime(releases / f"v{number}", (number, number))
    host.current.parent.symlink_to("releases/v1")
    assert host.release("v2").returncode == 0
    assert sorted(os.listdir(releases)) == ["v1", "v2", "v5", "v6", "v7"]


@pytest.mark.parametrize("umask", ["000", "027", "077"])
def test_the_umask_makes_no_difference(host, umask):
    (host.root / "web/releases").mkdir(0o750)
    host.deploy("v1", "first", f"umask {umask}")
    file = host.current.resolve()
    assert [path.stat().st_mode & 0o777 for path in (file, *file.parents[:2])] == [0o644, 0o755, 0o755]


def test_a_release_that_was_half_deleted_is_never_used(host):
    for number in range(1, 6):
        host.deploy(f"v{number}", "old")
    os.utime(host.root / "web/releases/v1", (1, 1))
    host.archive("v1").unlink()
    host.publish("v6", "new")
    # This rm kills the script as soon as it has deleted a file of v1.
    (host.root / "rm").write_text('#!/bin/sh\nshift\nfind "$@" -path "*/v1/app" -delete -exec kill -KILL "$SCRIPT" ";"\ntrue\n',
                                  "ascii")
    (host.root / "rm").chmod(0o755)
    assert host.release("v6", f"export SCRIPT=$$ PATH={host.root}:$PATH").returncode == -signal.SIGKILL
    assert host.release("v1").returncode != 0 and host.current.read_text("ascii") == "old"
    host.deploy("v6", "new")
    assert sorted(os.listdir(host.root / "web")) == ["current", "releases"]


def test_the_running_release_returns_if_its_new_contents_cannot_take_its_place(host):
    host.deploy("main", "first")
    host.publish("main", "second")
    assert host.release("main", 'mv() { [ "$1" != incoming/files ] && command mv "$@"; }').returncode != 0
    assert host.current.read_text("ascii") == "first"


def test_a_deploy_succeeds_on_a_file_system_that_cannot_sync_a_directory(host):
    host.deploy("v1", "first", 'sync() { [ "$1" = --file-system ] || [ ! -d "$1" ]; }')
