"""Instances of the service `web` with their agents, and several proxies side by side in front of them."""

import contextlib
import re
import ssl
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

import proxies
from agents import OURS, timeout_after, wait_until
from namespace import require_nft
from steady_requests import HttpClient, SteadyRequests, request
from web_machines import PORT, WebMachine

RATE = 60  # requests per second, to all proxies together
ANY_CERTIFICATE = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
ANY_CERTIFICATE.check_hostname, ANY_CERTIFICATE.verify_mode = False, ssl.CERT_NONE


def has_tls(proxy):
    return "-cert" in proxy.recipe.name


def client_of(proxy, path="/", host=proxies.HOST):
    return HttpClient(host, proxy.port, path, tls=ANY_CERTIFICATE if has_tls(proxy) else None)


class Site:
    def __init__(self, cluster, recipes, stack):
        self.cluster, self.recipes, self.stack = cluster, recipes, stack
        self.proxies, self.loads, self.machines, self.agents = {}, {}, [], []
        self.variables = {}  # for the proxies
        self.agent = cluster.agent(OURS, "lb", f"-dns-addr={proxies.HOST}", config={"failover_time": "500ms"})

    def start(self, instances, **options):
        for machine in [WebMachine(self.cluster.directory, **options) for _ in range(instances)]:
            self.add(machine)
        self.wait_listed(self.machines)
        self.start_proxies()
        self.wait_balanced(self.machines)
        return self.machines

    def add(self, machine):
        self.stack.callback(machine.crash)
        machine.wait_listening()
        self.machines.append(machine)
        self.agents.append(self.cluster.agent(OURS, f"web-{len(self.agents)}", host=machine.host, join=[self.agent],
                                              config=machine.agent_config(OURS.path, interval="1s", timeout="10s")))

    def start_proxies(self):
        discovery = proxies.Discovery(f"{proxies.HOST}:7375", serf=OURS.path, rpc_address=self.agent.rpc_address)
        for recipe in self.recipes:
            proxy = proxies.Proxy(recipe, discovery, self.cluster.directory)
            proxy.variables.update(self.variables)
            self.proxies[recipe.name] = self.stack.enter_context(proxy.running())

    def start_again(self, agent):
        return self.cluster.agent(OURS, agent.name, *agent.extra, host=agent.host, config=agent.config)

    def reload(self):
        for proxy in self.proxies.values():
            proxy.reload()
        wait_until(lambda: all(proxy.is_loaded() for proxy in self.proxies.values()), "the proxies have reloaded")

    def wait_servers(self, machines, backups=()):
        """Waits until each HAProxy runs a rendered file with exactly these servers."""
        def servers(proxy):
            found = re.findall(r"(?m)^ +server \S+ (\S+):[1-9]\d* .*?( backup)?$", proxy.config.read_text("utf-8"))
            return proxy.is_loaded() and sorted(found)
        expected = sorted([(each.host, "") for each in machines] + [(each.host, " backup") for each in backups])
        for name, proxy in self.proxies.items():
            wait_until(lambda: ((seen := servers(proxy)) == expected, seen), f"{name} has the servers {expected}")

    def wait_log(self, text):
        for name, proxy in self.proxies.items():
            wait_until(lambda: text in proxy.log.read_text("utf-8"), f"{name} logs: {text}")

    def connect(self, proxy, **options):
        return self.stack.enter_context(contextlib.closing(client_of(proxy, **options).connection()))

    def everywhere(self, value):
        return dict.fromkeys(self.proxies, value)

    def each(self, function):
        """Calls the function with a new connection to each proxy at once, and returns the results by recipe."""
        with ThreadPoolExecutor(len(self.proxies)) as pool:
            return dict(zip(self.proxies, pool.map(function, [self.connect(proxy) for proxy in self.proxies.values()])))

    def wait_listed(self, machines):
        expected = {f"{machine.host}:{PORT}" for machine in machines}
        wait_until(lambda: ((seen := set(self.agent.run("services", "web").stdout.split())) == expected, seen),
                   f"discovery lists {expected}")

    def wait_balanced(self, machines):
        """Waits until each proxy uses exactly these machines."""
        def used(connection):
            answers = set()
            for _ in range(10 * len(self.machines)):
                with contextlib.closing(connection):
                    answers.add(request(connection, "GET")[1])
            return answers
        expected = dict.fromkeys(self.proxies, {f"{machine.host} 0" for machine in machines})
        wait_until(lambda: ((seen := self.each(used)) == expected, seen), f"the proxies use {len(machines)} instances")

    @contextlib.contextmanager
    def no_request_fails(self, path="/", rate=RATE):
        with contextlib.ExitStack() as stack:
            for name, proxy in self.proxies.items():
                client = stack.enter_context(contextlib.closing(client_of(proxy, path)))
                self.loads[name] = stack.enter_context(SteadyRequests(client, rate / len(self.proxies)))
            self.wait_sent(8)
            yield
        for name, load in self.loads.items():
            print(f"{name}: the slowest of {load.sent} requests took {max(each.seconds for each in load.results):.2f} s")
        errors = {name: load.errors() for name, load in self.loads.items() if load.errors()}
        assert not errors, errors

    def wait_sent(self, count):
        goals = {load: load.sent + count for load in self.loads.values()}
        wait_until(lambda: all(load.sent >= goal for load, goal in goals.items()), f"{count} more requests are sent",
                   timeout_after(count / min(load.rate for load in goals)))

    @contextlib.contextmanager
    def between_requests(self):
        with contextlib.ExitStack() as stack:
            for load in self.loads.values():
                stack.enter_context(load.paused())
            yield

    def received(self, line):
        return sum(machine.log.read_text("utf-8").splitlines().count(line) for machine in self.machines)

    def logs(self):
        for name, proxy in self.proxies.items():
            yield f"log of {name}", proxy.log.read_text("utf-8", "replace")[-2000:]


def write_certificate(directory):
    """Writes a new certificate as certbot does, with the link of docs/haproxy.md, and returns the path for -cert."""
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-subj", "/CN=web", "-keyout", "privkey.pem", "-out", "fullchain.pem"],
                   cwd=directory, check=True, capture_output=True)
    with contextlib.suppress(FileExistsError):
        (directory / "fullchain.pem.key").symlink_to("privkey.pem")
    return directory / "fullchain.pem"


@contextlib.contextmanager
def recipes_site(cluster, program):
    """A site with all of the manual's recipes for this program."""
    require_nft()
    if not proxies.find(program):
        pytest.skip(f"{program} is not installed")
    with contextlib.ExitStack() as stack:
        yield Site(cluster, [recipe for recipe in proxies.recipes() if recipe.program == program], stack)


@contextlib.contextmanager
def shipped_site(cluster, *protocols):
    """A site with the proxy of `serf setup proxy` on each version of HAProxy, for each of the protocols."""
    require_nft()
    if not proxies.find("haproxy"):
        pytest.skip("haproxy is not installed")
    options = {"http": [], "https": [f"-cert={write_certificate(cluster.directory)}"], "tcp": ["-tcp"]}
    with contextlib.ExitStack() as stack:
        yield Site(cluster, [recipe for protocol in protocols for recipe in proxies.shipped(*options[protocol])], stack)
