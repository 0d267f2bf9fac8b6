"""The rows about what clients ask of an agent over RPC: events, queries, the members.

The client is bench/rpc_calls.c, which does little more than the kernel for each answer, so that the
agent is what is measured."""

import contextlib
import re
import select
import socket
import statistics
import subprocess
import time
from functools import partial

from clusters import ROOT, Agent, Cluster
from processes import cpu_seconds
from row import Row, median_row
from agents import listening, wait_until
from traffic import PEER_PORT, Traffic, exchange, exchange_of
import protocol  # of the interop tests, whose folder `clusters` has put on the path
import rpc

SETTLE_SECONDS = 1
CLIENT = ROOT / "build-release" / "bench" / "rpc_calls"
BARE_LOOP = ROOT / "build-release" / "bench" / "answer_loop"
BARE_LOOP_PORT = 7374
CALLS_SECONDS = 120
EVENTS_WAITING = 1_000   # requests that may be unanswered at any time
FEW_MEMBERS = 200
MEMBERS = 1_000
PAYLOAD = b"x" * 32
LOOK_SECONDS = 0.0005   # between two looks at who has an event
IPV4 = 0x0800             # ETH_P_IP of linux/if_ether.h
SO_RCVBUFFORCE = 33
RECEIVED = re.compile(rb"Received event: user-event: (rate-\d+-\d+)")


def event_request(seq, name):
    return (protocol.pack({"Command": "event", "Seq": seq}) +
            protocol.pack({"Name": name, "Payload": PAYLOAD, "Coalesce": False}))


def ask(host, port, kind, count, waiting=1):
    """(seconds, bytes of an answer) for so many requests of one client."""
    done = subprocess.run([CLIENT, host, str(port), kind, str(count), str(waiting)],
                          stdout=subprocess.PIPE, text=True, timeout=CALLS_SECONDS, check=True)
    words = done.stdout.split()
    return float(words[words.index("seconds") + 1]), int(words[words.index("size") + 1])


def calls(agent, kind, count, waiting=1):
    """(seconds, the agent's CPU seconds, bytes of an answer), likewise."""
    before = agent.cpu_seconds
    seconds, size = ask(agent.host, agent.rpc_port, kind, count, waiting)
    return seconds, agent.cpu_seconds - before, size


def floor_cpu(kind, count, size):
    """CPU seconds of a loop that answers with so many bytes, and knows nothing."""
    with subprocess.Popen([BARE_LOOP, str(BARE_LOOP_PORT), str(size)], stdout=subprocess.PIPE) as loop:
        loop.stdout.readline()
        ask("127.0.0.1", BARE_LOOP_PORT, kind, count)
        return cpu_seconds(loop.pid)


def accepted_rows(bench):
    """One connection, one agent; an event is accepted when its answer is there."""
    count = bench.scale.rpc_events
    figures = []
    for program in bench.programs:
        bench.progress(program.kind)
        agent = Agent(bench.directory, program, "alone").start()
        try:
            time.sleep(SETTLE_SECONDS)
            figures.append(calls(agent, "events", count, EVENTS_WAITING))
        finally:
            agent.end()
    (ours, our_cpu, _), (reference, reference_cpu, _) = figures
    yield Row(f"{count:,} events accepted over one RPC connection", ours, reference, "s",
              ratio=1 / 3)
    yield Row("CPU for an event accepted over RPC", our_cpu / count * 1e6,
              reference_cpu / count * 1e6, "us", ratio=1 / 5)


def wait_members(client, count):
    limit = time.monotonic() + 30
    while len(client.call("members")["Members"]) < count:
        if time.monotonic() > limit:
            raise TimeoutError(f"an agent does not know {count} members after 30 s")
        time.sleep(0.2)


def answer_rows(bench):
    """What an answer costs the agent, and how many a second a client gets that asks for the next one
    when it has one."""
    def measure(program, members, kind, count):
        agent = Agent(bench.directory, program, "alone").start()
        try:
            exchange(agent, exchange_of(0, members - 1))
            with rpc.RpcClient(agent) as client:
                wait_members(client, members)
            time.sleep(SETTLE_SECONDS)
            return calls(agent, kind, count)
        finally:
            agent.end()

    with Traffic("peers", PEER_PORT):
        for members, kind, share, ratio in ((FEW_MEMBERS, "stats", 10, 1 / 2),
                                            (FEW_MEMBERS, "members", 10, 1 / 5),
                                            (MEMBERS, "members", 1, 1 / 5)):
            count = share * bench.scale.rpc_calls
            (ours, our_cpu, size), (reference, reference_cpu, _) = [
                measure(program, members, kind, count) for program in bench.programs]
            least = floor_cpu(kind, count, size)
            yield Row(f"CPU for the RPC {kind} with {members:,} members", our_cpu / count * 1e6,
                      reference_cpu / count * 1e6, "us", ratio=ratio,
                      note=f"a bare loop takes {least / count * 1e6:.1f} us; answers a second: "
                           f"ours {count / ours:,.0f}, reference {count / reference:,.0f}")


def caller_rows(bench):
    """An agent with a token does not ask the kernel who is calling, so the difference is what that costs."""
    request = b"GET /v1/members HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer token\r\nConnection: close\r\n\r\n"
    count = 5 * bench.scale.rpc_calls

    def microseconds(**settings):
        agent = Agent(bench.directory, bench.programs[0], "alone", config=settings).start()
        try:
            before = agent.cpu_seconds
            for _ in range(count):
                with socket.create_connection((agent.host, agent.rpc_port)) as client, client.makefile("rb") as response:
                    client.sendall(request)
                    if not response.read().startswith(b"HTTP/1.1 200"):
                        raise RuntimeError("the agent has refused a request")
            return (agent.cpu_seconds - before) / count * 1e6
        finally:
            agent.end()

    runs = [(microseconds(), microseconds(rpc_auth="token")) for _ in range(bench.scale.runs)]
    yield median_row("CPU to identify the caller of a connection", [checked - unchecked for checked, unchecked in runs],
                     unit="us", limit=50,
                     note=f"a whole connection with one request takes {statistics.median(run[0] for run in runs):.0f} us")


# --- fifty nodes ---


def tell_at_rate(client, rate, seconds):
    """Events at a steady pace, ten times a second a batch; returns how many."""
    told, start = 0, time.monotonic()
    while told < rate * seconds:
        due = min(rate * seconds, int((time.monotonic() - start + 0.1) * rate))
        client.socket.sendall(b"".join(event_request(100 + number, f"rate-{rate}-{number}")
                                       for number in range(told, due)))
        for _ in range(told, due):
            client.reader.value()
        told = due
        time.sleep(max(0, start + told / rate - time.monotonic()))
    return told


def received(cluster, rate):
    """Events of that rate which agents have logged as received."""
    mark = f"rate-{rate}-".encode()
    return sum(len({name for name in RECEIVED.findall(agent.log_path.read_bytes())
                    if name.startswith(mark)}) for agent in cluster.agents)


def wait_still(cluster, rate, seconds):
    """The count when nothing more has come for two seconds."""
    limit, last, since = time.monotonic() + seconds, -1, time.monotonic()
    while time.monotonic() < limit and time.monotonic() - since < 2:
        now = received(cluster, rate)
        if now != last:
            last, since = now, time.monotonic()
        time.sleep(0.5)
    return last


def seconds_to_last_ack(client, count, timeout):
    """Of one query: until so many have acknowledged; the timeout when they do not."""
    start, acked = time.monotonic(), 0
    client.begin_query("who", timeout=timeout)
    last = timeout
    while True:
        record = client.next_record()
        if record["Type"] == b"done":
            return last
        if record["Type"] == b"ack":
            acked += 1
            if acked == count:
                last = time.monotonic() - start


def fifty(bench, program):
    """({rate: delivered share}, [seconds to the last of all acknowledgements])"""
    scale = bench.scale
    bench.progress(program.kind)
    with Cluster(bench.directory, program, scale.agents) as cluster:
        cluster.settle(bench.cutoff(scale.settle_cutoff))
        time.sleep(SETTLE_SECONDS)
        with rpc.RpcClient(cluster.agents[0]) as client:
            asked = [seconds_to_last_ack(client, scale.agents, scale.query_seconds)
                     for _ in range(scale.queries)]
        shares = {}
        for rate in scale.event_rates:
            bench.progress(f"{program.kind}, {rate} events a second")
            with rpc.RpcClient(cluster.agents[0]) as client:
                told = tell_at_rate(client, rate, scale.event_seconds)
            shares[rate] = wait_still(cluster, rate, bench.scale.event_drain) / told / scale.agents
        return shares, asked


def delivered_rows(bench):
    scale = bench.scale
    (ours, our_times), (reference, reference_times) = [fifty(bench, program)
                                                       for program in bench.programs]
    yield Row(f"query to {scale.agents} nodes until the last acknowledgement, median",
              statistics.median(our_times) * 1e3, statistics.median(reference_times) * 1e3, "ms",
              ratio=1, note=f"of {scale.queries}")
    for rate in scale.event_rates:
        yield Row(f"delivered of {rate} events a second, {scale.agents} nodes",
                  100 * ours[rate], 100 * reference[rate], "%", target="100 %",
                  met=100 * ours[rate] >= 99.99)


# --- one event at a time ---


def seconds_to_each(sender, listeners):
    """Of one event on a cluster that was idle before, until each listener has it, in order; None
    when one has not after 5 s. Nothing is read meanwhile, and who has it is asked only every
    LOOK_SECONDS: both would take the time of the agents that are being measured."""
    time.sleep(0.5)
    times = []
    with select.epoll() as ready:
        for client in listeners:
            ready.register(client.socket, select.EPOLLIN | select.EPOLLONESHOT)
        start = time.monotonic()
        sender.call("event", {"Name": "single", "Payload": PAYLOAD, "Coalesce": False})
        while len(times) < len(listeners):
            if time.monotonic() - start > 5:
                return None
            time.sleep(LOOK_SECONDS)
            told = len(ready.poll(0))
            times += [time.monotonic() - start] * told
    for client in listeners:
        client.next_record()
    return times


class Datagrams:
    """Counts the bytes of all datagrams on the loopback interface, with their headers."""

    def __init__(self):
        self.socket = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(IPV4))
        self.socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 1 << 26)
        self.socket.setblocking(False)

    def bytes(self):
        """Since the last call."""
        total = 0
        with contextlib.suppress(BlockingIOError):
            while True:
                packet, address = self.socket.recvfrom(1 << 16)
                if address[2] == socket.PACKET_HOST and packet[9] == socket.IPPROTO_UDP:
                    total += len(packet)
        return total


def bytes_of_events(sender, count):
    """What so many events, half a second apart, add to the datagrams of the whole cluster."""
    datagrams, sent = Datagrams(), []
    for events in (0, 1):
        datagrams.bytes()
        for _ in range(count):
            if events:
                sender.call("event", {"Name": "single", "Payload": PAYLOAD, "Coalesce": False})
            time.sleep(0.5)
        time.sleep(2)
        sent.append(datagrams.bytes())
    datagrams.socket.close()
    return sent[1] - sent[0]


def singles(bench, program):
    """(median seconds to a member, median to the last one, bytes for an event and member)"""
    scale = bench.scale
    bench.progress(program.kind)
    with Cluster(bench.directory, program, scale.agents) as cluster:
        cluster.settle(bench.cutoff(scale.settle_cutoff))
        for agent in cluster.agents:
            wait_until(partial(listening, agent.host, agent.rpc_port),
                       f"{agent} listens for clients")
        time.sleep(scale.quiet_seconds)
        with contextlib.ExitStack() as stack:
            sender = stack.enter_context(rpc.RpcClient(cluster.agents[0]))
            size = bytes_of_events(sender, scale.single_events) / scale.single_events
            listeners = [stack.enter_context(rpc.RpcClient(agent)).stream("user:single")
                         for agent in cluster.agents[1:]]
            told = [times for times in (seconds_to_each(sender, listeners)
                                        for _ in range(scale.single_events)) if times]
        return (statistics.median(moment for times in told for moment in times),
                statistics.median(times[-1] for times in told), size / scale.agents)


def single_rows(bench):
    ours, reference = [singles(bench, program) for program in bench.programs]
    nodes = f"{bench.scale.agents} nodes"
    yield Row(f"event to {nodes}, idle: median", ours[0] * 1e3, reference[0] * 1e3, "ms", ratio=1)
    yield Row(f"event to {nodes}, idle: last", ours[1] * 1e3, reference[1] * 1e3, "ms", ratio=1)
    yield Row("bytes for an event and member, idle", ours[2], reference[2], ratio=1)


SCENARIOS = {
    "single": single_rows,
    "accepted": accepted_rows,
    "listing": answer_rows,
    "callers": caller_rows,
    "delivered": delivered_rows,
}
