"""The manifests: by kubectl, against the published schemas with a check for unknown fields on top,
and for what this project promises of them."""

import json
import os
import re
import shutil

import pytest

from agents import REPOSITORY
from containers import version
from kube_objects import (BUILT, GOSSIP_PORT, agent_of, keys_of_the_agent, members_policy, named, service_of, settings,
                          workload)
from manifest_rules import (check_discovery, check_drain_needs_no_flag, check_exposure, check_grace, check_policy, check_probes,
                            check_replacing, check_rotation, check_spread, check_target_ports, check_timeouts, joined)
from manifests import DIRECTORY, containers_of, must, parse, pod_of, problems, require_tools

pytestmark = pytest.mark.unsharded

SEED = ("serf-service.yml", "serf-controller.yaml", "serf-pod.yaml")


@pytest.fixture(scope="module", autouse=True)
def tools():
    require_tools()


@pytest.fixture(scope="module")
def built():
    """{directory: its objects}"""
    return {name: parse(must("kubectl", "kustomize", DIRECTORY / name)) for name in BUILT}


def seed(name):
    return (DIRECTORY / name).read_text("utf-8")


# --- the checks themselves ---


def test_the_seed_s_misspelling_is_refused():
    text = seed("serf-service.yml").replace("spec:\n", "spec:\n  clusterIp: 10.3.0.48\n", 1)
    assert problems(parse(text)) == ["Service/serf/spec/clusterIp: no schema knows this field"]


def test_a_field_that_the_oldest_release_does_not_know_is_refused():
    text = seed("serf-pod.yaml").replace("spec:\n", "spec:\n  hostnameOverride: a\n", 1)
    assert problems(parse(text)) == [
        "Pod/serf/spec/hostnameOverride: Kubernetes 1.29 does not know this field"]


def test_a_field_of_the_wrong_type_is_refused():
    text = seed("serf-controller.yaml").replace("replicas: 1", 'replicas: "1"')
    assert any("spec/replicas: type" in problem for problem in problems(parse(text)))


def test_a_field_that_is_missing_is_refused():
    text = seed("serf-pod.yaml").replace("    - name: serf\n      image: cserf:0.18.0\n",
                                         "    - image: cserf:0.18.0\n")
    assert any("required" in problem for problem in problems(parse(text)))


def test_a_key_that_appears_twice_is_refused():
    with pytest.raises(AssertionError, match="twice"):
        parse("a: 1\nb: 2\na: 3\n")


# --- the seed's walk-through ---


@pytest.mark.parametrize("name", SEED)
def test_the_seed_s_files_pass_strict_validation(name):
    assert problems(parse(seed(name))) == []


def test_the_seed_s_names_are_what_its_commands_speak_of():
    service, controller = parse(seed("serf-service.yml"))[0], parse(seed("serf-controller.yaml"))[0]
    assert service["metadata"]["labels"] == {"name": "serf", "role": "service"}
    assert (controller["kind"], controller["metadata"]["name"]) == ("ReplicationController", "serf")
    assert service["spec"]["selector"] == controller["spec"]["selector"] == {"name": "serf"}
    # These two names make SERF_SERVICE_PORT_SERF_TCP and SERF_SERVICE_PORT_SERF_UDP.
    assert [port["name"] for port in service["spec"]["ports"]] == ["serf-tcp", "serf-udp"]


def test_the_single_pod_is_neither_adopted_nor_an_endpoint():
    pod, controller = parse(seed("serf-pod.yaml"))[0], parse(seed("serf-controller.yaml"))[0]
    assert pod["metadata"]["labels"] != controller["spec"]["selector"]


# --- what kustomize builds ---


@pytest.mark.parametrize("name", BUILT)
def test_what_is_built_passes_strict_validation(built, name):
    assert problems(built[name]) == []


def test_no_manifest_has_a_variable_that_flux_would_substitute():
    """Flux empties or rejects an undefined ${name}, and leaves $name alone."""
    assert not [path for path in DIRECTORY.rglob("*")
                if path.is_file() and path.suffix != ".md" and "${" in path.read_text("utf-8")]


@pytest.mark.parametrize("name", BUILT)
def test_pods_are_restricted(built, name):
    for item, container in containers_of(built[name]):
        pod, security = pod_of(item)["spec"], container["securityContext"]
        assert pod["securityContext"]["runAsNonRoot"] is True
        assert pod["securityContext"]["runAsUser"] == 7946
        assert pod["securityContext"]["seccompProfile"] == {"type": "RuntimeDefault"}
        assert pod["automountServiceAccountToken"] is False
        assert pod["enableServiceLinks"] is False
        assert security["allowPrivilegeEscalation"] is False
        assert security["readOnlyRootFilesystem"] is True
        assert security["capabilities"] == {"drop": ["ALL"]}


@pytest.mark.parametrize("name", BUILT)
def test_every_container_has_the_requests_and_limits_that_a_quota_demands(built, name):
    for _, container in containers_of(built[name]):
        assert set(container["resources"]["requests"]) == {"cpu", "memory"}
        assert set(container["resources"]["limits"]) == {"cpu", "memory"}


@pytest.mark.parametrize("name", BUILT)
def test_a_pod_has_the_time_to_leave(built, name):
    check_grace(built[name])


@pytest.mark.parametrize("name", SEED[1:])
def test_the_seed_s_pods_have_the_time_to_leave_that_the_agent_takes_by_default(name):
    source = (REPOSITORY / "src/agent/config/config.c").read_text("utf-8")
    leave = int(re.search(r'"leave_timeout".*?\.initial = (\d+) \* SECOND', source, re.S)[1])
    (item,) = parse(seed(name))
    assert pod_of(item)["spec"]["terminationGracePeriodSeconds"] == leave + 75


@pytest.mark.parametrize("name", BUILT)
def test_updates_and_evictions_keep_the_cluster_whole(built, name):
    check_replacing(built[name])


def test_members_spread_over_zones_and_nodes(built):
    for name in ("base", "overlays/statefulset", "overlays/sidecar"):
        check_spread(built[name])


@pytest.mark.parametrize("name", BUILT)
def test_services_lead_to_the_agent_s_ports(built, name):
    check_target_ports(built[name])


@pytest.mark.parametrize("name", BUILT)
def test_services_have_addresses_of_both_families_where_there_are_two(built, name):
    assert {item["spec"]["ipFamilyPolicy"] for item in built[name]
            if item["kind"] == "Service"} == {"PreferDualStack"}


@pytest.mark.parametrize("name", BUILT)
def test_members_with_one_time_names_are_reaped_early(built, name):
    check_timeouts(built[name])


@pytest.mark.parametrize("name", BUILT)
def test_only_gossip_and_http_are_exposed(built, name):
    check_exposure(built[name])


@pytest.mark.parametrize("name", BUILT)
def test_http_is_only_reachable_from_the_monitoring_namespace(built, name):
    policy = members_policy(built[name])
    assert policy or name in ("overlays/daemonset", "overlays/from-seed")
    if policy:
        check_policy(policy, has_application=name == "overlays/sidecar")


@pytest.mark.parametrize("name", BUILT)
def test_probes_use_the_agents_health_endpoint(built, name):
    pod = workload(built[name])["spec"]["template"]["spec"]
    check_probes(agent_of(built[name]), settings(built[name]), pod.get("hostNetwork", False))


@pytest.mark.parametrize("name", BUILT)
def test_selectors_find_the_pods(built, name):
    labels = workload(built[name])["spec"]["template"]["metadata"]["labels"]
    selectors = []
    for item in built[name]:
        spec = item.get("spec", {})
        if item["kind"] == "ServiceMonitor" or item["metadata"]["name"] == "serf-key-rotation":
            continue
        selectors += [spec["selector"]] if item["kind"] == "Service" else []
        selectors += [spec[key]["matchLabels"] for key in ("selector", "podSelector")
                      if "matchLabels" in spec.get(key, {})]
        selectors += [spread["labelSelector"]["matchLabels"] for spread in
                      spec.get("template", {}).get("spec", {}).get("topologySpreadConstraints", [])]
    assert selectors and all(selector.items() <= labels.items() for selector in selectors)


@pytest.mark.parametrize("name", BUILT)
def test_every_image_is_this_version_s_and_is_not_pulled_again(built, name):
    for _, container in containers_of(built[name]):
        assert container["image"] == f"cserf:{version()}"
        assert container["imagePullPolicy"] == "IfNotPresent"


def test_seed_and_version_agree():
    for name in SEED[1:]:
        assert {container["image"] for _, container in containers_of(parse(seed(name)))} == \
            {f"cserf:{version()}"}


@pytest.mark.parametrize("name", BUILT)
def test_every_setting_is_one_that_the_agent_knows(built, name):
    known = keys_of_the_agent()
    unknown = [key for key in settings(built[name]) if key.startswith("SERF_AGENT_")
               and not key.startswith("SERF_AGENT_TAG_") and key not in known]
    assert not unknown


@pytest.mark.parametrize("name", BUILT)
def test_a_cluster_has_a_label_of_its_namespace(built, name):
    """A variable is put into another's value only when it stands before it."""
    names = [entry["name"] for entry in agent_of(built[name])["env"]]
    assert settings(built[name])["SERF_AGENT_LABEL"] == "$(SERF_AGENT_TAG_NAMESPACE)/serf"
    assert names.index("SERF_AGENT_TAG_NAMESPACE") < names.index("SERF_AGENT_LABEL")


@pytest.mark.parametrize("name", BUILT)
def test_members_find_each_other_by_the_headless_service(built, name):
    """They also use the Service with a cluster IP, in case the headless name is negatively cached."""
    services = [service_of(built[name], ending) for ending in ("-members", "-join")]
    first = joined(built[name]).splitlines()[0]
    assert first.split("|") == [service["metadata"]["name"] for service in services] \
        or name == "overlays/api-discovery"
    assert [service["spec"].get("clusterIP") for service in services] == ["None", None]
    assert all(service["spec"]["publishNotReadyAddresses"] for service in services)


@pytest.mark.parametrize("name", BUILT)
def test_members_require_the_key_unless_the_overlay_is_for_running_without_one(built, name):
    is_open = name in ("overlays/plaintext", "overlays/from-seed")
    assert settings(built[name])["SERF_AGENT_ENCRYPTION"] == ("disabled" if is_open else "required")
    check_keyring(workload(built[name])["spec"]["template"]["spec"], agent_of(built[name]))


def test_the_encrypted_component_makes_the_migration_overlay_use_the_key(tmp_path):
    shutil.copytree(DIRECTORY, tmp_path / "kubernetes")
    path = tmp_path / "kubernetes/overlays/from-seed/kustomization.yaml"
    path.write_text(path.read_text("utf-8") + "components: [../../components/encrypted]\n", "utf-8")
    assert settings(parse(must("kubectl", "kustomize", path.parent)))["SERF_AGENT_ENCRYPTION"] == "required"


def test_the_daemonset_is_encrypted_as_it_is_on_the_node_s_network(built):
    pod = workload(built["overlays/daemonset"])["spec"]["template"]["spec"]
    values = settings(built["overlays/daemonset"])
    assert pod["hostNetwork"] is True
    assert values["SERF_AGENT_KEYRING_FILE"] == "/dev/shm/keyring.json"
    assert values["SERF_AGENT_RPC_ADDR"].startswith("unix:")
    assert values["SERF_RPC_ADDR"] == values["SERF_AGENT_RPC_ADDR"]


def test_no_other_pod_is_on_the_node_s_network(built):
    assert not [name for name in BUILT if name != "overlays/daemonset" and
                workload(built[name])["spec"]["template"]["spec"].get("hostNetwork")]


def test_the_statefulset_keeps_its_snapshot(built):
    item = workload(built["overlays/statefulset"])
    claim = item["spec"]["volumeClaimTemplates"][0]["metadata"]["name"]
    mount = agent_of(built["overlays/statefulset"])["volumeMounts"][0]
    assert item["spec"]["podManagementPolicy"] == "Parallel" and mount["name"] == claim
    path = settings(built["overlays/statefulset"])["SERF_AGENT_SNAPSHOT_PATH"]
    assert path.startswith(mount["mountPath"] + "/")


def test_a_changed_setting_rolls_the_pods(built):
    """The name of the settings' map depends on what is in it."""
    names = {settings_map["metadata"]["name"] for objects in built.values()
             for settings_map in objects if settings_map["kind"] == "ConfigMap"
             and settings_map["metadata"]["name"] != "serf-dashboard"}
    assert all(re.fullmatch(r"serf-settings-\w{10}", name) for name in names) and len(names) > 1


# --- the job that rotates keys, and discovery by the API server ---


def test_the_rotation_job_may_change_only_its_secret(built):
    check_rotation(built["overlays/encrypted"], "serf-keyring")


def test_the_base_has_no_token_and_no_role(built):
    assert not [item for item in built["base"] if item["kind"] in ("Role", "RoleBinding")]
    pod = workload(built["base"])["spec"]["template"]["spec"]
    assert not [volume for volume in pod["volumes"] if "projected" in volume]


def test_api_discovery_may_only_list_pods(built):
    objects = built["overlays/api-discovery"]
    check_discovery(objects, "serf-discovery")
    ports = {port["port"] for rule in members_policy(objects)["spec"]["egress"]
             for port in rule["ports"]}
    assert {443, 6443} <= ports and "to" not in members_policy(objects)["spec"]["egress"][2]


COMPONENTS = {"statefulset": ["api-discovery", "encrypted", "key-rotation"],
              "daemonset": ["api-discovery", "key-rotation"],  # its keys it has already
              "sidecar": ["encrypted", "key-rotation"]}


@pytest.mark.parametrize("name", COMPONENTS)
def test_the_components_go_beside_other_workloads(name, tmp_path):
    (tmp_path / "overlays/mine").mkdir(parents=True)
    for part in ("base", "components", f"overlays/{name}"):
        shutil.copytree(DIRECTORY / part, tmp_path / part)
    (tmp_path / "overlays/mine/kustomization.yaml").write_text(json.dumps({
        "apiVersion": "kustomize.config.k8s.io/v1beta1", "kind": "Kustomization",
        "resources": [f"../{name}"],
        "components": [f"../../components/{part}" for part in COMPONENTS[name]]}), "utf-8")
    objects = parse(must("kubectl", "kustomize", tmp_path / "overlays/mine"))
    assert problems(objects) == []
    check_rotation(objects, "serf-keyring")
    check_keyring(workload(objects)["spec"]["template"]["spec"], agent_of(objects))
    if "api-discovery" in COMPONENTS[name]:
        check_discovery(objects, "serf-discovery")


def check_keyring(pod, agent):
    """The agent reads the Secret's keyring, and writes to a copy in memory."""
    values = {entry["name"]: entry.get("value") for entry in agent["env"]}
    mounts = {mount["mountPath"]: mount["name"] for mount in agent["volumeMounts"]}
    volumes = {volume["name"]: volume for volume in pod["volumes"]}
    source, copy = (os.path.dirname(values[f"SERF_AGENT_KEYRING_{name}"])
                    for name in ("SOURCE", "FILE"))
    assert volumes[mounts[source]]["secret"]["secretName"] == "serf-keyring"
    if pod.get("initContainers"):  # The application would share /dev/shm.
        assert volumes[mounts[copy]]["emptyDir"]["medium"] == "Memory"
    else:
        assert copy == "/dev/shm"


@pytest.mark.parametrize("name", [name for name in BUILT if name not in ("overlays/daemonset", "overlays/sidecar")])
def test_a_drain_evicts_standalone_agents_without_a_flag(built, name):
    check_drain_needs_no_flag(workload(built[name])["spec"]["template"]["spec"])


def test_the_job_gossips_where_the_members_have_no_policy_of_their_own(built):
    """On the nodes' addresses they have none."""
    policy = named(built["overlays/encrypted"], "NetworkPolicy", "serf-key-rotation")["spec"]
    assert policy["policyTypes"] == ["Egress"]
    ports = {(entry["protocol"], entry["port"]) for rule in policy["egress"]
             for entry in rule["ports"] if "to" not in rule}
    assert ports == {("TCP", 443), ("TCP", 6443), ("TCP", GOSSIP_PORT), ("UDP", GOSSIP_PORT),
                     ("TCP", 53), ("UDP", 53), ("TCP", 5353), ("UDP", 5353)}


def patched(tmp_path, resource, literals, patches):
    """Builds a user's kustomization on top of ours. `patches` is {kind: JSON patch}."""
    for part in ("base", "components", "overlays"):
        shutil.copytree(DIRECTORY / part, tmp_path / part)
    path = tmp_path / "overlays/mine"
    path.mkdir()
    (path / "kustomization.yaml").write_text(json.dumps({
        "apiVersion": "kustomize.config.k8s.io/v1beta1", "kind": "Kustomization", "resources": [resource],
        "configMapGenerator": [{"name": "serf-settings", "behavior": "merge", "literals": literals}],
        "patches": [{"target": {"kind": kind}, "patch": json.dumps(patch)}
                    for kind, patch in patches.items()]}), "utf-8")
    return parse(must("kubectl", "kustomize", path))


@pytest.mark.parametrize("resource, kind", [("../../base", "Deployment"), ("../statefulset", "StatefulSet")])
def test_a_patch_may_move_any_port_of_the_pods(tmp_path, resource, kind):
    objects = patched(tmp_path, resource, ["SERF_AGENT_BIND=:7947", "SERF_AGENT_HTTP_ADDR=:8000"], {
        kind: [{"op": "replace", "path": f"/spec/template/spec/containers/0/ports/{i}/containerPort",
                "value": port} for i, port in enumerate((7947, 7947, 8000))]})
    check_target_ports(objects)
    check_probes(agent_of(objects), settings(objects), False)


@pytest.mark.parametrize("name", ["base", "overlays/statefulset", "overlays/sidecar", "overlays/encrypted"])
def test_members_find_each_other_whatever_a_kustomization_adds_to_the_names(tmp_path, name):
    shutil.copytree(DIRECTORY, tmp_path / "kubernetes")
    (tmp_path / "kustomization.yaml").write_text(json.dumps({
        "resources": [f"kubernetes/{name}"], "namePrefix": "web-", "nameSuffix": "-b"}), "utf-8")
    objects = parse(must("kubectl", "kustomize", tmp_path))
    assert joined(objects) == "web-serf-members-b|web-serf-join-b"
    assert {item["metadata"]["name"] for item in objects if item["kind"] == "Service"} == {
        "web-serf-members-b", "web-serf-join-b", "web-serf-http-b"}
    if name == "overlays/encrypted":
        assert joined(objects, "CronJob") == "web-serf-members-b"


def test_a_workload_that_has_only_the_settings_finds_the_members(built):
    """As one that was written for a released base."""
    data = next(item["data"] for item in built["base"] if item["kind"] == "ConfigMap")
    assert not data["SERF_AGENT_RETRY_JOIN"] and data["SERF_DISCOVERY_ADDRESS"] == joined(built["base"])


def test_the_port_of_the_daemonset_can_be_set(tmp_path):
    """By what its description says: one setting, the number that is reserved on the node, and the
    policy of the job that rotates keys."""
    for part in ("base", "components", "overlays/daemonset"):
        shutil.copytree(DIRECTORY / part, tmp_path / part)
    path = tmp_path / "overlays/mine"
    path.mkdir()
    ports = [{"op": "replace", "value": 7947,
              "path": f"/spec/template/spec/containers/0/ports/{i}/containerPort"} for i in (0, 1)]
    let_out = [{"op": "replace", "value": 7947, "path": f"/spec/egress/1/ports/{i}/port"} for i in (0, 1)]
    (path / "kustomization.yaml").write_text(json.dumps({
        "apiVersion": "kustomize.config.k8s.io/v1beta1", "kind": "Kustomization",
        "resources": ["../daemonset"], "components": ["../../components/key-rotation"],
        "configMapGenerator": [{"name": "serf-settings", "behavior": "merge",
                                "literals": ["SERF_AGENT_BIND=:7947"]}],
        "patches": [{"target": {"kind": "DaemonSet"}, "patch": json.dumps(ports)},
                    {"target": {"kind": "NetworkPolicy", "name": "serf-key-rotation"},
                     "patch": json.dumps(let_out)}]}), "utf-8")
    objects = parse(must("kubectl", "kustomize", path))
    assert settings(objects)["SERF_AGENT_BIND"] == ":7947"
    assert {port["containerPort"] for port in agent_of(objects)["ports"]} == {7947}
    members = service_of(objects, "-members")["spec"]["ports"]
    assert [port["targetPort"] for port in members] == ["serf-tcp", "serf-udp"]
    assert settings(objects, "CronJob")["SERF_AGENT_BIND"] == ":7947"
    policy = named(objects, "NetworkPolicy", "serf-key-rotation")["spec"]
    out = {(entry["protocol"], entry["port"]) for rule in policy["egress"] for entry in rule["ports"]}
    assert {("TCP", 7947), ("UDP", 7947)} <= out and ("TCP", GOSSIP_PORT) not in out
