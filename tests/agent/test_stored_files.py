"""An agent opens the files that any release has stored. tests/stored/README.md says how each was made."""

import json
import shutil
import time
from datetime import datetime

import pytest

from agents import OURS, REPOSITORY
from moved_clock import MovedClock
from release_fleet import Fleet, Machine

STORED = REPOSITORY / "tests/stored"
KEEPER, PEER = "127.66.31.1", "127.66.31.2"  # the addresses in the snapshots


def releases_with(name):
    return pytest.mark.parametrize("release", sorted(path.parent.name for path in STORED.glob(f"*/{name}")))


def stored_json(release, name):
    return json.loads((STORED / release / name).read_text("utf-8"))


@releases_with("snapshot")
def test_an_agent_has_its_keys_tags_maintenance_and_peers_back(cluster, tmp_path, release):
    files, keys = shutil.copytree(STORED / release, tmp_path / "files"), stored_json(release, "keyring.json")
    peer = cluster.agent(OURS, "peer-one", f"-encrypt={keys[0]}", host=PEER, profile="local")
    agent = cluster.agent(OURS, "keeper", f"-snapshot={files}/snapshot", f"-keyring-file={files}/keyring.json",
                          f"-tags-file={files}/tags.json", host=KEEPER, profile="local")
    cluster.wait_status("keeper", "alive", agents=[peer])
    maintenance = {"serf:maint": "disk swap"} if (files / "snapshot.maint").exists() else {}
    assert peer.members()["keeper"]["tags"] == {"dc": "east", "role": "web", **maintenance}
    peer.leave()
    cluster.wait_left(peer)
    listed = agent.cli("keys", "-list")
    assert len(keys) == 2 and all(key in listed for key in keys)


@pytest.mark.unsanitized  # it preloads a library
@releases_with("snapshot.cron")
def test_an_agent_shows_its_cron_jobs_as_it_did_before(cluster, tmp_path, release):
    def facts(jobs):
        """A call that had no owner is no longer a state, so such a job shows its last run."""
        return {job["name"]: [job["state"].replace("missed", "succeeded"), job["owner"] or job["last_run"]["member"], job["time"],
                              job["last_run"] | {"summary": ""}] for job in jobs}

    shutil.copy(STORED / release / "snapshot.cron", tmp_path)
    shown, clock = stored_json(release, "cron-jobs.json"), MovedClock(tmp_path)
    clock.set(round(datetime.fromisoformat(shown[0]["time"]).timestamp() - time.time()) + 3600)  # Records expire.
    agent = cluster.prepare(OURS, "keeper", f"-snapshot={tmp_path}/snapshot")
    agent.variables = clock.variables
    assert facts(json.loads(agent.start().cli("status", "-format=json"))["cron_jobs"]) == facts(shown)


def boot_with_versions(fleet, name, versions):
    machine = Machine(fleet, name)
    (machine.directory / "snapshot.versions").write_text(versions, "utf-8")
    return machine.boot()


def stored_versions(release, kind):
    return (STORED / release / f"versions-{kind}.json").read_text("utf-8")


def published(machine):
    tags = machine.agent.members()[machine.name]["tags"]
    return tags.get("serf:version:web"), tags.get("serf:stamp:web")


@releases_with("setup.json")
def test_the_version_of_a_complete_deploy_is_published_with_its_stamp(cluster, release):
    versions = stored_json(release, "setup.json")["files"]["/var/lib/serf/snapshot.versions"]["text"]
    stamp = json.loads(versions).get("stamp:web")  # The first format has none.
    assert published(boot_with_versions(Fleet(cluster), "a", versions)) == ("v1", stamp and f"{stamp}:complete")


@releases_with("versions-unfinished.json")
def test_an_unfinished_deploy_is_not_complete_and_keeps_any_earlier_mark(cluster, release):
    fleet, entries = Fleet(cluster), stored_json(release, "versions-unfinished.json")
    version, stamp = published(boot_with_versions(fleet, "a", stored_versions(release, "unfinished")))
    assert (version, stamp.partition(":")[0]) == ("v2", entries["stamp:web"])
    fleet.wait(healthy="a")
    known = "The last complete version of web is v1" if "kept:web" in entries else "No complete deploy of web is known"
    assert known in fleet.deploy("-catch-up").stdout


@pytest.mark.parametrize("release, kind", [(path.parent.name, path.stem.partition("-")[2])
                                           for kind in ("failed", "removed") for path in sorted(STORED.glob(f"*/*-{kind}.json"))
                                           if "stamp:web" in path.read_text("utf-8")])
def test_a_release_that_may_have_been_replaced_has_no_version_and_can_be_installed_again(cluster, release, kind):
    fleet = Fleet(cluster)
    machine = boot_with_versions(fleet, "a", stored_versions(release, kind))
    stamp = stored_json(release, f"versions-{kind}.json")["stamp:web"]
    version, tag = published(machine)
    assert version is None and tag.startswith(f"{stamp}:complete")
    fleet.wait(healthy="a")
    fleet.deploy("-catch-up", "-no-skip")
    assert machine.releases() == ["v0", "v1"]


@releases_with("versions-obsolete.json")
def test_a_release_that_a_restricted_deploy_has_replaced_is_not_caught_up_to(cluster, release):
    fleet, replaced = Fleet(cluster), stored_json(release, "versions-obsolete.json")["obsolete:web"]
    boot_with_versions(fleet, "a", stored_versions(release, "obsolete"))
    boot_with_versions(fleet, "b", json.dumps({"web": "v1", "stamp:web": replaced, "complete:web": "v1"}))
    fleet.wait(healthy="ab")
    assert "have replaced the last complete version, v1" in fleet.deploy("-catch-up", status=1).stdout
