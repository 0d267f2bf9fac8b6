"""An agent's web UI in a real browser, with the fixtures `chromium` and `start` for the tests that import them."""

import json

import pytest

from agents import OURS, next_port, wait_until
from browser import CHROMIUM, Browser

HEADLINE = "document.querySelector('h1')?.textContent.replace(/ (at|between [0-9:]+ \\S+ and) [0-9:]+ \\S+$/, '')"
ROWS = "[...document.querySelectorAll('#rows tr:not(#details)')].map(row => row.cells[1].textContent)"
LEVEL = "document.body?.dataset.level"
CONNECTION = "document.querySelector('#connection')?.textContent"
FOCUS = "document.activeElement.textContent"
VIEW = "document.querySelector('#view')?.selectedOptions[0]?.text"
JUST_STARTED = "This agent has just started, and has met no other member"
NOW = "2026-06-15T12:00:00Z"  # the agent's time in Page.show

# The page polls at once when its tab is shown. A task that has begun twice has finished once.
REPLACE_RESPONSES = """(async responses => {
  const real = window.realFetch ||= fetch, asked = [];
  const count = (path, from) => asked.slice(from).filter(each => each === path).length;
  fetch = async (url, options) => {
    const path = url.pathname.slice(1);
    asked.push(path);
    return path in responses ? Response.json(responses[path]) : real(url, options);
  };
  while (count("v1/stats", 0) < 2 || !asked.includes("v1/members") || count("v1/findings", asked.lastIndexOf("v1/members")) < 2) {
    await new Promise(resume => setTimeout(resume, 20));
    document.dispatchEvent(new Event("visibilitychange"));
  }
})(%s)"""


class Page:
    def __init__(self, browser, agent, port):
        self.browser, self.agent, self.url = browser, agent, f"http://{agent.host}:{port}/"
        self.revision = 0
        browser.set_screen(1280, 900)
        browser.complaints.clear()
        browser.open(self.url)

    def wait(self, expression, wanted):
        def seen():
            value = self.browser.evaluate(expression)
            return value == wanted, (value, self.browser.complaints, self.agent.log()[-2000:])
        wait_until(seen, f"the page shows {wanted!r}")

    def wait_texts(self, selector, wanted):
        self.wait(f"[...document.querySelectorAll({selector!r})].map(element => element.textContent)", wanted)

    def click(self, selector):
        self.browser.evaluate(f"document.querySelector({selector!r}).click()")

    def search(self, text):
        """Replaces the filter, as a user would."""
        self.browser.evaluate("document.querySelector('#filter').focus(); document.querySelector('#filter').select()")
        self.browser.type(text)

    def show(self, members, findings=(), coordinates=(), history=(), **report):
        """Replaces the agent's responses, for clusters that would be costly to run."""
        self.wait(CONNECTION, "Live")
        self.revision -= 1
        level = "urgent" if any(each["urgent"] for each in findings) else "warning" if findings else "healthy"
        report = {"name": "first", "time": NOW, "since": "2026-01-01T00:00:00Z", "level": level, "summary": "Summary",
                  "findings": findings, "services": [], "jobs": [],
                  "revision": self.revision, "members_revision": self.revision, **report}
        self.browser.evaluate(REPLACE_RESPONSES % json.dumps({
            "v1/members": {"members": members}, "v1/coordinates": {"coordinates": coordinates},
            "v1/history": {"history": history}, "v1/findings": report}))


def member(name, status="alive", **tags):
    return {"name": name, "addr": "127.9.9.9:7946", "status": status, "tags": tags, "since": None, "failures": 0}


def finding(kind, what, urgent=False):
    return {"kind": kind, "what": what, "urgent": urgent, "since": None, "members": [], "count": 0, "remedy": "Fix it."}


def entry(event, name, time=NOW, **fields):
    return {"time": time, "event": event, "name": name, **fields}


@pytest.fixture(scope="module", name="chromium")
def chromium_fixture(tmp_path_factory, private_network):
    if not CHROMIUM:
        pytest.skip("there is no Chromium; Debian's package chromium has it")
    browser = Browser(tmp_path_factory.mktemp("chromium"))
    yield browser
    browser.close()


@pytest.fixture(name="start")
def start_fixture(cluster, chromium):
    """Starts the agent "first", and opens its web UI. Returns the agent, its HTTP port and the page."""
    def start(*flags, **options):
        port = next_port()
        agent = cluster.prepare(OURS, "first", *flags, profile="local", **options)
        agent.extra.append(f"-http-addr={agent.host}:{port}")
        agent.start()
        return agent, port, Page(chromium, agent, port)
    yield start
    chromium.open("about:blank")
