"""Checks the converse of "no false alarms": once a service has had no healthy instance for a minute, and that was not
intended, everything that an operator watches must say so. The harness knows the truth, and calls this module."""

import json
import shutil
import time

from agents import wait_until
from browser import CHROMIUM, Browser
from prometheus_server import PrometheusServer

OUTAGE_SECONDS = 60
HTTP_PORT = 7374  # as in the manual's discovery template
PAGE = """document.querySelector('#connection')?.textContent === 'Live' && {
  level: document.body.dataset.level,
  red: [...document.querySelectorAll('#service-list [data-card=failed] b')].map(name => name.textContent)}"""


def missing_tools():
    """Returns the programs that are not installed. The checker leaves out what needs them."""
    return [name for name, path in (("chromium", CHROMIUM), ("prometheus", shutil.which("prometheus"))) if not path]


class OutageChecker:
    """A context manager, to be entered before the outage. `observers` are agents that keep running, and serve HTTP on
    HTTP_PORT. `directory` must not exist yet."""

    def __init__(self, directory, observers):
        self.directory, self.observers, self.prometheus = directory, observers, None

    def __enter__(self):
        self.directory.mkdir()
        if "prometheus" not in missing_tools():
            self.prometheus = PrometheusServer(self.directory, self.observers[0])
            try:
                self.prometheus.wait_for("max(up)", "", {None: 1})
            except BaseException:
                self.prometheus.stop()
                raise
        return self

    def __exit__(self, *_):
        if self.prometheus:
            self.prometheus.stop()

    def assert_reported(self, down, began):
        """Waits until a minute after the monotonic time `began`, and asserts that the services in the set `down` are
        reported, and no others. Nothing gets a second chance after that minute."""
        time.sleep(max(0, began + OUTAGE_SECONDS - time.monotonic()))
        if self.prometheus:
            firing = set(self.prometheus.query('ALERTS{alertname="SerfServiceDown", alertstate="firing"}', "service"))
            assert firing == down, f"SerfServiceDown fires for {firing}, but the services that are down are {down}"
        for agent in self.observers:
            self._assert_status(agent, down)
        if CHROMIUM:
            self._assert_web_ui(self.observers[-1], down)

    @staticmethod
    def _assert_status(agent, down):
        findings = json.loads(agent.cli("status", "-format=json"))["findings"]
        named = {finding["service"] for finding in findings if finding["urgent"] and "service" in finding}
        assert named == down, f"{agent} has urgent findings about {named}, but the services that are down are {down}"
        check = agent.run("status", "-all", "-check")
        assert check.returncode == 2 or not down, f"{agent}: status -all -check exits with {check.returncode}: {check.stdout}"

    def _assert_web_ui(self, agent, down):
        (self.directory / "chromium").mkdir()
        browser = Browser(self.directory / "chromium")
        try:
            browser.open(f"http://{agent.host}:{HTTP_PORT}/")
            page = wait_until(lambda: browser.evaluate(PAGE), "the web UI has loaded")
        finally:
            browser.close()
        assert set(page["red"]) == down and (page["level"] == "bad" or not down), f"{down} are down, but the web UI has {page}"
