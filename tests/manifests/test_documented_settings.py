"""What docs/sidecar.md says about jobs and autoscaling, with real agents that have the settings of its examples."""

import sys
import time

import pytest

from agents import OURS, REPOSITORY, listening, timeout_after, wait_until
from alert_rules import pending_alerts
from chart import FLAVORS, rendered
from diagnosis import findings
from http_endpoints import Http
from kube_objects import HTTP_PORT, agent_of, settings
from manifests import must, parse, require_tools
from manual import sections
from sidecar import example, example_values, user_workload, variables_of, with_recipe, with_values, write_application

ABSENCE_GRACE_S = 30
PROBED_PORT = 8080


@pytest.fixture(scope="module", autouse=True)
def tools():
    require_tools()


def kustomized_sidecar(directory, **more):
    return parse(must("kubectl", "kustomize", write_application(directory, "shop", [user_workload("Deployment")], **more)))


def start_pod(cluster, objects, name, service):
    """The agent's own HTTP server stands in for the service."""
    agent = cluster.prepare(OURS, name)
    address = f"{agent.host}:{HTTP_PORT}"
    agent.variables = {**variables_of(objects), "SERF_AGENT_RETRY_JOIN": cluster.agents[0].address,
                       "SERF_AGENT_LABEL": "prod/shop", "SERF_AGENT_ENCRYPTION": "disabled", "SERF_AGENT_HTTP_ADDR": address,
                       "SERF_AGENT_SERVICES": f"{service}=http://{address}/health/live"}
    return agent.start()


def run_recipe(pod, *program):
    """Starts a container whose command is `serf run`."""
    return pod.background("run", "scheduler", "--", *program)


def kinds(agent):
    return {finding["kind"] for finding in findings(agent)}


def wait_kinds(agent, *expected):
    wait_until(lambda: (kinds(agent) == set(expected), findings(agent)), f"{agent} reports {expected}",
               timeout_after(ABSENCE_GRACE_S))


def alerts(directory, *agents):
    return pending_alerts(directory, {agent.name: Http(agent, HTTP_PORT).page() for agent in agents})


# --- a job in a Deployment ---


@pytest.fixture
def replicas(cluster, tmp_path):
    objects = kustomized_sidecar(tmp_path / "shop")
    pods = [start_pod(cluster, objects, f"shop-{number}", "web") for number in (1, 2)]
    cluster.wait_all_alive()
    return pods


def test_a_good_job_would_fail_its_probe_on_the_standby_pod_but_raises_no_alert(replicas, tmp_path):
    for pod in replicas:
        run_recipe(pod, sys.executable, "-m", "http.server", f"--bind={pod.host}", f"--directory={tmp_path}", str(PROBED_PORT))

    def only_the_runner_listens():
        members = replicas[0].members()
        seen = sorted((members[pod.name]["tags"].get("job:scheduler", "").split(":")[0], listening(pod.host, PROBED_PORT))
                      for pod in replicas)
        return seen == [("running", True), ("standby", False)], seen
    wait_until(only_the_runner_listens, "one pod runs the job, and the other stands by")
    assert not alerts(tmp_path, *replicas)


def test_a_job_that_crashes_keeps_its_containers_running_and_raises_the_documented_alert(replicas, tmp_path):
    containers = [run_recipe(pod, "false") for pod in replicas]
    wait_until(lambda: 'alertname="SerfJobFailing"' in alerts(tmp_path, *replicas), "the alert", timeout_after(20))
    assert [container.poll() for container in containers] == [None, None]
    assert "`SerfJobFailing`" in sections("sidecar.md")["Run `serf` in the application's container"]


# --- scaling to zero ---


def start_worker(cluster, objects, name):
    pod = start_pod(cluster, objects, name, "worker")
    job = pod.background("run", "consumer", "--", "sleep", "infinity")

    def works(peer):
        return peer.members("-service=worker").get(name, {}).get("tags", {}).get("job:consumer", "").startswith("running")
    wait_until(lambda: all(map(works, cluster.running())), f"{name} is healthy and runs its job")
    return pod, job


def delete_pod(objects, pod, job):
    pod.cli(*agent_of(objects)["lifecycle"]["preStop"]["exec"]["command"][1:])
    job.stop()
    pod.leave()


@pytest.mark.slow
def test_with_the_documented_lists_only_a_required_service_is_down_after_scaling_to_zero(cluster, tmp_path):
    require_tools("helm")
    objects = kustomized_sidecar(tmp_path / "listed", **with_recipe("expected"))
    chart = with_values(tmp_path, example_values("expected")["cserf-sidecar"])
    listing = [start_pod(cluster, objects, "kustomize", "api"), start_pod(cluster, chart, "helm", "api")]
    default = start_pod(cluster, kustomized_sidecar(tmp_path / "default"), "default", "api")
    webs = [start_pod(cluster, objects, f"web-{number}", "web") for number in (1, 2)]
    schedulers = [run_recipe(pod, "sleep", "infinity") for pod in webs]

    lost, job = start_worker(cluster, objects, "worker-1")
    lost.kill()
    job.stop()
    cluster.wait_status(lost.name, "failed")
    replacement = start_worker(cluster, objects, "worker-2")
    wait_until(lambda: "running on worker-2" in default.cli("status"), "the diagnosis has seen the replacement")
    for pod in (*listing, default):
        wait_kinds(pod)
    delete_pod(objects, *replacement)
    for pod in (*listing, default):
        wait_kinds(pod)
    for _ in range(ABSENCE_GRACE_S + 5):
        assert [kinds(pod) for pod in (*listing, default)] == [set()] * 3
        time.sleep(1)
    pending = alerts(tmp_path, *listing, default)
    assert "SerfServiceDown" not in pending and "SerfJobFailing" not in pending

    for pod, job in zip(webs, schedulers):
        delete_pod(objects, pod, job)
    for pod in listing:
        wait_kinds(pod, "service-down", "job-failing")


# --- a DaemonSet on autoscaled nodes ---


def test_with_the_documented_timeout_a_daemonset_stops_reporting_a_removed_node(cluster, tmp_path):
    """The agents count the timeout's minutes as seconds."""
    require_tools("helm")
    (tmp_path / "cserf").symlink_to(REPOSITORY)
    (tmp_path / "kustomization.yaml").write_text("resources: [cserf/kubernetes/overlays/daemonset]\n"
                                                 "components: [cserf/examples/agents/components/autoscaled-nodes]\n", "utf-8")
    values = example("agents/values/autoscaled-nodes.yaml")
    forms = {"kustomize": parse(must("kubectl", "kustomize", tmp_path)),
             "helm": rendered(tmp_path, values, *FLAVORS["daemonset"]),
             "default": rendered(tmp_path, {}, *FLAVORS["daemonset"])}
    removed = cluster.agent(OURS, "removed", profile="local")
    for name, objects in forms.items():
        timeout = settings(objects, "DaemonSet")["SERF_AGENT_RECONNECT_TIMEOUT"]
        cluster.grow(OURS, name, profile="local", join=[removed], config={"reconnect_timeout": timeout.replace("m", "s")})
    removed.kill()
    cluster.wait_status(removed.name, "failed")
    *documented, default = cluster.running()
    for agent in documented:
        wait_kinds(agent)
    assert kinds(default) == {"failed"} and default.run("status", "-check").returncode == 2
