"""-agent-timeout limits how long the long-running commands wait for an agent that has stopped."""

import contextlib
import itertools
import os
import pty
import select

import pytest

from agents import OURS, run, wait_until

COMMANDS = {"watch": [], "render": ["-interval=0", "template", "/dev/stdout"], "status": ["-watch"]}
serial = itertools.count()


class Command:
    """A command that follows an agent. It runs on a terminal, which `status -watch` needs."""

    def __init__(self, agent, words, directory):
        (directory / "template").write_text("{{each}}n={{tag.n}}{{end}}\n", "ascii")
        self.agent, self.output = agent, b""
        self.terminal, self.other_end = pty.openpty()
        self.process = agent.background(*words, stdin=self.other_end, stdout=self.other_end, stderr=self.other_end,
                                        cwd=directory)

    def read(self):
        while select.select([self.terminal], [], [], 0)[0]:
            self.output += os.read(self.terminal, 65536)
        return self.output

    def wait_connected(self):
        """Changes a tag until the command shows a value that it has not shown before."""
        values = []

        def shown():
            values.append(f"n={next(serial)}x")
            self.agent.cli("tags", f"-set={values[-1]}")
            return any(value.encode() in self.read() for value in values), self.output
        wait_until(shown, "the command shows a change")

    def wait_exit(self):
        wait_until(lambda: (self.read() and self.process.poll() is not None, self.output), "the command exits")
        return self.process.returncode

    def close(self):
        self.process.kill()
        self.process.wait()
        os.close(self.terminal)
        os.close(self.other_end)


@pytest.mark.parametrize("name", COMMANDS)
@pytest.mark.parametrize("limit, message", [("0", b"the agent has stopped"), ("1s", b"did not return within 1s")])
def test_the_command_exits_with_1_when_the_limit_expires(cluster, tmp_path, name, limit, message):
    agent = cluster.agent(OURS, "web-1", profile="local")
    with contextlib.closing(Command(agent, [name, f"-agent-timeout={limit}", *COMMANDS[name]], tmp_path)) as command:
        command.wait_connected()
        agent.kill()
        assert command.wait_exit() == 1
        assert message in command.read().splitlines()[-1]


@pytest.mark.parametrize("name", COMMANDS)
def test_the_command_continues_if_the_agent_returns_in_time(cluster, tmp_path, name):
    agent = cluster.agent(OURS, "web-1", profile="local")
    with contextlib.closing(Command(agent, [name, "-agent-timeout=1h", *COMMANDS[name]], tmp_path)) as command:
        command.wait_connected()
        agent.kill()
        agent.start()
        command.wait_connected()


@pytest.mark.parametrize("name", COMMANDS)
def test_a_negative_limit_is_rejected(cluster, name):
    done = run(OURS, name, "-agent-timeout=-1s", *COMMANDS[name])
    assert done.returncode == 1 and "-agent-timeout must not be negative" in done.stderr
