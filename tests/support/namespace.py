"""A network of our own: every test process moves into a private network namespace, so that all of
127.0.0.0/8, ::1 and every port are free, nothing leaves the machine, and several test processes
can run beside each other."""

import ctypes
import fcntl
import os
import shutil
import socket
import struct
import subprocess

import pytest

INSTALLED_DIRECTORIES = ("/var/lib/serf", "/var/lib/serf-setup", "/etc/serf")
MS_REC = 0x4000
MS_PRIVATE = 0x40000
CLONE_NEWNS = 0x20000
CLONE_NEWUSER = 0x10000000
CLONE_NEWNET = 0x40000000
SIOCGIFFLAGS = 0x8913
SIOCSIFFLAGS = 0x8914
IFF_UP = 0x1
NOBODY = 65534
NEEDS_ROOT = "only root can act as another user"  # the reason to skip a test unless can_switch_user()

_libc = ctypes.CDLL(None, use_errno=True)


def _unshare(flags):
    if _libc.unshare(ctypes.c_int(flags)) != 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code), "unshare")


def _write(path, text):
    with open(path, "w", encoding="ascii") as file:
        file.write(text)


def _bring_loopback_up():
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as control:
        request = struct.pack("16sh14x", b"lo", 0)
        flags = struct.unpack("16sh14x", fcntl.ioctl(control, SIOCGIFFLAGS, request))[1]
        fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sh14x", b"lo", flags | IFF_UP))


def enter_private_mounts():
    """From now on, only this process and its children see what it mounts."""
    _unshare(CLONE_NEWNS)
    if _libc.mount(None, b"/", None, ctypes.c_ulong(MS_REC | MS_PRIVATE), None) != 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code), "/")


def _hide_installed_agent():
    """A command without an address falls back on the socket of the machine's own agent, which no test may reach."""
    for directory in filter(os.path.isdir, INSTALLED_DIRECTORIES):
        enter_private_mounts()
        if _libc.mount(b"tmpfs", directory.encode(), b"tmpfs", ctypes.c_ulong(0), None) != 0:
            code = ctypes.get_errno()
            raise OSError(code, os.strerror(code), directory)


def enter():
    """Moves this process (and all that it starts from now on) into a new namespace. Returns None,
    or the reason why that is not possible here."""
    uid, gid = os.getuid(), os.getgid()
    try:
        if uid == 0:
            _unshare(CLONE_NEWNET)
        else:
            # Ubuntu lets an ordinary user enter a namespace but not configure it, and there is no way back.
            trial = subprocess.run(["unshare", "--map-root-user", "--net", "true"], capture_output=True, text=True, check=False)
            if trial.returncode != 0:
                raise OSError(trial.stderr.strip())
            _unshare(CLONE_NEWUSER | CLONE_NEWNET)
            _write("/proc/self/setgroups", "deny")
            _write("/proc/self/uid_map", f"0 {uid} 1")
            _write("/proc/self/gid_map", f"0 {gid} 1")
        _bring_loopback_up()
        _hide_installed_agent()
    except OSError as error:
        return f"no private network namespace can be made here: {error}"
    return None


def can_switch_user():
    """Whether this process can run commands as another user, or give files to one.

    An ordinary user runs the tests as root of a user namespace in which no other ID is mapped, so geteuid() alone
    does not tell."""
    with open("/proc/self/uid_map", encoding="ascii") as ranges:
        return os.geteuid() == 0 and sum(int(line.split()[2]) for line in ranges) > NOBODY


def require_nft():
    if not shutil.which("nft"):
        pytest.skip("nft is not here: apt-get install nftables")


def cut_datagrams(one, two):
    """From now on no datagram passes between the two; streams and everybody else are not touched."""
    rules = ["add table inet interop",
             "add chain inet interop input { type filter hook input priority 0; }"]
    for source, target in ((one, two), (two, one)):
        rules.append(f"add rule inet interop input ip saddr {source.host} ip daddr {target.host} "
                     "meta l4proto udp drop")
    subprocess.run(["nft", "-f", "-"], input="\n".join(rules), text=True, check=True,
                   capture_output=True)
