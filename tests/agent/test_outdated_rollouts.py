"""An outdated instance is out of discovery, but it still works: it may be a voter, and it can be restarted."""


import pytest

from agents import OURS, TIMEOUT_S, wait_until
from previous import previous_release
from proxy_site import client_of, shipped_site
from release_fleet import PIPED, Fleet, finish
from steady_requests import SteadyRequests

QUORUM = ("-min-healthy=2", "-settle=0")
DEPLOY, RESTART = ("deploy", *QUORUM, "web"), ("query", "-service=web", "-rolling", *QUORUM, "restart")


@pytest.fixture
def fleet(cluster):
    return Fleet(cluster)


def miss_in_maintenance(fleet, *machines):
    for machine in machines:
        machine.agent.cli("maint", "-enable")
    wait_until(lambda: all("serf:maint" in fleet.lb.members()[each.name]["tags"] for each in machines), "they are drained")
    fleet.deploy("v2")
    for machine in machines:
        machine.agent.cli("maint", "-disable")


def assert_quorum_is_guarded(fleet, outdated):
    """One of three servers is down, and one is outdated."""
    before = outdated.releases()
    for command in (*DEPLOY, "v3"), (*DEPLOY, "-catch-up"), RESTART:
        done = fleet.lb.run(*command, program=OURS)
        assert done.returncode == 1 and f"without {outdated.name}, only 1 of" in done.stdout, done
    assert outdated.releases() == before and not outdated.has_restarted()


def test_min_healthy_guards_an_outdated_instance_unless_it_is_broken_too(fleet):
    _, b, c = fleet.start("abc")
    miss_in_maintenance(fleet, c)
    b.crash()
    fleet.wait(healthy="a", outdated="c")
    assert_quorum_is_guarded(fleet, c)
    c.installed.write_text("v1\nstatus-503\n")
    c.agent.wait_log("Check of service web is failing: HTTP 503")
    fleet.lb.cli(*DEPLOY, "-catch-up")


@pytest.mark.parametrize("words", [["v3"], ["-catch-up"], ["-catch-up", "-node=b"]], ids=" ".join)
def test_a_quorum_with_two_outdated_servers_can_be_brought_up_to_date(fleet, words):
    _, b, c = fleet.start("abc")
    miss_in_maintenance(fleet, b, c)
    fleet.wait(healthy="a", outdated="bc")
    fleet.lb.cli(*DEPLOY, *words)
    assert b.releases()[-1] == ("v3" if words == ["v3"] else "v2")


def test_two_catch_ups_do_not_restart_two_voters_at_once(fleet):
    _, b, c = fleet.start("abc")
    miss_in_maintenance(fleet, b, c)
    fleet.wait(healthy="a", outdated="bc")
    for machine in b, c:
        machine.set("pause")
    commands = {each: each.agent.background(*DEPLOY, "-catch-up", f"-node={each.name}", **PIPED) for each in (b, c)}
    first = wait_until(lambda: next((each for each in (b, c) if (each.directory / "paused").exists()), None), "a script runs")
    second = c if first is b else b
    assert any(line.startswith("Waiting for another rollout") for line in commands[second].stdout)
    assert not (second.directory / "paused").exists()
    for machine in b, c:
        machine.clear("pause")
    for command in commands.values():
        finish(command)


def test_a_rolling_restart_asks_an_outdated_instance_only_to_pass_its_own_checks(fleet):
    machines = fleet.start("abc")
    miss_in_maintenance(fleet, machines[2])
    fleet.wait(healthy="ab", outdated="c")
    assert fleet.lb.run("query", "-service=web", "-rolling", "restart", timeout=2 * TIMEOUT_S).stderr.endswith("Done: a, b, c\n")
    assert all(each.has_restarted() for each in machines)
    fleet.wait(healthy="ab", outdated="c")
    assert 'with 1 outdated (run "serf deploy -catch-up web"), without a' in fleet.lb.run(*RESTART).stdout


def test_a_rolling_restart_stops_if_it_breaks_an_outdated_instance(fleet):
    a, b = fleet.start("ab")
    miss_in_maintenance(fleet, b)
    b.agent.reload(event_handlers=[f"query:restart=echo status-503 >>{b.installed}"])
    fleet.wait(healthy="a", outdated="b")
    done = fleet.lb.run("query", "-service=web", "-rolling", "-timeout=3s", "restart")
    assert done.returncode == 1 and "HTTP 503" in done.stdout and not a.has_restarted()


# --- upgrades ---


def replace_agent(machine, program):
    """As when the package is upgraded, the application keeps running."""
    machine.shut_down()
    machine.boot(program)


def test_an_outdated_instance_stays_out_through_an_upgrade_without_a_failed_request(cluster):
    previous = previous_release()
    with shipped_site(cluster, "http") as site:
        fleet = Fleet(cluster, site.agent)
        a, b, c = fleet.start("abc", previous)
        miss_in_maintenance(fleet, c)
        fleet.wait(healthy="ab", outdated="c")
        site.start_proxies()
        site.wait_servers([a, b], backups=[c])
        for name, proxy in site.proxies.items():
            site.loads[name] = SteadyRequests(lambda _, client=client_of(proxy): client(0), 50)
            site.stack.enter_context(site.loads[name])

        def answers():
            site.wait_sent(30)
            with site.between_requests():
                return {each.body or each.error for load in site.loads.values() for each in load.results}

        for machine in a, c, b:
            replace_agent(machine, OURS)
            fleet.wait(healthy="ab", outdated="c")
        fleet.deploy("-catch-up")
        for machine in a, b, c:
            replace_agent(machine, previous)
            fleet.wait(healthy="abc")
        assert answers() == {"v2"}
