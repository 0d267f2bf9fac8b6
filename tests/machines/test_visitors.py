"""If visitors keep getting errors or an old release, then within a minute a command has failed or the status names the cause.

Each row makes one mistake on the machines of the walkthrough, and then requests the site. It also states what visitors get, so
that a mistake which has stopped doing harm cannot pass unnoticed. docs/haproxy.md lists what this rule cannot cover."""

import http.client
import re
import ssl
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import pytest

from agents import timeout_after, wait_until
from machine import SERVER_TAR, booted
from proxy_machines import write_certificate
from steady_requests import HttpClient
from walkthrough import ADDRESSES, Site

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded, pytest.mark.slow]

PROMISE_S = 60
SERVICE = "serf setup service -deploy=/srv/web/release web http://127.0.0.1:8000/"
DEPLOY = "serf deploy -settle=2s web"
FIREWALL = """nft 'table inet test { chain input { type filter hook input priority 0; policy drop;
    iif lo accept; ct state established accept; th dport 7946 accept; }; }'"""
REBOOT, POWER_OFF, BOOT = "reboot", "power off", "boot"


def publish(version, body=None, status='"200 OK"'):
    return f"""cd /root; cat >app.py <<'EOF'
def application(request, respond):
    request["wsgi.input"].read()
    respond({status}, [])
    return [b"{body or version}"]
EOF
tar czf /srv/downloads/web-{version}.tar.gz app.py"""


def listen_on(address):
    return f"sed -i 's/--bind [^ ]*/--bind {address}/' /etc/systemd/system/web.service; systemctl daemon-reload"


@dataclass
class Row:
    steps: list  # of (a prefix of machines' names, root's script); they end at the first that fails
    visitors: set  # what they get afterward
    alarm: str  # a pattern for the failed command's output, or else for the status; empty if nothing is wrong
    repair: list
    port: int = 80


ROWS = {
    "a strict service whose broken release redirects": Row(
        [("web", publish("bad", status='"500 Error" if "HTTP_X_FORWARDED_FOR" in request else "301 Moved"')),
         ("web", f"{SERVICE} -strict"), ("lb", f"{DEPLOY} bad")], {"v2"}, "301", [("lb", f"{DEPLOY} v2"), ("web", SERVICE)]),
    "a release that listens on loopback": Row(
        [("web", listen_on("127.0.0.1:8000")), ("lb", f"{DEPLOY} v2")], {"v2"}, r"10\.0\.0\.2:8000",
        [("web", listen_on("0.0.0.0:8000")), ("web-1", "systemctl restart web")]),
    "a machine that has missed a deploy": Row(
        [("web", publish("v3")), ("web-2", POWER_OFF), ("lb", f"{DEPLOY} -min-healthy=0 v3"), ("web-2", BOOT)], {"v3"},
        "serf deploy -catch-up web", [("lb", f"{DEPLOY} v2")]),
    "a version that is published again": Row(
        [("web", publish("v2", "repaired")), ("lb", f"{DEPLOY} v2")], {"repaired"}, "",
        [("web", publish("v2") + "; /srv/web/release v2")]),
    "a firewall that opens only the gossip port": Row(
        [("web", FIREWALL)], {"error"}, r"cannot connect to web-1 at 10\.0\.0\.2:8000", [("web", "nft flush ruleset")]),
    "an expired certificate": Row(
        [("lb", "serf setup proxy -cert=/srv/expired.pem web")], {"error"}, "expired certificate /srv/expired.pem",
        [("lb", "serf setup proxy web")], port=443),
    "an HAProxy that hangs": Row(
        [("lb", "systemctl kill -s STOP serf-proxy@web")], {"error"}, "HAProxy does not answer",
        [("lb", "systemctl kill -s CONT serf-proxy@web")]),
    "an HAProxy whose reloads are lost": Row(
        [("lb", "systemctl kill --kill-who=main -s STOP serf-proxy@web"),
         ("web", f"{listen_on('0.0.0.0:8001')}; systemctl restart web; until curl -s localhost:8001; do sleep 0.1; done; "
                 + SERVICE.replace("8000", "8001"))], {"error"}, "has not loaded|is not updating",
        [("lb", "systemctl kill -s CONT serf-proxy@web"),
         ("web", f"{listen_on('0.0.0.0:8000')}; systemctl restart web; until curl -s localhost:8000; do sleep 0.1; done; "
                 + SERVICE)]),

    "a proxy for a misspelled service": Row(
        [("lb", "serf setup proxy -remove web; serf setup proxy wbe")], {"error"}, "no live member declares wbe",
        [("lb", "serf setup proxy -remove wbe; serf setup proxy web")]),
    "a service without its port": Row(
        [("web", "serf setup service web 'systemctl is-active web'")], {"error"}, "declares web with a port",
        [("web", SERVICE)]),
    "a service with the wrong port": Row(
        [("web", f"{SERVICE} -port=8080")], {"error"}, r"cannot connect to web-1 at 10\.0\.0\.2:8080",
        [("web", SERVICE)]),
    "maintenance that was never ended": Row(
        [("web", "serf maint -enable")], {"error"}, "in maintenance", [("web", "serf maint -disable")]),
    "an application that is not enabled at boot": Row(
        [("web", "systemctl disable web"), ("web", REBOOT)], {"error"}, "(?i)connection refused",
        [("web", "systemctl enable --now web")]),
    "another web server that has taken the port": Row(
        [("lb", "systemctl stop serf-proxy@web; systemd-run --unit=other -p Type=notify gunicorn -b :80 "
                "wsgiref.simple_server:demo_app; systemctl start --no-block serf-proxy@web")], {"Hello"},
        "HAProxy (is down|does not answer)", [("lb", "systemctl stop other")]),
}


@pytest.fixture(scope="module")
def site(tmp_path_factory, private_network):
    with booted(ADDRESSES, tmp_path_factory.mktemp("machines"), SERVER_TAR) as machines:
        site = Site(machines)
        site.follow_walkthrough()
        site.lb.must("sudo apt install -y gunicorn")
        for web in site.webs:
            web.must("sudo apt install -y nftables")
        write_certificate(site.lb, "/srv/expired.pem", -1, tmp_path_factory.mktemp("certificate"))
        yield site


def take(site, steps):
    """Returns the output of the command that has failed, or None."""
    for prefix, script in steps:
        for machine in (each for each in site.machines if each.name.startswith(prefix)):
            if script in (POWER_OFF, REBOOT):
                machine.power_off()
            if script in (BOOT, REBOOT):
                machine.boot()
            if script not in (POWER_OFF, BOOT, REBOOT) and (done := machine.run("sudo sh -e 2>&1", script)).returncode != 0:
                return done.stdout
    return None


def answers(site, port):
    """Returns the first words of the pages that twenty visitors get."""
    tls = ssl.create_default_context(cafile=site.lb.root / "srv/expired.pem")
    tls.check_hostname = False

    def visit(_):
        try:
            return HttpClient(site.lb.address, port, timeout=5, tls=tls if port == 443 else None)(0).split()[0]
        except (OSError, http.client.HTTPException):
            return "error"
    with ThreadPoolExecutor(20) as pool:
        return set(pool.map(visit, range(20)))


def wait_answers(site, expected, port=80):
    wait_until(lambda: ((seen := answers(site, port)) == expected, seen), f"visitors get {expected}")


def alarm_of_status(site):
    if site.lb.run("sudo serf status -all -check").returncode == 0:
        return ""
    return " ".join(site.lb.run("sudo serf status -all").stdout.split())


@pytest.mark.parametrize("name", ROWS)
def test_a_mistake_spares_the_visitors_or_raises_an_alarm_that_names_it(site, name, record_property):
    row = ROWS[name]
    try:
        failure = take(site, row.steps)
        began = time.monotonic()
        if not row.alarm:
            assert failure is None and not alarm_of_status(site)
        elif failure is None:
            wait_until(lambda: (re.search(row.alarm, alarm := alarm_of_status(site)), alarm), "the status names it", PROMISE_S)
            record_property("seconds until the status named it", round(time.monotonic() - began))
        else:
            assert re.search(row.alarm, failure)
        wait_answers(site, row.visitors, row.port)
    finally:
        assert take(site, row.repair) is None
        site.lb.wait("sudo serf status -all -check", timeout_after(PROMISE_S))
        site.wait_healthy()
        wait_answers(site, {"v2"})
