"""Finds the workload, the agent and its settings among rendered Kubernetes objects."""

import re

from agents import REPOSITORY
from manifests import DIRECTORY, containers_of

OVERLAYS = sorted(path.parent.relative_to(DIRECTORY).as_posix()
                  for path in DIRECTORY.glob("overlays/*/kustomization.yaml"))
BUILT = ["base", *OVERLAYS]
GOSSIP_PORT = 7946
HTTP_PORT = 7374
WORKLOADS = ("Deployment", "DaemonSet", "StatefulSet")
VOLUMES = {"serf-keyring": "keyring-secret", "serf-keyring-copy": "keyring"}


def workload(objects):
    found = [item for item in objects if item["kind"] in WORKLOADS]
    assert len(found) == 1
    return found[0]


def service_of(objects, ending):
    """The Service whose name ends so, or None."""
    return next((item for item in objects if item["kind"] == "Service"
                 and item["metadata"]["name"].endswith(ending)), None)


def agent_of(objects, kind=None):
    """The agent's container in the workload, or in the first object of a kind."""
    return next(container for item, container in containers_of(objects)
                if container["name"] == "serf" and item["kind"] in ([kind] if kind else WORKLOADS))


def mounts_of(container):
    """The container's volume mounts, and the memory file system that the runtime gives each pod."""
    return [*container.get("volumeMounts", []), {"name": "shm", "mountPath": "/dev/shm"}]


def members_policy(objects):
    """The NetworkPolicy of the members, or None; that of the job lets it out to the API server."""
    return next((item for item in objects if item["kind"] == "NetworkPolicy"
                 and not item["metadata"]["name"].endswith("-key-rotation")), None)


def keys_of_the_agent():
    """The names of the variables, by the table of keys in the source."""
    table = (REPOSITORY / "src/agent/config/config.c").read_text("utf-8")
    table = table[table.index("config_keys[] = {"):table.index("CONFIG_KEY_COUNT = ")]
    names = re.findall(r'(?:\{|KEY\w*\()"([\w.]+)"', table)
    assert len(names) > 40
    names += ["rpc_auth_file"]
    return {"SERF_AGENT_" + name.upper().replace(".", "_") for name in names}


def settings(objects, kind=None):
    """The environment of the agent's container; what a field gives is None."""
    values = {}
    maps = {item["metadata"]["name"]: item["data"] for item in objects
            if item["kind"] == "ConfigMap"}
    agent = agent_of(objects, kind)
    for source in agent.get("envFrom", []):
        values.update(maps[source["configMapRef"]["name"]])
    values.update({entry["name"]: entry.get("value") for entry in agent.get("env", [])})
    return values


def filled_in(text, values):
    """With the values of the variables that it names, as a node fills them in."""
    return re.sub(r"\$\((\w+)\)", lambda match: values[match[1]], text)


def named(objects, kind, name):
    return next(item for item in objects if (item["kind"], item["metadata"]["name"]) == (kind, name))


def fields(value, path):
    """(path, value) of every scalar; elements of lists go by their names, if they have any."""
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from fields(inner, f"{path}/{key}")
    elif isinstance(value, list):
        for place, inner in enumerate(value):
            name = inner.get("name") if isinstance(inner, dict) else None
            yield from fields(inner, f"{path}/{VOLUMES.get(name, name) or place}")
    else:
        yield path, value


def selects(selector, labels):
    """As Kubernetes reads the two operators that the manifests use."""
    wanted = {"Exists": True, "DoesNotExist": False}
    return selector.get("matchLabels", {}).items() <= labels.items() and all(
        (expression["key"] in labels) == wanted[expression["operator"]] for expression in selector.get("matchExpressions", []))
