"""Starts and stops the cluster: a control plane, and the nodes that it schedules pods on."""

import contextlib
import itertools
import json
import shutil
import subprocess
from pathlib import Path

import pytest

from agents import REPOSITORY, wait_until
from containers import require_image, version
from localcluster.namespaces import NamespaceNetwork, enter_command
from localcluster.pods import Pod
from manifests import TOOLS, require_tools
from namespace import can_switch_user

from real import configuration, control_groups, images

PROGRAMS = REPOSITORY / "build/kubernetes"
HERE = Path(__file__).parent


def require():
    require_tools("kubectl", "helm")
    if not (PROGRAMS / "packages").exists():
        pytest.skip("Kubernetes is not here: tools/install-kubernetes")
    if not can_switch_user():
        pytest.skip("the nodes of a cluster need root")
    if not control_groups.are_there():
        pytest.skip("the nodes of a cluster need control groups of version 1")
    if not shutil.which("runc"):
        pytest.skip("runc is not here: tools/install-packages container")
    require_image(f"cserf:{version()}")


@contextlib.contextmanager
def running(directory, image_names, **variables):
    """Yields a started cluster whose nodes have these images from podman's storage, and whose programs get these
    variables. Prints the logs if it fails."""
    cluster = KubernetesCluster(directory, image_names)
    cluster.environment.update(variables)
    try:
        cluster.start()
        yield cluster
    except AssertionError:
        for title, text in cluster.logs():
            print(f"===== {title}\n{text}")
        raise
    finally:
        cluster.dispose()


class KubernetesCluster:
    def __init__(self, directory, image_names, nodes=3):
        self.directory = Path(directory)
        self.images = list(image_names)
        self.nodes = [f"node-{number}" for number in range(1, nodes + 1)]
        self.environment = {
            "PATH": f"{PROGRAMS}/bin:{PROGRAMS}/debian/usr/bin:{TOOLS}/bin:/usr/sbin:/usr/bin:/sbin:/bin",
            "HOME": str(directory), "KUBECONFIG": f"{directory}/admin.conf"}
        self._hosts, self._wired, self._groups = {}, [], []
        self._volume_numbers = itertools.count(1)
        self._network = NamespaceNetwork()

    def start(self):
        control_groups.remove_left_over()
        (self.directory / "images").mkdir()
        images.write_all(self.directory / "images", self.images)
        configuration.write_control_plane(self.directory, self.nodes)
        self._start_host(Pod(0, "control-plane", configuration.API_SERVER), [self.directory])
        for number, name in enumerate(self.nodes, 1):
            self._start_node(number, name)
        self._wait_ready()

    def _start_host(self, host, arguments):
        self._network.add(host)
        self._wired.append(host)
        program = HERE / ("node" if host.name in self.nodes else host.name)
        self._hosts[host.name] = self._network.start(
            host, [str(program), host.address, *map(str, arguments)], self.environment,
            self.directory / f"{host.name}.log")

    def _start_node(self, number, name):
        address, pods = f"10.2.{number}.2", f"10.4.{number}.0/24"
        configuration.write_node(self.directory / name, self.directory, pods,
                                 PROGRAMS / "debian/usr/lib/cni")
        groups = control_groups.create(name)
        self._groups += groups
        self._start_host(Pod(number, name, address), [self.directory, name, *groups])
        subprocess.run(["ip", "route", "add", pods, "via", address, "dev", f"pod{number}", "onlink"],
                       check=True)

    def _wait_ready(self):
        def ready():
            ended = [name for name, process in self._hosts.items() if process.poll() is not None]
            assert not ended, f"{ended} ended; see their logs"
            # A node that has just become ready has its taint for some seconds more, and gets no pods.
            done = self.run("kubectl", "get", "nodes", "--output=jsonpath={range .items[*]}"
                            "{.status.conditions[?(@.type=='Ready')].status}{.spec.taints}{'\\n'}{end}")
            return done.stdout.split() == ["True"] * len(self.nodes), done.stdout + done.stderr
        wait_until(ready, "all nodes are ready, without a taint", 150)

    def run(self, program, *words, **more):
        """A command of the cluster's administrator."""
        return subprocess.run([program, *map(str, words)], capture_output=True, text=True, check=False,
                              timeout=180, env=self.environment, cwd=REPOSITORY, **more)

    def run_on(self, node, *words):
        """A command on a node."""
        done = self.run(*enter_command(self._hosts[node].pid), *words)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def root_of(self, host):
        """Returns the root directory as a node or the control plane sees it."""
        return Path(f"/proc/{self._hosts[host].pid}/root")

    def tasks_on(self, node):
        """Returns {container ID: PID}, as the node numbers its processes."""
        return dict(line.split()[:2] for line in self.run_on(node, "ctr", "--namespace=k8s.io", "tasks", "list").splitlines()[1:])

    def open_network_of_pod(self, pod, status=None):
        """Returns an open file of the network namespace of a running pod, which is given as kubectl prints it.
        `status` is that of a container that runs, by default the first."""
        node = pod["spec"]["nodeName"]
        container = (status or pod["status"]["containerStatuses"][0])["containerID"].removeprefix("containerd://")
        return open(f"/proc/{self._hosts[node].pid}/root/proc/{self.tasks_on(node)[container]}/ns/net", "rb")

    def load(self, archive):
        """Imports an image archive on every node, under the name that it has in the archive."""
        for node in self.nodes:
            self.run_on(node, "ctr", "--namespace=k8s.io", "images", "import", archive)

    def set_connected(self, node, connected):
        """Drops all packets from and to a node and its pods, or stops doing so."""
        link = f"pod{self.nodes.index(node) + 1}"
        rules = f"add table inet {link}\ndelete table inet {link}\n"
        if not connected:
            rules += f"""table inet {link} {{
                chain incoming {{ type filter hook prerouting priority -300; iifname {link} drop; }}
                chain outgoing {{ type filter hook postrouting priority -300; oifname {link} drop; }}
            }}\n"""
        done = self.run("nft", "--file", "-", input=rules)
        assert done.returncode == 0, done.stderr

    @contextlib.contextmanager
    def api_server_suspended(self):
        """Meanwhile, the API server answers no request, not even one from the control plane."""
        [pid] = self.run_on("control-plane", "pidof", "kube-apiserver").split()
        self.run_on("control-plane", "kill", "-STOP", pid)
        try:
            yield
        finally:
            self.run_on("control-plane", "kill", "-CONT", pid)

    def add_volumes(self):
        """One more on each node, for the first claims that come."""
        directory, volumes = f"/var/lib/volumes/{next(self._volume_numbers)}", []
        for node in self.nodes:
            self.run_on(node, "mkdir", "-p", directory)
            volumes.append(configuration.volume(node, directory))
        content = json.dumps({"apiVersion": "v1", "kind": "List", "items": volumes})
        done = self.run("kubectl", "create", "--filename=-", input=content)
        assert done.returncode == 0, done.stderr

    def logs(self):
        """Returns the end of each log."""
        shown = self.run("kubectl", "get", "pods,events", "--all-namespaces", "--output=wide")
        yield "what the cluster has", shown.stdout + shown.stderr
        for path in sorted(self.directory.rglob("*.log")):
            lines = path.read_text("utf-8", "replace").splitlines()
            yield str(path.relative_to(self.directory)), "\n".join(lines[-30:])

    def dispose(self):
        for host in self._hosts.values():
            host.kill()
            host.wait()
        for host in self._wired:  # The next cluster in this network namespace needs the same links.
            self._network.remove(host)
        for group in self._groups:
            wait_until(lambda group=group: control_groups.remove(group), f"{group} is empty")
