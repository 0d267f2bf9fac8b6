"""tools/publish with a real registry, podman and helm, in a source tree whose image needs no compiler.

tests/kubernetes/test_real_publishing.py publishes the real image, and installs applications from the registry."""

import base64
import json
import platform
import shutil
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from agents import REPOSITORY
from chart import OLDER, needs_older
from containers import version
from manifests import TOOLS, containers_of, parse
from namespace import can_switch_user
from registry import PASSWORD, USER, Registry, TokenServer, require_registry

EVERYTHING = {"cserf", "serf", "cserf-sidecar"}
NATIVE, OTHER = ("arm64", "amd64") if platform.machine() == "aarch64" else ("amd64", "arm64")
with_tokens = pytest.mark.parametrize("checkout", [{"token_port": TokenServer.PORT}], indirect=True, ids=["tokens"])


def write_script(path: Path, script: str) -> None:
    path.write_text(f"#!/bin/sh\n{script}\n", "utf-8")
    path.chmod(0o755)


class Checkout:
    """Its podman has a storage of its own. The directory `programs` comes first in its PATH."""

    def __init__(self, directory: Path, registry: Registry) -> None:
        self.registry, self.tree, self.programs = registry, directory / "source", directory / "programs"
        for name in ("kubernetes", "tools", "image"):
            shutil.copytree(REPOSITORY / name, self.tree / name)
        for name in ("meson.build", "meson_options.txt", "LICENSE"):
            shutil.copy(REPOSITORY / name, self.tree)
        for path in (self.tree / "src", self.tree / "include", self.programs):
            path.mkdir()
        (self.tree / "src/main.c").write_text("one\n", "utf-8")
        (self.tree / "Dockerfile").write_text("FROM scratch\nCOPY LICENSE /\n", "utf-8")
        write_script(self.tree / "tools/podman-build", 'echo >>builds && exec podman build "$@"')
        write_script(self.tree / "tools/build-clients", "")
        (directory / "storage.conf").write_text(
            f'[storage]\ndriver = "vfs"\ngraphroot = "{directory}/storage"\nrunroot = "/run/{directory.name}"\n', "utf-8")
        registry.environment.update(CONTAINERS_STORAGE_CONF=f"{directory}/storage.conf",
                                    PATH=f"{self.programs}:{registry.environment['PATH']}")

    def run(self, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
        done = subprocess.run([self.tree / "tools/publish", *(arguments or [self.registry.name])], stdin=subprocess.DEVNULL,
                              env={**self.registry.environment, **variables}, capture_output=True, text=True, timeout=150,
                              check=False)
        assert PASSWORD not in done.stdout + done.stderr
        return done

    def publish(self, *arguments: str, **variables: str) -> str:
        done = self.run(*arguments, **variables)
        assert done.returncode == 0, done.stdout + done.stderr
        assert self.registry.contents().keys() == EVERYTHING
        return done.stdout

    def refusal(self, *arguments: str, **variables: str) -> str:
        """Returns the message of a run that must stop before it builds or pushes anything."""
        before = self.builds(), self.registry.contents()
        done = self.run(*arguments, **variables)
        assert done.returncode == 1, done.stdout + done.stderr
        assert (self.builds(), self.registry.contents()) == before
        return done.stderr

    def builds(self) -> int:
        return (self.tree / "builds").stat().st_size if (self.tree / "builds").exists() else 0

    def break_command(self, program: str, pattern: str) -> None:
        """Makes the program fail if its arguments match this pattern of the shell."""
        real = shutil.which(program, path=self.registry.environment["PATH"])
        write_script(self.programs / program, f'case "$*" in {pattern}) echo broken >&2; exit 1 ;; esac\nexec {real} "$@"')


@pytest.fixture
def checkout(request: pytest.FixtureRequest, private_network: None, tmp_path: Path) -> Iterator[Checkout]:
    """Its indirect parameter has the options of the registry."""
    require_registry()
    if not can_switch_user():
        pytest.skip("a storage for podman needs root")
    with Registry(tmp_path / "registry", **getattr(request, "param", {})).running() as registry:
        yield Checkout(tmp_path, registry)
    shutil.rmtree(f"/run/{tmp_path.name}", ignore_errors=True)


@pytest.fixture
def tokens(checkout: Checkout) -> Iterator[TokenServer]:
    """The user is logged in."""
    with TokenServer(checkout.registry) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        checkout.registry.log_in()
        yield server
        server.shutdown()


@pytest.mark.parametrize("helm", ["helm", pytest.param(OLDER, marks=[needs_older, pytest.mark.slow])])
def test_the_published_charts_name_the_image_and_a_second_run_changes_nothing(checkout: Checkout, helm: str) -> None:
    registry = checkout.registry
    (checkout.programs / "helm").symlink_to(TOOLS / "bin" / helm)
    registry.log_in()
    output = checkout.publish()
    assert f"for linux/{NATIVE}" in output and f'version: {version()}, repository: "oci://{registry.name}"' in output
    rendered = registry.must("helm", "template", f"oci://{registry.name}/serf", "--plain-http",
                             f"--registry-config={registry.directory}/home/containers/auth.json")
    objects = parse(rendered[rendered.index("---"):])
    assert {container["image"] for _, container in containers_of(objects)} == {f"{registry.name}/cserf:{version()}"}

    before = registry.contents()
    registry.must("podman", "rmi", "--all", "--force")  # as on another machine
    (checkout.tree / "src/main.c").touch()
    (checkout.tree / "src/.main.c.swp").touch()
    assert output.endswith(checkout.publish().partition("\n\n")[2])
    assert registry.contents() == before and checkout.builds() == 1


@pytest.mark.slow
@pytest.mark.parametrize("path, changed", [
    ("src/main.c", "cserf"), ("kubernetes/helm/cserf-sidecar/values.yaml", "cserf-sidecar")])
def test_different_contents_are_replaced_only_by_force(checkout: Checkout, path: str, changed: str) -> None:
    checkout.registry.log_in()
    checkout.publish()
    before = checkout.registry.contents()
    with open(checkout.tree / path, "a", encoding="utf-8") as file:
        file.write("# changed\n")
    assert f"/{changed}:{version()} is already there with different contents" in checkout.refusal(FORCE="0")
    checkout.publish(FORCE="1")
    assert checkout.registry.contents()[changed] != before[changed]
    checkout.publish()


@pytest.mark.slow
@with_tokens
@pytest.mark.parametrize("status, helm", [(403, "helm"), (401, "helm"), pytest.param(403, OLDER, marks=needs_older)])
def test_a_registry_that_hides_missing_repositories_needs_no_force(checkout: Checkout, tokens: TokenServer, status: int,
                                                                   helm: str) -> None:
    registry, tokens.refusal = checkout.registry, status
    (checkout.programs / "helm").symlink_to(TOOLS / "bin" / helm)
    checkout.publish()
    latest = registry.must("helm", "show", "chart", f"oci://{registry.name}/serf", "--plain-http",
                           f"--registry-config={registry.directory}/home/containers/auth.json")
    assert f"version: {version()}" in latest
    (checkout.tree / "src/main.c").write_text("two\n", "utf-8")
    assert "different contents" in checkout.refusal()


@pytest.mark.slow
@with_tokens
def test_a_login_that_may_only_push_replaces_nothing_without_force(checkout: Checkout, tokens: TokenServer) -> None:
    checkout.publish()
    for repository in ("cserf-sidecar", "cserf"):
        tokens.push_only = {repository}
        assert f"/{repository}:{version()}, but not read it" in checkout.refusal()
    checkout.publish(FORCE="1")


@pytest.mark.slow
@with_tokens
def test_an_outdated_login_is_not_taken_for_a_missing_repository(checkout: Checkout, tokens: TokenServer) -> None:
    tokens.password = "changed"
    assert "podman login" in checkout.refusal(FORCE="1")


@pytest.mark.slow
def test_a_version_that_is_published_during_the_build_is_not_replaced(checkout: Checkout) -> None:
    registry, other = checkout.registry, checkout.tree.with_name("other")
    registry.log_in()
    shutil.copytree(checkout.tree, other)
    (other / "src/main.c").write_text("two\n", "utf-8")
    write_script(checkout.tree / "tools/podman-build", f'{other}/tools/publish {registry.name} && exec podman build "$@"')
    done = checkout.run()
    assert done.returncode == 1 and "different contents" in done.stderr
    assert "Pushing" not in registry.must(other / "tools/publish", registry.name)


@pytest.mark.slow
def test_charts_that_are_packed_for_another_image_meanwhile_are_not_published(checkout: Checkout) -> None:
    """`make chart`, and a run for a second registry, write the same files in dist/."""
    checkout.registry.log_in()
    write_script(checkout.tree / "tools/build-clients", "tools/build-manifests chart registry.example/other/cserf")
    checkout.publish()
    assert "Pushing" not in checkout.publish()

    (checkout.tree / "tools/build-manifests").rename(checkout.tree / "tools/real")
    write_script(checkout.tree / "tools/build-manifests", 'tools/real "$1" registry.example/other/cserf')
    assert "another command" in checkout.refusal(FORCE="1")


@pytest.mark.slow
def test_an_image_for_another_architecture_has_different_contents(checkout: Checkout) -> None:
    checkout.registry.log_in()
    assert f"for linux/{OTHER}" in checkout.publish(ARCH=OTHER)
    image = f"docker://{checkout.registry.name}/cserf:{version()}"
    assert json.loads(checkout.registry.must("skopeo", "inspect", "--tls-verify=false", image))["Architecture"] == OTHER
    assert "different contents" in checkout.refusal()
    checkout.publish(ARCH=OTHER)


@pytest.mark.slow
@pytest.mark.parametrize("program, pattern, published", [
    ("podman", "pull*", set()), ("helm", "pull*", set()), ("podman", "build*", set()), ("podman", "push*", set()),
    ("helm", "push*", {"cserf"}), ("helm", "push*sidecar*", {"cserf", "serf"})])
def test_a_failed_step_leaves_no_chart_without_its_image_and_can_be_repeated(checkout: Checkout, program: str, pattern: str,
                                                                             published: set[str]) -> None:
    checkout.registry.log_in()
    checkout.break_command(program, pattern)
    done = checkout.run()
    assert done.returncode == 1 and "broken" in done.stderr and "dependencies:" not in done.stdout
    before = checkout.registry.contents()
    assert before.keys() == published
    (checkout.programs / program).unlink()
    checkout.publish()
    assert before.items() <= checkout.registry.contents().items()


@pytest.mark.parametrize("name", [
    "", "team", "team/shop", "127.0.0.1:5000/Team", "oci://127.0.0.1:5000/team", "127.0.0.1:5000/team:1",
    "127.0.0.1:5000//team", "127.0.0.1:5000/a\nb", f"{USER}:{PASSWORD}@127.0.0.1:5000"])
def test_a_bad_name_is_refused_at_once(name: str) -> None:
    done = subprocess.run([REPOSITORY / "tools/publish", name], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "REGISTRY=registry.example/team" in done.stderr and PASSWORD not in done.stderr


@pytest.mark.slow
def test_a_missing_tool_is_found_before_the_build(checkout: Checkout) -> None:
    checkout.registry.log_in()
    write_script(checkout.tree / "tools/build-clients", "echo No module named pip; exit 1")
    assert "No module named pip" in checkout.refusal()
    write_script(checkout.programs / "podman", "exit 127")
    write_script(checkout.programs / "docker", "exit 127")
    assert "no container engine works" in checkout.refusal()


@pytest.mark.slow
def test_a_missing_or_outdated_login_is_found_before_the_build_even_with_force(checkout: Checkout) -> None:
    registry = checkout.registry
    assert f"podman login --tls-verify=false {registry.address}" in checkout.refusal(FORCE="1")
    (registry.directory / "home/.docker").mkdir()
    logins = registry.directory / "home/.docker/config.json"
    logins.write_text(json.dumps({"auths": {registry.address: {"auth": base64.b64encode(b"team:old").decode()}}}), "utf-8")
    assert "podman login" in checkout.refusal(FORCE="1")
    registry.log_in(f"--authfile={logins}")
    checkout.publish()


@pytest.mark.slow
@pytest.mark.parametrize("checkout", [{"has_password": False}, {"has_password": False, "has_tls": True}], indirect=True)
def test_an_open_registry_on_localhost_needs_no_login_with_or_without_tls(checkout: Checkout) -> None:
    assert ("--plain-http" in checkout.publish()) != checkout.registry.has_tls


@pytest.mark.slow
@pytest.mark.parametrize("checkout", [{"address": "0.0.0.0:5000", "has_password": False}], indirect=True)
def test_no_other_registry_gets_plain_http(checkout: Checkout) -> None:
    subprocess.run(["ip", "address", "replace", "192.0.2.1/32", "dev", "lo"], check=True)
    assert "HTTP response to HTTPS client" in checkout.refusal("192.0.2.1:5000/team")


@pytest.mark.slow
def test_the_archive_of_a_release_is_pushed_with_all_its_platforms_and_only_once(checkout: Checkout) -> None:
    registry, archive = checkout.registry, f"{checkout.tree}/image.tar"
    registry.log_in()
    label = registry.must(checkout.tree / "image/describe-source", "amd64", "arm64").strip()
    for architecture in (NATIVE, OTHER):
        registry.must("podman", "build", "--no-cache", f"--platform=linux/{architecture}", f"--label=cserf.source={label}",
                      "--manifest=release", checkout.tree)
    registry.must("podman", "manifest", "push", "--all", "release", f"oci-archive:{archive}")
    assert "for linux/amd64 linux/arm64" in checkout.publish(registry.name, archive)
    index = registry.must("skopeo", "inspect", "--raw", "--tls-verify=false", f"docker://{registry.name}/cserf:{version()}")
    assert len(json.loads(index)["manifests"]) == 2 and checkout.builds() == 0
    assert "Pushing" not in checkout.publish(registry.name, archive)
    assert "different contents" in checkout.refusal()
