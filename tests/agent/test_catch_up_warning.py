"""The deploy and the status warn when a catch-up would install a version that no healthy instance runs (docs/deploys.md)."""

import json
import re
import shlex

import pytest

from agents import TIMEOUT_S, wait_until
from large_tags import fill_tags
from release_fleet import Fleet, Machine, background, wait_line

ANY_WARNING = "a catch-up would install"
COMMIT = "9fceb02d0ae598e95dc970b74767f19372d61af8" + "0" * 24


@pytest.fixture
def fleet(cluster):
    return Fleet(cluster)


def warning(installed, running, options=""):
    return (f"{ANY_WARNING} {installed}, which no healthy instance is known to run; "
            f"if new machines should get {running}, run: serf deploy {options}web {running}")


def wait_status(agent, text):
    wait_until(lambda: (text in (shown := agent.cli("status")), shown), f"the status says: {text}")


def interrupt(deploy):
    deploy.terminate()
    output = deploy.communicate(timeout=TIMEOUT_S)[0]
    assert deploy.returncode != 0, output
    return output


def interrupt_verification(fleet, version):
    deploy = background(fleet.lb, "-settle=10m", version)
    wait_line(deploy, "a is healthy")
    assert ANY_WARNING not in fleet.lb.cli("status")
    return interrupt(deploy)


def test_an_interrupted_rollback_names_the_withdrawn_version_and_a_command_that_replaces_it(fleet):
    fleet.start("a")
    assert ANY_WARNING not in fleet.deploy(COMMIT).stderr
    expected = warning(COMMIT, "v1", "-min-healthy=0 ")
    assert expected in interrupt_verification(fleet, "v1")
    wait_status(fleet.lb, expected)
    assert expected in fleet.lb.cli("status", "-all")
    status = json.loads(fleet.lb.cli("status", "-format=json"))
    assert status["catch_up_warnings"] == [{"service": "web", "detail": expected}]
    assert status["services"][0]["catch_up_warning"] == expected
    fleet.lb.cli("status", "-check")

    fleet.lb.cli(*shlex.split(expected.partition("run: serf")[2]))
    wait_until(lambda: ANY_WARNING not in fleet.lb.cli("status"), "the warning is gone")
    b = Machine(fleet, "b").boot()
    fleet.deploy("-catch-up", on=b.agent)
    assert b.releases() == ["v0", "v1"]


def test_a_deploy_that_stops_warns_only_once_it_has_reached_the_last_instance(fleet):
    a, b = fleet.start("ab")
    assert ANY_WARNING not in interrupt_verification(fleet, "v2")
    b.set("fail")
    assert warning("v1", "v2") in fleet.deploy("v2", status=1).stderr
    wait_status(a.agent, warning("v1", "v2"))
    b.clear("fail")
    b.set("pause")
    deploy = background(fleet.lb, "v3")
    b.wait_paused()
    assert warning("v1", "v3") in interrupt(deploy)
    b.clear("pause")


def test_repeating_the_complete_version_is_no_reason_to_warn_but_losing_it_is(fleet):
    a, = fleet.start("a")
    assert ANY_WARNING not in interrupt_verification(fleet, "v1")
    wait_until(lambda: "deploying" not in fleet.lb.cli("status"), "the deploy is over")
    assert ANY_WARNING not in fleet.lb.cli("status")
    a.set("fail")
    assert f"{ANY_WARNING} v1," in fleet.deploy("v2", status=1).stderr
    wait_status(fleet.lb, f"{ANY_WARNING} v1,")


def test_going_around_a_broken_machine_warns_and_the_recommended_maintenance_does_not(fleet):
    _, b = fleet.start("ab")
    b.installed.write_text("status-503")
    b.set("fail")
    fleet.wait(healthy="a")
    hint = fleet.deploy("v2", status=1).stdout
    recommended, around = re.search(r'run "serf (.*)" there.* go around it with (.*)', hint).groups()
    assert "machines cannot catch up" in fleet.deploy("v2", *shlex.split(around)).stderr
    wait_status(fleet.lb, warning("v1", "v2"))

    b.agent.cli(*shlex.split(recommended))
    wait_status(fleet.lb, "1 in maintenance")
    assert "warning" not in fleet.deploy("v2").stderr
    assert "The last complete version of web is v2" in fleet.deploy("-catch-up").stdout


def test_a_success_that_is_not_complete_warns_about_the_mark_of_a_skipped_instance(fleet):
    _, b, *lost = fleet.start("abcd")
    b.agent.cli("maint", "-enable")
    for machine in lost:
        machine.crash()
    assert warning("v1", "v2", "-min-healthy=0 ") in fleet.deploy("v2").stderr


def test_the_version_of_a_mark_never_displaces_the_mark_itself(fleet):
    a, = fleet.start("a", tags={"filler": "x" * 350})
    fill_tags(a.agent)
    fleet.deploy(COMMIT)
    assert f"{ANY_WARNING} {COMMIT}," in interrupt_verification(fleet, "v1")
    wait_status(fleet.lb, f"{ANY_WARNING} the version of an earlier deploy")
    assert "Full tags" not in fleet.lb.cli("status", "-all")
