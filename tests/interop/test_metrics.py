"""The metrics sent to statsd and statsite have the same names and types as Serf's, for the same activity."""

import re

import pytest

from agents import BOTH, OURS, REPOSITORY, wait_until
from metrics_listener import Listener

# These describe Go's garbage collector, and have no equivalent in cserf.
RUNTIME_ONLY = {"runtime.malloc_count", "runtime.free_count", "runtime.heap_objects",
                "runtime.total_gc_pause_ns", "runtime.total_gc_runs", "runtime.gc_pause_ns"}

# The metrics that the scenario below makes every agent report. Queues are sampled every 30 s.
HAPPENED = {
    "agent.invoke.echo_hi;_true", "agent.ipc.accept", "agent.ipc.command", "memberlist.gossip",
    "memberlist.msg.alive", "memberlist.msg.dead", "memberlist.probeNode",
    "memberlist.pushPullNode", "memberlist.tcp.accept", "memberlist.tcp.connect",
    "memberlist.tcp.sent", "memberlist.udp.received", "memberlist.udp.sent",
    "runtime.num_goroutines", "serf.coordinate.adjustment-ms", "serf.events",
    "serf.events.a_b_c", "serf.member.failed", "serf.member.flap", "serf.member.join",
    "serf.member.left", "serf.member.update", "serf.msgs.received", "serf.msgs.sent",
    "serf.queries", "serf.queries.uptime", "serf.query_acks", "serf.query_responses",
    "serf.queue.Event", "serf.queue.Intent", "serf.queue.Query", "serf.snapshot.appendLine",
}

# These appear only on a busy machine, so a run may not report them. They are still in the table.
TABLE = set(re.findall(r'"((?:agent|memberlist|serf|runtime)\.[A-Za-z_.-]+)"',
                       (REPOSITORY / "src/agent/metrics/metrics.c").read_text("utf-8")))


@pytest.fixture
def listeners():
    opened = []

    def listen(stream, port=None, **more):
        opened.append(Listener(stream, port, **more))
        return opened[-1]
    yield listen
    for listener in opened:
        listener.close()


class Observed:
    """An agent with both sinks, and two members beside it to which things happen."""

    def __init__(self, cluster, program, listeners):
        self.statsd, self.statsite = listeners(False), listeners(True)
        self.agent = cluster.agent(
            program, f"observed-{program.kind}", "-event-handler=query=echo hi; true",
            f"-snapshot={cluster.new_path(program.kind, '.snapshot')}", profile="local",
            config={"statsd_addr": self.statsd.text, "statsite_addr": self.statsite.text})
        self.leaver, self.victim = (
            cluster.agent(OURS, f"{role}-{program.kind}", join=[self.agent], profile="local")
            for role in ("leaver", "victim"))

    def wait_status(self, name, status):
        wait_until(lambda: self.agent.statuses().get(name) == status,
                   f"{self.agent} has {name} as {status}")

    def members_tag(self, name):
        return self.agent.members()[name]["tags"].get("role")

    def missing(self):
        return {"statsd": HAPPENED - self.statsd.names(),
                "statsite": HAPPENED - self.statsite.names()}


def act_in_parallel(both):
    """Runs the scenario for both agents concurrently."""
    for observed in both:
        observed.wait_status(observed.leaver.name, "alive")
        observed.wait_status(observed.victim.name, "alive")
        observed.victim.kill()
    for observed in both:
        observed.agent.cli("event", "a b:c", "payload")
        observed.agent.cli("query", "-timeout=5s", "uptime")
        observed.leaver.cli("tags", "-set", "role=web")
        wait_until(lambda: observed.members_tag(observed.leaver.name) == "web",
                   f"{observed.agent} sees the tag")
        observed.leaver.leave()
    for observed in both:
        observed.wait_status(observed.leaver.name, "left")
        observed.wait_status(observed.victim.name, "failed")
        observed.victim.killed = False
        observed.victim.extra = [f"-join={observed.agent.address}"]
        observed.victim.start()
        observed.wait_status(observed.victim.name, "alive")


def test_every_metric_of_serf_has_a_counterpart(mixed_cluster, listeners):
    both = [Observed(mixed_cluster, program, listeners) for program in BOTH]
    act_in_parallel(both)

    def told():
        left = {observed.agent.name: observed.missing() for observed in both}
        return not any(names for sinks in left.values() for names in sinks.values()), left
    wait_until(told, "both sinks of both agents have heard of everything")
    ours, theirs = both
    for sink in ("statsd", "statsite"):
        mine, hashicorp_serf = getattr(ours, sink), getattr(theirs, sink)
        assert not mine.broken and not hashicorp_serf.broken
        assert hashicorp_serf.names() - RUNTIME_ONLY <= mine.names() | TABLE
        for name in hashicorp_serf.names() & mine.names():
            assert mine.seen[name] == hashicorp_serf.seen[name], name
    assert ours.statsd.sums["serf.events"] == theirs.statsd.sums["serf.events"] == 1
    assert 0 < ours.statsd.largest <= 1400


def test_the_sizes_of_member_lists_are_reported(cluster, listeners):
    """As by Serf 0.10.2 and later."""
    statsd = listeners(False)
    first = cluster.agent(OURS, config={"statsd_addr": statsd.text})
    cluster.agent(OURS, join=[first])
    wait_until(lambda: {"memberlist.size.local", "memberlist.size.remote"} <= statsd.names(),
               "both are told")
    assert statsd.seen["memberlist.size.local"] == {"g"}
    assert statsd.seen["memberlist.size.remote"] == {"ms"}


def test_a_sink_that_starts_late_receives_the_sum(cluster, listeners):
    statsite = listeners(True)
    statsite.close()
    agent = cluster.agent(OURS, config={"statsite_addr": statsite.text}, profile="local")
    for _ in range(5):
        agent.cli("event", "deploy")
    agent.wait_log(r"\[WARN\] agent: statsite at .* can't be reached: dial tcp .*refused")
    late = listeners(True, port=statsite.address[1])
    wait_until(lambda: late.sums.get("serf.events.deploy") == 5,
               "the late sink hears of all events")
    agent.wait_log(r"\[INFO\] agent: statsite at .* is reached")


@pytest.mark.parametrize("stream", [False, True], ids=["statsd", "statsite"])
def test_a_sink_receives_what_it_missed_during_an_outage(cluster, listeners, stream):
    name = "statsite" if stream else "statsd"
    first = listeners(stream)
    agent = cluster.agent(OURS, config={f"{name}_addr": first.text}, profile="local")
    agent.cli("event", "deploy")
    wait_until(lambda: first.sums.get("serf.events.deploy") == 1, "it hears of one")
    first.close()
    for _ in range(3):
        agent.cli("event", "deploy")
    agent.wait_log(rf"\[WARN\] agent: {name} at .* can't be reached: ")
    agent.cli("event", "deploy")
    second = listeners(stream, port=first.address[1])
    wait_until(lambda: second.sums.get("serf.events.deploy") == 4,
               "it hears of the other four")
    agent.wait_log(rf"\[INFO\] agent: {name} at .* is reached")


def test_the_last_counts_of_an_agent_are_sent(cluster, listeners):
    sinks = statsd, statsite = listeners(False), listeners(True)
    agent = cluster.agent(OURS, config={"statsd_addr": statsd.text, "statsite_addr": statsite.text})
    wait_until(lambda: all(sink.names() for sink in sinks), "both are told")
    for _ in range(3):
        agent.cli("event", "-coalesce=false", "last")
    agent.terminate()
    wait_until(lambda: all(sink.sums.get("serf.events.last") == 3 for sink in sinks),
               "both have heard of the last events")


@pytest.mark.parametrize("address", ["::1", "[::1]", "[::1]:", "localhost", "127.0.0.1"])
def test_the_port_of_a_sink_is_8125_unless_given(cluster, listeners, address):
    host = "::1" if ":" in address else "127.0.0.1"
    sinks = [listeners(stream, port=8125, host=host) for stream in (False, True)]
    cluster.agent(OURS, config={"statsd_addr": address, "statsite_addr": address})
    wait_until(lambda: all(sink.names() for sink in sinks), "both are told")


@pytest.mark.parametrize("address", ["nohost.invalid:8125", "127.0.0.1:1", "a:b:c"])
def test_a_sink_that_is_not_there_does_not_stop_the_agent(cluster, address):
    agent = cluster.agent(OURS, config={"statsite_addr": address, "statsd_addr": address},
                          profile="local")
    agent.cli("event", "deploy")
    assert agent.statuses() == {agent.name: "alive"}
