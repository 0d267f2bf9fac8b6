"""The archive's upgrade script, with small archives. tests/machines/test_archive.py uses the real one."""

import itertools
import shutil
import subprocess

import pytest

from agents import REPOSITORY, TIMEOUT_S
from disk_image import mounted_image


def files_in(tree):
    return {str(path.relative_to(tree)): (path.read_bytes(), path.stat().st_mode) for path in tree.rglob("*") if path.is_file()}


def make_version(tree, program="true"):
    """Creates the tree, and returns its archive. Each version has a directory of its own."""
    for name in ("bin/serf", "lib/systemd/system/serf.service", f"share/cserf/{tree.name}/page"):
        (tree / name).parent.mkdir(parents=True)
        (tree / name).write_text(f"#!/bin/sh\n{program} {tree.name * 3000}\n", "ascii")
        (tree / name).chmod(0o755)
    shutil.copy(REPOSITORY / "packaging/scripts/upgrade", tree / "share/cserf")
    archive = tree.with_name(f"{tree.name} (1).tar.gz")
    subprocess.run(["tar", "-C", tree, "-czf", archive, "bin/serf", "lib/systemd/system/serf.service", "share/cserf"], check=True)
    return archive


def upgrade(usr, archive):
    return subprocess.run([usr / "share/cserf/upgrade", archive.name], cwd=archive.parent, umask=0o077, capture_output=True,
                          text=True, timeout=TIMEOUT_S, check=False)


def test_it_installs_every_file_whatever_the_umask(tmp_path):
    usr, new = tmp_path / "usr", tmp_path / "new"
    make_version(usr)
    archive, before = make_version(new), files_in(usr)
    (usr / "bin/serf.cserf-new").write_text("from an upgrade that was killed", "ascii")
    assert upgrade(usr, archive).returncode == 0
    assert files_in(usr) == before | files_in(new)
    assert (usr / "share/cserf/new").stat().st_mode & 0o777 == 0o755


def test_it_succeeds_on_a_file_system_that_cannot_sync_a_directory(tmp_path):
    usr, new, programs = tmp_path / "usr", tmp_path / "new", tmp_path / "programs"
    make_version(usr)
    archive, script = make_version(new), usr / "share/cserf/upgrade"
    programs.mkdir()
    (programs / "sync").write_text('#!/bin/sh\n[ "$1" = --file-system ] || [ ! -d "$2" ]\n', "ascii")
    (programs / "sync").chmod(0o755)
    script.write_text(script.read_text("utf-8").replace("PATH=", f"PATH={programs}:"), "utf-8")
    assert upgrade(usr, archive).returncode == 0
    assert files_in(usr).items() >= files_in(new).items()


@pytest.mark.parametrize("damage, message", [('truncate -s -9 "$0"', "damaged or incomplete"), ('rm "$0"', "is not a file"),
                                             ('tar -czf "$0" new', "has no bin/serf"), ("true", "does not run")])
def test_a_bad_archive_changes_no_file(tmp_path, damage, message):
    usr = tmp_path / "usr"
    make_version(usr)
    archive, before = make_version(tmp_path / "new", "false"), files_in(usr)
    subprocess.run(["sh", "-c", damage, archive], cwd=tmp_path, check=True)
    done = upgrade(usr, archive)
    assert done.returncode == 1 and message in done.stderr and files_in(usr) == before


@pytest.mark.slow
def test_the_old_version_stays_until_there_is_space_and_the_new_one_survives_a_power_cut(tmp_path):
    archive = make_version(tmp_path / "new")
    with mounted_image(tmp_path / "disk", size="16M") as disk:
        usr = disk.place / "usr"
        make_version(usr)
        before = files_in(usr)
        for blocks in itertools.count():
            disk.fill(blocks)
            if (done := upgrade(usr, archive)).returncode == 0:
                break
            assert "is unchanged" in done.stderr and files_in(usr) == before and blocks < 100
        with disk.power_cut():
            assert blocks > 0
        assert files_in(usr) == before | files_in(tmp_path / "new")
