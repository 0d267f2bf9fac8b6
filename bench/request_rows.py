"""The rows that count failed and delayed requests behind the proxy of `serf setup proxy`, during faults and a rollout.

The controls are the same HAProxy with a fixed list of servers, which shows what the proxy achieves without cserf. The tuned
one has what a skilled user would add: it observes its connections, and is told of each restart. Consul is a further
baseline. The three sites have their own machines, and go through each scenario side by side."""

import contextlib
import random
import re
import socket
import statistics
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any, Callable, Iterator

from clusters import Agent
from consul_cluster import DNS_PORT, HTTP_PORT, NO_VARIABLES, SERVERS, consul_agents, consul_version, find_consul
from row import Row, Skipped, median_row, number_text, range_text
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
TUNED, OBSERVE = "tuned HAProxy", "observe layer4 error-limit 3 on-error mark-down"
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
    admin_socket: str = ""  # of the tuned proxy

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
        """Only the tuned proxy is told of a restart."""
        with socket.socket(socket.AF_UNIX) as admin:
            admin.settimeout(TIMEOUT_SECONDS)
            admin.connect(self.admin_socket)
            admin.sendall(f"set server web/{machine.host} state {'drain' if drained else 'ready'}\n".encode())
            answer = admin.recv(4096)
        assert answer == b"\n", f"HAProxy did not change the state of {machine.host}: {answer!r}"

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


def static_recipe(serf: str, name: str, machines: list[Any], check_options: str = "", global_setting: str = "") -> Any:
    """Returns the shipped template with a fixed list instead of its servers, so that all other settings are the same."""
    template = subprocess.check_output([serf, "setup", "proxy", "-print", "-listen=:80", "web"], text=True)
    options = re.findall(r"(?m)^ +server {{.* (check .*)$", template)[0]
    servers = "\n".join(f"    server {machine.host} {machine.host}:{PORT} {options} {check_options}" for machine in machines)
    text = re.sub(r"(?s){{each.*{{end}}", servers, template).replace("\nglobal\n", f"\nglobal\n    {global_setting}\n")
    return proxies.Recipe(name, "haproxy", re.sub(r"serf-proxy-[\w-]+", name.replace(" ", "-"), text))  # the relay's socket


@contextlib.contextmanager
def static_site(bench: Any) -> Iterator[Site]:
    serf, admin_socket = bench.programs[0].path, str(bench.directory / "admin.sock")
    with web_machines(bench) as machines:
        recipes = (static_recipe(serf, TUNED, machines, OBSERVE, f"stats socket {admin_socket} level admin"),
                   static_recipe(serf, STATIC, machines), static_recipe(serf, FAST_STATIC, machines, FAST_CHECKS))
        yield Site(machines, {recipe.name: recipe for recipe in recipes}, proxies.Discovery(""), admin_socket=admin_socket)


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
    # Only discovery fails, which cannot affect a static proxy. The recipes without a last resort do not take part.
    is_discovery_fault: bool = False
    delay_ratio: float | None = None  # the target for delayed requests, relative to the baselines with default checks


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
                            if name in (SHIPPED, TUNED, STATIC) or not scenario.is_discovery_fault}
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


def describe(runs: list[Counts]) -> str:
    def figure(name: str) -> str:
        values = [getattr(counts, name) for counts in runs]
        return f"{number_text(statistics.median(values))}{range_text(values)}"
    errors = "".join(f" [{error}]" for error in sorted({error for counts in runs for error in counts.errors}))
    return (f"{figure('failed')} failed{errors} and {figure('delayed')} delayed of {figure('sent')}, "
            f"slowest {figure('slowest')} s, {figure('lost_in_flight')} lost in flight")


def describe_proxies(runs: list[dict[str, Counts]]) -> str:
    return "".join(f"\n  - {name}: {describe([run[name] for run in runs])}" for name in runs[0])


def scenario_rows(scenario: Scenario, runs: list[dict[str, Counts]]) -> Iterator[Row]:
    failed = {name: [run[name].failed for run in runs] for name in runs[0]}
    delayed = {name: [run[name].delayed for run in runs] for name in runs[0]}
    for name in (name for name in (TUNED, STATIC, FAST_STATIC, CONSUL) if name in runs[0]):
        yield median_row(f"{scenario.name}: failed requests (against {name})", failed[SHIPPED], failed[name], limit=0)
        yield median_row(f"{scenario.name}: requests over {DELAYED_SECONDS} s (against {name})", delayed[SHIPPED],
                         delayed[name], ratio=scenario.delay_ratio if name in (STATIC, CONSUL) else None)
    others = [name for name in OTHERS if name in runs[0]]
    if others:
        yield median_row(f"{scenario.name}: failed requests, other recipes",
                         [sum(run[name].failed for name in others) for run in runs], limit=0)
    slowest = [max(run[name].slowest for name in (SHIPPED, *others)) for run in runs]
    yield median_row(f"{scenario.name}: slowest request", slowest, unit="s", limit=PROMISED_SECONDS,
                     note=f"median and range of {len(runs)} runs{describe_proxies(runs)}")


def run_scenarios(bench: Any, recipes: dict[str, Any], consul: str | None) -> dict[Scenario, dict[str, Counts]]:
    """Each run has new sites, because the last scenario kills most of their machines."""
    variants = [cserf_site(bench, {SHIPPED: proxies.shipped()[0], **recipes}), static_site(bench)]
    if consul:
        variants.append(consul_site(bench, consul, recipes[BY_DNS]))
    counts = {}
    with contextlib.ExitStack() as stack:
        sites = [stack.enter_context(variant) for variant in variants]
        for scenario in SCENARIOS:
            counts[scenario] = measure(bench, scenario, sites, stack)
            bench.progress(f"{scenario.name}{describe_proxies([counts[scenario]])}")
    return counts


def request_rows(bench: Any) -> Iterator[Row]:
    bench.cutoff(bench.scale.request_runs * SCENARIO_SECONDS)
    recipes = {recipe.name: recipe for recipe in proxies.recipes() if recipe.name in OTHERS and proxies.find(recipe.program)}
    if BY_DNS not in recipes:
        raise Skipped("HAProxy is not installed")
    if program := find_consul():
        bench.progress(f"{consul_version(program)} with {SERVERS} servers")
    runs = []
    for number in range(1, bench.scale.request_runs + 1):
        bench.sample_load(f"before run {number} of requests")
        runs.append(run_scenarios(bench, recipes, program))
    for scenario in SCENARIOS:
        yield from scenario_rows(scenario, [run[scenario] for run in runs])
    if missing := [name for name in OTHERS if name not in recipes] + ([] if program else ["Consul"]):
        raise Skipped(f"not installed: {', '.join(missing)}; Consul and Traefik come from conda-forge, or from the PATH")
