"""A turn that has to wait for the handler of another service on its machine (docs/deploys.md)."""

import json
import signal
import subprocess

import pytest

from agents import OURS, TIMEOUT_S, wait_until
from release_fleet import PIPED, QUICK, finish, wait_line

QUEUED = "Waiting for other handlers to finish"


class Server:
    """Each of its services has a script that records its release, and then waits while the file `pause` exists."""

    def __init__(self, cluster, name, services, **settings):
        directory = cluster.directory / name
        directory.mkdir()
        self.log, self.pause = directory / "installed", directory / "pause"
        self.log.touch()
        cluster.cleanup.callback(self.pause.unlink, missing_ok=True)
        self.agent = cluster.agent(OURS, name, profile="local", config={
            "services": {each: {"strict": True, "check": "true"} for each in services},
            "event_handlers": [f"query:deploy-{each}=echo {each}=$(cat) >>{self.log}; "
                               f"while [ -e {self.pause} ]; do sleep 0.1; done" for each in services],
            "snapshot_path": str(directory / "snapshot"), **settings})

    def deploy(self, *words):
        return self.agent.background("deploy", *QUICK, *words, **PIPED)

    def installed(self):
        return self.log.read_text().split()

    def occupy(self, *words):
        before = self.installed()
        self.pause.touch()
        command = self.deploy(*words)
        wait_until(lambda: self.installed() != before, "the script has started")
        return command


@pytest.fixture
def server(cluster):
    server = Server(cluster, "srv-1", ["shop", "shop-staging"])
    finish(server.deploy("shop", "v1"))
    server.occupy("shop-staging", "v2")
    return server


def assert_unchanged(server):
    server.pause.unlink()
    finish(server.deploy("shop-staging", "v3"))
    assert server.installed() == ["shop=v1", "shop-staging=v2", "shop-staging=v3"]
    assert server.agent.members()["srv-1"]["tags"]["serf:version:shop"] == "v1"


def test_a_queued_deploy_says_why_and_then_runs(server):
    deploy = server.deploy("shop", "v2")
    assert "handler_concurrency" in wait_line(deploy, QUEUED)
    server.pause.unlink()
    finish(deploy)
    assert server.installed() == ["shop=v1", "shop-staging=v2", "shop=v2"]


def test_a_turn_that_times_out_in_the_queue_changes_nothing(server):
    done = server.agent.run("deploy", *QUICK, "-timeout=4s", "-format=json", "shop", "v2")
    assert done.returncode == 1 and json.loads(done.stdout)["Untouched"] == ["srv-1"]
    assert "nothing was deployed: the turn of srv-1 did not start" in done.stderr and "roll back" not in done.stderr
    assert_unchanged(server)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_a_queued_turn_ends_with_its_deploy(server, number):
    deploy = server.deploy("shop", "v2")
    wait_line(deploy, QUEUED)
    deploy.send_signal(number)
    assert ("Untouched: srv-1" in deploy.communicate(timeout=TIMEOUT_S)[0]) == (number == signal.SIGINT)
    server.agent.cli("query", "-timeout=100ms", "after-the-last-poll")
    assert_unchanged(server)


def test_a_deploy_that_stalls_holds_up_no_handler_and_gets_its_turn_once(server):
    deploy = server.deploy("shop", "v2")
    wait_line(deploy, QUEUED)
    deploy.send_signal(signal.SIGSTOP)
    server.agent.cli("query", "-timeout=100ms", "after-the-last-poll")
    assert_unchanged(server)
    deploy.send_signal(signal.SIGCONT)
    finish(deploy)
    assert server.installed()[3:] == ["shop=v2"]


def test_a_later_deploy_replaces_a_queued_turn(server):
    wait_line(server.deploy("shop", "v2"), QUEUED)
    later = server.deploy("shop", "v3")
    wait_line(later, QUEUED)
    server.pause.unlink()
    finish(later)
    assert server.installed()[2:] == ["shop=v3"]


def test_handler_concurrency_ends_the_wait(server):
    wait_line(server.deploy("shop", "v2"), QUEUED)
    server.agent.reload(handler_concurrency=2)
    wait_until(lambda: "shop=v2" in server.installed(), "both scripts run")


def test_a_deploy_goes_ahead_of_queued_catch_ups_which_all_get_through(cluster):
    services = ["blog", "docs", "wiki", "shop"]
    old = Server(cluster, "srv-1", services)
    for command in [old.deploy(each, "v1") for each in services]:
        finish(command)
    new = Server(cluster, "srv-2", services, retry_join=[old.agent.address])
    catch_up = ("-catch-up", "-no-skip", "-node=srv-2")
    commands = [new.occupy(*catch_up, "blog"), *(new.deploy(*catch_up, each) for each in services[1:])]
    for command in commands[1:]:
        wait_line(command, QUEUED)
    deploy = old.deploy("shop", "v2")
    wait_line(deploy, QUEUED)
    new.pause.unlink()
    for command in deploy, *commands:
        finish(command)
    assert new.installed()[:2] == ["blog=v1", "shop=v2"] and sorted(new.installed()[2:]) == ["docs=v1", "wiki=v1"]


def test_a_queued_catch_up_starts_over_if_its_instance_has_to_serve(cluster):
    old = Server(cluster, "srv-1", ["shop"])
    finish(old.deploy("shop", "v1"))
    new = Server(cluster, "srv-2", ["blog", "shop"], retry_join=[old.agent.address])
    wait_until(lambda: ":outdated" in new.agent.cli("members"), "the new instance is outdated")
    new.occupy("blog", "v1")
    catch_up = new.deploy("-catch-up", "-no-skip", "-node=srv-2", "shop")
    wait_line(catch_up, QUEUED)
    old.agent.cli("maint", "-enable")
    wait_line(catch_up, "Starting over, because srv-2 is back in discovery")
    new.pause.unlink()
    finish(catch_up)
    assert new.installed() == ["blog=v1", "shop=v1"]


def test_the_wait_for_the_catch_up_of_another_service_does_not_count_toward_the_timeout(cluster):
    old = Server(cluster, "srv-1", ["blog"])
    finish(old.deploy("blog", "v1"))
    new = Server(cluster, "srv-2", ["blog", "shop"], retry_join=[old.agent.address])
    catch_up = new.occupy("-catch-up", "-no-skip", "-node=srv-2", "blog")
    deploy = new.deploy("-timeout=5s", "shop", "v2")
    wait_line(deploy, QUEUED)
    with pytest.raises(subprocess.TimeoutExpired):
        deploy.wait(timeout=6)
    new.pause.unlink()
    finish(deploy)
    finish(catch_up)
    assert new.installed() == ["blog=v1", "shop=v2"]
