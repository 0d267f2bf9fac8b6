"""What a release script has written survives a power cut right after root has reported success.
A copy of a mounted disk image has only what has reached that disk."""

import socket
import subprocess

import pytest

from agents import OURS, TIMEOUT_S, environment
from namespace import NEEDS_ROOT, can_switch_user

NO_LOOP_DEVICE = 77
# The disk holds neither the root directory nor the script, which does not sync anything itself.
TRIAL = f"""
PATH=$PATH:/usr/sbin:/sbin
mount -t tmpfs -o mode=755 tmpfs /run
mkdir /run/data
truncate --size=16M disk
mkfs.ext4 -q disk && mount -o loop disk /run/data || exit {NO_LOOP_DEVICE}
printf '#!/bin/sh\\necho "release $1" >/run/data/app\\n' >/run/release
chmod 755 /run/release
"$0" setup serve-deploy -deploy=/run/release web 3<&0 </dev/null
cp disk cut
e2fsck -fy cut >&2 || true
debugfs -R 'cat /app' cut
"""


def test_a_release_is_on_its_disk_when_it_is_reported_as_deployed(tmp_path):
    if not can_switch_user():
        pytest.skip(NEEDS_ROOT)
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener, \
            socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as client:
        listener.bind("")
        listener.listen()
        client.connect(listener.getsockname())
        client.send(b"v2")
        done = subprocess.run(["unshare", "--mount", "sh", "-ec", TRIAL, OURS.path], stdin=listener, cwd=tmp_path,
                              env=environment(), capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
        if done.returncode == NO_LOOP_DEVICE:
            pytest.skip("an ext4 image cannot be created and mounted here")
        assert done.stdout == "release v2\n", done
        assert client.recv(1024) == b"deployed"
