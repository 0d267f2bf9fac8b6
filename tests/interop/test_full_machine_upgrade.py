"""An encrypted cluster with full machines and a HashiCorp Serf agent goes from the last release to this one and back."""

import json
import sys

import pytest

from agents import OURS, REPOSITORY, SERF, BackgroundCommand, environment, next_host, run, timeout_after, wait_until
from large_tags import STAMP, commit_of, deployed_sites, services_of, site_names
from previous import previous_release

pytestmark = [pytest.mark.slow, pytest.mark.unsanitized]  # The last release has to be built.

SITES = {"web-1": 20, "web-2": 20, "web-3": 4}
WORKERS = ("web-1", "web-2")
SHARDS = [f"orders-{number}" for number in range(32)]
WORKER = """
import os, sys, threading
import cserf

def note(shard, word):
    with open(shard, "a") as ledger:
        ledger.write(f"{word} {os.environ['MEMBER']}\\n")

def work(shard, stopping):
    note(shard, "begin")
    stopping.wait()
    note(shard, "end")

with cserf.connect() as cluster:
    for shard in sys.argv[1:]:
        cluster.job(shard, lambda stopping, shard=shard: work(shard, stopping))
    threading.Event().wait()
"""


class Fleet:
    def __init__(self, cluster):
        self.cluster, self.agents, self.events = cluster, {}, []
        self.hosts = {name: next_host() for name in SITES}
        self.key = run(OURS, "keygen").stdout.strip()
        self.configs = {name: deployed_sites(cluster.directory / name, count) for name, count in SITES.items()}

    def start(self, name, program):
        handlers = [f"user=cat >>{self.cluster.directory}/{name}.events", "query:who=echo $SERF_SELF_NAME"]
        config = {"encrypt_key": self.key, "retry_join": list(self.hosts.values()), "event_handlers": handlers,
                  **self.configs.get(name, {})}
        self.agents[name] = self.cluster.agent(program, name, host=self.hosts.get(name), config=config, log_level="info")

    def start_worker(self, name):
        variables = environment(SERF_RPC_ADDR=self.agents[name].rpc_address, MEMBER=name,
                                PYTHONPATH=str(REPOSITORY / "clients/python"))
        worker = BackgroundCommand([sys.executable, "-B", "-c", WORKER, *SHARDS], cwd=self.cluster.directory, env=variables)
        self.cluster.cleanup.callback(worker.stop)

    def words(self, file):
        path = self.cluster.directory / file
        return path.read_text("utf-8").split() if path.exists() else []

    def runner(self, shard):
        """Returns the member that works on the shard, or None. Fails if two ever have."""
        words = self.words(shard)
        assert all(word == ("begin", "end")[number % 2] for number, word in enumerate(words[::2])), f"{shard} overlaps: {words}"
        return words[-1] if len(words) % 4 else None

    def wait_runners(self, names):
        wait_until(lambda: ((found := {self.runner(shard) for shard in SHARDS}) == set(names), found),
                   f"the shards run on {names}", timeout_after(10))

    def expected_tags(self, name):
        keys = {f"job:{shard}" for shard in SHARDS} if name in WORKERS else set()
        tags = {f"svc:{service}": f"{port}:passing" for service, port in services_of(SITES[name]).items()}
        for site in site_names(SITES[name]):
            tags |= {f"serf:version:{site}": commit_of(site), f"serf:stamp:{site}": f"{STAMP}:complete"}
        return keys, tags

    def missing_tags(self):
        missing = {}
        for viewer in self.agents.values():
            members = viewer.members("-status=alive")
            for name in SITES:
                seen, (keys, tags) = members.get(name, {}).get("tags", {}), self.expected_tags(name)
                if lacking := keys - seen.keys() | tags.items() - seen.items():
                    missing[viewer.name, name] = len(lacking)
        return missing

    def check(self, sender):
        self.cluster.wait_all_alive()
        self.wait_runners(WORKERS)
        wait_until(lambda: (not (missing := self.missing_tags()), missing), "every member sees all sites and shards")
        self.events.append(f"v{len(self.events)}")
        self.agents[sender].cli("event", "config", self.events[-1])

        def have_run():
            ran = {name: self.words(f"{name}.events") for name in self.agents}
            return all(events == self.events for events in ran.values()), ran
        wait_until(have_run, "every member has run each event once")
        answers = json.loads(self.agents[sender].cli("query", "-format=json", "who"))["Responses"]
        assert {name: answer.strip() for name, answer in answers.items()} == {name: name for name in self.agents}
        assert f"{self.key}  [4/4]" in self.agents[sender].cli("keys", "-list")


def test_twenty_sites_and_32_shards_survive_a_rolling_upgrade_and_a_rollback(mixed_cluster):
    fleet, old = Fleet(mixed_cluster), previous_release()
    for name in SITES:
        fleet.start(name, old)
    fleet.start("hashicorp", SERF)
    for name in WORKERS:
        fleet.start_worker(name)
    fleet.check("hashicorp")

    for program in OURS, old:
        for name in SITES:
            assert fleet.agents[name].interrupt() == 0
            fleet.wait_runners(set(WORKERS) - {name})
            fleet.start(name, program)
            fleet.check(name)
        fleet.check("hashicorp")
    assert not mixed_cluster.failures_logged()
