"""Lets a test that runs as root act as other users of the machine, and imitates an agent's surroundings."""

import contextlib
import ctypes
import os
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path

from agents import OURS, Cluster, Program

AGENT_USER, OTHER_USER, THIRD_USER = 61001, 61002, 61003
ON_A_MACHINE = ["env", "--unset=KUBERNETES_SERVICE_HOST"]  # a launcher, in case the tests themselves run in a pod

_libc = ctypes.CDLL(None)


def as_user(user: int) -> list[str]:
    """Returns a launcher. The user may still read all files, because the checkout may be in root's home directory."""
    return ["setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups", "--pdeathsig=KILL",
            "--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search"]


@contextlib.contextmanager
def sockets_of(user: int) -> Iterator[None]:
    """The sockets that this thread creates meanwhile belong to the user."""
    _libc.setfsuid(user)
    try:
        yield
    finally:
        _libc.setfsuid(0)


@contextlib.contextmanager
def acting_as(user: int, groups: Sequence[int] = ()) -> Iterator[None]:
    """The same for a Unix socket, whose peer sees the effective IDs. It changes them for all threads."""
    own_groups = os.getgroups()
    os.setgroups(groups)
    os.setegid(user)
    os.seteuid(user)
    try:
        yield
    finally:
        os.seteuid(0)
        os.setegid(0)
        os.setgroups(own_groups)


def socket_of_agent_user(cluster: Cluster, mode: int = 0o750) -> Path:
    """Returns a path in a directory like /var/lib/serf. Those of pytest are closed to other users."""
    directory = Path(cluster.cleanup.enter_context(tempfile.TemporaryDirectory()))
    os.chown(directory, AGENT_USER, AGENT_USER)
    directory.chmod(mode)
    return directory / "rpc.sock"


def entrypoint(directory: Path) -> Program:
    """Returns the program under the name that it has in the image."""
    (directory / "boot").symlink_to(Path(OURS.path).resolve())
    return Program("cserf", str(directory / "boot"))


def _after_mount(commands: str, directory: Path) -> list[str]:
    return ["unshare", "--mount", "sh", "-c", f'{commands} && exec "$@"', str(directory)]


def host_network(directory: Path) -> list[str]:
    """Returns a launcher under which the test's network namespace shows the settings of a machine's own."""
    (directory / "core").mkdir(exist_ok=True)
    (directory / "core" / "netdev_max_backlog").write_text("1000\n", "ascii")
    return _after_mount('mount --bind "$0/core" /proc/sys/net/core', directory)


def rootless_network(directory: Path) -> list[str]:
    """Returns a launcher under which net.core is empty, as Linux 6.1 shows it to a user namespace's own network."""
    (directory / "core").mkdir(exist_ok=True)
    return _after_mount('mount --bind "$0/core" /proc/sys/net/core', directory)


def kubelet_hosts(directory: Path, on_host_network: bool) -> list[str]:
    """Returns a launcher that provides the /etc/hosts of a pod."""
    kind = " (host network)" if on_host_network else ""
    (directory / "hosts").write_text(f"# Kubernetes-managed hosts file{kind}.\n127.0.0.1 localhost\n", "ascii")
    return _after_mount('mount --bind "$0/hosts" /etc/hosts', directory)
