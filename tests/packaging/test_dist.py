"""What `make dist` builds for a release, and the workflow's upload of it to a local registry."""

import hashlib
import io
import json
import os
import re
import subprocess
import tarfile

import pytest
import yaml

from agents import REPOSITORY
from hardening import check_hardened
from registry import PASSWORD, USER, Registry, require_registry
from testrunner.artifacts import DIST_IMAGE

pytestmark = pytest.mark.artifact("dist")

RELEASE = REPOSITORY / "dist/release"
VERSION = (REPOSITORY / "meson.build").read_text("utf-8").partition("  version: '")[2].partition("'")[0]
IMAGE = f"{DIST_IMAGE}:{VERSION}"
ARCHIVE = RELEASE / f"cserf-image-{VERSION}.oci.tar"
CHARTS = (f"serf-{VERSION}.tgz", f"cserf-sidecar-{VERSION}.tgz")
PACKAGES = ("cserf", "cserf-dbgsym", "libcserf0", "libcserf0-dbgsym", "libcserf-dev")
EMULATORS = {"amd64": "qemu-x86_64", "arm64": "qemu-aarch64", "armhf": "qemu-arm"}


@pytest.fixture(scope="module", autouse=True)
def dist():
    if not RELEASE.exists() or IMAGE not in (RELEASE / "serf.yaml").read_text("utf-8"):
        pytest.skip(f"dist/release is not built for the tests: make dist IMAGE={DIST_IMAGE}")


def output_of(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, timeout=150, check=False, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_a_release_has_every_file_and_its_checksum():
    machine = output_of("dpkg", "--print-architecture").strip()
    expected = {*(f"serf-linux-{architecture}" for architecture in EMULATORS), *CHARTS, "serf.yaml", ARCHIVE.name,
                *(f"serf-linux-{architecture}.debug" for architecture in EMULATORS), "licenses.tar.gz", "SOURCES.txt",
                *(f"cserf-linux-{architecture}.tar.gz" for architecture in EMULATORS),
                *(f"{name}_{VERSION}_{machine}.deb" for name in PACKAGES),
                f"cserf-{VERSION}-py3-none-any.whl", f"cserf-{VERSION}.tgz", f"cserf-kustomize-{VERSION}.tar.gz"}
    assert set(os.listdir(RELEASE)) == {*expected, "SHA256SUMS"}
    assert set(output_of("sha256sum", "--check", "SHA256SUMS", cwd=RELEASE).splitlines()) == {f"{name}: OK" for name in expected}


@pytest.mark.parametrize("architecture", EMULATORS)
def test_each_binary_runs_on_its_architecture(architecture):
    assert "Agent Protocol" in output_of(EMULATORS[architecture], RELEASE / f"serf-linux-{architecture}", "version")


@pytest.mark.parametrize("architecture", EMULATORS)
def test_each_binary_is_hardened_and_has_its_debug_symbols(architecture):
    check_hardened(RELEASE / f"serf-linux-{architecture}", RELEASE / f"serf-linux-{architecture}.debug")


@pytest.mark.parametrize("architecture", EMULATORS)
def test_each_archive_has_the_published_binary_and_the_sources_of_its_libraries(architecture):
    with tarfile.open(RELEASE / f"cserf-linux-{architecture}.tar.gz") as archive:
        assert archive.extractfile("bin/serf").read() == (RELEASE / f"serf-linux-{architecture}").read_bytes()
        assert re.search(rf"(?m)^{architecture} +libc6-dev ", archive.extractfile("share/doc/cserf/SOURCES.txt").read().decode())


@pytest.mark.parametrize("name, binary", [("cserf", "usr/bin/serf"), ("libcserf0", "usr/lib/*/libcserf.so.0")])
def test_each_package_is_hardened_and_has_its_debug_symbols(tmp_path, name, binary):
    for package in RELEASE.glob(f"{name}*.deb"):
        output_of("dpkg-deb", "--extract", package, tmp_path)
    check_hardened(*tmp_path.glob(binary), *tmp_path.glob("usr/lib/debug/.build-id/*/*.debug"))


def test_the_source_of_each_copyleft_part_is_named_with_its_version():
    text = (RELEASE / "SOURCES.txt").read_text("utf-8")
    assert re.findall(r"(?m)^(\w+) +libc6-dev +glibc=\d\S+-\S+$", text) == list(EMULATORS)
    assert re.findall(r"(?m)^(\w+) +busybox-static +busybox=1:\S+ glibc=\d\S+$", text) == ["amd64", "arm64"]


def test_the_image_has_the_published_binary_for_each_platform():
    with tarfile.open(ARCHIVE) as archive:
        def blob(descriptor):
            return archive.extractfile("blobs/" + descriptor["digest"].replace(":", "/")).read()
        (index,) = json.load(archive.extractfile("index.json"))["manifests"]
        platforms = {entry["platform"]["architecture"]: json.loads(blob(entry)) for entry in json.loads(blob(index))["manifests"]}
        assert sorted(platforms) == ["amd64", "arm64"]
        for architecture, manifest in platforms.items():
            image = json.loads(blob(manifest["config"]))
            assert (image["os"], image["architecture"]) == ("linux", architecture)
            assert (image["config"]["Entrypoint"], image["config"]["User"]) == (["/app/boot"], "7946:7946")
            assert image["config"]["Labels"]["org.opencontainers.image.version"] == VERSION
            assert image["config"]["Labels"]["cserf.source"].endswith(" linux/amd64 linux/arm64")
            files = {}
            for layer in manifest["layers"]:
                with tarfile.open(fileobj=io.BytesIO(blob(layer))) as content:
                    assert not [entry.name for entry in content if entry.uid or not entry.mode & 0o004]
                    files.update({entry.name: content.extractfile(entry).read() for entry in content if entry.isfile()})
            binary = (RELEASE / f"serf-linux-{architecture}").read_bytes()
            assert hashlib.sha256(files["app/serf"]).digest() == hashlib.sha256(binary).digest()
            assert files["bin/busybox"][18:20] == binary[18:20]  # the machine, in the ELF header


def test_the_manifests_and_charts_refer_to_that_image():
    objects = yaml.safe_load_all((RELEASE / "serf.yaml").read_text("utf-8"))
    assert {container["image"] for item in objects if item["kind"] == "Deployment"
            for container in item["spec"]["template"]["spec"]["containers"]} == {IMAGE}
    for chart in CHARTS:
        with tarfile.open(RELEASE / chart) as archive:
            image = yaml.safe_load(archive.extractfile(f"{chart.rpartition('-')[0]}/values.yaml"))["image"]
        assert f"{image['repository']}:{image['tag']}" == IMAGE


def test_the_notes_name_the_image_and_only_this_version():
    notes = (REPOSITORY / "dist/release-notes.md").read_text("utf-8")
    assert f"`{IMAGE}`" in notes and "\n### " in notes and "\n## " not in notes


@pytest.fixture
def registry(private_network, tmp_path):
    require_registry()
    with Registry(tmp_path / "registry", has_tls=True).running() as started:
        yield started


def test_the_workflow_pushes_both_platforms_and_the_charts_and_uploads_every_file(registry, tmp_path):
    image = f"{registry.name}/cserf:{VERSION}"
    (tmp_path / "gh").write_text(f'#!/bin/sh\nprintf "%s\\n" "$@" >{tmp_path}/arguments\n', "utf-8")
    (tmp_path / "gh").chmod(0o755)
    workflow = yaml.safe_load((REPOSITORY / ".github/workflows/release.yml").read_text("utf-8"))
    for _ in range(2):  # A workflow that has failed is run again.
        output_of("bash", "-ec", workflow["jobs"]["release"]["steps"][-1]["run"], cwd=REPOSITORY, env={
            **registry.environment, "PATH": f"{tmp_path}:{registry.environment['PATH']}", "IMAGE": image,
            "GITHUB_REF_NAME": f"v{VERSION}", "GITHUB_ACTOR": USER, "GH_TOKEN": PASSWORD})
    registry.must("podman", "untag", image, image)  # The second run has pulled it.

    assert registry.contents().keys() == {"cserf", "serf", "cserf-sidecar"}
    index = json.loads(registry.must("skopeo", "inspect", "--raw", f"docker://{image}"))
    assert [entry["platform"]["architecture"] for entry in index["manifests"]] == ["amd64", "arm64"]
    arguments = (tmp_path / "arguments").read_text("utf-8").splitlines()
    assert arguments[:3] == ["release", "create", f"v{VERSION}"]
    assert {f"dist/release/{name}" for name in os.listdir(RELEASE)} <= set(arguments)
    assert (REPOSITORY / arguments[arguments.index("--notes-file") + 1]).is_file()
