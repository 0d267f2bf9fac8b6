"""Across a restart, each handler runs once for a user event, unless the agent was killed while it was running."""

import pytest

from agents import OURS, wait_until


class Restarts:
    """A sender, and a member with a snapshot whose handlers append "HANDLER PAYLOAD" to one file."""

    def __init__(self, cluster, directory):
        self.cluster, self.directory = cluster, directory
        self.sender = cluster.agent(OURS, "sender")
        self.agent = None

    def handler(self, name, events="user", then="true"):
        return f"{events}=echo {name} $(cat) >> {self.directory}/runs; {then}"

    def blocking_handler(self, name, events="user"):
        return self.handler(name, events, f"until [ -e {self.directory}/go ]; do sleep 0.1; done")

    def unblock(self):
        (self.directory / "go").touch()

    def start(self, *handlers):
        """Uses the settings of the packaged example: a snapshot, and a seed node."""
        self.agent = self.cluster.agent(
            OURS, "member", f"-snapshot={self.directory}/snapshot", f"-retry-join={self.sender.address}",
            *[f"-event-handler={handler}" for handler in handlers],
            host=self.agent and self.agent.host, config={"leave_timeout": "3s"})
        self.cluster.wait_all_alive()

    def send(self, *payloads):
        for payload in payloads:
            self.sender.cli("event", "-coalesce=false", "deploy", payload)

    def runs(self):
        path = self.directory / "runs"
        return path.read_text().splitlines() if path.exists() else []

    def runs_by_event(self):
        """Keeps only the order of each event's handlers, because a live event can overtake those that are fetched."""
        return sorted(self.runs(), key=lambda run: run.split()[1])

    def wait_for(self, *runs):
        wait_until(lambda: (set(runs) <= set(self.runs()), self.runs()), 30, f"the runs {runs}")


@pytest.fixture
def restarts(cluster, tmp_path):
    made = Restarts(cluster, tmp_path)
    yield made
    made.unblock()


def test_after_a_kill_only_the_interrupted_handler_runs_again(restarts):
    restarts.start(restarts.handler("first"), restarts.blocking_handler("slow"), restarts.handler("last"))
    restarts.send("1", "2")
    restarts.wait_for("slow 1")
    restarts.agent.wait_log("user-event: deploy")
    restarts.agent.kill()
    restarts.unblock()
    # Neither the order of the handlers nor their filters are part of their identity.
    restarts.start(restarts.blocking_handler("slow"), restarts.handler("first", "user:deploy"),
                   restarts.handler("last"))
    restarts.wait_for("last 1", "last 2")
    assert restarts.runs_by_event() == ["first 1", "slow 1", "slow 1", "last 1", "slow 2", "first 2", "last 2"]


def test_a_script_that_is_configured_twice_runs_twice_across_a_kill(restarts):
    handlers = restarts.handler("twice"), restarts.blocking_handler("slow"), restarts.handler("twice")
    restarts.start(*handlers, restarts.handler("last"))
    restarts.send("1")
    restarts.wait_for("slow 1")
    restarts.agent.kill()
    restarts.unblock()
    restarts.start(*handlers, restarts.handler("last"))
    restarts.wait_for("last 1")
    assert restarts.runs() == ["twice 1", "slow 1", "slow 1", "twice 1", "last 1"]


@pytest.mark.parametrize("stop", ["interrupt", "terminate"])
def test_a_graceful_restart_repeats_no_handler_and_misses_no_event(restarts, stop):
    """The packaged service stops the agent with SIGINT, which is a leave."""
    handlers = restarts.blocking_handler("slow"), restarts.handler("last")
    restarts.start(*handlers)
    restarts.send("1", "2")
    restarts.wait_for("slow 1")
    getattr(restarts.agent, stop)()
    restarts.unblock()
    restarts.send("3")
    restarts.start(*handlers)
    restarts.wait_for("last 1", "last 2", "last 3")
    assert restarts.runs_by_event() == ["slow 1", "last 1", "slow 2", "last 2", "slow 3", "last 3"]
    assert not restarts.agent.log_lines("Missed at least")
