"""The rows that count failed and delayed requests behind the proxy of `serf setup proxy`, during faults and a rollout.

The control is the same HAProxy with a fixed list of servers, which shows what the proxy achieves without cserf. Consul is
a second baseline. Each of the three has its own machines, and they go through each scenario side by side."""

import contextlib
import random
import re
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any, Callable, Iterator

from clusters import Agent
from consul_cluster import DNS_PORT, HTTP_PORT, NO_VARIABLES, SERVERS, consul_agents, consul_version, find_consul
from row import Row, Skipped
# These are in tests/support, which `clusters` has put on the path.
import dns_client  # type: ignore
import proxies  # type: ignore
from agents import next_host, wait_until  # type: ignore
from steady_requests import HttpClient, SteadyRequests  # type: ignore
from web_machines import PORT, WebMachine  # type: ignore

SCENARIO_SECONDS = 400
RATE = 50  # requests per second to each proxy
OTHERS_RATE = 10  # lower, so that the load itself causes no delays on two cores
RESPONSE_SECONDS = 0.05  # the time that the application takes for a request
TIMEOUT_SECONDS = 5
DELAYED_SECONDS = 0.2
PROMISED_SECONDS = 1
CHECK_INTERVAL = "10s"
DRAIN_SECONDS = 5  # the default of `serf maint -delay`
SETTLE_SECONDS = 3  # for every proxy to follow discovery
AGENTS_STOPPED_SECONDS = 12
DATABASE_DOWN_SECONDS = 10
DATABASE_PORT = 5432

SHIPPED, STATIC, CONSUL = "serf setup proxy", "static HAProxy", "Consul"
FAST_STATIC, FAST_CHECKS = "static HAProxy with fast checks", "inter 100ms"
BY_DNS = "HAProxy with DNS"
OTHERS = (BY_DNS, "nginx with DNS", "nginx with a template", "Traefik with a template")


@dataclass
class Site:
    """Machines without agents, whose proxies rely on their own checks."""
    machines: list[Any]  # the WebMachines that are still alive
    recipes: dict[str, Any]  # by the name of their results
    discovery: Any
    agents: dict[str, Any] = field(default_factory=dict)  # by address
    running: dict[str, Any] = field(default_factory=dict)  # the proxies of the current scenario

    def listed(self) -> set[str] | None:
        """Returns the addresses that are in rotation, or None if that is unknown."""
        states = {machine.host: "UP" for machine in self.machines}
        log = self.running[STATIC].log.read_text("utf-8")
        states.update(re.findall(r"Server web/(\S+) is (UP|DOWN)", log))
        return {host for host, state in states.items() if state == "UP"}

    def wait_listed(self, machines: list[Any]) -> None:
        expected = {machine.host for machine in machines}
        wait_until(lambda: ((seen := self.listed()) == expected, seen), f"{type(self).__name__} lists {expected}")

    def set_drained(self, machine: Any, drained: bool) -> None:
        """A static proxy is not told of a restart."""

    def roll_out(self) -> None:
        """Takes the same steps as a rollout of cserf."""
        for machine in self.machines:
            self.set_drained(machine, True)
            time.sleep(DRAIN_SECONDS)
            subprocess.run(machine.restart_command, shell=True, check=True)
            machine.wait_listening()
            self.set_drained(machine, False)
            self.wait_listed(self.machines)


class DiscoverySite(Site):
    def listed(self) -> set[str] | None:
        host, port = self.discovery.dns_address.split(":")
        try:
            return set(dns_client.ask(host, f"web.service.{self.discovery.domain}", port=int(port), tcp=True).texts)
        except OSError:
            return None


class CserfSite(DiscoverySite):
    def roll_out(self) -> None:
        balancer = self.agents[self.discovery.dns_address.split(":")[0]]
        balancer.cli("query", "-service=web", "-rolling", "-no-skip", "deploy", timeout=SCENARIO_SECONDS)


class ConsulSite(DiscoverySite):
    def set_drained(self, machine: Any, drained: bool) -> None:
        subprocess.run([str(find_consul()), "maint", f"-http-addr={machine.host}:{HTTP_PORT}", "-service=web",
                        "-enable" if drained else "-disable"], env=NO_VARIABLES, stdout=subprocess.DEVNULL, check=True)


@contextlib.contextmanager
def web_machines(bench: Any) -> Iterator[list[Any]]:
    with contextlib.ExitStack() as stack:
        machines = [WebMachine(bench.directory) for _ in range(bench.scale.request_machines)]
        for machine in machines:
            stack.callback(machine.crash)
        for machine in machines:
            machine.wait_listening()
        yield machines


def static_recipe(serf: str, name: str, machines: list[Any], check_options: str = "") -> Any:
    """Returns the shipped template with a fixed list instead of its servers, so that all other settings are the same."""
    template = subprocess.check_output([serf, "setup", "proxy", "-print", "-listen=:80", "web"], text=True)
    options = re.findall(r"(?m)^ +server {{.* (check .*)$", template)[0]
    servers = "\n".join(f"    server {machine.host} {machine.host}:{PORT} {options} {check_options}" for machine in machines)
    text = re.sub(r"(?s){{each.*{{end}}", servers, template)
    return proxies.Recipe(name, "haproxy", re.sub(r"serf-proxy-[\w-]+", name.replace(" ", "-"), text))  # the relay's socket


@contextlib.contextmanager
def static_site(bench: Any) -> Iterator[Site]:
    with web_machines(bench) as machines:
        yield Site(machines, {name: static_recipe(bench.programs[0].path, name, machines, options)
                              for name, options in ((STATIC, ""), (FAST_STATIC, FAST_CHECKS))}, proxies.Discovery(""))


@contextlib.contextmanager
def cserf_site(bench: Any, recipes: dict[str, Any]) -> Iterator[Site]:
    program, host = bench.programs[0], next_host()
    with web_machines(bench) as machines, contextlib.ExitStack() as stack:
        def start(address: str, config: dict[str, object]) -> Any:
            agent = Agent(bench.directory, program, address, host=address, config=config)
            stack.callback(agent.end)
            return agent.start()

        balancer = start(host, {"failover_time": "500ms", "dns_addr": host})
        agents = {machine.host: start(machine.host, {**machine.agent_config(program.path, interval=CHECK_INTERVAL),
                                                     "start_join": [host]}) for machine in machines}
        discovery = proxies.Discovery(f"{host}:{dns_client.PORT}", "serf", program.path, balancer.rpc_address)
        site = CserfSite(machines, recipes, discovery, {**agents, host: balancer})
        site.wait_listed(machines)
        yield site


@contextlib.contextmanager
def consul_site(bench: Any, program: str, recipe: Any) -> Iterator[Site]:
    host = next_host()
    with web_machines(bench) as machines:
        clients: dict[str, dict[str, object]] = {
            machine.host: {"service": {"name": "web", "port": PORT, "check": {"http": machine.url, "interval": CHECK_INTERVAL}}}
            for machine in machines}
        with consul_agents(program, {**clients, host: {}}) as agents:
            site = ConsulSite(machines, {CONSUL: recipe}, proxies.Discovery(f"{host}:{DNS_PORT}", "consul"), agents)
            site.wait_listed(machines)
            yield site


class Faults:
    """Causes the faults of one scenario, and notes when each one struck."""

    def __init__(self, site: Site, rounds: int, outages: contextlib.ExitStack) -> None:
        self.site, self.rounds, self.outages = site, rounds, outages
        self.periods: list[tuple[float, float]] = []

    @contextlib.contextmanager
    def striking(self) -> Iterator[None]:
        time.sleep(random.random())  # anywhere between two heartbeats or probes
        start = time.monotonic()
        yield
        self.periods.append((start, time.monotonic()))

    def caught_in_flight(self, result: Any) -> bool:
        return any(result.started < end and result.started + result.seconds > start for start, end in self.periods)

    def crash_services(self) -> None:
        for machine in self.site.machines[:self.rounds]:
            with self.striking():
                machine.crash()
            self.site.wait_listed([each for each in self.site.machines if each is not machine])
            time.sleep(SETTLE_SECONDS)
            machine.start()
            self.site.wait_listed(self.site.machines)
            time.sleep(SETTLE_SECONDS)

    def roll_out(self) -> None:
        self.site.roll_out()
        time.sleep(SETTLE_SECONDS)

    def stop_agents(self) -> None:
        agents = [self.site.agents[machine.host] for machine in self.site.machines]
        with ThreadPoolExecutor(len(agents)) as pool:
            list(pool.map(Agent.interrupt, agents))
        self.site.wait_listed([])
        time.sleep(AGENTS_STOPPED_SECONDS)
        for agent in agents:
            agent.start()
        self.site.wait_listed(self.site.machines)
        time.sleep(SETTLE_SECONDS)

    def stop_database(self) -> None:
        """For this scenario, each check connects to a shared port, often enough to notice the outage."""
        host = next_host()
        agents = [self.site.agents[machine.host] for machine in self.site.machines]
        check = {"url": f"tcp://{host}:{DATABASE_PORT}", "interval": "1s"}
        usual = [agent.config["services"] for agent in agents]
        with socket.create_server((host, DATABASE_PORT)):
            for agent in agents:
                agent.reload(services={"web": {"port": PORT, "check": check}})
            time.sleep(SETTLE_SECONDS)
        time.sleep(DATABASE_DOWN_SECONDS)
        self.site.wait_listed([])
        with socket.create_server((host, DATABASE_PORT)):
            self.site.wait_listed(self.site.machines)
            for agent, services in zip(agents, usual):
                agent.reload(services=services)
        time.sleep(SETTLE_SECONDS)

    def kill_machines(self) -> None:
        for _ in range(self.rounds):
            *survivors, machine = self.site.machines
            with self.striking():
                self.outages.enter_context(machine.dead())
            if agent := self.site.agents.get(machine.host):
                agent.kill()
            machine.crash()
            self.site.wait_listed(survivors)
            self.site.machines.pop()
            time.sleep(SETTLE_SECONDS)


@dataclass(frozen=True)
class Scenario:
    name: str
    cause: Callable[[Faults], None]
    # Only discovery fails, which cannot affect the static proxy. The recipes without a last resort do not take part.
    is_discovery_fault: bool = False
    delay_ratio: float | None = None  # the target for delayed requests, relative to each baseline


SCENARIOS = (Scenario("services crash", Faults.crash_services), Scenario("rollout", Faults.roll_out),
             Scenario("agents stop", Faults.stop_agents, is_discovery_fault=True),
             Scenario("database is down", Faults.stop_database, is_discovery_fault=True),
             Scenario("machines die", Faults.kill_machines, delay_ratio=1 / 10))


@dataclass
class Counts:
    """What became of the requests to one proxy in one scenario."""
    sent: int
    lost_in_flight: int  # sent before a fault, and therefore not counted as failed
    failed: int
    delayed: int
    slowest: float
    errors: set[str]


def count(results: list[Any], faults: Faults) -> Counts:
    kept = [result for result in results if not (result.error and faults.caught_in_flight(result))]
    return Counts(len(results), len(results) - len(kept), sum(bool(result.error) for result in kept),
                  sum(not result.error and result.seconds > DELAYED_SECONDS for result in kept),
                  max(result.seconds for result in kept), {result.error for result in kept if result.error})


def measure(bench: Any, scenario: Scenario, sites: list[Site], outages: contextlib.ExitStack) -> dict[str, Counts]:
    """Returns the counts by proxy. All get requests until the last site has finished, so that their totals are alike."""
    faults, loads = [Faults(site, bench.scale.request_faults, outages) for site in sites], {}
    with contextlib.ExitStack() as stack:
        for site in sites:
            site.running = {name: stack.enter_context(proxies.Proxy(recipe, site.discovery, bench.directory).running())
                            for name, recipe in site.recipes.items()
                            if name in (SHIPPED, STATIC) or not scenario.is_discovery_fault}
        time.sleep(SETTLE_SECONDS)
        for name, proxy in (item for site in sites for item in site.running.items()):
            client = HttpClient(proxies.HOST, proxy.port, f"/slow/{RESPONSE_SECONDS}", TIMEOUT_SECONDS)
            stack.callback(client.close)
            loads[name] = stack.enter_context(SteadyRequests(client, OTHERS_RATE if name in OTHERS else RATE))
        time.sleep(1)  # so that connections are open
        affected = [each for each in faults if SHIPPED in each.site.running or not scenario.is_discovery_fault]
        with ThreadPoolExecutor(len(affected)) as pool:
            list(pool.map(scenario.cause, affected))
    return {name: count(loads[name].results, each) for each in faults for name in each.site.running}


def describe(counts: Counts) -> str:
    errors = "".join(f" [{error}]" for error in sorted(counts.errors))
    return (f"{counts.failed} failed{errors} and {counts.delayed} delayed of {counts.sent:,}, slowest {counts.slowest:.2f} s, "
            f"{counts.lost_in_flight} lost in flight")


def scenario_rows(scenario: Scenario, counts: dict[str, Counts]) -> Iterator[Row]:
    ours = counts[SHIPPED]
    for name in (name for name in (STATIC, CONSUL) if name in counts):
        yield Row(f"{scenario.name}: failed requests (against {name})", ours.failed, counts[name].failed, limit=0)
        yield Row(f"{scenario.name}: requests over {DELAYED_SECONDS} s (against {name})", ours.delayed, counts[name].delayed,
                  ratio=scenario.delay_ratio)
    others = [counts[name] for name in OTHERS if name in counts]
    if others:
        yield Row(f"{scenario.name}: failed requests, other recipes", sum(each.failed for each in others), None, limit=0)
    yield Row(f"{scenario.name}: slowest request", max(each.slowest for each in (ours, *others)), None, "s",
              limit=PROMISED_SECONDS, note="; ".join(f"{name}: {describe(each)}" for name, each in counts.items()))


def request_rows(bench: Any) -> Iterator[Row]:
    bench.cutoff(SCENARIO_SECONDS)
    recipes = {recipe.name: recipe for recipe in proxies.recipes() if recipe.name in OTHERS and proxies.find(recipe.program)}
    if BY_DNS not in recipes:
        raise Skipped("HAProxy is not installed")
    variants = [cserf_site(bench, {SHIPPED: proxies.shipped()[0], **recipes}), static_site(bench)]
    if program := find_consul():
        bench.progress(f"{consul_version(program)} with {SERVERS} servers")
        variants.append(consul_site(bench, program, recipes[BY_DNS]))
    with contextlib.ExitStack() as stack:
        sites = [stack.enter_context(variant) for variant in variants]
        for scenario in SCENARIOS:
            yield from scenario_rows(scenario, measure(bench, scenario, sites, stack))
    if missing := [name for name in OTHERS if name not in recipes] + ([] if program else ["Consul"]):
        raise Skipped(f"not installed: {', '.join(missing)}; Consul and Traefik come from conda-forge, or from the PATH")
