"""Sums up many runs: whether they passed, how fast they converged, and how often each check had something to judge."""

from collections import Counter
from dataclasses import dataclass, field
from typing import Any

from sim.engine import Result

# A partition should usually heal within 15 seconds. No single run can contradict that, but a batch can.
SLOW_HEALINGS_SHARE_MAX = 0.05
HEALINGS_TO_JUDGE = 50


@dataclass
class Batch:
    kind: str
    first_seed: int
    members: int | None = None  # if all runs have the same number
    runs: int = 0
    failed: list[int] = field(default_factory=list)  # seeds
    active: Counter[str] = field(default_factory=Counter)  # the runs that put an invariant to the test, by its name
    agreement_seconds: float = 0.0
    worst_agreement: tuple[float, int] = (0.0, 0)  # seconds and seed, like the next
    worst_healing: tuple[float, int] = (0.0, 0)
    healings: int = 0
    slow_healings: int = 0
    cpu_seconds: float = 0.0

    def add(self, seed: int, result: Result) -> None:
        self.runs += 1
        if not result["ok"]:
            self.failed.append(seed)
        self.active.update(result["active"])
        self.agreement_seconds += result["agreement_seconds"]
        self.worst_agreement = max(self.worst_agreement, (result["agreement_seconds"], seed))
        self.worst_healing = max(self.worst_healing, (result["worst_healing_seconds"], seed))
        self.healings += result["healings"]
        self.slow_healings += result["slow_healings"]
        self.cpu_seconds += result["cpu_seconds"]

    @property
    def heals_too_slowly(self) -> bool:
        return self.healings >= HEALINGS_TO_JUDGE and self.slow_healings > SLOW_HEALINGS_SHARE_MAX * self.healings

    @property
    def ok(self) -> bool:
        return not self.failed and not self.heals_too_slowly

    def totals(self) -> dict[str, Any]:
        return {"batch": self.kind, "ok": self.ok, "seed": self.first_seed, "runs": self.runs,
                "mean_agreement_seconds": self.agreement_seconds / self.runs,
                "worst_agreement_seconds": self.worst_agreement[0], "worst_seed": self.worst_agreement[1],
                "cpu_seconds": self.cpu_seconds, "failed_seed": min(self.failed, default=None), "healings": self.healings,
                "slow_healings": self.slow_healings, "worst_healing_seconds": self.worst_healing[0],
                "active_runs": dict(sorted(self.active.items()))}

    def summary(self) -> str:
        lines = [("seeds", f"{self.first_seed} on")]
        if self.members:
            lines.append(("members", str(self.members)))
        lines += [("runs", str(self.runs)),
                  ("agreement", f"{self.agreement_seconds / self.runs:.3f} s after the last change in the mean, "
                                f"{self.worst_agreement[0]:.3f} s at worst (seed {self.worst_agreement[1]})")]
        if self.healings:
            lines.append(("healings", f"{self.healings}, of which {self.slow_healings} took over 15 s; the slowest took "
                                      f"{self.worst_healing[0]:.3f} s (seed {self.worst_healing[1]})"))
        lines.append(("CPU", f"{self.cpu_seconds:.2f} s"))
        lines += [("" if number else "active checks", f"{name} in {runs / self.runs:.1%} of the runs")
                  for number, (name, runs) in enumerate(sorted(self.active.items()))]
        if self.failed:
            lines.append(("first failure", f"seed {min(self.failed)}"))
        text = [f"{self.kind}: {'ok' if self.ok else 'FAILED'}", *(f"  {name:<15} {value}" for name, value in lines)]
        if self.heals_too_slowly:
            text.append(f"VIOLATION: more than {SLOW_HEALINGS_SHARE_MAX:.0%} of the healings took over 15 s")
        return "\n".join(text)
