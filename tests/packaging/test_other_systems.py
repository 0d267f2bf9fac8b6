"""Tests of the Makefile and the build on systems other than Debian, which fake programs and files stand in for."""

import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

ROOT = Path(__file__).resolve().parents[2]
TARGETS = re.findall(r"(?m)^([a-z-]+):", (ROOT / "Makefile").read_text("utf-8"))
PORTABLE_TARGETS = ("help", "clean", "format", "manifests", "chart", "publish")
BASIC_PROGRAMS = ("awk", "cat", "dirname", "env", "find", "grep", "gzip", "id", "make", "mkdir", "mv", "rm", "sed", "sh", "stat",
                  "tar", "uname", "wc")
UBUNTU = 'ID=ubuntu\nID_LIKE=debian\nVERSION_ID="24.04"\n'
FEDORA = "ID=fedora\nVERSION_ID=42\n"


def write_script(path, script):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.unlink(missing_ok=True)
    path.write_text(f"#!/bin/sh\n{script}\n", "utf-8")
    path.chmod(0o755)


class System:
    """A source tree on a system with only basic programs. Its tools/install-packages ends every target."""

    def __init__(self, directory):
        self.tree, self.bin = directory / "source", directory / "bin"
        self.os_release = None
        self.bin.mkdir()
        for name in BASIC_PROGRAMS:
            (self.bin / name).symlink_to(shutil.which(name))
        self.add("cc")
        write_script(self.tree / "tools/install-packages", 'echo "installing $*"; exit 1')
        for name in ("Makefile", "meson.build", "tools/check-system", "tools/build-release", "tools/make-in-container",
                     "tools/quietly", "tools/c-compiler"):
            shutil.copy(ROOT / name, self.tree / name)

    def add(self, name, script=""):
        write_script(self.bin / name, script)

    def become(self, os_release, apt):
        self.os_release = self.tree.parent / "os-release"
        self.os_release.write_text(os_release, "utf-8")
        if apt:
            self.add("apt-get")
            self.add("dpkg", "echo amd64")

    def run(self, *words):
        command = ["env", "-i", f"PATH={self.bin}", *words]
        if self.os_release:
            unshare = ["unshare", "--map-root-user", "--mount"]
            if not shutil.which("unshare") or subprocess.run([*unshare, "true"], capture_output=True, check=False).returncode:
                pytest.skip("this machine cannot create mount namespaces")
            command = [*unshare, "sh", "-c", 'mount --bind "$0" /etc/os-release && exec "$@"', self.os_release, *command]
        return subprocess.run(command, cwd=self.tree, capture_output=True, text=True, check=False)

    def advice(self, *arguments):
        """Returns the command that make names instead, or None if it goes on to install packages."""
        done = self.run("make", *arguments)
        if done.stdout.startswith("installing"):
            return None
        assert done.returncode != 0 and not done.stdout, done.stdout
        return re.search(r"run this instead:\n\n    (.*)\n", done.stderr)[1]


@pytest.fixture
def system(tmp_path):
    return System(tmp_path)


# --- targets that cannot work ---


def test_on_macos_every_target_that_needs_linux_stops_at_once_and_names_a_command(system):
    system.add("uname", "echo Darwin")
    advice = {target: system.advice(target) for target in TARGETS if target not in PORTABLE_TARGETS}
    assert all(advice.values())
    assert (advice["up"], advice["down"]) == ("docker compose up", "docker compose down")
    assert advice["test"] == "tools/make-in-container test"
    assert system.advice() == advice["build"]
    assert "make up needs Linux, and this is Darwin" in system.run("make", "up").stderr


@pytest.mark.parametrize("target", PORTABLE_TARGETS)
def test_on_macos_the_other_targets_are_allowed(system, target):
    system.add("uname", "echo Darwin")
    done = system.run("make", "--dry-run", target)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("arguments, command", [
    ("image", r"docker build --tag cserf:[\d.]+ \."),
    ("image ARCH=arm64", r"docker build --platform linux/arm64 --tag cserf:[\d.]+ \."),
    ("tutorial-image", "docker build --tag cserf-webapp:tutorial --file examples/webapp/Dockerfile ."),
    ("up image", r"docker build --tag cserf:[\d.]+ \."),
    ("release ARCH=armhf", r"docker build --platform linux/arm/v7 --target binary --output dist \."),
    ("dist", "tools/make-in-container dist"),
    ("test-all", "tools/make-in-container test-all")])
def test_on_ubuntu_a_target_that_needs_debian_stops_before_it_installs_anything(system, arguments, command):
    system.become(UBUNTU, apt=True)
    assert re.fullmatch(command, system.advice(*arguments.split()))


@pytest.mark.parametrize("arguments", ["build", "up", "check", "test", "deb", "deb ARCH=amd64", "release", "release ARCH=amd64"])
def test_on_ubuntu_the_other_targets_proceed(system, arguments):
    system.become(UBUNTU, apt=True)
    assert system.advice(*arguments.split()) is None


@pytest.mark.parametrize("os_release, is_debian", [(UBUNTU, False), ("ID=debian\n", True)], ids=["ubuntu", "debian"])
def test_only_debian_must_have_packages_of_chromium_and_serf(system, os_release, is_debian):
    system.become(os_release, apt=True)
    for name in ("install-packages", "packages.txt", "unpack-serf"):
        shutil.copy(ROOT / "tools" / name, system.tree / "tools")
    for name, script in {"id": "echo 1000", "dpkg-query": "", "head": "", "tail": "", "apt-get": "exit 100"}.items():
        system.add(name, script)
    wanted = system.run("tools/install-packages", "test").stderr
    assert "python3-pytest" in wanted and ("chromium" in wanted) == is_debian
    assert system.run("tools/unpack-serf").returncode == is_debian


def test_a_package_for_another_architecture_is_refused_in_favor_of_the_archive(system):
    system.add("uname", '[ "$1" = -m ] && echo x86_64 || echo Linux')
    system.become("ID=debian\n", apt=True)
    assert system.advice("deb", "ARCH=x86_64") is None
    assert system.advice("deb", "ARCH=arm64") == "make release ARCH=arm64"
    for architecture, archive in (("armhf", "cserf-linux-armhf.tar.gz"), ("aarch64", "cserf-linux-ARCH.tar.gz")):
        done = system.run("make", "deb", f"ARCH={architecture}")
        assert done.returncode != 0 and not done.stdout and archive in done.stderr
    system.become(UBUNTU, apt=True)
    assert system.advice("deb", "ARCH=arm64") == "docker build --platform linux/arm64 --target binary --output dist ."


def test_a_distribution_with_old_libraries_needs_newer_ones_first(system):
    system.become(UBUNTU.replace("24.04", "22.04"), apt=True)
    assert system.advice("up") == "docker compose up"
    system.add("pkg-config")
    system.add("meson", "echo 0.61.2")
    assert "needs Meson 1.0 or later" in system.run("make", "up").stderr
    system.add("meson", "echo 1.5.0")
    assert system.advice("up") is None


@pytest.mark.parametrize("os_release, apt, advice", [
    (UBUNTU, True, "docker compose up"), (FEDORA, False, "docker compose up"), ("ID=debian\n", True, None)])
def test_an_old_compiler_stops_make_unless_apt_has_a_recent_one(system, os_release, apt, advice):
    system.become(os_release, apt)
    system.add("cc", "exit 1")
    assert system.advice("up") == advice
    assert ("needs GCC 16 or Clang 22" in system.run("make", "up").stderr) == bool(advice)


@pytest.mark.parametrize("recent, arguments, chosen", [
    (["cc", "clang-22"], [], ""), (["gcc-16", "clang-22"], [], "gcc-16"), (["clang-22"], [], "clang-22"),
    (["cc", "clang-22"], ["CC=clang-22"], "clang-22")])
def test_make_builds_with_the_first_recent_compiler_unless_one_is_named(system, recent, arguments, chosen):
    write_script(system.tree / "tools/install-packages", "")
    system.add("cc", "exit 1")
    for name in recent:
        system.add(name)
    system.add("meson", 'echo "CC=$CC"')
    system.add("ninja")
    assert system.run("make", *arguments).stdout == f"CC={chosen}\n"


def test_without_apt_only_the_targets_for_artifacts_stop(system):
    system.become(FEDORA, apt=False)
    assert [system.advice(target) for target in ("build", "up", "check")] == [None] * 3
    assert system.advice("deb") == "tools/make-in-container deb"
    system.add("cc", '[ "$1" != -static ]')
    assert system.advice("release") == "docker build --target binary --output dist ."
    system.add("cc")
    assert system.advice("release") is None


@pytest.mark.parametrize("target, succeeds", [("down", True), ("members", False), ("logs", False), ("scale", False)])
def test_the_cluster_targets_need_no_python_to_say_that_no_cluster_runs(system, target, succeeds):
    done = system.run("make", target)
    assert (done.returncode == 0, done.stdout) == (succeeds, "no local cluster runs here; `make up` starts one\n")


@pytest.mark.parametrize("status", [0, 1])
def test_make_up_prints_the_build_log_into_a_pipe_only_if_the_build_fails(system, status):
    write_script(system.tree / "tools/install-packages", "")
    system.add("meson", "echo configured")
    system.add("ninja", f"echo compiled; exit {status}")
    system.add("python3", "echo the cluster is up")
    done = system.run("make", "up")
    assert ("compiled" in done.stdout + done.stderr, "the cluster is up" in done.stdout) == (status == 1, status == 0)


def test_without_apt_meson_and_python_come_from_the_path(system):
    commands = system.run("make", "--dry-run", "up", "build", "check").stdout
    assert "python3 tools/cluster up" in commands and "/usr/bin/" not in commands


@pytest.mark.parametrize("engine", ["docker", "podman"])
@pytest.mark.parametrize("status", [0, 2])
def test_make_in_container_sends_the_source_and_fetches_the_results(system, tmp_path, engine, status):
    (system.tree / "build").mkdir()
    system.add(engine, f'echo "$1" >>{tmp_path}/calls; [ "$1" = run ] || exit 0\n'
                       f'tar -t >{tmp_path}/sent; shift $(($# - 2)); printf "%s|" "$@"; exit {status}')
    done = system.run("tools/make-in-container", "deb", "A=b c")
    assert (done.returncode, done.stdout) == (status, "deb|A=b c|")
    sent = (tmp_path / "sent").read_text("utf-8").split()
    assert "./tools/build-release" in sent and "./build/" not in sent
    assert (tmp_path / "calls").read_text("utf-8").split() == (["run", "rm"] if status else ["run", "cp", "rm"])


# --- Docker; test_dockerfile.py runs these files ---


def test_the_readme_shows_the_docker_command_beside_its_make_commands():
    commands = re.findall(r"(?m)^\$ (.*?) +#", (ROOT / "README.md").read_text("utf-8"))
    assert commands[:4] == ["make up", "make check", "make test", "docker compose up"]


def test_compose_builds_the_one_image_of_five_members_and_publishes_only_on_loopback():
    services = yaml.safe_load((ROOT / "compose.yaml").read_text("utf-8"))["services"].values()
    (builder,) = [service for service in services if "build" in service]
    assert (ROOT / builder["build"]["dockerfile"]).samefile(ROOT / "Containerfile")
    assert {service["image"] for service in services} == {builder["image"]}
    assert {service["pull_policy"] for service in services} == {"build", "never"}
    assert sum(service.get("deploy", {}).get("replicas", 1) for service in services) == 5
    assert [port.partition(":")[0] for service in services for port in service.get("ports", [])] == ["127.0.0.1"]


def test_a_checkout_on_windows_keeps_the_line_endings_of_scripts(tmp_path):
    shutil.copy(ROOT / ".gitattributes", tmp_path)
    write_script(tmp_path / "script", "true")
    subprocess.run("git init --quiet && git add . && git -c core.autocrlf=true checkout-index --all --prefix=windows/",
                   shell=True, cwd=tmp_path, check=True)
    assert (tmp_path / "windows/script").read_bytes() == b"#!/bin/sh\ntrue\n"


# --- tools/build-release ---


def fake_release_build(system, program):
    system.add("meson", 'mkdir "$2"; echo "$@" >setup')
    write_script(system.tree / "program", program)
    write_script(system.tree / "tools/build-archive", 'echo "$1" >dist/archive')
    system.add("ninja")
    system.add("strip", f'{shutil.which("cp")} program "$2"')
    write_script(system.tree / "tools/make-sysroot",
                 'mkdir -p "build/sysroot-$1"; echo "strip = \'strip\'" >"build/sysroot-$1/meson-cross.ini"')
    return ["MESON=meson", "tools/build-release"]


@pytest.mark.parametrize("machine", ["amd64", "arm64"])
@pytest.mark.parametrize("target", ["amd64", "arm64"])
def test_either_architecture_builds_for_both(system, machine, target):
    system.add("dpkg", f"echo {machine}")
    done = system.run(*fake_release_build(system, "exit 0"), target)
    assert done.returncode == 0 and (system.tree / f"dist/serf-{target}").exists(), done.stderr
    assert (system.tree / "dist/archive").read_text("utf-8") == f"{target}\n"
    assert (f"--cross-file build/sysroot-{target}/" in (system.tree / "setup").read_text("utf-8")) == (machine != target)


@pytest.mark.parametrize("target, triplet", [
    ("amd64", "x86_64-linux-gnu"), ("arm64", "aarch64-linux-gnu"), ("armhf", "arm-linux-gnueabihf")])
def test_a_cross_link_finds_the_c_library_of_the_sysroot_first(system, target, triplet):
    """The cross compiler's own has no security updates, and is not the one in the bill of materials."""
    for name in ("make-sysroot", "packages.txt"):
        shutil.copy(ROOT / "tools" / name, system.tree / "tools")
    write_script(system.tree / "tools/debian-sources", "")
    system.add("paste")
    system.add("mmdebstrap", 'mkdir "$6"')
    system.add(f"{triplet}-gcc", "echo /runtime/libgcc.a")
    done = system.run("tools/make-sysroot", target)
    assert done.returncode == 0, done.stderr
    sysroot = system.tree / f"build/sysroot-{target}"
    link_arguments = re.search(r"c_link_args = (.*)", (sysroot / "meson-cross.ini").read_text("utf-8"))[1]
    assert f"'-L{sysroot}/usr/lib/{triplet}'" in link_arguments


def test_a_release_is_configured_again_only_if_its_options_have_changed(system):
    command = fake_release_build(system, "exit 0")
    write_script(system.tree / "build-release/build.ninja", "")
    assert system.run(*command).returncode == 0
    (system.tree / "setup").unlink()
    assert system.run(*command).returncode == 0 and not (system.tree / "setup").exists()


def test_a_native_release_that_crashes_is_not_delivered(system):
    done = system.run(*fake_release_build(system, "kill -SEGV $$"))
    assert done.returncode == 1 and "does not run on this machine" in done.stderr
    assert not list((system.tree / "dist").iterdir())


# --- meson.build ---


@pytest.fixture(scope="module")
def static_build(tmp_path_factory):
    """Configures the release with a Python outside /usr/bin, and a C library that crashes with packed relocations.
    Returns that Python and the build directory."""
    meson = shutil.which("meson", path=f"/usr/bin:{os.environ['PATH']}")
    if subprocess.run([sys.executable, meson, "--version"], capture_output=True, check=False).returncode != 0:
        pytest.skip("Meson belongs to another Python")
    directory = tmp_path_factory.mktemp("static")
    python = directory / "python3"
    python.symlink_to(sys.executable)
    (directory / "crash.c").write_text("__attribute__((constructor)) static void crash(void) { __builtin_trap(); }\n", "utf-8")
    write_script(directory / "cc", f'case "$*" in *pack-relative-relocs*) set -- "$@" {directory}/crash.c ;; esac\n'
                                   f'exec {os.environ.get("CC", "cc")} "$@"')
    done = subprocess.run([python, meson, "setup", directory / "build", ROOT, "-Dstatic_executable=true", "-Dtests=false"],
                          capture_output=True, text=True, check=False, env={**os.environ, "CC": str(directory / "cc")})
    assert done.returncode == 0, done.stdout + done.stderr
    return python, directory / "build"


def commands_of(build):
    return subprocess.run(["ninja", "-C", build, "-t", "commands", "product"], capture_output=True, text=True,
                          check=True).stdout.splitlines()


def is_python_script(path):
    return path.is_file() and not path.suffix and re.match(rb"#!.*python", path.read_bytes()[:80])


def test_the_build_runs_its_scripts_with_the_python_of_meson(static_build):
    python, build = static_build
    interpreters = {Path(word).name: before for command in commands_of(build) if " -c " not in command
                    for before, word in zip(["", *shlex.split(command)], shlex.split(command))
                    if (build / word).resolve().is_relative_to(ROOT) and is_python_script(build / word)}
    assert interpreters == dict.fromkeys(["embed-templates", "embed-web-ui", "markdown-to-manual"], str(python))


@pytest.mark.parametrize("tool", ["cluster", "serf-sim", "sim-digests"])
def test_the_tools_of_make_up_and_make_check_find_python_in_the_path(tool):
    assert (ROOT / "tools" / tool).read_text("utf-8").startswith("#!/usr/bin/env python3\n")


def test_relocations_are_not_packed_where_such_a_program_would_crash(static_build):
    (link,) = [command for command in commands_of(static_build[1]) if " -o serf " in command]
    assert " -static" in link and "pack-relative-relocs" not in link


def test_make_restores_the_permissions_that_a_zip_file_has_lost(tmp_path):
    def executables(top):
        return {path for path in files if os.access(top / path, os.X_OK)}

    tree = tmp_path / "cserf main"
    shutil.copytree(ROOT, tree, copy_function=shutil.copyfile, ignore=lambda place, names: [
        name for name in names if Path(place) == ROOT and re.match(r"\.git$|.*_cache$|build|dist", name)])
    files = [path.relative_to(tree) for path in tree.rglob("*") if path.is_file() and path.parent != tree]
    assert not executables(tree)
    done = subprocess.run(["make", "help"], cwd=tree, capture_output=True, text=True, check=True)
    assert "denied" not in done.stderr
    assert executables(ROOT) <= executables(tree) and Path("src/main.c") not in executables(tree)


def test_make_names_the_cure_if_it_cannot_restore_the_permissions(system):
    shutil.copyfile(ROOT / "tools/make-executable", system.tree / "tools/make-executable")
    (system.tree / "tools/check-system").chmod(0o644)
    system.add("chmod", "exit 1")
    done = system.run("make")
    assert done.returncode != 0 and "Copy the source" in done.stderr and not done.stdout
