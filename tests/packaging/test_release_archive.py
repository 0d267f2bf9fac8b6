"""What the archive contains, and what unpacking it does to /usr. tests/machines/test_archive.py runs it."""

import gzip
import os
import re
import subprocess
import tarfile
from pathlib import Path

import pytest

from agents import REPOSITORY
from release_archive import ARCHIVE_NAME, built_archive

pytestmark = [pytest.mark.artifact("release"), pytest.mark.unsharded]

OWN_DIRECTORIES = ("share/cserf", "share/doc/cserf", "lib/systemd/system/serf-drain.service.d")


def unpack(directory, umask=0o022):
    """For root, --same-permissions is the default."""
    subprocess.run(["tar", "-C", directory, "--same-permissions", "-xf", built_archive()], check=True, umask=umask)
    return directory


@pytest.fixture(scope="module")
def usr(tmp_path_factory):
    return unpack(tmp_path_factory.mktemp("usr"))


@pytest.fixture(scope="module")
def entries():
    with tarfile.open(built_archive()) as archive:
        return archive.getmembers()


def test_it_has_the_release_binary(usr):
    assert (usr / "bin/serf").read_bytes() == (REPOSITORY / "dist/serf").read_bytes()


def test_it_has_every_path_that_the_units_and_the_manual_name(usr):
    units = list(usr.glob("lib/systemd/system/*.service"))
    assert {f"{unit.name}.in" for unit in units} == {path.name for path in REPOSITORY.glob("packaging/*.service.in")}
    assert "ExecStart=/usr/bin/serf agent -config-dir=/etc/serf\n" in (usr / "lib/systemd/system/serf.service").read_text("utf-8")
    named = {path for file in (*units, *usr.glob("share/doc/cserf/docs/*.md"))
             for path in re.findall(r"/usr/(share/(?:doc/)?cserf/[\w./-]*\w)", file.read_text("utf-8"))}
    assert {"share/cserf/uninstall", "share/cserf/check-before-reload"} <= named
    assert not [path for path in named if not (usr / path).exists()]


def test_systemd_never_executes_haproxy_directly(usr):
    """Under SELinux, it would stay in systemd's domain. The tests have no policy that could show that."""
    unit = (usr / "lib/systemd/system/serf-proxy@.service").read_text("utf-8")
    assert set(re.findall(r"(?m)^Exec\w+=(?=.*haproxy )(\S+)", unit.replace("\\\n", ""))) == {"env"}


def test_everything_belongs_to_root_and_only_root_can_write(entries):
    assert {(entry.uid, entry.gid, entry.uname, entry.gname, entry.mode) for entry in entries} == {
        (0, 0, "root", "root", 0o644), (0, 0, "root", "root", 0o755)}


def test_the_directories_of_the_system_keep_their_modes_and_ours_ignore_the_umask(entries, tmp_path):
    parents = {parent for entry in entries for parent in Path(entry.name).parents}
    modes = {path: 0o755 if any(map(path.is_relative_to, OWN_DIRECTORIES)) else 0o771 for path in parents}
    for path in (path for path, mode in modes.items() if mode == 0o771):
        (tmp_path / path).mkdir(parents=True, exist_ok=True)
        (tmp_path / path).chmod(0o771)
    unpack(tmp_path, umask=0o077)
    assert {path: (tmp_path / path).stat().st_mode & 0o777 for path in parents} == modes


def test_it_has_the_licenses_and_sources_of_the_static_libraries(usr):
    if "ID=debian" not in Path("/etc/os-release").read_text("utf-8").splitlines():
        pytest.skip("only a build on Debian has the licenses")
    doc = usr / "share/doc/cserf"
    libraries = re.findall(r"(?m)^\w+ +(\S+-dev) +\S+=", (doc / "SOURCES.txt").read_text("utf-8"))
    assert {"libc6-dev", "libssl-dev"} <= set(libraries)
    assert all((doc / "licenses" / name / "copyright").is_file() for name in libraries)
    assert (doc / "licenses/common-licenses/LGPL-2.1").is_file()


def test_packing_it_again_later_and_in_another_environment_gives_the_same_bytes(tmp_path):
    archives = []
    for umask, zone in ((0o002, "UTC"), (0o077, "EAST-14")):
        subprocess.run([REPOSITORY / "tools/build-archive", "native", "build-release", unpack(tmp_path) / "bin/serf", tmp_path],
                       check=True, umask=umask, env={**os.environ, "TZ": zone, "SOURCE_DATE_EPOCH": "1000000000"})
        archives.append((tmp_path / ARCHIVE_NAME).read_bytes())
    assert len(set(archives)) == 1
    with tarfile.open(tmp_path / ARCHIVE_NAME) as archive:
        assert {entry.mtime for entry in archive} == {1000000000}
        assert archive.getnames() == sorted(archive.getnames())
        assert b".Dd September 9, 2001" in gzip.decompress(archive.extractfile("share/man/man1/serf.1.gz").read())
