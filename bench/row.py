"""A row of the table."""

import statistics
from dataclasses import dataclass


@dataclass
class Row:
    what: str
    ours: float
    reference: float          # None: not measured
    unit: str = ""
    ratio: float = None       # at most, ours to the reference
    limit: float = None       # at most, ours alone
    ours_cut: bool = False    # the figure is where the run was cut off: it is at least that
    reference_cut: bool = False
    target: str = None        # in words, where neither says it
    met: bool = None
    note: str = ""
    ours_runs: tuple = ()     # the result of each run, if the figure is their median
    reference_runs: tuple = ()


def median_row(what, ours, reference=(), **fields):
    """Returns a row with the medians of these results. Its `limit` applies to every run."""
    return Row(what, statistics.median(ours), statistics.median(reference) if reference else None,
               ours_runs=tuple(ours), reference_runs=tuple(reference), **fields)


def number_text(value):
    digits = 0 if value == int(value) or value >= 100 else 1 if value >= 10 else 2
    return f"{value:,.{digits}f}"


def range_text(runs):
    """Returns what follows a median, which is nothing for a single run."""
    return f" ({number_text(min(runs))} to {number_text(max(runs))})" if len(runs) > 1 else ""


class Skipped(Exception):
    """This machine lacks something optional that a scenario needs. It is noted, and is no failure."""
