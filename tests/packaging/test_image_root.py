"""Tests the images' content without a container engine: it is unpacked into a directory and run by chroot, as PID 1 and
as the image's user. This is the only image test on machines where podman cannot run containers."""

import json
import os
import re
import shutil
import signal
import subprocess

import pytest

from agents import REPOSITORY, wait_until
from namespace import NEEDS_ROOT, can_switch_user

pytestmark = pytest.mark.artifact("image")

APPLETS = (REPOSITORY / "image/applets").read_text("utf-8").split()


@pytest.fixture(scope="module")
def layers(tmp_path_factory):
    if not os.path.exists(REPOSITORY / "dist/serf"):
        pytest.skip("dist/serf is not built: make release")
    for path in ("/bin/busybox", "/etc/ssl/certs/ca-certificates.crt"):
        if not os.path.exists(path):
            pytest.skip(f"{path} is not here: tools/install-packages image")
    directory = tmp_path_factory.mktemp("image")
    subprocess.run([REPOSITORY / "image/lay-out", "native", directory], check=True)
    directory.chmod(0o755)
    return directory


@pytest.fixture(scope="module")
def default_root(layers):
    root = layers / "default"
    shutil.copytree(layers / "minimal", root, symlinks=True)
    shutil.copytree(layers / "busybox", root, symlinks=True, dirs_exist_ok=True)
    return root


def inside(root, *words):
    """The command that runs words in that root, as the container's engine would."""
    if not can_switch_user():
        pytest.skip(NEEDS_ROOT)
    command = ["unshare", "--pid", "--fork", "--kill-child", "chroot", "--userspec=7946:7946",
               str(root), *words]
    probe = [*command[:command.index(str(root)) + 1], "/app/serf", "version"]
    if subprocess.run(probe, capture_output=True, check=False).returncode != 0:
        pytest.skip("neither namespaces nor chroot are to be had here")
    return command


ENVIRONMENT = {"PATH": "/app:/usr/bin:/bin:/usr/sbin:/sbin", "SERF_CONFDIR": "/etc/serf",
               "SERF_AGENT_NODE_NAME": "pod", "SERF_AGENT_RPC_AUTH": "precious"}


def components(root):
    """Returns the entries of the bill of materials: cserf's, those of Debian's packages, and the others."""
    cserf, *rest = json.loads((root / "usr/share/doc/cserf/sbom.cdx.json").read_text("utf-8"))["components"]
    packages = [each for each in rest if each["purl"].startswith("pkg:deb/")]
    return cserf, packages, [each for each in rest if each not in packages]


def test_every_tool_is_one_that_busybox_has(layers):
    listed = subprocess.run(["/bin/busybox", "--list"], capture_output=True, text=True, check=True)
    assert set(APPLETS) <= set(listed.stdout.split())
    assert sorted(os.listdir(layers / "busybox/bin")) == sorted([*APPLETS, "busybox"])


@pytest.mark.parametrize("default", [False, True], ids=["minimal", "default"])
def test_everything_in_an_image_is_listed_and_has_its_license(layers, default_root, default):
    root = default_root if default else layers / "minimal"
    cserf, packages, others = components(root)
    assert cserf["name"] == "cserf" and "Mozilla Public" in (root / "usr/share/doc/cserf/LICENSE").read_text("utf-8")
    # The linker's command line is independent of the list that the bill of materials is made from.
    link = re.search(r"(?m)^build serf: .*\n LINK_ARGS = (.*)", (REPOSITORY / "build-release/build.ninja").read_text("utf-8"))[1]
    libraries = map(os.path.realpath, re.findall(r"/usr/lib/\S+\.a\b", link))
    owners = subprocess.run(["dpkg-query", "--search", *libraries], capture_output=True, text=True, check=True).stdout
    names = {package["name"] for package in packages}
    assert {*re.findall(r"(?m)^[^:]+", owners), "libc6-dev", "ca-certificates"} <= names
    assert ("busybox-static" in names) == default
    # The compiler's runtime is always linked in, but the compiler need not be Debian's.
    has_debians_libgcc = any(name.startswith("libgcc") for name in names)
    assert [each["name"] for each in others] == ([] if has_debians_libgcc else ["libgcc"])
    assert all(each["licenses"] for each in others)
    for package in packages:
        assert re.match(rf"pkg:deb/debian/{package['name']}@\d", package["purl"])
        text = (root / f"usr/share/doc/{package['name']}/copyright").read_text("utf-8")
        for path in re.findall(r"/usr/share/common-licenses/[\w.-]*\w", text):
            assert (root / path[1:]).exists() or not os.path.exists(path), (package["name"], path)


@pytest.mark.parametrize("default", [False, True], ids=["minimal", "default"])
def test_scanners_find_the_distribution_and_the_source_of_each_package(layers, default_root, tmp_path, default):
    root = default_root if default else layers / "minimal"
    assert "\nID=debian\n" in (root / "etc/os-release").read_text("utf-8") and not (root / "etc/os-release").is_symlink()
    assert (root / "etc/debian_version").read_text("utf-8")

    def query(*words):
        command = ["dpkg-query", "--show", "--showformat=${Package} ${Version} ${source:Package} ${source:Version}\n", *words]
        return set(subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines())
    (tmp_path / "status").write_bytes(b"\n".join(path.read_bytes() for path in root.glob("var/lib/dpkg/status.d/*")))
    _, packages, _ = components(root)
    listed = {" ".join([each["name"], each["version"], *(entry["value"] for entry in each["properties"])]) for each in packages}
    assert listed == query(f"--admindir={tmp_path}") == query(*(each["name"] for each in packages))


def test_the_agent_starts_runs_a_handler_and_leaves(default_root, tmp_path, private_network):
    log = tmp_path / "log"
    command = inside(default_root, "/app/boot", "-bind=127.0.10.1", "-rpc-addr=127.0.10.1:7373",
                     "-log-level=debug", "-event-handler=member-join=id -u; echo $SERF_SELF_NAME")
    with open(log, "wb") as output:
        launcher = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                                    env=ENVIRONMENT)
    wait_until(lambda: ("script output: 7946\\npod" in log.read_text(), log.read_text()),
               "the handler has run")
    text = log.read_text()
    assert "SERF_AGENT_RPC_AUTH=********\n" in text and "precious" not in text
    assert "serf: starting args(agent -config-dir /etc/serf -bind=127.0.10.1" in text
    with open(f"/proc/{launcher.pid}/task/{launcher.pid}/children", encoding="ascii") as children:
        agent = int(children.read().split()[0])
    os.kill(agent, signal.SIGTERM)
    assert launcher.wait(75) == 0, log.read_text()
    assert "EventMemberLeave: pod" in log.read_text()


def test_the_minimal_root_has_no_shell_and_says_so(layers):
    done = subprocess.run(inside(layers / "minimal", "/app/boot", "-event-handler=true"),
                          capture_output=True, text=True, timeout=75, env=ENVIRONMENT, check=False)
    assert done.returncode == 1
    assert "'true' needs a shell, and there is no /bin/sh" in done.stdout
