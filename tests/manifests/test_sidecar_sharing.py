"""The examples' recipes for the sidecar, in a namespace that several applications share.

test_real_applications.py follows them on a real cluster."""

import json
import re
import shutil
import subprocess

import pytest

from chart import HELMS
from kube_objects import agent_of, selects, workload
from manifests import DIRECTORY, containers_of, must, parse, pod_of, problems, require_tools, tool
from sidecar import (EXAMPLES, KINDS, LIBRARY_CHOICE, SIDECAR_COMPONENT, application_chart, example, example_text,
                     example_values, services_of, shop_deployment, user_workload, variables_of, with_recipe, with_values,
                     write_application)


@pytest.fixture(scope="module", autouse=True)
def tools():
    require_tools()


def built(directory):
    objects = parse(must("kubectl", "kustomize", directory))
    assert problems(objects) == []
    return objects


def parent_of(directory, *children, **more):
    directory.mkdir()
    (directory / "kustomization.yaml").write_text(
        json.dumps({"resources": [f"../{child.name}" for child in children], **more}), "utf-8")
    return directory


def of_every_kind(name):
    return [user_workload(kind, f"{name}-{kind.lower()}") for kind in KINDS]


def identities(objects):
    return {(item["kind"], item["metadata"]["name"]) for item in objects}


def clusters_of(objects):
    """{workload: (its gossip label, its seed Services)}. Checks that exactly those Services select its pods."""
    shared = [item for item in objects if not pod_of(item)]
    found = {}
    for item in filter(pod_of, objects):
        pod = pod_of(item)
        values = variables_of([*shared, {"kind": "Deployment", "spec": {"template": pod}}])
        seeds = frozenset(values["SERF_DISCOVERY_ADDRESS"].split("|"))
        assert seeds == {service["metadata"]["name"] for service in services_of(objects)
                         if service["spec"]["selector"].items() <= pod["metadata"]["labels"].items()}
        found[item["metadata"]["name"]] = values["SERF_AGENT_LABEL"], seeds
    return found


def test_two_applications_share_no_object_and_no_cluster(tmp_path):
    directories = [write_application(tmp_path / name, name, of_every_kind(name)) for name in ("shop", "blog")]
    shop, blog = map(built, directories)
    assert not identities(shop) & identities(blog)
    both = built(parent_of(tmp_path / "both", *directories))
    assert identities(both) == identities(shop) | identities(blog)
    assert {name: label for name, (label, _) in clusters_of(both).items()} == {
        f"{name}-{kind.lower()}": f"prod/{name}" for name in ("shop", "blog") for kind in KINDS}
    for name, objects in (("shop", shop), ("blog", blog)):
        sources = [next(iter(source.values()))["name"] for _, each in containers_of(objects)
                   for source in each.get("envFrom", [])]
        assert len(sources) == 4 * len(KINDS) and all(source.startswith(f"{name}-") for source in sources)


def test_two_copies_of_an_application_with_different_prefixes_stay_apart(tmp_path):
    base = write_application(tmp_path / "shop", "shop", of_every_kind("shop"))
    copies = [parent_of(tmp_path / stage, base, namePrefix=f"{stage}-") for stage in ("test", "live")]
    clusters = clusters_of(built(parent_of(tmp_path / "both", *copies)))
    assert {name: label for name, (label, _) in clusters.items()} == {
        f"{stage}-shop-{kind.lower()}": f"prod/{stage}-shop" for stage in ("test", "live") for kind in KINDS}


def test_the_component_does_not_build_without_a_cluster_name(tmp_path):
    directory = write_application(tmp_path / "shop", "shop", [user_workload("Deployment")], resources=["deployment.yaml"])
    done = tool("kubectl", "kustomize", directory)
    assert done.returncode != 0 and "SerfCluster" in done.stderr


def test_the_documented_settings_reach_the_agent_in_the_workload_s_namespace(tmp_path):
    item = user_workload("Deployment")
    item["metadata"]["namespace"] = "prod"
    objects = built(write_application(tmp_path / "shop", "shop", [item], namespace="prod",
                                      **with_recipe("settings")))
    assert {item["metadata"]["namespace"] for item in objects} == {"prod"}
    assert variables_of(objects)["SERF_AGENT_LOG_FORMAT"] == "json" and clusters_of(objects)


def test_the_recipe_for_an_outside_seed_keeps_the_discovery_of_the_pods(tmp_path):
    values = variables_of(built(write_application(tmp_path / "shop", "shop", [user_workload("Deployment")],
                                                  **with_recipe("machines"))))
    assert values["SERF_AGENT_RETRY_JOIN"].split(",") == [values["SERF_DISCOVERY_ADDRESS"], "10.0.0.11"]
    assert values["SERF_AGENT_LABEL"] == "prod/shop"
    advice = example_text("sidecar/components/machines/kustomization.yaml")
    for key in ("reconnect_timeout", "tombstone_timeout"):
        assert f'"{key}": "{values["SERF_AGENT_" + key.upper()]}"' in advice


@pytest.mark.parametrize("place", [{}, {"namespace": "prod"}], ids=["without a namespace", "with a namespace"])
def test_a_workload_that_cannot_be_edited_gets_the_agent_through_a_component_but_not_a_patch(tmp_path, place):
    label = example("third-party/kustomize/label/kustomization.yaml")
    original = example("third-party/kustomize/upstream/deployment.yaml")
    original["metadata"].update(place)
    directory = write_application(tmp_path / "component", "shop", [original],
                                  **example("third-party/kustomize/kustomization.yaml"), **place)
    for name in ("label", "upstream"):
        shutil.copytree(EXAMPLES / "third-party/kustomize" / name, directory / name)
    (directory / "deployment.yaml").replace(directory / "upstream/deployment.yaml")
    objects = built(directory)
    assert variables_of(objects)["SERF_AGENT_LABEL"] == "prod/shop"
    assert objects == built(write_application(tmp_path / "edited", "shop", [shop_deployment()], **place))

    patched = workload(built(write_application(tmp_path / "patch", "shop", [original], patches=label["patches"])))
    assert patched["metadata"]["labels"] == {"cserf/sidecar": "true"} and "initContainers" not in pod_of(patched)["spec"]


def key_references(objects):
    return [entry["valueFrom"] for _, each in containers_of(objects) for entry in each.get("env", [])
            if entry["name"] == "SERF_AGENT_ENCRYPT_KEY"]


@pytest.mark.parametrize("component, prefix", [("app-sidecar", "shop-"), ("sidecar", "")])
def test_every_kind_of_pod_reads_the_key_s_secret_before_that_of_the_other_variables(tmp_path, component, prefix):
    """A key among the other variables wins, so a Secret that a Helm release has left behind cannot replace it."""
    components = [SIDECAR_COMPONENT.replace("app-sidecar", component)]
    resources = ["deployment.yaml", "serf.yaml"] if component == "app-sidecar" else ["deployment.yaml"]
    objects = built(write_application(tmp_path / "shop", "shop", of_every_kind("shop"), components=components,
                                      resources=resources))
    secrets = [[source["secretRef"]["name"] for source in each["envFrom"] if "secretRef" in source]
               for _, each in containers_of(objects) if each["name"] == "serf"]
    assert secrets == [[f"{prefix}serf-sidecar-key", f"{prefix}serf-sidecar-secrets"]] * len(KINDS)


def test_the_library_chart_names_the_same_secret(tmp_path):
    assert key_references(parse(must("helm", "template", "shop", application_chart(tmp_path)))) == [
        {"secretKeyRef": {"name": "shop-serf-sidecar-key", "key": "SERF_AGENT_ENCRYPT_KEY"}}]


@pytest.mark.parametrize("helm", HELMS)
def test_a_subchart_gets_its_key_only_from_the_values_under_its_own_name(tmp_path, helm):
    application_chart(tmp_path / "charts")
    (tmp_path / "Chart.yaml").write_text("apiVersion: v2\nname: site\nversion: 1.0.0\n", "utf-8")
    encryption = example_values("own-key")
    for values, secret in (({"shop": encryption}, "shop-serf-sidecar-key"), (encryption, "my-serf-sidecar-key")):
        (tmp_path / "values.yaml").write_text(json.dumps(values), "utf-8")
        reference, = key_references(parse(must(helm, "template", "my", tmp_path)))
        assert reference["secretKeyRef"]["name"] == secret


def test_the_sidecar_fits_a_quota_and_starts_before_the_proxy_of_a_mesh(tmp_path):
    agent = agent_of(built(write_application(tmp_path / "shop", "shop", [user_workload("Deployment")])))
    assert set(agent["resources"]["requests"]) == set(agent["resources"]["limits"]) == {"cpu", "memory"}
    assert all("exec" in probe for name, probe in agent.items() if name.endswith("Probe"))


def test_the_component_can_come_from_a_git_url(tmp_path):
    repository = tmp_path / "cserf.git"
    shutil.copytree(DIRECTORY / "components", repository / "kubernetes/components")
    git = ["git", "-C", repository, "-c", "user.name=test", "-c", "user.email=test@example.org"]
    for words in (["init"], ["add", "."], ["commit", "--message=components"], ["tag", "COMMIT"]):
        subprocess.run([*git, *words], check=True, capture_output=True)
    url = f"file://{repository}//kubernetes/components/app-sidecar?ref=COMMIT"
    items = [user_workload("Deployment")]
    remote = write_application(tmp_path / "remote", "shop", items, components=[url])
    (remote / "cserf").unlink()
    assert built(remote) == built(write_application(tmp_path / "local", "shop", items))


def test_the_packaged_library_chart_needs_no_repository(tmp_path):
    must("helm", "package", DIRECTORY / "helm/cserf-sidecar", f"--destination={tmp_path}")
    chart = application_chart(tmp_path, next(tmp_path.glob("cserf-sidecar-*.tgz")))
    text, count = re.subn(r', repository: "[^"]*"', "", (chart / "Chart.yaml").read_text("utf-8"))
    (chart / "Chart.yaml").write_text(text, "utf-8")
    assert count == 1 and agent_of(parse(must("helm", "template", "my", chart, LIBRARY_CHOICE)))["restartPolicy"] == "Always"


def test_the_pod_monitor_finds_the_sidecars_of_both_recipes(tmp_path):
    monitoring = built(DIRECTORY / "sidecar-monitoring")
    assert sorted(item["kind"] for item in monitoring) == ["ConfigMap", "PodMonitor", "PrometheusRule"]
    assert not identities(monitoring) & identities(built(DIRECTORY / "overlays/monitoring"))
    monitor = next(item["spec"] for item in monitoring if item["kind"] == "PodMonitor")
    component = built(write_application(tmp_path / "mine", "shop", [shop_deployment()]))
    for objects in (component, with_values(tmp_path, {}, release="shop")):
        labels = pod_of(workload(objects))["metadata"]["labels"]
        assert selects(monitor["selector"], labels) and labels[monitor["jobLabel"]] == "shop"
        assert {"name": monitor["podMetricsEndpoints"][0]["port"], "protocol": "TCP", "containerPort": 7374} \
            in agent_of(objects)["ports"]
    assert not selects(monitor["selector"], {"app": "shop"})
