"""Holds every file of examples/load-balancers to the promise of its README, with the real proxy. Rollouts are in
test_proxy_recipe_rollouts.py. The files test_proxy_events.py, test_proxy_http.py and test_proxy_tcp.py have the further
promises of `serf setup proxy`.

All recipes of one program run side by side, in front of the same instances. These tests count failed requests;
`make bench ROW=requests` measures how long requests take."""

import contextlib
import re
import signal
import socket
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import proxies
from agents import OURS, run, timeout_after
from proxy_site import recipes_site
from steady_requests import request
from web_machines import PORT, firewall

pytestmark = pytest.mark.unsanitized


@pytest.fixture(name="site", params=["nginx", *(pytest.param(name, marks=pytest.mark.slow) for name in ("haproxy", "traefik"))])
def _site(request, cluster):
    with recipes_site(cluster, request.param) as site:
        yield site


def test_no_request_fails_after_a_machine_has_died_or_a_service_has_crashed(site):
    survivor, crashing, dying = site.start(3)
    kept_alive = [site.connect(proxy) for proxy in site.proxies.values()]

    def use_every_instance():
        """The steady requests alone might not meet the dead machine before it leaves discovery."""
        with ThreadPoolExecutor(len(kept_alive)) as pool:
            return set().union(*pool.map(lambda each: {request(each, "POST")[0] for _ in range(6)}, kept_alive))

    with contextlib.ExitStack() as outage, site.no_request_fails():
        with site.between_requests():
            assert use_every_instance() == {200}
            outage.enter_context(dying.dead())
        assert use_every_instance() == {200}
        site.wait_listed([survivor, crashing])
        site.wait_sent(15)
        with site.between_requests():
            crashing.crash()
        site.wait_listed([survivor])
        site.wait_sent(15)


@pytest.mark.slow
def test_an_idle_connection_survives_a_drain_and_does_not_lead_to_the_drained_instance(site):
    """After a reload, such a connection belongs to a process that still has the old servers."""
    remaining, _ = site.start(2)
    idle = [(name, site.connect(proxy)) for name, proxy in site.proxies.items() for _ in range(10)]
    for _, connection in idle:
        assert request(connection, "GET")[0] == 200
    site.agents[1].cli("maint", "-enable", "-service=web")
    site.wait_balanced([remaining])
    assert {(name, request(connection, "POST", body=b"x")) for name, connection in idle} == \
        {(name, (200, f"{remaining.host} 1")) for name in site.proxies}


@pytest.mark.slow
def test_a_post_is_not_repeated_if_the_server_closes_the_connection(site):
    site.start(2)
    assert site.each(lambda connection: request(connection, "POST", "/drop")[0]) == dict.fromkeys(site.proxies, 502)
    assert site.received("POST /drop") == len(site.proxies)


@pytest.mark.slow
def test_only_nginx_repeats_a_get_if_the_server_closes_the_connection(site):
    site.start(2)
    site.each(lambda connection: request(connection, "GET", "/drop"))
    assert site.received("GET /drop") == len(site.proxies) * (2 if site.recipes[0].program == "nginx" else 1)


@pytest.mark.slow
@pytest.mark.parametrize("site", ["nginx"], indirect=True)  # HAProxy waits for an hour, and Traefik has no timeout.
def test_a_post_is_not_repeated_if_its_response_times_out(site):
    site.start(2)

    def post(connection):
        connection.timeout = timeout_after(60)
        return request(connection, "POST", "/hang")[0]
    assert site.each(post) == dict.fromkeys(site.proxies, 504)
    assert site.received("POST /hang") == len(site.proxies)


@pytest.mark.slow
@pytest.mark.parametrize("instances", [1, 3])
def test_no_request_fails_at_one_percent_packet_loss(site, instances):
    """A connection attempt then times out once in 50, and a single instance leaves no other one to try."""
    hosts = ", ".join(machine.host for machine in site.start(instances))
    lose = "numgen random mod 100 < 1 drop"
    with firewall("loss", f"ip daddr {{ {hosts} }} {lose}; ip saddr {{ {hosts} }} {lose}"), site.no_request_fails():
        site.wait_sent(400)


@pytest.mark.slow
def test_no_request_fails_or_is_repeated_if_responses_are_slow(site):
    site.start(2)
    with site.no_request_fails("/slow"):
        site.wait_sent(40)
    assert site.received("GET /slow") + site.received("POST /slow") == sum(load.sent for load in site.loads.values())


@pytest.mark.slow
def test_no_request_fails_while_the_listen_queues_are_full(site):
    """The kernel of an overloaded server ignores connection attempts, just as a dead machine does. The large body
    is in a temporary file by the time that the proxy tries again."""
    machines = site.start(2, backlog=8)
    with site.no_request_fails(rate=15), ThreadPoolExecutor(1) as pool:
        for machine in machines:
            machine.server.send_signal(signal.SIGSTOP)
            for _ in range(machine.backlog + 1):
                filler = site.stack.enter_context(socket.socket())
                filler.setblocking(False)
                filler.connect_ex((machine.host, PORT))
        uploads = pool.submit(site.each, lambda connection: request(connection, "POST", body=bytes(100_000)))
        time.sleep(2.5)  # the duration of the fault
        for machine in machines:
            machine.server.send_signal(signal.SIGCONT)
        assert {name: (status, body.split()[-1]) for name, (status, body) in uploads.result().items()} == \
            dict.fromkeys(site.proxies, (200, "100000"))


@pytest.mark.parametrize("name, settings", [
    ("nginx-dns.conf", ["proxy_connect_timeout 250ms;", "error_page 504 = @patient;"]),
    ("upstream.conf.tmpl", ["proxy_connect_timeout 250ms;", "error_page 504 = @patient;", "keepalive_requests 1;",
                            "max_fails=0;", "keepalive_timeout 0;"]),
    ("traefik.yml.tmpl", ["{dialTimeout: 50ms}", "{attempts: 400}", "maxIdleConnsPerHost: -1\n"])])
def test_a_recipe_has_the_settings_that_keep_a_failover_short(name, settings):
    """This covers the values that affect only how long a request takes."""
    assert not [setting for setting in settings if setting not in proxies.without_comments(proxies.example(name))]


@pytest.mark.parametrize("recipe", [each for each in proxies.recipes() if each.program == "haproxy" and each.text],
                         ids=lambda recipe: recipe.name)
def test_an_haproxy_recipe_has_the_timeouts_and_retries_of_the_shipped_template(recipe, built):
    def settings(text):
        setting = r"(?:timeout (?:connect|server|tunnel)|retries|redispatch|http-reuse|srvtcpka-\w+|tcp-ut) \w+"
        return set(re.findall(setting, re.sub("#.*", "", text)))
    assert settings(recipe.text) == settings(run(OURS, "setup", "proxy", "-print", "web").stdout) != set()
