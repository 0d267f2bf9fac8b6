"""After `make publish`, an application needs no source tree: it gets the chart or the components, and its nodes pull the image
from a registry with a password.

The build must come from podman's layer cache, because this test has no network."""

import json
import os
import re
import shutil
import subprocess
import tarfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from agents import REPOSITORY
from containers import version
from manifests import parse, pod_of
from manual import code_block
from real import cluster
from real.namespace import Namespace
from registry import PASSWORD, USER, Registry, require_registry
from sidecar import EXAMPLES, shop_deployment
from sidecar_routes import ROTATION_COMPONENT, SHORT_WAITS, SHORT_WAITS_PATCH, VARIABLE_SECRET, replace_in

pytestmark = [pytest.mark.artifact("image"), pytest.mark.unsharded, pytest.mark.heavy, pytest.mark.slow]

ADDRESS = "10.2.0.1:5000"  # the test's own end of its link to the control plane
IMAGE = f"{ADDRESS}/team/cserf:{version()}"
PULL_SECRETS = [{"name": "team-registry"}]
SERVER = {"name": "shop", "image": IMAGE,
          "command": ["/bin/sh", "-c", "touch /tmp/ready; httpd -p 8080 -h /tmp; trap exit TERM; sleep 9999 & wait"]}
# Otherwise, the Job could use the image that a node has pulled for the application.
ALWAYS_PULL = {"target": {"kind": "CronJob"}, "patch": json.dumps([
    {"op": "replace", "path": "/spec/jobTemplate/spec/template/spec/containers/0/imagePullPolicy", "value": "Always"}])}


class Published(NamedTuple):
    output: str
    dist: Path

    def lines_for(self, field: str) -> str:
        """Returns the lines to paste that begin with this field."""
        lines, = re.findall(rf"(?m)^{field}:\n(?:  .*\n)+", self.output)
        return str(lines)


@pytest.fixture(scope="module")
def registry(tmp_path_factory: pytest.TempPathFactory) -> Registry:
    require_registry()
    return Registry(tmp_path_factory.mktemp("registry"), ADDRESS, has_tls=True)


@pytest.fixture(scope="module")
def kubernetes(tmp_path_factory: pytest.TempPathFactory, private_network: None,
               registry: Registry) -> Iterator[cluster.KubernetesCluster]:
    cluster.require()
    with cluster.running(tmp_path_factory.mktemp("kubernetes"), [], SSL_CERT_FILE=str(registry.certificate)) as started:
        with registry.running():
            yield started


@pytest.fixture(scope="module")
def published(kubernetes: cluster.KubernetesCluster, registry: Registry,
              tmp_path_factory: pytest.TempPathFactory) -> Iterator[Published]:
    directory = tmp_path_factory.mktemp("published")
    checkout = directory / "checkout"
    checkout.mkdir()
    sources = [REPOSITORY / name for name in os.listdir(REPOSITORY) if not re.fullmatch(r"build.*|dist|\.git", name)]
    subprocess.run(["cp", "--archive", *sources, checkout], check=True)
    registry.log_in()
    done = subprocess.run(["make", "--no-print-directory", "publish", f"REGISTRY={registry.name}"], cwd=checkout,
                          env=registry.environment, capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    (checkout / "dist").rename(directory / "dist")
    shutil.rmtree(checkout)
    yield Published(done.stdout, directory / "dist")
    registry.must("podman", "untag", IMAGE, IMAGE)


@pytest.fixture
def namespace(namespaces: Callable[..., Namespace], request: pytest.FixtureRequest) -> Namespace:
    made = namespaces(request.node.name.rpartition("_")[2], standard="baseline", selector="app=shop")
    made.must("create", "secret", "docker-registry", "team-registry", f"--docker-server={ADDRESS}", f"--docker-username={USER}",
              f"--docker-password={PASSWORD}")
    return made


def check_rotation(namespace: Namespace, cron_job: str) -> None:
    namespace.wait_rolled_out("deployment/shop")
    pods = namespace.wait_one_cluster()
    assert {pod["spec"]["initContainers"][0]["image"] for pod in namespace.pods().values()} == {IMAGE} and len(pods) == 2
    old = namespace.get("secret", VARIABLE_SECRET)["data"]
    namespace.must("create", "job", "rotate-now", f"--from=cronjob/{cron_job}")
    namespace.must("wait", "--for=condition=complete", "job/rotate-now", "--timeout=150s")
    assert namespace.get("secret", VARIABLE_SECRET)["data"] != old
    namespace.must("delete", "pod", min(pods))
    namespace.wait_rolled_out("deployment/shop")
    assert len(namespace.wait_one_cluster()) == 2


def test_an_application_is_installed_and_rotates_its_key_with_helm(published: Published, registry: Registry, namespace: Namespace,
                                                                   tmp_path: Path) -> None:
    chart = Path(shutil.copytree(EXAMPLES / "sidecar/helm/templates", tmp_path / "shop/templates")).parent
    dependencies = published.lines_for("dependencies")
    (chart / "Chart.yaml").write_text(f"apiVersion: v2\nname: shop\nversion: 1.0.0\n{dependencies}", "utf-8")
    replace_in(chart / "templates/deployment.yaml", "\nspec:\n", "\nspec:\n  replicas: 2\n")
    replace_in(chart / "templates/deployment.yaml", "{name: shop, image: shop}\n",
               f"{json.dumps(SERVER)}\n      imagePullSecrets: {json.dumps(PULL_SECRETS)}\n")
    (chart / "values.yaml").write_text(json.dumps({"global": {"imagePullSecrets": PULL_SECRETS}, "cserf-sidecar": {
        "image": {"pullPolicy": "Always"}, "encryption": {"rotation": {"enabled": True, **SHORT_WAITS}}}}), "utf-8")
    registry.must("helm", "registry", "login", "--username", USER, "--password-stdin", ADDRESS, text=PASSWORD)
    registry.must("helm", "dependency", "update", chart)
    namespace.helm("install", "shop", chart)
    check_rotation(namespace, "serf-sidecar-shop-key-rotation")


def test_an_application_is_installed_and_rotates_its_key_with_kustomize(published: Published, namespace: Namespace,
                                                                        tmp_path: Path) -> None:
    with tarfile.open(published.dist / f"cserf-kustomize-{version()}.tar.gz") as archive:
        archive.extractall(tmp_path)
    item = shop_deployment()
    item["spec"]["replicas"] = 2
    pod_of(item)["spec"].update(containers=[SERVER], imagePullSecrets=PULL_SECRETS)
    (tmp_path / "deployment.yaml").write_text(json.dumps(item), "utf-8")
    shutil.copy(EXAMPLES / "sidecar/kustomize/serf.yaml", tmp_path)
    content: dict[str, Any] = parse(published.lines_for("components") + code_block("sidecar.md", "/imagePullSecrets"))[0]
    content["resources"] = ["deployment.yaml", "serf.yaml"]
    content["components"].append(ROTATION_COMPONENT)
    content["patches"] += [SHORT_WAITS_PATCH, ALWAYS_PULL]
    (tmp_path / "kustomization.yaml").write_text(json.dumps(content), "utf-8")
    namespace.create_sidecar_key("shop")
    namespace.must("apply", "-k", tmp_path)
    check_rotation(namespace, "shop-key-rotation")


def test_the_clients_are_left_in_dist(published: Published) -> None:
    for name in (f"cserf-{version()}-py3-none-any.whl", f"cserf-{version()}.tgz"):
        assert name in published.output and (published.dist / name).is_file()
