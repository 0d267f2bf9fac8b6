"""Steps that the tests of the proxy on booted machines share."""

import subprocess
import time

from agents import REPOSITORY, timeout_after, wait_until

DAY_S = 86400
CA = "[ca]\ndefault_ca=c\n[c]\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\ndefault_md=sha256\npolicy=p\n[p]\nCN=supplied\n"


def add_instance(machine, service="web", port=8000):
    """Runs web_server.py as the unit `service`, which a deploy restarts. Its requests are in /srv/SERVICE.log."""
    machine.write("/srv/web_server.py", (REPOSITORY / "tests/support/web_server.py").read_text("utf-8"))
    machine.write(f"/etc/systemd/system/{service}.service",
                  f"[Service]\nExecStart=python3 /srv/web_server.py {machine.address} {port} 1024 /srv/{service}.log\n"
                  "[Install]\nWantedBy=multi-user.target\n")
    machine.must(f"sudo install /dev/stdin /srv/release-{service}", f"#!/bin/sh\nsystemctl restart {service}\n")
    machine.must(f"sudo systemctl enable --now {service}")
    machine.wait(f"curl -f http://{machine.address}:{port}/")
    machine.must(f"sudo serf setup service -deploy=/srv/release-{service} {service} http://{machine.address}:{port}/")


def write_certificate(machine, path, days_left, directory):
    """Writes a certificate with a life of 90 days, and its key."""
    begins, ends = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + (days_left - age) * DAY_S)) for age in (90, 0))
    (directory / "ca").write_text(CA, "ascii")
    machine.write(path, subprocess.run(
        ["sh", "-ec", ": >index; openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out csr "
         "-subj /CN=web.example; openssl ca -config ca -batch -notext -selfsign -keyfile key -in csr "
         f"-startdate {begins} -enddate {ends}; cat key"], cwd=directory, check=True, capture_output=True, text=True).stdout)


def wait_status(machine, status, text=""):
    """Waits until `serf status -all -check` has this exit status, and `serf status -all` shows the text."""
    def shown():
        output = machine.run("sudo serf status -all").stdout
        return text in " ".join(output.split()) and machine.run("sudo serf status -all -check").returncode == status, output
    began = time.monotonic()
    wait_until(shown, f"the status is {status}: {text}", timeout_after(60))
    print(f"status {status} after {time.monotonic() - began:.0f} s: {text}")


def past_findings(machine):
    """Returns the history as JSON text, which has the kind of every finding since the agent started."""
    return machine.must("sudo serf history -format=json")
