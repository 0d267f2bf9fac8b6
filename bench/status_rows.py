"""The rows about the status of a large cluster: the agent's CPU time for its reports, and the speed of the web UI.

One agent is told about simulated members. Each has a service, a few tags, and a candidate for every job."""

import contextlib
import statistics
import subprocess
import time
import urllib.request
from typing import Any, Callable, Iterator

from clusters import Agent
from row import Row, Skipped, median_row
# These are in tests/support, which `clusters` has put on the path.
import protocol  # type: ignore
from agents import next_host, wait_until  # type: ignore
from browser import CHROMIUM, Browser  # type: ignore

MEMBERS, JOBS, REQUESTS, LOADS = 1000, 200, 20, 5
TYPED = "web-12 rack=r1"
# Both wait for the frame that shows the result.
PAINTED = "new Promise(done => requestAnimationFrame(() => setTimeout(() => done(performance.now()))))"
USABLE = f"""new Promise(function poll(done) {{
  if (document.querySelector('#rows td.name')) done();
  else setTimeout(poll, 5, done);
}}).then(() => {PAINTED})"""


def tags(number: int, jobs: int) -> bytes:
    candidacies = {f"job:task-{job:03}": "running:5" if job == number else "standby:5" for job in range(jobs)}
    own = {"rack": f"r{number % 40}", "zone": f"z{number % 3}", "role": "web", f"svc:web-{number % 10}": "80:passing"}
    return b"\xff" + bytes(protocol.pack(candidacies | own))


@contextlib.contextmanager
def large_cluster(bench: Any, jobs: int) -> Iterator[Agent]:
    agent = Agent(bench.directory, bench.programs[0], "status", "-disable-compression")
    agent.has_key = False  # Its simulated peers are plain.
    agent.extra.append(f"-http-addr={agent.host}")
    peer = protocol.ProbedPeer(next_host())
    try:
        agent.start()
        versions = protocol.exchange(agent)[0][agent.name]["Vsn"]  # they say that large tags are accepted
        members = [protocol.node_state(f"web-{number}", peer.host, meta=tags(number, jobs), versions=versions)
                   for number in range(MEMBERS - 1)]
        protocol.exchange(agent, protocol.push_pull(members, protocol.serf_state()))
        wait_until(lambda: "web-998 joined" in agent.cli("history"), "the agent has recorded all members")
        yield agent
    finally:
        peer.close()
        agent.end()


def report_rows(bench: Any) -> Iterator[Row]:
    def cost(request: Callable[[], Any]) -> float:
        before = agent.cpu_seconds
        request()
        return float(1000 * (agent.cpu_seconds - before))

    def command(name: str) -> Callable[[], Any]:
        words = [agent.program.path, name, f"-rpc-addr={agent.rpc_address}"]
        return lambda: subprocess.run(words, stdout=subprocess.DEVNULL, check=True)

    with large_cluster(bench, JOBS) as agent:
        requests = {"/metrics": lambda: urllib.request.urlopen(f"http://{agent.host}:7374/metrics").read(),
                    "serf status": command("status"), "serf history": command("history")}
        for name, request in requests.items():
            yield median_row(f"agent's CPU for {name}, {MEMBERS:,} members and {JOBS} jobs",
                             [cost(request) for _ in range(REQUESTS)], unit="ms")


def page_rows(bench: Any) -> Iterator[Row]:
    if not CHROMIUM:
        raise Skipped("Chromium is not installed")
    (profile := bench.directory / "chromium").mkdir(exist_ok=True)
    loads, keystrokes, load_cpu, keystroke_cpu = [], [], [], []
    with large_cluster(bench, jobs=0) as agent, contextlib.closing(Browser(profile)) as browser:
        browser.set_screen(1280, 900)
        for _ in range(LOADS):
            browser.open("about:blank")
            browser.open(f"http://{agent.host}:7374/")
            loads.append(browser.evaluate(USABLE))
            load_cpu.append(1000 * browser.cpu_seconds())
        browser.press("/")
        for key in TYPED:
            began, used = time.monotonic(), browser.cpu_seconds()
            browser.press(key)
            browser.evaluate(PAINTED)
            keystrokes.append(1000 * (time.monotonic() - began))
            keystroke_cpu.append(1000 * (browser.cpu_seconds() - used))
    yield median_row(f"web UI with {MEMBERS:,} members: until the table is shown", loads, unit="ms", limit=1000,
                     note=f"{statistics.median(load_cpu):.0f} ms of CPU in the page's main thread")
    yield median_row(f"web UI with {MEMBERS:,} members: a keystroke in the filter", keystrokes, unit="ms", limit=50,
                     note=f"{statistics.median(keystroke_cpu):.0f} ms of CPU in the page's main thread, "
                          f"and at most {max(keystroke_cpu):.0f}")


def status_rows(bench: Any) -> Iterator[Row]:
    yield from report_rows(bench)
    yield from page_rows(bench)
