"""Tests of the Makefile and `make install`, on machines that differ from a developer's."""

import concurrent.futures
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

import pytest

from namespace import NEEDS_ROOT, NOBODY, can_switch_user
from testrunner import cpus

ROOT = Path(__file__).resolve().parents[2]
# The smallest project that the Makefile can build and install.
MESON = """project('small', 'c', version: '0')
program = executable('small', 'small.c', install: true)
alias_target('product', program)
"""
needs_root = pytest.mark.skipif(not can_switch_user(), reason=NEEDS_ROOT)


@pytest.fixture
def place():
    """A directory that other users can enter, unlike pytest's temporary directories."""
    with tempfile.TemporaryDirectory(prefix="cserf-install-") as path:
        os.chmod(path, 0o755)
        yield Path(path)


def add_tool(tree, name, script=""):
    (tree / "tools" / name).write_text(f"#!/bin/sh\n{script}\n", "utf-8")
    (tree / "tools" / name).chmod(0o755)


def give_to_nobody(tree):
    subprocess.run(["chown", "-R", f"{NOBODY}:{NOBODY}", tree], check=True)


@pytest.fixture
def tree(place):
    path = place / "source"
    (path / "tools").mkdir(parents=True)
    for name in ("Makefile", "tools/install-built", "tools/restore-owner"):
        shutil.copy(ROOT / name, path / name)
    add_tool(path, "check-system")
    add_tool(path, "install-packages")
    (path / "meson.build").write_text(MESON, "utf-8")
    (path / "small.c").write_text("int main(void)\n{\n    return 0;\n}\n", "utf-8")
    for words in (["meson", "setup", "build"], ["ninja", "-C", "build"]):
        subprocess.run(words, cwd=path, capture_output=True, check=True,
                       env={**os.environ, "PATH": f"/usr/bin:{os.environ['PATH']}"})
    return path


def install(tree, user=None, **variables):
    variables = {"PREFIX": "", "SYSCONFDIR": "", "DESTDIR": "", **variables}  # perf, for one, sets a PREFIX
    return subprocess.run([tree / "tools/install-built"], cwd=tree, capture_output=True, text=True, check=False, user=user,
                          group=user, extra_groups=None if user is None else [], env={**os.environ, **variables})


@needs_root
def test_install_built_builds_as_the_owner_and_installs_as_root(tree, tmp_path):
    give_to_nobody(tree)
    done = install(tree, DESTDIR=str(tmp_path / "staged"))
    assert done.returncode == 0, done.stderr
    assert (tmp_path / "staged/usr/local/bin/small").stat().st_uid == 0
    assert not [path for path in (tree / "build").rglob("*") if path.stat().st_uid != NOBODY]


def test_a_relative_destination_is_under_the_current_directory(tree):
    done = install(tree, DESTDIR="staged", PREFIX="/opt/my serf")
    assert done.returncode == 0, done.stderr
    assert os.access(tree / "staged/opt/my serf/bin/small", os.X_OK)


def test_a_user_can_install_under_their_home_directory(tree, tmp_path):
    done = install(tree, PREFIX=str(tmp_path / ".local"))
    assert done.returncode == 0, done.stderr
    assert (tmp_path / ".local/bin/small").exists()


def test_install_fails_if_the_files_cannot_be_listed(tree, tmp_path):
    add_tool(tree, "find", "exit 1")
    done = install(tree, DESTDIR=str(tmp_path / "staged"), PATH=f"{tree}/tools:{os.environ['PATH']}")
    assert done.returncode != 0 and "installed under" not in done.stdout


def test_a_file_that_cannot_be_synced_does_not_replace_the_installed_one(tree, tmp_path):
    program = tmp_path / "bin/small"
    program.parent.mkdir()
    program.write_text("old", "ascii")
    add_tool(tree, "sync", "exit 1")
    assert install(tree, PREFIX=str(tmp_path), PATH=f"{tree}/tools:{os.environ['PATH']}").returncode != 0
    assert program.read_bytes() == b"old" and os.listdir(program.parent) == ["small"]


def make(tree, *arguments, **options):
    return subprocess.run(["make", "-C", tree, *arguments], capture_output=True, text=True, check=False, **options)


def test_make_works_in_a_tree_that_was_moved(tree, place):
    assert make(tree).returncode == 0
    done = make(tree.rename(place / "moved"))
    assert done.returncode == 0, done.stdout + done.stderr


@needs_root
def test_make_says_what_to_do_in_a_read_only_tree(tree):
    done = make(tree, user=NOBODY, group=NOBODY, extra_groups=[])
    assert done.returncode != 0 and "copy the source" in done.stderr


# --- sudo make ---


def not_owned_by_nobody(tree):
    return [path for path in tree.rglob("*") if (path.lstat().st_uid, path.lstat().st_gid) != (NOBODY, NOBODY)]


@pytest.mark.slow
@needs_root
@pytest.mark.parametrize("ending", ["exit 0", "exit 1", "kill -INT 0"])
@pytest.mark.parametrize("target, tool", [("image", "build-image"), ("deb", "build-deb"), ("release", "build-release")])
def test_nothing_in_the_checkout_belongs_to_root_after_sudo_make(tree, place, target, tool, ending):
    outside = place / "outside"
    outside.touch()
    add_tool(tree, tool, f"mkdir -p build/new dist && touch build/new/file && ln -s {outside} dist/link\n"
                         f"touch build/new/system && chown 42:42 build/new/system; {ending}")
    give_to_nobody(tree)
    # A test run that was started in the background has SIGINT ignored, and make would inherit that.
    done = make(tree, target, start_new_session=True, preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
    assert (done.returncode == 0) == (ending == "exit 0"), done.stderr
    assert (tree / "build/new/file").exists() and not not_owned_by_nobody(tree)
    assert outside.stat().st_uid == 0


@needs_root
def test_the_owner_can_build_after_sudo_make_install(tree, tmp_path):
    shutil.rmtree(tree / "build")
    give_to_nobody(tree)
    done = make(tree, "install", f"DESTDIR={tmp_path}/staged", "PREFIX=/usr/local")
    assert done.returncode == 0, done.stdout + done.stderr
    assert (tmp_path / "staged/usr/local/bin/small").stat().st_uid == 0
    assert not not_owned_by_nobody(tree)


def test_make_help_lists_every_target_with_the_everyday_ones_first(tree):
    groups = make(tree, "--no-print-directory", "help").stdout.split("\n\n")
    listed = [re.findall(r"(?m)^  make (\S+)", group) for group in groups]
    assert groups[0].startswith("Everyday\n") and {"build", "check", "test", "up"} <= set(listed[0])
    assert sorted(sum(listed, [])) == sorted(re.findall(r"(?m)^([a-z-]+):", (ROOT / "Makefile").read_text("utf-8")))


# --- another C library ---


@pytest.mark.slow
def test_the_program_compiles_with_musl(tmp_path):
    """It is not linked, because Debian has none of the dependencies for musl. Their headers are copied."""
    here = Path("/usr/include")
    musl = next(here.glob("*-linux-musl*"), None)
    if not musl or not shutil.which("clang-22") or not (ROOT / "build/compile_commands.json").is_file():
        pytest.skip("it needs musl and Clang (tools/install-packages install-test), and a build (make)")
    machine = here / musl.name.replace("musl", "gnu")
    for pattern in ("event2", "ares*", "openssl", "libdeflate.h", "jansson*", "pcre2.h", "linux", "asm*"):
        for path in (*here.glob(pattern), *machine.glob(pattern)):
            if path.is_dir():
                shutil.copytree(path, tmp_path / path.name, dirs_exist_ok=True)
            else:
                shutil.copy(path, tmp_path)
    # Before 1.2.5, musl has a declaration here that contradicts its own libgen.h in C23.
    (tmp_path / "patched").mkdir()
    (tmp_path / "patched/string.h").write_bytes((musl / "string.h").read_bytes().replace(b"char *basename();", b""))
    commands = {command["file"]: command for command in json.loads((ROOT / "build/compile_commands.json").read_text("utf-8"))
                if command["file"].startswith("../src/") and "/tests/" not in command["output"]}
    assert len(commands) > 100

    def errors_of(command):
        words = [word for word in shlex.split(command["command"])
                 if word.startswith(("-I", "-D", "-std")) and not word.startswith("-I/usr") and "MALLINFO" not in word]
        return subprocess.run(["clang-22", "-fsyntax-only", "-nostdlibinc", "-isystem", tmp_path / "patched", "-isystem", musl,
                               *words, "-idirafter", tmp_path, command["file"]], cwd=command["directory"],
                              capture_output=True, text=True, check=False).stderr
    with concurrent.futures.ThreadPoolExecutor(cpus.usable()) as pool:
        assert not [errors for errors in pool.map(errors_of, commands.values()) if "error:" in errors]


# --- the service ---


def test_a_configuration_that_no_agent_starts_with_fails_the_reload(tmp_path):
    """Runs the first command of the unit's reload as systemd does."""
    unit = (ROOT / "packaging/serf.service.in").read_text("utf-8")
    command = next(line for line in unit.splitlines() if line.startswith("ExecReload=")).partition("=")[2]
    for status in (0, 1):
        agent = tmp_path / f"agent-{status}"
        agent.write_text(f'#!/bin/sh\n[ "$2" = -check-config ] && [ "$3" = "-node=a b" ] && '
                         f'echo "checks hush" && echo "==> result" && exit {status}\nread -r line\n', "utf-8")
        agent.chmod(0o755)
        with subprocess.Popen([agent, "agent", "-node=a b", "-rejoin", "true"], stdin=subprocess.PIPE) as process:
            # The kernel shows the interpreter of a script first.
            words = command.replace("$MAINPID", str(process.pid)).replace(
                "@check_before_reload@", shlex.quote(str(ROOT / "packaging/scripts/check-before-reload")))
            done = subprocess.run(words, shell=True, check=False, stdout=subprocess.PIPE, text=True)
            process.stdin.close()
        assert done.stdout == "==> result\n"
        assert (done.returncode == 0) == (status == 0)


def test_the_init_script_puts_check_config_before_the_configured_arguments(tmp_path):
    """A stray word in DAEMON_ARGS ends the flags, so a later -check-config could start a second agent."""
    recorder = tmp_path / "start-stop-daemon"
    recorder.write_text(f'#!/bin/sh\necho "$@" >"{tmp_path}/arguments"\n', "utf-8")
    recorder.chmod(0o755)
    script = '. "$1"; DAEMON_ARGS="-rejoin true"; PATH="$2:$PATH"; check_config'
    subprocess.run(["sh", "-c", script, "sh", ROOT / "debian/cserf.serf.init", tmp_path], check=True)
    assert (tmp_path / "arguments").read_text("utf-8").endswith(" -- agent -check-config -rejoin true\n")
