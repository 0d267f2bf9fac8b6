"""What a catch-up installs after deploys with -node or -tag (docs/deploys.md)."""

import pytest

from agents import OURS, wait_until
from previous import previous_release
from release_fleet import QUICK, Fleet, Machine, background, finish

ADVICE = "to give every instance the same one, run: serf deploy web v2"
COMPLETE = "it is now the last complete version"


@pytest.fixture
def fleet(cluster):
    return Fleet(cluster)


def start(fleet, **regions):
    """Starts a machine in each of these regions, and gives them all v1."""
    machines = [Machine(fleet, name, tags={"role": "web", "region": region}).boot() for name, region in regions.items()]
    fleet.wait(healthy="".join(regions))
    fleet.deploy("v1")
    return machines


@pytest.mark.parametrize("selection", [["-tag=role=web"], ["-tag=region=eu|us"], ["-node=a", "-node=b"]], ids=" ".join)
def test_a_filter_that_selects_every_instance_is_no_restriction(fleet, selection):
    _, b = start(fleet, a="eu", b="us")
    b.shut_down()
    assert "warning" not in fleet.deploy("v2", *selection).stderr
    b.boot()
    c = Machine(fleet, "c").boot()
    fleet.wait(healthy="a", outdated="bc")
    fleet.deploy("-catch-up")
    assert b.releases()[-1] == c.releases()[-1] == "v2"


def test_a_filter_is_a_restriction_once_an_instance_joins_that_it_leaves_out(fleet):
    a, = start(fleet, a="eu")
    a.set("pause")
    deploy = background(fleet.lb, "v2", "-tag=region=eu", "-settle=1s")
    a.wait_paused()
    Machine(fleet, "b", tags={"region": "us"}).boot()
    wait_until(lambda: "b" in fleet.lb.members(), "b has joined")
    a.clear("pause")
    finish(deploy)
    assert "complete" not in a.agent.members()["a"]["tags"]["serf:stamp:web"]


@pytest.mark.parametrize("away", ["eu", "us"])
def test_deploys_region_by_region_add_up_to_a_complete_one(fleet, away):
    a, b, c = start(fleet, a="eu", b="us", c=away)
    c.shut_down()
    assert COMPLETE not in fleet.deploy("v2", "-tag=region=eu").stderr
    last = fleet.deploy("v2", "-tag=region=us").stderr
    a.shut_down()  # Either region is enough to outdate c, also after a restart.
    b.shut_down()
    b.boot()
    c.boot()
    fleet.wait(healthy="b", outdated="c")
    assert COMPLETE in last and "warning" not in last
    a.boot()
    fleet.deploy("-catch-up")
    fleet.wait(healthy="abc")
    assert [each.releases() for each in (a, b, c)] == [["v0", "v1", "v2"]] * 3


def test_deploys_that_end_side_by_side_add_up_too(fleet):
    *running, c = start(fleet, a="eu", b="us", c="us")
    c.shut_down()
    for machine in running:
        machine.set("pause")
    deploys = [background(fleet.lb, "v2", f"-tag=region={region}") for region in ("eu", "us")]
    for machine in running:
        machine.wait_paused()
    for machine in running:
        machine.clear("pause")
    assert COMPLETE in "".join(map(finish, deploys))
    c.boot()
    fleet.wait(healthy="ab", outdated="c")


def test_a_machine_that_has_had_its_part_and_is_away_for_the_last_one_is_current(fleet):
    a, _, _ = start(fleet, a="eu", b="us", c="asia")
    fleet.deploy("v2", "-node=a")
    wait_until(lambda: fleet.lb.members()["a"]["tags"].get("serf:version:web") == "v2", "lb knows the version of a")
    a.shut_down()
    fleet.deploy("v2", "-node=b")
    assert COMPLETE in fleet.deploy("v2", "-node=c").stderr
    a.boot()
    Machine(fleet, "d").boot()
    fleet.wait(healthy="abc", outdated="d")


def test_an_instance_in_maintenance_does_not_keep_the_parts_from_adding_up(fleet):
    _, _, c = start(fleet, a="eu", b="us", c="eu")
    c.agent.cli("maint", "-enable")
    fleet.wait(healthy="ab")
    for region in "eu", "us":
        fleet.deploy("v2", f"-tag=region={region}")
    c.agent.cli("maint", "-disable")
    fleet.wait(healthy="ab", outdated="c")


@pytest.mark.parametrize("version", ["v2", "v1"])
def test_canaries_stay_canaries_while_one_instance_has_not_had_their_deploy(fleet, version):
    _, _, _, d = start(fleet, a="eu", b="eu", c="us", d="us")
    d.shut_down()
    for name in "ab":
        assert COMPLETE not in fleet.deploy(version, f"-node={name}").stderr
    d.boot()
    e = Machine(fleet, "e").boot()
    fleet.wait(healthy="abcd", outdated="e")
    fleet.deploy("-catch-up")
    assert e.releases() == ["v0", "v1"]


def test_a_part_counts_only_once_if_its_version_is_deployed_again(fleet):
    start(fleet, a="eu", b="us")
    for _ in range(2):
        assert COMPLETE not in fleet.deploy("latest", "-node=a").stderr
        assert COMPLETE in fleet.deploy("latest", "-node=b").stderr


def test_a_canary_stays_one_while_its_peers_are_away(fleet):
    _, b, c = start(fleet, a="eu", b="us", c="us")
    b.shut_down()
    c.agent.cli("maint", "-enable")
    fleet.wait(healthy="a")
    for _ in range(2):
        assert COMPLETE not in fleet.deploy("v2", "-node=a").stderr
    b.boot()
    c.agent.cli("maint", "-disable")
    fleet.wait(healthy="abc")


def test_a_part_that_has_broken_its_instances_completes_nothing(fleet):
    a, _ = start(fleet, a="eu", b="us")
    fleet.deploy("v2", "-node=a")
    a.stop_application()
    fleet.wait(healthy="b")
    assert COMPLETE not in fleet.deploy("v2", "-node=b").stderr


def test_parts_that_failed_machines_outnumber_complete_nothing(fleet):
    machines = start(fleet, a="eu", b="us", c="asia", d="asia", e="asia")
    for machine in machines[2:]:
        machine.agent.kill()
    for machine in machines[2:]:
        fleet.cluster.wait_status(machine.name, "failed", agents=[fleet.lb])
    fleet.deploy("v2", "-node=a")
    assert "not complete" in fleet.deploy("v2", "-node=b").stderr


@pytest.mark.slow
@pytest.mark.parametrize("old", ["a", "b", "abc"])
def test_the_parts_add_up_among_agents_of_the_last_release(fleet, old):
    programs = {name: previous_release() if name in old else OURS for name in "abc"}
    _, b, c = (Machine(fleet, name, strict=True).boot(programs[name]) for name in "abc")
    fleet.wait(healthy="abc")
    fleet.deploy("v1")
    c.shut_down()
    first = fleet.lb.run("deploy", *QUICK, "-node=a", "web", "v2", program=previous_release())
    assert first.returncode == 0, first.stderr
    assert COMPLETE in fleet.deploy("v2", "-node=b").stderr
    b.shut_down()
    b.boot(previous_release())
    c.boot(programs["c"])
    fleet.wait(healthy="ab", outdated="c")
    catch_up = fleet.lb.run("deploy", *QUICK, "-catch-up", "web", program=previous_release())
    assert catch_up.returncode == 0 and c.releases()[-1] == "v2", catch_up.stderr
    fleet.wait(healthy="abc")


@pytest.mark.parametrize("away", ["eu", "us"])
def test_after_regions_have_got_different_versions_a_catch_up_fails_and_says_what_to_run(fleet, away):
    a, b, c = start(fleet, a="eu", b="us", c=away)
    c.shut_down()
    fleet.deploy("v2-eu", "-tag=region=eu")
    assert "cannot catch up" in fleet.deploy("v2", "-tag=region=us").stderr
    assert "Nothing to catch up" in fleet.deploy("-catch-up").stdout

    b.shut_down()
    b.boot()
    c.boot()
    fleet.wait(healthy="abc")
    assert ADVICE in fleet.deploy("-catch-up", status=1).stdout
    d = Machine(fleet, "d").boot()
    fleet.wait(healthy="abc", outdated="d")
    for options in [], ["-no-skip", "-node=d"]:
        assert ADVICE in fleet.deploy("-catch-up", *options, status=1).stdout
    fleet.deploy("-catch-up", "-no-skip", "-node=a")
    assert d.releases() == ["v0"]

    fleet.deploy("v2")
    e = Machine(fleet, "e").boot()
    fleet.deploy("-catch-up", on=e.agent)
    assert [each.releases()[-1] for each in (a, b, c, d, e)] == ["v2"] * 5


def test_a_new_machine_is_told_so_even_if_no_instance_has_the_earlier_release(fleet):
    start(fleet, a="eu", b="us")
    fleet.deploy("v2-eu", "-tag=region=eu")
    fleet.deploy("v2", "-tag=region=us")
    c = Machine(fleet, "c").boot()
    assert ADVICE in fleet.deploy("-catch-up", "-no-skip", "-node=c", on=c.agent, status=1).stdout


def test_while_one_region_still_runs_the_complete_release_new_machines_get_it(fleet):
    start(fleet, a="eu", b="eu", c="us")
    fleet.deploy("v2", "-tag=region=eu")
    d = Machine(fleet, "d").boot()
    fleet.deploy("-catch-up", on=d.agent)
    assert d.releases() == ["v0", "v1"]


def test_a_release_that_a_rollback_has_brought_back_is_installed_again(fleet):
    _, b = start(fleet, a="eu", b="us")
    b.shut_down()
    fleet.deploy("canary", "-node=a")
    fleet.deploy("v1", "-node=a")
    b.boot()
    c = Machine(fleet, "c").boot()
    fleet.wait(healthy="ab", outdated="c")
    fleet.deploy("-catch-up")
    assert c.releases() == ["v0", "v1"]
