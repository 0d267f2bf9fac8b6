"""A request that the HTTP API refuses shows in the agent's log and metrics, even if the client ignores the error."""

import json
import re

import pytest

import http_endpoints
from agents import wait_until
from http_api import Api


@pytest.fixture
def web(cluster):
    return http_endpoints.start(cluster)[1]


def refusals(web):
    page = web.ask("/metrics")[1]
    counts = re.findall(r'(?m)^serf_agent_api_refused_total\{reason="(.*)"\} (\d+)$', page)
    assert counts
    return {reason: int(count) for reason, count in counts if count != "0"}


@pytest.mark.parametrize("reason, call", [
    ("too-large", ("POST", "/v1/event/e", "x" * 600)),
    ("too-large", ("POST", "/v1/query/q", "x" * 2000)),
    ("too-large", ("POST", "/v1/event/e", None, {"Content-Length": "70000"})),
    ("too-large", ("GET", "/v1/members", None, {"Cookie": "x" * 9000})),
    ("tags-refused", ("PATCH", "/v1/tags", json.dumps({"large": "x" * 20000}))),
    ("timeout", ("POST", "/v1/response/1")),
    ("denied", ("GET", "/v1/members", None, {"Authorization": None})),
    ("invalid", ("GET", "/v1/members?" + "&".join(["tag=a=b"] * 65))),
])
def test_a_refusal_is_logged_with_its_message_and_counted_once(web, reason, call):
    message = Api(web.agent).call(*call).body["error"]
    web.agent.wait_log(f"Refused HTTP request from .*: {re.escape(message)}")
    assert refusals(web) == {reason: 1}


def test_a_watcher_beyond_the_limit_is_counted_as_busy(web):
    api = Api(web.agent)
    watchers = [api.watch() for _ in range(256)]
    assert api.call("GET", "/v1/watch").error == (429, "busy")
    web.agent.wait_log(f"Refused HTTP request from .*: {len(watchers)} clients are watching")
    assert refusals(web) == {"busy": 1}


def test_a_flood_of_refusals_takes_few_lines_and_hides_no_other_kind(web):
    api = Api(web.agent)
    for target in ["/v1/nothing"] * 100 + ["/v1/event/e"] + ["/v1/nothing"] * 100:
        api.call("POST", target, "x" * 600)
    assert refusals(web) == {"invalid": 200, "too-large": 1}
    web.agent.wait_log("Refused HTTP request from .*user_event_size_limit")

    def requests_per_line():
        return [1 + int(more or 0) for more in re.findall(r"(?m)no such path.*?(?:\(and (\d+) more .*)?$", web.agent.log())]
    wait_until(lambda: sum(requests_per_line()) == 200, "the log accounts for every request")
    assert len(requests_per_line()) < 100


def test_a_second_worker_that_answers_a_query_is_no_refusal(web):
    api = Api(web.agent)
    watcher = api.watch()
    answers = api.start_query("/v1/query/q?timeout=1m")
    target = f"/v1/response/{watcher.next('query')['id']}"
    api.ok("POST", target, "first")
    assert api.call("POST", target, "second").error == (409, "already-answered")
    assert len(answers()) == 1
    assert refusals(web) == {}
    assert "Refused" not in web.agent.log()
