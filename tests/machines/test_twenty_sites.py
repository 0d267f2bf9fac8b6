"""Runs twenty sites on the walkthrough's machines, and judges by what their visitors get through Caddy. lb-1 has everything
that a machine must hold: an instance and a proxy of each site, and five jobs. The tests build on each other."""

import contextlib
import json
import ssl
import time

import pytest

from agents import REPOSITORY, timeout_after, wait_until
from drain_lags import DRAIN_S, cpu_seconds, following_proxies, reloads_since
from machine import booted, on_each
from many_sites import JOBS, SITES, TAGS, commit
from proxy_machines import wait_status
from setup_steps import form_cluster, set_up
from steady_requests import HttpClient, SteadyRequests
from walkthrough import ADDRESSES, Site

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded_in_test_all, pytest.mark.slow, pytest.mark.alone]

APPLICATION = """
import http.server, socket, sys
port, version = open(f"/srv/{sys.argv[1]}/current").read().split()
answer = f"{sys.argv[1]} {version} {socket.gethostname()}".encode()

class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response_only(200)
        self.send_header("Content-Length", len(answer))
        self.end_headers()
        self.wfile.write(answer)
    do_POST = do_GET

http.server.ThreadingHTTPServer(("", int(port)), Handler).serve_forever()
"""
UNIT = "[Service]\nExecStart={}\nRestart=always\nRestartSec=2\n[Install]\nWantedBy=multi-user.target\n"
TURN_S = 10  # a drain and a restart; a machine takes one turn at a time


def add_sites(machine, flags=""):
    machine.write("/srv/application.py", APPLICATION)
    machine.write("/etc/systemd/system/site@.service", UNIT.format("python3 /srv/application.py %i"))
    for port, name in enumerate(SITES, 8000):
        machine.write(f"/srv/{name}/release", f"#!/bin/sh\necho {port} $1 >/srv/{name}/current\nsystemctl restart site@{name}\n")
        machine.must(f"sudo chmod +x /srv/{name}/release; sudo /srv/{name}/release {commit(name, 0)}")
    machine.must("sudo systemctl enable " + " ".join(f"site@{name}" for name in SITES))
    for port, name in enumerate(SITES, 8000):
        set_up(machine, f"service {flags} -deploy=/srv/{name}/release {name} http://127.0.0.1:{port}/")


def add_jobs(machine):
    machine.write("/etc/systemd/system/job@.service", UNIT.format("serf run %i -- sleep infinity"))
    machine.must("sudo systemctl enable --now " + " ".join(f"job@{job}" for job in JOBS))


def add_proxies(machine):
    """Each site is a path of one host name, whose certificate is self-signed, so Caddy asks no CA."""
    routes = ""
    for port, name in enumerate(SITES, 8080):
        set_up(machine, f"proxy -listen=127.0.0.1:{port} -trust=127.0.0.1 {name}")
        routes += f"reverse_proxy /{name} 127.0.0.1:{port}\n"
    machine.write("/etc/caddy/Caddyfile", f"{{\nauto_https off\n}}\n:443 {{\ntls /etc/caddy/cert /etc/caddy/key\n{routes}}}\n")
    machine.write("/usr/local/bin/check-site", (REPOSITORY / "examples/caddy/check-site").read_text("utf-8"))
    machine.write("/etc/serf/caddy.json", json.dumps({"tags": TAGS, "services": {"caddy": {
        "checks": {name: f"check-site web.example /{name}" for name in SITES}}}}))
    machine.must("sudo sh -e", f"""cd /etc/caddy
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out cert -subj /CN=web \
            -addext subjectAltName=DNS:web.example,IP:{machine.address}
        chown caddy key; mkdir -p /etc/ssl/certs; cp cert /etc/ssl/certs/ca-certificates.crt; chmod +x /usr/local/bin/check-site
        systemctl reload caddy; systemctl reload serf""")


class Sites(Site):
    def __init__(self, machines):
        super().__init__(machines)
        self.releases = dict.fromkeys(SITES, 0)

    def deploy(self, name, flags=""):
        self.releases[name] += 1
        self.lb.must(f"sudo serf deploy {flags} {name} {commit(name, self.releases[name])}")

    def answers(self, *machines):
        """Returns what the instances on these machines answer if they are current."""
        return {f"{name} {commit(name, release)} {machine.name}"
                for name, release in self.releases.items() for machine in machines}

    @contextlib.contextmanager
    def visitors(self):
        """Visits the sites in turn. No request may fail, or get a release that was obsolete when the block began."""
        tls = ssl.create_default_context(cafile=self.lb.root / "etc/caddy/cert")
        allowed = self.answers(*self.machines)
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(contextlib.closing(HttpClient(self.lb.address, 443, f"/{name}", tls=tls)))
                       for name in SITES]
            with SteadyRequests(lambda number: clients[number % len(SITES)](number // len(SITES)), 40) as requests:
                yield requests
        print(f"{requests.sent} requests")
        assert not requests.errors()
        assert not {result.body for result in requests.results} - allowed - self.answers(*self.machines)


def wait_answers(requests, expected, *seconds):
    first = requests.sent
    wait_until(lambda: (not (missing := expected - {result.body for result in list(requests.results) if result.number >= first}),
                        missing), "each of the instances answers a visitor", *seconds)


@pytest.fixture(scope="module")
def sites(tmp_path_factory, private_network):
    with booted(ADDRESSES, tmp_path_factory.mktemp("machines")) as machines:
        sites = Sites(machines)
        on_each(machines, lambda machine: machine.must(
            f"sudo apt install -y ./cserf_*.deb python3 {'haproxy caddy openssl' if machine is sites.lb else ''}"))
        form_cluster(*machines)
        on_each(machines[:2], add_sites)
        on_each(machines, add_jobs)
        for name in SITES:
            sites.deploy(name, "-settle=0")
        add_proxies(sites.lb)
        wait_status(sites.lb, 0)
        yield sites


def test_a_new_machine_installs_the_release_of_every_site_before_it_serves_it(sites):
    with sites.visitors() as requests:
        add_sites(sites.webs[1], "-catch-up")
        wait_answers(requests, sites.answers(*sites.machines), timeout_after(TURN_S * len(SITES)))
    wait_status(sites.lb, 0)


def test_every_proxy_follows_within_the_drain_through_a_reboot_and_several_deploys_at_once(sites):
    rebooted, deployed = sites.webs[0], SITES[::5]
    with sites.visitors() as requests, following_proxies(sites.lb, SITES) as proxies:
        proxies.wait_servers(sites.machines)
        rebooted.power_off()
        rebooted.boot()
        proxies.wait_servers(sites.machines)
        deploys_began = time.time()
        on_each(deployed, sites.deploy)
        wait_answers(requests, sites.answers(*sites.machines))
        lags, reloads = proxies.lags(sites.machines), reloads_since(sites.lb, deploys_began)
        print("seconds until the proxy had followed:", *(f"{lag.seconds:.1f}" for lag in lags), "\nreloads:", reloads)
    assert len(lags) == len(SITES) + len(deployed) * len(sites.machines)
    assert not [lag for lag in lags if lag.seconds > DRAIN_S]
    assert reloads.keys() == set(deployed), "only the proxies of the deployed sites reload"


def test_the_drain_of_a_machine_reloads_each_proxy_once(sites, record_property):
    """Also measures what a change costs: lb-1's CPU time for some seconds after it, minus that for as long before it."""
    def cpu_during(command):
        before = cpu_seconds(sites.lb)
        sites.webs[0].must(command)
        time.sleep(2 * DRAIN_S)
        return cpu_seconds(sites.lb) - before

    for flag, serving in (("-enable", [sites.lb, sites.webs[1]]), ("-disable", sites.machines)) * 2:
        idle, began = cpu_during("true"), time.time()
        busy = cpu_during(f"sudo serf maint {flag}")
        with following_proxies(sites.lb, SITES) as proxies:
            proxies.wait_servers(serving)
        assert reloads_since(sites.lb, began) == dict.fromkeys(SITES, 1)
        record_property("CPU seconds per proxy:", round((busy - idle) / len(SITES), 2))


def test_a_machine_that_missed_a_deploy_serves_only_the_other_sites_until_it_catches_up(sites):
    away, name = sites.webs[0], SITES[-1]
    with sites.visitors():
        away.power_off()
        sites.deploy(name, "-settle=0")
    with sites.visitors() as requests:
        away.boot()
        wait_answers(requests, {answer for answer in sites.answers(away) if not answer.startswith(name)})
        wait_status(sites.lb, 1, f"Outdated {name} on {away.name}")
        sites.lb.must(f"sudo serf deploy -catch-up {name}")
        wait_answers(requests, sites.answers(away))
    wait_status(sites.lb, 0)


def test_every_site_and_job_returns_after_a_reboot_of_the_full_machine(sites):
    sites.lb.power_off()
    sites.lb.boot()
    sites.lb.wait(f"test $(sudo serf status | grep -c 'running on .*; 2 on standby') = {len(JOBS)}")
    # A service that is still starting is no finding, so the status alone doesn't show that it has returned.
    for service in ("caddy", *(f"{name}-proxy" for name in SITES)):
        sites.lb.must(f"sudo serf wait -service={service}")
    wait_status(sites.lb, 0)
    with sites.visitors() as requests:
        wait_answers(requests, sites.answers(*sites.machines))


def test_a_stopped_caddy_adds_a_few_lines_to_the_status_on_a_terminal(sites):
    on_a_terminal = "sudo script --quiet --return --command 'serf status' /dev/null"
    before = sites.lb.must(on_a_terminal)
    sites.lb.must("sudo systemctl stop caddy")
    sites.lb.wait(f"test $(sudo serf status -verbose | grep -c 'of service caddy is failing') = {len(SITES)}", timeout_after(30))
    wait_status(sites.webs[0], 2, "Service caddy is failing on lb-1")
    status = sites.lb.must(on_a_terminal)
    assert len(status.splitlines()) <= len(before.splitlines()) + 10 <= 60, status
