"""Best-effort leader selection and member templates: `serf members -first`, `-format`, and `serf watch -first`."""

import contextlib
import os
import signal
import subprocess
from pathlib import Path

from agents import OURS, TIMEOUT_S, environment, wait_until


def test_all_members_select_the_same_leader(cluster):
    first = cluster.agent(OURS, "db-1", "-tag=role=db", profile="local")
    second = cluster.agent(OURS, "db-2", "-tag=role=db", profile="local", join=[first])
    other = cluster.agent(OURS, "a-web", profile="local", join=[first])
    cluster.wait_all_alive()
    choice = ["members", "-first", "-tag=role=db", "-format={{ip}}"]
    assert [agent.cli(*choice) for agent in (first, second, other)] == [first.host + "\n"] * 3
    first.kill()
    cluster.wait_status("db-1", "failed")
    assert {agent.cli(*choice) for agent in (second, other)} == {second.host + "\n"}
    none = other.run("members", "-first", "-tag=role=cache", "-format={{ip}}")
    assert (none.returncode, none.stdout) == (1, "")
    assert other.cli("members", "-format={{number}}/{{name}}/{{address}}/{{status}}").splitlines() == [
        f"1/a-web/{other.address}/alive", f"2/db-2/{second.address}/alive", f"3/db-1/{first.address}/failed"]


def test_a_wrong_template_is_explained(cluster):
    done = cluster.agent(OURS, "web", profile="local").run("members", "-format={{adress}}")
    assert done.returncode == 1 and "did you mean address" in done.stdout + done.stderr


def test_a_command_runs_when_this_member_gains_and_loses_leadership(cluster, tmp_path):
    second = cluster.agent(OURS, "db-2", "-tag=role=db", profile="local")
    seen = tmp_path / "seen"
    with subprocess.Popen([OURS.path, "watch", f"-rpc-addr={second.rpc_address}", "-first", "-tag=role=db",
                           f"-exec=echo $SERF_EVENT >>{seen}"], env=environment()) as watch:
        def wait(*events):
            wait_until(lambda: seen.exists() and seen.read_text().split() == list(events), 10, " ".join(events))
        wait("first")
        first = cluster.agent(OURS, "db-1", "-tag=role=db", profile="local", join=[second])
        wait("first", "not-first")
        first.kill()
        wait("first", "not-first", "first")
        watch.send_signal(signal.SIGINT)
        assert watch.wait(TIMEOUT_S) == 0


def has_socket(process):
    with contextlib.suppress(FileNotFoundError):  # a descriptor was closed meanwhile
        return any(os.readlink(path).startswith("socket:") for path in Path(f"/proc/{process.pid}/fd").iterdir()
                   if int(path.name) > 2)
    return False


def test_watch_first_does_not_repeat_its_state_after_an_agent_restart(cluster):
    """A leader that is told "first" again would start its service a second time."""
    agent = cluster.agent(OURS, "db-1", "-tag=role=db", profile="local")
    with subprocess.Popen([OURS.path, "watch", f"-rpc-addr={agent.rpc_address}", "-first", "-tag=role=db"],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=environment()) as watch:
        try:
            assert watch.stdout.readline() == "first\n"
            agent.kill()
            assert "waiting for the agent" in watch.stdout.readline()
            agent.start()
            wait_until(lambda: has_socket(watch), 10, "serf watch has reconnected")
            agent.cli("tags", "-set=unrelated=1")
            agent.cli("tags", "-delete=role")
            assert watch.stdout.readline() == "not-first\n"
        finally:
            watch.kill()


def test_watch_first_exits_if_the_agent_rejects_its_filter(cluster):
    done = cluster.agent(OURS, "db-1", profile="local").run("watch", "-first", "-tag=role=(")
    assert done.returncode == 1 and "Failed to compile regex" in done.stdout
