"""An agent keeps a service drained while the marker of its release script exists.
tests/machines/test_release_scripts.py has the same with the real unit."""

import pytest

from agents import OURS, wait_until


@pytest.fixture
def marker(tmp_path):
    path = tmp_path / "run/serf-deploy/web/running"
    path.parent.mkdir(parents=True)
    return path


@pytest.fixture
def agent(cluster, marker):
    agent = cluster.prepare(OURS, "a", profile="local", config={"services": {"web": 8000, "api": 8001}})
    agent.launcher = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /run && exec "$@"', str(marker.parents[2])]
    return agent


def state(agent, service="web"):
    return agent.run("services", "-all", service).stdout.split()[2]


def finish_script(agent, marker):
    marker.unlink()
    wait_until(lambda: state(agent) == "passing", "the drain ends")


def test_an_agent_that_starts_during_a_script_drains_only_its_service(agent, marker):
    marker.touch()
    agent.start()
    assert (state(agent), state(agent, "api")) == ("maint", "passing")
    finish_script(agent, marker)


@pytest.mark.parametrize("name", ["web", "WEB"])
def test_a_drain_outlasts_its_command_until_the_script_ends(agent, marker, name):
    done = agent.start().run("maint", f"-service={name}", "-delay=0s", f"-run=touch {marker}")
    assert done.returncode == 1 and "the release script is still running" in done.stdout and state(agent) == "maint"
    finish_script(agent, marker)


def test_an_operators_maintenance_that_ends_during_a_script_becomes_a_drain(agent, marker):
    agent.start().cli("maint", "-service=web", "-enable")
    marker.touch()
    agent.cli("maint", "-service=web", "-disable")
    assert state(agent) == "maint"
    finish_script(agent, marker)


def test_an_operators_maintenance_outlasts_the_script(agent, marker):
    witness = marker.parents[1] / "api/running"
    witness.parent.mkdir()
    witness.touch()
    marker.touch()
    agent.start().cli("maint", "-service=web", "-enable")
    marker.unlink()
    witness.unlink()
    wait_until(lambda: state(agent, "api") == "passing", "the agent has seen both scripts end")
    assert state(agent) == "maint"
