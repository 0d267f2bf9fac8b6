"""Tests of the static release binary, which must need nothing but a kernel."""

import os
import platform
import re
import shutil
import subprocess
import time

import pytest

from agents import TIMEOUT_S
from hardening import check_hardened

pytestmark = pytest.mark.artifact("release")

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
RELEASE = os.path.join(ROOT, "dist", "serf")


@pytest.fixture(scope="module", autouse=True)
def built():
    if not os.path.exists(RELEASE):
        pytest.skip("dist/serf is not built: make release")


def readelf(option):
    return subprocess.run(["readelf", "--wide", option, RELEASE], capture_output=True, text=True,
                          check=True).stdout


def test_it_needs_no_shared_library():
    assert "NEEDED" not in readelf("--dynamic")
    assert "INTERP" not in readelf("--program-headers")


def test_it_is_position_independent_with_a_stack_that_is_not_executable():
    assert re.search(r"Type:\s+DYN", readelf("--file-header"))
    stack = re.search(r"GNU_STACK.*", readelf("--program-headers"))[0]
    assert " RW " in stack and "RWE" not in stack


def test_its_relocations_are_packed_where_the_c_library_supports_that():
    if platform.machine() != "x86_64" or [int(part) for part in platform.libc_ver()[1].split(".") if part] < [2, 36]:
        pytest.skip("packed relocations need glibc 2.36, and on ARM a recent linker")
    assert ".relr.dyn" in readelf("--sections")


def test_it_is_hardened():
    check_hardened(RELEASE, f"{RELEASE}.debug")


def test_it_does_not_depend_on_the_directory_that_it_was_built_in():
    for path in (RELEASE, f"{RELEASE}.debug"):
        with open(path, "rb") as file:
            assert file.read().count(f"{ROOT}/build-release".encode()) == 0


def test_it_is_stripped():
    assert ".symtab" not in readelf("--sections")


def test_rarely_used_code_has_its_own_section():
    """tools/release.ld matches static libraries by name, and would silently do nothing if one were renamed."""
    sections = {name: int(size, 16) for name, size in re.findall(
        r"\] (\.[\w.]+)\s+\w+\s+\w+ \w+ (\w+)", readelf("--sections"))}
    assert sections[".text.seldom"] > sections[".text"]
    assert sections[".rodata"] > sections[".rodata.often"]


@pytest.mark.parametrize(("function", "section"), [
    ("_Unwind_Resume", ".text.seldom"),
    ("__res_context_send", ".text.seldom"),
    ("_nss_dns_gethostbyname4_r", ".text.seldom"),
    ("malloc", ".text"),
])
def test_only_unused_parts_of_the_runtime_libraries_are_moved_back(function, section):
    symbols = subprocess.run(["nm", "--format=sysv", f"{RELEASE}.debug"], capture_output=True, text=True,
                             check=True).stdout
    assert set(re.findall(rf"(?m)^{function} *\|.*\|(\S+)$", symbols)) == {section}


@pytest.fixture
def inside(tmp_path):
    """A command prefix that runs a program in an empty root directory and a private network namespace."""
    root = tmp_path / "root"
    root.mkdir()
    shutil.copy(RELEASE, root / "serf")
    user = [] if os.geteuid() == 0 else ["--user", "--map-root-user"]
    command = ["unshare", *user, "--net", "sh", "-c",
               'ip link set lo up && exec chroot "$0" "$@"', str(root)]
    probe = subprocess.run([*command, "/serf", "version"], capture_output=True, check=False)
    if probe.returncode == 125 or probe.stderr.startswith(b"unshare:"):
        pytest.skip("this machine cannot enter a chroot")
    return command


def test_it_prints_its_version_in_an_empty_root(inside):
    result = subprocess.run([*inside, "/serf", "version"], capture_output=True, text=True,
                            check=False, timeout=TIMEOUT_S)
    assert result.returncode == 0, result.stderr
    assert "Agent Protocol: 5 (Understands back to: 2)" in result.stdout


def test_an_agent_runs_resolves_and_leaves_in_an_empty_root(inside):
    """The agent needs no NSS module, no /etc and no /proc."""
    agent = subprocess.Popen(
        [*inside, "/serf", "agent", "-node", "lonely", "-bind", "127.0.0.1",
         "-retry-join", "nowhere.invalid"],
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    lines = []
    deadline = time.monotonic() + TIMEOUT_S
    for line in agent.stdout:
        lines.append(line)
        if "error joining" in line or time.monotonic() > deadline:
            break
    agent.terminate()
    lines += agent.stdout.readlines()
    agent.wait(TIMEOUT_S)
    output = "".join(lines)
    assert "==> Serf agent running!" in output
    assert "nowhere.invalid" in output
    assert "==> Caught signal: terminated" in output
