"""Best-effort leader selection and member templates: `serf members -first`, `-format`, and `serf watch -first`."""

import signal
import subprocess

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
