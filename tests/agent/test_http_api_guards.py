"""What the HTTP API on rpc_addr refuses: web pages, wrong tokens, ambiguous requests and too much of anything."""

import contextlib
import http.server
import json
import re
import socket
import threading

import pytest

from agents import OURS, TIMEOUT_S, next_host, wait_until
from browser import CHROMIUM, Browser
from http_api import Api

pytestmark = pytest.mark.sanitized_in_ci

ROUTES = [("GET", "/v1/watch"), ("GET", "/v1/members"), ("GET", "/v1/owner/k"), ("POST", "/v1/event/e"),
          ("POST", "/v1/query/q"), ("POST", "/v1/response/1"), ("PATCH", "/v1/tags"), ("GET", "/v1/nothing")]
HEAD = b"POST /v1/event/refused HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer x\r\n"
SMUGGLED = HEAD.replace(b"refused", b"smuggled") + b"\r\n"


@pytest.fixture
def agent(cluster):
    return cluster.agent(OURS, "a", config={"http_allowed_hosts": ["serf.internal.example"]})


@contextlib.contextmanager
def nothing_is_sent(api):
    """Fails if a user event, a query or a change of tags takes effect inside the block."""
    watcher = api.watch()
    watcher.next("members")
    yield
    api.ok("POST", "/v1/event/the-end")
    assert watcher.next().get("name") == "the-end"


def answer_to(agent, request):
    """Returns all that the agent sends before it closes the connection."""
    with socket.create_connection((agent.host, agent.rpc_port), TIMEOUT_S) as client:
        client.sendall(request)
        return client.makefile("rb").read()


def test_every_route_has_all_guards(agent):
    api = Api(agent)
    with nothing_is_sent(api):
        for method, target in ROUTES:
            for headers, error in (({"Authorization": None}, (401, "unauthorized")),
                                   ({"Authorization": "Basic eDp5"}, (401, "unauthorized")),
                                   ({"Origin": "http://localhost:7373"}, (403, "origin-refused")),
                                   ({"origin": ""}, (403, "origin-refused")),
                                   ({"Host": "rebound.example:7373"}, (421, "host-refused"))):
                assert api.call(method, target, '{"a": "b"}', headers).error == error, (target, headers)
    for host in ("localhost:7373", "[::1]:7373", "serf.internal.example"):
        api.ok("GET", "/v1/members", headers={"Host": host})


def test_the_token_is_rpc_auth_and_is_never_logged(cluster):
    agent = cluster.agent(OURS, "a", config={"rpc_auth": "right-secret"})
    for token in ("", "right", "right-secretright-secret", "wrong-secret"):
        reply = Api(agent, token).call("GET", "/v1/members")
        assert reply.error == (401, "unauthorized") and reply.headers["WWW-Authenticate"] == "Bearer"
    Api(agent, "right-secret").ok("GET", "/v1/members")
    assert answer_to(agent, HEAD + b"Expect: 100-continue\r\nContent-Length: 9\r\n\r\n").startswith(b"HTTP/1.1 401")
    agent.wait_log("Refused HTTP request from .*: the token does not match the agent's rpc_auth")
    assert "secret" not in agent.log()


def test_keys_and_membership_are_out_of_reach(agent):
    api = Api(agent)
    for name in ("_serf_list-keys", "%5Fserf%5finstall-key", "_serf_ping"):
        assert api.call("POST", f"/v1/query/{name}").error == (403, "reserved-name")
    for path in ("leave", "join", "keys", "force-leave", "event/", "members/x"):
        assert api.call("POST", f"/v1/{path}").error == (404, "not-found")


def test_invalid_parameters_are_explained(agent):
    api = Api(agent)
    for method, target, words in (("GET", "members?servce=web", "unknown parameter"),
                                  ("GET", "members?service=", "invalid service"),
                                  ("GET", "owner/k?service=a&service=b", "only once"),
                                  ("GET", "watch?tag=role", "KEY=EXPRESSION"),
                                  ("GET", "watch?tag=role=(", "regex"),
                                  ("GET", "watch?event=", "needs the name"),
                                  ("GET", "members?" + "tag=a=b&" * 65, "more than 64"),
                                  ("POST", "event/100%", "percent"),
                                  ("POST", "event/a%00", "%00"),
                                  ("POST", "query/q?node=", "needs the name"),
                                  ("POST", "query/q?timeout=5", "500ms"),
                                  ("POST", "query/q?timeout=2h", "up to 1h")):
        reply = api.call(method, f"/v1/{target}")
        assert reply.error == (400, "invalid-parameter") and words in reply.body["error"], target


def test_nothing_runs_after_a_request_whose_end_is_unclear(agent):
    with nothing_is_sent(Api(agent)):
        for rest, status in ((b"Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", 400),
                             (b"Content-Length: 0\r\nContent-Length: 80\r\n\r\n", 400),
                             (b"Transfer-Encoding: chunked\r\n\r\n0\n\n", 400),
                             (b"Origin: null\r\nContent-Length: %d\r\n\r\n" % len(SMUGGLED), 403),
                             (b"Content-Length: 65537\r\n\r\n", 413),
                             (b"X: " + b"x" * 9000 + b"\r\n\r\n", 431)):
            answer = answer_to(agent, HEAD + rest + SMUGGLED)
            assert re.findall(rb"HTTP/1.1 (\d+)", answer) == [b"%d" % status]
            assert json.loads(answer.partition(b"\r\n\r\n")[2])["error"]


@pytest.mark.slow
def test_an_incomplete_request_times_out(agent):
    assert b"request-timeout" in answer_to(agent, HEAD + b"Content-Length: 9\r\n\r\nshort")


def test_a_message_that_is_too_large_names_its_setting(agent):
    for target, setting in (("event/e", "user_event_size_limit"), ("query/q", "query_size_limit")):
        for size in (1100, 65536):
            reply = Api(agent).call("POST", f"/v1/{target}", b"x" * size)
            assert reply.error == (413, "too-large") and setting in reply.body["error"]


def test_a_sender_that_outruns_the_cluster_is_told_to_wait(cluster):
    agent = cluster.agent(OURS, "a", config={"event_bandwidth": 10000}, log_level="warn")
    cluster.grow(OURS, "b", join=[agent], log_level="warn")
    api = Api(agent)
    replies = (api.call("POST", "/v1/event/e", b"x" * 400) for _ in range(20000))
    refused = next(reply for reply in replies if reply.status != 204)
    assert refused.error == (429, "busy") and refused.headers["Retry-After"] == "1"
    assert "event_bandwidth" in refused.body["error"]


@pytest.mark.parametrize("method, target", [("GET", "/v1/watch?event=none"), ("POST", "/v1/query/q?timeout=30m")])
def test_streams_are_limited_and_end_with_their_clients(agent, method, target):
    api = Api(agent)
    if method == "POST":  # A query ends at once if nothing could answer it.
        agent.cluster.cleanup.callback(api.watch("?event=q").close)
    connections = [api.connect() for _ in range(256)]
    responses = [api.start(method, target, connection=connection) for connection in connections]
    assert {response.status for response in responses} == {200}
    assert api.call(method, target).error == (429, "busy")
    responses.pop().close()
    connections.pop().close()
    wait_until(lambda: api.start(method, target, connection=api.connect()).status == 200, "a place is free")


def test_idle_connections_cannot_lock_out_commands_or_displace_a_watcher(cluster):
    agent = cluster.prepare(OURS, "a")
    agent.launcher = ["prlimit", "--nofile=64"]
    api = Api(agent.start())
    watcher = api.watch()
    leaked = [Api(agent) for _ in range(80)]
    for client in leaked:
        client.ok("GET", "/v1/members")
    agent.cli("event", "-coalesce=false", "still-here")
    assert watcher.next("user")["name"] == "still-here"
    agent.wait_log("Closing HTTP client .* idle longest: 32 clients are connected")
    assert not agent.log_lines("Failed to accept")


# --- a real browser ---

# Everything that a page can try. It returns the bodies that it was allowed to read.
ATTEMPTS = """(async base => {
  const token = {Authorization: "Bearer x"}, read = [];
  for (const [path, options] of [
      ["event/e", {method: "POST", body: "x"}],
      ["event/e", {method: "POST", body: "x", mode: "no-cors", headers: token}],
      ["event/e", {method: "POST", body: "x", headers: token}],
      ["event/e", {method: "POST", body: "x", headers: token, referrerPolicy: "no-referrer"}],
      ["query/q", {method: "POST", headers: token}],
      ["tags", {method: "PATCH", body: '{"a": "b"}', headers: token}],
      ["members", {}], ["members", {headers: token}], ["watch", {headers: token}]])
    await fetch(base + path, options).then(response => response.text()).then(text => read.push(text), () => {});
  await new Promise(done => {
    const source = new EventSource(base + "watch");
    source.onmessage = source.onerror = event => done(read.push(event.data ?? ""), source.close());
  });
  await new Promise(done => new WebSocket(base.replace("http", "ws") + "watch").onclose = done);
  const frame = document.body.appendChild(Object.assign(document.createElement("iframe"), {name: "result"}));
  const form = Object.assign(document.createElement("form"), {method: "POST", action: base + "event/e", target: "result"});
  await new Promise(done => (frame.onload = done, document.body.appendChild(form).submit()));
  return read.filter(text => text);
})"""


class BlankPage(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(b"<body>another site</body>")

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def chromium(directory, *flags):
    if not CHROMIUM:
        pytest.skip("there is no Chromium; Debian's package chromium has it")
    browser = Browser(directory, *flags)
    try:
        yield browser
    finally:
        browser.close()


def visit(browser, url, text):
    browser.open(url)
    wait_until(lambda: text in (browser.evaluate("document.body?.textContent") or ""), f"{url} shows {text!r}")


def test_no_web_page_can_use_the_api(agent, tmp_path):
    site = http.server.ThreadingHTTPServer((next_host(), 0), BlankPage)
    threading.Thread(target=site.serve_forever, daemon=True).start()
    rebinding = f"--host-resolver-rules=MAP rebound.example {agent.host}"
    with site, chromium(tmp_path, rebinding, "--no-proxy-server") as browser, nothing_is_sent(Api(agent)):
        visit(browser, "http://{}:{}/".format(*site.server_address), "another site")
        assert browser.evaluate(f"{ATTEMPTS}('http://{agent.rpc_address}/v1/')") == []
        agent.wait_log("Refused HTTP request from .* Origin")

        # After DNS rebinding, the page and the agent have the same origin, so the page can send and read anything.
        visit(browser, f"http://rebound.example:{agent.rpc_port}/", "rpc_addr")
        read = browser.evaluate(f"{ATTEMPTS}(location.origin + '/v1/')")
        assert [json.loads(text)["code"] for text in read] == ["origin-refused"] * 6 + ["host-refused"] * 3

        for path in ("/", "/v1/members"):
            visit(browser, f"http://{agent.rpc_address}{path}", "http_addr")
        site.shutdown()
