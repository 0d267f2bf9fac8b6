"""Pods that are split by their keys do not run a job twice. tests/cluster/test_key_conflicts.c has the rules."""

import base64
import time
from types import SimpleNamespace

import pytest

from agents import OURS, run, timeout_after, wait_until
from jobs import Job, Workers

OLD_KEY, NEW_KEY = (base64.b64encode(bytes([number]) * 32).decode() for number in (1, 2))
START_S = 10  # longer than a cluster of new members waits before it starts a job
LOCKOUT_S = 30


@pytest.fixture
def site(cluster):
    """Four pods, of which none has started. Each is a candidate for a job over HTTP, and for one under `serf run`."""
    pods = [cluster.prepare(OURS, f"web-{number}", log_level="info") for number in range(4)]
    jobs = embedded, supervised = Job(cluster.directory, "scheduler"), Job(cluster.directory, "backup")
    log = cluster.new_path("run", ".err")
    with Workers() as worker, open(log, "wb") as stderr:
        def start(some, key, label="default/shop", has_jobs=True):
            for pod in some:
                pod.config = {"retry_join": [each.address for each in pods], "encrypt_key": key, "label": label,
                              "http_addr": "127.0.0.1:7374"}
                pod.start()
                if has_jobs:
                    worker(pod, [embedded])
                    pod.background("run", supervised.key, "--", "sh", "-c", supervised.flags(pod)[1].removeprefix("-run="),
                                   stderr=stderr)

        def wait_runners(some):
            for job in jobs:
                job.wait_runner(some, timeout_after(3 * START_S))

        yield SimpleNamespace(pods=pods, jobs=jobs, start=start, wait_runners=wait_runners, log=log.read_text)
        for pod in cluster.running():
            pod.kill()
    assert [job.overlaps() for job in jobs] == [[], []]


def probe_liveness(pod):
    return run(OURS, "health", "-live", launcher=pod.launcher)


def test_pods_with_another_key_start_the_jobs_only_when_the_old_pods_are_gone(cluster, site):
    old, new = site.pods[:2], site.pods[2:]
    site.start(old, OLD_KEY)
    site.wait_runners(old)
    site.start(new, NEW_KEY)
    cluster.healthy_after(agents=new)
    time.sleep(START_S)
    site.wait_runners(old)
    assert "not a candidate: other members of this cluster use another encryption key" in site.log()
    for pod in new:
        assert pod.log_lines("Running no jobs, because other members of this cluster use another encryption key")
        assert probe_liveness(pod).returncode == 0
        assert "member_list = isolated" in pod.cli("info")
        assert pod.run("status", "-check").stdout.startswith("This agent runs no jobs, because other members of this cluster use")
        assert "Start a candidate" not in pod.run("status").stdout
        assert "another encryption key" in pod.run("run", "-if-owner", "report", "--", "true").stderr

    old[0].leave()
    site.wait_runners(old[1:])
    old[1].leave()
    site.wait_runners(new)


def test_a_foreign_pod_behind_a_seed_address_holds_up_no_job(site):
    site.start(site.pods[:1], OLD_KEY, label="default/other", has_jobs=False)
    site.start(site.pods[1:], NEW_KEY)
    site.wait_runners(site.pods[1:])
    assert not [pod for pod in site.pods[1:] if pod.log_lines("Running no jobs")]


def test_a_stray_pod_with_another_key_does_not_hold_up_a_rollout_of_the_cluster_that_runs_the_jobs(cluster, site):
    *old, new, stray = site.pods
    site.start(old, OLD_KEY)
    site.wait_runners(old)
    site.start([stray], NEW_KEY)
    site.start([new], OLD_KEY)
    cluster.healthy_after(agents=[*old, new])
    for pod in old:
        pod.leave()
    site.wait_runners([new])


@pytest.mark.slow
@pytest.mark.parametrize("key", [OLD_KEY, NEW_KEY], ids=["right key", "wrong key"])
def test_a_shard_has_no_incumbent_but_still_shows_a_newcomer_which_side_runs_it(cluster, site, key):
    old, stray, new, _ = site.pods
    shard = Job(cluster.directory, "orders-1")
    with Workers() as worker:
        for pod, its_key in (old, OLD_KEY), (stray, NEW_KEY), (new, key):
            site.start([pod], its_key, has_jobs=False)
            worker(pod, [shard])
            shard.wait_runner([old, new], timeout_after(3 * START_S))
        time.sleep(2 * START_S)
        if key == OLD_KEY:
            old.leave()
        shard.wait_runner([new if key == OLD_KEY else old], timeout_after(START_S))
    assert shard.overlaps() == []


@pytest.mark.slow
def test_a_survivor_keeps_its_jobs_when_the_replacement_of_its_only_peer_has_a_stale_key(cluster, site):
    survivor, lost, replacement, _ = site.pods
    site.start([survivor, lost], NEW_KEY)
    site.wait_runners([survivor, lost])
    lost.kill()
    cluster.wait_failed([lost], [survivor])
    site.wait_runners([survivor])
    site.start([replacement], OLD_KEY, has_jobs=False)
    time.sleep(2 * START_S)
    assert not survivor.log_lines("Running no jobs")
    site.wait_runners([survivor])


@pytest.mark.slow
def test_a_member_that_missed_a_rotation_stops_its_jobs_and_fails_its_liveness_probe(cluster, site):
    *others, missed = pods = site.pods[:3]
    site.start(others, OLD_KEY, has_jobs=False)
    site.start([missed], OLD_KEY)
    site.wait_runners([missed])
    cluster.network.cut_both_ways([missed], others)
    cluster.wait_failed([missed], others)
    cluster.wait_failed(others, [missed])
    for step in (f"-install={NEW_KEY}", f"-use={NEW_KEY}", f"-remove={OLD_KEY}"):
        others[0].cli("keys", step)
    assert probe_liveness(missed).returncode == 0

    cluster.network.heal()
    wait_until(lambda: not any(job.runners() for job in site.jobs), "the jobs stop", timeout_after(30))
    wait_until(lambda: "missed a key rotation" in probe_liveness(missed).stdout, "the probe fails", timeout_after(LOCKOUT_S))
    assert [probe_liveness(pod).returncode for pod in pods] == [0, 0, 1]

    missed.kill()
    restarted = cluster.agent(OURS, missed.name, host=missed.host, config={**missed.config, "encrypt_key": NEW_KEY})
    cluster.healthy_after()
    assert probe_liveness(restarted).returncode == 0
