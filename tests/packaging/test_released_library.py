"""A program that was compiled for the last release works with the current libcserf.so.

The programs are that release's own tests of the library, compiled with its own headers."""

import re
import subprocess

import pytest

from agents import REPOSITORY
from testrunner.released import accepted

LIBRARY = REPOSITORY / "build/src/lib"
# One compares the library's version with the header's, and the other intercepts a call inside the library.
OF_THAT_VERSION = {"the_version_is_the_projects", "whether_a_search_goes_on_for_life_is_configured"}


def run(*command, **options):
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, **options)
    assert done.returncode == 0, done.stdout
    return done.stdout


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    commit, _ = accepted()
    archive = subprocess.run(["git", "archive", commit, "include", "src", "tests/unit"], cwd=REPOSITORY,
                             capture_output=True, check=False)
    if archive.returncode != 0:
        pytest.skip(f"this clone does not have the commit {commit}")
    tree = tmp_path_factory.mktemp("release")
    subprocess.run(["tar", "-x", "-C", tree], input=archive.stdout, check=True)
    return tree


def test_every_released_function_is_still_exported(release):
    promised = {name for header in release.glob("include/cserf/*.h")
                for name in re.findall(r"CSERF_API [^;(]*?\b(cserf_\w+)\(", header.read_text("utf-8"))}
    assert len(promised) > 40
    exported = run("nm", "-D", "--defined-only", "--without-symbol-versions", LIBRARY / "libcserf.so").split()
    assert not promised - set(exported)


@pytest.mark.parametrize("name", ["test_lib_callback", "test_lib_member", "test_lib_rpc"])
def test_a_released_program_passes_with_the_current_library(release, private_network, name):
    source = release / f"tests/unit/lib/{name}.c"
    directories = {release / "include", *(header.parent for header in release.rglob("*.h"))} - {release / "include/cserf"}
    # The tests use that release's buffers and codecs for themselves. The linker drops what they do not call.
    run("cc", "-w", "-D_GNU_SOURCE", '-DCSERF_VERSION=""', "-ffunction-sections", "-fdata-sections",
        *(f"-I{directory}" for directory in directories), source, release / "tests/unit/unit_test.c",
        release / "tests/unit/leak_check.c", *release.glob("src/base/*.c"), *release.glob("src/wire/msgpack*.c"),
        release / "src/rpc/rpc_message.c",
        "-o", release / name, "-Wl,--gc-sections,--wrap=setenv", f"-L{LIBRARY}", f"-Wl,-rpath,{LIBRARY}", "-lcserf",
        "-lcmocka", "-lcrypto", "-lm", "-pthread")
    tests = set(re.findall(r"(?m)^TEST(?:_F)?\((\w+)", source.read_text("utf-8"))) - OF_THAT_VERSION
    assert f"{len(tests)} test(s) run" in run(release / name, *tests)
