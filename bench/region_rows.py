"""The rows about events in a cluster that spans three regions. The baseline is a plain datagram from the sender to each
receiver. The same code sends and times both."""

import collections
import contextlib
import random
import select
import socket
import statistics
import time
from typing import Any, Callable, Iterator

from api_rows import connect, percentile_99, watch
from clusters import Agent
from latency_rows import NUMBERED, READ_SIZE, payload, post
from regions import LOSS, REGIONS, ROUND_TRIP_MS, address_in, one_way_ms, three_regions
from row import Row
# This is in tests/support, which `clusters` has put on the path.
from agents import wait_until  # type: ignore

INTERVAL_SECONDS = 0.1
DRAIN_SECONDS = 3
DATAGRAM_PORT = 9000

Latencies = dict[float, list[float]]  # milliseconds, by the one-way latency between the two regions


def time_messages(send: Callable[[int, bytes], object], receivers: list[socket.socket], count: int) -> Latencies:
    """Sends messages from random members, and times their arrival at the others. Member n is in region n % REGIONS."""
    member_of = {receiver.fileno(): member for member, receiver in enumerate(receivers)}
    sent: list[tuple[int, float]] = []
    latencies: Latencies = collections.defaultdict(list)
    with select.epoll() as ready:
        for descriptor in member_of:
            ready.register(descriptor, select.EPOLLIN)
        for number in range(count):
            sender, body = random.randrange(len(receivers)), payload(number)
            sent.append((sender, time.monotonic()))
            send(sender, body)
            until = time.monotonic() + (INTERVAL_SECONDS if number < count - 1 else DRAIN_SECONDS)
            while (left := until - time.monotonic()) > 0:
                for descriptor, _ in ready.poll(left):
                    member = member_of[descriptor]
                    for found in NUMBERED.findall(receivers[member].recv(READ_SIZE)):
                        origin, start = sent[int(found)]
                        if origin != member:
                            latencies[one_way_ms(origin % REGIONS, member % REGIONS)].append((time.monotonic() - start) * 1e3)
    return latencies


def event_latencies(bench: Any, hosts: list[str]) -> Latencies:
    with contextlib.ExitStack() as stack:
        config = {"log_level": "warn", "retry_join": hosts[:REGIONS]}
        members = [Agent(bench.directory, bench.programs[0], f"member-{number}", host=host, config=config)
                   for number, host in enumerate(hosts)]
        for member in members:
            stack.callback(member.end)
            member.start()
        wait_until(lambda: all(len(member.members()) == len(hosts) for member in members), "the cluster converges")
        time.sleep(bench.cutoff(2 * len(hosts)))  # until every member has probed every other
        senders = [stack.enter_context(connect(member)) for member in members]
        watchers = [stack.enter_context(watch(member)) for member in members]
        latencies = time_messages(lambda member, body: senders[member].sendall(post(b"event/e", body)), watchers,
                                  bench.scale.region_events)
    delivered, expected = sum(map(len, latencies.values())), bench.scale.region_events * (len(hosts) - 1)
    assert delivered == expected, f"{delivered} of {expected} deliveries arrived"
    return latencies


def datagram_latencies(hosts: list[str], count: int) -> Latencies:
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(socket.socket(type=socket.SOCK_DGRAM)) for _ in hosts]
        for host, udp in zip(hosts, sockets):
            udp.bind((host, DATAGRAM_PORT))
        latencies = time_messages(lambda member, body: [sockets[member].sendto(body, (host, DATAGRAM_PORT)) for host in hosts],
                                  sockets, count)
    return latencies


def region_rows(bench: Any) -> Iterator[Row]:
    random.seed(1)
    hosts = [address_in(number % REGIONS, 1 + number) for number in range(bench.scale.region_members)]
    with three_regions():
        events = event_latencies(bench, hosts)
        datagrams = datagram_latencies(hosts, bench.scale.region_events // 2)
    for distance in sorted(events.keys() & datagrams.keys()):
        median, plain_median = statistics.median(events[distance]), statistics.median(datagrams[distance])
        p99, plain_p99 = percentile_99(events[distance]), percentile_99(datagrams[distance])
        if distance == 0:
            what = f"event within one of {REGIONS} regions"
            yield Row(f"{what}, median (against a datagram)", median, plain_median, "ms")
            yield Row(f"{what}, p99 (against a datagram)", p99, plain_p99, "ms", limit=10,
                      note=f"{len(hosts)} nodes; round trips of {', '.join(map(str, ROUND_TRIP_MS.values()))} ms and "
                           f"{LOSS:.0%} loss between the regions")
        else:
            what = f"event to a region {distance:g} ms away"
            yield Row(f"{what}, median (against a datagram)", median, plain_median, "ms", limit=plain_median + 5,
                      target="5 ms more")
            yield Row(f"{what}, p99 (against a datagram)", p99, plain_p99, "ms")
