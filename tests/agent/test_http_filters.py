"""/v1/members selects the same members on http_addr as on rpc_addr, at a limited cost."""

from urllib.parse import quote

import pytest

import protocol
from agents import OURS, wait_until
from http_api import Api
from http_endpoints import start

pytestmark = pytest.mark.sanitized_in_ci


def names(answer):
    return {member["name"] for member in answer["members"]}


def test_both_ports_select_the_same_members(cluster):
    agent, web = start(cluster, "-tag=role=db")
    for name in ("web-1", "gone"):
        last = cluster.grow(OURS, name, "-tag=role=web", join=[agent], profile="local", config={"services": {"web": 80}})
    last.leave()
    cluster.wait_left(last)
    for query, expected in {"service=web": {"web-1"}, "%73ervice=WEB": {"web-1"}, "tag=role%3Dweb|db": {"web-1", agent.name},
                            "tag=role=we": set(), "service=web&tag=role=db": set(), "tag=role=(?i)D%5CS": {agent.name}}.items():
        assert names(Api(agent).ok("GET", f"/v1/members?{query}")) == expected
        assert names(web.json(f"/v1/members?x=%&{query}&_=1")) == expected
    for query in ("", "?_=1", "?x=%", "?%=1&tags=a", "?" + "a&" * 300):
        assert names(web.json(f"/v1/members{query}")) == {agent.name, "web-1", "gone"}
    for query in ("service=", "service=a&service=b", "tag=role", "tag=role=(", "tag=%"):
        assert web.ask(f"/v1/members?{query}")[0] == Api(agent).call("GET", f"/v1/members?{query}").status == 400


def test_ignoring_case_does_not_make_a_filter_too_costly(cluster):
    agent, web = start(cluster, "-tag=host=Web-3.example.com")
    hosts = "|".join(rf"web-{number}\.\S+" for number in range(70))
    for pattern, expected in ((hosts, {agent.name}), (r"\S+-\d\D+", {agent.name}), (r"\W\W\W", set()),
                              (r"[!-\x{10ffff}]+" * 10, {agent.name})):
        assert names(web.json(f"/v1/members?tag=host={quote('(?i)' + pattern)}")) == expected


def test_a_costly_filter_gets_an_error_instead_of_a_short_list(cluster):
    agent, web = start(cluster, "-profile=wan")
    meta = protocol.EMPTY_TAGS[:1] + protocol.pack({"k": "a" * 400})
    protocol.exchange(agent, protocol.push_pull([protocol.node_state(f"m{n}", "127.9.9.9", meta=meta) for n in range(300)]))
    wait_until(lambda: len(agent.statuses()) == 301, "the agent lists the members")
    assert len(names(web.json("/v1/members?tag=k=.*a.*"))) == 300
    for pattern, count in (("(?:.*){100}", 1), ("b{1000}" * 10, 40)):
        status, text, _ = web.ask("/v1/members?" + f"tag=k={quote(pattern)}&" * count)
        assert status == 400 and "too costly" in text, pattern
