"""Syslog receives the same lines from both programs."""

import os
import re
import signal
import socket
import subprocess

import pytest

from agents import BOTH, environment, run, wait_until

# The directory with the test's socket, which only the agent sees as /var/run.
COVER = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /var/run && exec "$@"']
FRAME = re.compile(r"<(\d+)>[A-Z][a-z]{2} [ 123]\d \d\d:\d\d:\d\d serf\[(\d+)\]: (.*)\n")


@pytest.fixture
def system_log(tmp_path):
    if os.path.exists("/dev/log"):
        pytest.skip("this machine has a system log of its own, which comes before the test's")
    directory = tmp_path / "run"
    directory.mkdir()
    if subprocess.run([*COVER, str(directory), "true"], capture_output=True,
                      check=False).returncode != 0:
        pytest.skip("no mount namespace can be made here")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as listener:
        listener.bind(str(directory / "syslog"))
        listener.settimeout(0.2)
        yield directory, listener


def receive(listener, until):
    frames = []

    def found():
        try:
            frames.append(listener.recv(65536).decode())
        except TimeoutError:
            pass
        return any(until in frame for frame in frames), frames
    wait_until(found, f"the system log gets '{until}'")
    return frames


def test_both_write_the_same_frames(cluster, hashicorp_serf, system_log):
    directory, listener = system_log
    seen = {}
    for program in BOTH:
        agent = cluster.prepare(program, "n1", "-syslog", host="127.77.0.1", log_level="info",
                                config={"syslog_facility": "daemon"})
        with open(agent.log_path, "ab") as log:
            agent.process = subprocess.Popen([*COVER, str(directory), program.path,
                                              *agent.arguments()], stdin=subprocess.DEVNULL,
                                             stdout=log, stderr=log, env=environment())
        frames = receive(listener, "Received event: member-join")
        agent.process.send_signal(signal.SIGTERM)
        frames += receive(listener, "shutdown complete")
        assert agent.wait_exit() == 1
        frames = [frame for frame in frames if "This process stalled" not in frame]
        matches = [FRAME.fullmatch(frame) for frame in frames]
        assert all(matches), frames
        assert {int(match[2]) for match in matches} == {agent.process.pid}
        seen[program.kind] = [(match[1], match[3]) for match in matches]
    assert seen["cserf"] == seen["serf"]
    assert ("29", "agent: Serf agent starting") in seen["cserf"]


def test_the_start_fails_without_syslog_or_with_an_unknown_facility(hashicorp_serf, system_log):
    directory, listener = system_log
    listener.close()
    (directory / "syslog").unlink()
    for program in BOTH:
        done = run(program, "agent", "-bind=127.0.0.1:0", "-syslog")
        assert done.returncode == 1
        assert "==> Syslog setup failed: Unix syslog delivery error" in done.stdout
    config = directory / "config.json"
    config.write_text('{"syslog_facility": "bogus", "enable_syslog": true}', encoding="utf-8")
    for program in BOTH:
        done = run(program, "agent", "-bind=127.0.0.1:0", f"-config-file={config}")
        assert done.returncode == 1
        assert "==> Syslog setup failed: invalid syslog facility: BOGUS" in done.stdout
