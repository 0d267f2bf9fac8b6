"""The three machines of docs/production.md, on which tests follow passages of that page or of an example's README.

The last machines that a passage names in bold run each code block, and a block that is not a console session is the file
whose path ends the sentence before it."""

import contextlib
import csv
import re
import shutil
import socket

from agents import REPOSITORY, TIMEOUT_S, wait_until
from manual import sections
from steady_requests import HttpClient, SteadyRequests

ADDRESSES = {"lb-1": "10.0.0.1", "web-1": "10.0.0.2", "web-2": "10.0.0.3"}
# The agent treats this range, which is reserved for documentation, like any public one: it never chooses it by itself.
PUBLIC_ADDRESSES = {name: address.replace("10.0.0.", "203.0.113.") for name, address in ADDRESSES.items()}
EXAMPLES = "/usr/share/doc/cserf/examples/release-scripts"


def passage(page, heading):
    """Returns the text from a heading of any level up to the next one."""
    return re.search(rf"(?ms)^##+ {re.escape(heading)}\n(.*?)(?=^##+ |\Z)", (REPOSITORY / "docs" / page).read_text("utf-8"))[1]


def copy_example(machine, name):
    """Puts a directory of examples/ where the package installs it, so that a test needs no new package after an edit.
    Installing the package afterward overwrites the files that it has too."""
    shutil.copytree(REPOSITORY / "examples" / name, machine.root / "usr/share/doc/cserf/examples" / name, dirs_exist_ok=True)


def running_servers(machine, service="web"):
    """Asks the running HAProxy for the servers that are not backups, and returns {ADDRESS:PORT: status}. Raises OSError."""
    with socket.socket(socket.AF_UNIX) as stats:
        stats.settimeout(TIMEOUT_S)
        stats.connect(f"/proc/{machine.init}/root/run/serf-proxy/{service}/stats.sock")
        stats.sendall(b"show stat\n")
        with stats.makefile(encoding="utf-8") as answer:
            return {row["addr"]: row["status"] for row in csv.DictReader(answer)
                    if row["# pxname"] == service and row["addr"] and row["bck"] == "0"}


class Site:
    def __init__(self, machines):
        self.machines = machines
        self.lb, *self.webs = machines
        self.key = self.token = None

    def follow(self, text, machines=()):
        for prose, language, block in re.findall(r"(?ms)(.*?)^```(\w*)\n(.*?)^```$", text):
            for named in re.findall(r"\*\*(.*?)\*\*", prose):
                machines = [each for each in self.machines if named == "every machine" or each.name in named] or machines
            assert machines, f"no machine is named for {block}"
            for machine in machines:
                if language == "console":
                    self.type(machine, block)
                else:
                    machine.write(re.search(r"`(/\S+)`:\s*$", prose)[1], block)

    def follow_walkthrough(self, last="Deploy"):
        """Follows docs/production.md from its start to the end of the section `last`."""
        steps = sections("production.md")
        for heading in list(steps)[:list(steps).index(last) + 1]:
            self.follow(steps[heading])

    def type(self, machine, session):
        """An indented line continues a command. Output on the page must match, with "..." standing for any text."""
        for command, shown in re.findall(r"(?m)^\$ (.*\n(?: .*\n)*)((?:[^$].*\n)*)", session):
            printed = machine.must("exec 2>&1; " + command.replace("KEY", self.key or "KEY"),
                                   self.token if "setup join" in command else "")
            assert re.match("(?s)" + ".*".join(map(re.escape, shown.split("...\n"))), printed), \
                f"{machine.name}: {command}{printed}"
            if "keygen" in command:
                self.key = printed.strip()
            if "setup cluster" in command:
                self.token = re.search(r"serf-token-\S+", printed)[0]

    def wait_versions(self, *versions):
        def served():
            seen = tuple(self.lb.run(f"curl -s http://{web.address}:8000/").stdout.strip() for web in self.webs)
            return seen == versions, seen
        wait_until(served, f"the instances serve {versions}")

    def wait_states(self, *states):
        def seen():
            listed = self.lb.run("sudo serf services -all web").stdout
            return listed.split()[2::3] == list(states), listed
        wait_until(seen, f"the instances are {states}")

    def wait_serving(self, *names):
        def serving():
            try:
                running = running_servers(self.lb)
            except OSError as error:
                return False, error
            servers = [web.name for web in self.webs if f"{web.address}:8000" in running]
            return servers == list(names) and self.lb.run(f"curl -f http://{self.lb.address}/").returncode == 0, running
        wait_until(serving, f"HAProxy has the servers {names}")

    def wait_healthy(self):
        self.lb.must("sudo serf wait -alive=3 && sudo serf wait -service=web -alive=2")
        self.wait_serving("web-1", "web-2")
        self.lb.wait("sudo serf status -all -check")


@contextlib.contextmanager
def no_request_fails(proxy=ADDRESSES["lb-1"]):
    """Sends GETs and POSTs to the proxy, on new and kept connections."""
    with contextlib.closing(HttpClient(proxy, 80)) as client, SteadyRequests(client, 20) as requests:
        yield requests
        before = len(requests.results)
        wait_until(lambda: len(requests.results) > before + 10, "further requests are answered")
    assert not requests.errors(), f"of {len(requests.results)} requests"
