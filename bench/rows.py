"""The rows of the table: how each is measured. bench/README.md says the same in a line each.

A scenario is a function that yields the rows it measured. Short measurements alternate between the
two programs and take the median, so that whatever else the machine does meets both."""

import gzip
import os
import random
import signal
import statistics
import time
from dataclasses import dataclass

from clusters import Agent, Cluster, LogReader
from processes import (MEGABYTE, cpu_seconds, datagrams_lost, drop_from_page_cache,
                       memory, seconds_until_answer)
from row import Row, median_row
import api_rows
import busy_rows
import churn_rows
import client_rows
import deploy_rows
import dns_rows
import failover_clusters
import failover_rows
import health_rows
import idle_traffic_rows
import job_rows
import latency_rows
import monthly_rows
import old_cluster_rows
import region_rows
import render_rows
import request_rows
import rpc_rows
import site_rows
import status_rows
from traffic import (PEER_PORT, Traffic, address_of, exchange, exchange_of, exchange_of_sources,
                     handshake)

SETTLE_SECONDS = 1
COALESCE_SECONDS = 8       # until an agent has handled the coalesced event of many joins
START_SECONDS = 15
JOIN_SECONDS = 20          # for an agent to log the members of one push/pull
CHUNK = 10_000             # members in one push/pull
SOURCES = 10
RATE = 5_000
BURST_RATE = 1_000_000     # as fast as they can be sent
GOSSIP_PORT = 7946


@dataclass
class Scale:
    """How much is measured: all of it, or enough to see that everything works."""
    runs: int = 5
    start_runs: int = 15
    merge_runs: int = 3
    packets: int = 100_000
    burst: int = 10_000
    burst_runs: int = 3
    members: int = 100_000
    agents: int = 50
    idle_pause: float = 10
    idle_seconds: float = 60
    form: int = 100
    form_runs: int = 2
    form_ours: int = 500
    form_ours_runs: int = 7
    form_reference: int = 200
    thousands: tuple = ((1_000, 75),)  # agents, and the seconds that they may take
    thousand_runs: int = 3
    form_cutoff: float = 300   # only so that a cluster that never converges ends
    starts: int = 10
    reference_starts: int = 2
    start_cutoff: float = 12
    leaves: int = 10
    reference_leaves: int = 3
    leave_cutoff: float = 10
    crashes: int = 40
    crash_cutoff: float = 20
    settle_cutoff: float = 60
    rpc_events: int = 50_000
    rpc_calls: int = 1_000
    queries: int = 15
    query_seconds: float = 2
    event_rates: tuple = (100, 200, 500, 1_000)
    event_seconds: int = 4
    event_drain: float = 12
    single_events: int = 20
    api_events: int = 100
    busy_seconds: float = 8
    health_changes: int = 60
    drains: int = 20
    deploy_instances: tuple = (20, 200)
    deploys: int = 3
    render_machines: tuple = (20, 200)
    traffic_seconds: float = 360
    departed: int = 1_000
    churn_seconds: float = 210  # Serf's push/pull interval with that many
    simulated_members: int = 500
    monthly_seconds: float = 180
    failover_machines: int = 12
    failover_rounds: int = 2
    failover_crashes: int = 5  # a majority must remain
    request_runs: int = 3
    request_machines: int = 6
    request_faults: int = 4    # two machines must remain
    region_members: int = 36
    region_events: int = 300
    dns_queries: int = 10_000
    quiet_seconds: float = 20  # until no member catches up with others any more


QUICK = Scale(runs=1, burst_runs=1, start_runs=3, merge_runs=1, packets=10_000, members=20_000,
              agents=10, idle_pause=1, idle_seconds=5, form=10, form_runs=1, form_ours=25,
              form_reference=20, thousands=((30, 12),), form_cutoff=15, starts=2, reference_starts=1,
              start_cutoff=10, leaves=2, leave_cutoff=10, crashes=2, settle_cutoff=30,
              rpc_events=5_000, rpc_calls=100, queries=3, event_rates=(100, 200), event_seconds=2,
              single_events=5, api_events=10, dns_queries=1_000, quiet_seconds=2,
              health_changes=6, region_members=12, region_events=40, failover_machines=3,
              failover_rounds=1, failover_crashes=1, request_machines=3, request_faults=1,
              request_runs=2, drains=3, deploy_instances=(4,), deploys=1, monthly_seconds=5,
              render_machines=(20,), busy_seconds=1,
              form_ours_runs=2, traffic_seconds=5, departed=100, churn_seconds=5, simulated_members=30)


def median_of_both(bench, runs, measure):
    """[ours, reference]: the median of `runs` measurements each, taken in turn."""
    figures = [[], []]
    for _ in range(runs):
        for index, program in enumerate(bench.programs):
            figures[index].append(measure(program))
    return [statistics.median(column) for column in figures]


# --- one agent ---


def alone(bench, program, *extra, **options):
    return Agent(bench.directory, program, "alone", *extra, **options)


def fresh_memory(bench, program):
    agent = alone(bench, program).start()
    try:
        time.sleep(SETTLE_SECONDS)
        return memory(agent.process.pid)["Pss"]
    finally:
        agent.end()


def memory_rows(bench):
    def from_disk(program):
        drop_from_page_cache(program.path)
        return fresh_memory(bench, program)

    for how, measure, ratio in (("just written", lambda program: fresh_memory(bench, program), 0.9),
                                ("read from the disk", from_disk, 0.75)):
        ours, reference = median_of_both(bench, bench.scale.runs, measure)
        yield Row(f"PSS of a fresh agent, alone, its file {how}", ours / MEGABYTE,
                  reference / MEGABYTE, "MB", ratio=ratio)


def start_rows(bench):
    def until_answer(program):
        agent = alone(bench, program)
        agent.spawn()
        try:
            return seconds_until_answer(agent.host, agent.rpc_port, handshake(), START_SECONDS)
        finally:
            agent.end()

    ours, reference = median_of_both(bench, bench.scale.start_runs, until_answer)
    yield Row("start until RPC answers", ours * 1e3, reference * 1e3, "ms", ratio=1)


def size_rows(bench):
    sizes = [os.path.getsize(program.path) / MEGABYTE for program in bench.programs]
    packed = []
    for program in bench.programs:
        with open(program.path, "rb") as file:
            packed.append(len(gzip.compress(file.read(), 9)) / MEGABYTE)
    yield Row("binary, stripped", *sizes, "MB", ratio=1)
    yield Row("binary, stripped and compressed (gzip -9)", *packed, "MB", limit=4)


# --- what others send ---


def agent_with_reader(bench, program):
    agent = alone(bench, program).start()
    time.sleep(SETTLE_SECONDS)
    return agent, LogReader([agent])


def wait_known(reader, count):
    if reader.wait(lambda seen: seen.known(0) >= count, JOIN_SECONDS) is None:
        raise TimeoutError(f"{reader.agents[0]} knows {reader.known(0)} members after "
                           f"{JOIN_SECONDS} s, not {count}")


def packets_cpu(bench, program, kind):
    """CPU seconds that one agent takes for the packets."""
    scale, agent = bench.scale, alone(bench, program)
    with Traffic(kind, PEER_PORT, agent.host, scale.packets, RATE, SOURCES, agent.name) as peers:
        agent.start()
        reader = LogReader([agent])
        try:
            exchange(agent, exchange_of_sources(SOURCES))
            wait_known(reader, 1 + SOURCES)
            time.sleep(SETTLE_SECONDS)
            before = agent.cpu_seconds
            sent = peers.send_all()
            time.sleep(SETTLE_SECONDS)
            used = agent.cpu_seconds - before
            lost = datagrams_lost(GOSSIP_PORT)
            dropped = len(agent.log_lines("queue full"))
            handled = {"events": lambda: len(agent.log_lines("Received event: user-event")),
                       "pings": peers.acks}.get(kind, lambda: scale.packets)()
        finally:
            reader.close()
            agent.end()
    problems = [f"{int(count)} {what}" for count, what in
                ((sent["refused"], "not sent"), (lost, "lost in the socket"),
                 (dropped, "dropped"), (scale.packets - handled, "not handled")) if count]
    if sent["seconds"] > 1.05 * scale.packets / RATE:
        problems.append(f"sent in {sent['seconds']:.1f} s")
    return used, problems


def floor_cpu(bench, mode, kind):
    """The same for a receive loop that knows no protocol."""
    scale = bench.scale
    with Traffic(mode, GOSSIP_PORT, scale.packets + 1) as loop, \
            Traffic(kind, PEER_PORT, "127.0.0.1", scale.packets, RATE, SOURCES, "x") as peers:
        peers.send_all()
        time.sleep(SETTLE_SECONDS)
        return cpu_seconds(loop.process.pid)


def burst(bench, program, kind):
    """(share of the packets that an agent took in after a pause, its CPU for each in us)"""
    count, agent = bench.scale.burst, alone(bench, program)
    with Traffic(kind, PEER_PORT, agent.host, count, BURST_RATE, SOURCES, agent.name) as peers:
        agent.start()
        reader = LogReader([agent])
        try:
            exchange(agent, exchange_of_sources(SOURCES))
            wait_known(reader, 1 + SOURCES)
            time.sleep(SETTLE_SECONDS)
            agent.process.send_signal(signal.SIGSTOP)
            before = agent.cpu_seconds
            peers.send_all()
            agent.process.send_signal(signal.SIGCONT)
            time.sleep(SETTLE_SECONDS)
            used = agent.cpu_seconds - before
            taken = count - datagrams_lost(GOSSIP_PORT)
            if kind == "events":
                taken = len(agent.log_lines("Received event: user-event"))
        finally:
            reader.close()
            agent.end()
    return taken / count, used / max(taken, 1) * 1e6


def burst_floor(bench, mode, kind):
    """CPU in us that a receive loop which knows no protocol takes for each packet of a burst."""
    count = bench.scale.burst
    with Traffic(mode, GOSSIP_PORT, count + 1) as loop, \
            Traffic(kind, PEER_PORT, "127.0.0.1", count, BURST_RATE, SOURCES, "x") as peers:
        time.sleep(SETTLE_SECONDS)
        loop.process.send_signal(signal.SIGSTOP)
        before = cpu_seconds(loop.process.pid)
        peers.send_all()
        loop.process.send_signal(signal.SIGCONT)
        time.sleep(SETTLE_SECONDS)
        return (cpu_seconds(loop.process.pid) - before) / count * 1e6


def burst_rows(bench):
    """What the receive buffer holds, and what a packet costs an agent that need not wait for it:
    one core takes in a million packets divided by that in a second."""
    for kind, words, floor, ratio in (("events", "user events", "receive", 1 / 12),
                                      ("alives", "alive messages", "receive", 1 / 12),
                                      ("pings", "pings", "echo", 1 / 8)):
        bench.progress(kind)
        least = burst_floor(bench, floor, "alives" if floor == "echo" else kind)
        columns = [list(zip(*[burst(bench, program, kind) for _ in range(bench.scale.burst_runs)]))
                   for program in bench.programs]
        (ours, our_cpu), (reference, reference_cpu) = [map(statistics.median, column)
                                                       for column in columns]
        what = f"{bench.scale.burst:,} {words} that came during a pause"
        if kind == "events":
            yield Row(f"taken in of {what}", 100 * ours, 100 * reference, "%", target="100 %",
                      met=ours == 1, note="net.core.rmem_max limits the receive buffer")
        yield Row(f"CPU for each of {what}", our_cpu, reference_cpu, "us", ratio=ratio,
                  note=f"a bare loop takes {least:.1f} us")


def packet_rows(bench):
    floor, floor_reply = floor_cpu(bench, "receive", "events"), floor_cpu(bench, "echo", "alives")
    for kind, words, ratio, least in (("events", "user events", 1 / 12, floor),
                                      ("alives", "alive messages", 1 / 12, floor),
                                      ("pings", "pings", 1 / 8, floor_reply)):
        bench.progress(kind)
        (ours, our_problems), (reference, reference_problems) = [
            packets_cpu(bench, program, kind) for program in bench.programs]
        notes = [f"a bare loop takes {least:.2f} s"]
        notes += [f"ours: {problem}" for problem in our_problems]
        notes += [f"reference: {problem}" for problem in reference_problems]
        yield Row(f"CPU for {bench.scale.packets:,} packets at {RATE:,}/s: {words}", ours,
                  reference, "s", ratio=ratio, note="; ".join(notes))


def growth_per_member(bench, program, marks, tagged=False):
    """{members: bytes for each} after push/pulls of CHUNK members have told of so many, and what
    went wrong before the last mark, or ""."""
    agent, reader = agent_with_reader(bench, program)
    before, growth = memory(agent.process.pid)["Anonymous"], {}
    try:
        for first in range(0, max(marks), CHUNK):
            exchange(agent, exchange_of(first, CHUNK, tagged))
            wait_known(reader, 1 + first + CHUNK)
            if first + CHUNK in marks:
                time.sleep(COALESCE_SECONDS if tagged else SETTLE_SECONDS)
                grown = memory(agent.process.pid)["Anonymous"] - before
                growth[first + CHUNK] = grown / (first + CHUNK)
        return growth, ""
    except TimeoutError as problem:
        return growth, str(problem)
    finally:
        reader.close()
        agent.end()


def member_rows(bench):
    marks = (CHUNK, bench.scale.members)
    with Traffic("peers", PEER_PORT):
        (ours, our_problem), (reference, problem) = [growth_per_member(bench, program, marks)
                                                     for program in bench.programs]
    if our_problem or CHUNK not in reference:
        raise TimeoutError(our_problem or problem)
    for mark in marks:
        # Where the reference did not get so far, its figure is that of the mark before.
        yield Row(f"bytes added per known member, at {mark:,}", ours[mark],
                  reference.get(mark, reference[CHUNK]), "B", ratio=1 / 5,
                  note="" if mark in reference else f"the reference's at {CHUNK:,}: {problem}")


def tagged_member_rows(bench):
    with Traffic("peers", PEER_PORT):
        (ours, our_problem), (reference, problem) = [growth_per_member(bench, program, (CHUNK,), tagged=True)
                                                     for program in bench.programs]
    if our_problem:
        raise TimeoutError(our_problem)
    yield Row(f"bytes added per member with three services and 450 bytes of tags, at {CHUNK:,}", ours[CHUNK],
              reference.get(CHUNK), "B", note=problem)


def merge_rows(bench):
    def merge(program):
        agent, reader = agent_with_reader(bench, program)
        try:
            request, before = exchange_of(0, CHUNK), agent.cpu_seconds
            exchange(agent, request)
            wait_known(reader, 1 + CHUNK)
            return agent.cpu_seconds - before
        finally:
            reader.close()
            agent.end()

    with Traffic("peers", PEER_PORT):
        ours, reference = median_of_both(bench, bench.scale.merge_runs, merge)
    yield Row(f"CPU to merge a push/pull of {CHUNK:,} members", ours * 1e3, reference * 1e3, "ms",
              ratio=1 / 6)


# --- snapshots ---


def snapshot_of(count):
    """The file of a member that knew these, and was killed."""
    lines = [f"alive: member-{number:06} {address_of(number)}:{PEER_PORT}\n"
             for number in range(count)]
    return "".join([*lines, "clock: 1\n", "event-clock: 1\n", "query-clock: 1\n"]).encode("ascii")


def file_bytes_per_member(bench, program):
    """(bytes for each member that the file names, to a tenth of one; members that it does not name)
    """
    path = bench.directory / "written.snapshot"
    agent = alone(bench, program, f"-snapshot={path}").start()
    reader = LogReader([agent])
    try:
        exchange(agent, exchange_of(0, CHUNK))
        wait_known(reader, 1 + CHUNK)
        time.sleep(SETTLE_SECONDS)
        agent.process.send_signal(signal.SIGTERM)
        agent.wait_exit()
        text = path.read_bytes()
        named = len({line.split()[1] for line in text.splitlines() if line.startswith(b"alive: ")})
        return round(len(text) / named, 1), 1 + CHUNK - named
    finally:
        reader.close()
        agent.end()
        path.unlink(missing_ok=True)


def snapshot_rows(bench):
    path, content = bench.directory / "replayed.snapshot", snapshot_of(CHUNK)

    def replay(program):
        path.write_bytes(content)
        agent = alone(bench, program, f"-snapshot={path}")
        agent.spawn()
        try:
            return seconds_until_answer(agent.host, agent.rpc_port, handshake(), START_SECONDS)
        finally:
            agent.end()
            path.unlink(missing_ok=True)

    ours, reference = median_of_both(bench, bench.scale.start_runs, replay)
    yield Row(f"start with a snapshot of {CHUNK:,} members until RPC answers", ours * 1e3,
              reference * 1e3, "ms", ratio=1.25)
    with Traffic("peers", PEER_PORT):
        (ours, ours_missing), (reference, reference_missing) = [
            file_bytes_per_member(bench, program) for program in bench.programs]
    yield Row(f"bytes of a snapshot for each of {CHUNK:,} members", ours, reference, "B", ratio=1,
              note="; ".join(f"{kind} left out {missing}" for kind, missing in
                             (("ours", ours_missing), ("reference", reference_missing)) if missing))


# --- clusters ---


def not_whole(bench, agreed):
    """What to add to the note about a row whose cluster should have been whole."""
    return "".join(f"; {program.kind}: not all knew all after {bench.scale.settle_cutoff:.0f} s"
                   for program, whole in zip(bench.programs, agreed) if not whole)


def idle_rows(bench):
    scale = bench.scale

    def idle(program, config=None):
        bench.progress(program.kind)
        with Cluster(bench.directory, program, scale.agents, config=config) as cluster:
            agreed = cluster.settle(bench.cutoff(scale.settle_cutoff))
            time.sleep(scale.idle_pause)
            before, start = cluster.cpu_seconds(), time.monotonic()
            time.sleep(scale.idle_seconds)
            minutes = (time.monotonic() - start) / 60
            cpu = (cluster.cpu_seconds() - before) / minutes / scale.agents
            figures = [memory(agent.process.pid) for agent in cluster.agents]
            resident, private = (statistics.median(each[kind] for each in figures) for kind in ("Rss", "Anonymous"))
            return resident, cpu, agreed, private

    ours, reference = [idle(program) for program in bench.programs]
    note = not_whole(bench, (ours[2], reference[2])).lstrip("; ")
    where = f"an idle {scale.agents}-node cluster"
    yield Row(f"resident size of an agent in {where}", ours[0] / MEGABYTE,
              reference[0] / MEGABYTE, "MB", ratio=1 / 2, note=note)
    yield Row(f"private memory of an agent in {where}", ours[3] / MEGABYTE,
              reference[3] / MEGABYTE, "MB", ratio=1 / 4, note=note)
    yield Row(f"CPU per minute of an agent in {where}", ours[1] * 1e3, reference[1] * 1e3, "ms",
              ratio=1 / 6, note=note)
    fast = idle(bench.programs[0], failover_rows.FAILOVER)
    note = not_whole(bench, (fast[2], reference[2])).lstrip("; ")
    yield Row(f"CPU per minute of an agent in {where}, failover_time", fast[1] * 1e3,
              reference[1] * 1e3, "ms", ratio=1, note=note)
    with failover_clusters.services(1) as (service,):
        watching = idle(bench.programs[0], {"services": {"web": service.url}})
    yield Row(f"CPU per minute of an agent in {where}, one service", watching[1] * 1e3, reference[1] * 1e3, "ms", ratio=1 / 2)


def form(bench, program, count, seconds):
    """(seconds until all know all, or None; CPU seconds of all agents until then)"""
    bench.progress(f"{program.kind} {count}")
    with Cluster(bench.directory, program, count) as cluster:
        agreed = cluster.wait_agreement(bench.cutoff(seconds))
        if cluster.restarts:
            bench.progress(f"restarts after a failed join: {cluster.restarts}")
        return agreed, cluster.cpu_seconds()


def form_rows(bench):
    scale, ours = bench.scale, bench.programs[0]
    runs = [[], []]
    for _ in range(scale.form_runs):
        for index, program in enumerate(bench.programs):
            runs[index].append(form(bench, program, scale.form, scale.form_cutoff))
    cut = [any(agreed is None for agreed, _ in column) for column in runs]
    yield Row(f"CPU for {scale.form} agents to start, join and agree",
              *[statistics.median(cpu for _, cpu in column) for column in runs], "s", ratio=1 / 6,
              ours_cut=cut[0], reference_cut=cut[1])
    yield Row(f"{scale.form} agents until all know all",
              *[statistics.median(scale.form_cutoff if agreed is None else agreed
                                  for agreed, _ in column) for column in runs], "s", limit=1.5,
              ours_cut=cut[0], reference_cut=cut[1])
    both = [form(bench, program, scale.form_reference, scale.form_cutoff)[0]
            for program in bench.programs]
    yield Row(f"{scale.form_reference} agents until all know all",
              *[agreed or scale.form_cutoff for agreed in both], "s", ratio=1,
              ours_cut=both[0] is None, reference_cut=both[1] is None)
    many = [form(bench, ours, scale.form_ours, scale.form_cutoff)[0]
            for _ in range(scale.form_ours_runs)]
    yield median_row(f"{scale.form_ours} agents until all know all",
                     [each or scale.form_cutoff for each in many], unit="s", limit=30,
                     ours_cut=2 * many.count(None) >= len(many),
                     note=spread(many, scale.form_cutoff))


def thousand_rows(bench):
    """What two cores can't do with agents of Serf, which are a tenth as many in `form`."""
    for count, limit in bench.scale.thousands:
        cutoff = 2 * bench.scale.form_cutoff
        times, cpu = zip(*[form(bench, bench.programs[0], count, cutoff)
                           for _ in range(bench.scale.thousand_runs)])
        yield median_row(f"{count:,} agents until all know all", [each or cutoff for each in times],
                         unit="s", limit=limit, ours_cut=2 * times.count(None) >= len(times),
                         note=f"{spread(times, cutoff)}; {statistics.median(cpu):.0f} s of CPU")


def worst(times, cutoff):
    """(seconds, whether that is where a run was cut off)"""
    return (cutoff, True) if None in times else (max(times), False)


def spread(times, cutoff):
    return " ".join(f">{cutoff:.0f}" if value is None else f"{value:.1f}" for value in times)


def starting_rows(bench):
    scale = bench.scale
    for profile in ("lan", "local"):
        times = []
        for program, count in zip(bench.programs, (scale.starts, scale.reference_starts)):
            bench.progress(f"{program.kind} {profile}")
            column = []
            for _ in range(count):
                with Cluster(bench.directory, program, scale.agents, profile) as cluster:
                    column.append(
                        cluster.wait_agreement(bench.cutoff(scale.start_cutoff)))
            times.append(column)
        (ours, our_cut), (reference, reference_cut) = [worst(column, scale.start_cutoff)
                                                       for column in times]
        yield Row(f"worst of {scale.starts} starts of {scale.agents} agents, {profile}", ours,
                  reference, "s", limit=5, ours_cut=our_cut, reference_cut=reference_cut,
                  note=f"ours {spread(times[0], scale.start_cutoff)}; "
                       f"reference {spread(times[1], scale.start_cutoff)}")


def departure_time(cluster, leaver, signal_number, event, cutoff):
    """Sends the signal to an agent, and returns the seconds until all running agents that knew it have
    logged the event, or None. The agent has exited when this returns."""
    cluster.reader.look()
    viewers = [index for index, agent in enumerate(cluster.agents)
               if agent is not leaver and agent.process.poll() is None
               and cluster.reader.event(index, leaver) == b"Join"]
    leaver.process.send_signal(signal_number)
    seconds = cluster.reader.wait(
        lambda reader: all(reader.event(index, leaver) == event for index in viewers), cutoff)
    try:
        leaver.wait_exit()
    except AssertionError:
        leaver.process.kill()
        leaver.process.wait()
    return seconds


def leave_times(bench, program, profile, count):
    """Returns the time of each leave in a cluster that shrinks to scale.agents, and whether the
    cluster had converged before."""
    scale, times = bench.scale, []
    bench.progress(f"{program.kind} {profile}")
    with Cluster(bench.directory, program, scale.agents + count - 1, profile) as cluster:
        agreed = cluster.settle(bench.cutoff(scale.settle_cutoff))
        time.sleep(SETTLE_SECONDS)
        for leaver in cluster.agents[::-1][:count]:
            times.append(departure_time(cluster, leaver, signal.SIGINT, b"Leave",
                                        bench.cutoff(scale.leave_cutoff)))
            time.sleep(SETTLE_SECONDS)
    return times, agreed


def leaving_rows(bench):
    scale = bench.scale
    for profile in ("lan", "local"):
        counts = (scale.leaves, min(scale.leaves, scale.reference_leaves))
        times, agreed = zip(*[leave_times(bench, program, profile, count)
                              for program, count in zip(bench.programs, counts)])
        (ours, our_cut), (reference, reference_cut) = [worst(column, scale.leave_cutoff)
                                                       for column in times]
        yield Row(f"worst of {scale.leaves} leaves in {scale.agents} nodes, {profile}", ours,
                  reference, "s", limit=3, ours_cut=our_cut, reference_cut=reference_cut,
                  note=f"ours {spread(times[0], scale.leave_cutoff)}; "
                       f"reference {spread(times[1], scale.leave_cutoff)}"
                       f"{not_whole(bench, agreed)}")


def crash_times(bench, program):
    """Returns the time until each kill was known, and whether the cluster had converged before all
    of them. Each agent is started again, because Serf's suspicions depend on the cluster's size."""
    scale, times, agreed = bench.scale, [], True
    bench.progress(program.kind)
    with Cluster(bench.directory, program, scale.agents) as cluster:
        for victim in random.sample(cluster.agents[1:], scale.crashes):
            agreed &= cluster.settle(bench.cutoff(scale.settle_cutoff))
            # The random part spreads the kills over the probe interval.
            time.sleep(SETTLE_SECONDS + random.random())
            times.append(departure_time(cluster, victim, signal.SIGKILL, b"Failed",
                                        bench.cutoff(scale.crash_cutoff)))
            victim.spawn()
    return times, agreed


def crashing_rows(bench):
    scale, cutoff = bench.scale, bench.scale.crash_cutoff
    times, agreed = zip(*[crash_times(bench, program) for program in bench.programs])
    ours, reference = [[cutoff if value is None else value for value in column] for column in times]
    what = f"killed agent until {scale.agents} nodes know"
    yield median_row(f"{what}, median of {scale.crashes}", ours, reference, unit="s", ratio=1 / 2,
                     note=not_whole(bench, agreed).removeprefix("; "))
    yield Row(f"{what}, worst of {scale.crashes}", max(ours), max(reference), "s", ratio=1 / 2,
              ours_cut=None in times[0], reference_cut=None in times[1])
    yield Row(f"{what}, our worst and Serf's best", max(ours), min(reference), "s", ratio=1,
              target="less", ours_cut=None in times[0])


SCENARIOS = {
    "size": size_rows,
    "memory": memory_rows,
    "start": start_rows,
    "merge": merge_rows,
    "members": member_rows,
    "tagged": tagged_member_rows,
    "packets": packet_rows,
    "burst": burst_rows,
    "snapshot": snapshot_rows,
    "idle": idle_rows,
    "traffic": idle_traffic_rows.idle_traffic_rows,
    "churn": churn_rows.churn_rows,
    "monthly": monthly_rows.monthly_rows,
    "form": form_rows,
    "starting": starting_rows,
    "leaving": leaving_rows,
    "crashing": crashing_rows,
    **rpc_rows.SCENARIOS,
    "api": api_rows.api_rows,
    "jobs": job_rows.job_rows,
    "latency": latency_rows.latency_rows,
    "clients": client_rows.client_rows,
    "busy": busy_rows.busy_rows,
    "cache-hits": client_rows.cache_hit_rows,
    "health": health_rows.health_rows,
    "status": status_rows.status_rows,
    "sites": site_rows.site_rows,
    "render": render_rows.render_rows,
    "deploy": deploy_rows.deploy_rows,
    "failover": failover_rows.failover_rows,
    "requests": request_rows.request_rows,
    "ports": failover_rows.port_rows,
    "regions": region_rows.region_rows,
    "dns": dns_rows.dns_rows,
    "old": old_cluster_rows.old_cluster_rows,
    "thousand": thousand_rows,  # last: it may take what time is left
}
