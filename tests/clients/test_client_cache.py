"""The cache's promise, case by case. The reader uses the other language."""

import signal

import pytest

from client_apps import OTHER, ClientError, restart

EVENT = "invalidate:pages"


@pytest.fixture
def writer(apps, language, agent, neighbor):
    return apps.start(language, agent)


@pytest.fixture
def reader(apps, language, neighbor, writer):
    app = apps.start(OTHER[language], neighbor)
    app("subscribe", EVENT)
    apps.warm("home", "about")
    return app


def test_an_invalidation_drops_only_its_key_and_a_clear_drops_all(apps, writer, reader, agent):
    keys = ["home", "größe/€ +%20?\n\0\u2028😀", " "]
    apps.warm(*keys)
    apps.write(*keys)
    assert len(apps.stale_reads()) == 2 * len(keys)
    writer("invalidate", keys)
    assert writer("status")["cached"] == ["about"]
    reader.wait_status(cached=["about"])
    writer("clear")
    reader.wait_status(cached=[])


def test_serf_event_invalidates_and_clears(apps, language, agent):
    app = apps.start(language, agent)
    apps.warm("home", "about")
    agent.cli("event", "invalidate:other", "about")
    agent.cli("event", EVENT, "home")
    app.wait_status(cached=["about"])
    agent.cli("event", EVENT)
    app.wait_status(cached=[])


def test_a_key_that_no_event_can_carry_is_still_invalidated(apps, writer, reader):
    for key in "k" * 600, "k" * 100_000, "\ud800", "":
        apps.warm(key)
        apps.write(key, through=writer)
        apps.wait_fresh()


@pytest.mark.parametrize("payload", ["news", ""])
def test_a_load_that_an_invalidation_overtakes_is_not_cached(apps, writer, reader, payload):
    reader("begin_load", "news")
    reader.wait_note("loading", "news")
    apps.write("news")
    writer("invalidate", [payload])
    reader.wait_note(EVENT, payload)
    reader("open_gate")
    assert apps.stale_reads() == []


def test_writes_while_the_agent_is_down_reach_the_others(apps, writer, reader, agent, neighbor):
    agent.kill()
    writer.wait_status(active=False, cached=[])
    apps.write("home", through=writer)
    assert apps.stale_reads() == [(reader.name, "home")]
    restart(agent, neighbor)
    apps.wait_fresh()


def test_a_full_queue_becomes_a_clear(apps, writer, reader, agent):
    agent.process.send_signal(signal.SIGSTOP)
    writer("invalidate", [str(number) for number in range(10_000)])
    apps.write("home", through=writer)
    agent.process.send_signal(signal.SIGCONT)
    apps.wait_fresh()
    reader.wait_note(EVENT, "")
    assert "more than 4096 keys are waiting" in writer.log()


def test_a_restart_beside_a_mere_reader_clears_no_other_cache(apps, writer, reader, agent, neighbor):
    neighbor.kill()
    restart(neighbor, agent)
    reader.wait_note("reset", "restart")
    reader.wait_status(active=True, cached=[])
    assert reader("flush")
    reader("send", EVENT, ["home"])
    writer.wait_status(cached=["about"])


def test_closing_flushes_invalidations(apps, writer, reader):
    writer.begin("invalidate_close_and_die", [*map(str, range(200)), "home"])
    reader.wait_status(cached=["about"])


def test_nothing_is_cached_while_the_agent_hangs_and_its_recovery_loses_nothing(apps, language, agent):
    app = apps.start(language, agent)
    apps.warm("home")
    app("begin_load", "news")
    app.wait_note("loading", "news")
    agent.process.send_signal(signal.SIGSTOP)
    app("subscribe", EVENT)
    app("invalidate", ["first", "second"])
    app.wait_log('Cannot send')
    app.wait_status(active=False, cached=[])
    app("open_gate")
    app("get", ["home"])
    assert app("status")["cached"] == []
    agent.process.send_signal(signal.SIGCONT)
    app.wait_note(EVENT, "second")
    apps.warm("home")


def test_a_failed_load_and_a_bad_key_are_the_callers_errors(apps, language, agent):
    app = apps.start(language, agent)
    with pytest.raises(ClientError, match="broken callback"):
        app("get_failing", "home")
    for command in "get", "invalidate":
        with pytest.raises(ClientError, match="TypeError.*key must be a str"):
            app(command, [42])
    assert app("status")["cached"] == []
    apps.warm("home")


def test_the_counters_show_uncached_reads_the_queue_and_each_return_of_the_agent(apps, language, agent):
    app = apps.start(language, agent)
    app("subscribe", "reconnects with another filter, which does not count")
    for _ in range(3):
        app("get", ["home"])
    assert app("counters") == {"queued": 0, "reconnects": 0, "hits": 2, "misses": 1}
    agent.kill()
    app.wait_status(connected=False)
    app("get", ["home"])
    app("invalidate", ["home", "about"])
    assert app("counters") == {"queued": 2, "reconnects": 0, "hits": 2, "misses": 2}
    restart(agent)
    app.wait("counters", until=lambda counters: counters == {"queued": 0, "reconnects": 1, "hits": 2, "misses": 2})
