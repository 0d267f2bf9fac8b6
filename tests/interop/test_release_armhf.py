"""32-bit ARM under qemu-user: the binary of `make release ARCH=armhf`, and the unit tests of base and wire."""

import json
import shutil
import struct
import subprocess

import pytest

from agents import OURS, REPOSITORY, SERF, Program, run, wait_until

pytestmark = [pytest.mark.artifact("armhf"), pytest.mark.unsharded]

BINARY = REPOSITORY / "dist/serf-armhf"
CROSS_FILE = REPOSITORY / "build/sysroot-armhf/meson-cross.ini"
BUILD = REPOSITORY / "build/tests-armhf"
MESON = "/usr/bin/meson"
QEMU = "qemu-arm"
EM_ARM = 40


@pytest.fixture(scope="module", autouse=True)
def cross_built():
    if not BINARY.exists() or not CROSS_FILE.exists():
        pytest.skip("dist/serf-armhf is not built: make release ARCH=armhf")
    if not shutil.which(QEMU):
        pytest.skip(f"{QEMU} is not installed: tools/install-packages cross")


@pytest.fixture(scope="module")
def arm(tmp_path_factory):
    """The binary as a program that the test cluster can start like any other."""
    script = tmp_path_factory.mktemp("armhf") / "serf"
    script.write_text(f'#!/bin/sh\nexec {QEMU} "{BINARY}" "$@"\n', "utf-8")
    script.chmod(0o755)
    return Program("cserf", str(script))


@pytest.fixture(scope="module")
def cross_build():
    """A second cross build. The release is link-time optimized, which defeats the tests' --wrap options."""
    if not (BUILD / "build.ninja").exists():
        output_of(MESON, "setup", BUILD, "--cross-file", CROSS_FILE, "-Doptimization=1", "-Ddebug=false")
    return BUILD


def output_of(*command):
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    assert done.returncode == 0, done.stdout[-8000:]
    return done.stdout


def test_the_binary_is_static_and_for_32_bit_arm():
    assert struct.unpack_from("<4sB13xH", BINARY.read_bytes()) == (b"\x7fELF", 1, EM_ARM)
    listing = output_of("readelf", "--wide", "--dynamic", "--program-headers", BINARY)
    assert "NEEDED" not in listing and "INTERP" not in listing


def test_the_unit_tests_of_base_and_wire_pass(cross_build):
    """One of them formats a time in the year 2100, which needs a 64-bit time_t."""
    output = output_of(MESON, "test", "-C", cross_build, "--suite=base", "--suite=wire", "--print-errorlogs",
                       "--timeout-multiplier=20")
    assert "json_writer" in output and "msgpack" in output


def test_the_static_library_cross_compiles(cross_build):
    output_of("ninja", "-C", cross_build, "src/lib/libcserf.a")
    listing = output_of("arm-linux-gnueabihf-nm", "-g", "--defined-only", cross_build / "src/lib/libcserf.a")
    names = [line.split()[2] for line in listing.splitlines() if len(line.split()) == 3]
    assert "cserf_member_new" in names and all(name.startswith("cserf_") for name in names)


def test_an_arm_agent_works_in_an_encrypted_mixed_cluster(cluster, hashicorp_serf, arm, tmp_path):
    key = f"-encrypt={run(arm, 'keygen').stdout.strip()}"
    respond = "-event-handler=query:who=echo from-$SERF_SELF_NAME"
    events = tmp_path / "events"
    serf = cluster.agent(SERF, "serf", key, respond)
    cluster.grow(OURS, "native", key, respond, join=[serf])
    agent = cluster.grow(arm, "arm", key, respond, f"-event-handler=user=cat >>{events}",
                         f"-snapshot={tmp_path / 'snapshot'}", join=[serf])
    assert json.loads(agent.cli("info", "-format=json"))["runtime"]["arch"] == "arm"

    # Each query allocates and frees entries of the intern pool, whose free list depends on the pointer width.
    for sender in (agent, serf, agent):
        responses = json.loads(sender.cli("query", "-format=json", "-timeout=5s", "who"))["Responses"]
        assert {name: text.strip() for name, text in responses.items()} == {
            name: f"from-{name}" for name in ("arm", "native", "serf")}

    serf.cli("event", "deploy", "v42")
    wait_until(lambda: events.exists() and "v42" in events.read_text("utf-8"), "the ARM agent runs its handler")
    agent.cli("tags", "-set", "cpu=armv7")
    wait_until(lambda: "armv7" in serf.cli("members"), "Serf sees the new tag")

    agent.interrupt()
    assert agent.process.returncode == 0
    cluster.wait_status("arm", "left")
