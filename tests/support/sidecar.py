"""Applications with the sidecar, made of the files in examples/sidecar."""

import copy
import json
import shutil

from agents import REPOSITORY
from chart import CHOICE
from kube_objects import agent_of, filled_in, workload
from manifests import DIRECTORY, must, parse, pod_of, problems

LIBRARY = DIRECTORY / "helm/cserf-sidecar"
THIRD_PARTY_DEPLOYMENT = REPOSITORY / "tests/support/third_party_deployment.tpl"
EXAMPLES = REPOSITORY / "examples"
SIDECAR_COMPONENT = "cserf/kubernetes/components/app-sidecar"
LIBRARY_CHOICE = CHOICE.replace("settings.", "cserf-sidecar.settings.")
KEY = {"SERF_AGENT_ENCRYPT_KEY": "T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s="}
KINDS = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "Job", "CronJob", "Pod")
SELECTED = {"cserf/sidecar": "true"}
POD = {"metadata": {"labels": {"app.kubernetes.io/name": "shop"}},
       "spec": {"initContainers": [{"name": "migrate", "image": "shop"}], "containers": [{"name": "shop", "image": "shop"}]}}


def user_workload(kind, name="shop", labels=SELECTED):
    spec = {"template": copy.deepcopy(POD)}
    if kind == "Pod":
        return {"apiVersion": "v1", "kind": kind, "spec": POD["spec"], "metadata": {"name": name, "labels": labels}}
    if kind == "CronJob":
        spec = {"schedule": "@daily", "jobTemplate": {"spec": spec}}
    elif kind != "Job":
        spec["selector"] = {"matchLabels": POD["metadata"]["labels"]}
    if kind == "StatefulSet":
        spec["serviceName"] = name
    return {"apiVersion": "batch/v1" if "Job" in kind else "apps/v1", "kind": kind, "spec": spec,
            "metadata": {"name": name, "labels": labels}}


def write_kustomization(directory, items, **more):
    (directory / "cserf").symlink_to(REPOSITORY)
    (directory / "items.yaml").write_text("\n---\n".join(map(json.dumps, items)), "utf-8")
    (directory / "kustomization.yaml").write_text(json.dumps({
        "resources": ["items.yaml"], "components": ["cserf/kubernetes/components/sidecar"], **more}), "utf-8")
    return directory


def example_text(path):
    """Returns a file of examples/, for a project that has this source tree in the directory `cserf`."""
    text = (EXAMPLES / path).read_text("utf-8")
    return text.replace("file://../../../", "file://../cserf/").replace("../../../kubernetes/", "cserf/kubernetes/")


def example(path):
    return parse(example_text(path))[0]


def shop_deployment():
    return example("sidecar/kustomize/deployment.yaml")


def recipe(name):
    """Returns the content of a component in examples/sidecar/components."""
    return example(f"sidecar/components/{name}/kustomization.yaml")


def recipe_path(name):
    return f"cserf/examples/sidecar/components/{name}"


def with_recipe(name):
    """Returns the fields of a kustomization that lists this component after the sidecar."""
    return {"components": [SIDECAR_COMPONENT, recipe_path(name)]}


def example_values(name):
    return example(f"sidecar/values/{name}.yaml")


def write_application(directory, name, items, **more):
    """examples/sidecar/kustomize, for the application `name`. `more` replaces fields of the kustomization."""
    directory.mkdir()
    (directory / "cserf").symlink_to(REPOSITORY)
    (directory / "deployment.yaml").write_text("\n---\n".join(map(json.dumps, items)), "utf-8")
    (directory / "serf.yaml").write_text(example_text("sidecar/kustomize/serf.yaml").replace("shop", name), "utf-8")
    content = {**example("sidecar/kustomize/kustomization.yaml"), **more}
    (directory / "kustomization.yaml").write_text(json.dumps(content), "utf-8")
    return directory


def application_chart(directory, library=LIBRARY):
    """A copy of examples/sidecar/helm, with the library in its charts/."""
    chart = directory / "shop"
    (chart / "templates").mkdir(parents=True)
    (chart / "charts").mkdir()
    (shutil.copytree if library.is_dir() else shutil.copy)(library, chart / "charts" / library.name)
    for name in ("Chart.yaml", "templates/deployment.yaml", "templates/serf.yaml"):
        (chart / name).write_text(example_text(f"sidecar/helm/{name}"), "utf-8")
    return chart


def running_chart(directory, container, library=LIBRARY):
    """The example chart with two replicas of this container. Like the library's Services, they name their namespace."""
    chart = application_chart(directory, library)
    dependencies = "".join(example_text("sidecar/helm/Chart.yaml").partition("dependencies:")[1:])
    for name, old, new in (
            ("Chart.yaml", dependencies, ""),  # The library can be of another version than the example's.
            ("templates/deployment.yaml", "{name: shop, image: shop}", json.dumps(container)),
            ("templates/deployment.yaml", "\nspec:\n", '\n  {{- if ne .Release.Namespace "default" }}\n'
             "  namespace: {{ .Release.Namespace }}\n  {{- end }}\nspec:\n  replicas: 2\n  minReadySeconds: 5\n")):
        (chart / name).write_text((chart / name).read_text("utf-8").replace(old, new), "utf-8")
    (chart / "values.yaml").write_text("{}\n", "utf-8")
    return chart


def third_party_chart(directory, container):
    """A chart that knows nothing of cserf, and has the values that examples/third-party relies on."""
    chart = directory / "third-party"
    (chart / "templates").mkdir(parents=True)
    (chart / "Chart.yaml").write_text("apiVersion: v2\nname: third-party\nversion: 1.0.0\n", "utf-8")
    (chart / "values.yaml").write_text(json.dumps({"containers": [container]}), "utf-8")
    shutil.copy(THIRD_PARTY_DEPLOYMENT, chart / "templates/deployment.yaml")
    return chart


def services_of(objects):
    return [item for item in objects if item["kind"] == "Service"]


def variables_of(objects, fields=(), secrets=None):
    """The agent's environment as the kubelet computes it. `secrets` is {name: data}. By default, a sidecar's has KEY."""
    if secrets is None:
        secrets = dict.fromkeys(("serf-sidecar-key", "shop-serf-sidecar-key"), KEY)
    fields = {"metadata.name": "shop-1", "metadata.namespace": "prod", **dict(fields)}
    for section in ("labels", "annotations"):
        fields.update({f"metadata.{section}['{key}']": value
                       for key, value in pod_of(workload(objects))["metadata"].get(section, {}).items()})
    maps = {item["metadata"]["name"]: item.get("data", {}) for item in objects if item["kind"] == "ConfigMap"}
    values = {}
    for source in agent_of(objects).get("envFrom", []):
        values.update(maps.get(source.get("configMapRef", {}).get("name"), {}))
        values.update(secrets.get(source.get("secretRef", {}).get("name"), {}))
    for entry in agent_of(objects)["env"]:
        if "valueFrom" not in entry:
            values[entry["name"]] = "$".join(filled_in(part, values) for part in entry.get("value", "").split("$$"))
        elif reference := entry["valueFrom"].get("secretKeyRef"):
            values[entry["name"]] = secrets[reference["name"]][reference["key"]]
        else:
            values[entry["name"]] = fields.get(entry["valueFrom"]["fieldRef"]["fieldPath"], "")
    return values


def with_values(tmp_path, values, release="my", helm="helm"):
    file = tmp_path / "values.json"
    settings = {"encryption": "required", **(values.get("settings") or {})}
    file.write_text(json.dumps({"cserf-sidecar": {**values, "settings": settings}}), "utf-8")
    objects = parse(must(helm, "template", release, application_chart(tmp_path), f"--values={file}", "--namespace=prod"))
    assert problems(objects) == []
    return objects
