"""Agents with the settings that the manifests give their pods."""

import json
import urllib.request

import pytest

from agents import OURS, TIMEOUT_S, environment, run, wait_until
from chart import ROTATION, rendered
from kube_objects import BUILT, agent_of, filled_in, settings
from manifests import DIRECTORY, must, parse, require_tools
from pods import POD, for_this_machine
from previous import previous_release


@pytest.fixture(scope="module", autouse=True)
def tools():
    require_tools()


def pod_environment(name, kind=None):
    return environment_in(parse(must("kubectl", "kustomize", DIRECTORY / name)), kind)


def environment_in(objects, kind):
    values = settings(objects, kind)
    for entry in agent_of(objects, kind).get("env", []):
        if "valueFrom" in entry:
            values[entry["name"]] = POD[entry["valueFrom"]["fieldRef"]["fieldPath"]]
    return {key: filled_in(value, values) for key, value in values.items()}


@pytest.mark.parametrize("name, kind", [*((name, None) for name in BUILT),
                                        ("overlays/encrypted", "CronJob")])
def test_the_agent_accepts_the_pods_settings(name, kind, tmp_path):
    values = for_this_machine(pod_environment(name, kind), tmp_path)
    if "SERF_AGENT_RPC_ADDR" in values:
        values["SERF_AGENT_RPC_ADDR"] = f"unix:{tmp_path}/rpc.sock"
    done = run(OURS, "agent", "-check-config", env=environment(**values))
    assert done.returncode == 0, done.stdout
    assert "Warning" not in done.stdout + done.stderr
    assert values["SERF_AGENT_NODE_NAME"] in done.stdout


def check_only_the_members_have_the_role(cluster, objects, program=OURS):
    tags = {}
    for kind in "Deployment", "CronJob":
        names = [entry["name"] for entry in agent_of(objects, kind)["env"]]
        assert len(set(names)) == len(names), "server-side apply rejects duplicate variables"
        agent = cluster.prepare(program, kind)
        agent.variables = {name: value for name, value in environment_in(objects, kind).items()
                           if name.startswith(("SERF_AGENT_TAG", "SERF_AGENT_ROLE", "SERF_ONLY_TAGS"))}
        tags[kind] = agent.start().members()[kind]["tags"]
    assert tags["Deployment"]["role"] == "web"
    assert tags["CronJob"] == {"namespace": "default", "node": "node-1", "purpose": "key-rotation"}


@pytest.mark.parametrize("values", [
    {"tags": {"role": "web", "shard": 0, "canary": False, "purpose": "shop", "namespace": "shop", "unset": None}},
    {"settings": {"tags": {"role": "web", "app.example/tier": "front"}}},
    {"settings": {"role": "web", "tag_tier": "front"}},
], ids=["tags", "settings.tags", "other settings"])
def test_the_charts_rotation_pod_has_none_of_the_applications_tags(cluster, tmp_path, values):
    require_tools("helm")
    check_only_the_members_have_the_role(cluster, rendered(tmp_path, values, *ROTATION))


@pytest.mark.slow
def test_the_charts_rotation_pod_has_none_of_them_with_the_image_of_the_last_release_either(cluster, tmp_path):
    """`helm upgrade --reuse-values` keeps an image that the user has chosen."""
    check_only_the_members_have_the_role(cluster, rendered(tmp_path, {"tags": {"role": "web"}}, *ROTATION), previous_release())


@pytest.mark.parametrize("literal", ["SERF_AGENT_TAGS=role=web", "SERF_AGENT_ROLE=web", "SERF_AGENT_TAG_ROLE=web"])
def test_the_overlays_rotation_pod_has_none_of_the_applications_tags(cluster, tmp_path, literal):
    (tmp_path / "kubernetes").symlink_to(DIRECTORY)
    (tmp_path / "kustomization.yaml").write_text(json.dumps({
        "resources": ["kubernetes/overlays/encrypted"],
        "configMapGenerator": [{"name": "serf-settings", "behavior": "merge", "literals": [literal]}]}), "utf-8")
    check_only_the_members_have_the_role(cluster, parse(must("kubectl", "kustomize", tmp_path)))


def test_the_example_s_handler_writes_the_members_that_are_alive(cluster):
    values = pod_environment("overlays/sidecar")
    directory = cluster.directory / "members"
    directory.mkdir()
    program = cluster.directory / "serf"
    program.symlink_to(OURS.path)
    agent = cluster.prepare(OURS, "pod")
    agent.variables = {
        "SERF_AGENT_EVENT_HANDLERS":
            values["SERF_AGENT_EVENT_HANDLERS"].replace("/members/", f"{directory}/"),
        "SERF_RPC_ADDR": agent.rpc_address, "PATH": f"{cluster.directory}:/usr/bin:/bin"}
    agent.start()
    cluster.agent(OURS, "other", join=[agent])
    alive = directory / "alive"

    def both():
        text = alive.read_text("utf-8") if alive.exists() else ""
        return "pod" in text and "other" in text, text
    wait_until(both, "the file names both members")


def test_a_fully_featured_agent_stays_below_its_memory_request(pods, record_property):  # noqa: F811
    """Encrypted, found by the API server over TLS, and scraped. The limit is four times the request,
    for large clusters and bursts."""
    if OURS.is_sanitized:
        pytest.skip("a sanitizer takes memory of its own")
    resources = agent_of(parse(must("kubectl", "kustomize", DIRECTORY / "base")))["resources"]
    assert resources["requests"]["memory"] == "16Mi" and resources["limits"]["memory"] == "64Mi"
    key = run(OURS, "keygen").stdout.strip()
    first, second = pods.prepare("first"), pods.prepare("second")
    for agent in (first, second):
        agent.extra += [f"-encrypt={key}", f"-http-addr={agent.host}:7374"]
        agent.start()
    pods.cluster.wait_all_alive()
    for agent in (first, second):
        page = urllib.request.urlopen(f"http://{agent.host}:7374/metrics", timeout=TIMEOUT_S)
        assert b"serf_members" in page.read()
        record_property("resident KiB:", agent.resident_kib())
        assert agent.resident_kib() < 12 * 1024
