"""Follows docs/production.md on three Debian machines under systemd, with the package from `make deb`, and then puts
that cluster through restarts and a power cut. tools/debian-root prepares the machines, so no network is needed.

The commands and files come from the page. The last machines that it names in bold run each code block, and a block
that is not a console session is the file whose path ends the sentence before it."""

import contextlib
import os
import re
import shutil
import threading
import urllib.error
import urllib.request
from pathlib import Path

import pytest

from agents import REPOSITORY, wait_until
from debian_packages import package
from machine import USER, Machine, create_bridge
from namespace import NEEDS_ROOT, can_switch_user

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded, pytest.mark.slow]

TAR = REPOSITORY / "build/debian-machine.tar"
ADDRESSES = {"lb-1": "10.0.0.1", "web-1": "10.0.0.2", "web-2": "10.0.0.3"}
PAGE = (REPOSITORY / "docs/production.md").read_text("utf-8")
ROLLING_RESTART, OUTAGE = "Restart or deploy without downtime", "Cause an outage"
SECTIONS = dict(re.findall(r"(?ms)^## (.*?)\n(.*?)(?=^## |\Z)", PAGE))
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Site:
    def __init__(self, machines):
        self.machines = machines
        self.lb, *self.webs = machines
        self.key = None

    def follow(self, title):
        machines = []
        for prose, language, block in re.findall(r"(?ms)(.*?)^```(\w*)\n(.*?)^```$", SECTIONS[title]):
            for named in re.findall(r"\*\*(.*?)\*\*", prose):
                machines = [each for each in self.machines if named == "every machine" or each.name in named]
            assert machines, f"no machine is named for {block}"
            for machine in machines:
                if language == "console":
                    self.type(machine, block)
                else:
                    machine.write(re.search(r"`(/\S+)`:\s*$", prose)[1], block)

    def type(self, machine, session):
        """An indented line continues a command. Output on the page must match, up to a final "..."."""
        for command, shown in re.findall(r"(?m)^\$ (.*\n(?: .*\n)*)((?:[^$].*\n)*)", session):
            printed = machine.must(command.replace("KEY", self.key or "KEY"))
            assert printed.startswith(shown.removesuffix("...\n")), f"{machine.name}: {command}{printed}"
            if "keygen" in command:
                self.key = printed.strip()

    def servers(self):
        return re.findall(r"(?m)^ +server (\S+)", (self.lb.root / "etc/haproxy/haproxy.cfg").read_text("utf-8"))

    def wait_serving(self, *names):
        def serving():
            return self.servers() == list(names) and status_of_page() == 200, (self.servers(), self.lb.journal())
        wait_until(serving, f"HAProxy has the servers {names}")

    def wait_healthy(self):
        def healthy():
            done = self.lb.run("sudo serf status -all -check")
            return done.returncode == 0, done.stdout
        self.lb.must("sudo serf wait -alive=3 && sudo serf wait -service=web -alive=2")
        self.wait_serving("web-1", "web-2")
        wait_until(healthy, "the cluster is healthy")


def status_of_page():
    try:
        with HTTP.open(f"http://{ADDRESSES['lb-1']}/", timeout=30) as response:
            response.read()
            return response.status
    except urllib.error.HTTPError as error:
        return error.code
    except OSError as error:
        return str(error)


@contextlib.contextmanager
def no_request_fails():
    statuses, stop = [], threading.Event()

    def request():
        while not stop.wait(0.05):
            statuses.append(status_of_page())
    client = threading.Thread(target=request)
    client.start()
    try:
        yield
    finally:
        stop.set()
        client.join()
    assert set(statuses) == {200}, f"of {len(statuses)} requests: {[each for each in statuses if each != 200]}"


@pytest.fixture(scope="module")
def site(tmp_path_factory, private_network):
    """The cluster of the page, before its outage. Each test leaves it healthy."""
    deb = package("cserf")
    if not can_switch_user():
        pytest.skip(NEEDS_ROOT)
    if not shutil.which("systemd-nspawn") or not TAR.exists():
        pytest.skip("there is no machine to boot: tools/install-packages package-test; tools/debian-root")
    directory = tmp_path_factory.mktemp("machines")
    site = Site([Machine(name, address, directory / name) for name, address in ADDRESSES.items()])
    if not all(os.access(cgroup.parent, os.W_OK) for cgroup in site.lb.cgroups):
        pytest.skip("systemd cannot boot here, because cgroups are read-only")
    create_bridge("10.0.0.254/24")
    with contextlib.ExitStack() as cleanup:
        cleanup.callback(shutil.rmtree, directory)
        for machine in site.machines:
            cleanup.callback(machine.power_off, graceful=False)
            machine.install(TAR)
            shutil.copy(deb, Path(machine.root, "home", USER))
            machine.boot()
        for title in SECTIONS:
            if title != OUTAGE:
                with no_request_fails() if title == ROLLING_RESTART else contextlib.nullcontext():
                    site.follow(title)
        yield site


def test_the_cluster_is_encrypted_and_closed_to_ordinary_users(site):
    site.wait_healthy()
    assert re.search(rf"{re.escape(site.key)} +\[3/3\]", site.lb.must("sudo serf keys -list"))
    for machine in site.machines:
        assert machine.must("stat -c %U /proc/$(systemctl show --value -p MainPID serf)") == "_cserf\n"
        assert "Warning" not in machine.journal()
    denied = site.lb.run("serf members")
    assert denied.returncode == 1 and "sudo" in denied.stderr


def test_the_rolling_restart_has_run_the_handler_on_each_machine(site):
    for web in site.webs:
        assert web.must("sudo journalctl --output=cat --unit=nginx").count("Stopped nginx") == 1
        assert "Service web is no longer in maintenance" in web.journal()


def test_restarting_each_agent_fails_no_request_and_fires_no_alert(site):
    def query(expression):
        return site.lb.run(f"promtool query instant http://localhost:9090 '{expression}'").stdout.strip()
    wait_until(lambda: "=> 3 @" in query("sum(up)"), "Prometheus scrapes the agents")
    with no_request_fails():
        for machine in site.machines:
            machine.must("sudo systemctl restart serf")
            site.wait_healthy()
    assert "=> 0 @" in query('count(max_over_time(ALERTS{alertstate="firing"}[1h])) or vector(0)')


def test_an_outage_fires_the_alert_and_the_servers_return(site):
    site.follow(OUTAGE)
    site.wait_healthy()


def test_an_invalid_configuration_fails_the_reload_and_changes_nothing(site):
    web = site.webs[0]
    web.write("/etc/serf/consul.json", '{"service": {"name": "api"}}')
    done = web.run("sudo systemctl reload serf")
    web.must("sudo rm /etc/serf/consul.json")
    assert done.returncode != 0 and "has invalid keys: service" in web.journal()
    site.wait_healthy()


def test_a_crashed_machine_leaves_the_load_balancer_and_returns_by_itself(site):
    site.webs[1].power_off(graceful=False)
    site.wait_serving("web-1")
    assert site.lb.run("sudo serf status -all -check").returncode != 0
    site.webs[1].boot()
    site.wait_healthy()


def test_the_site_returns_after_all_machines_were_shut_down(site):
    for machine in site.machines:
        machine.power_off()
    for machine in site.machines:
        machine.boot()
    site.wait_healthy()


def test_the_drop_in_of_the_manual_allows_dns_on_port_53(site):
    page = (REPOSITORY / "docs/dns.md").read_text("utf-8")
    site.lb.write("/etc/serf/dns.json", '{"dns_addr": "10.0.0.1:53"}')
    assert site.lb.run("sudo systemctl restart serf").returncode != 0
    assert "AmbientCapabilities=CAP_NET_BIND_SERVICE" in site.lb.journal()
    (site.lb.root / "etc/systemd/system/serf.service.d").mkdir()
    site.lb.write("/etc/systemd/system/serf.service.d/override.conf", re.search(r"(?ms)^# Port 53\n(.*?)^```", page)[1])
    site.lb.must("sudo systemctl daemon-reload && sudo systemctl restart serf")
    site.wait_healthy()
    site.webs[0].write("/etc/resolv.conf", "nameserver 10.0.0.1\n")
    assert "10.0.0.3" in site.webs[0].must("getent ahostsv4 web.service.serf")
