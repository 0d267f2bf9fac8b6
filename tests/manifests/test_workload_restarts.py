"""Every form of workload in the manifests, the components and the charts comes back from a restart: its service is
discoverable, its job runs, and no alert is pending.

The test stands in for the kubelet. It runs real agents on loopback addresses, with the rendered container's variables
and hooks, and with directories for its volumes. tests/kubernetes/test_real_restarts.py uses a real cluster."""

import itertools
import json
import re
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import pytest

from agents import OURS, REPOSITORY, Cluster, environment, next_host, run, wait_until
from alert_rules import pending_alerts
from chart import CHART, DISABLED, FLAVORS
from http_endpoints import Http
from jobs import Job, Watches
from kube_objects import HTTP_PORT, agent_of, mounts_of
from manifests import DIRECTORY, containers_of, must, parse, pod_of, require_tools
from sidecar import KINDS, application_chart, user_workload, variables_of, write_application, write_kustomization

pytestmark = [pytest.mark.slow, pytest.mark.unsharded]
REPLICAS = 2
CONCURRENT_FORMS = 8
HOSTS_LOCK = threading.Lock()  # next_host is not thread-safe.
STATE_MOUNT = "/var/lib/serf"
KEYRING = json.dumps(["T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s="])


def overlay(name, _):
    return must("kubectl", "kustomize", DIRECTORY / name)


def chart(words, _):
    return must("helm", "template", "my", CHART, *words)


def component(kind, directory):
    return must("kubectl", "kustomize", write_kustomization(directory, [user_workload(kind)]))


def application_component(kind, directory):
    return must("kubectl", "kustomize", write_application(directory / "shop", "shop", [user_workload(kind)]))


def library_chart(kind, directory):
    template = application_chart(directory) / "templates/deployment.yaml"
    template.write_text(template.read_text("utf-8").replace("Deployment", kind), "utf-8")
    return must("helm", "template", "my", directory / "shop", f"--set=cserf-sidecar.{DISABLED}")


APPLICATION = "--set=application.containers[0].name=shop,application.containers[0].image=shop"
FORMS = {
    **{name: partial(overlay, name) for name in ("base", "overlays/statefulset", "overlays/daemonset", "overlays/sidecar")},
    **{f"chart {name}": partial(chart, FLAVORS[name]) for name in ("plain", "statefulset", "daemonset")},
    **{f"chart {name} with an application": partial(chart, [*FLAVORS[name], APPLICATION]) for name in ("plain", "statefulset")},
    **{f"sidecar in a {kind}": partial(component, kind) for kind in KINDS},
    **{f"app-sidecar in a {kind}": partial(application_component, kind) for kind in KINDS},
    **{f"library chart in a {kind}": partial(library_chart, kind) for kind in ("Deployment", "StatefulSet", "DaemonSet")},
}
CASES = list(itertools.product(FORMS, ["with a volume", "without a volume"]))


class Workload:
    """The pods of rendered objects. Each one offers the service `web`, and is a candidate for one job."""

    def __init__(self, cluster, watches, objects, has_volume):
        item = next(item for item, container in containers_of(objects)
                    if container["name"] == "serf" and "key-rotation" not in item["metadata"]["name"]
                    and "helm.sh/hook" not in item["metadata"].get("annotations", {}))
        self.objects = [{"kind": "Deployment", "spec": {"template": pod_of(item)}},
                        *(other for other in objects if other["kind"] == "ConfigMap")]
        self.container = agent_of(self.objects)
        self.keeps_names = item["kind"] in ("StatefulSet", "Pod")
        self.on_host = pod_of(item)["spec"].get("hostNetwork", False)
        self.cluster, self.watches, self.has_volume = cluster, watches, has_volume
        self.job, self.serial = Job(cluster.directory, "report"), itertools.count()
        self.agents, self.applications = {}, {}  # by replica
        (cluster.directory / "serf").symlink_to(OURS.path)

    def mount_volumes(self, replica, variables):
        """Returns the variables with their paths mapped to the replica's directory."""
        root = self.cluster.directory / str(replica)
        if not self.has_volume:
            shutil.rmtree(root, ignore_errors=True)
        for mount in {STATE_MOUNT, *(mount["mountPath"] for mount in mounts_of(self.container))}:
            (root / mount.lstrip("/")).mkdir(parents=True, exist_ok=True)
            variables = {name: re.sub(rf"(?<![\w/-]){mount}/", f"{root}{mount}/", value) for name, value in variables.items()}
        if source := variables.get("SERF_AGENT_KEYRING_SOURCE"):
            Path(source).write_text(KEYRING, "utf-8")
        return variables

    def start_agent(self, replica, name, host):
        variables = variables_of(self.objects, {"metadata.name": name, "spec.nodeName": name if self.on_host else "node",
                                                "status.podIP": host, "status.hostIP": host})
        if self.has_volume:
            variables.setdefault("SERF_AGENT_SNAPSHOT_PATH", f"{STATE_MOUNT}/snapshot")
        agent = self.cluster.prepare(OURS, name, f"-config-dir={REPOSITORY}/image/etc/serf", host=host, log_level="warn")
        seed = next((other.host for other in self.agents.values() if other.running), host)
        agent.variables = {**self.mount_volumes(replica, variables), "SERF_AGENT_SERVICES": "web=8080",
                           "SERF_AGENT_RETRY_JOIN": seed, "SERF_AGENT_HTTP_ADDR": f"{host}:{HTTP_PORT}",
                           "SERF_RPC_ADDR": agent.rpc_address, "PATH": f"{self.cluster.directory}:/usr/bin:/bin"}
        self.agents[replica] = agent.start()

    def start_pod(self, replica):
        old = self.agents.get(replica)
        name = old.name if old and (self.keeps_names or self.on_host) else f"shop-{next(self.serial)}"
        with HOSTS_LOCK:
            host = old.host if old and self.on_host else next_host()
        self.start_agent(replica, name, host)
        agent = self.agents[replica]
        self.applications[replica] = self.watches(agent, "-service=web", *self.job.flags(agent, stop="true"))

    def run_hook(self, replica):
        if hook := self.container.get("lifecycle", {}).get("preStop"):
            agent = self.agents[replica]
            done = run(OURS, *hook["exec"]["command"][1:], env=environment(**agent.variables))
            assert done.returncode == 0 and agent.name not in agent.members("-service=web"), done

    def replace_pod(self, replica):
        self.run_hook(replica)
        self.applications[replica].process.terminate()
        self.applications[replica].process.wait()
        assert self.agents[replica].terminate() == 0
        self.start_pod(replica)

    def restart_agent(self, replica):
        """As after a failed liveness probe. The application keeps running."""
        agent = self.agents[replica]
        self.run_hook(replica)
        assert agent.terminate() == 0
        self.start_agent(replica, agent.name, agent.host)

    def wait_discoverable(self):
        names = {agent.name for agent in self.agents.values()}
        for agent in self.agents.values():
            wait_until(lambda agent=agent: ((seen := set(agent.members("-service=web"))) == names, seen),
                       f"{agent} lists the service on {names}")

    def wait_working(self):
        def is_quiet():
            pages = {agent.name: Http(agent, HTTP_PORT).page() for agent in self.agents.values()}
            return not (alerts := pending_alerts(self.cluster.directory, pages)), alerts
        self.job.wait_runner(list(self.agents.values()))
        wait_until(is_quiet, "no alert is pending")


def check_restarts(directory, form, volume):
    cluster = Cluster(directory)
    try:
        with Watches() as watches:
            workload = Workload(cluster, watches, parse(FORMS[form](directory)), volume == "with a volume")
            for step in (workload.start_pod, workload.replace_pod, workload.restart_agent):
                for replica in range(REPLICAS):
                    step(replica)
                    workload.wait_discoverable()
                workload.wait_working()
    except AssertionError as error:
        raise AssertionError("\n".join([str(error), *map("\n".join, cluster.logs())])) from error
    finally:
        cluster.dispose()


@pytest.fixture(scope="module")
def restarts(request, tmp_path_factory, private_network, built):
    """{case: its future} for the selected cases. They run concurrently, because a restart mostly waits."""
    require_tools("kubectl", "helm", "promtool")
    selected = [(item.callspec.params["form"], item.callspec.params["volume"])
                for item in request.session.items if item.module is request.module]
    with ThreadPoolExecutor(CONCURRENT_FORMS) as pool:
        yield {case: pool.submit(check_restarts, tmp_path_factory.mktemp("workload"), *case) for case in selected}


@pytest.mark.parametrize("form, volume", CASES)
def test_a_workload_works_again_after_a_rollout_and_a_restart_of_its_agents(restarts, form, volume):
    restarts[form, volume].result()
