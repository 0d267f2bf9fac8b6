"""`make install`, and the packages that the make targets need, on machines unlike the developers'."""

import concurrent.futures
import json
import os
import shlex
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
# As little as tools/install-built needs of the project.
MESON = """project('small', 'c', version: '0')
program = executable('small', 'small.c', install: true)
alias_target('product', program)
"""
NOBODY = 65534


@pytest.fixture
def place():
    """Where other users can look: pytest closes its own directories whenever it starts."""
    with tempfile.TemporaryDirectory(prefix="cserf-install-") as path:
        os.chmod(path, 0o755)
        yield Path(path)


@pytest.fixture
def tree(place):
    path = place / "source"
    (path / "tools").mkdir(parents=True)
    shutil.copy(ROOT / "tools/install-built", path / "tools")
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


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can build as somebody else")
def test_whoever_built_can_build_after_root_has_installed(tree, tmp_path):
    subprocess.run(["chown", "-R", f"{NOBODY}:{NOBODY}", tree], check=True)
    done = install(tree, DESTDIR=str(tmp_path / "staged"))
    assert done.returncode == 0, done.stderr
    assert (tmp_path / "staged/usr/local/bin/small").stat().st_uid == 0
    assert not [path for path in (tree / "build").rglob("*") if path.stat().st_uid != NOBODY]


def test_a_relative_destination_is_below_the_present_directory(tree):
    done = install(tree, DESTDIR="staged", PREFIX="/opt/my serf")
    assert done.returncode == 0, done.stderr
    assert os.access(tree / "staged/opt/my serf/bin/small", os.X_OK)


def test_a_user_installs_below_the_own_home(tree, tmp_path):
    done = install(tree, PREFIX=str(tmp_path / ".local"))
    assert done.returncode == 0, done.stderr
    assert (tmp_path / ".local/bin/small").exists()


def test_files_that_cannot_be_listed_are_not_called_installed(tree, tmp_path, programs):
    programs("find", "exit 1")
    done = install(tree, DESTDIR=str(tmp_path / "staged"), PATH=f"{programs.path}:{os.environ['PATH']}")
    assert done.returncode != 0 and "installed below" not in done.stdout


def make(tree, **more):
    return subprocess.run(["make", "-C", tree], capture_output=True, text=True, check=False, **more)


def test_make_works_in_a_tree_that_was_moved_and_says_what_to_do_in_one_that_is_read_only(tree, place):
    shutil.copy(ROOT / "Makefile", tree)
    (tree / "tools/install-packages").write_text("#!/bin/sh\n", "utf-8")
    (tree / "tools/install-packages").chmod(0o755)
    assert make(tree).returncode == 0
    moved = tree.rename(place / "moved")
    done = make(moved)
    assert done.returncode == 0, done.stdout + done.stderr
    if os.geteuid() == 0:
        done = make(moved, user=NOBODY, group=NOBODY, extra_groups=[])
        assert done.returncode != 0 and "copy the source" in done.stderr


# --- the packages ---


@pytest.fixture
def programs(tmp_path):
    """A directory for the PATH with what tools/install-packages uses, and the means to add a program."""
    path = tmp_path / "bin"
    path.mkdir()
    for name in ("awk", "chmod", "cut", "dirname", "env", "grep", "head", "id", "mktemp", "rm", "sed", "sh", "sleep",
                 "tail", "tee"):
        (path / name).symlink_to(shutil.which(name))

    def add(name, script=""):
        (path / name).write_text(f"#!/bin/sh\n{script}\n", "utf-8")
        (path / name).chmod(0o755)
    add.path = str(path)
    return add


def install_packages(programs, group):
    return subprocess.run([ROOT / "tools/install-packages", group], capture_output=True, text=True, check=False,
                          env={"PATH": programs.path})


def test_a_system_without_dpkg_needs_only_the_programs_and_libraries(programs):
    for name in ("make", "cc", "meson", "ninja"):
        programs(name)
    programs("pkg-config", 'test "$2" != libcares')
    done = install_packages(programs, "build")
    assert done.returncode == 1 and "make again: libcares (Debian's libc-ares-dev)\n" in done.stderr
    programs("pkg-config")
    assert install_packages(programs, "build").returncode == 0


@pytest.mark.skipif(os.geteuid() != 0, reason="others would be asked for a password")
def test_packages_are_installed_when_another_apt_has_ended(programs, tmp_path):
    programs("dpkg-query")
    programs("apt-get", f'echo "$@" >>{tmp_path}/calls\n'
             f'[ "$(grep -c update {tmp_path}/calls)" -gt 2 ] && exit 0\n'
             'echo "E: Could not get lock /var/lib/apt/lists/lock. It is held by process 7 (apt-get)"; exit 100')
    done = install_packages(programs, "package")
    assert done.returncode == 0, done.stderr
    assert done.stdout.count("another apt, which has the lock /var/lib/apt/lists/lock. It is held by process 7") == 1


def install_servers(programs, calls):
    """With `programs` as /usr/sbin. Returns the ended process, and what update-rc.d was told."""
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("a /usr/sbin of its own needs root, and a namespace of mounts")
    programs("update-rc.d", f'echo "$@" >>{calls}')
    calls.touch()
    script = 'mount --bind "$1" /usr/sbin && PATH=$1 exec "$0" test'
    done = subprocess.run(["unshare", "--mount", "sh", "-c", script, ROOT / "tools/install-packages", programs.path],
                          capture_output=True, text=True, check=False)
    assert not os.path.exists(f"{programs.path}/policy-rc.d")
    return done, calls.read_text("utf-8").splitlines()


@pytest.mark.parametrize("had, disabled", [("", ["serf", "haproxy", "nginx"]), ("serf", ["haproxy", "nginx"]),
                                           ("nginx", ["serf", "haproxy"])])
def test_servers_that_come_for_the_tests_never_start_and_those_of_the_owner_stay(programs, tmp_path, had, disabled):
    programs("dpkg-query", f'[ "$4" = "{had}" ] && echo installed')
    programs("apt-get", "/usr/sbin/policy-rc.d; [ $? = 101 ]")
    done, calls = install_servers(programs, tmp_path / "calls")
    assert done.returncode == 0, done.stderr
    assert calls == [f"{name} disable" for name in disabled]


def test_a_server_that_came_before_apt_failed_never_starts(programs, tmp_path):
    programs("dpkg-query", f'[ "$4" = haproxy ] && [ -e {tmp_path}/came ] && echo installed')
    programs("apt-get", f'[ "$4" = update ] || {{ : >{tmp_path}/came; echo "E: No space left on device"; exit 100; }}')
    done, calls = install_servers(programs, tmp_path / "calls")
    assert done.returncode == 1 and "E: No space left on device" in done.stderr
    assert calls == ["haproxy disable"]


# --- another C library ---


def test_the_program_compiles_with_musl(tmp_path):
    """Without linking, since Debian has no other library for musl. Their headers are borrowed."""
    if not shutil.which("musl-gcc") or not (ROOT / "build/compile_commands.json").is_file():
        pytest.skip("it takes musl-gcc (tools/install-packages test) and a build (make)")
    here = Path("/usr/include")
    machine = next(here.glob("*-linux-gnu"))
    for pattern in ("event2", "ares*", "openssl", "libdeflate.h", "jansson*", "pcre2.h", "linux", "asm*"):
        for path in (*here.glob(pattern), *machine.glob(pattern)):
            if path.is_dir():
                shutil.copytree(path, tmp_path / path.name, dirs_exist_ok=True)
            else:
                shutil.copy(path, tmp_path)
    commands = {command["file"]: command for command in json.loads((ROOT / "build/compile_commands.json").read_text("utf-8"))
                if command["file"].startswith("../src/") and "/tests/" not in command["output"]}
    assert len(commands) > 100

    def errors_of(command):
        words = [word for word in shlex.split(command["command"])
                 if word.startswith(("-I", "-D", "-std")) and not word.startswith("-I/usr") and "MALLINFO" not in word]
        return subprocess.run(["musl-gcc", "-fsyntax-only", "-Werror=implicit-function-declaration", *words,
                               "-idirafter", tmp_path, command["file"]], cwd=command["directory"], capture_output=True,
                              text=True, check=False).stderr
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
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
            words = command.replace("${MAINPID}", str(process.pid)).replace("$$", "$")
            done = subprocess.run(words, shell=True, check=False, stdout=subprocess.PIPE, text=True)
            process.stdin.close()
        assert done.stdout == "==> result\n"
        assert (done.returncode == 0) == (status == 0)
