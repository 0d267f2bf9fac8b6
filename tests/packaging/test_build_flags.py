"""The flags that meson.build chooses for other compilers, distributions and parent projects. Each test configures a
build and reads its commands, without running them."""

import os
import re
import shutil
import subprocess

import pytest

from agents import REPOSITORY

pytestmark = pytest.mark.slow  # Each test configures a build.

MESON = os.environ.get("MESON") or shutil.which("meson", path=f"/usr/bin:{os.environ['PATH']}")
CC = os.environ.get("CC", "cc")


def output_of(*command, **variables):
    inherited = {name: value for name, value in os.environ.items() if name not in ("CFLAGS", "CPPFLAGS")}
    done = subprocess.run(command, capture_output=True, text=True, check=False, env={**inherited, **variables})
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def command_for(build, output):
    return re.search(rf".* -o \S*{re.escape(output)} .*", output_of("ninja", "-C", build, "-t", "commands"))[0]


def fortify_levels(build):
    return re.findall(r"-D_FORTIFY_SOURCE=(\d)", command_for(build, "/packet.c.o"))


def compiler(directory, name, predefined=""):
    """Returns a compiler that has these defaults, whichever level this system's compiler predefines."""
    if not shutil.which(name.split()[0]):
        pytest.skip(f"{name} is not installed: tools/install-packages install-test")
    path = directory / "cc"
    path.write_text(f'#!/bin/sh\nexec {name} -U_FORTIFY_SOURCE {predefined} "$@"\n', "utf-8")
    path.chmod(0o755)
    return str(path)


@pytest.mark.parametrize("name, predefined, options, levels", [
    ("clang-22", "", [], ["3"]),
    (CC, "-D_FORTIFY_SOURCE=2", [], []),
    (CC, "", ["-Dc_args=-Wp,-D_FORTIFY_SOURCE=2"], ["2"]),
    (CC, "", ["-Dbuildtype=debug"], []),
    (CC, "", ["-Dc_args=-O0"], []),
    (CC, "", ["-Db_sanitize=address,undefined"], []),
], ids=["clang", "predefined, as on Ubuntu", "chosen by a packager", "debug build", "CFLAGS=-O0", "sanitizers"])
def test_fortify_is_added_only_where_it_works_and_is_not_set(tmp_path, name, predefined, options, levels):
    build = tmp_path / "build"
    output_of(MESON, "setup", build, REPOSITORY, "-Dtests=false", *options, CC=compiler(tmp_path, name, predefined))
    assert fortify_levels(build) == levels
    assert "-z,relro,-z,now" in command_for(build, "serf")
    assert {"-std=gnu2x", "-fstack-protector-strong"} <= set(command_for(build, "/packet.c.o").split())


def test_an_old_compiler_is_refused_with_the_versions_that_will_do(tmp_path):
    old = tmp_path / "cc"
    old.write_text('#!/bin/sh\nexec gcc -w -U__GNUC__ -D__GNUC__=14 "$@"\n', "utf-8")
    old.chmod(0o755)
    done = subprocess.run([MESON, "setup", tmp_path / "build", REPOSITORY], capture_output=True, text=True, check=False,
                          env={**os.environ, "CC": str(old)})
    assert done.returncode != 0 and "needs GCC 16 or Clang 22, but the compiler is gcc 14." in done.stdout


def test_a_parent_project_keeps_its_level_of_fortify(tmp_path):
    (tmp_path / "subprojects").mkdir()
    (tmp_path / "subprojects/cserf").symlink_to(REPOSITORY)
    (tmp_path / "meson.build").write_text(
        "project('web', 'c')\nadd_global_arguments('-D_FORTIFY_SOURCE=2', language: 'c')\nsubproject('cserf')\n", "utf-8")
    output_of(MESON, "setup", tmp_path / "build", tmp_path, "--buildtype=release", CC=compiler(tmp_path, CC))
    assert fortify_levels(tmp_path / "build") == ["2"]


def with_cares(directory, *archives):
    """Installs c-ares in `directory`, with these names for its static library. Returns the variables that select it."""
    system = output_of("pkg-config", "--variable=libdir", "libcares").strip()
    (directory / "libcares.so").symlink_to(f"{system}/libcares.so")
    for name in archives:
        (directory / name).write_text("!<arch>\n", "ascii")
    (directory / "libcares.pc").write_text(
        f"libdir={directory}\nName: c-ares\nDescription: DNS\nVersion: 1.27.0\nLibs: -L{directory} -lcares\n", "utf-8")
    return {"PKG_CONFIG_PATH": str(directory), "LIBRARY_PATH": str(directory)}


@pytest.mark.parametrize("archives, linked", [
    (["libcares_static.a"], "cares_static"), (["libcares.a", "libcares_static.a"], "cares")], ids=["Ubuntu 24.04", "both"])
def test_the_release_links_the_static_cares_under_either_name(tmp_path, archives, linked):
    build = tmp_path / "build"
    output_of(MESON, "setup", build, REPOSITORY, "-Dtests=false", "-Dstatic_executable=true", **with_cares(tmp_path, *archives))
    assert set(re.findall(r"(?:-l|lib)cares\S*", command_for(build, "serf"))) in ({f"-l{linked}"}, {f"lib{linked}.a"})


def test_on_ubuntu_only_static_users_of_the_library_get_the_static_cares(tmp_path):
    build = tmp_path / "build"
    output_of(MESON, "setup", build, REPOSITORY, "-Dtests=false", **with_cares(tmp_path, "libcares_static.a"))
    assert "cares_static" not in command_for(build, "serf")
    assert "-lcares_static" in output_of("pkg-config", "--static", "--libs", build / "meson-private/cserf.pc").split()
