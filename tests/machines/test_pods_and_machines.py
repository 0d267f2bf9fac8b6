"""Pods join machines from `serf setup`, with the settings of examples/sidecar and examples/agents.

The machines are real. A pod is an agent on their bridge, with the environment that the rendered manifests give it."""

import json
import re
import threading
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pytest

from agents import OURS
from chart import CHART
from machine import booted, on_each
from manifests import must, parse, require_tools
from setup_steps import KEYRING, fresh_site, set_up
from sidecar import (EXAMPLES, example_text, services_of, shop_deployment, variables_of, with_recipe, with_values,
                     write_application)

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded, pytest.mark.slow]

POD = "10.0.0.254"


@pytest.fixture(scope="module")
def machines(tmp_path_factory, private_network):
    require_tools("kubectl", "helm")
    with booted({"lb-1": "10.0.0.11", "db-1": "10.0.0.12"}, tmp_path_factory.mktemp("machines")) as machines:
        on_each(machines, lambda machine: machine.must("sudo apt install -y haproxy nftables"))
        yield machines


@pytest.fixture
def application(machines, tmp_path):
    (tmp_path / "ready").write_text("from the pod", "ascii")
    with ThreadingHTTPServer(("", 8080), partial(SimpleHTTPRequestHandler, directory=tmp_path)) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield
        server.shutdown()


def component(directory):
    path = write_application(directory / "shop", "shop", [shop_deployment()], **with_recipe("machines"))
    return parse(must("kubectl", "kustomize", path))


def library_chart(directory):
    values, = parse(example_text("sidecar/values/machines.yaml").replace("RELEASE", "shop"))
    return with_values(directory, values["cserf-sidecar"], "shop")


def serf_chart(_):
    return parse(must("helm", "template", "serf", CHART, f"--values={EXAMPLES}/agents/values/machines.yaml",
                      "--set=settings.services.web=http://127.0.0.1:8080/ready"))


def start_pod(cluster, objects, machine, directory):
    """The Secret is filled from `machine`, and the pod's volumes are in `directory`."""
    pod = cluster.prepare(OURS, "shop-1", host=POD)
    pod.variables = variables_of(objects, {"status.podIP": POD, "status.hostIP": POD})
    if "SERF_AGENT_KEYRING_SOURCE" in pod.variables:
        (directory / "secret").write_text(machine.must(f"sudo cat {KEYRING}"), "ascii")
        pod.variables.update(SERF_AGENT_KEYRING_SOURCE=f"{directory}/secret", SERF_AGENT_KEYRING_FILE=f"{directory}/keyring")
    else:
        pod.variables["SERF_AGENT_ENCRYPT_KEY"] = re.search(r"\S{43}=", machine.must("sudo serf keys -list"))[0]
    return pod.start()


@pytest.mark.parametrize("recipe", [component, library_chart, serf_chart])
def test_a_pod_serves_behind_a_machine_s_proxy_and_setup_still_adds_machines(machines, cluster, application, tmp_path, recipe):
    first, second = machines
    fresh_site(machines)
    set_up(first, "cluster")
    objects = recipe(tmp_path)
    pod = start_pod(cluster, objects, first, tmp_path)
    seeds = re.search(r"([\w-]+)\|([\w-]+)", pod.variables["SERF_AGENT_RETRY_JOIN"]).groups()
    assert set(seeds) <= {service["metadata"]["name"] for service in services_of(objects)}
    first.must("sudo serf wait -service=web -timeout=60s")
    set_up(first, "proxy web")
    assert first.must("curl --fail --silent http://127.0.0.1/ready") == "from the pod"

    set_up(second, "join", set_up(first, "token"))
    second.must("sudo serf wait -alive=3 -timeout=60s")
    if recipe is not serf_chart:
        for machine in machines:
            machine.write("/etc/serf/local.json", json.dumps({"reconnect_timeout": "15m", "tombstone_timeout": "1h"}))
            machine.must("sudo systemctl restart serf && sudo serf wait -alive=3 -timeout=60s")
    first.wait("sudo serf status -check")
    assert "Setting" not in first.must("sudo serf status -all")
