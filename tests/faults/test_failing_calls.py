"""An agent in which one allocation, or the lookup of a state file, fails."""

import base64
import itertools
import mmap
import re
import struct
import subprocess
from pathlib import Path

import pytest

from agents import OURS

pytestmark = [pytest.mark.slow, pytest.mark.unsanitized]  # it preloads a library

OLD, NEW = (base64.b64encode(bytes([byte]) * 16).decode() for byte in (1, 2))


@pytest.fixture(scope="module")
def library(tmp_path_factory):
    path = tmp_path_factory.mktemp("library") / "failing_calls.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", path, Path(__file__).with_name("failing_calls.c")], check=True)
    return path


def start(cluster, config, **variables):
    agent = cluster.prepare(OURS, "a", config=config)
    agent.variables = {name: str(value) for name, value in variables.items()}
    agent.start()
    return agent


@pytest.mark.parametrize("command, has_worked", [
    (["keys", f"-install={NEW}"], lambda agent, _: NEW in agent.cli("keys", "-list")),
    (["keys", "-list"], lambda _, output: OLD in output),
    (["keys", f"-use={NEW}"], lambda *_: False),  # That key is not installed.
    (["join", "127.0.0.1:1"], lambda *_: False),
    (["tags", "-set=role=web"], lambda agent, _: agent.members()["a"]["tags"].keys() >= {"role", "serf:version:web"}),
    (["history"], lambda *_: True),
    (["info"], lambda _, output: "name = a" in output)], ids=["install", "list", "use", "join", "tags", "history", "info"])
def test_a_command_works_or_fails_whichever_allocation_fails(cluster, tmp_path, library, command, has_worked):
    """Each round needs a new agent, because the buffers of an old one have already grown."""
    path = tmp_path / "countdown"
    path.write_bytes(bytes(4))
    config = {"encrypt_key": OLD, "profile": "local", "services": {"web": 80}, "snapshot_path": str(tmp_path / "snapshot")}
    (tmp_path / "snapshot.versions").write_text('{"web": "v1"}', "ascii")
    with open(path, "r+b") as file, mmap.mmap(file.fileno(), 4) as countdown:
        for nth in itertools.count(1):
            agent = start(cluster, config, LD_PRELOAD=library, COUNTDOWN=path)
            countdown[:] = struct.pack("i", nth)
            done = agent.run(*command)
            has_failed, countdown[:] = countdown[:] == bytes(4), bytes(4)
            assert has_worked(agent, done.stdout) if done.returncode == 0 else re.search("Error|Failed", done.stdout), (nth, done)
            assert "a" in agent.members()
            agent.kill()
            if not has_failed:
                break
    assert nth > 5


@pytest.mark.parametrize("ending", [".maint", ".versions"])
def test_an_io_error_does_not_make_the_agent_forget_a_state_file(cluster, tmp_path, library, ending):
    config = {"tags_file": str(tmp_path / "tags"), "services": {"web": 80}, "event_handlers": ["query:deploy-web=true"]}
    agent = start(cluster, config)
    agent.cli("deploy", "-min-healthy=0", "-settle=0", "web", "v1")
    agent.cli("maint", "-enable", "-service=web")
    agent.kill()
    again = start(cluster, config | {"snapshot_path": str(tmp_path / "snapshot")},
                  LD_PRELOAD=library, UNREADABLE=tmp_path / f"tags{ending}")
    tags = again.members()["a"]["tags"]
    assert "maint" in tags["svc:web"] and tags["serf:version:web"] == "v1"
