"""A cache that embeds libcserf under libev, through a pause and a dead machine, with the default timing."""

import contextlib
import re
import signal

import pytest

from agents import wait_until
from library import CACHE_SOURCE, LINK_SHARED, ExampleMember, compile_program

pytestmark = pytest.mark.unsanitized

KEYS = range(100)
ON_DROPPED = "cserf_config_on_dropped(config, on_dropped, NULL);"


class Cache(ExampleMember):
    """sharded_cache.c, with the test's directory as its database."""

    def __init__(self, network, program, name, *peers):
        self.network, self.host = network, network.new_address()
        super().__init__(program, program.parent, name, *peers, env={"DATABASE": str(program.parent)},
                         host=self.host, launcher=network.launcher(self.host))

    def replies(self):
        return [line for line in self.lines() if line.startswith(("= ", "! "))]

    def ask(self, requests):
        before = len(self.replies())
        self.say("\n".join(map(str, requests)))
        wait_until(lambda: (len(self.replies()) == before + len(requests), self.lines()[-5:]), f"{self.name} replies")
        return self.replies()[before:]

    def write_all(self, value):
        replies = self.ask([f"{key} {value}" for key in KEYS])
        assert all(reply.startswith(f"= {value} from ") for reply in replies), replies
        return replies

    def last(self, pattern):
        return next((line for line in reversed(self.lines()) if re.fullmatch(pattern, line)), None)

    def can_use(self, name):
        return (self.last(f"member-(join|failed) {name}") == f"member-join {name}" and
                self.last(f"(un)?reachable {name}") != f"unreachable {name}")


def wait_whole(*caches):
    for cache in caches:
        wait_until(lambda: all(cache.can_use(peer.name) for peer in caches), f"{cache.name} lists all members")
        wait_until(lambda: cache.ask([0])[0].startswith("= "), f"{cache.name} trusts its list")


@pytest.fixture
def start(network, tmp_path):
    """Starts three caches, whose program has `setting` in the place of ON_DROPPED."""
    with contextlib.ExitStack() as stack:
        def start_three(setting=ON_DROPPED):
            source = tmp_path / "cache.c"
            source.write_text(CACHE_SOURCE.read_text("utf-8").replace(ON_DROPPED, setting), "utf-8")
            program, caches = compile_program(tmp_path, source, *LINK_SHARED, "-lev"), []
            for name in ("one", "two", "three"):
                caches.append(stack.enter_context(Cache(network, program, name, *caches)))
            wait_whole(*caches)
            return caches
        yield start_three


@contextlib.contextmanager
def paused(cache, others):
    cache.process.send_signal(signal.SIGSTOP)
    yield
    assert f"unreachable {cache.name}" not in others[0].lines(), "its kernel still answers"
    cache.process.send_signal(signal.SIGCONT)


@contextlib.contextmanager
def dead(cache, others):
    cache.network.cut_both_ways([cache], others)
    yield
    assert others[0].last(f"(un)?reachable {cache.name}") == f"unreachable {cache.name}", "a failure is not a recovery"
    wait_until(lambda: cache.ask([0]) == ["! isolated"], "the member knows that it is isolated")
    cache.network.heal()


def stale_reads(caches, outage):
    """Changes every key during an outage of one member, and returns the wrong replies once it is back."""
    one, two, three = caches
    assert {reply.split()[-1] for reply in one.write_all("old")} == {"one", "two", "three"}
    with outage(three, [one, two]):
        wait_until(lambda: all(peer.last("member-.* three") == "member-failed three" for peer in (one, two)),
                   "the others drop the member")
        wait_whole(one, two)
        one.write_all("new")
    wait_whole(*caches)
    replies = [reply for cache in caches for reply in cache.ask(KEYS)]
    assert any(reply.endswith(" from three") for reply in replies)
    return [reply for reply in replies if not reply.startswith("= new ")]


def test_nothing_stale_is_read_after_a_pause_or_a_dead_machine(start):
    caches = start()
    assert stale_reads(caches, paused) == []
    assert stale_reads(caches, dead) == []
    assert [cache.name for cache in caches if "dropped" in cache.lines()] == ["three"]


@pytest.mark.slow
@pytest.mark.parametrize("outage", [paused, dead])
def test_reads_are_stale_without_the_dropped_callback(start, outage):
    assert set(stale_reads(start(""), outage)) == {"= old from three"}


def test_a_peer_is_reported_as_unreachable_without_a_member_event(start, network):
    one, two, three = start("cserf_config_set_suspicion_time(config, 3600000);")
    key = one.write_all("value").index("= value from three")
    network.cut_both_ways([three], [one, two])
    one.wait_line("unreachable three")
    assert one.ask([key]) == ["! three is unreachable"]
    network.heal()
    wait_whole(one, two, three)
    assert one.ask([key]) == ["= value from three"]
    assert [line for line in one.lines() if re.fullmatch(r"\S+ three", line)] == [
        "member-join three", "unreachable three", "reachable three"]
