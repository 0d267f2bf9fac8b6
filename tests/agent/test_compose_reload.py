"""The command with which examples/compose.yaml reloads HAProxy, which is PID 1 of a namespace there and here."""

import contextlib
import os
import subprocess
from pathlib import Path

import pytest
import yaml

import proxies
from agents import REPOSITORY, TIMEOUT_S, wait_until

pytestmark = pytest.mark.unsanitized

RENDER = yaml.safe_load((REPOSITORY / "examples/compose.yaml").read_text("utf-8"))["services"]["render"]["command"]
RELOAD, = (word.removeprefix("-run=") for word in RENDER if word.startswith("-run="))
UNSHARE = ["unshare", "--map-root-user", "--pid", "--fork", "--kill-child", "--mount-proc"]


class Balancer:
    """HAProxy reads a pipe after its configuration, so each load lasts until the test lets it end."""

    def __init__(self, directory, stack):
        self.directory, self.stack, self.gate = directory, stack, directory / "gate.cfg"
        os.mkfifo(self.gate)
        self.configure("first")
        self.process = self.start(*UNSHARE, proxies.find("haproxy"), "-W", "-db", "-f", "main.cfg", "-f", self.gate)

    def start(self, *command):
        process = self.stack.enter_context(subprocess.Popen(command, cwd=self.directory, stdin=subprocess.DEVNULL))
        self.stack.callback(process.kill)
        return process

    def configure(self, name):
        (self.directory / "main.cfg").write_text(
            f"global\n maxconn 10\n nbthread 1\nfrontend www\n timeout client 1s\n bind unix@./{name}\n", "utf-8")

    def open_gate(self):
        """Returns the end of the pipe whose closing ends a load, or None if HAProxy is not loading."""
        with contextlib.suppress(OSError):
            return os.open(self.gate, os.O_WRONLY | os.O_NONBLOCK)
        return None

    def has_loaded(self, name):
        if gate := self.open_gate():
            os.close(gate)
        return (self.directory / name).exists()

    def reload(self):
        master = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text("ascii").strip()
        return self.start("nsenter", f"--target={master}", "--user", "--preserve-credentials", "--pid", "--mount",
                          "sh", "-c", RELOAD.replace("/tmp/", f"{self.directory}/"))


@pytest.fixture(name="balancer")
def _balancer(tmp_path):
    if not proxies.find("haproxy"):
        pytest.skip("haproxy is not installed: tools/install-packages test")
    if subprocess.run([*UNSHARE, "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("this user cannot create a PID namespace")
    with contextlib.ExitStack() as stack:
        yield Balancer(tmp_path, stack)


def test_a_change_while_haproxy_is_loading_the_previous_one_is_loaded_too(balancer):
    for name in "during-the-start", "during-a-reload":
        gate = wait_until(balancer.open_gate, "HAProxy has read its configuration")
        balancer.configure(name)
        command = balancer.reload()
        with contextlib.suppress(subprocess.TimeoutExpired):
            command.wait(0.5)  # A command that signals only once has lost its signal by now.
        os.close(gate)
        wait_until(lambda: balancer.has_loaded(name), f"HAProxy has loaded the change {name}")
        assert command.wait(TIMEOUT_S) == 0
        balancer.reload()
