"""`serf deploy -catch-up -no-skip -node=SELF`, which every machine of an autoscaled group runs at boot (catch_up.h)."""

import json
import signal
import string

import pytest

from agents import SERF, TIMEOUT_S, wait_until
from namespace import require_nft
from release_fleet import PIPED, Fleet, Machine, background, finish, partition, wait_line
from web_machines import firewall


@pytest.fixture
def fleet(cluster):
    return Fleet(cluster)


def catch_up(machine, *words):
    return machine.agent.background("deploy", "-catch-up", "-no-skip", f"-node={machine.name}", "-settle=0", *words, "web",
                                    **PIPED)


def refusal(machine, *words):
    command = catch_up(machine, "-timeout=1s", *words)
    output = command.communicate(timeout=TIMEOUT_S)[0]
    assert command.returncode == 1, output
    return output


# --- what status 0 means ---


def test_the_first_machine_and_a_current_one_have_nothing_to_do(fleet):
    a = Machine(fleet, "a").boot()
    assert "No complete deploy" in finish(catch_up(a))
    fleet.wait(healthy="a")
    fleet.deploy("v1")
    a.agent.cli("maint", "-enable")
    assert "Nothing to catch up" in finish(catch_up(a)) and a.releases() == ["v0", "v1"]


def test_an_instance_that_cannot_catch_up_is_no_success(fleet):
    require_nft()
    a, = fleet.start("a")
    b, c = Machine(fleet, "b"), Machine(fleet, "c", snapshot_path="")
    with partition([fleet.lb, a], [b]):
        assert "has not joined" in refusal(b.boot())
    b.agent.cli("maint", "-enable")
    fleet.wait(healthy="ac", outdated="b", on=c.boot().agent)
    assert "b is in maintenance" in refusal(b)
    assert "snapshot_path" in refusal(c)
    b.shut_down()
    assert "has left" in fleet.deploy("-catch-up", "-no-skip", "-node=b", status=1).stdout
    assert b.releases() == c.releases() == ["v0"]


@pytest.mark.usefixtures("hashicorp_serf")
def test_an_agent_that_only_acks_is_no_success(cluster, fleet):
    fleet.start("a")
    cluster.agent(SERF, "b", join=[fleet.lb], config={"tags": {"svc:web": "8000:passing"}})
    fleet.wait(healthy="ab")
    assert "Skipped b, whose agent must be cserf" in fleet.deploy("-catch-up").stdout
    assert "would be skipped" in fleet.deploy("-catch-up", "-no-skip", status=1).stdout
    fleet.deploy("-catch-up", "-no-skip", "-node=a")


@pytest.mark.usefixtures("hashicorp_serf")
def test_a_members_name_cannot_forge_a_line_of_an_error(cluster, fleet):
    name, escaped = "b\nDone: b", r"b\nDone: b"
    fleet.start("a")
    b = cluster.agent(SERF, name, join=[fleet.lb], config={"tags": {"svc:web": "8000:passing"}})
    fleet.wait(healthy=f"a{name}")

    def check(*words):
        done = fleet.deploy(*words, status=1)
        assert name not in done.stdout + done.stderr and escaped in done.stdout.partition("Error: ")[2]
    check("-catch-up", "-no-skip")
    check("v2", f"-node={name}", "-tag=role=none")
    check("v2", f"-node={name}", "-timeout=1s")
    b.leave()
    cluster.wait_status(name, "left", agents=[fleet.lb])
    check("-catch-up", "-no-skip", f"-node={name}")


def test_an_unanswered_poll_after_the_turn_is_no_success(fleet):
    require_nft()
    fleet.start("a")
    b, c = Machine(fleet, "b").boot(), Machine(fleet, "c").boot()
    fleet.wait(healthy="a", outdated="bc", on=b.agent)
    b.set("pause")
    command = catch_up(b)
    b.wait_paused()
    with firewall("silence", f"ip saddr {c.host} ip daddr {b.host} meta l4proto udp drop"):
        b.clear("pause")
        wait_line(command, "Waiting for a report from the agent on c")
    finish(command)
    assert b.releases() == ["v0", "v1"]


def test_a_new_instance_catches_up_from_an_overloaded_peer(fleet):
    a, = fleet.start("a")
    a.installed.write_text("status-503")
    b = Machine(fleet, "b").boot()
    fleet.wait(healthy="b", on=b.agent)
    assert "last healthy instance" in refusal(b, "-min-healthy=1")
    finish(catch_up(b))
    assert b.releases() == ["v0", "v1"]


def test_the_mark_of_a_failed_member_is_not_installed(cluster, fleet):
    a, = fleet.start("a")
    b = Machine(fleet, "b").boot()
    fleet.wait(healthy="a", outdated="b")
    a.crash()
    cluster.wait_status("a", "failed", agents=[b.agent])
    assert "Nothing to catch up" in fleet.deploy("-catch-up").stdout
    assert "gave up waiting for a healthy instance" in refusal(b) and b.releases() == ["v0"]


def test_an_earlier_live_mark_does_not_vouch_for_that_of_a_failed_member(fleet):
    a, b = fleet.start("ab")
    fleet.miss(a)
    c = Machine(fleet, "c").boot()
    fleet.wait(healthy="b", outdated="ac")
    a.installed.write_text("status-503")
    b.crash()
    fleet.wait(healthy="c")
    assert "Skipped c" in fleet.deploy("-catch-up", "-node=c").stdout and c.releases() == ["v0"]


def test_a_returning_instance_waits_for_a_healthy_peer(fleet):
    a, b = fleet.start("ab")
    fleet.miss(b)
    a.installed.write_text("status-503")
    fleet.wait(healthy="b")
    assert "gave up waiting for a healthy instance" in refusal(b)
    command = catch_up(b)
    wait_line(command, "Waiting for a healthy instance")
    a.installed.write_text("v2")
    finish(command)
    assert b.releases() == ["v0", "v1", "v2"]


def test_a_later_deploy_that_comes_into_view_during_the_turn_is_installed_too(fleet):
    a, b = fleet.start("ab")
    a.shut_down()
    fleet.deploy("v2")
    b.shut_down()
    fleet.lb.cli("force-leave", "-prune", "b")
    c = Machine(fleet, "c").boot()
    a.boot()
    fleet.wait(healthy="a", outdated="c", on=c.agent)
    c.set("pause")
    command = catch_up(c)
    c.wait_paused()
    b.installed.write_text("status-503")
    b.boot()
    fleet.cluster.wait_status("b", "alive", agents=[c.agent])
    c.clear("pause")
    wait_line(command, "Done: c")
    b.installed.write_text("v2")
    finish(command)
    assert c.releases() == ["v0", "v1", "v2"]


@pytest.mark.parametrize("drained", [False, True])
def test_the_result_includes_the_instances_of_an_earlier_pass(fleet, drained):
    a, b, d = fleet.start("abd")
    d.shut_down()
    fleet.miss(b)
    d.boot()
    c = Machine(fleet, "c").boot()
    fleet.wait(healthy="a", outdated="bcd")
    a.installed.write_text("status-503")
    fleet.wait(healthy="bd", outdated="c")
    if drained:
        b.agent.cli("maint", "-enable")
    done = fleet.deploy("-catch-up", "-no-skip", "-format=json", status=int(drained))
    assert done.stderr.count("The last complete version") == 2 and c.releases() == ["v0", "v2"]
    assert json.loads(done.stdout)["Done"] == (["c"] if drained else ["b", "c", "d"])
    assert ("Error: the deploy stopped: b is in maintenance" in done.stderr) == drained


# --- after a failed script ---


def reboot_after_a_failed_script(fleet, machine):
    """Its version is then unknown, and its application is not up yet."""
    machine.set("fail")
    fleet.deploy(f"-node={machine.name}", "v2", status=1)
    machine.clear("fail")
    machine.shut_down()
    machine.installed.write_text("status-503\n")
    machine.boot()


@pytest.mark.parametrize("names, words", [("a", []), ("ab", ["-min-healthy=2"])], ids=["alone", "quorum"])
def test_an_instance_that_min_healthy_protects_keeps_its_release_while_it_starts(fleet, names, words):
    a, *_ = fleet.start(names)
    reboot_after_a_failed_script(fleet, a)
    command = catch_up(a, *words)
    wait_line(command, "Waiting for the application to start on a")
    a.installed.write_text("v2\n")
    assert "-min-healthy" in wait_line(command, "Error: nothing was deployed")
    assert command.wait(TIMEOUT_S) == 1 and a.releases() == ["v2"]


def test_an_instance_that_does_not_start_is_repaired_and_a_retry_does_not_wait_again(fleet):
    a, = fleet.start("a")
    reboot_after_a_failed_script(fleet, a)
    fleet.cluster.wait_status("lb", "alive", agents=[a.agent])
    a.set("fail")
    output = refusal(a, "-timeout=3s")
    assert "Deploying to a" in output.partition("Waiting for the application to start")[2]
    a.clear("fail")
    assert "application to start" not in finish(catch_up(a)) and a.releases()[-1] == "v1"


@pytest.mark.parametrize("names, words", [("a", ["-min-healthy=0"]), ("ab", [])], ids=["downtime accepted", "healthy peer"])
def test_an_instance_that_can_be_spared_is_repaired_at_once(fleet, names, words):
    a, *_ = fleet.start(names)
    reboot_after_a_failed_script(fleet, a)
    assert "application to start" not in finish(catch_up(a, *words)) and a.releases()[-1] == "v1"


def test_an_instance_that_is_starting_does_not_hold_up_a_new_one(fleet):
    a, = fleet.start("a")
    reboot_after_a_failed_script(fleet, a)
    b = Machine(fleet, "b")
    b.installed.write_text("status-503\n")
    b.boot()
    fleet.cluster.wait_all_alive()
    fleet.deploy("-catch-up", "-no-skip", "-min-healthy=1")
    assert a.releases()[-1] == b.releases()[-1] == "v1"


# --- several at once ---


@pytest.mark.parametrize("count", [3, pytest.param(20, marks=pytest.mark.slow)])
def test_instances_that_are_out_of_discovery_catch_up_side_by_side(fleet, count):
    fleet.start("a")
    machines, commands = [Machine(fleet, name) for name in string.ascii_lowercase[1:count + 1]], []
    for machine in machines:
        machine.set("pause")
        commands.append(catch_up(machine.boot()))
        machines[0].wait_paused()
    for machine in machines:
        machine.wait_paused()
    for machine in machines:
        machine.clear("pause")
    for command in commands:
        finish(command)
    assert [each.releases() for each in machines] == [["v0", "v1"]] * count


def test_serving_instances_catch_up_one_at_a_time(fleet, tmp_path):
    fleet.start("a", strict=False)
    exclusive = f"query:deploy-web=mkdir {tmp_path}/turn && sleep 1 && rmdir {tmp_path}/turn"
    machines = [Machine(fleet, name, strict=False, event_handlers=[exclusive]).boot() for name in "bcd"]
    for machine in machines:
        fleet.wait(healthy="abcd", outdated="bcd", on=machine.agent)
    for command in [catch_up(each) for each in machines]:
        finish(command)
    fleet.wait(healthy="abcd")


# --- during a deploy ---


def test_a_catch_up_does_not_wait_for_a_canary(fleet):
    fleet.start("ab")
    canary = background(fleet.lb, "-node=a", "-settle=10m", "canary")
    wait_line(canary, "a is healthy")
    c = Machine(fleet, "c").boot()
    finish(catch_up(c))
    assert c.releases() == ["v0", "v1"] and canary.poll() is None


def test_a_deploy_that_stalls_takes_its_instance_back(fleet):
    a, _ = fleet.start("ab")
    a.set("pause")
    deploy = background(fleet.lb, "v2")
    a.wait_paused()
    c = Machine(fleet, "c").boot()
    c.set("pause")
    command = catch_up(c)
    wait_line(command, "Waiting for another rollout")
    wait_line(deploy, "Waiting for the handler")
    deploy.send_signal(signal.SIGSTOP)
    c.wait_paused()
    deploy.send_signal(signal.SIGCONT)
    wait_line(command, "Giving way")
    a.clear("pause")
    c.clear("pause")
    assert "Done: a, b, c" in finish(deploy) and "Nothing to catch up" in finish(command)
    assert c.releases() == ["v0", "v1", "v2"]


def test_an_instance_is_not_current_while_a_deploy_has_yet_to_notice_it(fleet):
    a, b = fleet.start("ab")
    b.shut_down()
    a.set("pause")
    deploy = background(fleet.lb, "v2")
    a.wait_paused()
    deploy.send_signal(signal.SIGSTOP)
    fleet.wait(healthy="b", on=b.boot().agent)
    command = catch_up(b)
    wait_line(command, "Waiting for another rollout")
    a.clear("pause")
    deploy.send_signal(signal.SIGCONT)
    finish(deploy)
    finish(command)
    assert b.releases() == ["v0", "v1", "v2"]


def test_a_catch_up_that_is_killed_blocks_nothing(fleet):
    fleet.start("a")
    b = Machine(fleet, "b").boot()
    b.set("pause")
    command = catch_up(b)
    b.wait_paused()
    command.kill()
    wait_until(lambda: "serf:deploy" not in b.agent.cli("members"), "its tag is gone")
    deploy = background(fleet.lb, "-no-skip", "v2")
    wait_line(deploy, "Waiting for the turn of an earlier rollout")
    b.clear("pause")
    finish(deploy)
    assert "Nothing to catch up" in finish(catch_up(b)) and b.releases() == ["v0", "v1", "v2"]
