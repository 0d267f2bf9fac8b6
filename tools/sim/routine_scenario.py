"""Generates the routine life of a cluster from a seed: a Deployment, a StatefulSet or a group of machines scales up, scales
down and rolls, minutes apart. Nothing fails, so the bounds are seconds."""

from sim.random_scenario import Dice

KINDS = ("Deployment", "StatefulSet", "group of machines", "group of machines")
SEED_NODES = 3  # No scale-down removes these.
PROMISES = ("expect no failures", "expect returns within 3s", "settle within 5s", "expect events 100% within 2s",
            "expect updates within 2s", "expect answers 100%", "expect guarantee", "expect resets")


class Life:
    """The statements so far. Each step begins at the second `at`, and advances it."""

    def __init__(self, dice: Dice, kind: str) -> None:
        self.dice = dice
        self.keeps_names = kind != "Deployment"
        self.has_pods = kind != "group of machines"
        self.join = "join " + (("service", "headless")[dice.draw(0, 1)] if self.has_pods else f"1..{SEED_NODES}")
        self.comeback = "without memory " * dice.draw(0, 1) + "at new address " * self.has_pods + self.join
        self.total = dice.draw(5, 24)
        self.running = list(range(1, self.total + 1))
        self.away: dict[int, int] = {}  # when each absent member began to leave
        self.at = 30
        self.lines = [f"at 0s start 1..{self.total} over 5s {self.join}"]

    def pace(self) -> int:
        """Returns the seconds between the members of one step."""
        return (0, 1, 4)[self.dice.draw(0, 2)]

    def start_new(self) -> int:
        self.total += 1
        self.lines.append(f"at {self.at}s start {self.total} {self.join}")
        return self.total

    def bring_back(self) -> int:
        member, left_at = self.away.popitem()
        self.lines.append(f"at {left_at}s restart {member} gracefully after {self.at - left_at}s {self.comeback}")
        return member

    def scale_up(self) -> None:
        pace = self.pace()
        for _ in range(self.dice.draw(1, 10)):
            self.at += pace
            self.running.append(self.bring_back() if self.away and self.keeps_names else self.start_new())

    def scale_down(self) -> None:
        pace, spare = self.pace(), len(self.running) - SEED_NODES
        for _ in range(self.dice.draw(min(1, spare), spare)):
            self.at += pace
            member = self.running.pop()
            self.away[member] = self.at
            if self.dice.draw(0, 7) == 0:
                self.lines.append(f"at {self.at + self.dice.draw(5, 25)}s force-leave {member}")

    def roll(self) -> None:
        for position, member in enumerate(self.running):
            self.at += 8
            if self.keeps_names:
                self.lines.append(f"at {self.at}s restart {member} gracefully after 2s {self.comeback}")
            else:
                self.running[position] = self.start_new()
                self.away[member] = self.at + 3

    def add_newcomers(self) -> None:
        """Adds processes that have never met the absent members. Among pods, that takes a rolling update."""
        if self.has_pods:
            self.roll()
        else:
            self.running += [self.start_new() for _ in range(self.dice.draw(1, 10))]


def routine_scenario(seed: int) -> str:
    dice, kind = Dice(seed), KINDS[seed % len(KINDS)]
    life = Life(dice, kind)
    steps = [life.scale_down, life.add_newcomers, life.scale_up]  # so that members return among newer ones
    for _ in range(dice.draw(0, 3)):
        steps.insert(dice.draw(0, len(steps)), (life.scale_up, life.scale_down, life.roll)[dice.draw(0, 2)])
    for step in steps:
        life.at += dice.draw(30, 240)
        step()
    leaves = [f"at {left_at}s leave {member}" for member, left_at in life.away.items()]
    workload = [f"at 20s every 7s {(life.at - 20) // 7} times event any 1",
                *(f"at {life.at + 14}s {action} any 2" for action in ("query", "event", "tags"))]
    return "\n".join([f"# Routine life {seed}, of a {kind}.", f"members {life.total}", *life.lines, *leaves, *workload, *PROMISES,
                      "run until agreed for 10s", ""])
