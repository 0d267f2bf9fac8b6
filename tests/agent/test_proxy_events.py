"""No new request through the proxy of `serf setup proxy` fails in any event that docs/haproxy.md lists.

Each event runs under steady GETs and POSTs, on new and kept connections, to each version of HAProxy at once.
A crash happens between requests, because those in flight are not covered."""

import subprocess
from pathlib import Path

import pytest

import proxies
from agents import OURS, TIMEOUT_S
from proxy_site import shipped_site
from steady_requests import request
from web_machines import WebMachine, firewall

pytestmark = pytest.mark.unsanitized


@pytest.fixture(name="site", params=["http", pytest.param("https", marks=pytest.mark.slow)])
def _site(request, cluster):
    with shipped_site(cluster, request.param) as site:
        yield site


def settle(site, machines, backups=()):
    site.wait_servers(machines, backups)
    site.wait_sent(4)


def use_every_instance(site):
    """The steady requests alone might not meet a dead instance before it leaves discovery."""
    assert site.each(lambda connection: {request(connection, "POST")[0] for _ in range(4)}) == site.everywhere({200})


def a_service_crashes(site):
    survivor, crashing = site.machines
    with site.between_requests():
        crashing.crash()
    use_every_instance(site)
    settle(site, [survivor], [crashing])


def a_machine_dies(site):
    survivor, dying = site.machines
    with site.between_requests():
        site.stack.enter_context(dying.dead())
    use_every_instance(site)
    settle(site, [survivor])


def a_machine_joins(site):
    site.add(WebMachine(site.cluster.directory))
    settle(site, site.machines)


def a_machine_reboots(site):
    survivor, rebooting = site.machines
    site.agents[1].cli("maint", "-enable", "-reason=terminating")
    settle(site, [survivor])
    with site.between_requests():  # instead of the drain's five seconds
        rebooting.crash()
    site.agents[1].interrupt()
    with rebooting.dead():
        settle(site, [survivor])
    site.start_again(site.agents[1])
    rebooting.start()
    settle(site, site.machines)


def a_good_release_is_deployed(site):
    """Each drain lasts until the proxies have followed it. test_proxy_recipe_rollouts.py uses the default time."""
    for agent, machine in zip(site.agents, site.machines):
        restart = f"until [ -e {machine.log}.drained ]; do sleep 0.1; done; {machine.restart_command}"
        agent.reload(event_handlers=[f"query:deploy-web={OURS.path} maint -rpc-addr={agent.rpc_address} -service=web -delay=0s "
                                     f"-run='{restart}'"])
    deploy = site.agent.background("deploy", "web", "v2")
    for machine in site.machines:
        settle(site, [other for other in site.machines if other is not machine])
        with site.between_requests():
            Path(f"{machine.log}.drained").touch()
    assert deploy.wait(TIMEOUT_S) == 0
    settle(site, site.machines)


def haproxy_is_reloaded(site):
    for _ in range(3):
        site.reload()
        site.wait_sent(4)


def cserf_is_upgraded_on_the_proxy(site):
    """The agent and the renderer both restart, and neither remembers the instances."""
    site.agent.interrupt()
    # The others would join their seed node again within a second, perhaps before a renderer has connected.
    with firewall("alone", f"ip daddr {site.agent.host} th dport 7946 drop"):
        site.agent = site.start_again(site.agent)
        for proxy in site.proxies.values():
            proxy.restart_renderer()
        site.wait_log("knows no instance")
        settle(site, site.machines)
        assert list(site.agent.members()) == [site.agent.name]
    site.agent.join(site.agents[0])
    site.wait_listed(site.machines)
    settle(site, site.machines)


def all_agents_stop_and_the_proxys_returns_first(site):
    for agent in site.agents:
        agent.interrupt()
    settle(site, [], site.machines)
    site.agent.interrupt()
    site.agent = site.start_again(site.agent)
    site.wait_log("knows no instance")
    settle(site, [], site.machines)
    for agent in site.agents:
        site.start_again(agent)
    settle(site, site.machines)


def all_agents_stop_and_the_proxys_returns_last(site):
    for agent in (site.agent, *site.agents):
        agent.interrupt()
        agent.extra = []  # without -join
    settle(site, site.machines)
    peers = [site.start_again(agent) for agent in site.agents]
    site.agent = site.start_again(site.agent)
    site.agent.join(peers[0])
    settle(site, site.machines[:1])
    site.agent.join(peers[1])
    settle(site, site.machines)


def the_agents_of_all_instances_are_killed(site):
    for agent in site.agents:
        agent.kill()
    for agent in site.agents:
        site.cluster.wait_status(agent.name, "failed")
    site.wait_log("the agent is isolated")
    site.wait_sent(8)


def every_check_fails(site):
    for agent in site.agents:
        agent.reload(services={"web": {**agent.config["services"]["web"], "check": {"command": "false", "interval": "1s"}}})
    settle(site, [], site.machines)


def two_percent_of_the_packets_are_lost(site):
    hosts = ", ".join(machine.host for machine in site.machines)
    lose = "numgen random mod 100 < 2 drop"
    with firewall("loss", f"ip daddr {{ {hosts} }} {lose}; ip saddr {{ {hosts} }} {lose}"):
        site.wait_sent(40)


EVENTS = [a_service_crashes, a_machine_dies, a_machine_joins, a_machine_reboots, a_good_release_is_deployed,
          haproxy_is_reloaded, cserf_is_upgraded_on_the_proxy, all_agents_stop_and_the_proxys_returns_first,
          pytest.param(all_agents_stop_and_the_proxys_returns_last, marks=pytest.mark.slow),
          pytest.param(the_agents_of_all_instances_are_killed, marks=pytest.mark.slow),
          every_check_fails, two_percent_of_the_packets_are_lost]


@pytest.mark.parametrize("event", EVENTS)
def test_no_new_request_fails_or_is_repeated_when(site, event):
    site.start(2)
    with site.no_request_fails("/counted", rate=40):
        event(site)
    assert site.received("GET /counted") + site.received("POST /counted") == sum(load.sent for load in site.loads.values())


def test_the_events_ran_on_different_versions_of_haproxy():
    """Without this test, a missing version would not even show as a skip."""
    if len(proxies.shipped()) == 1 or not proxies.find("haproxy"):
        pytest.skip("only one version of HAProxy is tested; run: tools/unpack-haproxy")
    versions = {subprocess.check_output([each.executable or "haproxy", "-v"]).split()[2] for each in proxies.shipped()}
    assert len(versions) > 1
