"""The manual's Flask application and its agents go from 0.14.0 to this release with a sticky job, and back, under requests.

The application starts as 0.14.0's manual has it, with that release's Python client. The steps are those of docs/upgrading.md."""

import contextlib
import itertools
from collections.abc import Iterator
from hashlib import sha256

import pytest

from agents import OURS, REPOSITORY, Agent, Program, next_host, timeout_after, wait_until
from deployment import GUNICORN, WORKERS, Deployment, Replica, replaced
from manifests import unpack
from manual import code_block
from previous import previous_release
from steady_requests import SteadyRequests
from task_ledger import replica_of

pytestmark = [pytest.mark.slow, pytest.mark.unsanitized]

RELEASE_0_14 = "c56f87c"
# In the order of their rank for the job.
NEWCOMER, *NAMES = sorted((f"web-{number}" for number in range(1, 5)),
                          key=lambda name: sha256(f"consumer\n{name}".encode()).digest(), reverse=True)
OLD_APPLICATION, STICKY_APPLICATION = "old_app", "sticky_app"
# Together, these tasks outlast the job's delay and the three seconds for which a sticky runner withstands another claim.
TASKS_BEYOND_A_HANDOVER = 20


class Shop:
    """Replicas behind a load balancer, each beside its own agent. Every change ends with a check of all caches."""

    def __init__(self, deployment: Deployment) -> None:
        self.deployment, self.cluster, self.ledger = deployment, deployment.cluster, deployment.ledger
        self.old_agent = previous_release(RELEASE_0_14)
        self.hosts = {name: next_host() for name in [*NAMES, NEWCOMER]}
        self.agents: dict[str, Agent] = {}
        self.serving: dict[str, Replica] = {}
        self.requests = SteadyRequests(self.get_page, 20)
        self.edits = itertools.count(1)
        self.text = "first"

        released = unpack(RELEASE_0_14, deployment.directory, "clients/python", "docs/client-libraries.md")
        self.clients = {OLD_APPLICATION: released / "clients/python", STICKY_APPLICATION: REPOSITORY / "clients/python"}
        deployment.write(f"{OLD_APPLICATION}.py", code_block(released / "docs/client-libraries.md", "# gunicorn"))
        deployment.write(f"{STICKY_APPLICATION}.py",
                         replaced(code_block("client-libraries.md", "# gunicorn"), ", consume)", ", consume, sticky=True)"))
        deployment.write("home", self.text)

    def get_page(self, number: int) -> str:
        replicas = list(self.serving.values())
        return replicas[number % len(replicas)].request("GET", "/pages/home")

    def edit_page(self, through: str) -> None:
        self.text = f"edit {next(self.edits)}"
        self.serving[through].request("PUT", "/pages/home", self.text)

    def wait_fresh(self) -> None:
        for replica in self.serving.values():
            replica.wait_cached(self.text)

    def start_agent(self, name: str, program: Program) -> None:
        config = {"retry_join": [self.hosts[seed] for seed in NAMES],
                  "snapshot_path": str(self.deployment.directory / f"{name}.snapshot")}
        self.agents[name] = self.cluster.agent(program, name, host=self.hosts[name], config=config)
        for each in self.agents:
            self.cluster.wait_status(each, "alive")

    def replace_agent(self, name: str, program: Program) -> None:
        """The page is edited while the agent is down, so the client delivers that invalidation to the new agent."""
        assert self.agents[name].interrupt() == 0
        self.edit_page(through=name)
        self.start_agent(name, program)
        self.wait_fresh()

    def start_replica(self, name: str, application: str) -> None:
        command = (*GUNICORN[:-1], f"{application}:app")
        replica = self.deployment.start_beside(self.agents[name], command, PYTHONPATH=str(self.clients[application]))
        replica.wait_cached(self.text)
        self.serving[name] = replica
        self.edit_page(through=name)
        self.wait_fresh()

    def stop_replica(self, name: str) -> None:
        with self.requests.paused():
            replica = self.serving.pop(name)
        replica.stop()

    def roll_out(self, application: str, names: list[str]) -> None:
        for name in names:
            self.agents[name].cli("maint", "-enable")
            self.stop_replica(name)
            self.start_replica(name, application)
            self.agents[name].cli("maint", "-disable")

    @contextlib.contextmanager
    def scaled_up(self, application: str) -> Iterator[None]:
        self.start_agent(NEWCOMER, OURS)
        self.start_replica(NEWCOMER, application)
        yield
        self.stop_replica(NEWCOMER)
        assert self.agents.pop(NEWCOMER).interrupt() == 0

    def tag(self, name: str) -> str:
        return self.agents[name].members()[name]["tags"].get("job:consumer", "")

    def wait_tag(self, name: str, value: str) -> None:
        wait_until(lambda: ((tag := self.tag(name)) == value, tag), f"{name} has the job's tag '{value}'")

    def wait_runner(self, *names: str) -> str:
        """Waits until one of these replicas runs the job, and returns its worker."""
        others = [name for name in self.hosts if name not in names]
        return self.ledger.wait_runner(other_than=others, tasks=10, seconds=timeout_after(15))


@pytest.fixture
def shop(deployment):
    shop = Shop(deployment)
    for name in NAMES:
        shop.start_agent(name, shop.old_agent)
    for name in NAMES:
        shop.start_replica(name, OLD_APPLICATION)
    shop.wait_runner(NAMES[0])
    return shop


@contextlib.contextmanager
def undisturbed(shop: Shop) -> Iterator[None]:
    with shop.requests:
        yield
    assert shop.requests.results and not shop.requests.errors()
    shop.ledger.assert_no_overlap()
    assert not shop.cluster.failures_logged()


def upgrade_and_make_the_job_sticky(shop: Shop) -> str:
    """Returns the sticky runner. The rollout goes by rank, so old and sticky candidates have to hand the job to each other."""
    for name in NAMES:
        shop.replace_agent(name, OURS)
        shop.wait_runner(NAMES[0])
    shop.roll_out(STICKY_APPLICATION, NAMES)
    runner = shop.wait_runner(*NAMES)
    shop.wait_tag(replica_of(runner), "running:5:sticky")
    return runner


def test_an_upgrade_makes_the_job_stay_in_a_scale_up_and_a_rollback_undoes_that(shop):
    with undisturbed(shop):
        runner = upgrade_and_make_the_job_sticky(shop)
        runners = shop.ledger.runners()
        with shop.scaled_up(STICKY_APPLICATION):
            shop.wait_tag(NEWCOMER, "standby:5")
            assert shop.ledger.wait_runner(tasks=TASKS_BEYOND_A_HANDOVER) == runner
        assert shop.ledger.runners() == runners

        shop.roll_out(OLD_APPLICATION, NAMES)
        shop.wait_runner(NAMES[0])
        with shop.scaled_up(OLD_APPLICATION):
            shop.wait_runner(NEWCOMER)
        for name in NAMES:
            shop.replace_agent(name, shop.old_agent)
            shop.wait_runner(NAMES[0])


def test_agents_that_are_rolled_back_first_leave_a_sticky_job_without_a_runner_until_the_application_follows(shop):
    with undisturbed(shop):
        upgrade_and_make_the_job_sticky(shop)
        for count, name in enumerate(NAMES, 1):
            shop.replace_agent(name, shop.old_agent)
            log = shop.serving[name].log
            wait_until(lambda: (log().count("sticky jobs need cserf 0.15.0") == WORKERS, log()), "each worker says why")
            if upgraded := NAMES[count:]:
                shop.wait_runner(*upgraded)

        entries = shop.ledger.entries()
        assert [shop.tag(name) for name in NAMES] == [""] * len(NAMES)
        shop.edit_page(through=NAMES[0])
        shop.wait_fresh()
        assert shop.ledger.entries() == entries

        shop.roll_out(OLD_APPLICATION, NAMES[-1:])
        shop.wait_runner(NAMES[-1])
        shop.roll_out(OLD_APPLICATION, NAMES[:-1])
        shop.wait_runner(NAMES[0])
