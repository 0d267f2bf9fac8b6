"""libcserf as somebody else's build finds it: installed, by pkg-config, with nothing of ours but the
names it promises."""

import json
import os
import re
import shutil
import subprocess

import pytest

from agents import OURS, REPOSITORY
from build_lock import build_lock
from hardening import check_hardened
from library import BUILD, ExampleMember, is_sanitized, run_rpc

MESON = "/usr/bin/meson"
HEADERS = ["cserf.h", "member.h", "rpc.h", "types.h", "version.h"]
SHARED = BUILD / "src/lib/libcserf.so"


def run(*command, **more):
    done = subprocess.run([str(word) for word in command], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
                          **more)
    assert done.returncode == 0, f"{command}:\n{done.stdout}"
    return done.stdout


@pytest.fixture(scope="module")
def root(tmp_path_factory):
    """A root directory into which everything was installed."""
    if is_sanitized(SHARED):
        pytest.skip("a library under sanitizers is for programs under sanitizers only")
    directory = tmp_path_factory.mktemp("root")
    with build_lock():
        run(MESON, "install", "-C", BUILD, "--no-rebuild", "--quiet", "--destdir", directory)
    return directory


@pytest.fixture(scope="module")
def pkg_config(root):
    path = next(root.rglob("cserf.pc"))

    def ask(*arguments):
        return run("pkg-config", *arguments, "cserf",
                   env={**os.environ, "PKG_CONFIG_PATH": str(path.parent),
                        "PKG_CONFIG_SYSROOT_DIR": str(root)}).split()
    return ask


@pytest.fixture(scope="module")
def build(root, pkg_config, tmp_path_factory):
    """Builds an example outside of this tree; the program, and its environment."""
    directory = tmp_path_factory.mktemp("programs")

    def build_one(name, *flags, static=False):
        program = directory / f"{name}-{'static' if static else 'shared'}"
        libraries = pkg_config("--libs", *(["--static"] if static else []))
        if static:
            libraries = ["-l:libcserf.a" if word == "-lcserf" else word for word in libraries]
        run("cc", "-Wall", "-Wextra", "-Werror", *flags, *pkg_config("--cflags"),
            REPOSITORY / "examples" / f"{name}.c", "-o", program, *libraries)
        library = next(root.rglob("libcserf.so.0"))
        return program, {"LD_LIBRARY_PATH": str(library.parent)}
    return build_one


def test_the_library_shows_its_own_names_only(root):
    shared = next(root.rglob("libcserf.so.0"))
    names = {line.split()[-1] for line in
             run("nm", "-D", "--defined-only", "--without-symbol-versions", shared).splitlines()}
    promised = set()
    for header in HEADERS:
        text = (REPOSITORY / "include/cserf" / header).read_text("utf-8")
        promised |= set(re.findall(r"CSERF_API [^;(]*?\b(cserf_\w+)\(", text))
    assert len(promised) > 40
    assert names - {"CSERF_0"} == promised
    archive = next(root.rglob("libcserf.a"))
    names = {line.split()[-1] for line in
             run("nm", "-g", "--defined-only", archive).splitlines() if len(line.split()) == 3}
    assert names == promised


def test_the_installed_program_and_libraries_are_hardened(root):
    for path in (next(root.rglob("bin/serf")), next(root.rglob("libcserf.so.0"))):
        check_hardened(path, path)
    assert {"__snprintf_chk", "__stack_chk_fail"} <= set(run("nm", "--undefined-only", next(root.rglob("libcserf.a"))).split())


def test_the_shared_library_is_known_by_its_major_version(root):
    shared = next(root.rglob("libcserf.so.0"))
    assert "Library soname: [libcserf.so.0]" in run("readelf", "-d", shared)
    assert (shared.parent / "libcserf.so").resolve() == shared.resolve()


def test_what_is_installed_is_what_pkg_config_says(root, pkg_config):
    assert sorted(path.name for path in next(root.rglob("include/cserf")).iterdir()) == HEADERS
    version = pkg_config("--modversion")[0]
    header = (REPOSITORY / "include/cserf/version.h").read_text("utf-8")
    assert f'"{version}"' in header
    assert pkg_config("--libs")[-1] == "-lcserf"  # and nothing of what it is made of


@pytest.mark.parametrize("language", ["c99", "c11", "c++11"])
@pytest.mark.parametrize("header", HEADERS)
def test_each_header_stands_alone(tmp_path, header, language):
    compiler = "c++" if language == "c++11" else "cc"
    suffix = ".cc" if language == "c++11" else ".c"
    if not shutil.which(compiler):
        compiler = "clang++-22"
    if not shutil.which(compiler):
        pytest.skip("no C++ compiler is here: apt-get install clang-22")
    source = tmp_path / f"alone{suffix}"
    source.write_text(f"#include <cserf/{header}>\n#include <cserf/{header}>\n"
                      "int used(void);\nint used(void)\n{\n    return CSERF_VERSION_NUMBER;\n}\n",
                      "utf-8")
    run(compiler, f"-std={language}", "-pedantic", "-Wall", "-Wextra", "-Werror",
        "-fsyntax-only", f"-I{REPOSITORY / 'include'}", source)


@pytest.mark.parametrize("static", [False, True], ids=["shared", "static"])
def test_the_examples_build_against_what_is_installed_and_run(cluster, tmp_path, build, static):
    member, variables = build("member", static=static)
    client, _ = build("rpc", "-std=c99", static=static)
    if static:
        assert "libcserf" not in run("readelf", "-d", client)
        variables = {}
    agent = cluster.agent(OURS, "agent")
    with ExampleMember(member, tmp_path, "embedded", agent, env=variables) as embedded:
        cluster.wait_members({"agent": "alive", "embedded": "alive"})
        lines = run_rpc(client, agent, variables)
        assert f"member embedded  {embedded.address}  alive  role=example" in lines
        embedded.wait_line("user example: hello")
        embedded.say("leave")
        assert embedded.wait_exit() == 0


def test_the_program_of_the_documentation_builds(pkg_config, tmp_path):
    run("cc", "-Wall", "-Wextra", "-Werror", *pkg_config("--cflags"), REPOSITORY / "examples/library/web.c",
        "-o", tmp_path / "web", *pkg_config("--libs"))


def test_the_documented_static_link_works(pkg_config, tmp_path):
    """Unlike the test of the examples, this links every library statically, so it needs the indirect ones too."""
    run("cc", "-static", REPOSITORY / "examples/member.c", "-o", tmp_path / "member",
        *pkg_config("--static", "--cflags", "--libs"))
    assert "NEEDED" not in run("readelf", "-d", tmp_path / "member")


def example(name):
    return (REPOSITORY / "examples/library" / name).read_text("utf-8")


def new_project(directory, build_file, text):
    """A project whose program, web.c, prints the version of the library."""
    directory.mkdir()
    (directory / build_file).write_text(text, "utf-8")
    (directory / "web.c").write_text("#include <cserf/cserf.h>\n#include <stdio.h>\n"
                                     "int main(void)\n{\n    return puts(cserf_version()) < 0;\n}\n", "utf-8")
    return directory


def configure_with_cmake(root, directory, text):
    if not shutil.which("cmake") or [*map(int, re.findall(r"\d+", run("cmake", "--version"))[:2])] < [4, 4]:
        pytest.skip("CMake 4.4 is not in the PATH")
    prefix = next(root.rglob("include/cserf")).parent.parent
    new_project(directory, "CMakeLists.txt", text)
    return subprocess.run(["cmake", "-S", directory, "-B", directory / "build", f"-DCMAKE_PREFIX_PATH={prefix}"],
                          capture_output=True, text=True, check=False)


@pytest.mark.parametrize("target", ["cserf::cserf", "cserf::cserf_static"])
def test_the_documented_cmake_project_builds(root, pkg_config, tmp_path, target):
    done = configure_with_cmake(root, tmp_path / "web", example("CMakeLists.txt").replace("cserf::cserf", target))
    assert done.returncode == 0, done.stderr
    run("cmake", "--build", tmp_path / "web/build")
    program = tmp_path / "web/build/web"
    assert run(program).split() == pkg_config("--modversion")
    assert ("libcserf.so.0" in run("readelf", "-d", program)) == (target == "cserf::cserf")


@pytest.mark.parametrize("version", ["0.999", "1.0", "0.1...<0.3"])
def test_cmake_rejects_an_incompatible_version(root, tmp_path, version):
    done = configure_with_cmake(root, tmp_path / "web", "cmake_minimum_required(VERSION 4.4)\nproject(web C)\n"
                                f"find_package(cserf {version} REQUIRED)\n")
    assert done.returncode != 0 and "compatible" in done.stderr


@pytest.mark.slow
def test_a_meson_subproject_provides_the_library_and_nothing_else(pkg_config, tmp_path):
    project = new_project(tmp_path / "web", "meson.build", example("meson.build"))
    (project / "subprojects").mkdir()
    (project / "subprojects/cserf").symlink_to(REPOSITORY)
    build = project / "build"

    def introspect(what):
        return json.loads(run(MESON, "introspect", f"--{what}", build))

    run(MESON, "setup", build, project, "--force-fallback-for=cserf", "--buildtype=plain")
    for library_type, installed in (("shared", {"web", "libcserf"}), ("static", {"web"})):
        run(MESON, "configure", build, f"-Dcserf:default_library={library_type}")
        run("ninja", "-C", build)
        assert run(build / "web").split() == pkg_config("--modversion")
        assert ("libcserf.so.0" in run("readelf", "-d", build / "web")) == (library_type == "shared")
        assert introspect("tests") == []
        assert {os.path.basename(path).split(".")[0] for path in introspect("installed").values()} == installed
