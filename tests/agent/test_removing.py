"""Follows docs/maintenance.md with real agents. Afterward, nothing is left of what was removed."""

import json
import re
import signal
import subprocess
import time
from pathlib import Path

import pytest

from agents import OURS, REPOSITORY, TIMEOUT_S, environment, timeout_after, wait_until
from diagnosis import findings, member
from jobs import Job, Watches

PAGE = (REPOSITORY / "docs/maintenance.md").read_text("utf-8")
AUTOSCALING = REPOSITORY / "examples/autoscaling"
GRACE_SECONDS = 30


def run_printed(agent, word):
    """Runs the page's command that contains `word`, on this agent instead of through sudo or kubectl."""
    command, = (line for line in re.findall(r"(?m)^\$ (.*)", PAGE) if word in line)
    script = re.sub(r"sudo |kubectl exec \S+ -- ", "", command)
    subprocess.run(["bash", "-e", "-o", "pipefail", "-c", script], check=True, timeout=TIMEOUT_S,
                   env=environment(SERF_RPC_ADDR=agent.rpc_address, PATH=f"{Path(OURS.path).parent}:/usr/bin:/bin"))


def reload(agent, path, settings):
    path.write_text(json.dumps(settings), "utf-8")
    agent.process.send_signal(signal.SIGHUP)


def wait_listed(agent, section, *names):
    def matches():
        listed = sorted(each["name"] for each in json.loads(agent.cli("status", "-format=json"))[section])
        return listed == list(names), listed
    wait_until(matches, f"the {section} are {names}")


def wait_no_findings(*agents):
    wait_until(lambda: (not any(found := [findings(agent) for agent in agents]), found), "no agent has a finding")


@pytest.mark.parametrize("word", ["web-3", "xargs"])
def test_pruned_machines_and_their_services_are_gone_from_every_member(cluster, word):
    first = cluster.agent(OURS, "web-1", profile="local")
    second = member(cluster, "web-2", first)
    dead, retired = (member(cluster, name, first, services={"web": 80}) for name in ("web-3", "web-4"))
    cluster.wait_all_alive()
    retired.leave()
    dead.kill()
    cluster.wait_status(dead.name, "failed")
    run_printed(first, word)
    cluster.wait_all_alive()
    wait_listed(second, "services")
    wait_no_findings(first, second)
    run_printed(first, word)  # Repeating it does no harm.
    cluster.wait_all_alive()


def test_only_an_autoscaled_machine_is_reaped_early(cluster):
    settings = json.loads((AUTOSCALING / "permanent-member.json").read_text("utf-8"))
    tag = re.search(r'"tags": \{"(\w+)"', (AUTOSCALING / "cloud-config.yaml").read_text("utf-8"))[1]
    first = cluster.agent(OURS, "lb", profile="local", config=settings)
    machines = member(cluster, "spot", first, tags={tag: "1s"}, **settings), member(cluster, "db", first, **settings)
    cluster.wait_all_alive()
    for machine in machines:
        machine.kill()
    cluster.wait_members({"lb": "alive", "db": "failed"}, timeout_after(15))  # the reap interval


def test_a_service_that_is_renamed_after_a_scale_in_leaves_no_trace(cluster, tmp_path):
    path = tmp_path / "serf.json"
    path.write_text(json.dumps({"services": {"old": 80}, "expect_services": {"old": 1}}), "utf-8")
    first = cluster.agent(OURS, "web-1", f"-config-file={path}", profile="local")
    cluster.grow(OURS, "web-2", f"-config-file={path}", profile="local", join=[first]).leave()
    reload(first, path, {"services": {"old": 80, "new": 80}, "expect_services": {}})
    wait_listed(first, "services", "new", "old")
    reload(first, path, {"services": {"new": 80}, "expect_services": {}})
    wait_listed(first, "services", "new")
    reload(first, path, {"services": {"new": 80}})  # This is why the page says to keep the setting.
    wait_listed(first, "services", "new", "old")


def test_a_retired_job_leaves_no_trace_although_a_candidate_has_failed(cluster, tmp_path):
    path, job = tmp_path / "serf.json", Job(tmp_path, "backup")
    path.write_text(json.dumps({"expect_jobs": [job.key]}), "utf-8")
    first = cluster.agent(OURS, "web-1", f"-config-file={path}", profile="local")
    member(cluster, "lb", first)
    dead = member(cluster, "web-2", first)
    with Watches() as watch:
        for agent in (first, dead):
            watch(agent, *job.flags(agent))
        first.cli("wait", "-tag=job:backup=(running|standby).*", "-alive=2")
        dead.kill()
        cluster.wait_status(dead.name, "failed")
        wait_listed(first, "jobs", job.key)
        reload(first, path, {"expect_jobs": []})
    wait_listed(first, "jobs")
    assert not job.runners()


@pytest.mark.slow
def test_pods_that_were_pruned_from_a_smaller_statefulset_stay_gone_after_a_restart(cluster, tmp_path):
    def restart_three():
        for pod in cluster.running():
            pod.interrupt()
        for pod in pods[:3]:
            pod.start()
        pods[0].cli("wait", "-alive=3")

    def all_miss_two():
        missing = [sorted(each["members"]) for pod in pods[:3] for each in findings(pod) if each["kind"] == "missing"]
        return missing == [["serf-3", "serf-4"]] * 3, missing

    pods = [cluster.prepare(OURS, f"serf-{number}", f"-snapshot={tmp_path}/{number}", "-rejoin") for number in range(5)]
    for pod in pods:
        pod.extra.append(f"-retry-join={pods[0].address}")
        pod.start()
    cluster.wait_all_alive()
    restart_three()
    wait_until(all_miss_two, "every pod reports the two that are missing", timeout_after(GRACE_SECONDS))
    assert "serf-3" in pods[0].cli("status") and "serf-3" not in pods[0].members()
    run_printed(pods[0], "kubectl")
    wait_no_findings(*pods[:3])
    restart_three()
    time.sleep(GRACE_SECONDS + 2)
    assert not any(map(findings, pods[:3]))
