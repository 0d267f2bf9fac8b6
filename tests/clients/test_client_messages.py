"""Events, queries and peers."""

import re

import pytest

from agents import OURS, REPOSITORY, TIMEOUT_S
from client_apps import OTHER, ClientError, restart
from http_api import Api


def test_events_and_queries_cross_languages(apps, language, agent, neighbor):
    sender, receiver = apps.start(language, agent), apps.start(OTHER[language], neighbor)
    name = "größe/a b+c&d?"
    receiver("subscribe", name)
    receiver("answer", name)
    sender("send", name, ["text", "", [0, 255, 10]])
    receiver.wait("notes", name, until=lambda notes: sorted(notes) == ["", "\0\xff\n", "text"])
    assert sender("ask", name, "€", {"nodes": ["web-2", "web-9"], "timeout": TIMEOUT_S}) == {
        "web-2": "€ from web-1", "web-9": "gone"}
    for app in sender, receiver:
        app("hang", "other")
    assert sender("ask", "other", "", {"timeout": 0.2}) == {"web-1": "timeout", "web-2": "timeout"}
    assert sender("ask", name, "", {"nodes": []}) == {}
    assert sender("ask", name, "", {"tags": {"role": "db"}}) == {}


def test_a_query_does_not_wait_for_a_member_that_has_no_answer_but_does_for_one_that_may(apps, language, cluster, agent,
                                                                                         neighbor):
    """The query's timeout is longer than the test's. To `serf query`, a member without an answer stays silent, as in Serf."""
    def ask(*nodes, timeout=3600):
        return sender("ask", "size", "hello", {"nodes": nodes, "timeout": timeout})

    cluster.grow(OURS, "handler", "-event-handler=query:size=sleep 1.5; echo late", join=[agent])
    sender, broken = apps.start(language, agent), apps.start(language, neighbor)
    broken("add_broken_callbacks", "size")
    assert ask("web-1", "web-2", "handler") == {"web-1": "no-response", "web-2": "no-response", "handler": "late\n"}
    done = agent.run("query", "-node=web-1", "-node=web-2", "-timeout=1500ms", "size")
    assert done.returncode == 0 and "Exit status" not in done.stderr
    other = apps.start(OTHER[language], neighbor)
    other("hang", "size")
    assert ask("web-2", timeout=2) == {"web-2": "timeout"}
    other("answer", "size")
    assert ask("web-2") == {"web-2": "hello from web-1"}
    other.kill()
    neighbor.members()  # By its response, the agent has noticed the closed connection.
    assert ask("web-2") == {"web-2": "no-response"}


def test_a_burst_of_events_beyond_the_rate_limit_arrives_whole_and_once(apps, language, cluster):
    agent = cluster.agent(OURS, "web-1", config={"event_bandwidth": 100_000, "max_queue_depth": 128})
    sender, receiver = apps.start(language, agent), apps.start(OTHER[language], cluster.grow(OURS, "web-2", join=[agent]))
    receiver("subscribe", "news")
    payloads = [f"{number:0200}" for number in range(600)]
    sender("send_together", "news", payloads)
    receiver.wait("notes", "news", until=lambda notes: sorted(notes) == payloads)
    agent.wait_log("Refused HTTP request")


def test_a_query_can_outlast_the_time_after_which_a_silent_agent_counts_as_hung(apps, language, agent):
    app = apps.start(language, agent)
    app("hang", "size")
    assert app("ask", "size", "", {"timeout": 6}) == {"web-1": "timeout"}


def test_changing_subscriptions_neither_loses_nor_repeats_events(apps, language, agent):
    app, api = apps.start(language, agent), Api(agent)
    app("subscribe", "steady")
    for number in range(30):
        app("subscribe", f"new-{number}")
        api.ok("POST", f"/v1/event/new-{number}", "first")
        api.ok("POST", "/v1/event/steady", str(number))
    app.wait_note("steady", "29")
    app("cancel", "new-0")
    app("send", "new-0", ["second"])
    app("send", "steady", ["30"])
    app.wait("notes", "steady", until=lambda notes: notes == [str(number) for number in range(31)])
    assert [app("notes", f"new-{number}") for number in range(30)] == [["first"]] * 30
    assert app.log() == ""


def test_errors_name_the_limit(apps, language, agent):
    app = apps.start(language, agent)
    for size in 600, 1_000_000:
        with pytest.raises(ClientError, match="TooLargeError too-large(?=.*512).*user_event_size_limit"):
            app("send", "news", ["x" * size])
    with pytest.raises(ClientError, match="TooLargeError.*1024"):
        app("ask", "size", "x" * 2000, {})
    with pytest.raises(ClientError, match="1 to 128 bytes"):
        app("subscribe", "")
    with pytest.raises(ClientError, match="200 names"):
        for number in range(300):
            app("subscribe", f"name-{number}")
    app("send", "name-198", ["still works"])
    app.wait_note("name-198", "still works")


def test_a_subscription_outlives_its_agent_and_reports_the_reset(apps, language, agent):
    app = apps.start(language, agent)
    app("subscribe", "news")
    app("send", "news", ["before"])
    agent.kill()
    restart(agent)
    app.wait_note("reset", "restart")
    app("send", "news", ["after"])
    app.wait_note("news", "after")


def test_an_exception_in_a_callback_is_logged_and_ends_nothing_else(apps, language, agent):
    app = apps.start(language, agent)
    app("add_broken_callbacks", "news")
    app("subscribe", "news")
    app("answer", "news")
    app("watch_peers", {})
    app("send", "news", ["one", "two"])
    agent.cli("tags", "-set", "role=web")
    app.wait_note("news", "two")
    app.wait_note("peers", ["web-1"])
    assert app("ask", "news", "hello", {"timeout": TIMEOUT_S}) == {"web-1": "hello from web-1"}
    assert "broken callback" in app.log()


def test_peers_follow_their_filter_and_are_forgotten_with_the_agent(apps, language, cluster, agent):
    app, selection = apps.start(language, agent), {"service": "shop", "tags": {"zone": "east-[0-9]+"}}
    app("watch_peers", selection)
    shop = cluster.grow(OURS, "web-2", "-tag=zone=east-1", join=[agent], config={"services": {"shop": {"port": 8080}}})
    app.wait_note("peers", ["web-2"])
    (peer,) = app("peers", selection)["all"]
    assert (peer["ip"], peer["ports"], peer["tags"]["zone"]) == (shop.host, {"shop": 8080}, "east-1")
    shop.cli("tags", "-set", "zone=west-1")
    app.wait("notes", "peers", until=lambda notes: notes[-1] == [])
    with pytest.raises(ClientError, match="invalid-parameter"):
        app("peers", {"tags": {"zone": "("}})
    app("watch_peers", {})
    notices = len(app("notes", "peers"))
    agent.kill()
    app.wait("notes", "peers", until=lambda notes: len(notes) == notices + 2)
    assert app("peers", {}, ["key"]) == {
        "state": "disconnected", "trusted": False, "all": [], "available": [], "owns": [], "owners": [None]}


def test_owners_match_the_test_vectors(apps, language):
    app = apps.start(language, None, options={"standalone": True})
    vectors = re.findall(r"^\| `(\w+)` \|.*\| `(db-\d)` \|$", (REPOSITORY / "docs/protocol/serf.md").read_text("utf-8"), re.M)
    assert len(vectors) >= 4
    assert [(key, app("owner", key, ["db-1", "db-2", "db-3"])) for key, _ in vectors] == vectors
    assert app("owner", "backup", []) is None
