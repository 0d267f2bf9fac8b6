"""Produces the Markdown tables of `serf-sim --failover`: how fast failover_time excludes a dead machine, how often it
excludes a live one, and whether it causes false failures."""

import statistics
from collections.abc import Iterator

from sim.engine import Failure, Result
from sim.measurements import measure, table
from sim.scenario import request_for

SETTING = "failover 500ms\n"
START = "at 0s start all over 5s join service\n"
FORMING_S = 60
REGIONS = "regions 40ms 150ms"
# The number of members, how many of them lose power, the number of runs, and the network.
CRASHES = {
    "1 of 2 members": (2, 1, 20, ""),
    "1 of 10": (10, 1, 20, ""),
    "1 of 100": (100, 1, 20, ""),
    "1 of 1,000": (1000, 1, 3, ""),
    "30 of 100 at once": (100, 30, 10, ""),
    "1 of 30, with 10% packet loss": (30, 1, 20, "link loss 10%"),
    "1 of 30, in three regions": (30, 1, 20, REGIONS),
}
MEMBERS, FAULT_RUNS, FAULT_S = 20, 30, 600
EVERY = "at 60s every 10s 60 times"
FAULTS = {
    "An agent pauses for 3 s, every 10 s": f"{EVERY} pause any 1 for 3s",
    "An agent restarts within 2 s, every 10 s": f"{EVERY} restart any 1 after 2s",
    "20% of the agents run only once a second": "at 60s slow 0%..20% by 1s",
    "Three regions, with 1% packet loss": f"{REGIONS}\nat 60s link loss 1%",
    "10% packet loss": "at 60s link loss 10%",
    "10% packet loss, in three regions": f"{REGIONS}\nat 60s link loss 10%",
    "10% packet loss, and the pauses": f"at 60s link loss 10%\n{EVERY} pause any 1 for 3s",
    "20% packet loss": "at 60s link loss 20%",
    "40% packet loss": "at 60s link loss 40%",
    "One machine has 50% packet loss": "at 60s link of 1 loss 50%",
}


def run_texts(texts: list[str], seed: int, jobs: int) -> list[Result]:
    requests = [request_for("failover", text, seed + run) for run, text in enumerate(texts)]
    results = [result for _, result in measure(requests, jobs)]
    for result in results:
        if result["violation"] and result["violation"]["invariant"] == "exclusions":
            raise Failure(f"a run has ended early: {result['violation']}")
    return results


def crash_rows(seed: int, jobs: int) -> Iterator[tuple[str, ...]]:
    for title, (members, dead, runs, network) in CRASHES.items():
        # `heal` changes nothing. It marks the start of the time in which datagrams are counted.
        results = run_texts([f"members {members}\n{SETTING}{network}\n{START}at {FORMING_S - 10}s heal\n"
                             f"at {FORMING_S * 1000 + run * 37}ms vanish any {dead}\nrun {FORMING_S + 5}s\n"
                             for run in range(runs)], seed, jobs)
        found = [result["exclusions"] for result in results]
        share = sum(each["of_dead"] for each in found) / (runs * dead * (members - dead))
        rates = [(last[2] - first[2]) * 1e9 / (last[0] - first[0]) / members
                 for *_, first, last in (result["marks"] for result in results)]
        yield (title, f"{statistics.mean(each['mean_seconds'] for each in found):.2f} s",
               f"{max(each['worst_seconds'] for each in found):.2f} s", f"{share:.1%}", f"{statistics.mean(rates):.0f}")


def fault_rows(seed: int, jobs: int) -> Iterator[tuple[str, ...]]:
    for title, fault in FAULTS.items():
        text = f"members {MEMBERS}\n{START}{fault}\nrun {FORMING_S + FAULT_S}s\n"
        on, off = (run_texts([setting + text] * FAULT_RUNS, seed, jobs) for setting in (SETTING, ""))
        yield (title, f"{sum(result['exclusions']['false'] for result in on):,}",
               str(max(result["exclusions"]["most_of_a_pair"] for result in on)),
               *(f"{sum(result['false_failures'] for result in results):,}" for results in (on, off)))


def tables(seed: int, jobs: int) -> str:
    return "\n\n".join((
        table(("Machines that lose power", "Mean time to exclusion", "Worst", "Survivors that exclude them",
               "Idle datagrams per member and second"), *crash_rows(seed, jobs)),
        f"Each row below sums up {FAULT_RUNS} runs of {FAULT_S} s with {MEMBERS} members, or "
        f"{FAULT_RUNS * FAULT_S * MEMBERS / 3600:g} member-hours. Every member's verdict counts separately.",
        table(("Fault", "Exclusions", "Most by one member of one peer, in a run", "False failures",
               "False failures without the setting"), *fault_rows(seed, jobs))))
