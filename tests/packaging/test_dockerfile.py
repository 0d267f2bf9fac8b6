"""What a user without Debian runs: `compose up` in the source directory, and the builds of both Dockerfiles.

`tools/run-tests image` builds the images first, from a minimal base. The builds here must come from podman's layer
cache, because these tests have no network."""

import json
import os
import platform
import shutil
import subprocess
import urllib.request

import pytest
import yaml

from agents import REPOSITORY, wait_until
from containers import LIMITS, TIGHT, podman, require_image, require_runtime, version
from hardening import check_link
from release_archive import ARCHIVE_NAME

pytestmark = [pytest.mark.artifact("image"), pytest.mark.unsharded]

IMAGE = f"cserf:{version()}"
# The other architecture, and its emulator.
OTHER, QEMU = ("amd64", "qemu-x86_64") if platform.machine() == "aarch64" else ("arm64", "qemu-aarch64")
WEB_UI = "http://localhost:7374"


def output_of(*command, **options):
    done = subprocess.run(command, cwd=REPOSITORY, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=600,
                          check=False, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


# --- compose.yaml ---


@pytest.fixture
def compose(private_network, tmp_path):
    """Runs podman-compose for a project of its own, whose network exists only in this test's namespace."""
    require_image(IMAGE)
    require_runtime(IMAGE)
    if not shutil.which("podman-compose"):
        pytest.skip("podman-compose is not installed: tools/install-packages image-test")
    settings = tmp_path / "containers.conf"
    settings.write_text('[containers]\ndefault_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]\n'
                        f'[network]\nnetwork_backend = "netavark"\nnetwork_config_dir = "{tmp_path}/networks"\n', "utf-8")
    base = podman("images", "--format={{.Repository}}:{{.Tag}}", "localhost/cserf-base", text=True).stdout.split()[0]

    def run(*words):
        return output_of("podman-compose", f"--project-name=cserf-test-{os.getpid()}",
                         f"--podman-build-args=--from={base} --pull=never", *words,
                         env={**os.environ, "CONTAINERS_CONF": str(settings)})
    yield run
    run("down", "--timeout=1")


def fetch(path):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(WEB_UI + path, timeout=5) as response:
        return response.read().decode()


def wait_for_five_members(what):
    def look():
        try:
            members = json.loads(fetch("/v1/members"))["members"]
        except OSError as error:
            return False, error
        return [member["status"] for member in members] == ["alive"] * 5, members
    wait_until(look, what)


def test_compose_up_builds_the_image_and_serves_a_cluster_of_five_on_localhost(compose):
    compose("up", "--detach", "--build")
    wait_for_five_members("the web UI lists five members")
    assert "<title>" in fetch("/")
    assert compose("exec", "-T", "seed", "serf", "members").count(" alive") == 5
    assert "127.0.0.1:7374->7374" in compose("ps")

    compose("restart", "seed")
    wait_for_five_members("the seed has rejoined")
    compose("stop")
    compose("start")
    wait_for_five_members("the cluster has formed again")


def test_the_example_pairs_an_application_with_an_agent_that_requires_the_token(compose, tmp_path, request, monkeypatch):
    project = yaml.safe_load((REPOSITORY / "examples/compose-application.yaml").read_text("utf-8"))
    project["services"]["shop"].update(image=IMAGE, entrypoint=["sleep", "9999"])
    (tmp_path / "compose.yaml").write_text(json.dumps(project), "utf-8")
    monkeypatch.setenv("SERF_TOKEN", "4f1c9a7e")
    file = f"--file={tmp_path}/compose.yaml"
    request.addfinalizer(lambda: compose(file, "down", "--timeout=1"))
    compose(file, "up", "--detach")

    def in_application(script):
        return compose(file, "exec", "-T", "shop", "sh", "-c", f"{script} 2>&1 || true")
    wait_until(lambda: " alive" in in_application("serf members"), "the command reaches the agent")
    get = 'busybox wget -qO- --header "Authorization: Bearer {}" "http://$SERF_RPC_ADDR/v1/members"'
    assert '"member_list":"usable"' in in_application(get.format("$SERF_RPC_AUTH"))
    assert "401 Unauthorized" in in_application(get.format("wrong"))


# --- the Dockerfiles ---


def test_the_image_for_the_other_architecture_has_programs_for_it(tmp_path):
    image = f"{IMAGE}-{OTHER}"
    require_image(image)
    assert podman("inspect", "--format={{.Architecture}}", image, text=True).stdout.strip() == OTHER
    container = podman("create", *LIMITS, image, text=True).stdout.strip()
    try:
        for path in ("/app/serf", "/bin/busybox", "/usr/share/doc/cserf/sbom.cdx.json"):
            output_of("podman", "cp", f"{container}:{path}", tmp_path)
    finally:
        podman("rm", container)
    assert "Agent Protocol" in output_of(QEMU, tmp_path / "serf", "version")
    check_link(tmp_path / "serf")
    assert output_of(QEMU, tmp_path / "busybox", "echo", "hello") == "hello\n"
    assert f"arch={OTHER}" in (tmp_path / "sbom.cdx.json").read_text("utf-8")


def test_the_binary_stage_exports_only_the_static_binary_and_its_archive_also_from_the_containerfile(tmp_path):
    require_image(IMAGE)
    output_of("tools/podman-build", "--file=Containerfile", "--target=binary", f"--output={tmp_path}/dist", ".")
    assert sorted(os.listdir(tmp_path / "dist")) == [ARCHIVE_NAME, "serf"]
    assert {"bin/serf", "share/cserf/serf.dashboard.json", "share/doc/cserf/SOURCES.txt"} <= set(
        output_of("tar", "--list", "--file", tmp_path / "dist" / ARCHIVE_NAME).split())
    assert "Agent Protocol" in output_of(tmp_path / "dist/serf", "version")
    check_link(tmp_path / "dist/serf")


def test_the_application_of_the_tutorial_serves_pages_as_an_unprivileged_user(private_network):
    image = "cserf-webapp:tutorial"
    require_image(image)
    container = output_of("podman", "run", "--detach", *LIMITS, *TIGHT, image).strip()
    try:
        def look():
            done = subprocess.run(["curl", "--silent", "--noproxy", "*", "http://127.0.0.1:8080/report"], capture_output=True,
                                  text=True, check=False)
            return "no report yet" in done.stdout, podman("logs", container, text=True)
        wait_until(look, "the application answers")
        assert output_of("podman", "exec", container, "id", "-u") == "65534\n"
    finally:
        podman("rm", "--force", "--time=1", container)
