"""The CronJob that rotates a sidecar's key: one value with Helm, and one component with kustomize.

tests/kubernetes/test_real_chart_upgrades.py runs it on a real cluster."""

import json
import subprocess
from pathlib import Path
from typing import Any

import pytest

from agents import OURS, environment, run
from chart import HELMS
from kube_objects import selects
from manifests import must, parse, pod_of, problems, tool
from manual import code_block
from sidecar import KEY, SIDECAR_COMPONENT, user_workload, variables_of, write_application
from sidecar_routes import KEYRING, KEYRING_SECRET, ROTATION_COMPONENT, VARIABLE, VARIABLE_SECRET, Kustomize, LibraryChart

Object = dict[str, Any]
APPLICATION_SETTINGS = {"services": "web=8080", "tag_role": "web", "rpc_addr": "unix:/run/shop/rpc.sock",
                        "rpc_auth_file": "/run/shop/token", "handler_dir": "/handlers", "snapshot_path": "/data/snapshot"}


def only(objects: list[Object], kind: str) -> Object:
    item, = (item for item in objects if item["kind"] == kind)
    return item


def rotating_chart(directory: Path, key: str = VARIABLE, **values: Any) -> LibraryChart:
    chart = LibraryChart(directory, key=key)
    chart.values["cserf-sidecar"].update(values)
    chart.add_rotation()
    return chart


@pytest.mark.parametrize("route", [Kustomize, LibraryChart])
def test_the_job_is_a_member_of_the_cluster_without_the_application_s_settings(tmp_path: Path, route: Any) -> None:
    application = route(tmp_path, key=VARIABLE, settings={**APPLICATION_SETTINGS, "label_mode": "send"})
    application.add_rotation()
    objects = application.objects()
    assert problems(objects) == []
    pod, fields = pod_of(only(objects, "CronJob")), {"status.podIP": "192.0.2.1"}
    maps = [item for item in objects if item["kind"] == "ConfigMap"]
    job, member = variables_of([{"kind": "Deployment", "spec": {"template": pod}}, *maps], fields), variables_of(objects, fields)
    for name in (*KEY, "SERF_AGENT_LABEL", "SERF_AGENT_LABEL_MODE", "SERF_AGENT_RETRY_JOIN", "SERF_DISCOVERY_ADDRESS"):
        assert job.get(name) == member.get(name)
    done = run(OURS, "agent", "-check-config", env=environment(**job))
    assert done.returncode == 0 and "key-rotation" in done.stdout, done.stdout
    assert not [value for value in APPLICATION_SETTINGS.values() if value in done.stdout]

    account = only(objects, "ServiceAccount")["metadata"]["name"]
    assert pod["spec"]["serviceAccountName"] == only(objects, "RoleBinding")["subjects"][0]["name"] == account
    selector = only(objects, "NetworkPolicy")["spec"]["podSelector"]
    assert selects(selector, pod["metadata"]["labels"])
    assert not selects(selector, pod_of(only(objects, "Deployment"))["metadata"]["labels"])


@pytest.mark.parametrize("helm", HELMS)
@pytest.mark.parametrize("key, variables, secret, entry", [
    (VARIABLE, [], VARIABLE_SECRET, "SERF_AGENT_ENCRYPT_KEY"), (KEYRING, [], KEYRING_SECRET, "keyring.json"),
    (VARIABLE, [{"name": "SERF_AGENT_ENCRYPT_KEY", "valueFrom": {"secretKeyRef": {"name": "own", "key": "gossip"}}}],
     "own", "gossip")], ids=["default", "keyring", "own"])
def test_the_chart_rotates_the_secret_that_the_pods_start_from(tmp_path: Path, helm: str, key: str, variables: list[Object],
                                                               secret: str, entry: str) -> None:
    objects = rotating_chart(tmp_path, key, extraEnv=variables).objects(helm)
    assert problems(objects) == []
    pod = pod_of(only(objects, "CronJob"))["spec"]
    assert {f"-secret={secret}", f"-key={entry}"} <= set(pod["containers"][0]["command"])
    assert only(objects, "Role")["rules"][0]["resourceNames"] == [secret]
    mounts = [mount["name"] for mount in pod["initContainers"][0].get("volumeMounts", [])]
    assert mounts == [volume["name"] for volume in pod.get("volumes", [])] and bool(mounts) == (key == KEYRING)


def test_the_chart_s_job_takes_pod_fields_but_none_of_the_application_s_mounts(tmp_path: Path) -> None:
    chart = rotating_chart(tmp_path, container={"volumeMounts": [{"name": "handlers", "mountPath": "/handlers"}]})
    chart.values["cserf-sidecar"]["encryption"]["rotation"]["pod"] = {"imagePullSecrets": [{"name": "pull"}]}
    pod = pod_of(only(chart.objects(), "CronJob"))["spec"]
    assert pod["imagePullSecrets"] == [{"name": "pull"}] and "volumeMounts" not in pod["initContainers"][0]


@pytest.mark.parametrize("shared, own, names", [
    ([{"name": "team"}], None, ["team"]), ("", None, []),
    (["both", "team"], [{"name": "own"}, {"name": "both"}], ["own", "both", "team"])])
def test_the_chart_s_job_also_has_the_global_pull_secrets(tmp_path: Path, shared: Any, own: Any, names: list[str]) -> None:
    chart = rotating_chart(tmp_path)
    chart.values["global"] = {"imagePullSecrets": shared}
    chart.values["cserf-sidecar"]["encryption"]["rotation"]["pod"] = {"imagePullSecrets": own}
    pod = pod_of(only(chart.objects(), "CronJob"))["spec"]
    assert pod.get("imagePullSecrets", []) == [{"name": name} for name in names]


def test_the_manual_s_patch_gives_the_component_s_job_a_pull_secret(tmp_path: Path) -> None:
    application = Kustomize(tmp_path, key=VARIABLE)
    application.add_rotation()
    application.extend(**parse(code_block("sidecar.md", "/imagePullSecrets"))[0])
    assert only(application.objects(), "ServiceAccount")["imagePullSecrets"] == [{"name": "team-registry"}]


@pytest.mark.parametrize("shared, names", [
    ("team", ["team"]), ({"enabled": True, "name": "team"}, ["team"]), ([{"name": "team", "password": "secret"}], ["team"]),
    ([24], ["24"]), (["", None, {"name": ""}], []), (True, [])])
def test_the_chart_s_job_takes_only_names_from_global_pull_secrets_in_another_chart_s_form(tmp_path: Path, shared: Any,
                                                                                           names: list[str]) -> None:
    """The application and its other dependencies share this value, so the library cannot prescribe its form."""
    chart = rotating_chart(tmp_path)
    chart.values["global"] = {"imagePullSecrets": shared}
    pod = pod_of(only(chart.objects(), "CronJob"))["spec"]
    assert pod.get("imagePullSecrets", []) == [{"name": name} for name in names]


def test_the_chart_s_cron_jobs_have_valid_and_distinct_names_for_the_longest_releases(tmp_path: Path) -> None:
    _, *arguments = rotating_chart(tmp_path).arguments()
    names = {only(parse(must("helm", "template", "a" * 52 + last, *arguments)), "CronJob")["metadata"]["name"] for last in "12"}
    assert len(names) == 2 and max(map(len, names)) <= 52


def test_an_empty_string_restores_a_default_of_the_chart_s_rotation(tmp_path: Path) -> None:
    chart = rotating_chart(tmp_path)
    chart.values["cserf-sidecar"]["encryption"]["rotation"].update(schedule="", settle="", wait="", pod="")
    job = only(chart.objects(), "CronJob")
    assert job["spec"]["schedule"] == "0 3 1 * *" and pod_of(job)["spec"]["containers"][0]["command"][-1] == "-wait=10m"


@pytest.mark.parametrize("settings", [{"encryption": "disabled"}, {"encrypt_key_file": "/keys/key"}])
def test_the_chart_refuses_to_rotate_a_key_whose_secret_it_does_not_know(tmp_path: Path, settings: Object) -> None:
    done = tool("helm", "template", *rotating_chart(tmp_path, extraEnv=[], settings=settings).arguments())
    assert done.returncode != 0 and "needs the Secret" in done.stderr


@pytest.mark.parametrize("later_key, secret", [("", VARIABLE_SECRET), ("a key", "shop-serf-sidecar-secrets")])
def test_the_component_rotates_the_secret_that_the_pods_start_from_once_it_has_joined(tmp_path: Path, later_key: str,
                                                                                      secret: str) -> None:
    application = Kustomize(tmp_path, key=VARIABLE)
    application.add_rotation()
    objects = application.objects()
    container, = pod_of(only(objects, "CronJob"))["spec"]["containers"]
    (tmp_path / "serf").write_text('#!/bin/sh\necho "$1 $2"\n[ "$1" != wait ] || exit "$WAIT_STATUS"\n', "ascii")
    (tmp_path / "serf").chmod(0o755)
    variables = {entry["name"]: entry.get("value", later_key) for entry in container["env"]}
    for status, commands in (("1", ["wait -alive=2"]), ("0", ["wait -alive=2", f"rotate-key -secret={secret}"])):
        done = subprocess.run(container["command"], env={**variables, "PATH": str(tmp_path), "WAIT_STATUS": status},
                              capture_output=True, text=True, check=False)
        assert done.stdout.splitlines() == commands
    assert secret in only(objects, "Role")["rules"][0]["resourceNames"]


def test_the_jobs_of_two_applications_stay_apart_under_a_prefix(tmp_path: Path) -> None:
    for name in ("shop", "blog"):
        write_application(tmp_path / name, name, [user_workload("Deployment", name)],
                          components=[SIDECAR_COMPONENT, ROTATION_COMPONENT])
    (tmp_path / "kustomization.yaml").write_text(json.dumps({"resources": ["shop", "blog"], "namePrefix": "live-"}), "utf-8")
    objects = parse(must("kubectl", "kustomize", tmp_path))
    for name in ("shop", "blog"):
        own = [item for item in objects if item["metadata"]["name"].startswith(f"live-{name}")]
        job, member = pod_of(only(own, "CronJob")), pod_of(only(own, "Deployment"))
        assert job["metadata"]["labels"]["cserf/cluster"] == member["metadata"]["labels"]["cserf/cluster"]
        assert job["spec"]["initContainers"][0]["envFrom"] == member["spec"]["initContainers"][0]["envFrom"]
        assert job["spec"]["serviceAccountName"] == only(own, "RoleBinding")["subjects"][0]["name"] == f"live-{name}-key-rotation"
