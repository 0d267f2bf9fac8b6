"""Tests of what `make test` installs, and of the tools that install it. apt, sudo and npm are fakes here."""

import json
import os
import pty
import re
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from testrunner import suites

ROOT = Path(__file__).resolve().parents[2]
PACKAGES = [line.split()[:3] for line in (ROOT / "tools/packages.txt").read_text("utf-8").splitlines()
            if not line.startswith("#")]
BASIC_PROGRAMS = ("awk", "cat", "chmod", "cksum", "cp", "cut", "dirname", "env", "grep", "head", "ln", "mkdir", "mktemp",
                  "rm", "sed", "sh", "sleep", "tail", "tee", "true")
APT_SUMMARY = """0 upgraded, 31 newly installed, 0 to remove and 2 not upgraded.
Need to get 9,120 kB/12.5 MB of archives.
After this operation, 48.0 MB of additional disk space will be used."""


# --- The list of packages ---


def commands_of(target):
    return subprocess.run(["make", "--dry-run", target], cwd=ROOT, capture_output=True, text=True, check=True).stdout


def packages_of(target):
    """Returns {package: what it provides}."""
    groups = re.search(r"tools/install-packages (.*)", commands_of(target))[1].split()
    return {name.partition("|")[0]: provides for name, group, provides in PACKAGES if group in groups}


@pytest.mark.parametrize("failing", ["none", "check", "test", "test-ci"])
def test_ci_runs_the_readmes_commands_first_and_stops_at_a_failed_target(programs, tmp_path, failing):
    programs("make", f'echo "$1" >>{tmp_path}/targets; [ "$1" != {failing} ]')
    done = subprocess.run([ROOT / ".ci/run"], capture_output=True, check=False, env={"PATH": programs.path})
    targets = ["check", "test", "test-ci"]
    expected = targets if failing == "none" else targets[:targets.index(failing) + 1]
    assert (tmp_path / "targets").read_text("utf-8").split() == expected
    assert (done.returncode == 0) == (failing == "none")


def workflow(name):
    return yaml.safe_load((ROOT / f".github/workflows/{name}.yml").read_text("utf-8"))


def test_the_workflow_runs_ci_with_the_whole_history_and_a_read_only_token():
    """With a shallow clone, the upgrade tests would be skipped and the job would still pass."""
    assert workflow("test")["jobs"]["test"] == {"uses": "./.github/workflows/debian.yml", "with": {"command": ".ci/run"}}
    assert workflow("debian")["jobs"]["run"]["steps"][0]["with"]["fetch-depth"] == 0
    assert [workflow(name)["permissions"] for name in ("test", "nightly", "debian")] == [{"contents": "read"}] * 3


def test_a_scheduled_workflow_runs_the_targets_that_ci_shortens():
    nightly = workflow("nightly")
    assert "schedule" in nightly[True]  # YAML 1.1 reads the key `on` as a Boolean.
    commands = nightly["jobs"]["test"]["strategy"]["matrix"]["command"]
    assert {command.split()[1] for command in commands} >= {"test-asan", "fuzz", "test-machines"}


def test_ci_installs_the_packages_of_every_target_that_it_stands_for():
    for target in ("lint", "test-packaging", "test-machines", "test-asan"):
        assert set(packages_of(target)) <= set(packages_of("test-ci")), target


@pytest.mark.parametrize("target, stage", [("test", "features"), ("lint", "lint"), ("test-packaging", "packaging")])
def test_a_target_installs_every_listed_program_that_its_tests_look_for(target, stage):
    not_installed = {provides for _, _, provides in PACKAGES} - set(packages_of(target).values())
    files = [path for path in suites.files() if suites.stage(path) == stage and suites.artifact(path) in (None, "release")
             and "slow" not in suites.markers(path)]
    wanted = {(path, name) for path in files for definition in (ROOT / path).read_text("utf-8").split("\n\n\n")
              if not definition.startswith("@pytest.mark.slow\n") for name in re.findall(r'which\("([\w-]+)"', definition)}
    assert wanted
    assert not [(path, name) for path, name in wanted if name in not_installed]


def test_make_lint_installs_the_linters_and_make_test_does_not():
    linters = {"clang-tidy-22", "clang-format-22", "flake8", "mypy", "shellcheck"}
    assert linters <= set(packages_of("lint"))
    assert not {"clang-22", *linters} & set(packages_of("test"))
    assert "install-kubernetes" not in commands_of("test")


def test_no_target_installs_another_serf_on_the_path():
    assert "serf" not in [name for name, _, _ in PACKAGES]
    for target in ("test", "test-asan", "test-packaging", "test-ci", "test-all", "release-check", "bench", "soak"):
        assert "tools/unpack-serf" in commands_of(target), target


def test_make_test_pulls_in_no_init_system_desktop_or_packaging_tool():
    """apt resolves the dependencies for a machine on which nothing is installed yet."""
    if not shutil.which("apt-get"):
        pytest.skip("this machine has no apt")
    plan = subprocess.run(["apt-get", "--simulate", "-o", "Dir::State::status=/dev/null", "-o", "Dir::Cache::pkgcache=",
                           "install", "--no-install-recommends", *packages_of("test")],
                          capture_output=True, text=True, check=False, env={**os.environ, "LC_ALL": "C"})
    if "Unable to locate package" in plan.stderr:
        pytest.skip("apt has no package lists; run: apt-get update")
    names = re.findall(r"(?m)^Inst (\S+)", plan.stdout)
    assert "meson" in names, plan.stderr
    assert not [name for name in names if re.fullmatch(r"systemd(-sysv)?|dbus|libgtk.*|podman|lintian|debhelper|npm", name)]


# --- tools/install-packages ---


@pytest.fixture
def programs(tmp_path):
    """A directory for the PATH with only basic programs, and a function that adds a fake one. The user is root."""
    path = tmp_path / "bin"
    path.mkdir()
    for name in BASIC_PROGRAMS:
        (path / name).symlink_to(shutil.which(name))

    def add(name, script=""):
        (path / name).write_text(f"#!/bin/sh\n{script}\n", "utf-8")
        (path / name).chmod(0o755)
    add("id", "echo 0")
    add.path = str(path)
    return add


def install_packages(programs, *groups):
    return subprocess.run([ROOT / "tools/install-packages", *groups], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          check=False, env={"PATH": programs.path})


@pytest.mark.parametrize("others", [("cc",), ("clang",), ("cc", "dpkg-query")])
def test_a_system_without_apt_needs_only_the_programs_and_libraries(programs, others):
    for name in ("make", "meson", "ninja", *others):
        programs(name)
    programs("pkg-config", 'test "$2" != libcares')
    done = install_packages(programs, "build")
    assert done.returncode == 1 and "make again: libcares (Debian's libc-ares-dev)\n" in done.stderr
    programs("pkg-config")
    assert install_packages(programs, "build").returncode == 0


@pytest.mark.parametrize("is_recent", [False, True])
def test_clang_is_installed_only_if_the_compiler_is_too_old(programs, is_recent):
    programs("cc", f"exit {int(not is_recent)}")
    programs("dpkg-query")
    programs("apt-get")
    done = install_packages(programs, "build")
    assert " meson " in done.stdout and (" clang-22 " in done.stdout) != is_recent


def test_the_local_cluster_needs_no_namespace_tools_on_a_system_without_apt(programs):
    assert "make again: python3 (Debian's python3)\n" in install_packages(programs, "cluster").stderr
    programs("python3")
    assert install_packages(programs, "cluster").returncode == 0


def test_a_user_who_cannot_become_root_continues_without_optional_packages(programs):
    programs("id", "echo 1000")
    programs("apt-get", "exit 100")
    programs("dpkg-query", '[ "$4" = nftables ] || echo installed')
    done = install_packages(programs, "build", "cluster")
    assert done.returncode == 0 and "without the optional packages nftables," in done.stdout


@pytest.mark.parametrize("machine, group, compilers", [
    ("arm64", "cross-amd64", ["x86-64"]), ("amd64", "cross-arm64", ["aarch64"]), ("arm64", "cross-arm64", []),
    ("amd64", "cross", ["aarch64", "arm"]), ("arm64", "cross", ["x86-64", "arm"])])
def test_only_cross_compilers_for_other_architectures_are_installed(programs, machine, group, compilers):
    programs("dpkg", f"echo {machine}")
    programs("dpkg-query")
    programs("apt-get")
    done = install_packages(programs, group)
    assert done.returncode == 0, done.stderr
    assert re.findall(r" gcc-(\S+)-linux", done.stdout) == compilers
    assert ("mmdebstrap" in done.stdout) == bool(compilers)


def test_the_packages_and_their_size_are_announced_before_an_unattended_installation(programs, tmp_path):
    programs("id", "echo 1000")
    programs("sudo", '[ "$1" != -n ] || shift; exec "$@"')
    programs("dpkg-query")
    programs("apt-get", f'''case "$*" in
        *--assume-no*) echo "{APT_SUMMARY}"; exit 1 ;;
        *" -y "*) cat {tmp_path}/output >{tmp_path}/announced; echo "$DEBIAN_FRONTEND $*" >{tmp_path}/call ;;
        esac''')
    with open(tmp_path / "output", "wb") as output:
        subprocess.run([ROOT / "tools/install-packages", "package", "container"], stdin=subprocess.DEVNULL, stdout=output,
                       check=True, env={"PATH": programs.path})
    assert (tmp_path / "announced").read_text("utf-8") == (
        "Missing Debian packages, which sudo apt-get will install: debhelper mmdebstrap podman runc\n"
        "With dependencies: 31 packages, 9,120 kB to download, 48.0 MB on disk.\n")
    call = (tmp_path / "call").read_text("utf-8").split()
    assert call[0] == "noninteractive" and {"--no-remove", "Dpkg::Options::=--force-confold"} <= set(call)


@pytest.mark.parametrize("has_sudo, reason", [(True, "sudo needs a password and there is no terminal"),
                                              (False, "sudo is not installed")])
def test_a_user_who_cannot_become_root_gets_the_command_instead_of_a_prompt(programs, tmp_path, has_sudo, reason):
    programs("id", "echo 1000")
    programs("dpkg-query")
    programs("apt-get")
    if has_sudo:
        programs("sudo", f'[ "$1" = -n ] || : >{tmp_path}/prompted; exit 1')
    done = install_packages(programs, "package")
    assert done.returncode == 1 and reason in done.stderr and "--no-install-recommends debhelper\n" in done.stderr
    assert not (tmp_path / "prompted").exists()


@pytest.mark.parametrize("missing, status, text", [
    ("nftables", 0, "Continuing without the optional packages nftables, because sudo refused."),
    ("python3", 1, "As root, run: apt-get update && apt-get install --no-install-recommends python3\n")])
def test_a_user_whom_sudo_refuses_on_a_terminal_is_told_what_to_do(programs, missing, status, text):
    programs("id", "echo 1000")
    programs("sudo", "exit 1")
    programs("apt-get")
    programs("dpkg-query", f'[ "$4" = {missing} ] || echo installed')
    leader, follower = pty.openpty()
    with open(leader, "rb"), open(follower, "rb") as terminal:
        done = subprocess.run([ROOT / "tools/install-packages", "cluster"], stdin=terminal, capture_output=True, text=True,
                              check=False, env={"PATH": programs.path})
    assert done.returncode == status and text in done.stdout + done.stderr


def test_an_installed_alternative_is_enough(programs):
    programs("dpkg-query", '[ "$4" = chromium-headless-shell ] || echo installed')
    programs("apt-get")
    done = install_packages(programs, "test")
    assert (done.returncode, done.stdout) == (0, "")


def test_the_installation_waits_for_the_lock_of_another_apt(programs, tmp_path):
    programs("dpkg-query")
    programs("apt-get", f'echo "$@" >>{tmp_path}/calls\n'
             f'[ "$(grep -c update {tmp_path}/calls)" -gt 2 ] && exit 0\n'
             'echo "E: Could not get lock /var/lib/apt/lists/lock. It is held by process 7 (apt-get)"; exit 100')
    done = install_packages(programs, "package")
    assert done.returncode == 0, done.stderr
    assert done.stdout.count("another apt, which has the lock /var/lib/apt/lists/lock. It is held by process 7") == 1


def install_servers(programs, calls, group="test", init_scripts=True):
    """Installs a group with `programs` as /usr/sbin. Returns the process, and the calls of update-rc.d."""
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("this machine cannot create mount namespaces")
    programs("update-rc.d", f'echo "$@" >>{calls}' if init_scripts else "exit 1")
    calls.touch()
    script = f'mount --bind "$1" /usr/sbin && PATH=$1 exec "$0" {group}'
    done = subprocess.run(["unshare", "--mount", "sh", "-c", script, ROOT / "tools/install-packages", programs.path],
                          capture_output=True, text=True, check=False)
    assert not os.path.exists(f"{programs.path}/policy-rc.d")
    return done, calls.read_text("utf-8").splitlines()


@pytest.mark.parametrize("had, disabled", [("", ["haproxy", "nginx", "unbound"]), ("haproxy", ["nginx", "unbound"]),
                                           ("nginx", ["haproxy", "unbound"])])
def test_new_servers_never_start_and_existing_ones_are_left_alone(programs, tmp_path, had, disabled):
    programs("dpkg-query", f'[ "$4" = "{had}" ] && echo installed')
    programs("apt-get", "/usr/sbin/policy-rc.d; [ $? = 101 ]")
    done, calls = install_servers(programs, tmp_path / "calls")
    assert done.returncode == 0, done.stderr
    assert calls == [f"{name} disable" for name in disabled]


def test_a_server_without_an_init_script_is_disabled_in_systemd(programs, tmp_path):
    programs("dpkg-query", '[ "$4" != nats-server ] && echo installed')
    programs("apt-get", "/usr/sbin/policy-rc.d; [ $? = 101 ]")
    programs("systemctl", f'echo "$@" >>{tmp_path}/calls')
    done, calls = install_servers(programs, tmp_path / "calls", "bench", init_scripts=False)
    assert (done.returncode, done.stderr, calls) == (0, "", ["disable nats-server"])


def test_a_server_that_was_installed_before_apt_failed_is_disabled(programs, tmp_path):
    programs("dpkg-query", f'[ "$4" = haproxy ] && [ -e {tmp_path}/came ] && echo installed')
    programs("apt-get", f'[ "$4" = update ] || {{ : >{tmp_path}/came; echo "E: No space left on device"; exit 100; }}')
    done, calls = install_servers(programs, tmp_path / "calls")
    assert done.returncode == 1 and "E: No space left on device" in done.stderr
    assert calls == ["haproxy disable"]


# --- tools/check-node ---


@pytest.mark.parametrize("node, has_npm, cause", [
    (None, True, "node is not in the PATH"), ("exit 127", True, "/node does not run"), ("echo v25.9.0", True, "/node is v25.9.0"),
    ("echo unknown", True, "/node is unknown"), ("echo v26.0.0", False, "npm is not in the PATH"),
    ("echo v26.0.0", True, None), ("echo v100.0.0", True, None)])
def test_a_missing_or_old_node_is_reported_in_one_line_with_its_fix(programs, node, has_npm, cause):
    if node:
        programs("node", node)
    if has_npm:
        programs("npm")
    done = subprocess.run([ROOT / "tools/check-node"], capture_output=True, text=True, check=False, env={"PATH": programs.path})
    assert done.returncode == bool(cause)
    assert re.fullmatch(f"Node.js 26 .*{cause}; install .*\n" if cause else "", done.stderr)


def test_a_target_that_cannot_work_without_node_checks_it_before_it_installs_anything():
    for target in ("lint", "test-ci", "test-all", "clients", "dist"):
        assert "tools/check-node" in commands_of(target).partition("tools/install-packages")[0], target
    for target in ("check", "test", "test-packaging", "bench"):
        assert not re.search(r"(?m)check-node|install-node-packages$", commands_of(target)), target


# --- tools/install-kubernetes-tools ---


@pytest.fixture
def install_tools(programs, tmp_path):
    """Runs the tool in an empty tree, on a machine whose apt knows no package. Returns the process and the tools."""
    (tmp_path / "tools").mkdir()
    for name in ("install-kubernetes-tools", "check-node"):
        shutil.copy(ROOT / "tools" / name, tmp_path / "tools")
    programs("node", "echo v26.0.0")
    programs("apt-cache", "exit 100")

    def run(*arguments):
        done = subprocess.run([tmp_path / "tools/install-kubernetes-tools", *arguments], capture_output=True, text=True,
                              check=False, env={"PATH": programs.path})
        directory = tmp_path / "build/kubernetes-tools"
        return done, {path.name for path in (*directory.glob("bin/*"), directory / "node_modules") if path.exists()}
    return run


def test_a_missing_tool_is_an_error_unless_it_is_optional(install_tools):
    assert install_tools("helm")[0].returncode == 1
    done, tools = install_tools("--optional")
    assert done.returncode == 0 and not tools
    assert re.findall(r"(?m)cannot install (\w+): .+$", done.stderr) == [
        "kubectl", "helm", "kustomize", "promtool", "schemas", "actionlint"]


@pytest.mark.parametrize("kustomize, expected", [("v5.4.2", {"kubectl", "node_modules"}), ("v4.5.7", set())])
def test_the_manifest_tools_are_installed_without_helm_if_kubectl_is_recent(install_tools, programs, kustomize, expected):
    programs("kubectl", f"echo Kustomize Version: {kustomize}")
    programs("npm", 'mkdir "$3/node_modules"')
    assert install_tools("--optional")[1] == expected


def test_a_failed_download_is_tried_again_and_a_finished_one_is_not(install_tools, programs):
    programs("kubectl", "echo Kustomize Version: v5.4.2")
    programs("npm", 'mkdir "$3/node_modules"; echo no network; exit 1')
    done, tools = install_tools("kubectl", "schemas")
    assert done.returncode == 1 and "no network" in done.stderr and tools == {"kubectl"}
    programs("npm", 'mkdir "$3/node_modules"')
    assert "Installing the Kubernetes schemas" in install_tools("kubectl", "schemas")[0].stdout
    done, tools = install_tools("kubectl", "schemas")
    assert (done.returncode, done.stdout, tools) == (0, "", {"kubectl", "node_modules"})


def test_an_old_node_installs_no_schemas(install_tools, programs):
    programs("kubectl", "echo Kustomize Version: v5.4.2")
    programs("node", "echo v20.19.2")
    programs("npm", 'mkdir "$3/node_modules"')
    done, tools = install_tools("kubectl", "schemas")
    assert done.returncode == 1 and "is v20.19.2" in done.stderr and tools == {"kubectl"}


# --- tools/install-node-packages ---


@pytest.fixture
def install_node_packages(programs, tmp_path):
    """Runs the tool in an empty tree."""
    shutil.copytree(ROOT / "tools/node", tmp_path / "tools/node")
    for name in ("install-node-packages", "check-node"):
        shutil.copy(ROOT / "tools" / name, tmp_path / "tools")
    programs("node", "echo v26.0.0")
    return lambda *arguments: subprocess.run([tmp_path / "tools/install-node-packages", *arguments], capture_output=True,
                                             text=True, check=False, env={"PATH": programs.path})


def test_npm_packages_are_installed_again_only_after_a_failure_or_a_change(install_node_packages, programs, tmp_path):
    programs("npm", 'mkdir -p "$3/node_modules"; exit 1')
    assert install_node_packages().returncode == 1
    assert install_node_packages("--optional").returncode == 0
    programs("npm", 'mkdir -p "$3/node_modules"')
    assert "Installing" in install_node_packages().stdout
    assert not install_node_packages().stdout
    (tmp_path / "tools/node/package-lock.json").write_text("{}", "utf-8")
    assert "Installing" in install_node_packages().stdout


@pytest.mark.parametrize("arguments, status", [([], 1), (["--optional"], 0)])
def test_an_old_node_installs_no_npm_packages(install_node_packages, programs, tmp_path, arguments, status):
    programs("node", "echo v20.19.2")
    programs("npm", 'mkdir -p "$3/node_modules"')
    done = install_node_packages(*arguments)
    assert done.returncode == status and "is v20.19.2" in done.stderr
    assert not (tmp_path / "build").exists()


def test_a_set_of_large_npm_packages_has_a_directory_of_its_own(install_node_packages, programs, tmp_path):
    programs("npm", 'mkdir -p "$3/node_modules"')
    assert install_node_packages("--optional", "servers").returncode == 0
    assert [path.name for path in (tmp_path / "build").iterdir()] == ["node-servers"]
    assert "pm2" in (tmp_path / "build/node-servers/package.json").read_text("utf-8")
    assert "usage:" in install_node_packages("server").stderr


@pytest.mark.parametrize("directory", ["tools/node", "tools/node/servers", "tools/node/next-15"])
def test_every_npm_package_is_pinned_by_its_checksum_and_not_to_a_registry(directory):
    packages = json.loads((ROOT / directory / "package-lock.json").read_bytes())["packages"]
    assert not [name for name, entry in packages.items() if name and ("resolved" in entry or "integrity" not in entry)]
