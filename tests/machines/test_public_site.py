"""Follows "A public site" of docs/haproxy.md with Debian's Caddy and keepalived. The only ACME server is Debian's pebble, on
one of the machines, and it validates each challenge for real. The tests build on each other."""

import contextlib
import http.client
import json
import socket
import ssl

import pytest

from agents import timeout_after
from machine import booted, on_each
from manual import code_block
from proxy_machines import DAY_S, add_instance, wait_status
from setup_steps import form_cluster
from steady_requests import HttpClient, SteadyRequests
from walkthrough import ADDRESSES, Site, passage

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded, pytest.mark.slow]

FLOATING = "10.0.0.100"
CADDYFILE = "/etc/caddy/Caddyfile"
ONLY_PEBBLE = "{\n    cert_issuer acme https://10.0.0.2:14000/dir\n}\n"
TRUSTED = "/etc/ssl/certs/ca-certificates.crt"
PEBBLE = {"listenAddress": "10.0.0.2:14000", "managementListenAddress": "10.0.0.2:15000", "httpPort": 80, "tlsPort": 443,
          "certificate": "/home/admin/cert", "privateKey": "/home/admin/key", "certificateValidityPeriod": 90 * DAY_S}


def point_names(site, address):
    site.visitor.write("/etc/hosts", f"127.0.0.1 localhost web-1\n{address} web.example api.example\n")


def start_pebble(site):
    site.visitor.write("/home/admin/pebble.json", json.dumps({"pebble": PEBBLE}))
    site.visitor.must("sudo apt install -y pebble && openssl req -x509 -newkey rsa:2048 -nodes -keyout key -out cert "
                      "-subj /CN=pebble -addext subjectAltName=IP:10.0.0.2 && sudo systemd-run -E PEBBLE_VA_NOSLEEP=1 "
                      "-E PEBBLE_WFE_NONCEREJECT=0 pebble -config /home/admin/pebble.json")
    site.visitor.wait("curl -f --cacert cert -o root https://10.0.0.2:15000/roots/0")
    site.roots = site.visitor.must("cat cert root")
    for machine in site.machines:
        machine.write(TRUSTED, site.roots)


def set_up_site(site, machine, extra=""):
    """Caddy never sees a host name without the line that keeps it from the public CAs."""
    sites = code_block("haproxy.md", "api.example {")
    text = passage("haproxy.md", "A public site").replace("lb-1", machine.name)
    assert sites in text
    site.follow(text.replace(sites, ONLY_PEBBLE + sites + extra))
    for name in ("web", "api"):
        machine.wait(f"curl -fsS --resolve {name}.example:443:127.0.0.1 https://{name}.example/ || "
                     "! sudo journalctl -u caddy -o cat -n 8", timeout_after(60))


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
        on_each(site.webs, add_instance)
        add_instance(site.visitor, "api", 8001)
        start_pebble(site)
        point_names(site, site.lb.address)
        site.lb.must("sudo serf setup proxy web")  # as after the walkthrough
        set_up_site(site, site.lb)
        yield site


def test_each_name_redirects_to_https_and_reaches_its_service_with_the_visitors_address(site):
    for name in ("web", "api"):
        answer = site.visitor.must(f"curl -fL -H 'X-Forwarded-For: 192.0.2.7' -w 'HTTP/%{{http_version}}' {name}.example/headers")
        assert "x-forwarded-for: 10.0.0.2\n" in answer and "x-forwarded-proto: https" in answer
        assert answer.endswith("HTTP/2")
    assert site.visitor.must("cat /srv/api.log") == "GET /headers\n"


class Visitors(HttpClient):
    """Verifies the certificate of web.example, which this process cannot resolve."""

    def connection(self):
        connection = http.client.HTTPConnection(self.host, self.port)
        connection.connect = lambda: setattr(connection, "sock", self.tls.wrap_socket(
            socket.create_connection((self.host, self.port), self.timeout), server_hostname="web.example"))
        return connection


def test_no_request_fails_in_a_deploy_reloads_and_the_death_of_a_machine(site):
    visitors = Visitors(site.lb.address, 443, tls=ssl.create_default_context(cadata=site.roots))
    with contextlib.closing(visitors), SteadyRequests(visitors, 20) as requests:
        site.lb.must("sudo serf deploy web v2")
        site.lb.must("sudo sh -e", "systemctl reload serf-proxy@web\n" * 3)
        with requests.paused():
            site.webs[1].power_off(graceful=False)
        wait_status(site.lb, 2, "web-2 failed")
        site.webs[1].boot()
        wait_status(site.lb, 0)
    print(f"{requests.sent} requests")
    assert requests.sent > 100 and not requests.errors()


def test_the_status_watches_caddy_and_its_certificate(site):
    site.follow(passage("haproxy.md", "Watch Caddy"))
    wait_status(site.visitor, 0)
    site.lb.must("sudo systemctl stop caddy")
    wait_status(site.visitor, 2, "web-https is failing")
    site.lb.must("sudo sh -e", f"""cd /etc/caddy; systemctl start caddy
        openssl req -x509 -newkey rsa:2048 -nodes -keyout key -out cert -days 5 \
            -subj /CN=web -addext subjectAltName=DNS:web.example
        chown caddy key; cat cert >>{TRUSTED}""")
    sites = code_block("haproxy.md", "api.example {")
    configure_caddy(site.lb, sites.replace("{", "{\n    tls /etc/caddy/cert /etc/caddy/key", 1))
    site.lb.wait("sudo serf services web-https && sudo serf status | grep 'Certificate will expire'", timeout_after(30))
    configure_caddy(site.lb, sites)
    wait_status(site.visitor, 0)


def test_only_the_cdn_can_name_the_visitor(site):
    """web-1 stands in for the CDN."""
    command, sites = (code_block("haproxy.md", word).replace("198.51.100.0/24", "10.0.0.2/32")
                      for word in ("-trust=127.0.0.1,", "trusted_proxies"))
    site.type(site.lb, command)
    configure_caddy(site.lb, sites)
    for machine, address in zip(site.webs, ("192.0.2.7", "10.0.0.3")):
        assert f"x-forwarded-for: {address}\n" in machine.must(
            "curl -f --resolve web.example:443:10.0.0.1 -H 'X-Forwarded-For: 203.0.113.6, 192.0.2.7' https://web.example/headers")


def test_the_standby_gets_certificates_and_takes_over_from_a_broken_proxy_or_a_dead_machine(site):
    def wait_served_by(machine):
        machine.wait(f"ip address | grep {FLOATING}", timeout_after(10))
        site.visitor.wait("curl -f -m 2 https://web.example/ && curl -f -m 2 https://api.example/")
    challenges = code_block("haproxy.md", "@challenge")
    site.follow(passage("haproxy.md", "Two machines").partition("The script moves")[0].replace("eth0", "host0"))
    point_names(site, FLOATING)
    configure_caddy(site.lb, code_block("haproxy.md", "api.example {") + challenges.replace("PEER", site.standby.address))
    wait_served_by(site.lb)
    set_up_site(site, site.standby, challenges.replace("PEER", site.lb.address))
    site.visitor.must("curl -fL http://web.example/")

    site.lb.must("sudo systemctl stop serf-proxy@web")
    wait_served_by(site.standby)
    site.standby.must("sudo systemctl restart serf && sudo serf members | grep 'lb-2 .*10.0.0.4:'")
    site.lb.must("sudo systemctl start serf-proxy@web")
    site.standby.power_off(graceful=False)
    wait_served_by(site.lb)
