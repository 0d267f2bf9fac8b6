"""Runs examples/dns, and the load balancers that use DNS, with the real program, against a real agent."""

import collections
import contextlib
import csv
import http.client
import http.server
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import threading
from pathlib import Path

import pytest

import nginx
import protocol
import proxies
from agents import OURS, REPOSITORY, environment, listening, next_host, wait_until
from dns_client import TXT, announce, ask
from name_server import NXDOMAIN, SRV

WEB = {"svc:web": "8080:passing"}
BACKENDS = 100
LOCALHOST = "127.0.0.1"
EXAMPLES = {"dnsmasq": "dns/dnsmasq.conf", "unbound": "dns/unbound.conf", "CoreDNS": "dns/Corefile",
            "systemd-resolved": "dns/resolved.conf", "Prometheus": "dns/prometheus.yml",
            "HAProxy": "load-balancers/haproxy-dns.cfg", "nginx": "load-balancers/nginx-dns.conf"}


def recipe(program):
    return (REPOSITORY / "examples" / EXAMPLES[program]).read_text("utf-8")


def installed(program):
    build = REPOSITORY / "build"
    path = shutil.which(program, path=f"{os.environ['PATH']}:{build}/kubernetes/bin:{build}/resolved:/lib/systemd")
    if not path:
        pytest.skip(f"{program} is not installed")
    return path


@pytest.fixture(name="write")
def _write(tmp_path):
    def write(name, text):
        (tmp_path / name).write_text(text, "utf-8")
        return tmp_path / name
    return write


@pytest.fixture(name="start")
def _start(tmp_path, cluster):
    """Starts a server for the rest of the test. Its output is shown if the test fails."""
    servers = []

    def start(*command):
        with open(tmp_path / "servers.log", "ab") as log:
            servers.append(subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=tmp_path))
    yield start
    for server in servers:
        server.kill()
        server.wait()
    if servers:
        print((tmp_path / "servers.log").read_text("utf-8", "replace")[-5000:])


@pytest.fixture(name="agent")
def _agent(cluster):
    return cluster.agent(OURS, "client", f"-dns-addr={LOCALHOST}", config={"suspicion_time": "1h"}, log_level="info")


class Backend(http.server.ThreadingHTTPServer):
    """Answers every request with a metric that names the address at which it was asked."""

    request_queue_size = 256

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            body = f'backend{{address="{self.connection.getsockname()[0]}"}} 1\n'.encode()
            self.send_response(200)
            self.send_header("Content-Type", "text/plain; version=0.0.4")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    def __init__(self, host):
        super().__init__((host, 8080), self.Handler, bind_and_activate=False)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.socket.bind((host, 8080))  # server_bind would look up the host's name
        self.server_activate()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def handle_error(self, *_):
        """HAProxy ends its health checks with a reset."""

    def stop(self):
        self.shutdown()
        self.server_close()


@pytest.fixture(name="backends")
def _backends(agent):
    """The addresses of 100 instances of the service `web`. One server stands in for all of them."""
    server = Backend("0.0.0.0")
    yield announce(agent, BACKENDS, WEB)
    server.stop()


def get(port, path="/"):
    with contextlib.closing(http.client.HTTPConnection(LOCALHOST, port, timeout=30)) as client:
        client.request("GET", path)
        response = client.getresponse()
        return response.status, response.read().decode()


def backend_of_request():
    """Sends a request through the load balancer, and returns the address that has served it."""
    status, body = get(80)
    assert status == 200, body
    return body.split('"')[1]


def test_dig_prints_what_the_first_example_shows(agent):
    installed("dig")
    protocol.exchange(agent, protocol.push_pull([
        protocol.node_state(name, host, meta=b"\xff" + protocol.pack(WEB))
        for name, host in (("web-1", "10.0.0.5"), ("web-2", "10.0.0.7"))]))
    wait_until(lambda: len(agent.members()) == 3, "the members are known")
    examples = re.findall(r"(?m)^\$ (dig .*)\n([^$`]+)", (REPOSITORY / "docs/dns.md").read_text("utf-8"))
    assert len(examples) == 2
    for command, output in examples:
        printed = subprocess.check_output(command.split(), text=True, timeout=75)
        assert sorted(printed.splitlines()) == sorted(output.splitlines())


# --- resolvers ---


@pytest.fixture
def network_for_resolved(private_network):
    """Lets systemd-resolved bind port 53, and gives it the configured link without which it asks no server.

    `make test-all` provides the program with tools/unpack-resolved."""
    installed("systemd-resolved")
    first_port = Path("/proc/sys/net/ipv4/ip_unprivileged_port_start")
    before = first_port.read_text("ascii")
    first_port.write_text("53", "ascii")
    subprocess.run(["ip", "-batch", "-"], text=True, check=True,
                   input="link add name dns0 type veth peer name dns1\naddress add 10.74.0.1/24 dev dns0\n"
                         "link set dns0 up\nlink set dns1 up\n")
    yield
    subprocess.run(["ip", "link", "delete", "dns0"], check=True)
    first_port.write_text(before, "ascii")


def start_resolver(program, start, write):
    """Starts a resolver on port 53 with the example's configuration, and returns its address once it answers."""
    path, host = installed(program.lower()), LOCALHOST
    config = recipe(program).replace("10.0.0.5:", f"{LOCALHOST}:")
    if program == "dnsmasq":
        # With --no-daemon, it neither writes a PID file nor drops privileges, which fails in a user namespace.
        start(path, "--no-daemon", "--no-resolv", "--no-hosts", "--bind-interfaces", f"--listen-address={host}",
              f"--conf-file={write('dnsmasq.conf', config)}")
    elif program == "unbound":
        settings = [f"interface: {host}", 'chroot: ""', 'username: ""', 'pidfile: ""', 'directory: ""', "use-syslog: no",
                    "qname-minimisation-strict: yes", "harden-below-nxdomain: yes", "use-caps-for-id: yes"]
        start(path, "-d", "-c", write("unbound.conf", config + "server:\n  " + "\n  ".join(settings) + "\n"))
    elif program == "CoreDNS":
        start(path, "-conf", write("Corefile", config))
    else:
        # It gets private directories, and a user ID other than 0 so that it does not switch to its own.
        host = "127.0.0.53"
        start("unshare", "--user", "--map-user=1", "--map-group=1", "--keep-caps", "--mount", "sh", "-ec",
              'mount -t tmpfs none /run; mount -t tmpfs none /etc/systemd; mkdir -p /run/systemd/resolve; '
              'cp "$1" /etc/systemd/resolved.conf; SYSTEMD_LOG_TARGET=console exec "$0"',
              path, write("resolved.conf", config + "LLMNR=no\nMulticastDNS=no\n"))

    def answers():
        try:
            return bool(ask(host, "client.node.serf", port=53).texts)
        except OSError as error:
            return False, error
    wait_until(answers, f"{program} answers")
    return host


def with_resolver(host, write):
    """Returns a command prefix that gives a program its own resolv.conf."""
    return ["unshare", "--mount", "sh", "-ec",
            'mount --bind "$0" /etc/resolv.conf; mount --bind "$1" /etc/nsswitch.conf; shift; exec "$@"',
            write("resolv.conf", f"nameserver {host}\n"), write("nsswitch.conf", "hosts: dns\n")]


@pytest.fixture(name="resolver", params=[
    "dnsmasq", "unbound", "CoreDNS", pytest.param("systemd-resolved", marks=pytest.mark.slow)])
def _resolver(request, agent, start, write):
    if request.param == "systemd-resolved":
        request.getfixturevalue("network_for_resolved")
    return start_resolver(request.param, start, write)


def test_a_local_resolver_forwards_to_the_agent(agent, resolver):
    hosts = announce(agent, BACKENDS, {**WEB, "version": "1.2.3", "http": "81"})

    def records(name, *kind):
        return sorted(ask(resolver, name, *kind, port=53, tcp=True).texts)
    assert records("web.service.serf") == records("1.2.3.version.tag.serf") == sorted(hosts)
    for name, port in ("_web._tcp.service.serf", 8080), ("_http._tcp.1.2.3.version.tag.serf", 81):
        assert [text.lower() for text in records(name, SRV)] == [f"{port} web-{n:04}.node.serf" for n in range(BACKENDS)]


@pytest.fixture(name="neighbors")
def _neighbors(agent):
    """Four instances of `web` in the examples' subnet, in which this machine has an address too."""
    subprocess.run(["ip", "-batch", "-"], text=True, check=True,
                   input="link add name lan0 type veth peer name lan1\naddress add 10.0.0.1/24 dev lan0\n"
                         "link set lan0 up\nlink set lan1 up\n")
    hosts = [f"10.0.0.{number}" for number in range(2, 6)]
    protocol.exchange(agent, protocol.push_pull([
        protocol.node_state(f"web-{host[-1]}", host, meta=b"\xff" + protocol.pack({**WEB, "role": "web"}))
        for host in hosts]))
    wait_until(lambda: len(agent.members()) == 5, "the members are known")
    yield hosts
    subprocess.run(["ip", "link", "delete", "lan0"], check=True)


def test_an_ordinary_program_gets_rotation_and_reverse_lookups_through_a_resolver(neighbors, resolver, write):
    script = """if True:
        import json, socket
        def addresses(name):
            return [info[4][0] for info in socket.getaddrinfo(name, 80, type=socket.SOCK_STREAM)]
        print(json.dumps([[addresses("web.one.serf")[0] for _ in range(60)], addresses("WEB.service.serf"),
                          addresses("web-2.node.serf") + addresses("0a000003.addr.serf"),
                          socket.getnameinfo(("10.0.0.4", 0), 0)[0]]))"""
    firsts, everything, single, name = json.loads(subprocess.check_output(
        [*with_resolver(resolver, write), sys.executable, "-c", script], timeout=75))
    assert name.lower() == "web-4.node.serf"
    assert sorted(everything) == neighbors and single == neighbors[:2]
    counts = collections.Counter(firsts)
    assert all(counts[host] >= 10 for host in neighbors), counts  # 15 each, unless the resolver repeats a query


def test_a_resolver_passes_on_the_order_and_the_tags(neighbors, resolver):
    nearest_first = ask(LOCALHOST, "web.role.near.serf").texts
    for _ in range(20):
        assert ask(resolver, "web.role.near.serf", port=53).texts == nearest_first
    assert {ask(resolver, "web.service.serf", port=53).texts[0] for _ in range(40)} == set(neighbors)
    assert b"role=web" in ask(resolver, "web-2.node.serf", TXT, port=53).texts[0]


def test_a_resolver_follows_each_change_at_once(agent, resolver):
    assert ask(resolver, "web.service.serf", port=53).result == NXDOMAIN
    hosts = announce(agent, 2, WEB)
    assert sorted(ask(resolver, "web.service.serf", port=53).texts) == hosts
    announce(agent, 1, {"svc:web": "8080:failing"}, incarnation=2)
    assert ask(resolver, "web.service.serf", port=53).texts == hosts[1:]


def test_glibc_spreads_lookups_evenly_and_gets_large_answers_over_tcp(cluster, write):
    agent = cluster.agent(OURS, "client", f"-dns-addr={LOCALHOST}:53", config={"suspicion_time": "1h"})
    hosts = announce(agent, BACKENDS, WEB)
    pair = announce(agent, 2, {**WEB, "role": "pair"}, incarnation=2)
    script = """if True:
        import json, socket
        def addresses(name):
            return [info[4][0] for info in socket.getaddrinfo(name, 80, type=socket.SOCK_STREAM)]
        print(json.dumps([[addresses("pair.role.tag.serf")[0] for _ in range(200)], addresses("web.service.serf"),
                          socket.gethostbyaddr("127.9.0.1")[0]]))"""
    firsts, everything, name = json.loads(subprocess.check_output(
        [*with_resolver(LOCALHOST, write), sys.executable, "-c", script], timeout=75))
    assert collections.Counter(firsts) == {host: 100 for host in pair}
    assert sorted(everything) == sorted(hosts)
    assert name == "web-0000.node.serf"


# --- load balancers ---


class HAProxy:
    def __init__(self, start, write, config):
        path = write("haproxy.cfg", f"global\n  maxconn 200\n  nbthread 1\n  stats socket ipv4@{LOCALHOST}:9999\n{config}")
        start(installed("haproxy"), "-db", "-f", path)
        wait_until(lambda: listening(LOCALHOST, 9999), "HAProxy listens")

    @staticmethod
    def servers(column="srv_addr"):
        """Returns the addresses, or another column, of the servers that are up."""
        with socket.create_connection((LOCALHOST, 9999), 30) as client, client.makefile() as response:
            client.sendall(b"show servers state\n")
            rows = list(csv.DictReader(response.read().partition("# ")[2].splitlines(), delimiter=" "))
        return sorted(row[column] for row in rows if row["srv_op_state"] == "2")

    def wait_servers(self, hosts):
        wait_until(lambda: ((up := self.servers()) == sorted(hosts), up), f"HAProxy has {len(hosts)} servers")


@pytest.mark.parametrize("records", ["SRV", "A"])
def test_haproxy_balances_over_100_backends_and_follows_their_health(agent, backends, start, write, records):
    config = recipe("HAProxy")
    if records == "A":
        config = proxies.with_a_records(config)
    haproxy = HAProxy(start, write, config)
    haproxy.wait_servers(backends)
    assert {backend_of_request() for _ in range(2 * BACKENDS)} == set(backends)
    announce(agent, 40, {"svc:web": "8080:failing"}, incarnation=2)
    haproxy.wait_servers(backends[40:])
    assert {backend_of_request() for _ in range(2 * BACKENDS)} == set(backends[40:])


def test_haproxy_takes_weights_from_srv_records_in_steps_of_256(agent, backends, start, write):
    announce(agent, 2, {"svc:web": "8080:passing:512"}, incarnation=2)
    announce(agent, 1, {"svc:web": "8080:passing:768"}, incarnation=3)
    haproxy = HAProxy(start, write, recipe("HAProxy"))
    haproxy.wait_servers(backends)
    assert haproxy.servers("srv_uweight") == ["1"] * (BACKENDS - 2) + ["2", "3"]


def test_nginx_balances_over_100_backends_and_follows_their_health(agent, backends, start, write, tmp_path):
    config = (f"daemon off; master_process off; pid {tmp_path}/nginx.pid; events {{}}\n"
              f"http {{ {recipe('nginx').replace('listen', 'access_log off; listen')} }}")
    start(installed("nginx"), "-e", "stderr", "-c", write("nginx.conf", nginx.without_privileges(config, tmp_path)))
    wait_until(lambda: listening(LOCALHOST, 80), "nginx listens")
    seen = set()
    wait_until(lambda: seen.update(backend_of_request() for _ in range(BACKENDS)) or seen == set(backends),
               "each backend has served a request")
    announce(agent, BACKENDS - 1, {"svc:web": "8080:maint"}, incarnation=2)
    wait_until(lambda: {backend_of_request() for _ in range(10)} == {backends[-1]}, "only one backend is used")


class Load:
    """Sends requests from several threads, without retries, and counts the results."""

    def __init__(self):
        self.served, self.failures, self.stopping = [], [], threading.Event()
        self.threads = [threading.Thread(target=self._run) for _ in range(4)]

    def _run(self):
        while not self.stopping.wait(0.01):
            try:
                self.served.append(backend_of_request())
            except (AssertionError, OSError, http.client.HTTPException) as error:
                self.failures.append(repr(error))

    def wait_served(self, count):
        goal = len(self.served) + count
        wait_until(lambda: len(self.served) >= goal or self.failures, f"{count} more requests are served")

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        for thread in self.threads:
            thread.join()


@pytest.mark.slow
def test_a_rolling_restart_behind_haproxy_fails_no_request(cluster, start, write):
    """Restarts 20 backends with their agents, each after a drain, and the balancer's agent twice in between."""
    hosts = [next_host() for _ in range(20)]
    servers = {host: Backend(host) for host in hosts}
    config = {"services": {"web": {"port": 8080}}, "retry_join": hosts[:3], "leave_on_terminate": True}
    agents = [cluster.agent(OURS, f"web-{number}", host=host, config=config, log_level="info")
              for number, host in enumerate(hosts)]
    drain, resume = "serf maint -enable -service=web; sleep 3", "serf maint -disable -service=web -wait=1m"

    def shell(agent, script):
        subprocess.run(["sh", "-ec", f'serf() {{ "$0" "$@"; }}\n{script}', OURS.path], check=True, timeout=75,
                       env=environment(SERF_RPC_ADDR=agent.rpc_address), stdout=subprocess.DEVNULL)

    def start_balancer_agent(seeds):
        return cluster.agent(OURS, "balancer", f"-dns-addr={LOCALHOST}", host=balancer_host, log_level="info",
                             config={"retry_join": seeds})
    balancer_host = next_host()
    balancer = start_balancer_agent(hosts[:3])
    haproxy = HAProxy(start, write, recipe("HAProxy"))
    try:
        haproxy.wait_servers(hosts)
        with Load() as load:
            for number, host in enumerate(hosts):
                shell(agents[number], drain)
                servers.pop(host).stop()
                agents[number].terminate()
                servers[host] = Backend(host)
                agent = cluster.agent(OURS, f"web-{number}", host=host, config=config, log_level="info")
                shell(agent, resume)
                haproxy.wait_servers(hosts)
                if number in (5, 15):
                    # It is down for a while, and then cannot reach its seed for a while.
                    (balancer.interrupt if number == 5 else balancer.kill)()
                    load.wait_served(1000)
                    balancer = start_balancer_agent([next_host()])
                    load.wait_served(1000)
                    assert haproxy.servers() == sorted(hosts)
                    balancer.join(agent)
    finally:
        for server in servers.values():
            server.stop()
    print(f"{len(load.failures)} of {len(load.served) + len(load.failures)} requests failed")
    assert not load.failures
    assert set(load.served) == set(hosts)


# --- monitoring ---


@pytest.mark.slow
def test_prometheus_discovers_and_scrapes_100_backends(agent, backends, start, write, tmp_path):
    config = write("prometheus.yml", "global:\n  scrape_interval: 2s\n" + recipe("Prometheus"))
    program = installed("prometheus")
    start(*with_resolver(start_resolver("dnsmasq", start, write), write), program, f"--config.file={config}",
          f"--storage.tsdb.path={tmp_path}/data", f"--web.listen-address={LOCALHOST}:9090")
    wait_until(lambda: listening(LOCALHOST, 9090) and get(9090, "/-/ready")[0] == 200, "Prometheus is ready")

    def wait_scraped(hosts):
        def scraped():
            series = json.loads(get(9090, "/api/v1/query?query=backend")[1])["data"]["result"]
            seen = sorted(each["metric"]["address"] for each in series)
            return seen == sorted(hosts), seen
        wait_until(scraped, f"Prometheus scrapes {len(hosts)} backends")
    wait_scraped(backends)
    announce(agent, 40, {"svc:web": "8080:failing"}, incarnation=2)
    wait_scraped(backends[40:])
