"""The web UI in a real browser: its content, live updates, and escaping of names."""

import contextlib
import http.client
import http.server
import re
import threading
import urllib.request

import pytest

import protocol
from agents import AGREE_SECONDS, OURS, next_host, next_port, wait_until
from browser import CHROMIUM, Browser

MARKUP = "<img src=x onerror=document.title=1>"
HEADLINE = "document.querySelector('h1')?.textContent.replace(/ at [0-9:]+$/, '')"
ROWS = "[...document.querySelectorAll('#rows tr')].map(row => row.cells[1].textContent)"


CONNECTION = "document.querySelector('#connection')?.textContent"
# The UI's next request gets no response.
FAIL_ONCE = """(() => {
  const real = fetch;
  fetch = () => {
    fetch = real;
    return Promise.reject(new Error("closed"));
  };
})()"""


@pytest.fixture(scope="module", name="chromium")
def _chromium(tmp_path_factory):
    if not CHROMIUM:
        pytest.skip("there is no Chromium; Debian's package chromium has it")
    browser = Browser(tmp_path_factory.mktemp("chromium"))
    yield browser
    browser.close()


class Page:
    """An agent's web UI, open in the browser."""

    def __init__(self, browser, agent, port):
        self.browser, self.agent = browser, agent
        browser.set_screen(1280, 900)
        browser.complaints.clear()
        browser.open(f"http://{agent.host}:{port}/")

    def wait(self, expression, wanted):
        def seen():
            value = self.browser.evaluate(expression)
            return value == wanted, (value, self.browser.complaints, self.agent.log())
        wait_until(seen, AGREE_SECONDS, f"the page shows {wanted!r}")


@pytest.fixture(name="start")
def _start(cluster, chromium):
    def start(*flags):
        port = next_port()
        agent = cluster.prepare(OURS, "first", *flags, profile="local")
        agent.extra.append(f"-http-addr={agent.host}:{port}")
        agent.start()
        return agent, port, Page(chromium, agent, port)
    yield start
    chromium.open("about:blank")


def test_it_follows_the_cluster(cluster, start):
    agent, _, page = start()
    page.wait(HEADLINE, "This agent is alone")
    web = cluster.agent(OURS, "web", "-tag=role=web", join=[agent], profile="local")
    cluster.agent(OURS, MARKUP, f"-tag={MARKUP[:4]}={MARKUP}", join=[agent], profile="local")
    page.wait(HEADLINE, "All 3 members are alive")
    page.wait(ROWS, [MARKUP, "first", "web"])
    page.wait("document.images.length", 0)
    agent.cli("event", "deploy")
    page.wait("document.querySelector('#changes li')?.textContent.replace(/^[0-9:]*/, '')",
              "event deploy")
    web.kill()
    page.wait(HEADLINE, "web failed")
    page.wait(ROWS, ["web", MARKUP, "first"])  # failed ones come first
    assert page.browser.complaints == []


def test_the_tag_of_a_failing_check_is_highlighted(start):
    _, _, page = start("-tag=health=failing", "-tag=disk=passing")
    page.wait("[...document.querySelectorAll('.tag.bad')].map(tag => tag.textContent)", ["health failing"])


def test_the_keyboard_finds_a_member(cluster, start):
    agent, _, page = start("-tag=dc=east")
    cluster.agent(OURS, "second", "-tag=dc=west", join=[agent], profile="local")
    page.wait(ROWS, ["first", "second"])
    page.browser.press("/")
    page.browser.type("dc=west sec")
    page.wait(ROWS, ["second"])
    page.browser.press("Escape")
    page.wait(ROWS, ["first", "second"])


def test_a_thousand_members_fit_also_on_a_phone(start):
    agent, _, page = start("-disable-compression")
    protocol.exchange(agent, protocol.push_pull(
        [protocol.node_state(f"told-{number:04}-{'x' * 90}", "127.9.9.9") for number in range(999)]))
    page.wait("typeof members === 'object' && members.size", 1000)
    page.wait("document.querySelectorAll('#rows tr').length", 100)
    page.wait("document.querySelector('#more')?.textContent", "Show 500 more of 1,000")
    page.browser.set_screen(390, 844, dark=True)
    page.wait("document.documentElement.scrollWidth", 390)
    assert page.browser.complaints == []


def test_it_retries_after_an_unanswered_request(cluster, start):
    agent, _, page = start()
    page.wait(CONNECTION, "Live")
    page.browser.evaluate(FAIL_ONCE)
    cluster.agent(OURS, "second", join=[agent], profile="local")
    page.wait(ROWS, ["first", "second"])
    page.wait(CONNECTION, "Live")


def test_a_hidden_tab_stops_polling_and_resumes_when_shown(cluster, start):
    agent, _, page = start()
    page.wait(CONNECTION, "Live")
    show = "Object.defineProperty(document, 'hidden', {value: %s, configurable: true}); watch()"
    page.browser.evaluate(show % "true")
    page.wait("loops.size", 0)
    cluster.agent(OURS, "second", join=[agent], profile="local")
    page.browser.evaluate(show % "false")
    page.wait(ROWS, ["first", "second"])


def test_old_failures_stay_in_the_list_however_many_events_come(start):
    _, _, page = start()
    page.wait(HEADLINE, "This agent is alone")
    assert page.browser.evaluate("""(() => {
      const time = "2026-01-01T00:00:00Z";
      history = [{time, event: "member-failed", name: "db"}];
      for (let i = 0; i < 1000; i++) history.push({time, event: "user", name: `${i}`});
      const list = recentChanges();
      return [list[0].names[0], list[list.length - 1].names[0]].join();
    })()""") == "999,db"


def test_it_works_under_a_path_behind_a_proxy_that_buffers(cluster, start, chromium):
    agent, port, page = start()
    with proxy(f"http://{agent.host}:{port}/") as address:
        chromium.open(f"{address}/tools/serf/")
        page.wait(CONNECTION, "Live")
        cluster.agent(OURS, "second", join=[agent], profile="local")
        page.wait(ROWS, ["first", "second"])


@contextlib.contextmanager
def proxy(target):
    """A reverse proxy that serves the UI under /tools/serf/ and buffers each response."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            try:
                with urllib.request.urlopen(target + self.path.removeprefix("/tools/serf/"), timeout=30) as answer:
                    body, headers = answer.read(), answer.headers
            except OSError:
                self.send_error(502)
                return
            self.send_response(200)
            for name in ("Content-Type", "Content-Security-Policy"):
                self.send_header(name, headers[name])
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    server = http.server.ThreadingHTTPServer((next_host(), 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    yield "http://%s:%s" % server.server_address
    server.shutdown()
    server.server_close()


def test_it_loads_nothing_from_elsewhere(cluster):
    port = next_port()
    agent = cluster.prepare(OURS, None, profile="local")
    agent.extra.append(f"-http-addr={agent.host}:{port}")
    agent.start()
    connection = http.client.HTTPConnection(agent.host, port, timeout=AGREE_SECONDS)
    connection.request("GET", "/")
    answer = connection.getresponse()
    policy, text = answer.headers["Content-Security-Policy"], answer.read().decode()
    connection.close()
    assert answer.status == 200 and answer.headers["Content-Type"] == "text/html; charset=utf-8"
    assert policy.startswith("default-src 'none'; ") and "unsafe" not in policy
    assert set(re.findall(r"\w+://[^'\" ]+", text)) == {"http://www.w3.org/2000/svg"}
    assert len(text) < 60_000
