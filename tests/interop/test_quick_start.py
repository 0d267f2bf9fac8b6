"""Runs the commands of docs/quick-start.md and docs/events.md on one machine, and compares their
output with the pages. Also checks that Serf names the settings to remove before a rollback, as docs/from-serf.md says."""

import contextlib
import json
import os
import re
import shlex
import subprocess

import pytest

import quick_start
from agents import LOGS_FLOW, OURS, REPOSITORY, SERF, TIMEOUT_S, environment, wait_until

AGENTS = ["serf agent -node=web-1 -bind=127.0.0.1",
          "serf agent -node=db-1 -bind=127.0.0.2 -rpc-addr=127.0.0.2:7373 -join=127.0.0.1"]


def steps(block):
    """[(command, output)]"""
    found = re.findall(r"(?m)^\$ (.+)\n((?:[^$].*\n)*)", block)
    return [(command, output.replace("10.0.0.", "127.0.0.")) for command, output in found]


def words(command):
    return [OURS.path, *shlex.split(command.removeprefix("$ "))[1:]]


def output_of(command):
    """With standard error, as a terminal shows it."""
    done = subprocess.run(words(command), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
                          env=environment())
    assert done.returncode == ("did not report success" in done.stdout), done.stdout
    return done.stdout


def wait_for(command, wanted):
    """Compares loosely: acks arrive in any order, tables have trailing spaces, and uptimes vary."""
    def lines(text):
        return sorted(re.sub(r": up .*", ": up", line).rstrip() for line in text.splitlines())

    def check():
        shown = output_of(command)
        return lines(shown) == lines(wanted), shown

    wait_until(check, f"`{command}` prints\n{wanted}")


@pytest.fixture
def start(tmp_path):
    running = []

    def run(command):
        log = tmp_path / f"agent-{len(running)}.log"
        with open(log, "wb") as out:
            running.append(subprocess.Popen(words(command), stdout=out, stderr=out, cwd=tmp_path, env=environment()))
        wait_until(lambda: (LOGS_FLOW in log.read_text(), log.read_text()), f"`{command}` runs")
        return running[-1]

    yield run
    for process in running:
        process.kill()
        process.wait()


def test_the_quick_start_works_from_a_build_even_if_another_serf_is_installed(tmp_path, private_network):
    (tmp_path / "build").symlink_to(os.path.dirname(OURS.path))
    (tmp_path / "serf").symlink_to("/bin/false")
    variables = environment(HOME=str(tmp_path), PATH=f"{tmp_path}:{os.environ['PATH']}", LC_ALL="C")
    with contextlib.ExitStack() as cleanup:
        terminals = {number: cleanup.enter_context(quick_start.terminal(["sh", "-c", quick_start.SHELL], cwd=tmp_path,
                                                                        env=variables)) for number in (1, 2, 3, 4)}
        for terminal in terminals.values():
            terminal.check(quick_start.USE_BUILD)
        quick_start.follow_on_one_machine(terminals)


def test_the_samples_of_events_are_what_is_printed(start):
    text = (REPOSITORY / "docs/events.md").read_text("utf-8").replace("$ sudo serf", "$ serf")
    for agent in AGENTS:
        start(agent +
              " -event-handler 'query:uptime=uptime -p'"
              " -event-handler 'user:set-log-level=[ $SERF_SELF_NAME = db-1 ] || exit 3'")
    samples = [step for block in re.findall(r"```console\n(.*?)```", text, re.DOTALL) for step in steps(block)]
    samples = [(command, output) for command, output in samples if output and command.startswith("serf ")]
    assert len(samples) >= 3
    for command, output in samples:
        wait_for(command, output)


def test_serf_names_every_setting_to_remove_before_a_rollback(tmp_path):
    if not os.path.exists(SERF.path):
        pytest.skip(f"{SERF.path} is missing; run: tools/unpack-serf")
    settings = output_of("serf agent -check-config -bind=127.0.0.1")
    keys = {key.partition(".")[0] for key in re.findall(r"(?m)^([\w.]+) {2,}", settings)}

    def refusal(names):
        """The invalid log level ends an agent that has accepted its file."""
        file = tmp_path / "settings.json"
        file.write_text(json.dumps(dict.fromkeys(names)), "utf-8")
        done = subprocess.run([SERF.path, "agent", "-config-file", file, "-log-level=none"], capture_output=True, text=True,
                              check=False, timeout=TIMEOUT_S)
        assert done.returncode == 1
        return done.stdout

    named = set(re.search("invalid keys: (.*)", refusal(keys))[1].split(", "))
    assert {"label", "services", "rpc_users"} <= named
    assert "Invalid log level" in refusal(keys - named)
