"""Boots machines with the cloud-config of docs/setup.md and the real cloud-init, which may use only a local seed directory."""

import shutil

import pytest

from agents import timeout_after
from debian_packages import package
from machine import installed, on_each
from manual import code_block
from steady_requests import HttpClient, SteadyRequests
from walkthrough import EXAMPLES

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded, pytest.mark.slow]

KEY = "MDEyMzQ1Njc4OWFiY2RlZg=="
# The manual's other seed node never exists.
ADDRESSES = {"seed": "203.0.113.1", "early": "203.0.113.3", "late": "203.0.113.4"}
INSTALL_WEB = f"""set -e
install -D {EXAMPLES}/tarball /srv/web/release
systemctl enable web
/srv/web/release v1
"""


def get(address, port=80):
    return HttpClient(address, port)(0).strip()


def make_image(machine):
    """Leaves the machine as a provider's image is before its first boot. The package lists cannot be updated offline."""
    machine.must("""sudo sh -ec 'apt install -y cloud-init busybox-static haproxy; rm -rf /etc/apt/sources.list*
        mkdir /srv/downloads; for v in v1 v2; do echo $v >index.html; tar czf /srv/downloads/web-$v.tar.gz index.html; done'""")
    machine.power_off()
    shutil.copy(package("cserf"), machine.root / "srv/downloads/cserf.deb")
    machine.write("/srv/downloads/install-web", INSTALL_WEB)
    machine.write("/etc/systemd/system/web.service",
                  "[Service]\nExecStart=busybox httpd -f -p 8000 -h /srv/web/current\n[Install]\nWantedBy=multi-user.target\n")
    machine.write("/etc/cloud/cloud.cfg.d/99-test.cfg", "datasource_list: [NoCloud]\nnetwork: {config: disabled}\n"
                  "cloud_config_modules: [runcmd]\ncloud_init_modules: [write-files]\ncloud_final_modules: [scripts-user]\n")
    machine.write("/var/lib/cloud/seed/nocloud/meta-data", f"instance-id: {machine.name}\n")
    machine.write("/var/lib/cloud/seed/nocloud/user-data", code_block("setup.md", "#cloud-config").replace("KEY", KEY)
                  .replace("https://downloads.example", "file:///srv/downloads"))


def finish_cloud_init(machine):
    done = machine.run("sudo cloud-init status --wait")
    log = machine.must("sudo cat /var/log/cloud-init-output.log")
    assert "status: done" in done.stdout, log
    assert KEY not in log + machine.must("sudo journalctl; sudo cat /var/log/cloud-init.log")
    return log


def test_machines_form_a_cluster_with_the_seed_last_and_a_new_one_gets_the_current_release(tmp_path_factory, private_network):
    with installed(ADDRESSES, tmp_path_factory.mktemp("machines")) as machines:
        seed, early, late = machines
        for machine in machines:
            machine.boot()
        on_each(machines, make_image)

        early.boot(until="systemctl is-active basic.target")
        early.wait("sudo grep 'web is ' /var/log/cloud-init-output.log", timeout_after(40))
        seed.boot(until="systemctl is-active basic.target")
        finish_cloud_init(seed)
        assert "has not joined" in finish_cloud_init(early)
        seed.must("sudo serf wait -service=web -alive=2 && sudo serf setup proxy web && sudo serf deploy -settle=2s web v2")

        with SteadyRequests(lambda _: get(seed.address), 20) as requests:
            late.boot(until="systemctl is-active basic.target")
            assert "has joined" in finish_cloud_init(late)
            seed.must("sudo serf wait -service=web -alive=3")
        assert not requests.errors() and {result.body for result in requests.results} == {"v2"}
        assert get(late.address, 8000) == "v2"
