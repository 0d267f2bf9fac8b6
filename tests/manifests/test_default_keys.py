"""Both charts give a new cluster a key, leave a running one as it is, and ask the user whenever they cannot tell which it is.
Without a cluster to look at, they name the key's Secret, and render no key.

tests/kubernetes/test_real_default_keys.py runs upgrades and rollbacks on a real API server."""

import base64
import json
import re

import pytest

from chart import CHART, DISABLED, HELMS
from kube_objects import agent_of, workload
from manifest_rules import check_drain_needs_no_flag
from manifests import parse, pod_of, problems, require_tools, tool, unpack
from previous import COMMIT
from sidecar import LIBRARY, application_chart, services_of, variables_of

VARIABLE = "SERF_AGENT_ENCRYPT_KEY"
OWN_KEY = f"extraEnv[0].name={VARIABLE},extraEnv[0].valueFrom.secretKeyRef.name=own,extraEnv[0].valueFrom.secretKeyRef.key=key"
OWN_FILE = f"extraEnv[0].name={VARIABLE}_FILE,extraEnv[0].value=/keys/key"
DEFAULT_SECRETS = {"serf": "shop-serf-keyring", "library": "shop-serf-sidecar-key"}
OWN_SOURCE = "extraEnvFrom[0].secretRef.name=own"


@pytest.fixture(scope="module", autouse=True)
def tools():
    require_tools("helm")


def secret(name, **data):
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name},
            "data": {entry: base64.b64encode(text.encode()).decode() for entry, text in data.items()}}


class Release:
    """A release of the `serf` chart, or of an application with the library chart."""

    def __init__(self, server, directory, kind):
        self.server, self.kind, self.name, self.helm = server, kind, "shop", "helm"
        self.chart, self.prefix = (CHART, "") if kind == "serf" else (application_chart(directory, LIBRARY), "cserf-sidecar.")

    def render(self, values, *words):
        return tool(self.helm, "template", self.name, self.chart, "--skip-tests", *words,
                    *(f"--set={self.prefix}{value}" for value in values.split(",") if value))

    def attempt(self, values=""):
        return self.render(values, *self.server.helm, *(["--is-upgrade"] if self.server.running else []))

    def deploy(self, values=""):
        """Returns the rendered objects, which the server has from now on."""
        done = self.attempt(values)
        assert done.returncode == 0, done.stderr
        objects = parse(done.stdout)
        stored = [secret(item["metadata"]["name"], **item["stringData"]) if item["kind"] == "Secret" else item for item in objects
                  if item["metadata"].get("annotations", {}).get("helm.sh/hook") != "post-delete"]
        self.server.running = list({(item["kind"], item["metadata"]["name"]): item
                                    for item in (*self.server.running, *stored)}.values())
        return objects

    def refusal(self, values=""):
        done = self.attempt(values)
        assert done.returncode != 0
        return done.stderr


@pytest.fixture(params=["serf", "library"])
def release(request, server, tmp_path):
    return Release(server, tmp_path, request.param)


@pytest.fixture
def library(server, tmp_path):
    return Release(server, tmp_path, "library")


def secrets_of(objects):
    return [item for item in objects if item["kind"] == "Secret"]


def key_source(objects):
    """Returns the name of the Secret without which the pod does not start, or None."""
    references = [entry.get("valueFrom", {}).get("secretKeyRef") for entry in agent_of(objects)["env"]]
    references += [volume.get("secret") for volume in pod_of(workload(objects))["spec"].get("volumes", [])]
    return next((each.get("name", each.get("secretName")) for each in references if each and not each.get("optional")), None)


def setting_of(objects):
    variables = {entry["name"]: entry.get("value") for entry in agent_of(objects)["env"]}
    for item in objects:
        variables.update(item["data"] if item["kind"] == "ConfigMap" else {})
    return variables.get("SERF_AGENT_ENCRYPTION")


def check_asks_for_the_running_key(refusal, name):
    """Users paste the command in a refusal, so it must not generate a key."""
    command, = re.findall(r"kubectl .*create secret .*", refusal)
    assert re.fullmatch(rf"kubectl --namespace \S+ create secret generic {name} --from-literal=\S*=\W*KEY\W*", command)
    assert "serf keys -list" in refusal


@pytest.mark.parametrize("helm", HELMS)
def test_a_new_cluster_gets_a_key_that_is_never_generated_again(release, helm):
    release.helm = helm
    objects = release.deploy()
    assert problems(objects) == []
    made, = secrets_of(objects)
    text, = made["stringData"].values()
    assert len(base64.b64decode(text.strip('[]"'), validate=True)) == 32
    assert made["metadata"]["annotations"]["helm.sh/hook"] == "pre-install,pre-upgrade"
    upgraded = release.deploy("settings.log_level=debug")
    assert key_source(objects) == key_source(upgraded) == made["metadata"]["name"] and not secrets_of(upgraded)


@pytest.mark.parametrize("values", ["kind=DaemonSet", "encryption.rotation.enabled=true"])
def test_the_generated_key_is_enough_for_what_needs_a_keyring(server, tmp_path, values):
    assert key_source(Release(server, tmp_path, "serf").deploy(values)) == "shop-serf-keyring"


@pytest.mark.parametrize("helm", HELMS)
@pytest.mark.parametrize("values, words", [("", []), ("", ["--is-upgrade"]), ("settings.retry_join=old-members", [])],
                         ids=["installation", "preview", "seed nodes"])
def test_a_chart_that_is_only_rendered_names_the_secret_and_the_command_that_creates_it(release, helm, values, words):
    release.helm = helm
    done = release.render(values, *words)
    assert done.returncode == 0, done.stderr
    objects = parse(done.stdout)
    assert key_source(objects) == DEFAULT_SECRETS[release.kind] and not secrets_of(objects)
    assert re.findall(r"kubectl create secret generic (\S+)", done.stdout) == [key_source(objects)]


def test_a_preview_shows_no_change_of_a_release_with_a_generated_key(release):
    assert secrets_of(release.deploy())
    assert release.render("", "--is-upgrade").stdout == release.attempt().stdout


def test_a_rendered_library_chart_requires_a_key_from_either_the_default_secret_or_the_user_s_source(library):
    objects = parse(library.render(OWN_SOURCE).stdout)
    reference, = (entry["valueFrom"]["secretKeyRef"] for entry in agent_of(objects)["env"] if entry["name"] == VARIABLE)
    assert reference == {"name": DEFAULT_SECRETS["library"], "key": VARIABLE, "optional": True}
    assert setting_of(objects) == "required" and not secrets_of(objects)


def test_the_notes_give_the_command_if_the_chart_generates_no_key():
    done = tool("helm", "install", "shop", CHART, "--dry-run=client")
    assert "kubectl create secret generic shop-serf-keyring " in done.stdout.partition("NOTES:")[2], done.stderr


@pytest.mark.parametrize("helm", HELMS)
def test_lint_needs_no_choice(release, helm):
    done = tool(helm, "lint", "--strict", release.chart)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("values", ["encryption.autoGenerate=true", "encryption.autoGenerate=false", OWN_SOURCE,
                                    "kind=DaemonSet", "encryption.rotation.enabled=true"])
def test_the_serf_chart_renders_no_key_whatever_the_values(server, tmp_path, values):
    objects = parse(Release(server, tmp_path, "serf").render(values).stdout)
    assert key_source(objects) == "shop-serf-keyring" and not secrets_of(objects)


@pytest.mark.parametrize("values, copy", [("", "/dev/shm"), ("kind=StatefulSet", "/dev/shm"),
                                          ("extraContainers[0].name=logs,extraContainers[0].image=logs", "/keyring")])
def test_the_keyring_s_copy_has_a_volume_only_if_other_containers_could_read_it(server, tmp_path, values, copy):
    objects = parse(Release(server, tmp_path, "serf").render(values).stdout)
    assert variables_of(objects)["SERF_AGENT_KEYRING_FILE"] == f"{copy}/keyring.json"
    if values.startswith("extraContainers"):
        assert {"name": "keyring", "mountPath": copy} in agent_of(objects)["volumeMounts"]
    else:
        check_drain_needs_no_flag(pod_of(workload(objects))["spec"])


@pytest.mark.parametrize("values, setting", [(DISABLED, "disabled"), (OWN_FILE, "required"),
                                             (f"{OWN_SOURCE},settings.encryption=required", "required")])
def test_an_explicit_choice_stands_with_or_without_a_server(release, values, setting):
    for objects in (parse(release.render(values).stdout), release.deploy(values)):
        assert setting_of(objects) == setting and not secrets_of(objects)


def test_a_running_cluster_without_a_key_stays_that_way(release):
    release.deploy(DISABLED)
    for _ in range(2):
        objects = release.deploy()
        assert not key_source(objects) and not secrets_of(objects) and not setting_of(objects)


def test_an_upgrade_that_forgets_the_user_s_key_starts_no_pod_without_one(release):
    release.deploy(OWN_FILE)
    done = release.attempt()
    assert "already runs" in done.stderr if release.kind == "library" else setting_of(parse(done.stdout)) == "required"


def test_an_upgrade_keeps_the_running_secret_through_a_change_of_kind(server, tmp_path):
    release = Release(server, tmp_path, "serf")
    release.deploy("encryption.keyringSecret=own")
    objects = release.deploy("kind=StatefulSet")
    assert key_source(objects) == "own" and not secrets_of(objects)


@pytest.mark.parametrize("values, reason", [("settings.retry_join=old-members", "seed nodes"), (OWN_SOURCE, "might contain")])
def test_no_key_is_generated_for_pods_that_might_need_another(release, values, reason):
    refusal = release.refusal(values)
    assert reason in refusal
    check_asks_for_the_running_key(refusal, DEFAULT_SECRETS[release.kind])


def test_pods_with_seed_nodes_use_the_default_secret_once_it_exists(release):
    release.server.running = [secret(DEFAULT_SECRETS[release.kind])]
    objects = release.deploy("settings.retry_join=old-members")
    assert key_source(objects) == DEFAULT_SECRETS[release.kind] and not secrets_of(objects)


def test_refusing_a_generated_key_is_not_a_choice_to_run_without_one(server, tmp_path):
    objects = Release(server, tmp_path, "serf").deploy("encryption.autoGenerate=false")
    assert key_source(objects) == "shop-serf-keyring" and not secrets_of(objects)


@pytest.mark.parametrize("old, new", [("", DISABLED), (DISABLED, "encryption.keyringSecret=own")])
def test_encryption_is_not_switched_in_one_upgrade(release, old, new):
    release.deploy(old)
    assert "three upgrades" in release.refusal(new)


def test_the_library_allows_the_three_steps_and_a_rollback_of_the_first(library):
    incoming, outgoing = (f"settings.encrypt_verify_{way}=false" for way in ("incoming", "outgoing"))
    first = f"{OWN_KEY},{incoming},{outgoing}"
    for values in (DISABLED, first, DISABLED, first, f"{OWN_KEY},{incoming}", OWN_KEY):
        library.deploy(values)


@pytest.mark.parametrize("entry, count", [("SERF_RPC_AUTH", 1), (VARIABLE, 0)])
def test_the_library_generates_a_key_only_if_the_user_s_secret_has_none(library, entry, count):
    library.server.running = [secret("own", **{entry: ""})]
    objects = library.deploy(OWN_SOURCE)
    assert len(secrets_of(objects)) == [entry["name"] for entry in agent_of(objects)["env"]].count(VARIABLE) == count
    assert setting_of(objects) == "required"


def test_another_release_of_the_cluster_gets_its_generated_key(library):
    library.deploy()
    library.name = "worker"
    objects = library.deploy("cluster=shop")
    assert key_source(objects) == "shop-serf-sidecar-key" and not secrets_of(objects)
    library.name = "blog"
    assert key_source(library.deploy()) == "blog-serf-sidecar-key"


@pytest.mark.parametrize("values", [DISABLED, OWN_KEY])
def test_another_release_of_a_cluster_without_a_generated_key_has_to_choose(library, values):
    library.deploy(values)
    library.name = "worker"
    assert "already runs" in library.refusal("cluster=shop")


def test_a_lost_secret_is_not_replaced_with_a_new_key(library):
    library.deploy()
    library.server.running = [item for item in library.server.running if item["kind"] != "Secret"]
    refusal = library.refusal()
    assert "exec service/serf-sidecar-shop-members -c serf -- serf keys -list" in refusal
    check_asks_for_the_running_key(refusal, DEFAULT_SECRETS["library"])


def test_the_lost_secret_of_a_shared_cluster_is_restored_from_the_release_that_runs(library):
    library.deploy()
    library.server.running = [item for item in library.server.running if item["kind"] != "Secret"]
    library.name = "worker"
    assert "exec service/serf-sidecar-shop-members " in library.refusal("cluster=shop")


def test_the_user_s_secret_replaces_the_generated_one_only_with_the_same_key(library):
    made, = secrets_of(library.deploy())
    library.server.running.append(secret("own", key="another key"))
    assert "copy it into" in library.refusal(OWN_KEY)
    library.server.running[-1] = secret("own", key=json.dumps([made["stringData"][VARIABLE]]))
    assert key_source(library.deploy(OWN_KEY)) == "own"


def test_a_renamed_cluster_keeps_its_secret_unless_it_joins_another(library):
    library.deploy()
    assert key_source(library.deploy("cluster=store")) == "shop-serf-sidecar-key"
    library.name = "blog"
    library.deploy()
    assert key_source(library.deploy("cluster=store")) == "shop-serf-sidecar-key"


def hooks_of(objects):
    return [item["metadata"].get("annotations", {}).get("helm.sh/hook") for item in services_of(objects)]


def test_the_services_of_a_new_release_are_no_hooks(library):
    assert hooks_of(library.deploy()) == [None, None]


def test_a_service_that_was_installed_as_a_hook_stays_one(library):
    """Helm would refuse to take it over. The chart of 0.16.0 made it one, and it outlasts every upgrade."""
    library.deploy()
    _, join = services_of(library.server.running)
    join["metadata"].setdefault("annotations", {})["helm.sh/hook"] = "pre-install,pre-upgrade"
    assert hooks_of(library.deploy()) == [None, "post-delete"]


def test_the_last_release_s_key_is_kept_and_previewed(release, tmp_path_factory):
    directory, chart = tmp_path_factory.mktemp("released"), release.chart
    charts = unpack(COMMIT, directory, "kubernetes") / "kubernetes/helm"
    release.chart = charts / "serf" if release.kind == "serf" else application_chart(directory, charts / "cserf-sidecar")
    made, = secrets_of(release.deploy())
    release.chart = chart
    for objects in (parse(release.render("", "--is-upgrade").stdout), release.deploy()):
        assert key_source(objects) == made["metadata"]["name"] and not secrets_of(objects)
