"""A cluster with fourteen services and the troubles of an ordinary day, and everything that a script can read from it."""

import contextlib
import http.client
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Callable, Iterator

from agents import RPC_PORT, TIMEOUT_S, Agent, Cluster, Program, run, wait_until
from diagnosis import findings, wait_output
from output_facts import facts_of

HEALTHY = ("api", "auth", "billing", "search", "shop", "web")
FAILING = ("exports", "mail", "queue", "reports", "thumbnails")  # on every web server
HOSTS = {name: f"127.0.9.{number}" for number, name in enumerate(("lb-1", "web-1", "web-2", "db-1", "db-2", "old-1"), 1)}
OBSERVERS = ("lb-1", "web-1")  # one without instances, and one whose own checks fail
HTTP_PORT = 7374
KEY = "MDEyMzQ1Njc4OWFiY2RlZg=="
TEMPLATE = "{{each service=web}}\nserver {{name}} {{address}}\n{{end}}\n"

WITH_JSON = ("members", "members -detailed", "members -service=web", "members -status=failed", "members -tag role=web",
             "members -first -key=backup", "services", "services web", "services mail", "services -all mail", "services -all db",
             "services unknown", "status", "status -all", "status -keys", "status -check", "status -all -check", "info",
             "history", "maint")
COMMANDS = (*WITH_JSON, *(re.sub(r"^\S+", r"\g<0> -format=json", command) for command in WITH_JSON),
            "members -format={{name}},{{address}},{{tag.role}}", "keys -list", "rtt unknown", "rtt db-1 db-2", "reachability",
            "wait -service=web -alive=2", "wait -service=mail -timeout=100ms")
STREAMING_COMMANDS = ("watch", "watch -format=json", "monitor -format=json")
HTTP_ROUTES = ("/health/live", "/health/ready", "/metrics", "/v1/members", "/v1/stats", "/v1/coordinates", "/v1/findings",
               "/v1/history", "/v1/reasons", "/v1/unknown")
API_ROUTES = ("/v1/members", "/v1/members?service=web", "/v1/members?service=mail", "/v1/owner/backup",
              "/v1/owner/backup?service=mail")
# These facts are left out, because one release does not have them in every run.
CHANCE = re.compile("|".join((
    # A busy machine causes findings, which take the place of others in a response to `serf status -all`.
    r"CPU|stalled|Finding (slow|paused)|[\[,](slow|paused)[],]|local score [1-9]",
    rf"^serf status.* -all.*({'|'.join(FAILING[1:])}|\]\.remedy)",
    # The history merges changes of tags or findings that come close together. Only its other entries are certain.
    r"^serf history: (?!status|.*(joined|old-1 failed|query|started))|\.history\[(member-update|finding-(?!start,failed))",
    # A stream may begin with the delayed event of an earlier change.
    r"(watch|monitor|/v1/events).*member-up",
    # An observer may not have probed that member before it failed.
    r"\.coordinates\[old-1")))


def settings_of(name: str, directory: Path) -> dict[str, Any]:
    def service(port: int, command: str = "true", **options: Any) -> dict[str, Any]:
        return {"port": port, "check": {"command": command, "interval": "1s", "timeout": "1m", **options}}
    breaks = f"! test -e {directory}/outage || {{ echo connection refused; exit 7; }}"
    web = {each: service(port, breaks if each in FAILING else "true") for port, each in enumerate(HEALTHY + FAILING, 8000)}
    services = {"web-1": web, "web-2": web, "db-1": {"db": service(5432), "cache": service(6379)},
                "db-2": {"db": service(5432, "false", discovery_only=True), "cache": service(6379)},
                "old-1": {"ledger": service(9000)}}
    return {"encrypt_key": KEY, "tags": {"role": name.partition("-")[0]}, "services": services.get(name, {}),
            "http_addr": f"{HOSTS[name]}:{HTTP_PORT}", "snapshot_path": str(directory / f"{name}.snapshot"),
            "event_handlers": ["query:deploy-web=true", "query:deploy-api=true"]}


def wait_finding(agent: Agent, pattern: str, count: int = 1) -> None:
    def is_reported() -> tuple[bool, list[str]]:
        found = [finding["what"] for finding in findings(agent)]
        return sum(bool(re.search(pattern, what)) for what in found) == count, found
    wait_until(is_reported, f"{agent} reports /{pattern}/")


def as_array(lines: str) -> str:
    """Makes one document of a stream that has a JSON object on each line."""
    return f"[{','.join(lines.splitlines())}]" if lines.startswith("{") else lines


def with_names_sorted(text: str) -> str:
    """`serf status -all` names the members in the order of their responses, each with the number of findings that did not fit."""
    text = re.sub(r" \(\d+ more\)", "", text)
    return re.sub(r"\w+-\d(, \w+-\d)+", lambda names: ", ".join(sorted(names[0].split(", "))), text)


class Observer:
    """Reads one agent with the commands of its own release."""

    def __init__(self, agent: Agent) -> None:
        self.agent, self.streams = agent, {}
        for command in STREAMING_COMMANDS:
            self.streams[f"serf {command}"] = path = agent.cluster.new_path("stream", ".out")
            with open(path, "wb") as output:
                agent.background(*command.split(), program=agent.program, stdout=output)
        self.events = {"http_addr /v1/events": self.get(HTTP_PORT, "/v1/events"),
                       "rpc_addr /v1/watch": self.get(RPC_PORT, "/v1/watch")}
        self.recorded: list[tuple[str, int, str]] = []

    def record_failure(self, name: str) -> None:
        """Reads each stream up to the failure of that member."""
        def has_failure(text: str) -> bool:
            return any(name in line and "failed" in line for line in text.split("\n")[:-1])
        for source, path in self.streams.items():
            wait_until(lambda: has_failure(path.read_text()), f"{source} prints the failure")
            self.recorded.append((source, 0, as_array(path.read_text().rpartition("\n")[0])))
        for source, response in self.events.items():
            text = ""
            while not has_failure(text):
                line = response.readline().decode()
                assert line, f"{source} has ended with status {response.status}"
                text += line.removeprefix("data: ") if line.startswith("data: ") else ""
            self.recorded.append((source, response.status, as_array(text)))

    def facts(self) -> set[str]:
        directory = str(self.agent.cluster.directory)
        return {f"{self.agent.name}: {fact}" for source, status, text in (*self.recorded, *self.commands(), *self.routes())
                for fact in facts_of(source, status, text.replace(directory, "DIRECTORY")) if not CHANCE.search(fact)}

    def commands(self) -> Iterator[tuple[str, int, str]]:
        agent = self.agent
        with ThreadPoolExecutor(8) as pool:  # Several commands wait for a query to time out.
            results = dict(zip(COMMANDS, pool.map(lambda command: agent.run(*command.split()), COMMANDS)))
        results["version"] = run(agent.program, "version")
        results["health"] = run(agent.program, "health", f"-http-addr={agent.host}:{HTTP_PORT}")
        for command, done in results.items():
            yield f"serf {command}", done.returncode, (
                with_names_sorted(done.stdout) if command.startswith("status -all") else done.stdout)
        template, rendered = (agent.cluster.new_path("render", suffix) for suffix in (".in", ".out"))
        template.write_text(TEMPLATE)
        rendered.touch()
        yield "serf render", agent.run("render", "-once", template, rendered).returncode, rendered.read_text()

    def routes(self) -> Iterator[tuple[str, int, str]]:
        for setting, port, paths in (("http_addr", HTTP_PORT, HTTP_ROUTES), ("rpc_addr", RPC_PORT, API_ROUTES)):
            for path in paths:
                with self.get(port, path) as response:
                    yield f"{setting} {path}", response.status, response.read().decode()

    def get(self, port: int, path: str) -> http.client.HTTPResponse:
        connection = http.client.HTTPConnection(self.agent.host, port, timeout=TIMEOUT_S)
        self.agent.cluster.cleanup.callback(connection.close)
        connection.request("GET", path, headers={"Host": "localhost", "Authorization": "Bearer any", "Connection": "close"})
        return connection.getresponse()


def start_and_deploy(cluster: Cluster, program: Program) -> dict[str, Agent]:
    agents = {name: cluster.grow(program, name, host=host, join=cluster.agents[:1], log_level="info",
                                 config=settings_of(name, cluster.directory)) for name, host in HOSTS.items()}
    lb = agents["lb-1"]
    for name, shown in (("web-2", "running on web-2"), ("web-1", "running on web-2; 1 on standby")):  # web-2 is preferred
        agents[name].background("run", "-delay=0", "backup", "--", "sleep", "3600", program=program,
                                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_output(lb, shown, "status")
    for agent in agents.values():
        wait_until(lambda: agent.cli("services").count("2 of 2") == len((*HEALTHY, *FAILING, "cache")), "all are healthy")
    lb.cli("deploy", "-settle=0", "web", "v2")
    lb.cli("deploy", "-settle=0", "-node=web-1", "api", "canary")
    return agents


@contextlib.contextmanager
def observed(program: Program, directory: Path) -> Iterator[Callable[[], set[str]]]:
    """Runs the cluster on one release, and yields a function that returns its facts. Each step waits for the one before
    it, so that every run ends in the same state."""
    cluster = Cluster(directory)
    try:
        agents = start_and_deploy(cluster, program)
        agents["db-2"].cli("maint", "-enable", "-service=cache", "-reason=resizing")
        (directory / "outage").touch()
        for agent in agents.values():
            wait_finding(agent, "is failing on 2 members", len(FAILING))
        observers = [Observer(agents[name]) for name in OBSERVERS]
        agents["old-1"].kill()
        for observer in observers:
            observer.record_failure("old-1")
        for agent in cluster.running():
            wait_finding(agent, "ledger has no healthy instance")
        yield lambda: {fact for observer in observers for fact in observer.facts()}
    finally:
        cluster.dispose()
