"""The rows that count failed and delayed requests behind a real proxy, while a service crashes, a release is rolled out
and a machine dies. The baseline is Consul behind the same HAProxy. The two clusters run side by side."""

import contextlib
import dataclasses
import random
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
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
RATE = 100  # requests per second to each proxy
OTHERS_RATE = 30  # lower, so that the load itself causes no delays on two cores
TIMEOUT_SECONDS = 5
DELAYED_SECONDS = 0.2
PROMISED_SECONDS = 1
CHECK_INTERVAL = "10s"
DRAIN_SECONDS = 5  # the default of `serf maint -delay`
SETTLE_SECONDS = 3  # for every proxy to follow discovery
COMPARED = "HAProxy with DNS"
OTHERS = ("HAProxy with a template", "nginx with DNS", "nginx with a template", "Traefik with a template")
UNTUNED = "HAProxy without the recipe's timeout and retries"


@dataclass
class Site:
    machines: list[Any]  # the WebMachines that are still alive
    agents: dict[str, subprocess.Popen[bytes]]
    discovery: Any
    roll_out: Callable[[], object]

    def wait_listed(self, machines: list[Any]) -> None:
        host, port = self.discovery.dns_address.split(":")

        def listed() -> tuple[bool, object]:
            try:
                answer = dns_client.ask(host, f"web.service.{self.discovery.domain}", port=int(port), tcp=True)
            except OSError as error:
                return False, error
            return set(answer.texts) == {machine.host for machine in machines}, answer.texts
        wait_until(listed, f"{self.discovery.domain} lists {len(machines)} instances")


@contextlib.contextmanager
def web_machines(bench: Any) -> Iterator[list[Any]]:
    with contextlib.ExitStack() as stack:
        machines = [WebMachine(bench.directory) for _ in range(bench.scale.request_machines)]
        for machine in machines:
            stack.callback(machine.crash)
        for machine in machines:
            machine.wait_listening()
        yield machines


@contextlib.contextmanager
def cserf_site(bench: Any) -> Iterator[Site]:
    program, host = bench.programs[0], next_host()
    with web_machines(bench) as machines, contextlib.ExitStack() as stack:
        def start(address: str, config: dict[str, object]) -> Any:
            agent = Agent(bench.directory, program, address, host=address, config=config)
            stack.callback(agent.end)
            return agent.start()

        balancer = start(host, {"failover_time": "500ms", "dns_addr": host})
        agents = {machine.host: start(machine.host, {**machine.agent_config(program.path, interval=CHECK_INTERVAL),
                                                     "start_join": [host]}).process for machine in machines}
        yield Site(machines, agents, proxies.Discovery(f"{host}:{dns_client.PORT}", "serf", program.path, balancer.rpc_address),
                   lambda: balancer.cli("query", "-service=web", "-rolling", "-no-skip", "deploy", timeout=SCENARIO_SECONDS))


@contextlib.contextmanager
def consul_site(bench: Any, program: str) -> Iterator[Site]:
    def roll_out() -> None:
        """Consul has no rollouts, so this takes the same steps as ours."""
        for machine in site.machines:
            maint = [program, "maint", f"-http-addr={machine.host}:{HTTP_PORT}", "-service=web"]
            subprocess.run([*maint, "-enable"], env=NO_VARIABLES, stdout=subprocess.DEVNULL, check=True)
            time.sleep(DRAIN_SECONDS)
            subprocess.run(machine.restart_command, shell=True, check=True)
            machine.wait_listening()
            subprocess.run([*maint, "-disable"], env=NO_VARIABLES, stdout=subprocess.DEVNULL, check=True)
            site.wait_listed(site.machines)

    host = next_host()
    with web_machines(bench) as machines:
        clients: dict[str, dict[str, object]] = {
            machine.host: {"service": {"name": "web", "port": PORT, "check": {"http": machine.url, "interval": CHECK_INTERVAL}}}
            for machine in machines}
        with consul_agents(program, {**clients, host: {}}) as agents:
            site = Site(machines, agents, proxies.Discovery(f"{host}:{DNS_PORT}", "consul"), roll_out)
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

    def kill_machines(self) -> None:
        for _ in range(self.rounds):
            machine = self.site.machines.pop()
            with self.striking():
                self.outages.enter_context(machine.dead())
            self.site.agents[machine.host].kill()
            machine.crash()
            self.site.wait_listed(self.site.machines)
            time.sleep(SETTLE_SECONDS)


CRASH, ROLLOUT, DEATH = "services crash", "rollout", "machines die"
SCENARIOS = {CRASH: Faults.crash_services, ROLLOUT: Faults.roll_out, DEATH: Faults.kill_machines}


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


def measure_site(bench: Any, site: Site, recipes: list[Any]) -> dict[str, dict[str, Counts]]:
    """Returns the counts by scenario and recipe."""
    counts = {}
    site.wait_listed(site.machines)
    with contextlib.ExitStack() as stack:
        ports = {recipe.name: stack.enter_context(proxies.Proxy(recipe, site.discovery, bench.directory).running()).port
                 for recipe in recipes}
        time.sleep(SETTLE_SECONDS)
        for scenario, cause in SCENARIOS.items():
            faults, loads = Faults(site, bench.scale.request_faults, stack), {}
            with contextlib.ExitStack() as running:
                for name, port in ports.items():
                    client = running.enter_context(contextlib.closing(HttpClient(proxies.HOST, port, timeout=TIMEOUT_SECONDS)))
                    loads[name] = running.enter_context(SteadyRequests(client, OTHERS_RATE if name in OTHERS else RATE))
                time.sleep(1)  # so that connections are open
                cause(faults)
            counts[scenario] = {name: count(load.results, faults) for name, load in loads.items()}
            bench.progress(f"{site.discovery.domain}: {scenario}")
    return counts


def untuned(recipe: Any) -> Any:
    """Returns HAProxy with a usual connect timeout, and with its defaults for retries and pooled connections."""
    text = re.sub(r"(?m)^ +(retries|option http-server-close|http-reuse)\b.*\n", "", recipe.text)
    return dataclasses.replace(recipe, name=UNTUNED, text=re.sub(r"timeout connect \w+", "timeout connect 2s", text))


def describe(counts: Counts) -> str:
    errors = "".join(f" [{error}]" for error in sorted(counts.errors))
    return (f"{counts.failed} failed{errors} and {counts.delayed} delayed of {counts.sent:,}, slowest {counts.slowest:.2f} s, "
            f"{counts.lost_in_flight} lost in flight")


def scenario_rows(scenario: str, ours: dict[str, Counts], consul: Counts | None) -> Iterator[Row]:
    compared, against = ours[COMPARED], " (against Consul)" if consul else ""
    yield Row(f"{scenario}: failed requests{against}", compared.failed, consul and consul.failed, limit=0,
              note=f"{COMPARED}: {describe(compared)}" + (f"; with Consul: {describe(consul)}" if consul else ""))
    yield Row(f"{scenario}: requests over {DELAYED_SECONDS} s{against}", compared.delayed, consul and consul.delayed,
              ratio=1 / 10 if consul and scenario == DEATH else None)
    promised = {name: counts for name, counts in ours.items() if name != UNTUNED}
    yield Row(f"{scenario}: failed requests, all {len(promised)} recipes", sum(each.failed for each in promised.values()), None,
              limit=0, note="; ".join(f"{name}: {describe(each)}" for name, each in ours.items() if name != COMPARED))
    yield Row(f"{scenario}: slowest request, all {len(promised)} recipes", max(each.slowest for each in promised.values()), None,
              "s", limit=PROMISED_SECONDS)


def request_rows(bench: Any) -> Iterator[Row]:
    bench.cutoff(SCENARIO_SECONDS)
    recipes = {recipe.name: recipe for recipe in proxies.recipes() if proxies.find(recipe.program)}
    if COMPARED not in recipes:
        raise Skipped("HAProxy is not installed")
    ours = [recipes[name] for name in (COMPARED, *OTHERS) if name in recipes] + [untuned(recipes[COMPARED])]
    variants = [(cserf_site(bench), ours)]
    if program := find_consul():
        bench.progress(f"{consul_version(program)} with {SERVERS} servers")
        variants.append((consul_site(bench, program), [recipes[COMPARED]]))
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(len(variants)) as pool:
        sites = [(stack.enter_context(site), chosen) for site, chosen in variants]
        cserf, *consul = pool.map(lambda variant: measure_site(bench, *variant), sites)
    for scenario in SCENARIOS:
        yield from scenario_rows(scenario, cserf[scenario], consul[0][scenario][COMPARED] if consul else None)
    if missing := [name for name in OTHERS if name not in recipes] + ([] if program else ["Consul"]):
        raise Skipped(f"not installed: {', '.join(missing)}; Consul and Traefik come from conda-forge, or from the PATH")
