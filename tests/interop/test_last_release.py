"""A running cluster goes from the last release to this one and back, one member at a time, with its state files."""

import json

import pytest

from agents import OURS, SERF, next_host, run, wait_until
from jobs import Job, Watches
from previous import previous_release

pytestmark = [pytest.mark.slow, pytest.mark.unsanitized]  # The last release has to be built.


def new_key():
    return run(OURS, "keygen").stdout.strip()


def wait_tags(cluster, name, expected):
    def agreed():
        seen = {agent: agent.members()[name]["tags"] for agent in cluster.running()}
        return all(expected.items() <= tags.items() for tags in seen.values()), seen
    wait_until(agreed, f"every member sees {expected} on {name}")


def test_every_version_ends_with_the_last_of_many_tag_changes(mixed_cluster):
    """The first changes go directly to each member, and the rate limit leaves the others to gossip."""
    first = mixed_cluster.agent(OURS)
    for program in (previous_release(), SERF, OURS, previous_release(), SERF):
        mixed_cluster.grow(program, join=[first])
    for sender in mixed_cluster.agents[:3]:
        for number in range(1, 26):
            sender.cli("tags", f"-set=number={number}")
            if number in (1, 25):
                wait_tags(mixed_cluster, sender.name, {"number": str(number)})
    first.cli("maint", "-enable", "-reason=retired")
    first.leave()
    mixed_cluster.wait_left(first)
    wait_tags(mixed_cluster, first.name, {"serf:maint": "retired"})
    assert not mixed_cluster.failures_logged()


def test_every_version_can_return_after_a_leave_through_a_seed_of_every_version(mixed_cluster):
    """The first agent hears of most returns from another member, and has to ask the one that returns."""
    programs = (OURS, previous_release(), SERF)
    first = mixed_cluster.agent(OURS)
    seeds = [mixed_cluster.grow(program, join=[first]) for program in programs]
    for number, program in enumerate(programs):
        agent = mixed_cluster.grow(program, f"returning-{number}", join=[first])
        for seed in seeds:
            assert agent.interrupt() == 0
            mixed_cluster.wait_left(agent)
            agent = mixed_cluster.grow(program, agent.name, host=agent.host, join=[seed])
    mixed_cluster.wait_all_alive()


def test_keys_tags_maintenance_and_a_majority_job_survive_an_upgrade_and_a_rollback(cluster, tmp_path):
    old, key, job = previous_release(), new_key(), Job(tmp_path, "backup")
    hosts = {name: next_host() for name in ("web-1", "web-2", "web-3")}
    agents, watches = {}, {}

    def start(name, program):
        """As in the manual, the watch is restarted after its agent, so it briefly has the other version."""
        files = {setting: str(tmp_path / f"{name}.{setting}") for setting in ("keyring_file", "tags_file", "snapshot_path")}
        agents[name] = cluster.agent(program, name, host=hosts[name], config={
            **files, "retry_join": list(hosts.values()), "services": {"web": 80, "db": 5432}})
        if name in watches:
            watches[name].process.terminate()
            wait_until(lambda: watches[name].process.poll() is not None, "the old watch exits")
        watches[name] = watch(agents[name], "-alive=2", *job.flags(agents[name], stop="sleep 2"), program=program)

    with Watches() as watch:
        for name in hosts:
            (tmp_path / f"{name}.keyring_file").write_text(json.dumps([key]), "utf-8")
            start(name, old)
        cluster.wait_all_alive()
        for program, drained, serving in ((OURS, "web", "db"), (old, "db", "web")):
            retired, key = key, new_key()
            for step in (f"-install={key}", f"-use={key}", f"-remove={retired}"):
                agents["web-1"].cli("keys", step)
            for name in hosts:
                job.wait_runner(agents.values())
                agents[name].cli("tags", f"-set=next={program.kind}")
                agents[name].cli("maint", "-enable", f"-service={drained}")
                agents[name].cli("maint", "-disable", f"-service={serving}")
                tags = {tag: value for tag, value in agents[name].members()[name]["tags"].items() if tag != "job:backup"}
                assert tags[f"svc:{drained}"].endswith(":maint") and tags[f"svc:{serving}"].endswith(":passing")
                agents[name].interrupt()
                start(name, program)
                cluster.wait_all_alive()
                wait_tags(cluster, name, tags)
                assert f"{key}  [3/3]" in agents[name].cli("keys", "-list")
        job.wait_runner(agents.values())
    assert not job.overlaps() and not cluster.failures_logged()
