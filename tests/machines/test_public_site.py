"""Runs examples/caddy with Debian's Caddy and keepalived. The only ACME server is Debian's pebble, on
one of the machines, and it validates each challenge for real. The tests build on each other."""

import contextlib
import http.client
import json
import shutil
import socket
import ssl

import pytest

from agents import REPOSITORY, timeout_after
from machine import USER, booted, on_each
from manual import code_block
from proxy_machines import DAY_S, wait_status
from setup_steps import form_cluster
from steady_requests import HttpClient, SteadyRequests
from walkthrough import ADDRESSES, Site, passage

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded_in_test_all, pytest.mark.slow]

EXAMPLE = REPOSITORY / "examples/caddy"
PAGE = "../examples/caddy/README.md"
SITES = {"portal.example": "customer-portal", "staging.portal.example": "customer-portal-staging",
         "billing.example": "billing-api"}
BLOCKS = (EXAMPLE / "Caddyfile").read_text("utf-8")
RELEASE, CANDIDATE = "3f9c2ab07d1e4c55a8b6f0e2d94c71b3a5e80f16", "b41d7e09c3a85f62e1d0974ab6c2f38d5e7a1c04"
SERVER = "web_server.py"
FLOATING = "10.0.0.100"
CADDYFILE = "/etc/caddy/Caddyfile"
ONLY_PEBBLE = "{\n    cert_issuer acme https://10.0.0.2:14000/dir\n}\n"
TRUSTED = "/etc/ssl/certs/ca-certificates.crt"
PEBBLE = {"listenAddress": "10.0.0.2:14000", "managementListenAddress": "10.0.0.2:15000", "httpPort": 80, "tlsPort": 443,
          "certificate": "/home/admin/cert", "privateKey": "/home/admin/key", "certificateValidityPeriod": 90 * DAY_S}


def point_names(site, address):
    site.visitor.write("/etc/hosts", f"127.0.0.1 localhost web-1\n{address} {' '.join(SITES)}\n")


def start_pebble(site):
    site.visitor.write("/home/admin/pebble.json", json.dumps({"pebble": PEBBLE}))
    site.visitor.must("sudo apt install -y pebble && openssl req -x509 -newkey rsa:2048 -nodes -keyout key -out cert "
                      "-subj /CN=pebble -addext subjectAltName=IP:10.0.0.2 && sudo systemd-run -E PEBBLE_VA_NOSLEEP=1 "
                      "-E PEBBLE_WFE_NONCEREJECT=0 pebble -config /home/admin/pebble.json")
    site.visitor.wait("curl -f --cacert cert -o root https://10.0.0.2:15000/roots/0")
    site.roots = site.visitor.must("cat cert root")
    for machine in site.machines:
        machine.write(TRUSTED, site.roots)


def add_applications(site, machine):
    """Each release puts its version into its responses."""
    source = (REPOSITORY / "tests/support" / SERVER).read_text("utf-8")
    for port, service in enumerate(SITES.values(), 8000):
        machine.write(f"/etc/systemd/system/{service}.service",
                      f"[Service]\nExecStart=python3 /srv/{service}/current/{SERVER} 0.0.0.0 {port} 1024 /srv/{service}.log\n"
                      "[Install]\nWantedBy=multi-user.target\n")
        for version in (RELEASE, CANDIDATE):
            machine.write(f"/srv/downloads/{SERVER}", source.replace("{sys.argv[1]}", version))
            machine.must(f"cd /srv/downloads && sudo tar czf {service}-{version}.tar.gz {SERVER}")
    site.type(machine, code_block(PAGE, "setup service"))
    for service in SITES.values():
        machine.must(f"sudo systemctl enable {service} && sudo /srv/{service}/release {RELEASE}")


def set_up_site(site, machine, extra=""):
    """Caddy never sees a host name without the line that keeps it from the public CAs."""
    machine.write(f"/home/{USER}/Caddyfile", ONLY_PEBBLE + BLOCKS + extra)
    site.follow(passage(PAGE, "Start the proxies and Caddy").replace("lb-1", machine.name))
    for name in SITES:
        machine.wait(f"curl -fsS --resolve {name}:443:127.0.0.1 https://{name}/ || "
                     "! sudo journalctl -u caddy -o cat -n 8", timeout_after(60))


def uncommented(directive):
    """Returns the Caddyfile with one of its optional lines in effect."""
    assert BLOCKS.count(f"# {directive}") == 1
    return BLOCKS.replace(f"# {directive}", directive)


def configure_caddy(machine, text):
    machine.write(CADDYFILE, ONLY_PEBBLE + text)
    machine.must("sudo systemctl reload caddy")


@pytest.fixture(scope="module")
def site(tmp_path_factory, private_network):
    with booted({**ADDRESSES, "lb-2": "10.0.0.4"}, tmp_path_factory.mktemp("machines")) as machines:
        site = Site(machines)
        site.standby, site.visitor = site.webs.pop(), site.webs[0]
        on_each(machines, lambda machine: machine.must(
            f"sudo apt install -y ./cserf_*.deb openssl {'python3' if machine in site.webs else 'haproxy'}"))
        form_cluster(*machines)
        for machine in site.lb, site.standby:
            shutil.copytree(EXAMPLE, machine.root / "home" / USER, dirs_exist_ok=True)
            machine.must("sudo sed -i s/eth0/host0/ keepalived.conf")
        on_each(site.webs, lambda web: add_applications(site, web))
        start_pebble(site)
        point_names(site, site.lb.address)
        site.lb.must("sudo serf setup proxy customer-portal")  # It has to give up port 80.
        set_up_site(site, site.lb)
        yield site


def test_each_name_redirects_to_https_and_reaches_its_service_with_the_visitors_address(site):
    for name, service in SITES.items():
        answer = site.visitor.must(f"curl -fL -H 'X-Forwarded-For: 192.0.2.7' -w 'HTTP/%{{http_version}}' {name}/headers")
        assert "x-forwarded-for: 10.0.0.2\n" in answer and "x-forwarded-proto: https" in answer
        assert answer.endswith("HTTP/2")
        assert "".join(web.run(f"cat /srv/{service}.log").stdout for web in site.webs) == "GET /headers\n"


class Visitors(HttpClient):
    """Verifies the certificate of portal.example, which this process cannot resolve."""

    def connection(self):
        connection = http.client.HTTPConnection(self.host, self.port)
        connection.connect = lambda: setattr(connection, "sock", self.tls.wrap_socket(
            socket.create_connection((self.host, self.port), self.timeout), server_hostname="portal.example"))
        return connection


def test_no_request_fails_in_a_deploy_reloads_and_the_death_of_a_machine(site):
    visitors = Visitors(site.lb.address, 443, tls=ssl.create_default_context(cadata=site.roots))
    with contextlib.closing(visitors), SteadyRequests(visitors, 20) as requests:
        site.lb.must(f"sudo serf deploy customer-portal {RELEASE}")
        site.lb.must("sudo sh -e", "systemctl reload serf-proxy@customer-portal\n" * 3)
        with requests.paused():
            site.webs[1].power_off(graceful=False)
        wait_status(site.lb, 2, "web-2 failed")
        site.webs[1].boot()
        wait_status(site.lb, 0)
    print(f"{requests.sent} requests")
    assert requests.sent > 100 and not requests.errors()


def test_staging_is_deployed_without_production(site):
    site.lb.must(f"sudo serf deploy -settle=1s customer-portal-staging {CANDIDATE}")
    for name, version in (("portal.example", RELEASE), ("staging.portal.example", CANDIDATE)):
        assert site.visitor.must(f"curl -f 'https://{name}/#[1-4]'").count(version) == 4


def test_one_path_can_lead_to_another_service(site):
    configure_caddy(site.lb, uncommented("reverse_proxy /billing"))
    site.visitor.must("curl -f https://portal.example/billing/invoices")
    configure_caddy(site.lb, BLOCKS)
    assert "GET /billing/invoices\n" in "".join(web.run("cat /srv/billing-api.log").stdout for web in site.webs)


def test_caddy_returns_after_a_crash(site):
    process = site.lb.must("systemctl show -P MainPID caddy")
    site.lb.must(f"sudo kill -KILL {process}")
    site.visitor.wait("curl -f https://portal.example/")


def test_the_status_watches_caddy_and_its_certificate(site):
    site.follow(passage(PAGE, "Watch Caddy"))
    site.visitor.must("sudo serf wait -service=caddy")
    site.lb.must("sudo systemctl stop caddy")
    wait_status(site.visitor, 2, "caddy is failing")
    site.lb.must("sudo sh -e", f"""cd /etc/caddy; systemctl start caddy
        openssl req -x509 -newkey rsa:2048 -nodes -keyout key -out cert -days 5 \
            -subj /CN=portal -addext subjectAltName=DNS:portal.example
        chown caddy key; cat cert >>{TRUSTED}""")
    configure_caddy(site.lb, BLOCKS.replace("{", "{\n    tls /etc/caddy/cert /etc/caddy/key", 1))
    site.lb.wait("sudo serf status | grep 'Certificate will expire'", timeout_after(30))
    site.lb.must("check-site staging.portal.example")
    configure_caddy(site.lb, BLOCKS)
    wait_status(site.visitor, 0)


@pytest.mark.parametrize("rule, error", [("redir / /login", ""), ("redir https://{host}{uri}", "redirects followed"),
                                         ("redir / /login\nrespond /login 500", "error: 500")])
def test_the_check_follows_redirects(site, rule, error):
    configure_caddy(site.lb, BLOCKS.replace("{", "{\n" + rule, 1))
    done = site.lb.run("check-site portal.example")
    configure_caddy(site.lb, BLOCKS)
    assert (done.returncode != 0) == bool(error) and error in done.stderr


def test_the_status_names_a_site_whose_page_fails_on_one_of_two_healthy_instances(site):
    site.webs[1].must(f"""sudo sed -i 's/1.1 200 OK/1.1 {{500 if kind else 200}} OK/' /srv/billing-api/current/{SERVER}
        sudo systemctl restart billing-api""")
    site.lb.wait("sudo serf status | tr -s ' \n' ' ' | grep 'billing-api.*error: 500'", timeout_after(30))
    for _ in range(4):
        assert "error: 500" in site.lb.run("check-site billing.example /health").stderr
    site.lb.must("sudo serf wait -service=billing-api -alive=2")
    wait_status(site.visitor, 2, 'Check "billing-api" of service caddy is failing')
    site.webs[1].must(f"sudo /srv/billing-api/release {RELEASE}")
    wait_status(site.visitor, 0)


def test_a_maintenance_page_replaces_one_site_and_raises_no_alarm(site):
    site.lb.write(CADDYFILE, ONLY_PEBBLE + uncommented("respond"))
    site.lb.must("sudo journalctl --cursor-file=cursor -n 1")
    site.type(site.lb, code_block(PAGE, "maint -enable"))
    for flags in ("", "-d order=1"):
        assert site.visitor.must(f"curl -w %{{http_code}} {flags} https://portal.example/cart").endswith("UTC.503")
    site.visitor.must("curl -f https://staging.portal.example/")
    site.lb.wait("sudo journalctl --cursor-file=cursor -u serf | grep 'is failing.*503'", timeout_after(30))
    wait_status(site.visitor, 1, "caddy is in maintenance")
    configure_caddy(site.lb, BLOCKS)
    site.lb.must("sudo serf maint -disable -service=caddy && sudo serf wait -service=caddy")


def test_the_shutdown_of_the_only_proxy_is_urgent_until_the_sites_are_back(site):
    site.lb.power_off()
    wait_status(site.visitor, 2, "lb-1 left the cluster")
    site.lb.boot()
    wait_status(site.visitor, 0)
    for name in SITES:
        site.visitor.must(f"curl -f https://{name}/")


def test_only_the_cdn_can_name_the_visitor(site):
    """web-1 stands in for the CDN."""
    commands, sites = (text.replace("198.51.100.0/24", "10.0.0.2/32")
                       for text in (code_block(PAGE, "-trust=127.0.0.1,"), uncommented("trusted_proxies")))
    site.lb.write(CADDYFILE, ONLY_PEBBLE + sites)
    site.type(site.lb, commands)
    for machine, address in zip(site.webs, ("192.0.2.7", "10.0.0.3")):
        assert f"x-forwarded-for: {address}\n" in machine.must(
            "curl -f --resolve portal.example:443:10.0.0.1 "
            "-H 'X-Forwarded-For: 203.0.113.6, 192.0.2.7' https://portal.example/headers")


def test_the_standby_gets_certificates_and_takes_over_from_a_broken_proxy_or_a_dead_machine(site):
    def wait_served_by(machine):
        machine.wait(f"ip address | grep {FLOATING}", timeout_after(10))
        site.visitor.wait("curl -f -m 2 https://portal.example/ && curl -f -m 2 https://billing.example/")
    challenges = (EXAMPLE / "challenges.caddy").read_text("utf-8")
    site.follow(passage(PAGE, "Two machines"))
    point_names(site, FLOATING)
    configure_caddy(site.lb, BLOCKS + challenges.replace("PEER", site.standby.address))
    wait_served_by(site.lb)
    set_up_site(site, site.standby, challenges.replace("PEER", site.lb.address))
    site.visitor.must("curl -fL http://portal.example/")

    site.lb.must("sudo systemctl stop serf-proxy@customer-portal")
    wait_served_by(site.standby)
    site.standby.must("sudo systemctl restart serf && sudo serf members | grep 'lb-2 .*10.0.0.4:'")
    site.lb.must("sudo systemctl start serf-proxy@customer-portal")
    site.standby.power_off(graceful=False)
    wait_served_by(site.lb)
