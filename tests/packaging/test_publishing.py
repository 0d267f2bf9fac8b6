"""The quick tests of the release workflow, tools/build-dist and debian/rules. test_dist.py checks what they build."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

ROOT = Path(__file__).resolve().parents[2]
STEPS = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text("utf-8"))["jobs"]["release"]["steps"]


def test_the_workflow_names_the_image_after_the_owner_and_the_tag(tmp_path):
    subprocess.run(["bash", "-ec", STEPS[1]["run"]], check=True, env={
        **os.environ, "GITHUB_REPOSITORY_OWNER": "Some-Team", "GITHUB_REF_NAME": "v1.2.3", "GITHUB_ENV": tmp_path / "variables"})
    assert (tmp_path / "variables").read_text("utf-8") == "IMAGE=ghcr.io/some-team/cserf:1.2.3\n"


def test_the_workflow_builds_only_with_make_dist_and_without_its_token():
    *builds, upload = STEPS
    assert re.findall(r"(?m)^ *make (.*)", "\n".join(step.get("run", "") for step in STEPS)) == ["dist"]
    assert "token" not in str(builds).lower() and "GH_TOKEN" in upload["env"]
    assert builds[0]["with"]["persist-credentials"] is False


def build_dist(tree, image, changelog="## 1.2.3\n\nNews.\n"):
    """Runs the tool in a tree in which the first thing to build fails."""
    (tree / "tools").mkdir()
    shutil.copy(ROOT / "tools/build-dist", tree / "tools")
    (tree / "tools/build-manifests").write_text('#!/bin/sh\necho "building for $2" >&2; exit 1\n', "utf-8")
    (tree / "tools/build-manifests").chmod(0o755)
    (tree / "meson.build").write_text("  version: '1.2.3',\n", "utf-8")
    (tree / "CHANGELOG.md").write_text(changelog, "utf-8")
    done = subprocess.run([tree / "tools/build-dist", image], capture_output=True, text=True, check=False)
    assert done.returncode == 1
    return done.stderr


@pytest.mark.parametrize("image, message", [
    ("localhost:5000/cserf", "building for localhost:5000/cserf:1.2.3\n"),
    ("registry.example/cserf:1.2.3", "building for registry.example/cserf:1.2.3\n"),
    ("registry.example/cserf:1.2.4", "has the tag '1.2.4', but meson.build has the version 1.2.3"),
    ("registry.example/cserf:1.2.3-rc1", "has the tag '1.2.3-rc1'"),
    ("registry.example/Team/cserf", "only lowercase names"),
    (f"registry.example/cserf@sha256:{'0' * 64}", "the digest is not known")])
def test_the_image_must_have_the_version_of_the_source(tmp_path, image, message):
    assert message in build_dist(tmp_path, image)


def test_a_release_needs_notes(tmp_path):
    assert "CHANGELOG.md has no section for 1.2.3" in build_dist(tmp_path, "cserf", "## 1.2.2\n\nOld news.\n")


def test_a_failed_build_leaves_nothing_to_upload(tmp_path):
    (tmp_path / "dist/release").mkdir(parents=True)
    build_dist(tmp_path, "cserf")
    assert not os.listdir(tmp_path / "dist") and not os.listdir(tmp_path / "build")


@pytest.mark.parametrize("status", [0, 1])
def test_the_package_build_fails_if_a_unit_test_does(tmp_path, status):
    for name, script in (("dh_auto_configure", ""), ("dh_auto_build", ""), ("meson", f'[ "$1" != test ] || exit {status}')):
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n", "utf-8")
        (tmp_path / name).chmod(0o755)
    done = subprocess.run(["make", "-f", ROOT / "debian/rules", "override_dh_auto_test"], cwd=tmp_path, capture_output=True,
                          check=False, env={**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"})
    assert (done.returncode == 0) == (status == 0)
