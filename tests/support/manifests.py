"""Parses and validates manifests as strictly as an API server does."""

import functools
import json
import os
import select
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from agents import REPOSITORY
from node_packages import require_node

DIRECTORY = REPOSITORY / "kubernetes"
TOOLS = REPOSITORY / "build/kubernetes-tools"
CHECK = Path(__file__).with_name("check_manifests.mjs")
TOOL_SECONDS = 150
MISSING = {
    "kubectl": "the manifest tests need kubectl 1.27 or later; install it or micromamba, then run make test-packaging",
    "helm": "the chart tests need helm, which Debian does not package; install it or micromamba, then run make test-packaging",
    "kustomize": "some chart tests need kustomize 5.8 or later; install it or micromamba, then run make test-packaging",
    "promtool": "the alert tests need promtool; run: tools/install-kubernetes-tools promtool",
    "schemas": "the Kubernetes schemas are not installed; run: tools/install-kubernetes-tools schemas",
}


def require_tools(*names):
    """Skips the test unless these tools of tools/install-kubernetes-tools are installed.

    tool() and problems() call this themselves, so a test only needs it for a tool that it runs in another way."""
    for name in names or ["kubectl"]:
        if name == "schemas":
            require_node()
        if not ((TOOLS / "node_modules").is_dir() if name == "schemas" else os.access(TOOLS / "bin" / name, os.X_OK)):
            pytest.skip(MISSING[name])


def unpack(commit, directory, *paths):
    """These files of an earlier commit."""
    archive = subprocess.run(["git", "archive", commit, *paths], cwd=REPOSITORY, capture_output=True, check=False)
    if archive.returncode != 0:
        pytest.skip(f"this clone does not have the commit {commit}")
    subprocess.run(["tar", "-x", "-C", directory], input=archive.stdout, check=True)
    return directory


class StrictLoader(yaml.CSafeLoader):
    """Refuses a key that appears twice, of which YAML silently keeps the last."""

    def construct_mapping(self, node, deep=False):
        keys = [self.construct_object(key, deep=True) for key, _ in node.value]
        twice = {key for key in keys if keys.count(key) > 1}
        assert not twice, f"{node.start_mark}: {twice} twice"
        return super().construct_mapping(node, deep)


def parse(text):
    return [document for document in yaml.load_all(text, StrictLoader) if document is not None]


@functools.cache
def checker():
    """The schema checker process. All tests share it, because loading the schemas takes a second. It exits at the end
    of its input."""
    return subprocess.Popen(["node", str(CHECK), str(TOOLS)], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                            encoding="utf-8")


def problems(objects):
    """Returns the errors from the published schemas and from the check for unknown fields."""
    require_tools("schemas")
    print(json.dumps(objects), file=checker().stdin, flush=True)
    assert select.select([checker().stdout], [], [], TOOL_SECONDS)[0], f"{CHECK.name} is silent for {TOOL_SECONDS} s"
    answer = checker().stdout.readline()
    assert answer, f"{CHECK.name} has ended with status {checker().wait()}"
    return [f"{problem['path']}: {problem['message']}" for problem in json.loads(answer)]


def tool(name, *words, **more):
    require_tools(os.path.basename(name))
    return subprocess.run([str(TOOLS / "bin" / name), *map(str, words)], capture_output=True,
                          text=True, timeout=TOOL_SECONDS, check=False, stdin=subprocess.DEVNULL,
                          cwd=REPOSITORY, **more)


def must(name, *words):
    done = tool(name, *words)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def through_kustomize(directory, chart, release, namespace, values):
    """Renders a chart as an entry of `helmCharts`, with the namespace that the kustomization gives to all its objects."""
    require_tools("helm")
    shutil.copytree(chart, directory / "charts" / chart.name)
    (directory / "kustomization.yaml").write_text(json.dumps({"namespace": namespace, "helmCharts": [
        {"name": chart.name, "releaseName": release, "skipTests": True, "valuesInline": values}]}), "utf-8")
    return must("kustomize", "build", "--enable-helm", f"--helm-command={TOOLS}/bin/helm", directory)


def pod_of(item):
    """Returns the metadata and spec of the pod that an object is or creates; empty if there is none."""
    spec = item.get("spec", {})
    if item["kind"] == "CronJob":
        spec = spec["jobTemplate"]["spec"]
    return item if item["kind"] == "Pod" else spec.get("template", {})


def containers_of(objects):
    """(object, container) for every container of every pod template or pod."""
    for item in objects:
        pod = pod_of(item).get("spec", {})
        for container in [*pod.get("initContainers", []), *pod.get("containers", [])]:
            yield item, container
