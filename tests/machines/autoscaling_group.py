"""The group of examples/autoscaling: machines that boot from one image with its cloud-config and the real cloud-init.

The test's own process is the autoscaler, the download server and the secret store. cloud-init may use only a local seed
directory. Machines must be launched and started from the main thread, because they end with the thread that boots them."""

import contextlib
import http.server
import io
import itertools
import shutil
import subprocess
import tarfile
import threading
from pathlib import Path

from agents import REPOSITORY, timeout_after, wait_until
from debian_packages import package
from machine import USER, Machine, booted, must, on_each
from setup_steps import form_cluster, set_up
from walkthrough import EXAMPLES, Site, copy_example, passage, running_servers

PAGE = "../examples/autoscaling/README.md"
SERVER = "10.0.0.254"
LAUNCH_S = timeout_after(90)
# It answers with its version and its machine. Overload, which the file /run/overloaded stands for, fails its health check.
APPLICATION = """import http.server, os, socket
class Page(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response_only(503 if self.client_address[0] == "127.0.0.1" and os.path.exists("/run/overloaded") else 200)
        self.end_headers()
        self.wfile.write(f"VERSION {socket.gethostname()}".encode())
    do_POST = do_GET
http.server.ThreadingHTTPServer(("", 8000), Page).serve_forever()
"""
INSTALL_WEB = f"""set -e
install -D {EXAMPLES}/tarball /srv/web/release
sed -i 's|file:///srv/downloads|http://{SERVER}|' /srv/web/release
printf '%s\\n' [Service] 'ExecStart=python3 -S /srv/web/current/app.py' [Install] WantedBy=multi-user.target \\
    >/etc/systemd/system/web.service
systemctl enable web
echo 'curl -fsS http://{SERVER}/token' >/usr/local/bin/fetch-token
chmod +x /usr/local/bin/fetch-token
"""


class Storage(http.server.ThreadingHTTPServer):
    """Serves `files`, and takes uploads. Each name in `outages` makes one download of that file fail."""

    def __init__(self):
        super().__init__((SERVER, 80), StorageRequest)
        self.files, self.outages = {}, []


class StorageRequest(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def respond(self, status, body=b""):
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        name = self.path[1:]
        if name in self.server.outages:
            self.server.outages.remove(name)
            self.respond(503)
        else:
            self.respond(200 if name in self.server.files else 404, self.server.files.get(name, b""))

    def do_PUT(self):
        self.server.files[self.path[1:]] = self.rfile.read(int(self.headers["Content-Length"]))
        self.respond(201)


def example_file(name):
    text = (REPOSITORY / "examples/autoscaling" / name).read_text("utf-8")
    return text.replace("https://downloads.example", f"http://{SERVER}")


def installed_version(machine):
    link = machine.root / "srv/web/current"
    return link.readlink().name if link.is_symlink() else None


def make_image(machine):
    """Leaves the machine as a provider's image is before its first boot. The package lists cannot be updated offline."""
    machine.must("sudo apt install -y cloud-init haproxy; sudo systemctl disable haproxy")
    machine.must("sudo rm -rf /etc/apt/sources.list* /var/lib/apt/lists/* /var/cache/apt/* /var/log/journal/* *.deb")
    machine.power_off()
    machine.write("/etc/machine-id", "")
    machine.write("/etc/cloud/cloud.cfg.d/99-test.cfg", "datasource_list: [NoCloud]\nnetwork: {config: disabled}\n"
                  "cloud_config_modules: [runcmd]\ncloud_init_modules: []\ncloud_final_modules: [scripts-user]\n")


class Group:
    def __init__(self, lb, image, storage, cleanup):
        self.lb, self.image, self.storage, self._cleanup = lb, image, storage, cleanup
        self.cloud_config = example_file("cloud-config.yaml")
        self.running = []  # the oldest first
        self._numbers = itertools.count(11)

    # --- the autoscaler ---

    def _clone_image(self):
        number = next(self._numbers)
        name = f"ip-10-0-0-{number}"
        machine = Machine(name, f"10.0.0.{number}", self.image.root.with_name(name))
        machine.root.mkdir()
        # No file in /usr is changed in place, so all machines can share them.
        must("cp", "--archive", "--link", self.image.root / "usr", machine.root)
        must("cp", "--archive", *(path for path in self.image.root.iterdir() if path.name != "usr"), machine.root)
        machine.write("/etc/hostname", f"{name}\n")
        machine.write("/etc/hosts", f"127.0.0.1 localhost\n127.0.1.1 {name}\n")
        machine.set_network(f"Address={machine.address}/24")
        machine.write("/var/lib/cloud/seed/nocloud/meta-data", f"instance-id: {name}\n")
        machine.write("/var/lib/cloud/seed/nocloud/user-data", self.cloud_config)
        self._cleanup.callback(machine.power_off, graceful=False)
        return machine

    def launch(self, count):
        """Returns the new machines as soon as they are booting."""
        return self.start([self._clone_image() for _ in range(count)])

    def start(self, machines):
        for machine in machines:
            machine.boot(until="true")
        self.running += machines
        return machines

    def stop(self, machines):
        self.running = [machine for machine in self.running if machine not in machines]
        on_each(machines, Machine.power_off)
        return machines

    def terminate(self, machines):
        for machine in self.stop(machines):
            shutil.rmtree(machine.root)

    def lose(self, machines):
        """The machines vanish without closing a connection."""
        for machine in machines:
            must("ip", "link", "set", f"vb-{machine.name}", "down")
        for machine in machines:
            machine.power_off(graceful=False)
        self.terminate(machines)

    # --- CI ---

    def start_pipeline(self, version, application=APPLICATION):
        """Builds the tarball, and returns the process of the example's script."""
        source = application.replace("VERSION", version).encode()
        with tarfile.open(self.lb.root / "home" / USER / f"web-{version}.tar.gz", "w:gz") as archive:
            entry = tarfile.TarInfo("app.py")
            entry.size = len(source)
            archive.addfile(entry, io.BytesIO(source))
        return subprocess.Popen(self.lb.command(f"sh /srv/pipeline {version}"), stdin=subprocess.DEVNULL, text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def release(self, version):
        return finish_pipeline(self.start_pipeline(version))

    # --- waits ---

    def wait_serving(self):
        """Waits until the running HAProxy uses all running machines, and no others."""
        wanted = {f"{machine.address}:8000" for machine in self.running}

        def serving():
            with contextlib.suppress(OSError):  # HAProxy is reloading.
                servers = running_servers(self.lb)
                return set(servers) == wanted, servers
            return False
        wait_until(serving, f"HAProxy uses {sorted(wanted)}", LAUNCH_S)

    def print_logs(self):
        print(self.lb.run("sudo serf status -all").stdout)
        for machine in self.running:
            print(f"--- {machine.name}", machine.run("sudo tail /var/log/cloud-init-output.log").stdout, machine.journal(),
                  sep="\n")


def finish_pipeline(pipeline, status=0):
    output = pipeline.communicate(timeout=timeout_after(240))[0]
    print(output)
    assert pipeline.returncode == status, output
    return output


def finish_cloud_init(machine):
    """Returns the output of the cloud-config."""
    wait_until((machine.root / "var/lib/cloud/data/result.json").exists, f"cloud-init has finished on {machine.name}", LAUNCH_S)
    log = machine.must("sudo cat /var/log/cloud-init-output.log")
    assert "status: done" in machine.run("sudo cloud-init status --wait").stdout, log
    return log


def wait_caught_up(machine):
    machine.wait("systemctl show -P SubState serf-catch-up@web | grep -x exited", LAUNCH_S)


def prepare_cluster(lb):
    """Returns the token. The pipeline runs on lb-1 itself, where `ssh` only passes its command to a shell."""
    lb.must("sudo apt install -y ./cserf_*.deb haproxy")
    form_cluster(lb)
    set_up(lb, "proxy web")
    copy_example(lb, "autoscaling")
    Site([lb]).follow(passage(PAGE, "Prepare the cluster"))
    lb.write("/srv/pipeline", example_file("pipeline"))
    lb.must("sudo install /dev/stdin /usr/local/bin/ssh", '#!/bin/sh\nshift\nexec sh -c "$*"\n')
    return set_up(lb, "token")


@contextlib.contextmanager
def empty_group(directory):
    """Yields a group that has neither a machine nor a release yet."""
    with booted({"lb-1": "10.0.0.1", "image": "10.0.0.2"}, directory) as (lb, image), contextlib.ExitStack() as cleanup:
        make_image(image)
        storage = cleanup.enter_context(Storage())
        threading.Thread(target=storage.serve_forever).start()
        cleanup.callback(storage.shutdown)
        storage.files |= {"cserf.deb": Path(package("cserf")).read_bytes(), "install-web": INSTALL_WEB.encode(),
                          "token": prepare_cluster(lb).encode()}
        group = Group(lb, image, storage, cleanup)
        try:
            yield group
        finally:
            group.print_logs()
