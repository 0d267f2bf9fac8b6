"""The rows about a cluster that has run for a long time. Each program first gets as many events as it can remember."""

import contextlib
import time
from pathlib import Path
from typing import Any, Iterator, NamedTuple

from clusters import Agent, LogReader, before_others
from processes import MEGABYTE, loopback_bytes, memory
from row import Row
# These are in tests/support, which `clusters` has put on the path.
import past  # type: ignore
from agents import wait_until  # type: ignore

SEEDS = 3
SERF_WINDOW = 512
DRAIN_SECONDS = 150
SCALE_UP_SECONDS = 45  # long enough for all newcomers to fetch the past
BUSY_EVENTS, BUSY_RATE = 50, 5  # gossip among three Serf agents carries little more
REQUEST_MB = 16  # just under the memory request of the manifests


class Figures(NamedTuple):
    busy_mb: float
    peak_mb: float
    traffic_mb: float
    seconds: float | None


def age(seeds: list[Agent], failing: Agent, is_full: bool) -> None:
    failing.kill()
    wait_until(lambda: all(seed.statuses().get(failing.name) == "failed" for seed in seeds), "the failure is known")
    if is_full:
        past.send_events(seeds[0], past.EVICTED_IDS, size=0)
    past.send_events(seeds[0], past.WINDOW if is_full else SERF_WINDOW)
    past.wait_for_broadcasts(seeds, DRAIN_SECONDS)


def busy_memory(seeds: list[Agent]) -> float:
    for _ in range(BUSY_EVENTS):
        past.send_events(seeds[0], 1)
        time.sleep(1 / BUSY_RATE)
    return float(max(memory(seed.process.pid)["Rss"] for seed in seeds))


def scale_up(seeds: list[Agent], newcomers: list[Agent], duration: float) -> float | None:
    """Runs for `duration`. Returns the seconds until all members listed each other, or None if they did not."""
    start = time.monotonic()
    with before_others():
        for agent in newcomers:
            agent.spawn()
    with contextlib.closing(LogReader(seeds + newcomers)) as reader:
        agreed = reader.wait(lambda _: reader.all_know(len(reader.agents)), duration) is not None
    seconds = time.monotonic() - start
    time.sleep(max(0, duration - seconds))
    return seconds if agreed else None


def measure(bench: Any, program: Any, like_serf: bool = False) -> Figures:
    """With `like_serf`, cserf gets only as many events as Serf can remember."""
    is_ours = program is bench.programs[0]
    with contextlib.ExitStack() as stack:
        def member(name: str, *flags: str) -> Agent:
            agent = Agent(bench.directory, program, name, *flags, config=past.FAST if is_ours else None)
            stack.callback(agent.end)
            return agent

        seeds: list[Agent] = []
        for number in range(SEEDS + 1):
            seeds.append(member(f"old-{number}", *(f"-join={seed.address}" for seed in seeds)).start())
        failing = seeds.pop()
        age(seeds, failing, is_ours and not like_serf)
        busy = busy_memory(seeds)
        past.let_events_age(seeds)
        for seed in seeds:
            Path(f"/proc/{seed.process.pid}/clear_refs").write_text("5", "ascii")  # resets the peak
        flags = [f"-retry-join={seed.address}" for seed in seeds]
        newcomers = [member(f"new-{number:03}", *flags) for number in range(bench.scale.form)]
        before = loopback_bytes()
        seconds = scale_up(seeds, newcomers, bench.cutoff(SCALE_UP_SECONDS))
        traffic = (loopback_bytes() - before) / len(newcomers)
        peak = max(map(past.peak_bytes, seeds))
    return Figures(busy / MEGABYTE, peak / MEGABYTE, traffic / MEGABYTE, seconds)


def old_cluster_rows(bench: Any) -> Iterator[Row]:
    ours, reference = (measure(bench, program) for program in bench.programs)
    what, cutoff = f"{bench.scale.form} join an old cluster of {SEEDS}", SCALE_UP_SECONDS
    yield Row("RSS of a busy old agent", ours.busy_mb, reference.busy_mb, "MB", limit=REQUEST_MB,
              note=f"cserf holds {past.WINDOW:,} events of {past.PAYLOAD_SIZE} bytes and {past.EVICTED_IDS:,} IDs, "
                   f"Serf {SERF_WINDOW} events")
    yield Row(f"{what}: peak RSS of a seed node", ours.peak_mb, reference.peak_mb, "MB", limit=REQUEST_MB)
    yield Row(f"{what}: until all know all", ours.seconds or cutoff, reference.seconds or cutoff, "s", ratio=1,
              ours_cut=ours.seconds is None, reference_cut=reference.seconds is None)
    yield Row(f"{what}: traffic per newcomer in {cutoff:g} s", ours.traffic_mb, reference.traffic_mb, "MB")
    equal = measure(bench, bench.programs[0], like_serf=True)
    yield Row(f"{what}: traffic per newcomer, both with {SERF_WINDOW} events", equal.traffic_mb, reference.traffic_mb, "MB")
