"""One application by each of the three routes of docs/sidecar.md, with the examples' recipes for keys and network policies."""

import json
import tempfile
from pathlib import Path

from manifests import must, parse, pod_of
from sidecar import (SIDECAR_COMPONENT, application_chart, example, example_values, recipe, shop_deployment,
                     third_party_chart, write_application)

REPLICAS = 3
KEYRING, VARIABLE = "a keyring", "a variable"  # the two ways in which a key reaches the agent
KEYRING_SECRET, VARIABLE_SECRET = "shop-serf-sidecar-keyring", "shop-serf-sidecar-key"
KEYRING_COMPONENT, ROTATION_COMPONENT = (f"cserf/kubernetes/components/sidecar-{name}" for name in ("keyring", "key-rotation"))
SHORT_WAITS = {"settle": "3s", "wait": "3s"}
SHORT_WAITS_PATCH = {"target": {"kind": "CronJob"}, "patch": json.dumps([
    {"op": "replace", "path": f"/spec/jobTemplate/spec/template/spec/containers/0/env/{index}/value", "value": value}
    for index, value in enumerate(SHORT_WAITS.values())])}
# {direction: (its component, its value under networkPolicy)}
POLICIES = {"Ingress": ("sidecar-allow-ingress", "allowIngress"), "Egress": ("sidecar-allow-egress", "allowEgress")}


def as_variables(settings):
    return {f"SERF_AGENT_{key.upper()}": json.dumps(value) if isinstance(value, bool) else value
            for key, value in settings.items()}


def replace_in(path, old, new):
    text = path.read_text("utf-8")
    assert old in text
    path.write_text(text.replace(old, new), "utf-8")


class Route:
    """The Deployment `shop` in the cluster `shop`. `key` is VARIABLE, KEYRING, or None to disable encryption. `allowed` has
    the directions in which a policy allows gossip. Each route can return its `objects`, and `deploy` them to a real namespace.
    `add_rotation` adds the CronJob, with short waits, on the two routes that have one."""

    def __init__(self, directory, container=None, key=None, settings=(), allowed=(), replicas=REPLICAS):
        self.replicas = replicas
        self.directory = Path(tempfile.mkdtemp(dir=directory))
        settings = dict(settings) if key else {**dict(settings), "encryption": "disabled"}
        self.write(container or {"name": "shop", "image": "shop"}, key, settings, allowed)


class Kustomize(Route):
    def write(self, container, key, settings, allowed):
        item = shop_deployment()
        item["spec"]["replicas"] = self.replicas
        pod_of(item)["spec"]["containers"] = [container]
        components = [SIDECAR_COMPONENT] + [KEYRING_COMPONENT] * (key == KEYRING)
        components += [f"cserf/kubernetes/components/{POLICIES[direction][0]}" for direction in allowed]
        generator, = recipe("settings")["configMapGenerator"]
        generator["literals"] = list(map("=".join, as_variables(settings).items()))
        self.path = write_application(self.directory / "shop", "shop", [item], components=components,
                                      configMapGenerator=[generator] if settings else [])

    def extend(self, **lists):
        """Appends to lists of the kustomization."""
        path = self.path / "kustomization.yaml"
        content = json.loads(path.read_text("utf-8"))
        for field, entries in lists.items():
            content.setdefault(field, []).extend(entries)
        path.write_text(json.dumps(content), "utf-8")

    def add_rotation(self):
        self.extend(components=[ROTATION_COMPONENT], patches=[SHORT_WAITS_PATCH])

    def use_host_network(self):
        """Makes the workload a DaemonSet with hostNetwork."""
        path = self.path / "deployment.yaml"
        item = {**json.loads(path.read_text("utf-8")), "kind": "DaemonSet"}
        del item["spec"]["replicas"]
        pod_of(item)["spec"]["hostNetwork"] = True
        path.write_text(json.dumps(item), "utf-8")

    def objects(self):
        return parse(must("kubectl", "kustomize", self.path))

    def deploy(self, namespace):
        namespace.must("apply", "-k", self.path)


class Chart(Route):
    others = ()  # the objects that are applied beside the release

    def arguments(self):
        path = self.directory / "values.json"
        path.write_text(json.dumps(self.values), "utf-8")
        return "shop", self.path, f"--values={path}"

    def objects(self, helm="helm"):
        return [*parse(must(helm, "template", *self.arguments())), *self.others]

    def deploy(self, namespace):
        namespace.helm("upgrade", "--install", *self.arguments())
        for item in self.others:
            namespace.must("apply", "--filename=-", input=json.dumps(item))


class LibraryChart(Chart):
    def write(self, container, key, settings, allowed):
        self.path = application_chart(self.directory)
        template = self.path / "templates/deployment.yaml"
        replace_in(template, "\nspec:\n", f"\nspec:\n  replicas: {self.replicas}\n")
        volumes = '      volumes:\n        {{- include "cserf-sidecar.volumes" . | nindent 8 }}\n' if key == KEYRING else ""
        replace_in(template, "{name: shop, image: shop}\n", f"{json.dumps(container)}\n{volumes}")
        self.values = {None: {"cserf-sidecar": {}}, VARIABLE: example_values("own-key"),
                       KEYRING: {"cserf-sidecar": {"encryption": {"keyringSecret": KEYRING_SECRET}}}}[key]
        self.values["cserf-sidecar"]["settings"] = settings
        for direction in allowed:
            self.values["cserf-sidecar"].setdefault("networkPolicy", {})[POLICIES[direction][1]] = True

    def add_rotation(self):
        self.values["cserf-sidecar"].setdefault("encryption", {})["rotation"] = {"enabled": True, **SHORT_WAITS}


class ThirdPartyChart(Chart):
    """As some charts do, it gives all pods the same host name."""

    def write(self, container, key, settings, allowed):
        self.path = third_party_chart(self.directory, container)
        replace_in(self.path / "templates/deployment.yaml", "replicas: 2", f"replicas: {self.replicas}")
        replace_in(self.path / "templates/deployment.yaml", "\n    spec:\n", "\n    spec:\n      hostname: shop\n")
        self.values = example("third-party/helm/values.yaml")
        agent, = self.values["extraInitContainers"]
        if key != VARIABLE:
            agent["env"] = [entry for entry in agent["env"] if not entry["name"].startswith("SERF_AGENT_ENCRYPT")]
        if key == KEYRING:
            settings.update(keyring_source="/secret/keyring.json", keyring_file="/keyring/keyring.json")
            agent["volumeMounts"] = [{"name": "keys", "mountPath": "/secret"}, {"name": "copy", "mountPath": "/keyring"}]
            self.values["extraVolumes"] = [{"name": "keys", "secret": {"secretName": KEYRING_SECRET}},
                                           {"name": "copy", "emptyDir": {"medium": "Memory"}}]
        agent["env"] += [{"name": name, "value": value} for name, value in as_variables(settings).items()]
        self.others = [example("third-party/helm/service.yaml")]
        if allowed:
            policy = example("third-party/helm/networkpolicy.yaml")
            policy["spec"]["policyTypes"] = [each for each in policy["spec"]["policyTypes"] if each in allowed]
            self.others.append(policy)


ROUTES = (Kustomize, LibraryChart, ThirdPartyChart)
