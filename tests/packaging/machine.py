"""Debian machines that boot with systemd, in systemd-nspawn, on one bridge of the test's network namespace."""

import contextlib
import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from agents import REPOSITORY, wait_until
from debian_packages import package
from namespace import NEEDS_ROOT, can_switch_user

TAR = REPOSITORY / "build/debian-machine.tar"
BRIDGE = "machines"
USER = "admin"
TIMEOUT_S = 300
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


def must(*words):
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"


def create_bridge(address):
    must("ip", "link", "add", BRIDGE, "type", "bridge")
    must("ip", "address", "add", address, "dev", BRIDGE)
    must("ip", "link", "set", BRIDGE, "up")


def own_cgroups():
    """Returns the directories of this process in the hierarchies that systemd tracks its services in."""
    paths = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text("ascii").splitlines())
    places = [("/sys/fs/cgroup", ""), ("/sys/fs/cgroup/unified", ""), ("/sys/fs/cgroup/systemd", "name=systemd")]
    return [Path(mount + paths[name]) for mount, name in places if name in paths and Path(mount, "cgroup.procs").exists()]


class Machine:
    """Has the user USER, who may use sudo. Call power_off() even if boot() fails."""

    def __init__(self, name, address, root):
        self.name, self.address, self.root = name, address, root
        self.log = root.with_suffix(".console")
        self.process = self.init = None
        # The host need not run systemd, so nothing else gives each machine a cgroup of its own.
        self.cgroups = [parent / f"cserf-test-{os.getpid()}-{name}" for parent in own_cgroups()]

    def install(self, tar):
        self.root.mkdir()
        must("tar", "--extract", "--file", tar, "--directory", self.root, "--exclude=./dev/*")
        must("useradd", "--root", self.root, "--create-home", USER)
        self.write("/etc/sudoers.d/admin", f"{USER} ALL=(ALL) NOPASSWD: ALL\n")
        self.write("/etc/hostname", f"{self.name}\n")
        self.write("/etc/hosts", f"127.0.0.1 localhost\n127.0.1.1 {self.name}\n")
        self.write("/etc/resolv.conf", "")
        self.write("/etc/systemd/network/host0.network",
                   f"[Match]\nName=host0\n[Network]\nAddress={self.address}/24\nLinkLocalAddressing=no\n")
        (self.root / "etc/systemd/network/80-container-host0.network").symlink_to("/dev/null")
        must("systemctl", f"--root={self.root}", "enable", "systemd-networkd")

    def _enter_cgroups(self):
        for cgroup in self.cgroups:
            (cgroup / "cgroup.procs").write_text(str(os.getpid()), "ascii")

    def boot(self):
        for cgroup in self.cgroups:
            cgroup.mkdir()
        with open(self.log, "ab") as log:
            # A private /run keeps the locks and mounts of systemd-nspawn away from the host. Podman inside the machine
            # needs cgroup v2 and bpf, as a real Debian has them.
            self.process = subprocess.Popen(
                ["setpriv", "--pdeathsig=TERM", "env", "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1",
                 "unshare", "--mount", "sh", "-c", 'mount -t tmpfs tmpfs /run && exec "$@"', "sh",
                 "systemd-nspawn", "--boot", f"--directory={self.root}", f"--machine={self.name}", "--register=no",
                 "--keep-unit", f"--network-bridge={BRIDGE}", "--resolv-conf=off", "--timezone=off",
                 "--link-journal=no", "--console=read-only", "--system-call-filter=bpf"],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=self._enter_cgroups)
        wait_until(self._has_booted, f"{self.name} has booted")

    def _has_booted(self):
        assert self.process.poll() is None, self.log.read_text("utf-8", "replace")
        for child in Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text("ascii").split():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                if Path(f"/proc/{child}/comm").read_text("ascii") == "systemd\n":
                    self.init = child
                    return self.run("systemctl is-system-running").stdout.strip() in ("running", "degraded")
        return False

    def power_off(self, graceful=True):
        if self.process and self.process.poll() is None:
            if graceful or not self.init:
                self.process.terminate()
            else:
                os.kill(int(self.init), signal.SIGKILL)
            self.process.wait(TIMEOUT_S)
        self.process = self.init = None
        for cgroup in self.cgroups:
            for directory, _, _ in os.walk(cgroup, topdown=False):
                os.rmdir(directory)

    def write(self, path, text):
        file = self.root / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text, "utf-8")

    def command(self, script, user=USER):
        """Returns the words that run a bash script as `user`, in the home directory of USER."""
        return ["nsenter", "--all", f"--target={self.init}", "setpriv", f"--reuid={user}", f"--regid={user}",
                "--init-groups", "env", "--ignore-environment", f"--chdir=/home/{USER}", f"PATH={PATH}",
                "LC_ALL=C.UTF-8", "bash", "-c", script]

    def run(self, script, text=""):
        return subprocess.run(self.command(script), input=text, capture_output=True, text=True,
                              check=False, timeout=TIMEOUT_S)

    def must(self, script, text=""):
        done = self.run(script, text)
        assert done.returncode == 0, f"{self.name}: {script}\n{done.stdout}{done.stderr}\n{self.journal()}"
        return done.stdout

    def wait(self, script, *seconds):
        wait_until(lambda: ((done := self.run(script)).returncode == 0, done.stdout + done.stderr),
                   f"`{script}` succeeds on {self.name}", *seconds)

    def journal(self):
        return self.run("sudo journalctl --no-pager --output=cat --unit='serf*' | grep -v ' HTTP/1' | tail -n 100").stdout


@contextlib.contextmanager
def booted(addresses, directory):
    """Yields a running machine for each of {name: address in 10.0.0.0/24}, with the package in its user's home directory.
    Skips the test where that is impossible, and removes `directory` afterward."""
    deb = package("cserf")
    if not can_switch_user():
        pytest.skip(NEEDS_ROOT)
    if not shutil.which("systemd-nspawn") or not TAR.exists():
        pytest.skip("there is no machine to boot: tools/install-packages package-test; tools/debian-root")
    if not all(os.access(cgroup, os.W_OK) for cgroup in own_cgroups()):
        pytest.skip("systemd cannot boot here, because cgroups are read-only")
    machines = [Machine(name, address, directory / name) for name, address in addresses.items()]
    create_bridge("10.0.0.254/24")
    with contextlib.ExitStack() as cleanup:
        cleanup.callback(must, "ip", "link", "delete", BRIDGE)
        cleanup.callback(shutil.rmtree, directory)
        for machine in machines:
            cleanup.callback(machine.power_off, graceful=False)
            machine.install(TAR)
            shutil.copy(deb, Path(machine.root, "home", USER))
            machine.boot()
        yield machines
