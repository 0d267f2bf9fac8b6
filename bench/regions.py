"""Three regions inside the benchmark's network namespace, joined by slow and lossy links.

Each region is a subnet of the loopback interface. Policy routing sends the packets between two of them through a TUN
device, where a separate process holds each one back for the link's latency. That needs neither netem nor root."""

import contextlib
import fcntl
import heapq
import itertools
import multiprocessing
import os
import random
import select
import struct
import subprocess
import time
from pathlib import Path
from typing import Iterator

from row import Skipped

REGIONS = 3
ROUND_TRIP_MS = {(0, 1): 40, (1, 2): 90, (0, 2): 150}
LOSS = 0.01
DEVICE, TABLE = "regions", 77
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454ca, 0x0001, 0x1000
SOURCE_REGION, DESTINATION_REGION = 14, 18  # the offsets of the third bytes of both addresses in an IPv4 header


def address_in(region: int, number: int) -> str:
    return f"10.77.{region}.{number}"


def one_way_ms(first: int, second: int) -> float:
    return ROUND_TRIP_MS.get((min(first, second), max(first, second)), 0) / 2


def delay_packets(device: int) -> None:
    held: list[tuple[float, bytes]] = []
    while True:
        if select.select([device], [], [], max(0, held[0][0] - time.monotonic()) if held else None)[0]:
            packet = os.read(device, 1 << 16)
            if packet[0] >> 4 == 4 and random.random() >= LOSS:
                delay = one_way_ms(packet[SOURCE_REGION], packet[DESTINATION_REGION]) / 1e3
                heapq.heappush(held, (time.monotonic() + delay, packet))
        while held and held[0][0] <= time.monotonic():
            os.write(device, heapq.heappop(held)[1])


def ip(command: str) -> None:
    subprocess.run(["ip", *command.split()], check=True)


def open_device() -> int:
    try:
        device = os.open("/dev/net/tun", os.O_RDWR)
    except OSError as error:
        raise Skipped(f"the links between regions need /dev/net/tun: {error.strerror}") from None
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", DEVICE.encode(), IFF_TUN | IFF_NO_PI))
    return device


@contextlib.contextmanager
def three_regions() -> Iterator[None]:
    """Sets up the regions, and restores the namespace afterward."""
    with contextlib.ExitStack() as stack:
        def add(kind: str, details: str) -> None:
            ip(f"{kind} add {details}")
            stack.callback(ip, f"{kind} del {details}")

        device = open_device()
        stack.callback(os.close, device)  # which removes the interface and its route
        # The packets come back with source addresses that are local.
        for setting, value in (f"{DEVICE}/accept_local", "1"), (f"{DEVICE}/rp_filter", "0"), ("all/rp_filter", "0"):
            Path("/proc/sys/net/ipv4/conf", setting).write_text(value, encoding="ascii")
        ip(f"link set {DEVICE} txqueuelen 10000 up")
        ip(f"route add default dev {DEVICE} table {TABLE}")
        # The rule for local addresses normally comes before all others.
        add("rule", "pref 100 lookup local")
        ip("rule del pref 0")
        stack.callback(ip, "rule add pref 0 lookup local")
        for region in range(REGIONS):
            add("address", f"{address_in(region, 254)}/24 dev lo")
        for source, destination in itertools.permutations(range(REGIONS), 2):
            add("rule", f"pref 10 iif lo from {address_in(source, 0)}/24 to {address_in(destination, 0)}/24 lookup {TABLE}")
        links = multiprocessing.get_context("fork").Process(target=delay_packets, args=(device,))
        links.start()
        stack.callback(links.join)
        stack.callback(links.kill)
        yield
