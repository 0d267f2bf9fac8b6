"""What the manifests put into a pod: its environment, and how it is named and ended.

Read from kubernetes/ by way of kustomize's two rules that matter here (a generated map, and one that
is merged into it), so that no kubectl is needed; test_testcluster.py compares with kubectl where it is."""

import re
from dataclasses import dataclass, field, replace

import yaml

from agents import REPOSITORY
from localcluster import pods

DIRECTORY = REPOSITORY / "kubernetes"
NAMESPACE = "default"
SEED_SERVICE = "serf"  # in kubernetes/serf-service.yml
JOIN_SERVICE = "serf-join"  # in kubernetes/base/service-join.yaml
DEPLOYMENT = "base/deployment.yaml"
ROTATION = "components/key-rotation/cronjob.yaml"
KEYRING_SECRET, KEYRING = "serf-keyring", "keyring.json"  # as docs/kubernetes.md has them made
FIXED_KEYRING = '["T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s="]'
SNAPSHOT_MOUNT, SECRET_MOUNT, COPY_MOUNT = "/var/lib/serf/", "/secret/", "/dev/shm/"
SOCKET_MOUNT = "/dev/shm"  # which the job's containers share


def _read(path):
    return yaml.load((DIRECTORY / path).read_text("utf-8"), yaml.CSafeLoader)


def image_settings():
    """The agent's settings in the image itself."""
    text = (REPOSITORY / "Dockerfile").read_text("utf-8")
    return dict(re.findall(r"\b(SERF_AGENT_\w+)=(\S+)", text))


def _kustomizations(directory):
    """Returns (directory, kustomization) for the bases of a directory, followed by its own."""
    kustomization = _read(f"{directory}/kustomization.yaml")
    for part in (*kustomization.get("resources", []), *kustomization.get("components", [])):
        path = (DIRECTORY / directory / part).resolve()
        if path.is_dir():
            yield from _kustomizations(path.relative_to(DIRECTORY))
    yield directory, kustomization


def generated_settings(directory):
    """The settings of the kustomization and of those it begins with."""
    values = {}
    for _, kustomization in _kustomizations(directory):
        for made in kustomization.get("configMapGenerator", []):
            if made["name"] == "serf-settings":
                values.update(literal.split("=", 1) for literal in made["literals"])
    return values


def allowed(directory):
    """What Roles permit in the pods' namespace: [(verb, resource, name or None: all)]."""
    objects = [item for part, kustomization in _kustomizations(directory)
               for name in kustomization.get("resources", []) if (DIRECTORY / part / name).is_file()
               for item in yaml.safe_load_all((DIRECTORY / part / name).read_text("utf-8"))]
    return [(verb, resource, name) for item in objects if item["kind"] == "Role"
            for rule in item["rules"] for verb in rule["verbs"] for resource in rule["resources"]
            for name in rule.get("resourceNames", [None])]


def pod_fields(pod):
    """What the kubelet fills in where a variable comes from a field of the pod."""
    return {"metadata.name": pod.name, "metadata.namespace": NAMESPACE,
            "status.podIP": pod.address, "spec.nodeName": f"node-{pod.node}",
            "metadata.labels['topology.kubernetes.io/zone']": ""}


def _template(workload):
    spec = _read(workload)["spec"]
    return spec.get("jobTemplate", {}).get("spec", spec)["template"]


def containers(workload):
    """{name: container} of a workload's pod, as its file has them."""
    pod = _template(workload)["spec"]
    return {container["name"]: container
            for container in (*pod.get("initContainers", []), *pod["containers"])}


def min_ready_seconds():
    return _read(DEPLOYMENT)["spec"]["minReadySeconds"]


def pod_labels(workload=DEPLOYMENT):
    """Those of its pods, with what the base adds to all."""
    labels = dict(_template(workload)["metadata"]["labels"])
    for entry in _read("base/kustomization.yaml")["labels"]:
        labels.update(entry["pairs"])
    return labels


def container_settings(directory, workload, pod):
    """The variables that stand in the agent's container itself."""
    entries = containers(workload)["serf"]["env"]
    values = {}
    others = generated_settings(directory)
    for entry in entries:
        if "valueFrom" in entry:
            values[entry["name"]] = pod_fields(pod)[entry["valueFrom"]["fieldRef"]["fieldPath"]]
        else:
            values[entry["name"]] = re.sub(r"\$\((\w+)\)", lambda match: {**others, **values}[match[1]],
                                           entry["value"])
    return values


def on_volumes(value, directory):
    """Maps a path on one of the pod's volumes to a directory on this machine."""
    moved = value.startswith((SNAPSHOT_MOUNT, SECRET_MOUNT, COPY_MOUNT))
    return f"{directory}{value}" if moved else value


@dataclass(frozen=True)
class Flavor:
    """A way to deploy. Pods find each other through the headless Service `members`, through the API server if
    `asks_api`, or else through the Service's cluster IP. Pods of the manifests mount the keyring Secret, and the API
    server has it if the flavor `rotates_key`. `more` overrides the manifests' settings."""
    name: str
    controller: str
    directory: str = None
    members: str = None
    asks_api: bool = False
    rotates_key: bool = False
    workload: str = DEPLOYMENT
    more: dict = field(default_factory=dict)

    @property
    def stable_names(self):
        return self.controller == "StatefulSet"

    @property
    def has_probes(self):
        return self.directory is not None

    @property
    def shares_socket(self):
        return self.workload == ROTATION

    @property
    def has_api_server(self):
        return self.asks_api or self.rotates_key

    def settings(self, pod):
        """The environment without what the image and the cluster add to it."""
        if not self.directory:
            return dict(self.more)
        return {**generated_settings(self.directory),
                **container_settings(self.directory, self.workload, pod), **self.more}

    def environment(self, pod, network, config_directory, program_directory):
        """Returns the whole environment, with volume paths mapped into the pod's directory."""
        links = {} if self.directory else pods.service_links(network.service)
        values = {**pods.container_environment(pod.name, config_directory, program_directory),
                  **image_settings(), **pods.api_server_links(network.api_server), **links,
                  **self.settings(pod)}
        return {key: on_volumes(str(value), pod.volume) for key, value in values.items()}

    def with_settings(self, **more):
        return replace(self, more={**self.more, **more})


SEED = Flavor("seed", "ReplicationController")
BASE = Flavor("base", "Deployment", "base", "serf-members")
STATEFUL = Flavor("statefulset", "StatefulSet", "overlays/statefulset", "serf-members")
API = Flavor("api", "Deployment", "overlays/api-discovery", asks_api=True)
FLAVORS = {flavor.name: flavor for flavor in (SEED, BASE, STATEFUL, API)}
# Not among those that every test goes through: the way to the base, and the base with key rotation.
PLAINTEXT = Flavor("plaintext", "Deployment", "overlays/plaintext", "serf-members")
FROM_SEED = Flavor("from-seed", "Deployment", "overlays/from-seed", "serf-members")
ENCRYPTED = Flavor("encrypted", "Deployment", "overlays/encrypted", "serf-members", rotates_key=True)
JOB = replace(ENCRYPTED, name="serf-key-rotation", controller="Job", workload=ROTATION)
