"""Deploys the schedulers in the tutorial's pods, with the sidecar component as it is shipped."""

import contextlib
import itertools
import shutil
import subprocess
import time
from pathlib import Path

from agents import REPOSITORY, wait_until
from containers import version
from manifests import parse, pod_of
from real.namespace import Namespace
from real.pod_logs import PodLogs
from sidecar import write_application

from scheduling.ledger import Ledger

ARCHIVES = [REPOSITORY / f"dist/cserf-image-{version()}.tar", REPOSITORY / "dist/cserf-webapp.tar"]
LEASE_PROGRAM = REPOSITORY / "build/client-go/lease"
TIMEOUT_S = 300

_numbers = itertools.count(1)


def _lease_permissions():
    api = {"apiVersion": "rbac.authorization.k8s.io/v1", "metadata": {"name": "leases"}}
    return [{**api, "kind": "Role",
             "rules": [{"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["get", "create", "update"]}]},
            {**api, "kind": "RoleBinding", "subjects": [{"kind": "ServiceAccount", "name": "default"}],
             "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "leases"}}]


class Application(contextlib.ExitStack):
    """A namespace of its own, which is deleted at the end. `directory` keeps the ledger and the logs of all pods."""

    def __init__(self, kubernetes, directory, systems, program="scheduler.py"):
        super().__init__()
        self.kubernetes, self.directory, self.systems = kubernetes, directory, systems
        self.jobs, self.workload = [], ""
        self.shared = directory / "shared"
        shutil.copytree(REPOSITORY / "clients/python/cserf", self.shared / "cserf")
        shutil.copy(Path(__file__).with_name(program), self.shared / "scheduler.py")
        subprocess.run(["chmod", "-R", "a+rX", self.shared], check=True)
        self.ledger = Ledger(self.shared)
        self.namespace = Namespace(kubernetes, f"scheduler-{next(_numbers)}", "privileged", "app=webapp")
        self.namespace.create_sidecar_key("webapp")
        self.callback(self._delete)
        self.enter_context(PodLogs(kubernetes, self.namespace.name, directory / "logs"))

    def _delete(self):
        self.namespace.kubectl("delete", "deployments,statefulsets", "--all", "--cascade=orphan")
        self.namespace.kubectl("delete", "replicasets", "--all", "--cascade=orphan")
        self.namespace.kubectl("delete", "pods", "--all", "--now")
        self.namespace.kubectl("delete", "namespace", self.namespace.name, "--wait=false")

    def deploy(self, replicas, jobs, kind="Deployment"):
        """Returns once every replica is a candidate, and every job runs."""
        self.jobs, self.workload = jobs, f"{kind.lower()}/webapp"
        item = parse((REPOSITORY / "examples/webapp/deployment.yaml").read_text("utf-8"))[0]
        item["kind"], item["spec"]["replicas"] = kind, replicas
        if kind == "StatefulSet":
            item["spec"]["serviceName"] = "webapp"
        self._adapt(pod_of(item))
        manifests = write_application(self.directory / "manifests", "webapp", [item, *_lease_permissions()])
        self.namespace.must("apply", "-k", manifests)
        self.wait_rolled_out(replicas)
        self.wait_running()

    def _adapt(self, template):
        """Both containers keep the tutorial's preStop hook, so they get SIGTERM at the same time."""
        pod = template["spec"]
        pod["volumes"] = [{"name": "shared", "hostPath": {"path": str(self.shared)}}]
        application = pod["containers"][0]
        application.update(
            command=["python3", "/shared/scheduler.py"], volumeMounts=[{"name": "shared", "mountPath": "/shared"}],
            env=[{"name": "JOBS", "value": " ".join(self.jobs)}, {"name": "LEDGER", "value": "/shared/ledger"},
                 {"name": "NAMESPACE", "value": self.namespace.name}])
        if "lease" in self.systems:
            shutil.copy(LEASE_PROGRAM, self.shared)
            shared = {key: value for key, value in application.items() if key not in ("ports", "readinessProbe")}
            pod["containers"].append({**shared, "name": "lease", "command": ["/shared/lease"]})

    def wait_rolled_out(self, replicas):
        """Waits until the old pods are gone too."""
        def is_done():
            done = self.namespace.kubectl("rollout", "status", self.workload, "--timeout=60s")
            return done.returncode == 0 and len(self.namespace.get("pods")["items"]) == replicas, done.stdout + done.stderr
        wait_until(is_done, f"{self.workload} has rolled out {replicas} pods", TIMEOUT_S)

    def scale(self, replicas):
        self.namespace.must("scale", self.workload, f"--replicas={replicas}")
        self.wait_rolled_out(replicas)

    def wait_candidates(self, pods):
        """Waits until the agents of these pods stand for every job."""
        def stand():
            members = self.namespace.members(next(iter(pods)))
            tags = {(pod, job): members.get(pod, {}).get("tags", {}).get(f"job:{job}", "") for pod in pods for job in self.jobs}
            return all(tag.startswith(("standby", "running")) for tag in tags.values()), tags
        wait_until(stand, "all pods are candidates", TIMEOUT_S)

    def wait_running(self):
        """Waits until each job has one runner, and has run its task from now on."""
        now = time.time()

        def is_running(system, job):
            return len(self.ledger.runners(system, job)) == 1 and self.ledger.has_run_since(system, job, now)

        def all_are_running():
            others = [(system, job) for system in self.systems for job in self.jobs if not is_running(system, job)]
            return not others, others
        wait_until(all_are_running, "every job has one runner", TIMEOUT_S)
