"""Deploys to a fleet whose machines come and go (docs/deploys.md)."""

import json

import pytest

from agents import OURS, wait_until
from release_fleet import Fleet, Machine, background, finish, wait_line


@pytest.fixture
def fleet(cluster):
    return Fleet(cluster)


def test_machines_that_drain_and_leave_after_or_in_their_turns_stop_no_deploy(fleet):
    a, b, c, _ = fleet.start("abcd")
    c.set("pause")
    c.set("fail")
    deploy = background(fleet.lb, "v2")
    c.wait_paused()
    for machine in c, a, b:
        machine.agent.cli("maint", "-enable", "-reason=terminating")
    a.shut_down()
    b.shut_down()
    c.clear("pause")
    wait_line(deploy, "Waiting for c, which is in maintenance")
    c.shut_down()
    assert "Done: a, b, d\nSkipped: c\n" in finish(deploy)
    c.boot()
    fleet.wait(healthy="d", outdated="c")


def query_time(machine):
    return int(json.loads(machine.agent.cli("info", "-format=json"))["serf"]["query_time"])


def test_a_reboot_that_only_a_later_turn_needs_is_not_taken_for_a_scale_in(fleet):
    _, b, c = fleet.start("abc")
    drain = "maint -enable -reason=terminating"
    b.agent.reload(event_handlers=[f"query:deploy-web={OURS.path} {drain} -rpc-addr={b.agent.rpc_address}"])
    deploy = background(fleet.lb, "v2")
    wait_line(deploy, "Waiting for b, which is in maintenance")
    b.agent.cli(*drain.split())  # as the shutdown does
    polls = query_time(b)
    wait_until(lambda: query_time(b) > polls + 10, "the deploy has polled b again")
    b.shut_down()
    wait_line(deploy, "Waiting for b, which has left")
    assert c.releases() == ["v0", "v1"]
    b.boot()
    assert "Done: a, b, c\n" in finish(deploy)


def test_an_outdated_newcomer_goes_next(fleet):
    a, b = fleet.start("ab")
    a.set("pause")
    b.set("pause")
    deploy = background(fleet.lb, "v2")
    a.wait_paused()
    newcomers = [Machine(fleet, name).boot() for name in "cd"]
    fleet.wait(healthy="b", outdated="cd")
    a.clear("pause")
    b.wait_paused()
    releases = [each.releases() for each in newcomers]
    b.clear("pause")
    finish(deploy)
    assert releases == [["v0", "v2"]] * 2


def outdated_machine_with_role(fleet, command):
    fleet.start("a")
    machine = Machine(fleet, "b")
    web = machine.settings["services"]["web"]
    role = {"command": f"cd {machine.directory}; {command}", "discovery_only": True, "interval": "300ms"}
    web["checks"] = {"running": web.pop("check"), "role": role}
    return machine


@pytest.mark.parametrize("argument", ["v2", "-catch-up"])
def test_an_outdated_replica_may_return_to_standby(fleet, argument):
    b = outdated_machine_with_role(fleet, "false").boot()
    fleet.wait(healthy="a", outdated="b")
    b.agent.wait_log('"role" of service web')
    assert "b is on standby" in fleet.deploy(argument).stdout


def test_an_outdated_primary_must_not_end_on_standby(fleet):
    b = outdated_machine_with_role(fleet, "! grep v2 installed")
    b.settings["event_handlers"] = [each.replace(" -run=", " -wait=0 -run=") for each in b.settings["event_handlers"]]
    b.boot().agent.wait_log('"role" of service web is passing')
    fleet.wait(healthy="a", outdated="b")
    wait_line(background(fleet.lb, "v2"), "Waiting for b, which is on standby")


@pytest.mark.parametrize("selection", ["-node=b", "-tag=env=production"])
def test_a_restricted_deploy_warns_when_it_replaces_the_last_mark(fleet, selection):
    a, b = fleet.start("ab", tags={"env": "production"})
    a.agent.reload(tags={"env": "canary"})
    warning = "no healthy instance of web is marked with the last complete version (v1)"
    assert warning not in fleet.deploy("v1").stderr
    wait_until(lambda: fleet.lb.cli("members").count(":complete") == 2, "the marks have arrived")
    assert warning not in fleet.deploy("canary", "-node=a").stderr
    b.set("fail")
    assert warning not in fleet.deploy("v2", selection, status=1).stderr
    b.clear("fail")
    assert warning in fleet.deploy("v2", selection).stderr
