"""A row of the table."""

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


class Skipped(Exception):
    """This machine lacks something optional that a scenario needs. It is noted, and is no failure."""
