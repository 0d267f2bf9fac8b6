"""A service's checks run as soon as it stops or starts listening.

Unless a test says otherwise, checks run once an hour and have high thresholds, so only the watch can change a state."""

import contextlib
import json
import shutil
import signal
import socket
import subprocess
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from agents import OURS, TIMEOUT_S, Program, listening, next_host, next_port, wait_until
from dns_client import ask
from namespace import NEEDS_ROOT, NOBODY, can_switch_user
from nginx import without_privileges

CONNECT = "bash -c ': </dev/tcp/{host}/{port}'"
CHANGE_BURST, CHANGE_INTERVAL_S = 6, 5
PASSING, FAILING = "agent: Check of service web is passing", "agent: Check of service web is failing"  # not a finding


def check(what, **options):
    return {"url" if "://" in what else "command": what, "failure_threshold": 9, "success_threshold": 9, **options}


def listen(host, port, **options):
    return socket.create_server((host, port), family=socket.AF_INET6 if ":" in host else socket.AF_INET, **options)


class Machine:
    """An agent with the service `web`, on a port that no other test uses."""

    def __init__(self, cluster):
        self.file, self.runs_file = cluster.new_path("services", ".json"), cluster.new_path("runs", "")
        self.agent = cluster.prepare(OURS, "machine", f"-config-file={self.file}")
        self.host, self.port, self.marker_port = self.agent.host, next_port(), next_port()
        self.url, self.connect = f"tcp://{self.host}:{self.port}", CONNECT.format(host=self.host, port=self.port)
        self.settings = {"check_interval": "1h"}
        self.runs_file.touch()

    def start(self, **web):
        marker = {"port": self.marker_port, "check": f"tcp://{self.host}:{next_port()}"}  # No run puts its listener to the test.
        self.settings["services"] = {"web": {"port": self.port, **web}, "marker": marker}
        self.file.write_text(json.dumps(self.settings), "utf-8")
        self.agent.start()

    def reload(self, **settings):
        mark = self.agent.log_mark()
        self.file.write_text(json.dumps({**self.settings, **settings}), "utf-8")
        self.agent.process.send_signal(signal.SIGHUP)
        self.agent.wait_log("Reloading", since=mark)
        self.state()  # answered after the reload

    def listen(self, **options):
        return listen(self.host, self.port, **options)

    def state(self):
        return self.agent.members()["machine"]["tags"]["svc:web"].split(":")[1]

    def wait_state(self, state):
        wait_until(lambda: self.state() == state, f"web is {state}")

    def wait_polled(self):
        """Waits for two polls, which the listener of another service makes visible."""
        mark = self.agent.log_mark()
        with listen(self.host, self.marker_port):
            self.agent.wait_log("marker started listening", since=mark)
        self.agent.wait_log("marker stopped listening", since=mark)

    def counted(self, command):
        """Returns a command that records when it has run."""
        return f"{command}; status=$?; date +%s.%N >>{self.runs_file}; exit $status"

    def runs(self):
        return [float(line) for line in self.runs_file.read_text("ascii").split()]

    def wait_runs(self, count):
        wait_until(lambda: len(self.runs()) >= count, f"the check has run {count} times")

    def crash_and_return(self, start_service, **web):
        with start_service():
            self.start(**web)
            self.wait_state("passing")
            self.wait_polled()
        self.wait_state("failing")
        with start_service():
            self.wait_state("passing")


@pytest.fixture
def machine(cluster):
    return Machine(cluster)


def test_a_crashed_service_leaves_the_dns_of_another_member_and_returns(cluster, machine):
    machine.start(check=check(machine.url))
    host = next_host()
    cluster.agent(OURS, "client", f"-dns-addr={host}", host=host, join=[machine.agent])
    for _ in range(2):
        with machine.listen():
            wait_until(lambda: ask(host, "web.service.serf").texts == [machine.host], "web resolves")
            machine.wait_polled()
        wait_until(lambda: not ask(host, "web.service.serf").texts, "web no longer resolves")


@pytest.mark.parametrize("bound, options, checked", [
    ("0.0.0.0", {}, "127.0.0.1"), ("0.0.0.0", {}, "0.0.0.0"), ("127.0.0.9", {}, "127.0.0.9"), ("::1", {}, "[::1]"),
    ("::", {}, "[::1]"), ("::", {"dualstack_ipv6": True}, "127.0.0.1"), ("127.0.0.1", {}, "localhost"),
    ("::ffff:127.0.0.1", {"dualstack_ipv6": True}, "127.0.0.1"), ("::1", {}, "web.localhost")])
def test_the_listener_of_a_url_is_found(machine, bound, options, checked):
    machine.crash_and_return(lambda: listen(bound, machine.port, **options), check=check(f"tcp://{checked}:{machine.port}"))


@pytest.mark.parametrize("bound", ["member", "0.0.0.0", "127.0.0.1", "::1", "::"])
def test_a_command_check_follows_the_published_port(machine, bound):
    host = machine.host if bound == "member" else bound
    machine.crash_and_return(lambda: listen(host, machine.port), check=check(CONNECT.format(host=host, port=machine.port)))


def test_a_member_behind_nat_finds_a_listener_on_its_bind_address(machine):
    machine.agent.extra.append(f"-advertise={next_host()}")
    machine.crash_and_return(machine.listen, check=check(machine.connect))


def test_an_unrelated_listener_on_loopback_does_not_hide_a_crash(machine):
    with listen("127.0.0.1", machine.port):
        machine.crash_and_return(machine.listen, check=check(machine.connect))


def test_the_port_of_a_check_is_watched_if_it_is_not_the_published_one(machine):
    machine.crash_and_return(machine.listen, port=next_port(), check=check(machine.url))


def test_it_needs_no_privileges(cluster):
    """The sidecar runs like this, and gets its settings from variables."""
    if not can_switch_user():
        pytest.skip(NEEDS_ROOT)
    port, path = next_port(), Path(OURS.path).resolve()
    agent = cluster.prepare(Program("cserf", f"./{path.name}"), "pod")  # its parent directories may be private
    agent.launcher = ["env", "-C", path.parent, "setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups",
                      "--no-new-privs", "--bounding-set=-all", "--pdeathsig=keep"]
    agent.variables = {"SERF_AGENT_CHECK_INTERVAL": "1h", "SERF_AGENT_SERVICES": f"web=tcp://127.0.0.1:{port}"}
    with listen("0.0.0.0", port):
        agent.start().wait_log(PASSING)
        time.sleep(0.5)  # A listener that closes right after the first run would have ten seconds to return.
    agent.wait_log(FAILING)


def test_a_service_listens_until_its_last_reuseport_socket_closes(machine):
    with machine.listen(reuse_port=True):
        with machine.listen(reuse_port=True):
            machine.start(check=check(machine.counted(machine.connect)))
            machine.wait_state("passing")
        machine.wait_polled()
        assert len(machine.runs()) == 1
    machine.wait_state("failing")


def test_a_hanging_run_and_its_open_connection_do_not_delay_the_result(machine):
    with machine.listen() as listener:
        listener.settimeout(TIMEOUT_S)
        machine.start(check=check(machine.url.replace("tcp", "http"), interval="100ms", timeout="1h"))
        with listener.accept()[0] as first:
            first.recv(4096)
            first.sendall(b"HTTP/1.0 204 No Content\r\n\r\n")
        machine.wait_state("passing")
        with listener.accept()[0]:
            machine.wait_polled()
            listener.close()
            machine.wait_state("failing")


def test_a_service_without_a_check_is_not_watched(machine):
    with machine.listen():
        machine.settings["snapshot_path"] = f"{machine.file}.snapshot"
        machine.start()
        machine.agent.wait_log("marker is failing")
    machine.wait_polled()
    assert machine.state() == "passing" and not machine.agent.log_lines("web stopped listening")


@pytest.mark.parametrize("listener", ["stays", "disappears", "is invisible"])
def test_a_failure_that_no_change_of_a_listener_explains_needs_its_threshold(machine, tmp_path, listener):
    with listen(machine.host, next_port() if listener == "is invisible" else machine.port) as server:
        machine.start(check=check(machine.counted(f"test ! -e {tmp_path}/broken"), interval="100ms", timeout="1m",
                                  failure_threshold=3))
        machine.wait_state("passing")
        if listener == "disappears":
            server.close()
        machine.wait_polled()
        machine.wait_runs(len(machine.runs()) + 2)
        assert machine.state() == "passing"
        (tmp_path / "broken").touch()
        machine.wait_state("failing")
    assert machine.agent.log().partition(FAILING)[0].count("web failed") == 2


def test_a_service_that_listens_before_it_is_ready_is_rechecked_with_a_backoff(machine, tmp_path):
    ready = tmp_path / "ready"
    ready.touch()
    with machine.listen():
        machine.start(check=check(machine.counted(f"test -e {ready}")))
        machine.wait_state("passing")
        machine.wait_polled()
        ready.unlink()
    machine.wait_state("failing")
    with machine.listen():
        machine.wait_runs(2 + 5)
        assert machine.state() == "failing"
        ready.touch()
        machine.wait_state("passing")
    runs = machine.runs()[2:7]
    assert all(later - earlier >= 0.05 * 2 ** n for n, (earlier, later) in enumerate(zip(runs, runs[1:])))


def test_the_backoff_ends_at_the_interval(machine):
    """Without that limit, the 14th run would come after seven minutes."""
    with machine.listen():
        machine.start(check=check(machine.counted("false"), interval="100ms", timeout="1m"))
        machine.wait_runs(14)


def test_the_backoff_also_follows_the_start_of_the_agent_and_the_end_of_maintenance(machine, tmp_path):
    ready = tmp_path / "ready"
    with machine.listen():
        machine.start(check=check(machine.counted(f"test -e {ready}")))
        machine.wait_runs(1)
        ready.touch()
        machine.wait_state("passing")
        machine.agent.cli("maint", "-enable", "-service=web")
        ready.unlink()
        runs = len(machine.runs())
        machine.agent.cli("maint", "-disable", "-service=web")
        machine.wait_runs(runs + 1)
        ready.touch()
        machine.wait_state("passing")


def test_a_new_listener_does_not_rush_a_passing_check_to_its_threshold(machine):
    machine.start(check=check(f"! {machine.connect}", failure_threshold=2))
    machine.wait_state("passing")
    with machine.listen():
        machine.agent.wait_log("web failed")
        machine.wait_polled()
        assert machine.state() == "passing"


@pytest.mark.parametrize("kind", ["url", "connect"])
@pytest.mark.parametrize("closes_first", [True, False])
def test_a_listener_that_closes_after_each_connection_stays_passing(machine, kind, closes_first):
    """A loop around `nc -l`, whose variants close the listener before or after the connection."""
    def serve_once(listener):
        with listener:
            listener.settimeout(TIMEOUT_S)
            with listener.accept()[0]:
                if closes_first:
                    listener.close()

    with ThreadPoolExecutor() as server:  # Like nc, it is waiting already when the first check connects.
        served = server.submit(serve_once, machine.listen())
        machine.start(check=check(getattr(machine, kind), interval="3s", failure_threshold=1))
        served.result()
    machine.wait_polled()
    serve_once(machine.listen())
    machine.wait_polled()
    with machine.listen():
        assert machine.state() == "passing" and not machine.agent.log_lines(f"{FAILING}|web (started|stopped) listening")


def test_a_crash_loop_does_not_keep_a_slow_check_from_failing(machine, tmp_path):
    slow = f"{machine.connect} || {{ touch {tmp_path}/began; until test -e {tmp_path}/end; do sleep 0.1; done; false; }}"
    with machine.listen():
        machine.start(check=check(slow))
        machine.wait_state("passing")
        machine.wait_polled()
    wait_until((tmp_path / "began").exists, "the check has found the port closed")
    with machine.listen():
        machine.wait_polled()
        (tmp_path / "end").touch()
        machine.agent.wait_log(FAILING)
        wait_until(lambda: len(machine.agent.log_lines(PASSING)) == 2, "the check has run again")


def test_a_crash_loop_stays_within_the_rate_limit(machine):
    began = time.monotonic()
    with machine.listen():
        machine.start(check=check(machine.url))
        machine.wait_state("passing")
        machine.wait_polled()
        start = machine.agent.log_mark()
    for crashes in range(1, 9):
        wait_until(lambda: len(machine.agent.log_lines(FAILING, start)) == crashes, "the check fails")
        with machine.listen():
            wait_until(lambda: len(machine.agent.log_lines(PASSING, start)) == crashes, "the check passes")
            machine.wait_polled()
    updates = len(machine.agent.log_lines("EventMemberUpdate", start))
    assert CHANGE_BURST <= updates <= CHANGE_BURST + (time.monotonic() - began) / CHANGE_INTERVAL_S
    machine.wait_state("failing")


def has_lookup_socket(agent):
    """The RPC server has one of its own, with which it identifies its callers."""
    rows = [line.split() for line in Path("/proc/net/netlink").read_text("ascii").splitlines()[1:]]
    lookups = {f"socket:[{row[-1]}]" for row in rows if row[1] == "4"}  # NETLINK_SOCK_DIAG
    count = 0
    for descriptor in Path(f"/proc/{agent.process.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            count += str(descriptor.readlink()) in lookups
    return count > 1


@pytest.mark.reloads("watch_ports")
def test_it_can_be_turned_off_and_a_reload_turns_it_on_and_off(machine):
    machine.settings["watch_ports"] = False
    with machine.listen():
        machine.start(check=check(machine.counted(machine.connect)))
        machine.wait_state("passing")
        assert not has_lookup_socket(machine.agent)
        for _ in range(2):
            machine.reload(watch_ports=True)
            machine.wait_polled()
            assert has_lookup_socket(machine.agent) and len(machine.runs()) == 1
    machine.wait_state("failing")
    machine.reload()
    assert not has_lookup_socket(machine.agent)


PROXIES = {
    "nginx": (["-p", ".", "-c"], signal.SIGHUP,
              "daemon off; pid nginx.pid; error_log nginx.log; events {} "
              "http { server { access_log off; listen %s; return 200 %s; } }"),
    "haproxy": (["-W", "-db", "-f"], signal.SIGUSR2,
                "global\n maxconn 50\nfrontend web\n mode http\n timeout client 1m\n bind %s\n"
                " http-request return content-type text/plain string %s\n"),
}


def handles(process, signal_number):
    caught = Path(f"/proc/{process.pid}/status").read_text("utf-8").partition("SigCgt:")[2].split()[0]
    return int(caught, 16) >> (signal_number - 1) & 1


@pytest.mark.parametrize("name", PROXIES)
def test_a_reload_of_a_real_proxy_changes_nothing(machine, tmp_path, name):
    if not shutil.which(name):
        pytest.skip(f"{name} is not installed")
    flags, reload_signal, template = PROXIES[name]
    address, config, log = f"{machine.host}:{machine.port}", tmp_path / "proxy.conf", tmp_path / "proxy.log"

    def can_reload(loads):
        """HAProxy's master ignores the signal until some time after its new worker has begun to serve."""
        return (name == "nginx" or log.read_text("utf-8").count("Loading success") == loads) and handles(proxy, reload_signal)

    def serves(version):
        with contextlib.suppress(OSError), urllib.request.urlopen(f"http://{address}/", timeout=TIMEOUT_S) as response:
            return response.read().decode() == version

    config.write_text(without_privileges(template % (address, "v1"), tmp_path), "utf-8")
    with log.open("ab") as output, subprocess.Popen([name, *flags, config], cwd=tmp_path, stderr=output) as proxy:
        try:
            wait_until(lambda: listening(machine.host, machine.port), f"{name} listens")
            machine.start(check=check(f"http://{address}/"))
            machine.wait_state("passing")
            for loads, version in enumerate(("v2", "v3", "v4"), 1):
                wait_until(lambda: can_reload(loads), f"{name} is ready for a reload")
                config.write_text(without_privileges(template % (address, version), tmp_path), "utf-8")
                proxy.send_signal(reload_signal)
                wait_until(lambda: serves(version), f"{name} has reloaded")
                machine.wait_polled()
            assert not machine.agent.log_lines(f"web (stopped listening|failed)|{FAILING}")
        finally:
            proxy.terminate()
    machine.wait_state("failing")


@pytest.mark.parametrize("options, maintenance, outages", [
    ({}, None, 2), ({"discovery_only": True}, None, 0), ({}, ["-service=web"], 0), ({}, [], 0), ({}, ["-service=marker"], 2),
], ids=["crashes", "discovery only", "deploys", "machine drained", "another service drained"])
def test_only_unplanned_outages_are_counted(machine, options, maintenance, outages):
    agent, address = machine.agent, f"{machine.host}:{next_port()}"
    machine.settings["http_addr"] = address
    machine.start(check=check(machine.url, interval="100ms", failure_threshold=1, success_threshold=1, **options))
    agent.wait_log(FAILING)
    for _ in range(2):
        mark = agent.log_mark()
        with machine.listen():
            agent.wait_log(PASSING, since=mark)
            if maintenance is not None:
                agent.cli("maint", "-enable", *maintenance)
            mark = agent.log_mark()
        agent.wait_log(FAILING, since=mark)
        if maintenance is not None:
            agent.cli("maint", "-disable", *maintenance)
    with urllib.request.urlopen(f"http://{address}/metrics", timeout=TIMEOUT_S) as page:
        assert f'serf_check_outages_total{{service="web",check="default"}} {outages}\n' in page.read().decode()
