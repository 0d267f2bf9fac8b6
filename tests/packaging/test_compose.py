"""examples/compose.yaml, run by podman: its services in one network, with an address for each member."""

import os
import re
import shutil
import subprocess
import urllib.error
import urllib.request

import pytest
import yaml

from agents import REPOSITORY, wait_until
from containers import LIMITS, podman, require_image, require_runtime, version

pytestmark = pytest.mark.artifact("image")

IMAGE = f"cserf:{version()}"
EXAMPLES = REPOSITORY / "examples"
SERVICES = yaml.safe_load((EXAMPLES / "compose.yaml").read_text("utf-8"))["services"]
MEMBERS = [f"127.0.9.{number}" for number in (1, 2, 3)]
AGENT = "127.0.9.4"
PROJECT = f"cserf-compose-{os.getpid()}"  # A run that is killed leaves its containers behind.


@pytest.fixture(scope="module")
def balancer_root(tmp_path_factory):
    """Stands in for the image haproxy:lts, which needs a registry: this machine's haproxy plus the shell from our
    image."""
    if not shutil.which("haproxy") or not shutil.which("busybox"):
        pytest.skip("haproxy or busybox is not installed: tools/install-packages test image")
    root = tmp_path_factory.mktemp("haproxy")
    program = shutil.which("haproxy")
    linked = subprocess.run(["ldd", program], capture_output=True, text=True, check=True).stdout
    # The root has no ld.so.cache, so its loader searches only the default directories.
    libraries = [(path, f"/lib/{name}" if name else path) for name, path in re.findall(r"(?:(\S+) => )?(/\S+) \(0x", linked)]
    for path, name in [(program, "/bin/haproxy"), (shutil.which("busybox"), "/bin/sh"), (shutil.which("busybox"), "/bin/sleep"),
                       *libraries]:
        (root / name[1:]).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, root / name[1:])
    (root / "etc").mkdir(exist_ok=True)
    (root / "etc/passwd").write_text("root:x:0:0::/:/bin/sh\n", "utf-8")
    return root


@pytest.fixture
def run(private_network, tmp_path):
    require_image(IMAGE)
    require_runtime(IMAGE)
    names = []

    def start(service, name, *options, environment=()):
        """The parts of the service that podman has other words for are in `options`."""
        settings = {**SERVICES[service].get("environment", {}), **dict(environment)}
        done = podman("run", "--detach", "--name", f"{PROJECT}-{name}", "--network=host", *LIMITS,
                      *(f"--env={key}={value}" for key, value in settings.items()),
                      *(["--user=root"] if SERVICES[service].get("user") == "root" else []),
                      f"--volume={tmp_path}:/shared", *options, *SERVICES[service].get("command", []), text=True)
        names.append(f"{PROJECT}-{name}")
        assert done.returncode == 0, done.stderr
    yield start
    for name in reversed(names):
        podman("rm", "--force", "--time=1", name)


def is_answered():
    try:
        with urllib.request.urlopen("http://localhost:8080/health/live", timeout=5) as answer:
            return answer.status == 200
    except (OSError, urllib.error.URLError):
        return False


def test_the_balancer_follows_the_members(run, balancer_root, tmp_path):
    def at(host):
        return {"SERF_AGENT_RETRY_JOIN": MEMBERS[0], "SERF_AGENT_BIND": host, "SERF_AGENT_RPC_ADDR": f"{host}:7373",
                "SERF_AGENT_HTTP_ADDR": f"{host}:7374", "SERF_AGENT_NODE_NAME": f"member-{host[-1]}"}
    for host in MEMBERS:
        run("serf", host[-1], IMAGE, environment=at(host))
    run("balancer", "balancer", "--rootfs", str(balancer_root))
    run("agent", "agent", IMAGE, environment=at(AGENT))
    run("render", "render", f"--pid=container:{PROJECT}-balancer", f"--env=SERF_RPC_ADDR={AGENT}:7373",
        f"--volume={EXAMPLES}/haproxy.cfg.tmpl:/haproxy.cfg.tmpl:ro", IMAGE)

    def servers():
        path = tmp_path / "haproxy.cfg"
        return re.findall(r"server member-(\d) ", path.read_text("utf-8")) if path.exists() else []
    wait_until(lambda: servers() == ["1", "2", "3"], "the balancer's file has the three members")
    wait_until(is_answered, "a member answers through the balancer")
    podman("stop", f"{PROJECT}-2")
    wait_until(lambda: servers() == ["1", "3"], "the member that left is not in the file")
    wait_until(is_answered, "a member answers through the balancer")
