"""Scripts in `handler_dir` run on the events that they are named after, also after a reload."""

import re
import subprocess

import pytest

from agents import OURS, next_host, run, wait_until


class HandlerDirectory:
    """A directory of scripts that each append their name and input to one file."""

    def __init__(self, path):
        self.path, self.seen = path / "handlers", path / "seen"
        self.path.mkdir()

    def add(self, name, mode=0o755):
        script = self.path / name
        script.write_text(f'#!/bin/sh\necho "$(basename "$0") $(cat)" >> {self.seen}\necho 42\n',
                          encoding="ascii")
        script.chmod(mode)

    def wait(self, line):
        def read():
            text = self.seen.read_text("utf-8") if self.seen.exists() else ""
            return line in text.splitlines(), text
        wait_until(read, f"a script has written {line!r}")


@pytest.fixture
def directory(tmp_path):
    return HandlerDirectory(tmp_path)


def test_a_script_runs_on_the_event_that_it_is_named_after(cluster, directory):
    directory.add("user-deploy")
    directory.add("query-answer")
    agent = cluster.agent(OURS, "web-1", f"-handler-dir={directory.path}", profile="local")
    agent.cli("event", "other", "v1")
    agent.cli("event", "deploy", "v2")
    directory.wait("user-deploy v2")
    assert "v1" not in directory.seen.read_text("utf-8")
    answer = agent.cli("query", "-until-complete", "-timeout=60s", "answer")
    assert "Response from 'web-1': 42" in answer


def test_a_reload_reads_the_directory_again(cluster, directory):
    agent = cluster.agent(OURS, "web-1", f"-handler-dir={directory.path}", profile="local")
    directory.add("user-deploy")
    directory.add("user-deploy~")
    agent.process.send_signal(1)
    agent.wait_log(r'handler_dir: ".*/user-deploy~" is ignored: it is a backup')
    agent.cli("event", "deploy", "v1")
    directory.wait("user-deploy v1")

    directory.add("member-faild")
    agent.process.send_signal(1)
    agent.wait_log(r'Invalid handler_dir: ".*/member-faild": it is not named after an event')
    agent.wait_log("Failed to reload configs")
    agent.cli("event", "-coalesce=false", "deploy", "v2")
    directory.wait("user-deploy v2")


@pytest.mark.parametrize("name, mode, reason", [("deploy", 0o755, "it is not named after an event"),
                                                ("user-x", 0o644, "it is not executable")])
def test_an_agent_does_not_start_with_a_script_that_would_never_run(directory, name, mode, reason):
    directory.add(name, mode)
    for flags in (["-check-config"], []):
        done = run(OURS, "agent", f"-bind={next_host()}", f"-handler-dir={directory.path}", *flags)
        assert done.returncode == 1
        assert re.search(rf'/{name}": {reason}.*; from: flag -handler-dir', done.stdout + done.stderr)


def test_a_script_with_crlf_line_endings_is_rejected_with_the_fix(directory):
    directory.add("user-deploy")
    script = directory.path / "user-deploy"
    script.write_bytes(script.read_bytes().replace(b"\n", b"\r\n"))
    flags = [f"-bind={next_host()}", f"-handler-dir={directory.path}", "-check-config"]
    done = run(OURS, "agent", *flags)
    assert done.returncode == 1 and "it has Windows line endings" in done.stdout + done.stderr
    remedy = re.search(r"sed -i '.*' FILE", done.stdout + done.stderr)
    subprocess.run(remedy[0].replace("FILE", str(script)), shell=True, check=True)
    assert run(OURS, "agent", *flags).returncode == 0
