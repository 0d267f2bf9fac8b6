"""Runs examples/http-clients in the real runtimes, under steady requests to three instances of a service.

Every request is a POST, which no client library repeats by itself. Suspicions last an hour, so that only
`failover_time` can take a dead machine out of DNS."""

import concurrent.futures
import contextlib
import http.client
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

import pytest

import nginx
from agents import OURS, REPOSITORY, TIMEOUT_S, listening, next_host, wait_until
from dns_client import ask
from namespace import require_nft
from node_packages import require_node
from steady_requests import Result, SteadyRequests
from web_machines import PORT, firewall

pytestmark = pytest.mark.unsanitized

EXAMPLE = REPOSITORY / "examples/http-clients"
DRIVERS = Path(__file__).with_name("client_drivers")
LOCALHOST = "127.0.0.1"
# The JVM's lookups wait for each other, and would pile up on a busy machine.
REQUESTS_PER_S = {"java": 10, "go": 30, "node": 30, "python": 30}
DELAYED_S = 0.2
FAILOVER = {"suspicion_time": "1h", "failover_time": "500ms"}
RUNTIMES = ["java", "go", "node", "python"]
# These look a name up only to open a connection. Java's HttpClient does so for each request.
STICKY_CLIENTS = [("go", "default"), ("node", "default"), ("node", "fetch"), ("python", "default")]


def read(name):
    return (EXAMPLE / name).read_text("utf-8")


def installed(program):
    return shutil.which(program) or pytest.skip(f"{program} is not installed: tools/install-packages test slow-test")


def build(runtime, directory, java_edits=()):
    """Puts the example's code and the driver that calls it into a directory, and returns the command that runs them."""
    shutil.copytree(DRIVERS, directory, dirs_exist_ok=True)
    shutil.copytree(EXAMPLE, directory, dirs_exist_ok=True)
    if runtime == "java":
        for old, new in java_edits:
            source = (directory / "Services.java").read_text("utf-8")
            assert old in source
            (directory / "Services.java").write_text(source.replace(old, new), "utf-8")
        subprocess.run([installed("javac"), "Services.java", "Driver.java"], cwd=directory, check=True)
        return [*re.search(r"(?m)^\$ (java .*) -jar app.jar$", read("README.md"))[1].split(), "-XX:TieredStopAtLevel=1", "Driver"]
    if runtime == "go":
        subprocess.run([installed("go"), "build", "-o", "driver", "driver.go", "services.go"], cwd=directory, check=True)
        return ["./driver"]
    if runtime == "node":
        require_node()
        return ["node", "driver.mjs"]
    return [sys.executable, "driver.py"]


class RequestFailed(Exception):
    pass


class Driver:
    """A runtime's process, which resolves names through the agent. Calling it sends one request and returns the body."""

    def __init__(self, directory, command, mode, path):
        (directory / "resolv.conf").write_text(f"nameserver {LOCALHOST}\n", "utf-8")
        (directory / "nsswitch.conf").write_text("hosts: dns\n", "utf-8")
        script = 'for file in resolv.conf nsswitch.conf; do mount --bind $file /etc/$file; done; exec "$@"'
        self.process = subprocess.Popen(
            ["unshare", "--mount", "sh", "-ec", script, "sh", *command, mode, f"http://web.one.serf:{PORT}{path}"],
            cwd=directory, env={"PATH": os.environ["PATH"]}, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.pending = {}
        self.reader = threading.Thread(target=self._read)
        self.reader.start()

    def _read(self):
        for line in self.process.stdout:
            number, result, detail = line.rstrip("\n").split(" ", 2)
            self.pending.pop(int(number)).set_result((result, detail))

    def __call__(self, number=0):
        self.pending[number] = answer = concurrent.futures.Future()
        os.write(self.process.stdin.fileno(), f"{number}\n".encode())
        result, detail = answer.result(TIMEOUT_S)
        if result != "ok":
            raise RequestFailed(detail)
        return detail

    def close(self):
        self.process.kill()
        self.reader.join()
        self.process.communicate()


class Site:
    """The client's agent, and three machines that each have an agent and nginx as the service `web`."""

    def __init__(self, cluster, stack, server_settings):
        self.cluster, self.stack, self.servers, self.drained = cluster, stack, {}, set()
        seed = cluster.agent(OURS, "client", f"-dns-addr={LOCALHOST}:53", config=FAILOVER)
        self.agents = {host: self._add_machine(host, seed, server_settings) for host in (next_host() for _ in range(3))}
        cluster.wait_all_alive()
        self._wait_for_dns()

    def _add_machine(self, host, seed, settings):
        directory = self.cluster.directory / host
        directory.mkdir()
        config = f"""daemon off; master_process off; pid {directory}/nginx.pid; events {{}}
            http {{ server {{
                listen {host}:{PORT}; access_log off; {settings}
                location / {{ return 200 $server_addr; }}
                location /counted {{ access_log {directory}/counted.log; return 200 $server_addr; }}
                location /no-response {{ access_log {directory}/no-response.log; return 444; }}
            }} }}"""
        (directory / "nginx.conf").write_text(nginx.without_privileges(config, directory), "utf-8")
        self.servers[host] = subprocess.Popen([installed("nginx"), "-e", "stderr", "-c", directory / "nginx.conf"])
        self.stack.callback(self.crash_service, host)
        wait_until(lambda: listening(host, PORT), "nginx listens")
        return self.cluster.agent(OURS, f"web-{len(self.servers)}", host=host, join=[seed],
                                  config={**FAILOVER, "services": {"web": f"http://{host}:{PORT}/"}})

    def _wait_for_dns(self):
        wanted = set(self.agents) - self.drained
        wait_until(lambda: ((seen := set(ask(LOCALHOST, "web.service.serf", port=53).texts)) == wanted, seen),
                   f"DNS lists {wanted}")

    def drain(self, host):
        """Returns the time of the command, once the client's agent knows of it."""
        began = time.monotonic()
        self.agents[host].cli("maint", "-enable", "-service=web")
        self.drained.add(host)
        self._wait_for_dns()
        return began

    def resume(self, host):
        self.agents[host].cli("maint", "-disable", "-service=web")
        self.drained.remove(host)
        self._wait_for_dns()

    def counted_posts(self):
        """Returns how many POSTs to /counted have arrived. nginx logs them before it answers a later request."""
        for host in self.servers:
            with contextlib.closing(http.client.HTTPConnection(host, PORT, timeout=TIMEOUT_S)) as connection:
                connection.request("GET", "/")
                connection.getresponse()
        return sum(log.read_text("utf-8").count('"POST ') for log in self.cluster.directory.glob("*/counted.log"))

    def crash_service(self, host):
        self.servers[host].kill()
        self.servers[host].wait()

    def crash_machine(self, host):
        require_nft()
        self.stack.enter_context(firewall("dead", f"ip saddr {host} drop; ip daddr {host} drop"))


@pytest.fixture(scope="module", name="programs")
def _programs(tmp_path_factory):
    """Returns the directory and the command of a runtime's driver, which is built on first use."""
    made = {}

    def programs(runtime, java_edits):
        if (runtime, java_edits) not in made:
            directory = tmp_path_factory.mktemp(runtime)
            made[runtime, java_edits] = directory, build(runtime, directory, java_edits)
        return made[runtime, java_edits]
    return programs


@pytest.fixture(name="start")
def _start(cluster, programs):
    """Starts a site and a client, which uses the example's code unless `mode` names one of the runtime's own clients."""
    with contextlib.ExitStack() as stack:
        def start(runtime, mode="recipe", path="/", server_settings="", without=None, java_edits=()):
            directory, command = programs(runtime, java_edits)
            site = Site(cluster, stack, server_settings)
            command = [word for word in command if not without or without not in word]
            return site, stack.enter_context(contextlib.closing(Driver(directory, command, mode, path)))
        yield start


@contextlib.contextmanager
def under_load(driver, runtime):
    """Yields the load, and an instance that it reaches. No request may fail."""
    driver()  # waits for the runtime to start, so that the other requests do not pile up meanwhile
    with SteadyRequests(driver, REQUESTS_PER_S[runtime]) as load:
        yield load, next_results(load, 5)[-1].body
    assert not load.errors()


def next_results(load, count):
    """Waits for the results of the next requests that are sent."""
    numbers = range(load.sent, load.sent + count)

    def ended():
        results = [result for result in list(load.results) if result.number in numbers]
        return len(results) == count and results
    return wait_until(ended, f"{count} more requests have ended")


def hosts(results):
    return {result.body for result in results}


def last_started(results, since):
    return round(max([0, *(result.started - since for result in results)]), 2)


def record_drain(record_property, results, drained, began):
    record_property("seconds until the drained instance got its last request:",
                    last_started([result for result in results if result.body == drained], began))


@pytest.mark.parametrize("runtime, mode", [
    ("node", "recipe"), ("python", "recipe"),
    *(pytest.param(*large, marks=pytest.mark.slow) for large in [("go", "recipe"), ("java", "recipe"), ("java", "default")])])
def test_a_client_leaves_a_drained_instance_as_soon_as_dns_does(start, runtime, mode, record_property):
    site, driver = start(runtime, mode)
    with under_load(driver, runtime) as (load, drained):
        began = site.drain(drained)
        assert hosts(next_results(load, 15)) == set(site.agents) - {drained}
    record_drain(record_property, load.results, drained, began)


@pytest.mark.slow
@pytest.mark.parametrize("crash", [Site.crash_service, Site.crash_machine])
@pytest.mark.parametrize("runtime", RUNTIMES)
def test_no_request_that_is_sent_after_a_crash_fails(start, runtime, crash, record_property):
    site, driver = start(runtime)
    with under_load(driver, runtime) as (load, crashed):
        next_results(load, 2 * load.rate)  # the agents exchange their first heartbeats
        with load.paused():
            crash(site, crashed)
            began = time.monotonic()
        results = next_results(load, 3 * load.rate)
    assert hosts(results) == set(site.agents) - {crashed}
    delayed = [result for result in results if result.seconds > DELAYED_S]
    record_property(f"requests that took over {DELAYED_S} s:", len(delayed))
    record_property("seconds until the last of them was sent:", last_started(delayed, began))
    record_property("seconds that the slowest took:", round(max(result.seconds for result in results), 2))


@pytest.mark.slow
@pytest.mark.parametrize("runtime", RUNTIMES)
def test_a_refused_connection_is_retried_on_another_instance(start, runtime):
    """The instance's agent is paused, so that the crashed service stays in DNS."""
    site, driver = start(runtime)
    crashed, *others = site.agents
    site.agents[crashed].process.send_signal(signal.SIGSTOP)
    site.stack.callback(site.agents[crashed].process.send_signal, signal.SIGCONT)
    site.crash_service(crashed)
    assert {driver() for _ in range(6)} == set(others)
    assert crashed in ask(LOCALHOST, "web.service.serf", port=53).texts


@pytest.mark.slow
@pytest.mark.parametrize("runtime", RUNTIMES)
def test_a_post_that_reached_a_server_is_not_repeated(start, runtime, tmp_path):
    _, driver = start(runtime, path="/no-response")
    with pytest.raises(RequestFailed):
        driver()
    assert sum(log.read_text("utf-8").count('"POST ') for log in tmp_path.glob("*/no-response.log")) == 1


@pytest.mark.slow
def test_java_sends_a_post_exactly_once_if_its_connection_opens_just_as_the_timeout_fires(start):
    """The short timeout makes that race common."""
    edits = ("ofMillis(250)", "ofMillis(2)"), ("retries = 30", "retries = 1000000"), ("sleep(50)", "sleep(0)")
    site, driver = start("java", path="/counted", java_edits=edits)
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        answers = list(pool.map(driver, range(500)))
    assert site.counted_posts() == len(answers)


@pytest.mark.slow
def test_java_does_not_repeat_a_post_whose_response_has_timed_out(start):
    site, driver = start("java", path="/counted")
    for server in site.servers.values():
        server.send_signal(signal.SIGSTOP)
    with pytest.raises(RequestFailed, match="request timed out"):
        driver()
    for server in site.servers.values():
        server.send_signal(signal.SIGCONT)
    assert site.counted_posts() == 1


@pytest.mark.slow
@pytest.mark.parametrize("runtime", RUNTIMES)
def test_a_client_finds_a_service_as_soon_as_it_is_back_in_dns(start, runtime):
    site, driver = start(runtime)
    for host in site.agents:
        site.drain(host)
    with pytest.raises(RequestFailed):
        driver()
    site.resume(host)
    assert driver() == host


@pytest.mark.slow
@pytest.mark.parametrize("runtime, mode, without", [*((*each, None) for each in STICKY_CLIENTS),
                                                    ("java", "default", "serf.security")])
def test_a_client_without_the_settings_stays_on_a_drained_instance(start, runtime, mode, without):
    """The example says so, and it shows that the other tests can tell the difference."""
    site, driver = start(runtime, mode, without=without)
    drained = driver()
    site.drain(drained)
    assert drained in [driver() for _ in range(50)][-10:]


@pytest.mark.slow
@pytest.mark.parametrize("runtime, mode", STICKY_CLIENTS)
def test_a_default_client_leaves_a_drained_instance_that_limits_the_age_of_connections(start, runtime, mode, record_property):
    """It sends one request at a time, because concurrent ones would replace some connections by chance."""
    site, driver = start(runtime, mode, server_settings=read("keepalive.conf"))
    drained, results = driver(), []
    began = site.drain(drained)

    def has_left():
        results.append(Result(len(results), time.monotonic(), 0, driver(), ""))
        return len(results) >= 10 and drained not in hosts(results[-10:])
    wait_until(has_left, "ten requests in a row go to other instances")
    record_drain(record_property, results, drained, began)
