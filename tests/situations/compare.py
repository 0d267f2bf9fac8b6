"""Runs a situation with cserf and with HashiCorp Serf at the same time, and asserts that cserf is no worse and raises
no false alarm."""

import multiprocessing
import os
import threading
import time
from collections import namedtuple
from concurrent.futures import ProcessPoolExecutor

import pytest

import namespace
from agents import OURS, SERF
from localcluster import kernel
from localcluster.namespaces import NamespacesImpossible
from measure import all_received, is_right, measure
from observe import POLL_SECONDS, now
from scenario import Site

# By how much a cell of cserf may exceed that of Serf: so many units, and so many times. Events and failures are
# counted exactly. Lists are read five times a second, and an agent that was told to do something may get a CPU
# late, so times differ by a second even between two runs of one program. In a situation of a few seconds, single
# exchanges make a difference in bytes: cserf compares lists after many arrivals, to complete them early.
Tolerance = namedtuple("Tolerance", "units times")
TOLERANCES = {"lost": Tolerance(0, 1), "extra": Tolerance(0, 1), "failures": Tolerance(0, 1),
              "wrong": Tolerance(1, 1.25), "agree": Tolerance(1, 1.25), "kilobytes": Tolerance(25, 1.5)}
# cserf sends extra pings to diagnose a faulty network path (src/swim/diagnosis/path_check.h), which Serf does not do.
# Twelve checks at two pings per second send about this much in 15 s, including the acks.
PATH_CHECK_KILOBYTES = 75
# A large datagram also starts a check of its path, which finds MTU black holes. On a healthy path, that takes one large
# ping and four small ones, with their acks.
MTU_CHECK_KILOBYTES = 2.4
# cserf forwards each event at once, while Serf packs a burst into a few datagrams. Among four members, the headers of an
# event's separate datagrams add about this much.
UNBATCHED_EVENT_KILOBYTES = 0.6
EXACT = {"lost", "extra", "failures"}
TITLES = {"lost": "events lost", "extra": "extra", "failures": "false failures", "wrong": "wrong state, s",
          "agree": "all agree, s", "kilobytes": "kB sent"}
ALL = bool(os.environ.get("TEST_ALL"))
SETTLE_SECONDS = 60  # for all lists to be right, and again for all events to arrive
MEET_SECONDS = 200  # how long one side waits for the other

_shared = {}  # shared by the two processes


def _become_a_side(together, ours_agrees, ours_received):
    kernel.die_with_parent()
    _shared.update({"together": together, is_right: ours_agrees, all_received: ours_received})


def _meet():
    """A barrier: waits for the other side, unless it has exited."""
    try:
        _shared["together"].wait(MEET_SECONDS)
    except threading.BrokenBarrierError:
        pass


def _wait_for(condition, site):
    """Waits until the condition holds on both sides. Outside `make test-all`, Serf gets no more time than cserf
    needs."""
    ours_is_done, until = _shared[condition], now() + SETTLE_SECONDS
    while not condition(site) and now() < until and not ours_is_done.is_set():
        time.sleep(POLL_SECONDS)
    if site.program == OURS and not ALL:
        ours_is_done.set()
    _meet()


def _run_side(program, situation, arguments, directory, members, settings):
    """Returns the result, or the reason why the situation cannot run here."""
    reason = namespace.enter()
    if reason:
        return reason
    try:
        site = Site(directory, program, **settings)
    except NamespacesImpossible as impossible:
        return f"no network of namespaces can be made here: {impossible}"
    try:
        site.grow(members)
        _meet()
        site.begin()
        situation(site, *arguments)
        site.is_over()
        _wait_for(is_right, site)
        site.stop_events()
        _wait_for(all_received, site)
        site.finish()
        result = measure(site)
        if program == OURS:
            site.findings.assert_settled()
        return result
    except pytest.skip.Exception as skipped:  # it cannot be pickled, so it would not reach the test's process
        _shared["together"].abort()
        return skipped.msg
    except BaseException:
        _shared["together"].abort()
        raise
    finally:
        site.close()


class Comparison:
    """The `compare` fixture: a function that runs a situation, and fails if cserf is worse."""

    def __init__(self, directory, title, rows):
        self.directory, self.title, self.rows = directory, title, rows
        self.runs = 0

    def __call__(self, situation, *arguments, members=4, before=None, runs=2, faulty_paths=False, mtu_checks=0, burst=0,
                 **settings):
        """Runs `situation(site, *arguments)`. It starts with `members` members, which on the cserf side run the program
        `before`. `settings` are passed to Site. If only times or bytes are worse, the situation is run up to `runs`
        times, because even a quiet machine can be late once. It fails if every run is worse. `faulty_paths` allows for the
        traffic of path checks, `mtu_checks` for so many checks of healthy paths, and `burst` for so many events in quick
        succession."""
        allowance = ((PATH_CHECK_KILOBYTES if faulty_paths else 0) + mtu_checks * MTU_CHECK_KILOBYTES
                     + burst * UNBATCHED_EVENT_KILOBYTES)
        ours, theirs = self._run_once(situation, arguments, members, before, settings)
        worse = worse_cells(ours, theirs, allowance)
        for _ in range(runs - 1):
            if not worse or EXACT.intersection(worse):
                break
            ours, theirs = self._run_once(situation, arguments, members, before, settings)
            worse = [name for name in worse_cells(ours, theirs, allowance) if name in worse or name in EXACT]
        cells = [f"{TITLES[name]} {cell(ours, name)}, Serf {cell(theirs, name)}" for name in worse]
        assert not worse, "cserf is worse than Serf: " + "; ".join(cells)

    def _run_once(self, situation, arguments, members, before, settings):
        self.runs += 1
        context = multiprocessing.get_context("fork")
        shared = context.Barrier(2), context.Event(), context.Event()
        with ProcessPoolExecutor(2, context, _become_a_side, shared) as pool:
            sides = []
            for program, before in ((OURS, before), (SERF, None)):
                directory = self.directory / f"{program.kind}-{self.runs}"
                directory.mkdir()
                sides.append(pool.submit(_run_side, program, situation, arguments, directory, members,
                                         {"before": before, **settings}))
            ours = sides[0].result()
            if isinstance(ours, str):
                pytest.skip(ours)
            theirs = None if sides[1].exception() else sides[1].result()
        self.rows.append((self.title, ours, theirs))
        print(*table(self.rows[-1:]), "cserf:", *ours.notes, "Serf:", *(theirs.notes if theirs else ()), sep="\n")
        return ours, theirs

    def logs(self):
        for path in sorted(self.directory.glob("*/*.log")):
            lines = path.read_text(encoding="utf-8", errors="replace").splitlines()
            yield f"log {path.parent.name}/{path.name}", "\n".join(lines[-200:])


def worse_cells(ours, theirs, extra_kilobytes=0):
    """Returns the cells in which cserf is worse, or None if Serf did not finish. Agents that never find each other send
    little, so bytes count only if the Serf agents converged."""
    return [] if theirs is None else [
        name for name, allowed in TOLERANCES.items() if (name != "kilobytes" or theirs.agreed)
        and getattr(ours, name) > getattr(theirs, name) * allowed.times + allowed.units
        + (extra_kilobytes if name == "kilobytes" else 0)]


def cell(result, name):
    if result is None:
        return "-"
    value = getattr(result, name)
    text = str(value) if isinstance(value, int) else f"{value:.0f}" if name == "kilobytes" else f"{value:.1f}"
    return f">{text}" if name == "agree" and not result.agreed else text


def table(rows):
    """Formats the rows as a Markdown table. Each cell has cserf's value first, then Serf's."""
    lines = ["| situation: cserf / Serf | " + " | ".join(TITLES.values()) + " |", "| --- |" + " --- |" * len(TITLES)]
    for title, ours, theirs in rows:
        cells = [f"{cell(ours, name)} / {cell(theirs, name)}" for name in TITLES]
        lines.append(f"| {title} | " + " | ".join(cells) + " |")
    return lines
